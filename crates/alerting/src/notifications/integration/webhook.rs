//! Webhooks with Alertmanager's payload, or with one that the configuration defines.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint};
use super::service_api::expand_secret;
use super::text::{LeafTyping, TemplateTree};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::route::ConfigDuration;
use crate::notifications::shared_fields::{ConfigContext, TemplateField, required};
use outbound::{AddressPolicy, HttpClientConfig, SecretSource};
use serde::Deserialize;
use std::path::PathBuf;

/// The URL of an endpoint whose requests all have their own. Its host cannot exist.
const PLACEHOLDER_URL: &str = "https://template.invalid/";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebhookConfig {
    pub send_resolved: Option<bool>,
    url: Option<String>,
    url_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    timeout: Option<ConfigDuration>,
    max_alerts: usize,
    payload: Option<TemplateTree>,
}

pub struct WebhookIntegration {
    config: WebhookConfig,
    /// The URL, if it is a template or comes from a file, which can have one.
    url_template: Option<SecretSource>,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for WebhookIntegration {
    type Config = WebhookConfig;

    fn new(config: WebhookConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let url = required("url", context.secret("url", &config.url, &config.url_file)?)?;
        let is_template = match &url {
            SecretSource::Text(url) if !url.contains("{{") => false,
            SecretSource::Text(url) => {
                let is_valid = TemplateField::parse(url).template().is_ok();
                if !is_valid && context.is_checked_early() {
                    // The parser's reason could quote the URL, which is a secret.
                    return invalid("url is not a valid template; write braces that belong to the URL as %7B and %7D");
                }
                is_valid
            }
            _ => true,
        };
        let (endpoint_url, url_template) =
            if is_template { (SecretSource::Text(PLACEHOLDER_URL.into()), Some(url)) } else { (url, None) };
        let endpoint = HttpEndpoint::new(endpoint_url, &config.http_config, context)?;
        Ok(WebhookIntegration { config, url_template, endpoint })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_secrets(&self.url_template)
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let body = match &self.config.payload {
            Some(payload) => payload.expand(message, LeafTyping::AnyJson),
            None => {
                let mut body = message.to_json(self.config.max_alerts);
                body["notification_reason"] = message.planned.reason.into();
                body
            }
        };

        let mut request = EndpointRequest::json(&body);
        request.timeout = self.config.timeout;
        if let Some(template) = &self.url_template {
            request.url = Some(expand_secret("url", template, message).await?);
        }
        self.endpoint.deliver(request, policy).await
    }
}

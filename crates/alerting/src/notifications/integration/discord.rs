//! Messages for Discord's webhooks, <https://discord.com/developers/docs/resources/webhook#execute-webhook>.

use super::IntegrationKind;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, check_status, without_empty};
use super::service_api::{is_firing, json_body, required_secret, throttled};
use super::text::{FieldExpander, TextLimit, TextMarkup};
use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, HttpClientConfig, parse_http_url};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

// Title and description together stay below the limit of 6,000 for embeds.
const TITLE_LIMIT: TextLimit = TextLimit::Utf16(256);
const DESCRIPTION_LIMIT: TextLimit = TextLimit::Utf16(4096);
const CONTENT_LIMIT: TextLimit = TextLimit::Utf16(2000);
const USERNAME_LIMIT: TextLimit = TextLimit::Utf16(80);
const FIRING_COLOR: u32 = 0x992D22;
const RESOLVED_COLOR: u32 = 0x2ECC71;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiscordConfig {
    pub send_resolved: Option<bool>,
    webhook_url: Option<String>,
    webhook_url_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    title: Option<TemplateField>,
    message: Option<TemplateField>,
    content: Option<TemplateField>,
    username: String,
    avatar_url: String,
}

pub struct DiscordIntegration {
    config: DiscordConfig,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for DiscordIntegration {
    type Config = DiscordConfig;

    fn new(config: DiscordConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let url = required_secret(context, &[("webhook_url", &config.webhook_url, &config.webhook_url_file)])?;
        Ok(DiscordIntegration { endpoint: HttpEndpoint::new(url, &config.http_config, context)?, config })
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let mut request = EndpointRequest::json(&self.config.body(message));
        request.url = Some(with_confirmation(&self.endpoint.url().await?)?);
        let response = self.endpoint.send(request, policy).await?;
        if response.status == StatusCode::TOO_MANY_REQUESTS {
            return Err(throttled(&response, &json_body(&response)["retry_after"]));
        }
        check_status(response)
    }
}

/// Without `wait=true`, Discord reports success also for a message that it does not save.
fn with_confirmation(webhook_url: &str) -> Result<String, NotificationError> {
    let mut url = parse_http_url(webhook_url)?;
    let others = Vec::from_iter(url.query_pairs().into_owned().filter(|(name, _)| name != "wait"));
    url.query_pairs_mut().clear().extend_pairs(others).append_pair("wait", "true");
    Ok(url.into())
}

impl DiscordConfig {
    fn body(&self, message: &NotificationMessage<'_>) -> Value {
        let markdown = FieldExpander::new(message, TextMarkup::ChatMarkdown);
        let content = CONTENT_LIMIT.cut(markdown.text_or(&self.content, "discord.default.content"));
        let mut body = without_empty(json!({
            "content": content,
            "username": USERNAME_LIMIT.cut(self.username.clone()),
            "avatar_url": self.avatar_url,
            "embeds": [{
                "title": TITLE_LIMIT.cut(markdown.text_or(&self.title, "discord.default.title")),
                "description": DESCRIPTION_LIMIT.cut(markdown.text_or(&self.message, "discord.default.message")),
                "color": if is_firing(message) { FIRING_COLOR } else { RESOLVED_COLOR },
            }],
        }));
        // Only an author writes content, and its mentions are meant.
        if content.is_empty() {
            body["allowed_mentions"] = json!({ "parse": [] });
        }
        body
    }
}

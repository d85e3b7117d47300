//! Messages of a Webex bot, <https://developer.webex.com/docs/api/v1/messages/create-a-message>.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint};
use super::service_api::api_endpoint;
use super::text::{FieldExpander, TextLimit, TextMarkup};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField, required};
use outbound::{AddressPolicy, HttpClientConfig};
use serde::Deserialize;
use serde_json::json;

const DEFAULT_URL: &str = "https://webexapis.com/v1/messages";
const MESSAGE_LIMIT: TextLimit = TextLimit::Bytes(7439);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebexConfig {
    pub send_resolved: Option<bool>,
    api_url: Option<String>,
    http_config: Option<HttpClientConfig>,
    room_id: Option<TemplateField>,
    message: Option<TemplateField>,
}

pub struct WebexIntegration {
    config: WebexConfig,
    room_id: TemplateField,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for WebexIntegration {
    type Config = WebexConfig;

    fn new(mut config: WebexConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let global = context.global;
        if !config.http_config.as_ref().unwrap_or(&global.http_config).has_credentials() {
            return invalid("http_config.authorization is missing; it has the token of the bot");
        }
        let urls = [&config.api_url, &global.webex_api_url];

        Ok(WebexIntegration {
            room_id: required("room_id", config.room_id.take())?,
            endpoint: api_endpoint(&urls, DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates([&self.room_id])
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let text = FieldExpander::new(message, TextMarkup::Markdown)
            .required_text(&self.config.message, "webex.default.message");
        let body = json!({ "roomId": message.try_expand(&self.room_id, false)?, "markdown": MESSAGE_LIMIT.cut(text) });
        self.endpoint.deliver(EndpointRequest::json(&body), policy).await
    }
}

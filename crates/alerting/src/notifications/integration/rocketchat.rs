//! Messages for Rocket.Chat's REST API, <https://developer.rocket.chat/apidocs/post-message>.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, without_empty};
use super::service_api::{api_endpoint, api_url, check_answer, required_secret};
use super::slack::AttachmentField;
use super::text::{FieldExpander, TextLimit, TextMarkup};
use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, HttpClientConfig, SecretSource};
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

const DEFAULT_URL: &str = "https://open.rocket.chat/";
const TITLE_LIMIT: TextLimit = TextLimit::Utf16(1024);
/// The default of the server's setting `Message_MaxAllowedSize`.
const TEXT_LIMIT: TextLimit = TextLimit::Utf16(5000);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RocketChatConfig {
    pub send_resolved: Option<bool>,
    api_url: Option<String>,
    token: Option<String>,
    token_file: Option<PathBuf>,
    token_id: Option<String>,
    token_id_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    channel: Option<TemplateField>,
    color: Option<TemplateField>,
    emoji: Option<TemplateField>,
    icon_url: Option<TemplateField>,
    title: Option<TemplateField>,
    title_link: Option<TemplateField>,
    text: Option<TemplateField>,
    image_url: Option<TemplateField>,
    thumb_url: Option<TemplateField>,
    /// Ignored, as in Alertmanager.
    #[serde(rename = "link_names")]
    _link_names: bool,
    short_fields: bool,
    fields: Vec<AttachmentField>,
    actions: Vec<RocketChatButton>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RocketChatButton {
    /// Ignored: all actions are buttons.
    #[serde(rename = "type")]
    _type: String,
    text: Option<TemplateField>,
    url: Option<TemplateField>,
    msg: Option<TemplateField>,
}

pub struct RocketChatIntegration {
    config: RocketChatConfig,
    token: SecretSource,
    token_id: SecretSource,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for RocketChatIntegration {
    type Config = RocketChatConfig;

    fn new(config: RocketChatConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let global = context.global;
        let tokens = [
            ("token", &config.token, &config.token_file),
            ("rocketchat_token", &global.rocketchat_token, &global.rocketchat_token_file),
        ];
        let token_ids = [
            ("token_id", &config.token_id, &config.token_id_file),
            ("rocketchat_token_id", &global.rocketchat_token_id, &global.rocketchat_token_id_file),
        ];
        let urls = [&config.api_url, &global.rocketchat_api_url];

        Ok(RocketChatIntegration {
            token: required_secret(context, &tokens)?,
            token_id: required_secret(context, &token_ids)?,
            endpoint: api_endpoint(&urls, DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates(&self.config.channel)
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let token = self.token.read().await?;
        let request = EndpointRequest {
            url: api_url(&self.endpoint, &["api", "v1", "chat.postMessage"], &[]).await?,
            headers: vec![("x-auth-token", token.clone()), ("x-user-id", self.token_id.read().await?)],
            secrets: vec![token],
            ..EndpointRequest::json(&self.config.body(message))
        };
        check_answer(self.endpoint.send(request, policy).await?, |answer| answer["success"] == false)
    }
}

impl RocketChatConfig {
    fn body(&self, message: &NotificationMessage<'_>) -> Value {
        let text =
            |field: &Option<TemplateField>, name: &str| message.text_or(field, &format!("rocketchat.default.{name}"));
        let heading = FieldExpander::new(message, TextMarkup::Unescapable);
        let markdown = FieldExpander::new(message, TextMarkup::ChatMarkdown);
        let attachment = without_empty(json!({
            "title": TITLE_LIMIT.cut(heading.text_or(&self.title, "rocketchat.default.title")),
            "title_link": text(&self.title_link, "titlelink"),
            "text": TEXT_LIMIT.cut(markdown.text_or(&self.text, "rocketchat.default.text")),
            "color": text(&self.color, "color"),
            "image_url": message.text(&self.image_url),
            "thumb_url": message.text(&self.thumb_url),
            "fields": AttachmentField::expand_all(&self.fields, markdown, self.short_fields),
            "actions": self.actions.iter().map(|button| button.expand(message)).collect::<Vec<_>>(),
        }));
        without_empty(json!({
            "channel": message.text(&self.channel),
            "emoji": text(&self.emoji, "emoji"),
            "avatar": text(&self.icon_url, "iconurl"),
            "attachments": [attachment],
        }))
    }
}

impl RocketChatButton {
    fn expand(&self, message: &NotificationMessage<'_>) -> Value {
        without_empty(json!({
            "type": "button",
            "text": message.text(&self.text),
            "url": message.text(&self.url),
            "msg": message.text(&self.msg),
        }))
    }
}

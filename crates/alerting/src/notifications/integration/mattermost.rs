//! Posts for Mattermost's incoming webhooks, <https://developers.mattermost.com/integrate/webhooks/incoming/>.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, without_empty};
use super::service_api::required_secret;
use super::slack::AttachmentField;
use super::text::{FieldExpander, TextLimit, TextMarkup, shrink_json};
use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, HttpClientConfig};
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

const TEXT_LIMIT: TextLimit = TextLimit::Chars(16_383);
/// Attachments are among the properties of a post, which have at most 800,000 characters with Mattermost's own.
const MAX_POST_BYTES: usize = 700_000;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MattermostConfig {
    pub send_resolved: Option<bool>,
    webhook_url: Option<String>,
    webhook_url_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    channel: Option<TemplateField>,
    username: Option<TemplateField>,
    icon_url: Option<TemplateField>,
    icon_emoji: Option<TemplateField>,
    r#type: Option<TemplateField>,
    props: MattermostProps,
    priority: MattermostPriority,
    attachments: Vec<MattermostAttachment>,
    // The only attachment, if `attachments` is empty. Otherwise `text` is that of the post.
    fallback: Option<TemplateField>,
    color: Option<TemplateField>,
    pretext: Option<TemplateField>,
    text: Option<TemplateField>,
    author_name: Option<TemplateField>,
    author_link: Option<TemplateField>,
    author_icon: Option<TemplateField>,
    title: Option<TemplateField>,
    title_link: Option<TemplateField>,
    thumb_url: Option<TemplateField>,
    footer: Option<TemplateField>,
    footer_icon: Option<TemplateField>,
    image_url: Option<TemplateField>,
    fields: Vec<AttachmentField>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MattermostAttachment {
    fallback: Option<TemplateField>,
    color: Option<TemplateField>,
    pretext: Option<TemplateField>,
    text: Option<TemplateField>,
    author_name: Option<TemplateField>,
    author_link: Option<TemplateField>,
    author_icon: Option<TemplateField>,
    title: Option<TemplateField>,
    title_link: Option<TemplateField>,
    thumb_url: Option<TemplateField>,
    footer: Option<TemplateField>,
    footer_icon: Option<TemplateField>,
    image_url: Option<TemplateField>,
    fields: Vec<AttachmentField>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MattermostProps {
    card: Option<TemplateField>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MattermostPriority {
    priority: Option<TemplateField>,
    requested_ack: bool,
    persistent_notifications: bool,
}

pub struct MattermostIntegration {
    config: MattermostConfig,
    /// Made of the configuration's own fields, if it lists no attachments.
    only_attachment: Option<MattermostAttachment>,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for MattermostIntegration {
    type Config = MattermostConfig;

    fn new(mut config: MattermostConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let global = context.global;
        let urls = [
            ("webhook_url", &config.webhook_url, &config.webhook_url_file),
            ("mattermost_webhook_url", &global.mattermost_webhook_url, &global.mattermost_webhook_url_file),
        ];
        let endpoint = HttpEndpoint::new(required_secret(context, &urls)?, &config.http_config, context)?;
        let only_attachment = config.attachments.is_empty().then(|| config.take_attachment());
        Ok(MattermostIntegration { config, only_attachment, endpoint })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates(&self.config.channel)
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        self.endpoint.deliver(EndpointRequest::json(&self.body(message)), policy).await
    }
}

impl MattermostIntegration {
    fn body(&self, message: &NotificationMessage<'_>) -> Value {
        let config = &self.config;
        let markdown = FieldExpander::new(message, TextMarkup::Markdown);
        let mut body = without_empty(json!({
            "channel": message.text(&config.channel),
            "username": message.text_or(&config.username, "mattermost.default.username"),
            "icon_url": message.text(&config.icon_url),
            "icon_emoji": message.text(&config.icon_emoji),
            "type": message.text(&config.r#type),
        }));
        if let Some(attachment) = &self.only_attachment {
            body["attachments"] = json!([attachment.expand(message, true)]);
        } else {
            body["text"] = TEXT_LIMIT.cut(markdown.text_or(&config.text, "mattermost.default.text")).into();
            body["attachments"] = config.attachments.iter().map(|listed| listed.expand(message, false)).collect();
        }
        if let Some(card) = &config.props.card {
            body["props"] = json!({ "card": markdown.expand(card) });
        }
        if let Some(priority) = config.priority.expand(message) {
            body["priority"] = priority;
        }
        shrink_json(&mut body, MAX_POST_BYTES);
        body
    }
}

impl MattermostConfig {
    fn take_attachment(&mut self) -> MattermostAttachment {
        MattermostAttachment {
            fallback: self.fallback.take(),
            color: self.color.take(),
            pretext: self.pretext.take(),
            text: self.text.take(),
            author_name: self.author_name.take(),
            author_link: self.author_link.take(),
            author_icon: self.author_icon.take(),
            title: self.title.take(),
            title_link: self.title_link.take(),
            thumb_url: self.thumb_url.take(),
            footer: self.footer.take(),
            footer_icon: self.footer_icon.take(),
            image_url: self.image_url.take(),
            fields: std::mem::take(&mut self.fields),
        }
    }
}

impl MattermostAttachment {
    fn expand(&self, message: &NotificationMessage<'_>, has_defaults: bool) -> Value {
        let text = |field: &Option<TemplateField>, markup: TextMarkup, name: &str| {
            let expander = FieldExpander::new(message, markup);
            if has_defaults {
                expander.text_or(field, &format!("mattermost.default.{name}"))
            } else {
                expander.text(field)
            }
        };
        let markdown = FieldExpander::new(message, TextMarkup::Markdown);
        without_empty(json!({
            "fallback": text(&self.fallback, TextMarkup::Unescapable, "fallback"),
            "color": text(&self.color, TextMarkup::Plain, "color"),
            "title": text(&self.title, TextMarkup::Unescapable, "title"),
            "title_link": text(&self.title_link, TextMarkup::Plain, "titlelink"),
            "text": TEXT_LIMIT.cut(text(&self.text, TextMarkup::Markdown, "text")),
            "pretext": markdown.text(&self.pretext),
            "fields": AttachmentField::expand_all(&self.fields, markdown, false),
            "author_name": message.text(&self.author_name),
            "author_link": message.text(&self.author_link),
            "author_icon": message.text(&self.author_icon),
            "thumb_url": message.text(&self.thumb_url),
            "footer": message.text(&self.footer),
            "footer_icon": message.text(&self.footer_icon),
            "image_url": message.text(&self.image_url),
        }))
    }
}

impl MattermostPriority {
    /// Mattermost refuses a post with an option that its priority does not allow.
    fn expand(&self, message: &NotificationMessage<'_>) -> Option<Value> {
        let priority = message.expand(self.priority.as_ref()?).trim().to_lowercase();
        let is_raised = priority == "urgent" || priority == "important";
        Some(without_empty(json!({
            "priority": if is_raised { &priority } else { "standard" },
            "requested_ack": self.requested_ack && is_raised,
            "persistent_notifications": self.persistent_notifications && priority == "urgent",
        })))
    }
}

//! Messages for Slack, and for services that accept its incoming webhooks: Mattermost, Rocket.Chat, Discord.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, check_status, without_empty};
use super::service_api::{api_endpoint, find_secret, json_body, required_secret, throttled};
use super::text::{FieldExpander, LeafTyping, TemplateTree, TextLimit, TextMarkup};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::route::ConfigDuration;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, EndpointResponse, HttpClientConfig, SecretSource};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

const DEFAULT_APP_URL: &str = "https://slack.com/api/chat.postMessage";
const TITLE_LIMIT: TextLimit = TextLimit::Chars(1024);
const TEXT_LIMIT: TextLimit = TextLimit::Chars(40_000);
/// Discord accepts 4,096.
const DEFAULT_TEXT_LIMIT: TextLimit = TextLimit::Utf16(4000);
const FOOTER_LIMIT: TextLimit = TextLimit::Chars(300);
const MAX_ACTIONS: usize = 5;
/// Errors of <https://docs.slack.dev/reference/methods/chat.postMessage> that pass.
const TEMPORARY_ERRORS: [&str; 5] =
    ["internal_error", "fatal_error", "service_unavailable", "request_timeout", "rollup_error"];
const RATE_LIMIT_ERRORS: [&str; 2] = ["ratelimited", "rate_limited"];

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SlackConfig {
    pub send_resolved: Option<bool>,
    api_url: Option<String>,
    api_url_file: Option<PathBuf>,
    app_token: Option<String>,
    app_token_file: Option<PathBuf>,
    app_url: Option<String>,
    http_config: Option<HttpClientConfig>,
    timeout: Option<ConfigDuration>,
    channel: Option<TemplateField>,
    username: Option<TemplateField>,
    icon_emoji: Option<TemplateField>,
    icon_url: Option<TemplateField>,
    message_text: Option<TemplateField>,
    color: Option<TemplateField>,
    title: Option<TemplateField>,
    title_link: Option<TemplateField>,
    pretext: Option<TemplateField>,
    text: Option<TemplateField>,
    fallback: Option<TemplateField>,
    footer: Option<TemplateField>,
    callback_id: Option<TemplateField>,
    image_url: Option<TemplateField>,
    thumb_url: Option<TemplateField>,
    link_names: bool,
    mrkdwn_in: Option<Vec<String>>,
    short_fields: bool,
    fields: Vec<AttachmentField>,
    actions: Vec<BTreeMap<String, TemplateTree>>,
    /// Ignored: each notification is a new message.
    #[serde(rename = "update_message")]
    _update_message: bool,
}

/// A cell in the table of an attachment. Mattermost and Rocket.Chat have them too.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AttachmentField {
    title: Option<TemplateField>,
    value: Option<TemplateField>,
    short: Option<bool>,
}

pub struct SlackIntegration {
    config: SlackConfig,
    app_token: Option<SecretSource>,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for SlackIntegration {
    type Config = SlackConfig;

    fn new(config: SlackConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let global = context.global;
        let app_token = config.find_app_token(context)?;
        let endpoint = if app_token.is_some() {
            api_endpoint(&[&config.app_url, &global.slack_app_url], DEFAULT_APP_URL, &config.http_config, context)?
        } else {
            let urls = [
                ("api_url", &config.api_url, &config.api_url_file),
                ("slack_api_url", &global.slack_api_url, &global.slack_api_url_file),
            ];
            HttpEndpoint::new(required_secret(context, &urls)?, &config.http_config, context)?
        };
        Ok(SlackIntegration { config, app_token, endpoint })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates(&self.config.channel)
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let mut request = EndpointRequest::json(&self.config.body(message));
        request.timeout = self.config.timeout;
        if let Some(token) = &self.app_token {
            let token = token.read().await?;
            request.headers.push(("authorization", format!("Bearer {token}")));
            request.secrets.push(token);
        }
        let response = self.endpoint.send(request, policy).await?;
        // The status of the Web API says nothing without its body.
        let is_unclear = !json_body(&response).is_object() && response.text.trim() != "ok";
        if self.app_token.is_some() && response.status.is_success() && is_unclear {
            return Err(NotificationError::Undelivered(format!("the answer is incomplete: {}", response.reason())));
        }
        classify(response)
    }
}

impl SlackConfig {
    /// The global token is for integrations with neither a URL nor credentials of their own.
    fn find_app_token(&self, context: &ConfigContext<'_>) -> Result<Option<SecretSource>, NotificationError> {
        let global = context.global;
        let has_url = find_secret(context, &[("api_url", &self.api_url, &self.api_url_file)])?.is_some();
        let has_credentials = self.http_config.as_ref().is_some_and(HttpClientConfig::has_credentials);
        match find_secret(context, &[("app_token", &self.app_token, &self.app_token_file)])? {
            Some(_) if has_url => invalid("set only one of api_url and app_token"),
            None if !has_url && !has_credentials => {
                find_secret(context, &[("slack_app_token", &global.slack_app_token, &global.slack_app_token_file)])
            }
            own => Ok(own),
        }
    }

    fn body(&self, message: &NotificationMessage<'_>) -> Value {
        without_empty(json!({
            "channel": message.text(&self.channel),
            "username": message.text_or(&self.username, "slack.default.username"),
            "icon_emoji": message.text_or(&self.icon_emoji, "slack.default.iconemoji"),
            "icon_url": message.text_or(&self.icon_url, "slack.default.iconurl"),
            "link_names": self.link_names,
            "text": TEXT_LIMIT.cut(FieldExpander::new(message, TextMarkup::Slack).text(&self.message_text)),
            "attachments": [self.attachment(message)],
        }))
    }

    fn attachment(&self, message: &NotificationMessage<'_>) -> Value {
        let prose = FieldExpander::new(message, TextMarkup::Slack);
        let text = prose.text_or(&self.text, "slack.default.text");
        // A template file may have replaced the default. Slack has no escape for `*`, so Ouro's text is not formatted.
        let is_default = self.text.is_none() && text == prose.named("ouro.alerts");
        let formatted: &[&str] = if is_default { &["fallback", "pretext"] } else { &["fallback", "pretext", "text"] };
        let actions = self.actions.iter().take(MAX_ACTIONS).map(|action| {
            let fields = action.iter().map(|(name, value)| (name.clone(), value.expand(message, LeafTyping::Strings)));
            Value::Object(fields.collect())
        });
        let mut attachment = without_empty(json!({
            "title": TITLE_LIMIT.cut(prose.text_or(&self.title, "slack.default.title")),
            "title_link": message.text_or(&self.title_link, "slack.default.titlelink"),
            "pretext": TEXT_LIMIT.cut(prose.text_or(&self.pretext, "slack.default.pretext")),
            "color": message.text_or(&self.color, "slack.default.color"),
            "image_url": message.text(&self.image_url),
            "thumb_url": message.text(&self.thumb_url),
            "fields": AttachmentField::expand_all(&self.fields, prose, self.short_fields),
            "actions": actions.collect::<Vec<_>>(),
            "mrkdwn_in": self.mrkdwn_in.as_ref().map_or(json!(formatted), |names| json!(names)),
        }));
        attachment["text"] = if is_default { DEFAULT_TEXT_LIMIT } else { TEXT_LIMIT }.cut(text).into();
        attachment["fallback"] = DEFAULT_TEXT_LIMIT.cut(prose.text_or(&self.fallback, "slack.default.fallback")).into();
        attachment["footer"] = FOOTER_LIMIT.cut(prose.text_or(&self.footer, "slack.default.footer")).into();
        attachment["callback_id"] = message.text_or(&self.callback_id, "slack.default.callbackid").into();
        attachment
    }
}

impl AttachmentField {
    pub fn expand_all(fields: &[AttachmentField], expander: FieldExpander<'_>, are_short: bool) -> Vec<Value> {
        let expand = |AttachmentField { title, value, short }: &AttachmentField| json!({ "title": expander.text(title), "value": expander.text(value), "short": short.unwrap_or(are_short) });
        fields.iter().map(expand).collect()
    }
}

/// With status 200, the Web API reports an error as JSON, and a webhook as its bare name. Other services that accept
/// these messages answer as they like, so any other body is a success.
fn classify(response: EndpointResponse) -> DeliveryResult {
    let answer = json_body(&response);
    let body = response.text.trim();
    let is_error_name = body.contains('_') && body.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    let has_error = answer["ok"] == false || answer["success"] == false || is_error_name;
    if !response.status.is_success() || !has_error {
        return check_status(response);
    }
    Err(match answer["error"].as_str().unwrap_or(body) {
        error if RATE_LIMIT_ERRORS.contains(&error) => throttled(&response, &answer["retry_after"]),
        error if TEMPORARY_ERRORS.contains(&error) => NotificationError::Undelivered(response.reason()),
        _ => NotificationError::Refused(response.reason()),
    })
}

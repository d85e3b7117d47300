//! Push notifications through Pushover, <https://pushover.net/api>.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint};
use super::service_api::{api_endpoint, check_answer, expand_secret, is_firing, required_secret};
use super::text::{FieldExpander, NestedSyntax, TextLimit, TextMarkup, cut_balanced};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::route::ConfigDuration;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, HttpClientConfig, SecretSource, encode_form};
use serde::Deserialize;
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_URL: &str = "https://api.pushover.net/1/messages.json";
const TITLE_LIMIT: TextLimit = TextLimit::Chars(250);
/// Tags count too.
const MESSAGE_LIMIT: TextLimit = TextLimit::Chars(1024);
const URL_LIMIT: TextLimit = TextLimit::Chars(512);
const URL_TITLE_LIMIT: TextLimit = TextLimit::Chars(100);
/// It is repeated every `retry` until someone acknowledges it, or until `expire`.
const EMERGENCY_PRIORITY: i64 = 2;
const LOWEST_PRIORITY: i64 = -2;
const DEFAULT_RETRY: Duration = Duration::from_secs(60);
const MIN_RETRY: Duration = Duration::from_secs(30);
const DEFAULT_EXPIRE: Duration = Duration::from_secs(3600);
const MAX_EXPIRE: Duration = Duration::from_secs(3 * 3600);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PushoverConfig {
    pub send_resolved: Option<bool>,
    user_key: Option<String>,
    user_key_file: Option<PathBuf>,
    token: Option<String>,
    token_file: Option<PathBuf>,
    /// Alertmanager lacks this key.
    api_url: Option<String>,
    http_config: Option<HttpClientConfig>,
    title: Option<TemplateField>,
    message: Option<TemplateField>,
    url: Option<TemplateField>,
    url_title: Option<TemplateField>,
    device: Option<TemplateField>,
    sound: Option<TemplateField>,
    priority: Option<TemplateField>,
    retry: Option<ConfigDuration>,
    expire: Option<ConfigDuration>,
    ttl: Option<ConfigDuration>,
    html: bool,
    monospace: bool,
}

pub struct PushoverIntegration {
    config: PushoverConfig,
    user_key: SecretSource,
    token: SecretSource,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for PushoverIntegration {
    type Config = PushoverConfig;

    fn new(config: PushoverConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        if config.html && config.monospace {
            return invalid("set only one of html and monospace");
        }
        Ok(PushoverIntegration {
            user_key: required_secret(context, &[("user_key", &config.user_key, &config.user_key_file)])?,
            token: required_secret(context, &[("token", &config.token, &config.token_file)])?,
            endpoint: api_endpoint(&[&config.api_url], DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_secrets([&self.token, &self.user_key])
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let token = expand_secret("token", &self.token, message).await?;
        let user = expand_secret("user_key", &self.user_key, message).await?;
        let mut form = vec![("token", token.clone()), ("user", user.clone())];
        form.extend(self.config.parameters(message).into_iter().filter(|(_, value)| !value.is_empty()));
        let body = encode_form(form.iter().map(|(name, value)| (*name, value.as_str())));

        let request = EndpointRequest { secrets: vec![token, user], ..EndpointRequest::post(body) };
        check_answer(self.endpoint.send(request, policy).await?, |answer| answer["status"] == 0)
    }
}

impl PushoverConfig {
    fn parameters(&self, message: &NotificationMessage<'_>) -> Vec<(&'static str, String)> {
        let seconds = |duration: Duration| duration.as_secs().max(1).to_string();
        let positive = |field: Option<ConfigDuration>| field.and_then(ConfigDuration::positive);
        let flag = |is_set: bool| String::from(if is_set { "1" } else { "" });
        let url = message.text_or(&self.url, "pushover.default.url");
        vec![
            ("title", TITLE_LIMIT.cut(message.text_or(&self.title, "pushover.default.title"))),
            ("message", self.text(message)),
            // A part of a URL leads nowhere.
            ("url", if URL_LIMIT.allows(&url) { url } else { String::new() }),
            ("url_title", URL_TITLE_LIMIT.cut(message.text(&self.url_title))),
            ("device", message.text(&self.device)),
            ("sound", message.text(&self.sound)),
            ("priority", self.priority(message).to_string()),
            ("retry", seconds(positive(self.retry).unwrap_or(DEFAULT_RETRY).max(MIN_RETRY))),
            ("expire", seconds(positive(self.expire).unwrap_or(DEFAULT_EXPIRE).min(MAX_EXPIRE))),
            ("ttl", positive(self.ttl).map(seconds).unwrap_or_default()),
            ("html", flag(self.html)),
            ("monospace", flag(self.monospace)),
        ]
    }

    fn text(&self, message: &NotificationMessage<'_>) -> String {
        let markup = if self.html { TextMarkup::Html } else { TextMarkup::Plain };
        let text = FieldExpander::new(message, markup).required_text(&self.message, "pushover.default.message");
        let text = text.trim().to_owned();
        if self.html {
            cut_balanced(text, NestedSyntax::Html, MESSAGE_LIMIT, MESSAGE_LIMIT)
        } else {
            MESSAGE_LIMIT.cut(text)
        }
    }

    fn priority(&self, message: &NotificationMessage<'_>) -> i64 {
        let priority = match &self.priority {
            Some(field) => message.expand(field).trim().parse().unwrap_or(0),
            None if is_firing(message) => EMERGENCY_PRIORITY,
            None => 0,
        };
        priority.clamp(LOWEST_PRIORITY, EMERGENCY_PRIORITY)
    }
}

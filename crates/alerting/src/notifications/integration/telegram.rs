//! Messages of a Telegram bot, <https://core.telegram.org/bots/api#sendmessage>.

use super::IntegrationKind;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, without_empty};
use super::service_api::{api_endpoint, api_url, check_answer, json_body, required_secret, throttled};
use super::text::{FieldExpander, NestedSyntax, TextLimit, TextMarkup, cut_balanced, html_to_text};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, EndpointResponse, HttpClientConfig, SecretSource};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

const DEFAULT_URL: &str = "https://api.telegram.org";
/// Markup does not count.
const TEXT_LIMIT: TextLimit = TextLimit::Utf16(4096);
const SOURCE_LIMIT: TextLimit = TextLimit::Bytes(32 << 10);
/// Telegram has no code for this error.
const INVALID_MARKUP: &str = "can't parse entities";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TelegramConfig {
    pub send_resolved: Option<bool>,
    api_url: Option<String>,
    bot_token: Option<String>,
    bot_token_file: Option<PathBuf>,
    chat_id: Option<String>,
    chat_id_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    message_thread_id: i64,
    message: Option<TemplateField>,
    disable_notifications: bool,
    parse_mode: Option<String>,
}

pub struct TelegramIntegration {
    config: TelegramConfig,
    bot_token: SecretSource,
    chat_id: SecretSource,
    markup: TextMarkup,
    /// `None` for plain text.
    syntax: Option<NestedSyntax>,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for TelegramIntegration {
    type Config = TelegramConfig;

    fn new(config: TelegramConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let global = context.global;
        let (markup, syntax) = match config.parse_mode() {
            "HTML" => (TextMarkup::Html, Some(NestedSyntax::Html)),
            "Markdown" => (TextMarkup::TelegramMarkdown, Some(NestedSyntax::Markdown)),
            "MarkdownV2" => (TextMarkup::TelegramMarkdownV2, Some(NestedSyntax::MarkdownV2)),
            "" => (TextMarkup::Plain, None),
            _ => return invalid("parse_mode is not valid; write HTML, MarkdownV2, Markdown or ''"),
        };
        let bot_tokens = [
            ("bot_token", &config.bot_token, &config.bot_token_file),
            ("telegram_bot_token", &global.telegram_bot_token, &global.telegram_bot_token_file),
        ];
        let urls = [&config.api_url, &global.telegram_api_url];

        Ok(TelegramIntegration {
            bot_token: required_secret(context, &bot_tokens)?,
            chat_id: required_secret(context, &[("chat_id", &config.chat_id, &config.chat_id_file)])?,
            markup,
            syntax,
            endpoint: api_endpoint(&urls, DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let text =
            FieldExpander::new(message, self.markup).required_text(&self.config.message, "telegram.default.message");
        let Some(syntax) = self.syntax else { return classify(self.post(TEXT_LIMIT.cut(text), "", policy).await?) };
        let text = cut_balanced(text, syntax, TEXT_LIMIT, SOURCE_LIMIT);
        let response = self.post(text.clone(), self.config.parse_mode(), policy).await?;
        if response.status != StatusCode::BAD_REQUEST || !response.text.contains(INVALID_MARKUP) {
            return classify(response);
        }
        // One `_` in a label breaks an author's Markdown. An unformatted notification is better than none.
        let plain = if syntax == NestedSyntax::Html { html_to_text(&text) } else { text };
        classify(self.post(TEXT_LIMIT.cut(plain), "", policy).await?)
    }
}

impl TelegramConfig {
    fn parse_mode(&self) -> &str {
        self.parse_mode.as_deref().unwrap_or("HTML")
    }
}

impl TelegramIntegration {
    async fn post(
        &self,
        text: String,
        parse_mode: &str,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let token = self.bot_token.read().await?;
        let chat_id = self.chat_id.read().await?;
        let mut body = without_empty(json!({
            // Public channels also have a name, such as `@alerts`.
            "chat_id": chat_id.parse::<i64>().map_or(json!(chat_id), Value::from),
            "text": text,
            "parse_mode": parse_mode,
            "disable_notification": self.config.disable_notifications,
            "disable_web_page_preview": true,
        }));
        if self.config.message_thread_id != 0 {
            body["message_thread_id"] = self.config.message_thread_id.into();
        }
        let url = api_url(&self.endpoint, &[&format!("bot{token}"), "sendMessage"], &[]).await?;
        self.endpoint.send(EndpointRequest { url, secrets: vec![token], ..EndpointRequest::json(&body) }, policy).await
    }
}

fn classify(mut response: EndpointResponse) -> DeliveryResult {
    let answer = json_body(&response);
    let pause = &answer["parameters"]["retry_after"];
    if pause.is_number() {
        return Err(throttled(&response, pause));
    }
    // Relays pass errors on with status 200.
    if let Ok(status) = answer["error_code"].to_string().parse() {
        response.status = status;
    }
    check_answer(response, |answer| answer["ok"] == false)
}

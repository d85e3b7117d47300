//! Cards for Microsoft Teams: `msteams_configs` for the older connectors, `msteamsv2_configs` for workflows.

use super::IntegrationKind;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, check_status};
use super::service_api::{is_firing, required_secret};
use super::text::{FieldExpander, TextMarkup, shrink_json};
use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, HttpClientConfig};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

/// Teams accepts 28 kB, which it may count after converting the message to UTF-16.
const MAX_CARD_BYTES: usize = 14_000;
/// A connector answers with status 200, and has the real one after these words.
const FORWARDED_STATUS: &str = "returned HTTP error ";
const FORWARDED_FAILURE: &str = "delivery failed";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TeamsConnectorConfig {
    pub send_resolved: Option<bool>,
    webhook_url: Option<String>,
    webhook_url_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    title: Option<TemplateField>,
    summary: Option<TemplateField>,
    text: Option<TemplateField>,
}

pub struct TeamsConnectorIntegration {
    config: TeamsConnectorConfig,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for TeamsConnectorIntegration {
    type Config = TeamsConnectorConfig;

    fn new(config: TeamsConnectorConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let url = required_secret(context, &[("webhook_url", &config.webhook_url, &config.webhook_url_file)])?;
        Ok(TeamsConnectorIntegration { endpoint: HttpEndpoint::new(url, &config.http_config, context)?, config })
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let heading = FieldExpander::new(message, TextMarkup::Unescapable);
        let markdown = FieldExpander::new(message, TextMarkup::Markdown);
        let card = json!({
            "@context": "http://schema.org/extensions",
            "@type": "MessageCard",
            // Alertmanager sends this spelling, so flows and relays may read it.
            "type": "MessageCard",
            "title": heading.text_or(&self.config.title, "msteams.default.title"),
            "summary": heading.required_text(&self.config.summary, "msteams.default.summary"),
            "text": markdown.text_or(&self.config.text, "msteams.default.text"),
            "themeColor": if is_firing(message) { "8C1A1A" } else { "2DC72D" },
        });
        post_card(&self.endpoint, card, policy).await
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TeamsWorkflowConfig {
    pub send_resolved: Option<bool>,
    webhook_url: Option<String>,
    webhook_url_file: Option<PathBuf>,
    http_config: Option<HttpClientConfig>,
    title: Option<TemplateField>,
    text: Option<TemplateField>,
}

pub struct TeamsWorkflowIntegration {
    config: TeamsWorkflowConfig,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for TeamsWorkflowIntegration {
    type Config = TeamsWorkflowConfig;

    fn new(config: TeamsWorkflowConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let url = required_secret(context, &[("webhook_url", &config.webhook_url, &config.webhook_url_file)])?;
        Ok(TeamsWorkflowIntegration { endpoint: HttpEndpoint::new(url, &config.http_config, context)?, config })
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let markdown = FieldExpander::new(message, TextMarkup::Markdown);
        let title = json!({
            "type": "TextBlock",
            "text": markdown.text_or(&self.config.title, "msteamsv2.default.title"),
            "weight": "Bolder",
            "size": "Medium",
            "wrap": true,
            "style": "heading",
            "color": if is_firing(message) { "Attention" } else { "Good" },
        });
        let text = markdown.text_or(&self.config.text, "msteamsv2.default.text");
        let attachment = json!({
            "contentType": "application/vnd.microsoft.card.adaptive",
            "contentUrl": null,
            "content": {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard",
                "version": "1.2",
                "body": [title, { "type": "TextBlock", "text": text, "wrap": true }],
                "msteams": { "width": "full" },
            },
        });
        post_card(&self.endpoint, json!({ "type": "message", "attachments": [attachment] }), policy).await
    }
}

async fn post_card(endpoint: &HttpEndpoint, mut card: Value, policy: AddressPolicy<'_>) -> DeliveryResult {
    shrink_json(&mut card, MAX_CARD_BYTES);
    let mut response = endpoint.send(EndpointRequest::json(&card), policy).await?;
    if let Some(status) = forwarded_status(&response.text) {
        response.status = status;
    }
    if response.status.is_success() && response.text.contains(FORWARDED_FAILURE) {
        return Err(NotificationError::Undelivered(response.reason()));
    }
    check_status(response)
}

fn forwarded_status(body: &str) -> Option<StatusCode> {
    body.split_once(FORWARDED_STATUS)?.1.get(..3)?.parse().ok()
}

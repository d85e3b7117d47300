//! Events for PagerDuty: its Events API v2 with a `routing_key`, and v1 with a `service_key`.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, check_status, without_empty};
use super::service_api::{expand_secret, find_secret, incident_key, is_firing, throttled};
use super::text::{FieldExpander, LeafTyping, TemplateTree, TextLimit, TextMarkup, shrink_json};
use crate::notifications::alert::LabelMap;
use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::message::NotificationMessage;
use crate::notifications::route::ConfigDuration;
use crate::notifications::shared_fields::{ConfigContext, TemplateField, required};
use outbound::{AddressPolicy, HttpClientConfig, SecretSource};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

const DEFAULT_URL: &str = "https://events.pagerduty.com/v2/enqueue";
const V2_PATH: &str = "/v2/enqueue";
const V1_PATH: &str = "/generic/2010-04-15/create_event.json";
const SUMMARY_LIMIT: TextLimit = TextLimit::Chars(1024);
const MAX_EVENT_BYTES: usize = 512_000;
/// Leaves room for the other fields.
const MAX_DETAILS_BYTES: usize = 400_000;
const SEVERITIES: [&str; 4] = ["critical", "error", "warning", "info"];
const DEFAULT_DETAILS: [(&str, &str); 4] = [
    ("firing", r#"{{ template "pagerduty.default.instances" .Alerts.Firing }}"#),
    ("resolved", r#"{{ template "pagerduty.default.instances" .Alerts.Resolved }}"#),
    ("num_firing", "{{ len .Alerts.Firing }}"),
    ("num_resolved", "{{ len .Alerts.Resolved }}"),
];

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PagerDutyConfig {
    pub send_resolved: Option<bool>,
    routing_key: Option<String>,
    routing_key_file: Option<PathBuf>,
    service_key: Option<String>,
    service_key_file: Option<PathBuf>,
    url: Option<String>,
    http_config: Option<HttpClientConfig>,
    timeout: Option<ConfigDuration>,
    client: Option<TemplateField>,
    client_url: Option<TemplateField>,
    description: Option<TemplateField>,
    severity: Option<TemplateField>,
    source: Option<TemplateField>,
    class: Option<TemplateField>,
    component: Option<TemplateField>,
    group: Option<TemplateField>,
    details: BTreeMap<String, TemplateTree>,
    links: Vec<BTreeMap<String, TemplateField>>,
    images: Vec<BTreeMap<String, TemplateField>>,
}

pub struct PagerDutyIntegration {
    config: PagerDutyConfig,
    key: SecretSource,
    uses_v1: bool,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for PagerDutyIntegration {
    type Config = PagerDutyConfig;

    fn new(config: PagerDutyConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let service_key = find_secret(context, &[("service_key", &config.service_key, &config.service_key_file)])?;
        let routing_key = context.secret("routing_key", &config.routing_key, &config.routing_key_file)?;
        let uses_v1 = service_key.is_some();
        let url = config.url.as_deref().or(context.global.pagerduty_url.as_deref()).unwrap_or(DEFAULT_URL);
        // Files that Alertmanager prints have the URL of v2 even with a service key.
        let url = match url.strip_suffix(V2_PATH) {
            Some(server) if uses_v1 => format!("{server}{V1_PATH}"),
            _ => url.to_owned(),
        };
        Ok(PagerDutyIntegration {
            key: required("routing_key", service_key.or(routing_key))?,
            uses_v1,
            endpoint: HttpEndpoint::new(SecretSource::Text(url), &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_secrets([&self.key])
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let key = expand_secret(if self.uses_v1 { "service_key" } else { "routing_key" }, &self.key, message).await?;
        let mut event =
            if self.uses_v1 { self.config.event_v1(message, &key) } else { self.config.event_v2(message, &key) };
        shrink_json(&mut event, MAX_EVENT_BYTES);
        let request =
            EndpointRequest { timeout: self.config.timeout, secrets: vec![key], ..EndpointRequest::json(&event) };
        let response = self.endpoint.send(request, policy).await?;
        // This is how v1 reports its rate limit.
        if self.uses_v1 && response.status == StatusCode::FORBIDDEN {
            return Err(throttled(&response, &Value::Null));
        }
        check_status(response)
    }
}

impl PagerDutyConfig {
    fn event_v1(&self, message: &NotificationMessage<'_>, service_key: &str) -> Value {
        without_empty(json!({
            "service_key": service_key,
            "incident_key": incident_key(message),
            "event_type": event_action(message),
            "description": self.summary(message),
            "client": message.text_or(&self.client, "pagerduty.default.client"),
            "client_url": message.text_or(&self.client_url, "pagerduty.default.clientURL"),
            "details": self.details(message),
        }))
    }

    fn event_v2(&self, message: &NotificationMessage<'_>, routing_key: &str) -> Value {
        let list = |items: &[BTreeMap<String, TemplateField>], needed: &str| -> Vec<LabelMap> {
            let expanded = items.iter().map(|item| message.texts(item));
            expanded.filter(|item| item.get(needed).is_some_and(|url| !url.is_empty())).collect()
        };
        let client = message.text_or(&self.client, "pagerduty.default.client");
        // PagerDuty refuses an event without a source, or with a severity that it does not know.
        let source = message.text(&self.source);
        let source = [&source, &client].into_iter().find(|text| !text.is_empty()).map_or("Ouro", String::as_str);
        let severity = message.text(&self.severity).trim().to_lowercase();
        without_empty(json!({
            "routing_key": routing_key,
            "dedup_key": incident_key(message),
            "event_action": event_action(message),
            "client": client,
            "client_url": message.text_or(&self.client_url, "pagerduty.default.clientURL"),
            "links": list(&self.links, "href"),
            "images": list(&self.images, "src"),
            "payload": without_empty(json!({
                "summary": self.summary(message),
                "source": source,
                "severity": if SEVERITIES.contains(&&*severity) { &severity } else { "error" },
                "class": message.text(&self.class),
                "component": message.text(&self.component),
                "group": message.text(&self.group),
                "custom_details": self.details(message),
            })),
        }))
    }

    fn summary(&self, message: &NotificationMessage<'_>) -> String {
        let plain = FieldExpander::new(message, TextMarkup::Plain);
        SUMMARY_LIMIT.cut(plain.required_text(&self.description, "pagerduty.default.description"))
    }

    fn details(&self, message: &NotificationMessage<'_>) -> Value {
        let defaults = DEFAULT_DETAILS.into_iter().filter(|(name, _)| !self.details.contains_key(*name));
        let defaults = defaults.map(|(name, source)| (name.to_owned(), Value::String(message.expand_source(source))));
        let mut details = Value::Object(defaults.collect());
        for (name, value) in &self.details {
            details[name] = value.expand(message, LeafTyping::Collections);
        }
        if !shrink_json(&mut details, MAX_DETAILS_BYTES) {
            return json!({ "error": "The details are too large for PagerDuty." });
        }
        details
    }
}

fn event_action(message: &NotificationMessage<'_>) -> &'static str {
    if is_firing(message) { "trigger" } else { "resolve" }
}

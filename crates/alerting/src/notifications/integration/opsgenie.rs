//! Alerts for Opsgenie and Jira Service Management, <https://docs.opsgenie.com/docs/alert-api>.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, without_empty};
use super::service_api::{api_endpoint, api_url, expand_secret, incident_key, is_firing, required_secret};
use super::text::{FieldExpander, TextLimit, TextMarkup, shrink_json};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use outbound::{AddressPolicy, HttpClientConfig, SecretSource};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

const DEFAULT_URL: &str = "https://api.opsgenie.com/";
const MESSAGE_LIMIT: TextLimit = TextLimit::Utf16(130);
const DESCRIPTION_LIMIT: TextLimit = TextLimit::Utf16(15_000);
const SOURCE_LIMIT: TextLimit = TextLimit::Utf16(100);
const ENTITY_LIMIT: TextLimit = TextLimit::Utf16(512);
const NOTE_LIMIT: TextLimit = TextLimit::Utf16(25_000);
/// For all names and values together.
const DETAILS_LIMIT: TextLimit = TextLimit::Utf16(8000);
/// For a tag or an action.
const ITEM_LIMIT: TextLimit = TextLimit::Utf16(50);
const MAX_TAGS: usize = 20;
const MAX_ACTIONS: usize = 10;
const MAX_RESPONDERS: usize = 50;
const PRIORITIES: [&str; 5] = ["P1", "P2", "P3", "P4", "P5"];
const RESPONDER_TYPES: [&str; 5] = ["team", "teams", "user", "escalation", "schedule"];

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OpsgenieConfig {
    pub send_resolved: Option<bool>,
    api_key: Option<String>,
    api_key_file: Option<PathBuf>,
    api_url: Option<String>,
    http_config: Option<HttpClientConfig>,
    message: Option<TemplateField>,
    description: Option<TemplateField>,
    source: Option<TemplateField>,
    entity: Option<TemplateField>,
    tags: Option<TemplateField>,
    actions: Option<TemplateField>,
    note: Option<TemplateField>,
    priority: Option<TemplateField>,
    details: BTreeMap<String, TemplateField>,
    responders: Vec<OpsgenieResponder>,
    update_alerts: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OpsgenieResponder {
    id: Option<TemplateField>,
    name: Option<TemplateField>,
    username: Option<TemplateField>,
    r#type: String,
}

pub struct OpsgenieIntegration {
    config: OpsgenieConfig,
    api_key: SecretSource,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for OpsgenieIntegration {
    type Config = OpsgenieConfig;

    fn new(config: OpsgenieConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        config.responders.iter().try_for_each(OpsgenieResponder::check)?;
        let global = context.global;
        let api_keys = [
            ("api_key", &config.api_key, &config.api_key_file),
            ("opsgenie_api_key", &global.opsgenie_api_key, &global.opsgenie_api_key_file),
        ];
        let urls = [&config.api_url, &global.opsgenie_api_url];

        Ok(OpsgenieIntegration {
            api_key: required_secret(context, &api_keys)?,
            endpoint: api_endpoint(&urls, DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_secrets([&self.api_key])
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let key = expand_secret("api_key", &self.api_key, message).await?;
        let alias = incident_key(message);
        for (method, action, body) in self.config.requests(message, &alias) {
            let url = match action {
                Some(action) => {
                    api_url(&self.endpoint, &["v2", "alerts", &alias, action], &[("identifierType", "alias")]).await?
                }
                None => api_url(&self.endpoint, &["v2", "alerts"], &[]).await?,
            };
            let headers = vec![("authorization", format!("GenieKey {key}"))];
            let request =
                EndpointRequest { method, url, headers, secrets: vec![key.clone()], ..EndpointRequest::json(&body) };
            self.endpoint.deliver(request, policy).await?;
        }
        Ok(())
    }
}

impl OpsgenieConfig {
    /// Each has a method, the action on an existing alert if it is one, and a body. Repeating them does no harm.
    fn requests(&self, message: &NotificationMessage<'_>, alias: &str) -> Vec<(Method, Option<&'static str>, Value)> {
        let source = SOURCE_LIMIT.cut(message.text_or(&self.source, "opsgenie.default.source"));
        if !is_firing(message) {
            return vec![(Method::POST, Some("close"), json!({ "source": source }))];
        }
        let alert = self.alert(message, alias, &source);
        let mut requests = vec![(Method::POST, None, alert.clone())];
        for field in ["message", "description"] {
            if self.update_alerts && alert[field].is_string() {
                requests.push((Method::PUT, Some(field), json!({ field: alert[field] })));
            }
        }
        requests
    }

    fn alert(&self, message: &NotificationMessage<'_>, alias: &str, source: &str) -> Value {
        // Opsgenie shows HTML on its pages, and the same text as it is in an SMS.
        let prose = FieldExpander::new(message, TextMarkup::Unescapable);
        let list = |field: &Option<TemplateField>, max_count: usize| -> Vec<String> {
            split_list(&message.text(field)).take(max_count).map(|item| ITEM_LIMIT.cut(item.into())).collect()
        };
        let responders = self.responders.iter().flat_map(|responder| responder.expand(message));
        let priority = message.text(&self.priority).trim().to_uppercase();
        without_empty(json!({
            "alias": alias,
            "message": MESSAGE_LIMIT.cut(prose.required_text(&self.message, "opsgenie.default.message")),
            "description": DESCRIPTION_LIMIT.cut(prose.text_or(&self.description, "opsgenie.default.description")),
            "details": self.details(message),
            "source": source,
            "responders": responders.take(MAX_RESPONDERS).collect::<Vec<_>>(),
            "tags": list(&self.tags, MAX_TAGS),
            "actions": list(&self.actions, MAX_ACTIONS),
            "note": NOTE_LIMIT.cut(prose.text(&self.note)),
            "entity": ENTITY_LIMIT.cut(message.text(&self.entity)),
            // With any other priority, Opsgenie would refuse the alert.
            "priority": if PRIORITIES.contains(&&*priority) { &priority } else { "" },
        }))
    }

    /// The labels that all alerts have, and the configured details.
    fn details(&self, message: &NotificationMessage<'_>) -> Value {
        let mut details = message.common_labels();
        details.extend(message.texts(&self.details));
        let size = |name: &str, value: &str| DETAILS_LIMIT.measure(name) + DETAILS_LIMIT.measure(value);
        let fits = details.iter().map(|(name, value)| size(name, value)).sum::<usize>() <= DETAILS_LIMIT.max();
        let mut details = json!(details);
        if !fits
            && !shrink_json(&mut details, DETAILS_LIMIT.max())
            && let Some(entries) = details.as_object_mut()
        {
            let mut total = 0;
            entries.retain(|name, value| {
                total += size(name, value.as_str().unwrap_or_default());
                total <= DETAILS_LIMIT.max()
            });
        }
        details
    }
}

impl OpsgenieResponder {
    fn check(&self) -> Result<(), NotificationError> {
        if self.id.is_none() && self.name.is_none() && self.username.is_none() {
            return invalid("responders: each needs an id, a name or a username");
        }
        if self.r#type.contains("{{") {
            return TemplateField::try_from(self.r#type.clone()).map(drop);
        }
        if !RESPONDER_TYPES.contains(&&*self.r#type.to_lowercase()) {
            return invalid(format!("responders: type is not valid; write one of {}", RESPONDER_TYPES.join(", ")));
        }
        Ok(())
    }

    /// Returns none if labels leave it incomplete, and several for the type `teams`.
    fn expand(&self, message: &NotificationMessage<'_>) -> Vec<Value> {
        let kind = message.expand_source(&self.r#type).trim().to_lowercase();
        let name = message.text(&self.name);
        if kind == "teams" {
            return split_list(&name)
                .take(MAX_RESPONDERS)
                .map(|team| json!({ "name": team, "type": "team" }))
                .collect();
        }
        let mut responder = without_empty(
            json!({ "id": message.text(&self.id), "name": name, "username": message.text(&self.username) }),
        );
        if responder == json!({}) || !RESPONDER_TYPES.contains(&&*kind) {
            return Vec::new();
        }
        responder["type"] = kind.into();
        vec![responder]
    }
}

fn split_list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

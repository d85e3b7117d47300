//! Alerts for the REST endpoint of VictorOps, which is now Splunk On-Call.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint};
use super::service_api::{api_endpoint, api_url, check_answer, incident_key, is_firing, required_secret};
use super::text::TextLimit;
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField, required};
use outbound::{AddressPolicy, HttpClientConfig, SecretSource};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

const DEFAULT_URL: &str = "https://alert.victorops.com/integrations/generic/20131114/alert/";
const STATE_MESSAGE_LIMIT: TextLimit = TextLimit::Chars(20_480);
const FIRING_TYPES: [&str; 3] = ["CRITICAL", "WARNING", "INFO"];
const RESERVED_FIELDS: [&str; 7] = [
    "routing_key",
    "message_type",
    "state_message",
    "entity_display_name",
    "monitoring_tool",
    "entity_id",
    "entity_state",
];

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct VictorOpsConfig {
    pub send_resolved: Option<bool>,
    api_key: Option<String>,
    api_key_file: Option<PathBuf>,
    api_url: Option<String>,
    routing_key: Option<TemplateField>,
    http_config: Option<HttpClientConfig>,
    message_type: Option<TemplateField>,
    entity_display_name: Option<TemplateField>,
    state_message: Option<TemplateField>,
    monitoring_tool: Option<TemplateField>,
    custom_fields: BTreeMap<String, TemplateField>,
}

pub struct VictorOpsIntegration {
    config: VictorOpsConfig,
    api_key: SecretSource,
    routing_key: TemplateField,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for VictorOpsIntegration {
    type Config = VictorOpsConfig;

    fn new(mut config: VictorOpsConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        if let Some(name) = RESERVED_FIELDS.iter().find(|name| config.custom_fields.contains_key(**name)) {
            return invalid(format!("custom_fields: the name {name} is reserved"));
        }
        let global = context.global;
        let api_keys = [
            ("api_key", &config.api_key, &config.api_key_file),
            ("victorops_api_key", &global.victorops_api_key, &global.victorops_api_key_file),
        ];
        let urls = [&config.api_url, &global.victorops_api_url];

        Ok(VictorOpsIntegration {
            api_key: required_secret(context, &api_keys)?,
            routing_key: required("routing_key", config.routing_key.take())?,
            endpoint: api_endpoint(&urls, DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates([&self.routing_key])
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let key = self.api_key.read().await?;
        let routing_key = message.try_expand(&self.routing_key, false)?;
        let url = api_url(&self.endpoint, &[&key, &routing_key], &[]).await?;
        let request = EndpointRequest { url, secrets: vec![key], ..EndpointRequest::json(&self.config.body(message)) };
        check_answer(self.endpoint.send(request, policy).await?, |answer| answer["result"] == "failure")
    }
}

impl VictorOpsConfig {
    fn body(&self, message: &NotificationMessage<'_>) -> Value {
        let text =
            |field: &Option<TemplateField>, name: &str| message.text_or(field, &format!("victorops.default.{name}"));
        let configured_type = message.text(&self.message_type);
        let firing_type = if FIRING_TYPES.contains(&&*configured_type) { &configured_type } else { "CRITICAL" };
        let mut body = json!({
            "message_type": if is_firing(message) { firing_type } else { "RECOVERY" },
            "entity_id": incident_key(message),
            "entity_display_name": text(&self.entity_display_name, "entity_display_name"),
            "state_message": STATE_MESSAGE_LIMIT.cut(text(&self.state_message, "state_message")),
            "monitoring_tool": text(&self.monitoring_tool, "monitoring_tool"),
        });
        for (name, value) in message.texts(&self.custom_fields) {
            body[name] = value.into();
        }
        body
    }
}

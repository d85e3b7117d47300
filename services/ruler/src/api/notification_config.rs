//! A tenant's own notification configuration, at the route that Mimir has for it, and Alertmanager's status.

use super::request::{RulerRequest, RulerResponse, json_response, yaml_response};
use crate::error::RulerError;
use crate::sources::encryption::encode_config;
use crate::sources::saved::{ConfigDocument, MAX_CONFIG_SIZE, ParsedDocument, SavedAlerting};
use crate::sources::tenant_copy::PreparedDocuments;
use axum::Json;
use axum::response::IntoResponse;
use control::alerting_store::DocumentKey::NotificationConfig;
use control::alerting_store::TenantDocuments;
use http::{StatusCode, header};
use serde_json::{Value, json};
use settings::yaml::{self, YamlLimits};
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_128;

/// For all templates of a configuration that is being saved.
const TEMPLATE_TRIAL_TIME: Duration = Duration::from_millis(100);
/// `amtool` compares it with its own.
const ALERTMANAGER_VERSION: &str = "0.25.0";

pub async fn get(request: RulerRequest) -> RulerResponse {
    let text = fetch_plain(&request).await?;
    // Grafana looks for this text.
    let text = text.ok_or_else(|| RulerError::NotFound("alertmanager storage object not found".into()))?;
    let document: Value = serde_json::from_str(&text).map_err(RulerError::invalid)?;
    match request.parts.headers.get(header::ACCEPT).is_some_and(|accept| accept == "application/json") {
        true => json_response(document),
        false => yaml_response(yaml::to_string(&document)),
    }
}

/// Returns the stored configuration, decrypted.
pub async fn fetch_plain(request: &RulerRequest) -> Result<Option<Arc<str>>, RulerError> {
    let documents = request.fetch_texts().await?;
    decrypt(request, &documents)
}

fn decrypt(request: &RulerRequest, documents: &TenantDocuments) -> Result<Option<Arc<str>>, RulerError> {
    let keyring = request.ruler.inner.encryption.keyring();
    documents.get(&NotificationConfig).map(|stored| keyring.decrypt(&request.tenant, stored)).transpose()
}

/// For other rulers. The answer is empty without a key.
pub async fn newest_key_id(request: RulerRequest) -> RulerResponse {
    let newest = request.ruler.inner.encryption.keyring().newest();
    Ok(newest.map(|key| key.id.clone()).unwrap_or_default().into_response())
}

pub async fn set(request: RulerRequest) -> RulerResponse {
    request.check_size(MAX_CONFIG_SIZE)?;
    let limits = YamlLimits::for_request(MAX_CONFIG_SIZE.as_usize());
    let document =
        yaml::parse(&request.text()?, limits).and_then(|root| root.deserialize()).map_err(RulerError::invalid)?;
    match save(&request, document, None).await? {
        Some(warnings) => Ok((StatusCode::CREATED, warnings).into_response()),
        None => Ok(StatusCode::CREATED.into_response()),
    }
}

/// Of the plain text, so that a new key is no change. Empty without a configuration.
pub fn version_of(stored: Option<&Arc<str>>) -> String {
    stored.map(|text| format!("{:032x}", xxh3_128(text.as_bytes()))).unwrap_or_default()
}

/// Validates and stores a configuration. With `replaced_version`, the stored one must have that version at the moment
/// of the change. Returns a body with its warnings, if there are any.
pub async fn save(
    request: &RulerRequest,
    mut document: ConfigDocument,
    replaced_version: Option<&str>,
) -> Result<Option<Json<Value>>, RulerError> {
    document.template_files.get_or_insert_default();
    let text: Arc<str> = json!(document).to_string().into();
    // Aliases make it grow.
    if text.len() as u64 > 2 * MAX_CONFIG_SIZE.0 {
        return Err(RulerError::BodyTooLarge(MAX_CONFIG_SIZE));
    }
    let config = validate(request, &document).await?;
    let warnings = try_templates(&config, &document)?;

    let encryption = &request.ruler.inner.encryption;
    let documents = request.fetch_texts().await?;
    let stored = documents.get(&NotificationConfig).map(|stored| &**stored);
    let encoded = encode_config(encryption.keyring(), &request.tenant, stored, &text)?;
    let mut prepared = PreparedDocuments::new();
    prepared.insert(NotificationConfig, (encoded.clone(), ParsedDocument::Config(Arc::new(config))));

    let mut plan = |saved: &SavedAlerting| {
        let current = decrypt(request, &saved.documents)?;
        // A querier repeats a request whose answer was lost.
        if current.as_ref() == Some(&text) {
            return Ok(Vec::new());
        }
        if replaced_version.is_some_and(|version| version != version_of(current.as_ref())) {
            return Err(RulerError::ConfigChanged);
        }
        let encoded = match saved.documents.get(&NotificationConfig).map(|stored| &**stored) {
            current if current == stored => encoded.clone(),
            // It may have been encrypted meanwhile.
            current => encode_config(encryption.keyring(), &request.tenant, current, &text)?,
        };
        Ok(vec![(NotificationConfig, Some(encoded))])
    };
    request.ruler.inner.documents.change(&request.tenant, prepared, &mut plan).await?;
    request.audit("notifications set", "configuration");
    Ok((!warnings.is_empty()).then(|| Json(json!({ "warnings": warnings }))))
}

/// Returns the warnings. A syntax error is refused instead, since its author is here to correct it.
fn try_templates(
    config: &alerting::notifications::NotificationConfig,
    document: &ConfigDocument,
) -> Result<Vec<String>, RulerError> {
    let warnings = alerting::notifications::find_config_warnings(config, document.config_text()?, TEMPLATE_TRIAL_TIME);
    match warnings.iter().find(|warning| warning.is_syntax_error) {
        Some(error) => Err(RulerError::invalid(error)),
        None => Ok(warnings.iter().map(ToString::to_string).collect()),
    }
}

pub async fn validate(
    request: &RulerRequest,
    document: &ConfigDocument,
) -> Result<alerting::notifications::NotificationConfig, RulerError> {
    // A tenant above the limit can still shrink.
    let current = request.fetch_saved().await?.config.as_ref().map(|config| config.regex_size);
    document.parse_config(current.max(Some(request.limits().notifications.max_regex_size)))
}

pub async fn delete(request: RulerRequest) -> RulerResponse {
    request.ruler.inner.documents.delete(&request.tenant, &|key| *key == NotificationConfig).await?;
    request.audit("notifications removed", "configuration");
    Ok(StatusCode::OK.into_response())
}

/// Of the configuration, readers see their tenant's routes, the time intervals of these, and the names of its receivers.
pub async fn status(request: RulerRequest) -> RulerResponse {
    let config = request.ruler.inner.services.dispatchers.services.config(&*request.fetch_saved().await?);
    let fixed = request.ruler.settings().tenant_labels(&request.tenant);
    let shown = config.describe(&fixed);
    json_response(json!({
        "cluster": { "status": "ready", "peers": [] },
        "config": { "original": yaml::to_string(&shown) },
        "uptime": alerting::notifications::format_time(request.ruler.inner.started_at),
        "versionInfo": {
            "version": ALERTMANAGER_VERSION, "revision": concat!("ouro-", env!("CARGO_PKG_VERSION")),
            "branch": "", "buildUser": "", "buildDate": "", "goVersion": "",
        },
    }))
}

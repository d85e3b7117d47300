//! What the clients of HTTP services share: their addresses, keys and answers.

use super::http_endpoint::{HttpEndpoint, check_status};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField, required};
use outbound::{EndpointResponse, HttpClientConfig, SecretSource};
use reqwest::Url;
use serde_json::Value;
use std::path::PathBuf;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_128;

const MAX_PAUSE_SECONDS: f64 = 24.0 * 3600.0;

/// The key `NAME` of a secret, with the values of `NAME` and `NAME_file`.
pub type SecretKeys<'a> = (&'a str, &'a Option<String>, &'a Option<PathBuf>);

/// Returns the first secret that is set. As in Alertmanager, an empty one is not.
pub fn find_secret(
    context: &ConfigContext<'_>,
    candidates: &[SecretKeys<'_>],
) -> Result<Option<SecretSource>, NotificationError> {
    for (name, text, file) in candidates {
        let text = Option::clone(text).filter(|text| !text.is_empty());
        if let Some(secret) = context.secret(name, &text, file)? {
            return Ok(Some(secret));
        }
    }
    Ok(None)
}

/// An error names the first candidate.
pub fn required_secret(
    context: &ConfigContext<'_>,
    candidates: &[SecretKeys<'_>],
) -> Result<SecretSource, NotificationError> {
    required(candidates.first().map_or("", |(name, ..)| name), find_secret(context, candidates)?)
}

/// The endpoint at the first of `urls` that is set, or at the service's own address.
pub fn api_endpoint(
    urls: &[&Option<String>],
    default_url: &str,
    http_config: &Option<HttpClientConfig>,
    context: &ConfigContext<'_>,
) -> Result<HttpEndpoint, NotificationError> {
    let url = urls.iter().find_map(|url| url.as_deref().filter(|url| !url.is_empty())).unwrap_or(default_url);
    HttpEndpoint::new(SecretSource::Text(url.into()), http_config, context)
}

/// Appends to the URL of an endpoint. All parts are encoded, so labels in them cannot choose another path.
pub async fn api_url(
    endpoint: &HttpEndpoint,
    segments: &[&str],
    query: &[(&str, &str)],
) -> Result<Option<String>, NotificationError> {
    let Ok(mut url) = Url::parse(&endpoint.url().await?) else { return invalid("api_url is not valid") };
    if let Ok(mut path) = url.path_segments_mut() {
        path.pop_if_empty().extend(segments);
    }
    if !query.is_empty() {
        url.query_pairs_mut().extend_pairs(query);
    }
    Ok(Some(url.into()))
}

/// Reads a secret that can be a template. Errors have only its name, since those of templates quote their source.
pub async fn expand_secret(
    name: &str,
    secret: &SecretSource,
    message: &NotificationMessage<'_>,
) -> Result<String, NotificationError> {
    let mut text = secret.read().await?;
    if text.contains("{{") {
        let expanded = TemplateField::try_from(text).and_then(|field| message.try_expand(&field, false));
        text = expanded.map_err(|_| NotificationError::Refused(format!("the template in {name} fails")))?;
    }
    match text.trim() {
        "" => Err(NotificationError::Refused(format!("{name} is empty"))),
        text => Ok(text.to_owned()),
    }
}

/// Names the incident of a group. Tenants that share a service must not resolve each other's incidents.
pub fn incident_key(message: &NotificationMessage<'_>) -> String {
    format!("{:032x}", xxh3_128(format!("{}/{}", message.tenant, message.planned.group_key).as_bytes()))
}

pub fn is_firing(message: &NotificationMessage<'_>) -> bool {
    !message.planned.firing.is_empty()
}

/// `Null` if the body is not JSON.
pub fn json_body(response: &EndpointResponse) -> Value {
    serde_json::from_str(&response.text).unwrap_or_default()
}

/// For a service that gives the pause in its body. The longer one applies if a header has one too.
pub fn throttled(response: &EndpointResponse, seconds: &Value) -> NotificationError {
    let in_body = seconds.as_f64().and_then(|seconds| Duration::try_from_secs_f64(seconds.min(MAX_PAUSE_SECONDS)).ok());
    NotificationError::Throttled { reason: response.reason(), retry_after: in_body.max(response.retry_after()) }
}

/// Goes by the status, except that a success is refused if `has_failed` holds for its body.
pub fn check_answer(response: EndpointResponse, has_failed: fn(&Value) -> bool) -> DeliveryResult {
    if response.status.is_success() && has_failed(&json_body(&response)) {
        return Err(NotificationError::Refused(response.reason()));
    }
    check_status(response)
}

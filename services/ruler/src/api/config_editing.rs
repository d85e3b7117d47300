//! A tenant's notification configuration for editors: also as a tree, and with a version that prevents lost updates.
//!
//! The version is in the body, since queriers pass on neither `ETag` nor `If-Match`.

use super::notification_config::{self, fetch_plain, version_of};
use super::request::{RulerRequest, RulerResponse};
use crate::error::RulerError;
use crate::sources::saved::{ConfigDocument, MAX_CONFIG_SIZE};
use axum::response::IntoResponse;
use http::StatusCode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use settings::yaml::{self, YamlContent, YamlError, YamlLimits, YamlNode, YamlValue};

/// Under these keys, `True` and `911` are texts: the values of labels, and names.
const TEXT_KEYS: [&str; 4] = ["match", "match_re", "name", "receiver"];

/// An answer has both `text` and `config`, or neither if the tenant has no configuration. A request has one of them.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct VersionedConfig {
    version: String,
    text: Option<String>,
    config: Option<YamlValue>,
}

pub async fn get(request: RulerRequest) -> RulerResponse {
    let stored = fetch_plain(&request).await?;
    let text = stored.as_deref().map(parse_document).transpose()?.map(|document| document.alertmanager_config);
    let config = text.as_deref().map(parse_tree);
    // A text that is no tree can still be replaced.
    let config = config.and_then(Result::ok);
    request.answer(&VersionedConfig { version: version_of(stored.as_ref()), text, config })
}

pub async fn put(request: RulerRequest) -> RulerResponse {
    let VersionedConfig { version, text, config } = parse_body(&request)?;
    let text = match (text, config) {
        (Some(text), None) => text,
        (None, Some(config)) => yaml::to_string(&config),
        _ => return Err(RulerError::invalid("set either text or config")),
    };
    let document = with_stored_templates(&request, text).await?;
    let warnings = notification_config::save(&request, document, Some(&version)).await?;
    Ok(warnings.map_or_else(|| StatusCode::NO_CONTENT.into_response(), IntoResponse::into_response))
}

/// Parses a body in JSON that can contain a configuration.
pub fn parse_body<T: DeserializeOwned>(request: &RulerRequest) -> Result<T, RulerError> {
    request.check_size(MAX_CONFIG_SIZE)?;
    serde_json::from_slice(&request.body).map_err(RulerError::invalid)
}

pub async fn with_stored_templates(request: &RulerRequest, text: String) -> Result<ConfigDocument, RulerError> {
    let stored = fetch_plain(request).await?.as_deref().map(parse_document).transpose()?;
    Ok(ConfigDocument { alertmanager_config: text, template_files: stored.and_then(|stored| stored.template_files) })
}

fn parse_document(stored: &str) -> Result<ConfigDocument, RulerError> {
    serde_json::from_str(stored).map_err(RulerError::invalid)
}

/// Returns a tree that means the same after a trip through JSON and back.
fn parse_tree(text: &str) -> Result<YamlValue, YamlError> {
    let mut root = yaml::parse(text, YamlLimits::FILE)?;
    root.check_keys()?;
    keep_spellings(&mut root, false);
    Ok(root.to_value())
}

/// The password `1e3` must not become 1000, so only small whole numbers in decimal stay numbers.
fn keep_spellings(node: &mut YamlNode, expects_text: bool) {
    let is_text = match node.content {
        YamlContent::Bool(_) | YamlContent::Number(_) if expects_text => true,
        YamlContent::Number(_) => !node.text.parse::<u32>().is_ok_and(|number| number.to_string() == node.text),
        _ => false,
    };
    if is_text {
        node.content = YamlContent::Text;
    }

    node.items_mut().iter_mut().for_each(|item| keep_spellings(item, expects_text));
    for (key, value) in node.entries_mut() {
        keep_spellings(value, expects_text || TEXT_KEYS.contains(&key.text.as_str()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scalars_keep_their_meaning_in_json() {
        for (yaml, json) in [
            ("z: [1e3, 0x1F, 1.50, 007, +1, '5', 5]", r#"{"z":["1e3","0x1F","1.50","007","+1","5",5]}"#),
            ("key: 12345678901234567890", r#"{"key":"12345678901234567890"}"#),
            ("{continue: True, match: {500: True}, a: ~}", r#"{"continue":true,"match":{"500":"True"},"a":null}"#),
            ("{name: 911, receiver: true}", r#"{"name":"911","receiver":"true"}"#),
            ("{b: &b {x: 1.0}, a: {<<: *b, y: []}}", r#"{"b":{"x":"1.0"},"a":{"y":[],"x":"1.0"}}"#),
        ] {
            let tree = parse_tree(yaml).expect(yaml);
            assert_eq!(serde_json::to_string(&tree).expect("JSON"), json);
        }
    }
}

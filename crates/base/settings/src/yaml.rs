//! Reads and writes all YAML: settings, rules, notification configurations and the agent's files.
//!
//! `builder` turns the events of `granit_parser` into a tree of [`YamlNode`]s, resolves aliases and merge keys, and
//! checks the [`YamlLimits`]. Callers walk the tree, or read a struct from it through the `deserializer`.
//! `lenient_forms` accepts a few mistakes that Go's programs accept.

mod builder;
mod deserializer;
mod error;
mod lenient_forms;
mod limits;
mod node;
mod value;

pub use deserializer::parse_bool;
pub use error::{YamlError, YamlPosition, YamlProblem};
pub use limits::YamlLimits;
pub use node::{YamlContent, YamlNode};
pub use value::{YamlNumber, YamlValue};

use builder::read_documents;
use serde::de::DeserializeOwned;

/// Parses a text with at most one document that is not empty.
pub fn parse(text: &str, limits: YamlLimits) -> Result<YamlNode, YamlError> {
    let mut documents = parse_all(text, limits)?.into_iter().filter(|document| !document.is_null());
    let first = documents.next().unwrap_or_default();
    documents.next().map_or(Ok(first), |second| Err(second.error("a second document begins")))
}

/// Ignores all that follows the first document, as Alertmanager and promtool do.
pub fn parse_first(text: &str, limits: YamlLimits) -> Result<YamlNode, YamlError> {
    Ok(read_documents(text, limits, 1)?.pop().unwrap_or_default())
}

/// Parses all documents. They share the limits.
pub fn parse_all(text: &str, limits: YamlLimits) -> Result<Vec<YamlNode>, YamlError> {
    read_documents(text, limits, usize::MAX)
}

/// Reads a value from one document, within the limits of a file.
pub fn from_str<T: DeserializeOwned>(text: &str) -> Result<T, YamlError> {
    parse(text, YamlLimits::FILE)?.deserialize()
}

/// Formats a value without its fields that are null. The text is empty if JSON could not hold the value.
pub fn to_string(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).ok().and_then(|json| format_json(&json)).unwrap_or_default()
}

fn format_json(json: &str) -> Option<String> {
    let mut value: YamlValue = serde_json::from_str(json).ok()?;
    value.remove_null_fields();
    // Queries stay on one line.
    serde_saphyr::to_string_with_options(&value, serde_saphyr::ser_options! { folded_wrap_chars: usize::MAX }).ok()
}

#[cfg(test)]
mod tests;

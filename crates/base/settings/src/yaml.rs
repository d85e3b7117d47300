//! Reads and writes all YAML: settings, rules, notification configurations and the agent's files.
//!
//! The grammar is libyaml's, which Go's programs use too. `scan` checks the `tokens` against [`YamlLimits`]. `builder`
//! turns the parser's `events` into a tree of [`YamlNode`]s, and resolves aliases and merge keys. Callers walk the
//! tree, or read a struct from it through the `deserializer`. `respelling` adds some forms of YAML 1.2.

mod builder;
mod deserializer;
mod error;
mod events;
mod limits;
mod node;
mod respelling;
mod scan;
mod tokens;

pub use deserializer::parse_bool;
pub use error::{YamlError, YamlPosition, YamlProblem};
pub use limits::YamlLimits;
pub use node::{YamlContent, YamlNode};
/// Any value, without lines and spellings. Its keys keep their order.
pub use serde_yaml_ng::Value as YamlValue;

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

/// Formats a value without its fields that are null. The text is empty if the value's `Serialize` fails.
pub fn to_string(value: &impl serde::Serialize) -> String {
    serde_yaml_ng::to_value(value).map(format_value).unwrap_or_default()
}

fn format_value(mut value: YamlValue) -> String {
    remove_nulls(&mut value);
    serde_yaml_ng::to_string(&value).unwrap_or_default()
}

fn remove_nulls(value: &mut YamlValue) {
    value.as_sequence_mut().into_iter().flatten().for_each(remove_nulls);
    if let Some(fields) = value.as_mapping_mut() {
        fields.retain(|_, field| !field.is_null());
        fields.values_mut().for_each(remove_nulls);
    }
}

#[cfg(test)]
mod tests;

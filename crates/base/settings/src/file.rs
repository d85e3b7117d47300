//! Reads settings files, TOML or YAML.

mod repeated_key;

use crate::error::SettingsError;
use figment::value::{Dict, Value};
use std::path::Path;

pub fn read_file(path: &Path) -> Result<Dict, SettingsError> {
    let text =
        std::fs::read_to_string(path).map_err(|e| SettingsError::File { path: path.to_owned(), why: e.to_string() })?;
    let read = match path.extension().and_then(|e| e.to_str()) {
        Some("toml") => toml::from_str(&text).map_err(|e| describe_toml_error(&e, &text)),
        Some("yaml" | "yml") => parse_yaml(&text),
        _ => return Err(SettingsError::FileFormat { path: path.to_owned() }),
    };
    read.map_err(|why| SettingsError::Invalid { why: format!("{why} (in {})", path.display()) })
}

/// The error's own text quotes the whole line, which may have a secret.
fn describe_toml_error(error: &toml::de::Error, text: &str) -> String {
    let Some(span) = error.span() else { return error.message().to_owned() };
    let before = text.get(..span.start).unwrap_or_default();
    let line = before.split('\n').count();
    let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
    let key = text.get(span).filter(|_| error.message() == "duplicate key").map(|key| format!(" `{key}`"));
    format!("TOML parse error at line {line}, column {column}: {}{}", error.message(), key.unwrap_or_default())
}

/// Parses YAML and rejects repeated keys: the deserializer would silently drop the first section.
fn parse_yaml(text: &str) -> Result<Dict, String> {
    if text.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with('#') || line == "---") {
        return Ok(Dict::new());
    }
    let read = serde_yaml_ng::from_str(text).map_err(|e| e.to_string())?;
    // Only deserializing to a `Value` reports repeated keys.
    let Err(error) = serde_yaml_ng::from_str::<serde_yaml_ng::Value>(text) else { return Ok(read) };
    Err(match repeated_key::find_repeated_key(text) {
        Some(key) => {
            format!("`{}` is in line {} and again in line {}: merge them into one", key.path, key.first, key.second)
        }
        None => error.to_string(),
    })
}

/// Removes empty sections, such as `limits:` with nothing below it. Empty single values stay, because they can mean "no
/// limit". `defaults` determines which keys are sections.
pub fn remove_empty_sections(read: &mut Dict, defaults: &Dict) {
    let is_section = |key: &str| matches!(defaults.get(key), Some(Value::Dict(..) | Value::Array(..)));
    read.retain(|key, value| !(matches!(value, Value::Empty(..)) && is_section(key)));
    for (key, value) in read {
        match (key.as_str(), value, defaults.get(key)) {
            // Each tenant has the keys of `limits`.
            ("tenants", Value::Dict(_, tenants), Some(Value::Dict(..))) => {
                let Some(Value::Dict(_, limits)) = defaults.get("limits") else { continue };
                for tenant in tenants.values_mut() {
                    match tenant {
                        Value::Dict(_, own) => remove_empty_sections(own, limits),
                        Value::Empty(..) => *tenant = Dict::new().into(),
                        _ => {}
                    }
                }
            }
            (_, Value::Dict(_, inner), Some(Value::Dict(_, defaults))) => remove_empty_sections(inner, defaults),
            _ => {}
        }
    }
}

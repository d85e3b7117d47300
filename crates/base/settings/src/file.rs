//! Reads settings files, TOML or YAML.

use crate::error::SettingsError;
use crate::text_encoding::decode_text;
use crate::yaml::{self, YamlContent, YamlError, YamlLimits, YamlNode};
use figment::value::{Dict, Empty, Value};
use std::path::Path;

pub fn read_file(path: &Path) -> Result<Dict, SettingsError> {
    let unreadable = |why| SettingsError::File { path: path.to_owned(), why };
    let bytes = std::fs::read(path).map_err(|e| unreadable(e.to_string()))?;
    let text = decode_text(&bytes).map_err(|e| unreadable(e.to_string()))?;

    let read = match path.extension().and_then(|e| e.to_str()) {
        Some("toml") => toml::from_str(&text).map_err(|e| describe_toml_error(&e, &text)),
        Some("yaml" | "yml") => parse_yaml(&text).map_err(|e| e.to_string()),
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

fn parse_yaml(text: &str) -> Result<Dict, YamlError> {
    let root = yaml::parse(text, YamlLimits::FILE)?;
    root.check_keys()?;
    match root.content {
        YamlContent::Null(_) | YamlContent::Map(_) => convert_section(&root),
        _ => Err(root.error("expected a mapping of settings")),
    }
}

fn convert_section(node: &YamlNode) -> Result<Dict, YamlError> {
    let mut section = Dict::new();
    for (key, value) in node.entries() {
        section.insert(key.text.clone(), convert_value(value)?);
    }
    Ok(section)
}

fn convert_value(node: &YamlNode) -> Result<Value, YamlError> {
    if node.has_custom_tag {
        return Err(node.error("a value that begins with `!` needs quotes"));
    }
    Ok(match &node.content {
        YamlContent::Null(_) => Empty::Unit.into(),
        YamlContent::Bool(value) => Value::from(*value),
        YamlContent::Number(number) => {
            let integer = number.as_u64().map(Value::from).or(number.as_i64().map(Value::from));
            integer.unwrap_or_else(|| number.as_f64().unwrap_or_default().into())
        }
        YamlContent::Text => node.text.clone().into(),
        YamlContent::List(items) => items.iter().map(convert_value).collect::<Result<Vec<_>, _>>()?.into(),
        YamlContent::Map(_) => convert_section(node)?.into(),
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

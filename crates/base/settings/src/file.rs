//! Reads settings files, TOML or YAML.

use crate::error::SettingsError;
use crate::text_encoding::decode_text;
use crate::yaml::{self, YamlContent, YamlError, YamlLimits, YamlNode, YamlNumber};
use figment::value::{Dict, Empty, Value};
use std::path::Path;
use toml::de::{DeTable, DeValue};

pub fn read_file(path: &Path) -> Result<Dict, SettingsError> {
    let text = read_text(path)?;
    let read = match path.extension().and_then(|e| e.to_str()) {
        Some("toml") => toml::from_str(&text).map_err(|e| describe_toml_error(&e, &text)),
        Some("yaml" | "yml") => parse_yaml(&text).map_err(|e| e.to_string()),
        _ => return Err(SettingsError::FileFormat { path: path.to_owned() }),
    };
    read.map_err(|why| SettingsError::Invalid { why: format!("{why} (in {})", path.display()) })
}

fn read_text(path: &Path) -> Result<String, SettingsError> {
    let unreadable = |why| SettingsError::File { path: path.to_owned(), why };
    let bytes = std::fs::read(path).map_err(|e| unreadable(e.to_string()))?;
    decode_text(&bytes).map_err(|e| unreadable(e.to_string()))
}

/// Returns `in ouro.yaml, line 3` for a path of keys and list indexes. Merged settings have no lines, so this reads the
/// file again, unless it is a pipe.
pub fn describe_place(path: &Path, keys: &[String]) -> String {
    let find_line = if path.extension().is_some_and(|e| e == "toml") { find_toml_line } else { find_yaml_line };
    match path.is_file().then(|| find_line(&read_text(path).ok()?, keys)).flatten() {
        Some(line) => format!("in {}, line {line}", path.display()),
        None => format!("in {}", path.display()),
    }
}

fn find_yaml_line(text: &str, keys: &[String]) -> Option<usize> {
    let mut node = &yaml::parse(text, YamlLimits::FILE).ok()?;
    let mut line = None;
    for key in keys {
        let entry = node.entries().iter().find(|(name, _)| name.text == *key);
        node = entry.map(|(_, value)| value).or_else(|| node.items().get(key.parse::<usize>().ok()?))?;
        line = Some(entry.map_or(node, |(name, _)| name).position.line as usize);
    }
    line
}

fn find_toml_line(text: &str, keys: &[String]) -> Option<usize> {
    let mut node = &DeValue::Table(DeTable::parse(text).ok()?.into_inner());
    let mut offset = None;
    for key in keys {
        let value = node.get(key.as_str()).or_else(|| node.get(key.parse::<usize>().ok()?))?;
        node = value.get_ref();
        offset = Some(value.span().start);
    }
    Some(text.get(..offset?)?.split('\n').count())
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
        YamlContent::Number(YamlNumber::Unsigned(value)) => Value::from(*value),
        YamlContent::Number(YamlNumber::Signed(value)) => Value::from(*value),
        YamlContent::Number(YamlNumber::Float(value)) => Value::from(*value),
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
            // Each tenant and template has the keys of `limits`.
            ("tenants" | "limit_templates", Value::Dict(_, owners), Some(Value::Dict(..))) => {
                let Some(Value::Dict(_, limits)) = defaults.get("limits") else { continue };
                for owner in owners.values_mut() {
                    match owner {
                        Value::Dict(_, own) => remove_empty_sections(own, limits),
                        Value::Empty(..) => *owner = Dict::new().into(),
                        _ => {}
                    }
                }
            }
            (_, Value::Dict(_, inner), Some(Value::Dict(_, defaults))) => remove_empty_sections(inner, defaults),
            _ => {}
        }
    }
}

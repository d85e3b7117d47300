//! Adds to an error where its value comes from: a line of the file, a variable or a flag.

use crate::error::SettingsError;
use crate::file;
use crate::nearest_key::suggest_key;
use crate::secrets::may_quote;
use figment::Figment;
use figment::error::{Actual, Kind};
use figment::value::{Dict, Value};
use model::InvalidSetting;
use std::collections::BTreeSet;
use std::path::Path;

/// The name of the file among the merged sources.
pub const FILE_LAYER: &str = "the settings file";

pub struct ErrorContext<'a> {
    pub defaults: &'a Dict,
    /// The file, the environment and the flags.
    pub given: &'a Figment,
    pub settings_file: Option<&'a Path>,
}

impl ErrorContext<'_> {
    /// One line per error: `compactor.fan_in: invalid type: … (in ouro.yaml, line 3); the default is 8`.
    pub fn describe_errors(&self, error: figment::Error) -> SettingsError {
        let lines = error.into_iter().map(|e| {
            let key =
                if e.path.is_empty() { String::new() } else { format!("{}: ", crate::redact_key(&e.path.join("."))) };
            let place = self.describe_sources(&e.path).unwrap_or_default();
            let hint = match &e.kind {
                Kind::UnknownField(name, known) => {
                    let known: Vec<String> = known.iter().map(|key| (*key).to_owned()).collect();
                    suggest_key(name, &known)
                }
                _ => describe_default(self.defaults, &e.path).map(|default| format!("; the default is {default}")),
            };
            let what = match &e.kind {
                Kind::InvalidType(_, expected) if expected.starts_with("struct ") => "expected a section".to_owned(),
                Kind::InvalidType(found, expected) | Kind::InvalidValue(found, expected)
                    if !may_quote(&e.path.join("."), &found.to_string()) =>
                {
                    let needs_quotes = expected.contains("string") && !matches!(found, Actual::Map | Actual::Seq);
                    format!("expected {expected}{}", if needs_quotes { "; put the value in quotes" } else { "" })
                }
                Kind::UnknownField(name, known) => Kind::UnknownField(crate::redact_key(name), known).to_string(),
                kind => kind.to_string(),
            };
            format!("{key}{what}{place}{}", hint.unwrap_or_default())
        });
        SettingsError::Invalid { why: lines.collect::<Vec<_>>().join("\n") }
    }

    /// Names no source if the invalid value is a default.
    pub fn describe_invalid(&self, invalid: &InvalidSetting) -> SettingsError {
        let keys = self.given.find_value("").ok().and_then(|root| split_key(&root, &invalid.key));
        let place = keys.and_then(|keys| self.describe_sources(&keys)).unwrap_or_default();
        SettingsError::Invalid { why: format!("{invalid}{place}") }
    }

    /// Names where the value at `keys` comes from. A section can have several sources.
    fn describe_sources(&self, keys: &[String]) -> Option<String> {
        let mut wrong = &self.given.find_value("").ok()?;
        for key in keys {
            let Some(inner) = wrong.as_dict().and_then(|section| section.get(key)) else { break };
            wrong = inner;
        }

        let mut names = BTreeSet::new();
        let mut pending = vec![wrong];
        while let Some(value) = pending.pop() {
            match value.as_dict().filter(|section| !section.is_empty()) {
                Some(section) => pending.extend(section.values()),
                None => names.extend(self.given.get_metadata(value.tag()).map(|source| &*source.name)),
            }
        }

        let file = self.settings_file.filter(|_| names.remove(FILE_LAYER)).map(|path| file::describe_place(path, keys));
        let sources: Vec<&str> = file.as_deref().into_iter().chain(names).collect();
        (!sources.is_empty()).then(|| format!(" ({})", sources.join(", or ")))
    }
}

/// Splits a dotted key into the names that lead to its value. Names, such as those of tenants, can contain dots too.
fn split_key(section: &Value, key: &str) -> Option<Vec<String>> {
    // A list has a single source, and its items have no names with dots.
    if section.as_array().is_some() {
        return Some(key.split('.').map(str::to_owned).collect());
    }
    section.as_dict()?.iter().find_map(|(name, inner)| {
        let mut names = match key.strip_prefix(name)? {
            "" => Vec::new(),
            rest => split_key(inner, rest.strip_prefix('.')?)?,
        };
        names.insert(0, name.clone());
        Some(names)
    })
}

/// Formats the default value as an example. For a section, lists its keys.
fn describe_default(defaults: &Dict, path: &[String]) -> Option<String> {
    let (last, sections) = path.split_last()?;
    let mut section = defaults;
    for name in sections {
        section = section.get(name)?.as_dict()?;
    }
    match section.get(last)? {
        Value::String(_, text) => Some(format!("{text:?}")),
        Value::Num(_, number) => number.to_u128().map(|n| n.to_string()).or(number.to_f64().map(|n| n.to_string())),
        Value::Bool(_, truth) => Some(truth.to_string()),
        Value::Dict(_, inner) => {
            let keys = inner.keys().map(String::as_str).collect::<Vec<_>>();
            (!keys.is_empty()).then(|| format!("a section with the keys {}", keys.join(", ")))
        }
        _ => None,
    }
}

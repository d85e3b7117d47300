//! Turns the processors of `otelcol` into actions on attributes. Those that only batch or limit have none.

use crate::alloy::conversion::AlloyComponent;
use crate::alloy::functions::AlloyEnvironment;
use crate::alloy::report::{AlloyResult, fail};
use crate::alloy::value::{AlloyContent, AlloyValue};
use agent_sources::host_name;
use regex::Regex;
use std::sync::LazyLock;

/// The statements of OTTL that an action can stand for.
static STATEMENT: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"(?x)^\s*
        (?: delete_key\( (?<owner>[a-z]+\.)?attributes, \s* "(?<deleted>[^"\\]+)" \)
          | set\( (?<target>PATH), \s* (?: "(?<text>[^"\\]*)" | (?<source>PATH) ) \)
            (?: \s+ where \s+ (?<tested>PATH) \s* (?<test>[=!])= \s* nil )?
        )\s*$"#;
    Regex::new(&pattern.replace("PATH", r#"(?:[a-z]+\.)?attributes\["[^"\\]+"\]"#)).expect("the pattern is valid")
});

pub fn list_actions(
    processor: &AlloyComponent,
    signal: &str,
    environment: &AlloyEnvironment<'_>,
) -> AlloyResult<Vec<AlloyValue>> {
    let settings = &processor.settings;
    if processor.id.starts_with("otelcol.processor.resourcedetection") {
        return detect_resource(settings, environment);
    }

    let mut actions: Vec<_> = settings.items_of("actions").iter().map(with_typed_value).collect();
    for block in settings.items_of(signal) {
        for statement in block.items_of("statements") {
            let Some(action) = translate_statement(statement, block.text_of("context").unwrap_or_default()) else {
                return fail(
                    statement.line,
                    "this statement is not supported; only set and delete_key of attributes are",
                );
            };
            actions.push(action);
        }
    }
    Ok(actions)
}

/// The agent's file has no types for scalars.
fn with_typed_value(action: &AlloyValue) -> AlloyValue {
    let mut action = action.clone();
    if let Some(value) = action.take("value") {
        let key = match value.content {
            AlloyContent::Bool(_) => "bool_value",
            AlloyContent::Number(_) => "number_value",
            _ => "value",
        };
        action.set(key, value);
    }
    action
}

fn translate_statement(statement: &AlloyValue, context: &str) -> Option<AlloyValue> {
    // A row's statement must not change its resource, whose later rows would see that.
    let is_for_resource = is_resource("", context)?;
    let captures = STATEMENT.captures(statement.as_text()?)?;
    let part = |name| captures.name(name).map(|found| found.as_str());
    if is_resource(part("target").or(part("owner")).unwrap_or_default(), context)? != is_for_resource {
        return None;
    }
    if let Some(key) = part("deleted") {
        return Some(new_action(statement.line, "delete", key, is_for_resource));
    }

    let name = match part("test") {
        None => "upsert",
        Some("=") if part("tested") == part("target") => "insert",
        Some("!") if part("tested") == part("target") => "update",
        Some("!") if part("tested") == part("source") => "upsert",
        Some(_) => return None,
    };
    let action = new_action(statement.line, name, key_of(part("target")?)?, is_for_resource);
    Some(match part("source") {
        Some(path) if is_resource(path, context)? => action.with("from_resource", key_of(path)?),
        Some(path) => action.with("from_attribute", key_of(path)?),
        None => action.with("value", part("text")?),
    })
}

/// `None` unless the path is of the resource or of a row.
fn is_resource(path: &str, context: &str) -> Option<bool> {
    match path.split("attributes").next()?.strip_suffix('.').unwrap_or(context) {
        "resource" => Some(true),
        owner @ ("log" | "datapoint" | "span") if owner == context => Some(false),
        _ => None,
    }
}

fn key_of(path: &str) -> Option<&str> {
    path.split('"').nth(1)
}

fn detect_resource(settings: &AlloyValue, environment: &AlloyEnvironment<'_>) -> AlloyResult<Vec<AlloyValue>> {
    let line = settings.line;
    let default = [AlloyValue::new(line, "env")];
    let variable = (environment.variable)("OTEL_RESOURCE_ATTRIBUTES").unwrap_or_default();
    let host = host_name();

    // The first detector wins.
    let mut detected = AlloyValue::object(line);
    for detector in settings.get("detectors").map_or(&default[..], AlloyValue::items).iter().rev() {
        match detector.as_text() {
            Some("env") if variable.contains('%') => {
                return fail(line, "escapes in OTEL_RESOURCE_ATTRIBUTES are not supported");
            }
            Some("env") => {
                for (key, value) in variable.split(',').filter_map(|pair| pair.split_once('=')) {
                    detected = detected.with(key.trim(), value.trim());
                }
            }
            Some("system") => {
                if settings.items_of("hostname_sources").first().and_then(AlloyValue::as_text) != Some("os") {
                    environment.report.warn(line, "host.name is the system's own name; the agent does not ask DNS");
                }
                detected = detected.with("host.name", &*host).with("os.type", std::env::consts::OS);
            }
            _ => return fail(detector.line, "this detector is not supported; only env and system are"),
        }
    }

    let name = if settings.get("override").is_some_and(AlloyValue::is_zero) { "insert" } else { "upsert" };
    let entries = detected.entries().iter();
    Ok(entries.map(|(key, value)| new_action(line, name, key, true).with("value", value.content.clone())).collect())
}

fn new_action(line: u32, name: &str, key: &str, is_for_resource: bool) -> AlloyValue {
    AlloyValue::object(line).with("action", name).with("key", key).with("resource", AlloyContent::Bool(is_for_resource))
}

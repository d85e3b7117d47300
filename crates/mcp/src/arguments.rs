//! Checks the arguments of a call.

use crate::catalog::{PARTIAL_ARGUMENT, ToolSpec, choices_of};
use crate::error::ToolError;
use crate::marking::{mark_name, unmark};
use model::duration::DurationDialect;
use printing::format_time;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::ops::Range;

pub const SECOND_NANOS: i64 = 1_000_000_000;
const DEFAULT_RANGE_NANOS: i64 = 3600 * SECOND_NANOS;
/// Several routes take Unix seconds in 32 bits.
const MAX_TIME_NANOS: i64 = u32::MAX as i64 * SECOND_NANOS;
const MAX_ARGUMENT_BYTES: usize = 8192;
const MAX_LIMIT: usize = 200;

pub struct ToolArguments {
    texts: BTreeMap<String, String>,
    pub limit: Option<usize>,
    /// Unix nanoseconds, and never empty.
    pub range: Range<i64>,
}

impl ToolArguments {
    pub fn parse(tool: &ToolSpec, given: Map<String, Value>, now_nanos: i64) -> Result<ToolArguments, ToolError> {
        let known = tool.argument_names();
        let usage = format!("`{}` takes: {}.", tool.name, known.join(", "));

        let mut texts = BTreeMap::new();
        for (name, value) in given {
            // `health` does not offer `from`, but passes it on to the next call.
            if !known.contains(&name.as_str()) && name != "from" {
                return Err(ToolError::Invalid(format!("Unknown argument {}. {usage}", mark_name(&name))));
            }
            if let Some(text) = read_text(&name, value)? {
                texts.insert(name, text);
            }
        }
        if let Some(name) = tool.required.iter().find(|name| !texts.contains_key(**name)) {
            return Err(ToolError::Invalid(format!("`{name}` is missing. {usage}")));
        }

        let limit = texts.get("limit").map(|text| parse_limit(text)).transpose()?;
        let range = parse_range(&texts, now_nanos)?;
        Ok(ToolArguments { texts, limit, range })
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.texts.get(name).map(String::as_str)
    }

    /// The whole Unix seconds that cover the range.
    pub fn range_seconds(&self) -> Range<i64> {
        self.range.start / SECOND_NANOS..(self.range.end + SECOND_NANOS - 1) / SECOND_NANOS
    }
}

/// Some assistants send null or an empty text for an argument that they do not use.
fn read_text(name: &str, value: Value) -> Result<Option<String>, ToolError> {
    let text = match value {
        Value::Null => return Ok(None),
        Value::String(text) => unmark(&text),
        Value::Number(number) => number.to_string(),
        Value::Bool(flag) if name == PARTIAL_ARGUMENT => flag.to_string(),
        _ => return Err(ToolError::Invalid(format!("`{name}` must be one text or number."))),
    };
    if text.trim().is_empty() {
        return Ok(None);
    }

    if text.len() > MAX_ARGUMENT_BYTES {
        return Err(ToolError::Invalid(format!("Shorten `{name}` to {MAX_ARGUMENT_BYTES} bytes.")));
    }
    if let Some(choices) = choices_of(name)
        && !choices.contains(&text.as_str())
    {
        return Err(ToolError::Invalid(format!("`{name}` must be one of: {}.", choices.join(", "))));
    }
    Ok(Some(text))
}

fn parse_limit(text: &str) -> Result<usize, ToolError> {
    match text.parse() {
        Ok(limit @ 1..=MAX_LIMIT) => Ok(limit),
        _ => Err(ToolError::Invalid(format!("`limit` must be a whole number from 1 to {MAX_LIMIT}."))),
    }
}

fn parse_range(texts: &BTreeMap<String, String>, now_nanos: i64) -> Result<Range<i64>, ToolError> {
    let end = match texts.get("to") {
        Some(text) => parse_time("to", text, now_nanos)?,
        None => now_nanos,
    };
    let start = match texts.get("from") {
        Some(text) => parse_time("from", text, now_nanos)?,
        None => (end - DEFAULT_RANGE_NANOS).max(0),
    };

    if start >= end {
        let problem = format!("`from` ({}) must be before `to` ({}).", format_time(start), format_time(end));
        return Err(ToolError::Invalid(problem));
    }
    Ok(start..end)
}

/// Also takes Grafana's `now-2h`, and Unix seconds.
fn parse_time(name: &str, text: &str, now_nanos: i64) -> Result<i64, ToolError> {
    let age = text.trim_start_matches("now").trim_start_matches('-');
    let nanos = if text == "now" {
        Some(now_nanos)
    } else if let Ok(seconds @ 1_000_000_000..) = text.parse::<i64>() {
        seconds.checked_mul(SECOND_NANOS)
    } else if let Ok(age_nanos) = DurationDialect::LogQl.parse_nanos(age) {
        now_nanos.checked_sub(age_nanos)
    } else {
        client::parse_time(text).ok()
    };

    match nanos {
        Some(nanos @ 0..=MAX_TIME_NANOS) => Ok(nanos),
        _ => Err(ToolError::Invalid(format!(
            "`{name}` is {}. Use an age such as 30m or 7d, or a time from 1970 to 2105. It is now {}.",
            mark_name(text),
            format_time(now_nanos)
        ))),
    }
}

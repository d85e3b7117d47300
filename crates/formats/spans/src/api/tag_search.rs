//! Translates searches by tags into TraceQL: Tempo's `tags=`, and Jaeger's searches.

use crate::api::error::TraceApiError;
use crate::{SpanKind, SpanStatus};
use std::collections::BTreeMap;

const MAX_TAGS: usize = 32;

/// The values of tags, by their names.
pub type SearchTags = BTreeMap<String, String>;

/// Nanoseconds, both included.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DurationBounds {
    pub min: Option<i64>,
    pub max: Option<i64>,
}

impl DurationBounds {
    fn conditions(self, intrinsic: &str) -> impl Iterator<Item = String> {
        let bounds = [(">=", self.min), ("<=", self.max)].into_iter();
        bounds.filter_map(move |(op, nanos)| Some(format!("{intrinsic} {op} {}ns", nanos?)))
    }
}

/// Parses logfmt: `key=value key="quoted value" key`.
pub fn parse_logfmt_tags(text: &str) -> Result<SearchTags, TraceApiError> {
    let invalid = |why: &str| TraceApiError::Tags(why.to_owned());
    let mut tags = SearchTags::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (key, after_key) = split_word(rest, &['=', '"']);
        if key.is_empty() || after_key.starts_with('"') {
            return Err(invalid("expected a name without quotes, as in service.name=web"));
        }
        let (value, after_value) = take_value(after_key).ok_or_else(|| invalid("a quoted value is malformed"))?;
        if tags.insert(key.to_owned(), value).is_some() {
            return Err(invalid("a tag is given twice"));
        }
        check_tag_count(&tags)?;
        rest = after_value.trim_start();
    }
    Ok(tags)
}

fn split_word<'t>(text: &'t str, ends: &[char]) -> (&'t str, &'t str) {
    text.split_at(text.find(|c: char| c.is_whitespace() || ends.contains(&c)).unwrap_or(text.len()))
}

/// Returns the value at the start of what follows a key, and the rest.
fn take_value(text: &str) -> Option<(String, &str)> {
    let Some(text) = text.strip_prefix('=') else { return Some((String::new(), text)) };
    if !text.starts_with('"') {
        let (value, rest) = split_word(text, &[]);
        return Some((value.to_owned(), rest));
    }
    let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
    let value = strings.next()?.ok()?;
    Some((value, &text[strings.byte_offset()..]))
}

fn check_tag_count(tags: &SearchTags) -> Result<(), TraceApiError> {
    match tags.len() <= MAX_TAGS {
        true => Ok(()),
        false => Err(TraceApiError::Tags(format!("there are more than {MAX_TAGS}, which is the limit"))),
    }
}

/// Returns the TraceQL name of a tag in Tempo's first API, which has no scopes.
pub fn tempo_tag_field(name: &str) -> String {
    match name {
        "name" => "name".to_owned(),
        "status" | "status.code" => "status".to_owned(),
        "root.name" => "rootName".to_owned(),
        "root.service.name" => "rootServiceName".to_owned(),
        _ => attribute_field(name),
    }
}

/// Finds traces that have each tag in some span. A text matches if it contains the value in any case.
pub fn tempo_query(tags: &SearchTags, trace_duration: DurationBounds) -> Result<String, TraceApiError> {
    check_tag_count(tags)?;
    let durations: Vec<String> = trace_duration.conditions("traceDuration").collect();
    let filter = |condition: Option<String>| {
        let conditions: Vec<String> = condition.into_iter().chain(durations.iter().cloned()).collect();
        format!("{{ {} }}", conditions.join(" && "))
    };
    let filters: Vec<String> = tags.iter().map(|(name, value)| filter(Some(tempo_condition(name, value)))).collect();
    Ok(if filters.is_empty() { filter(None) } else { filters.join(" && ") })
}

fn tempo_condition(name: &str, value: &str) -> String {
    let field = tempo_tag_field(name);
    let contains = quote(&format!("(?is).*{}.*", escape_regex(value)));
    match field.as_str() {
        "status" => status_condition(value),
        "name" | "rootName" | "rootServiceName" => format!("{field} =~ {contains}"),
        _ if value.is_empty() => format!("{field} != nil"),
        _ => attribute_condition(name, format!("{field} =~ {contains}"), value),
    }
}

/// Finds spans that meet all conditions. Values must be equal.
pub fn jaeger_query(
    service: &str,
    operation: Option<&str>,
    tags: &SearchTags,
    span_duration: DurationBounds,
) -> Result<String, TraceApiError> {
    check_tag_count(tags)?;
    let mut conditions = vec![format!("resource.service.name = {}", quote(service))];
    conditions.extend(operation.map(|name| format!("name = {}", quote(name))));
    conditions.extend(tags.iter().map(|(name, value)| jaeger_condition(name, value)));
    conditions.extend(span_duration.conditions("duration"));
    Ok(format!("{{ {} }}", conditions.join(" && ")))
}

/// Knows the tags that [`crate::api::jaeger`] makes of a span's fields.
fn jaeger_condition(name: &str, value: &str) -> String {
    match name {
        "span.kind" if SpanKind::ALL.iter().any(|kind| kind.name() == value) => format!("kind = {value}"),
        "event" => format!("(event:name = {text} || .event = {text})", text = quote(value)),
        "otel.status_code" => status_condition(value),
        "otel.status_description" => format!("statusMessage = {}", quote(value)),
        "otel.scope.name" => format!("instrumentation:name = {}", quote(value)),
        "otel.scope.version" => format!("instrumentation:version = {}", quote(value)),
        _ => attribute_condition(name, format!("{} = {}", attribute_field(name), quote(value)), value),
    }
}

/// Takes the name or the number of a status.
fn status_condition(value: &str) -> String {
    let is_named =
        |status: &SpanStatus| status.name().eq_ignore_ascii_case(value) || value.parse() == Ok(*status as u8);
    SpanStatus::ALL
        .into_iter()
        .find(is_named)
        .map_or("false".to_owned(), |status| format!("status = {}", status.name()))
}

/// A tag has no type, so it also matches a number or a boolean that is written like its value.
fn attribute_condition(name: &str, text_condition: String, value: &str) -> String {
    let digits = value.strip_prefix('-').unwrap_or(value);
    let is_number = digits.len() <= 18 && digits.splitn(2, '.').all(|part| part.parse::<u64>().is_ok());
    let mut alternatives = vec![text_condition];
    if is_number && !value.contains('+') || matches!(value, "true" | "false") {
        alternatives.push(format!("{} = {value}", attribute_field(name)));
    }
    if (name, value) == ("error", "true") {
        alternatives.push("status = error".to_owned());
    }
    format!("({})", alternatives.join(" || "))
}

fn attribute_field(name: &str) -> String {
    format!(".\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\""))
}

/// TraceQL's strings have the escapes that JSON writes.
fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn escape_regex(text: &str) -> String {
    let escaped = |c: char| "\\.+*?()|[]{}^$".contains(c).then_some('\\').into_iter().chain([c]);
    text.chars().flat_map(escaped).collect()
}

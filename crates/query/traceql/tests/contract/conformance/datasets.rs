//! Reads the spans of a case.

use serde_json::Value as Json;
use spans::fixture::{PlainAttributes, PlainSpan, PlainValue, table_of};
use spans::{GatheredSpans, SpanKind, SpanStatus};

pub fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

pub fn members(object: &Json) -> impl Iterator<Item = (&String, &Json)> {
    object.as_object().into_iter().flatten()
}

pub fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

/// A missing id is zero.
pub fn parse_id(hex: &str) -> u128 {
    u128::from_str_radix(hex, 16).unwrap_or(0)
}

pub fn read_table(dataset: &Json) -> GatheredSpans {
    table_of(&items(dataset).map(read_span).collect::<Vec<_>>())
}

fn read_span(span: &Json) -> PlainSpan {
    let id = |value| parse_id(text(value));
    let ns = |value: &Json| value.as_i64().unwrap_or(0);
    let events = items(&span["events"])
        .map(|event| (ns(&event["at"]), text(&event["name"]).into(), read_attributes(&event["attributes"])));
    let links = items(&span["links"])
        .map(|link| (id(&link["trace"]), id(&link["span"]) as u64, read_attributes(&link["attributes"])));
    PlainSpan {
        kind: SpanKind::ALL.into_iter().find(|kind| span["kind"] == kind.name()).unwrap_or_default(),
        status: SpanStatus::ALL.into_iter().find(|status| span["status"] == status.name()).unwrap_or_default(),
        status_message: text(&span["status_message"]).into(),
        resource: read_attributes(&span["resource"]),
        scope_name: text(&span["scope"]["name"]).into(),
        scope_version: text(&span["scope"]["version"]).into(),
        scope_attributes: read_attributes(&span["scope"]["attributes"]),
        attributes: read_attributes(&span["attributes"]),
        events: events.collect(),
        links: links.collect(),
        ..PlainSpan::new(id(&span["trace"]), id(&span["id"]) as u64, id(&span["parent"]) as u64, text(&span["name"]))
            .at(ns(&span["start"]), ns(&span["duration"]))
    }
}

fn read_attributes(object: &Json) -> PlainAttributes {
    members(object).map(|(key, value)| (key.clone(), read_value(value))).collect()
}

fn read_value(value: &Json) -> PlainValue {
    match value {
        Json::Bool(flag) => PlainValue::Bool(*flag),
        Json::Number(number) => {
            number.as_i64().map_or_else(|| PlainValue::Double(number.as_f64().expect("a number")), PlainValue::Int)
        }
        Json::Array(elements) => PlainValue::Array(elements.iter().map(read_value).collect()),
        other => PlainValue::Text(text(other).into()),
    }
}

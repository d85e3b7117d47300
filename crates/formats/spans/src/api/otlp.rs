//! The messages of opentelemetry-proto 1.x that a trace consists of.

use crate::api::json_fields::{as_base64, as_double, as_text, is_default};
use prost::{Message, Oneof};
use serde::Serialize;

/// `KeyValue`.
#[derive(Clone, PartialEq, Message, Serialize)]
pub struct OtlpAttribute {
    #[prost(string, tag = "1")]
    pub key: String,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<OtlpValue>,
}

/// `AnyValue`.
#[derive(Clone, PartialEq, Message)]
pub struct OtlpValue {
    #[prost(oneof = "OtlpValueKind", tags = "1, 2, 3, 4, 5, 6, 7")]
    pub kind: Option<OtlpValueKind>,
}

#[derive(Clone, PartialEq, Oneof, Serialize)]
pub enum OtlpValueKind {
    #[prost(string, tag = "1")]
    #[serde(rename = "stringValue")]
    Text(String),
    #[prost(bool, tag = "2")]
    #[serde(rename = "boolValue")]
    Bool(bool),
    #[prost(int64, tag = "3")]
    #[serde(rename = "intValue", serialize_with = "as_text")]
    Int(i64),
    #[prost(double, tag = "4")]
    #[serde(rename = "doubleValue", serialize_with = "as_double")]
    Double(f64),
    #[prost(message, tag = "5")]
    #[serde(rename = "arrayValue")]
    Array(OtlpArray),
    #[prost(message, tag = "6")]
    #[serde(rename = "kvlistValue")]
    Map(OtlpMap),
    #[prost(bytes = "vec", tag = "7")]
    #[serde(rename = "bytesValue", serialize_with = "as_base64")]
    Bytes(Vec<u8>),
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct OtlpArray {
    #[prost(message, repeated, tag = "1")]
    pub values: Vec<OtlpValue>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct OtlpMap {
    #[prost(message, repeated, tag = "1")]
    pub values: Vec<OtlpAttribute>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OtlpResource {
    #[prost(message, repeated, tag = "1")]
    pub attributes: Vec<OtlpAttribute>,
    #[prost(uint32, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub dropped_attributes_count: u32,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OtlpScope {
    #[prost(string, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    #[prost(string, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    #[prost(message, repeated, tag = "3")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<OtlpAttribute>,
    #[prost(uint32, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    pub dropped_attributes_count: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct OtlpSpan {
    #[prost(bytes = "vec", tag = "1")]
    pub trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub span_id: Vec<u8>,
    #[prost(string, tag = "3")]
    pub trace_state: String,
    #[prost(bytes = "vec", tag = "4")]
    pub parent_span_id: Vec<u8>,
    #[prost(string, tag = "5")]
    pub name: String,
    #[prost(int32, tag = "6")]
    pub kind: i32,
    #[prost(fixed64, tag = "7")]
    pub start_time_unix_nano: u64,
    #[prost(fixed64, tag = "8")]
    pub end_time_unix_nano: u64,
    #[prost(message, repeated, tag = "9")]
    pub attributes: Vec<OtlpAttribute>,
    #[prost(uint32, tag = "10")]
    pub dropped_attributes_count: u32,
    #[prost(message, repeated, tag = "11")]
    pub events: Vec<OtlpEvent>,
    #[prost(uint32, tag = "12")]
    pub dropped_events_count: u32,
    #[prost(message, repeated, tag = "13")]
    pub links: Vec<OtlpLink>,
    #[prost(uint32, tag = "14")]
    pub dropped_links_count: u32,
    #[prost(message, optional, tag = "15")]
    pub status: Option<OtlpStatus>,
    #[prost(fixed32, tag = "16")]
    pub flags: u32,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OtlpEvent {
    #[prost(fixed64, tag = "1")]
    #[serde(serialize_with = "as_text")]
    pub time_unix_nano: u64,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(message, repeated, tag = "3")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<OtlpAttribute>,
    #[prost(uint32, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    pub dropped_attributes_count: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct OtlpLink {
    #[prost(bytes = "vec", tag = "1")]
    pub trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub span_id: Vec<u8>,
    #[prost(string, tag = "3")]
    pub trace_state: String,
    #[prost(message, repeated, tag = "4")]
    pub attributes: Vec<OtlpAttribute>,
    #[prost(uint32, tag = "5")]
    pub dropped_attributes_count: u32,
    #[prost(fixed32, tag = "6")]
    pub flags: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct OtlpStatus {
    #[prost(string, tag = "2")]
    pub message: String,
    #[prost(int32, tag = "3")]
    pub code: i32,
}

impl OtlpAttribute {
    pub fn new(key: impl Into<String>, kind: OtlpValueKind) -> OtlpAttribute {
        OtlpAttribute { key: key.into(), value: Some(OtlpValue { kind: Some(kind) }) }
    }

    pub fn kind(&self) -> Option<&OtlpValueKind> {
        self.value.as_ref()?.kind.as_ref()
    }

    /// Returns a text as it is, and other values as plain JSON.
    pub fn value_text(&self) -> String {
        match self.value.as_ref().map(OtlpValue::to_plain_json) {
            Some(serde_json::Value::String(text)) => text,
            Some(serde_json::Value::Null) | None => String::new(),
            Some(other) => other.to_string(),
        }
    }
}

impl OtlpValue {
    /// Returns the value without the names of its types.
    pub fn to_plain_json(&self) -> serde_json::Value {
        let as_json = serde_json::value::Serializer;
        match &self.kind {
            None => serde_json::Value::Null,
            Some(OtlpValueKind::Text(text)) => text.as_str().into(),
            Some(OtlpValueKind::Bool(flag)) => (*flag).into(),
            Some(OtlpValueKind::Int(number)) => (*number).into(),
            Some(OtlpValueKind::Double(number)) => as_double(number, as_json).unwrap_or_default(),
            Some(OtlpValueKind::Bytes(bytes)) => as_base64(bytes, as_json).unwrap_or_default(),
            Some(OtlpValueKind::Array(array)) => array.values.iter().map(OtlpValue::to_plain_json).collect(),
            Some(OtlpValueKind::Map(map)) => {
                let value_of = |entry: &OtlpAttribute| entry.value.as_ref().map(OtlpValue::to_plain_json);
                let entries = map.values.iter().map(|entry| (entry.key.clone(), value_of(entry).unwrap_or_default()));
                serde_json::Value::Object(entries.collect())
            }
        }
    }
}

impl Serialize for OtlpValue {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.kind {
            Some(kind) => kind.serialize(serializer),
            None => serde_json::Map::new().serialize(serializer),
        }
    }
}

impl OtlpResource {
    /// Empty if the resource names no service.
    pub fn service_name(&self) -> String {
        let attribute = self.attributes.iter().find(|attribute| attribute.key == crate::SERVICE_NAME);
        attribute.map(OtlpAttribute::value_text).unwrap_or_default()
    }
}

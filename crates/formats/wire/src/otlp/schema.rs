//! The messages of opentelemetry-proto that are read, as tables of their fields.

/// The fields of a message: JSON name, number and type.
pub struct MessageSchema(&'static [(&'static str, u32, FieldKind)]);

#[derive(Clone, Copy)]
pub enum FieldKind {
    Text,
    /// Bytes, in base64.
    Base64,
    /// Ids, in hexadecimal.
    Hex,
    Bool,
    /// A varint. Negative numbers are in two's complement.
    Int,
    /// A varint that can be a name in JSON.
    Enum(fn(&str) -> Option<u64>),
    /// A zigzag-encoded varint.
    Sint,
    Fixed64,
    Fixed32,
    Double,
    Nested(&'static MessageSchema),
    /// A log record, a data point or a span. An invalid one is skipped, and the others are kept.
    NestedRow(&'static MessageSchema),
}

use FieldKind::{Base64, Bool, Double, Enum, Fixed32, Fixed64, Hex, Int, Nested, NestedRow, Sint, Text};

pub static LOGS: MessageSchema = MessageSchema(&[("resourceLogs", 1, Nested(&RESOURCE_LOGS))]);
static RESOURCE_LOGS: MessageSchema =
    MessageSchema(&[("resource", 1, Nested(&RESOURCE)), ("scopeLogs", 2, Nested(&SCOPE_LOGS)), ("schemaUrl", 3, Text)]);
static SCOPE_LOGS: MessageSchema =
    MessageSchema(&[("scope", 1, Nested(&SCOPE)), ("logRecords", 2, NestedRow(&RECORD)), ("schemaUrl", 3, Text)]);
static RECORD: MessageSchema = MessageSchema(&[
    ("timeUnixNano", 1, Fixed64),
    ("severityNumber", 2, Enum(parse_severity)),
    ("severityText", 3, Text),
    ("body", 5, Nested(&ANY)),
    ("attributes", 6, Nested(&ATTRIBUTE)),
    ("droppedAttributesCount", 7, Int),
    ("flags", 8, Fixed32),
    ("traceId", 9, Hex),
    ("spanId", 10, Hex),
    ("observedTimeUnixNano", 11, Fixed64),
    ("eventName", 12, Text),
]);
static RESOURCE: MessageSchema =
    MessageSchema(&[("attributes", 1, Nested(&ATTRIBUTE)), ("droppedAttributesCount", 2, Int)]);
static SCOPE: MessageSchema = MessageSchema(&[
    ("name", 1, Text),
    ("version", 2, Text),
    ("attributes", 3, Nested(&ATTRIBUTE)),
    ("droppedAttributesCount", 4, Int),
]);
static ATTRIBUTE: MessageSchema = MessageSchema(&[("key", 1, Text), ("value", 2, Nested(&ANY))]);
static ANY: MessageSchema = MessageSchema(&[
    ("stringValue", 1, Text),
    ("boolValue", 2, Bool),
    ("intValue", 3, Int),
    ("doubleValue", 4, Double),
    ("arrayValue", 5, Nested(&ARRAY)),
    ("kvlistValue", 6, Nested(&MAP)),
    ("bytesValue", 7, Base64),
]);
static ARRAY: MessageSchema = MessageSchema(&[("values", 1, Nested(&ANY))]);
static MAP: MessageSchema = MessageSchema(&[("values", 1, Nested(&ATTRIBUTE))]);

pub static METRICS: MessageSchema = MessageSchema(&[("resourceMetrics", 1, Nested(&RESOURCE_METRICS))]);
static RESOURCE_METRICS: MessageSchema = MessageSchema(&[
    ("resource", 1, Nested(&RESOURCE)),
    ("scopeMetrics", 2, Nested(&SCOPE_METRICS)),
    ("schemaUrl", 3, Text),
]);
static SCOPE_METRICS: MessageSchema =
    MessageSchema(&[("scope", 1, Nested(&SCOPE)), ("metrics", 2, Nested(&METRIC)), ("schemaUrl", 3, Text)]);
static METRIC: MessageSchema = MessageSchema(&[
    ("name", 1, Text),
    ("description", 2, Text),
    ("unit", 3, Text),
    ("gauge", 5, Nested(&SUM)),
    ("sum", 7, Nested(&SUM)),
    ("histogram", 9, Nested(&HISTOGRAM)),
    ("exponentialHistogram", 10, Nested(&EXPONENTIAL)),
    ("summary", 11, Nested(&SUMMARY)),
]);
static SUM: MessageSchema = MessageSchema(&[
    ("dataPoints", 1, NestedRow(&NUMBER)),
    ("aggregationTemporality", 2, Enum(parse_temporality)),
    ("isMonotonic", 3, Bool),
]);
static NUMBER: MessageSchema = MessageSchema(&[
    ("startTimeUnixNano", 2, Fixed64),
    ("timeUnixNano", 3, Fixed64),
    ("asDouble", 4, Double),
    ("exemplars", 5, Nested(&EXEMPLAR)),
    ("asInt", 6, Fixed64),
    ("attributes", 7, Nested(&ATTRIBUTE)),
    ("flags", 8, Int),
]);
static HISTOGRAM: MessageSchema = MessageSchema(&[
    ("dataPoints", 1, NestedRow(&HISTOGRAM_POINT)),
    ("aggregationTemporality", 2, Enum(parse_temporality)),
]);
static HISTOGRAM_POINT: MessageSchema = MessageSchema(&[
    ("startTimeUnixNano", 2, Fixed64),
    ("timeUnixNano", 3, Fixed64),
    ("count", 4, Fixed64),
    ("sum", 5, Double),
    ("bucketCounts", 6, Fixed64),
    ("explicitBounds", 7, Double),
    ("exemplars", 8, Nested(&EXEMPLAR)),
    ("attributes", 9, Nested(&ATTRIBUTE)),
    ("flags", 10, Int),
    ("min", 11, Double),
    ("max", 12, Double),
]);
static EXPONENTIAL: MessageSchema = MessageSchema(&[
    ("dataPoints", 1, NestedRow(&EXPONENTIAL_POINT)),
    ("aggregationTemporality", 2, Enum(parse_temporality)),
]);
static EXPONENTIAL_POINT: MessageSchema = MessageSchema(&[
    ("attributes", 1, Nested(&ATTRIBUTE)),
    ("startTimeUnixNano", 2, Fixed64),
    ("timeUnixNano", 3, Fixed64),
    ("count", 4, Fixed64),
    ("sum", 5, Double),
    ("scale", 6, Sint),
    ("zeroCount", 7, Fixed64),
    ("positive", 8, Nested(&BUCKETS)),
    ("negative", 9, Nested(&BUCKETS)),
    ("flags", 10, Int),
    ("exemplars", 11, Nested(&EXEMPLAR)),
    ("min", 12, Double),
    ("max", 13, Double),
    ("zeroThreshold", 14, Double),
]);
static BUCKETS: MessageSchema = MessageSchema(&[("offset", 1, Sint), ("bucketCounts", 2, Int)]);
static SUMMARY: MessageSchema = MessageSchema(&[("dataPoints", 1, NestedRow(&SUMMARY_POINT))]);
static SUMMARY_POINT: MessageSchema = MessageSchema(&[
    ("startTimeUnixNano", 2, Fixed64),
    ("timeUnixNano", 3, Fixed64),
    ("count", 4, Fixed64),
    ("sum", 5, Double),
    ("quantileValues", 6, Nested(&QUANTILE)),
    ("attributes", 7, Nested(&ATTRIBUTE)),
    ("flags", 8, Int),
]);
static QUANTILE: MessageSchema = MessageSchema(&[("quantile", 1, Double), ("value", 2, Double)]);
static EXEMPLAR: MessageSchema = MessageSchema(&[
    ("timeUnixNano", 2, Fixed64),
    ("asDouble", 3, Double),
    ("spanId", 4, Hex),
    ("traceId", 5, Hex),
    ("asInt", 6, Fixed64),
    ("filteredAttributes", 7, Nested(&ATTRIBUTE)),
]);

pub static TRACES: MessageSchema = MessageSchema(&[("resourceSpans", 1, Nested(&RESOURCE_SPANS))]);
static RESOURCE_SPANS: MessageSchema = MessageSchema(&[
    ("resource", 1, Nested(&RESOURCE)),
    ("scopeSpans", 2, Nested(&SCOPE_SPANS)),
    ("schemaUrl", 3, Text),
]);
static SCOPE_SPANS: MessageSchema =
    MessageSchema(&[("scope", 1, Nested(&SCOPE)), ("spans", 2, NestedRow(&SPAN)), ("schemaUrl", 3, Text)]);
static SPAN: MessageSchema = MessageSchema(&[
    ("traceId", 1, Hex),
    ("spanId", 2, Hex),
    ("traceState", 3, Text),
    ("parentSpanId", 4, Hex),
    ("name", 5, Text),
    ("kind", 6, Enum(parse_span_kind)),
    ("startTimeUnixNano", 7, Fixed64),
    ("endTimeUnixNano", 8, Fixed64),
    ("attributes", 9, Nested(&ATTRIBUTE)),
    ("droppedAttributesCount", 10, Int),
    ("events", 11, Nested(&EVENT)),
    ("droppedEventsCount", 12, Int),
    ("links", 13, Nested(&LINK)),
    ("droppedLinksCount", 14, Int),
    ("status", 15, Nested(&STATUS)),
    ("flags", 16, Fixed32),
]);
static EVENT: MessageSchema = MessageSchema(&[
    ("timeUnixNano", 1, Fixed64),
    ("name", 2, Text),
    ("attributes", 3, Nested(&ATTRIBUTE)),
    ("droppedAttributesCount", 4, Int),
]);
static LINK: MessageSchema = MessageSchema(&[
    ("traceId", 1, Hex),
    ("spanId", 2, Hex),
    ("traceState", 3, Text),
    ("attributes", 4, Nested(&ATTRIBUTE)),
    ("droppedAttributesCount", 5, Int),
    ("flags", 6, Fixed32),
]);
static STATUS: MessageSchema = MessageSchema(&[("message", 2, Text), ("code", 3, Enum(parse_status_code))]);

impl FieldKind {
    /// Describes valid values, for error texts.
    pub fn expected(self) -> &'static str {
        match self {
            Text => "text",
            Base64 => "base64",
            Hex => "an id in hexadecimal digits",
            Bool => "true or false",
            Int | Enum(_) | Sint | Fixed64 | Fixed32 => "an integer",
            Double => "a number",
            Nested(_) | NestedRow(_) => "an object",
        }
    }
}

impl MessageSchema {
    /// Whether the message is a key, in field 1, with its value.
    pub fn is_attribute(&self) -> bool {
        std::ptr::eq(self, &ATTRIBUTE)
    }

    /// Returns the type of a field.
    pub fn field_kind(&self, number: u32) -> Option<FieldKind> {
        self.0.iter().find(|(_, known, _)| *known == number).map(|(_, _, kind)| *kind)
    }

    /// Finds a field by its JSON name, in camel case or snake case.
    pub fn field(&self, key: &str) -> Option<&'static (&'static str, u32, FieldKind)> {
        self.0
            .iter()
            .find(|(name, ..)| *name == key)
            .or_else(|| self.0.iter().find(|(name, ..)| is_snake_case_of(name, key)))
    }
}

/// Parses a severity name. For example, `SEVERITY_NUMBER_INFO2` is 10.
fn parse_severity(name: &str) -> Option<u64> {
    const LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
    let name = name.strip_prefix("SEVERITY_NUMBER_")?;
    let (level, step) = match name.strip_suffix(['2', '3', '4']) {
        Some(level) => (level, name.as_bytes().last()? - b'1'),
        None => (name, 0),
    };
    let at = LEVELS.iter().position(|known| *known == level)?;
    Some(4 * at as u64 + 1 + u64::from(step))
}

fn parse_temporality(name: &str) -> Option<u64> {
    match name {
        "AGGREGATION_TEMPORALITY_DELTA" => Some(1),
        "AGGREGATION_TEMPORALITY_CUMULATIVE" => Some(2),
        _ => None,
    }
}

fn parse_span_kind(name: &str) -> Option<u64> {
    find_enum_value(name, "SPAN_KIND_", &["UNSPECIFIED", "INTERNAL", "SERVER", "CLIENT", "PRODUCER", "CONSUMER"])
}

fn parse_status_code(name: &str) -> Option<u64> {
    find_enum_value(name, "STATUS_CODE_", &["UNSET", "OK", "ERROR"])
}

/// Senders that write JSON by hand often omit the prefix.
fn find_enum_value(name: &str, prefix: &str, names: &[&str]) -> Option<u64> {
    let name = name.strip_prefix(prefix).unwrap_or(name);
    names.iter().position(|known| known.eq_ignore_ascii_case(name)).map(|value| value as u64)
}

/// Whether `key` is the name `camel` in snake case.
fn is_snake_case_of(camel: &str, key: &str) -> bool {
    let mut key = key.bytes();
    camel.bytes().all(|c| match c.is_ascii_uppercase() {
        true => key.next() == Some(b'_') && key.next() == Some(c.to_ascii_lowercase()),
        false => key.next() == Some(c),
    }) && key.next().is_none()
}

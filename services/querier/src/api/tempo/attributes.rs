//! TraceQL's values as OTLP's.

use spans::api::otlp::{OtlpArray, OtlpAttribute, OtlpValue, OtlpValueKind};
use traceql::TraceqlValue;

pub fn to_attributes(values: Vec<(String, TraceqlValue)>) -> Vec<OtlpAttribute> {
    values.into_iter().map(|(key, value)| OtlpAttribute::new(key, to_value(value))).collect()
}

fn to_value(value: TraceqlValue) -> OtlpValueKind {
    match value {
        TraceqlValue::Bool(flag) => OtlpValueKind::Bool(flag),
        TraceqlValue::Int(number) => OtlpValueKind::Int(number),
        TraceqlValue::Double(number) => OtlpValueKind::Double(number),
        TraceqlValue::Text(text) => OtlpValueKind::Text(text),
        TraceqlValue::Array(items) => {
            let values = items.into_iter().map(|item| OtlpValue { kind: Some(to_value(item)) }).collect();
            OtlpValueKind::Array(OtlpArray { values })
        }
        other => OtlpValueKind::Text(other.to_text()),
    }
}

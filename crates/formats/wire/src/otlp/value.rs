//! Reads OTLP attributes and formats their values.

use encoding::base64::encode_base64;
use encoding::error::DecodeError;
use encoding::json_string::write_string;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use std::fmt::Write;

/// The maximum nesting depth of values. Deeper ones are refused.
const MAX_DEPTH: u32 = 32;

const TOO_DEEP: DecodeError = DecodeError::Protobuf { why: "an attribute's value is nested over 32 times" };

/// An `AnyValue`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum AttributeValue<'a> {
    Empty,
    Text(&'a str),
    Bool(bool),
    Int(i64),
    Double(f64),
    /// The fields of an `ArrayValue`.
    Array(ProtobufFields<'a>),
    /// The fields of a `KeyValueList`.
    Map(ProtobufFields<'a>),
    Bytes(&'a [u8]),
}

impl<'a> AttributeValue<'a> {
    pub fn read(field: &ProtobufField<'a>) -> Result<AttributeValue<'a>, DecodeError> {
        let mut value = AttributeValue::Empty;
        for part in field.message()? {
            let part = part?;
            value = match part.number {
                1 => AttributeValue::Text(part.text()?),
                2 => AttributeValue::Bool(part.varint()? != 0),
                3 => AttributeValue::Int(part.int()?),
                4 => AttributeValue::Double(part.double()?),
                5 => AttributeValue::Array(part.message()?),
                6 => AttributeValue::Map(part.message()?),
                7 => AttributeValue::Bytes(part.bytes()?),
                _ => continue,
            };
        }
        Ok(value)
    }

    /// Appends the value as text: strings unchanged, arrays and maps as JSON.
    pub fn write_text(&self, out: &mut String) -> Result<(), DecodeError> {
        match self {
            AttributeValue::Text(text) => out.push_str(text),
            AttributeValue::Double(value) => write_double(out, *value),
            AttributeValue::Bytes(bytes) => out.push_str(&encode_base64(bytes)),
            AttributeValue::Empty => {}
            other => other.write_json(out, 0)?,
        }
        Ok(())
    }

    fn write_json(&self, out: &mut String, depth: u32) -> Result<(), DecodeError> {
        if depth > MAX_DEPTH {
            return Err(TOO_DEEP);
        }
        match self {
            AttributeValue::Empty => out.push_str("null"),
            AttributeValue::Text(text) => write_string(out, text),
            AttributeValue::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            AttributeValue::Int(value) => write_display(out, value),
            AttributeValue::Double(value) if value.is_finite() => write_double(out, *value),
            AttributeValue::Double(value) => {
                write_string(out, if value.is_nan() { "NaN" } else { format_infinity(*value) })
            }
            AttributeValue::Bytes(bytes) => {
                out.push('"');
                out.push_str(&encode_base64(bytes));
                out.push('"');
            }
            AttributeValue::Array(fields) => {
                out.push('[');
                let start = out.len();
                for field in fields.with_number(1) {
                    write_separator(out, start);
                    AttributeValue::read(&field?)?.write_json(out, depth + 1)?;
                }
                out.push(']');
            }
            AttributeValue::Map(fields) => {
                out.push('{');
                let start = out.len();
                for field in fields.with_number(1) {
                    let (key, value) = read_attribute(&field?)?;
                    write_separator(out, start);
                    write_string(out, key);
                    out.push(':');
                    value.write_json(out, depth + 1)?;
                }
                out.push('}');
            }
        }
        Ok(())
    }
}

/// Reads a `KeyValue`.
pub fn read_attribute<'a>(field: &ProtobufField<'a>) -> Result<(&'a str, AttributeValue<'a>), DecodeError> {
    let mut key = "";
    let mut value = AttributeValue::Empty;
    for part in field.message()? {
        let part = part?;
        match part.number {
            1 => key = part.text()?,
            2 => value = AttributeValue::read(&part)?,
            _ => {}
        }
    }
    Ok((key, value))
}

/// Calls `each` with the label name and the text of an attribute. A map is flattened: each of its values has its own
/// name. `name` must contain the label name of the attribute. `text` is a reusable buffer.
pub fn for_each_value(
    name: &mut String,
    value: &AttributeValue<'_>,
    text: &mut String,
    each: &mut (impl FnMut(&str, &str) + ?Sized),
) -> Result<(), DecodeError> {
    for_each_nested_value(name, value, text, each, 0)
}

fn for_each_nested_value(
    name: &mut String,
    value: &AttributeValue<'_>,
    text: &mut String,
    each: &mut (impl FnMut(&str, &str) + ?Sized),
    depth: u32,
) -> Result<(), DecodeError> {
    if depth > MAX_DEPTH {
        return Err(TOO_DEEP);
    }
    let AttributeValue::Map(fields) = value else {
        text.clear();
        value.write_text(text)?;
        each(name, text);
        return Ok(());
    };
    let len = name.len();
    for field in fields.with_number(1) {
        let (key, value) = read_attribute(&field?)?;
        name.push('_');
        super::names::push_escaped(name, key);
        for_each_nested_value(name, &value, text, each, depth + 1)?;
        name.truncate(len);
    }
    Ok(())
}

/// Appends lowercase hexadecimal digits.
pub fn write_hex(out: &mut String, bytes: &[u8]) {
    bytes.iter().for_each(|byte| {
        let _ = write!(out, "{byte:02x}"); // writing to a string does not fail
    });
}

fn write_separator(out: &mut String, start: usize) {
    if out.len() > start {
        out.push(',');
    }
}

pub fn write_display(out: &mut String, value: impl std::fmt::Display) {
    let _ = write!(out, "{value}"); // writing to a string does not fail
}

fn write_double(out: &mut String, value: f64) {
    match value {
        value if value.is_nan() => out.push_str("NaN"),
        value if value.is_infinite() => out.push_str(format_infinity(value)),
        value if value != 0.0 && !(1e-6..1e21).contains(&value.abs()) => write_display(out, format_args!("{value:e}")),
        value => write_display(out, value),
    }
}

fn format_infinity(value: f64) -> &'static str {
    if value > 0.0 { "+Inf" } else { "-Inf" }
}

/// Decodes standard or URL-safe base64, with or without padding. `None` if the text is invalid.
pub fn decode_base64(text: &str) -> Option<Vec<u8>> {
    encoding::base64::decode_base64(&text.replace('-', "+").replace('_', "/"))
}

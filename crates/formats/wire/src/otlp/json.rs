//! Converts OTLP/JSON to protobuf in one pass, with the tables of `schema`.
//!
//! It follows protobuf's JSON mapping with OTLP's changes, and accepts common deviations of senders: ids are
//! hexadecimal (or base64), enums are numbers (or names), names are in lower camel case (or snake case), and 64-bit
//! integers may be strings. Unknown fields are skipped. Invalid log records, data points and spans are skipped and
//! reported; the others are kept.

use super::schema::{FieldKind, LOGS, METRICS, MessageSchema, TRACES};
use super::value::decode_base64;
use crate::conversion_limit::ConversionLimit;
use encoding::json_scanner::{JsonScanner, JsonSyntaxError};
use encoding::protobuf::{put_bytes, put_double, put_fixed32, put_fixed64, put_sint, put_uint, varint_len};
use encoding::varint::put_varint;

/// The reason for which a whole JSON request is refused. The text has the position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("otlp as JSON: {why}")]
pub struct OtlpJsonError {
    why: String,
}

/// The signal of an OTLP request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtlpSignal {
    Logs,
    Metrics,
    Traces,
}

impl OtlpSignal {
    pub(super) fn schema(self) -> &'static MessageSchema {
        match self {
            OtlpSignal::Logs => &LOGS,
            OtlpSignal::Metrics => &METRICS,
            OtlpSignal::Traces => &TRACES,
        }
    }
}

/// The result of converting a JSON request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OtlpJsonBody {
    /// The request in protobuf.
    pub body: Vec<u8>,
    /// The number of invalid log records, data points or spans.
    pub refused: u64,
    /// The error of the first of them.
    pub first_error: Option<String>,
}

/// Like [`from_json_within`], without a limit.
pub fn from_json(json: &[u8], request: OtlpSignal) -> Result<OtlpJsonBody, OtlpJsonError> {
    from_json_within(json, request, &ConversionLimit::unlimited())
}

/// Converts a JSON request to protobuf.
pub fn from_json_within(
    json: &[u8],
    request: OtlpSignal,
    limit: &ConversionLimit,
) -> Result<OtlpJsonBody, OtlpJsonError> {
    let error = |error: JsonSyntaxError| OtlpJsonError { why: error.to_string() };
    let mut writer = JsonTranscoder { limit, error: None, result: OtlpJsonBody::default() };
    writer.result.body.reserve(json.len() / 2);
    let mut scanner = JsonScanner::new(json);
    writer.write_fields(&mut scanner, request.schema()).map_err(error)?;
    scanner.expect_end().map_err(error)?;
    match writer.error {
        Some(why) => Err(OtlpJsonError { why }),
        None => Ok(writer.result),
    }
}

struct JsonTranscoder<'l> {
    limit: &'l ConversionLimit,
    result: OtlpJsonBody,
    /// The first error in the current row. Outside of rows, an error that makes the whole request invalid.
    error: Option<String>,
}

/// A message's length is known only after it is written. Five bytes are reserved for it, as a padded varint of up to 32
/// GiB.
const LENGTH_BYTES: usize = 5;
/// A shorter message is moved to remove the padding, so that equal values have equal bytes in JSON and protobuf. Moving
/// longer ones at each level of nesting would take long.
const MAX_MOVED_BYTES: usize = 16 << 10;

impl JsonTranscoder<'_> {
    fn write_fields(
        &mut self,
        scanner: &mut JsonScanner<'_>,
        message: &'static MessageSchema,
    ) -> Result<(), JsonSyntaxError> {
        scanner.read_object(|scanner, name| match message.field(&name) {
            None => scanner.skip_value().map(drop),
            Some(_) if scanner.take_null() => Ok(()),
            Some((name, number, kind)) => match scanner.peek() {
                Some(b'[') => scanner.read_array(|scanner| self.write_value(scanner, name, *number, *kind)),
                _ => self.write_value(scanner, name, *number, *kind),
            },
        })
    }

    /// Writes a field's value, or one element of a repeated field.
    fn write_value(
        &mut self,
        scanner: &mut JsonScanner<'_>,
        name: &'static str,
        number: u32,
        kind: FieldKind,
    ) -> Result<(), JsonSyntaxError> {
        self.limit.check(self.result.body.len(), scanner)?;
        let is_object = scanner.peek() == Some(b'{');
        match kind {
            FieldKind::Nested(message) if is_object => self.write_message(scanner, number, message),
            FieldKind::NestedRow(message) if is_object => self.write_row(scanner, number, message),
            _ => {
                let text = scanner.read_text()?;
                if put_scalar(&mut self.result.body, number, kind, &text).is_none() {
                    let short: String = text.chars().take(50).collect();
                    self.error.get_or_insert_with(|| format!("{name}: {short:?} is not {}", kind.expected()));
                }
                Ok(())
            }
        }
    }

    fn write_message(
        &mut self,
        scanner: &mut JsonScanner<'_>,
        number: u32,
        message: &'static MessageSchema,
    ) -> Result<(), JsonSyntaxError> {
        put_varint(&mut self.result.body, u64::from(number) << 3 | 2);
        let start = self.result.body.len();
        self.result.body.extend_from_slice(&[0; LENGTH_BYTES]);
        self.write_fields(scanner, message)?;
        let len = self.result.body.len() - start - LENGTH_BYTES;
        let used = if len < MAX_MOVED_BYTES { varint_len(len as u64) } else { LENGTH_BYTES };
        let room = self.result.body.get_mut(start..start + used).unwrap_or_default();
        for (at, byte) in room.iter_mut().enumerate() {
            *byte = (len >> (7 * at)) as u8 & 0x7f | if at + 1 < used { 0x80 } else { 0 };
        }
        self.result.body.drain(start + used..start + LENGTH_BYTES);
        Ok(())
    }

    /// Writes a log record, a data point or a span, and removes it again if it is invalid.
    fn write_row(
        &mut self,
        scanner: &mut JsonScanner<'_>,
        number: u32,
        message: &'static MessageSchema,
    ) -> Result<(), JsonSyntaxError> {
        let start = self.result.body.len();
        let around = self.error.take();
        self.write_message(scanner, number, message)?;
        if let Some(why) = std::mem::replace(&mut self.error, around) {
            self.result.body.truncate(start);
            self.result.refused += 1;
            self.result.first_error.get_or_insert(why);
        }
        Ok(())
    }
}

/// Writes a value that is not a message. `None` if it does not have this type.
fn put_scalar(out: &mut Vec<u8>, number: u32, kind: FieldKind, text: &str) -> Option<()> {
    match kind {
        FieldKind::Text => put_bytes(out, number, text.as_bytes()),
        FieldKind::Base64 => put_bytes(out, number, &decode_base64(text)?),
        FieldKind::Hex => put_bytes(out, number, &parse_id(text)?),
        FieldKind::Bool => put_uint(out, number, u64::from(parse_bool(text)?)),
        FieldKind::Int => put_uint(out, number, parse_integer(text)?),
        // An unknown name has the same meaning as an unset field.
        FieldKind::Enum(value_of) => put_uint(out, number, parse_integer(text).or_else(|| value_of(text)).unwrap_or(0)),
        FieldKind::Sint => put_sint(out, number, i64::from(i32::try_from(parse_integer(text)? as i64).ok()?)),
        FieldKind::Fixed64 => put_fixed64(out, number, parse_integer(text)?),
        FieldKind::Fixed32 => put_fixed32(out, number, u32::try_from(parse_integer(text)?).ok()?),
        FieldKind::Double => put_double(out, number, text.parse().ok()?),
        FieldKind::Nested(_) | FieldKind::NestedRow(_) => return None,
    }
    Some(())
}

/// Parses a signed or unsigned integer and returns its bits. Accepts integers written as `1e3` or `1.0`.
fn parse_integer(text: &str) -> Option<u64> {
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    if let Ok(number) = text.parse::<i64>() {
        return Some(number as u64);
    }
    let number: f64 = text.parse().ok()?;
    if number.abs() < 9e15 {
        return (number.fract() == 0.0).then_some(number as i64 as u64);
    }

    // A float does not hold all digits of a larger number, such as a time in nanoseconds.
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat();
    let digits = digits.trim_end_matches('0');
    let zeros = i64::from(exponent.parse::<i32>().ok()?) + whole.len() as i64 - digits.len() as i64;
    let number = digits.parse::<i128>().ok()?.checked_mul(10_i128.checked_pow(zeros.try_into().ok()?)?)?;
    (i128::from(i64::MIN)..=i128::from(u64::MAX)).contains(&number).then_some(number as u64)
}

fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    }
}

/// Parses the id of a trace or span: hexadecimal, or base64 from senders that follow protobuf's standard mapping.
fn parse_id(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    let hex: Option<Vec<u8>> =
        pairs.iter().map(|[high, low]| Some((digit(*high)? << 4 | digit(*low)?) as u8)).collect();
    hex.filter(|_| rest.is_empty()).or_else(|| decode_base64(text).filter(|id| matches!(id.len(), 8 | 16)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_with_exponents_are_exact() {
        for (text, want) in [
            ("1e3", 1000),
            ("1.700000000123456789e+18", 1_700_000_000_123_456_789),
            ("1700000000000000001.00", 1_700_000_000_000_000_001),
            ("170000000000000000100E-2", 1_700_000_000_000_000_001),
            ("1.8446744073709551615e19", u64::MAX),
            ("-1e18", -1_000_000_000_000_000_000_i64 as u64),
        ] {
            assert_eq!(parse_integer(text), Some(want), "{text}");
        }
        for text in ["1.5", "1700000000000000000.5", "18446744073709551616", "-1e19", "1e2000000000", "inf", "NaN"] {
            assert_eq!(parse_integer(text), None, "{text}");
        }
    }
}

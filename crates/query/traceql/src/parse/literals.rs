//! Reads numbers, durations, texts and keywords.

use super::lexer::{LexemeKind, ScannedLexeme};
use crate::value::TraceqlValue;
use model::DurationDialect;
use spans::{SpanKind, SpanStatus};

pub(super) fn keyword_value(word: &str) -> Option<TraceqlValue> {
    let status = || SpanStatus::ALL.into_iter().find(|status| status.name() == word).map(TraceqlValue::Status);
    let kind = || SpanKind::ALL.into_iter().find(|kind| kind.name() == word).map(TraceqlValue::Kind);
    match word {
        "true" => Some(TraceqlValue::Bool(true)),
        "false" => Some(TraceqlValue::Bool(false)),
        "nil" => Some(TraceqlValue::Nil),
        "minInt" => Some(TraceqlValue::Int(i64::MIN)),
        "maxInt" => Some(TraceqlValue::Int(i64::MAX)),
        _ => status().or_else(kind),
    }
}

/// Reads a text in double quotes, with Go's escapes, or in backticks, without any.
pub(super) fn read_text(text: &str) -> ScannedLexeme {
    let quote = text.as_bytes()[0];
    let mut bytes = text.bytes().enumerate().skip(1);
    while let Some((offset, byte)) = bytes.next() {
        if byte == quote {
            let value = go_template::quote::unquote(&text[1..offset], quote.into()).map(TraceqlValue::Text);
            return (literal_or(value, "unknown escape; double the backslash, or use backticks"), offset + 1);
        }
        if byte == b'\\' && quote == b'"' {
            bytes.next();
        }
    }
    (LexemeKind::Invalid("the quotes are not closed"), text.len())
}

/// Reads a number, or a duration if letters follow.
pub(super) fn read_number(text: &str) -> ScannedLexeme {
    let mantissa = prefix_length(text, is_in_decimal);
    let number = &text[..mantissa + exponent_length(&text[mantissa..])];
    if text[number.len()..].starts_with(char::is_alphabetic) {
        let length = prefix_length(text, |character| character.is_alphabetic() || is_in_decimal(character));
        let value = DurationDialect::TraceQl.parse_nanos(&text[..length]).ok().map(TraceqlValue::Duration);
        return (literal_or(value, "expected a duration of up to 292 years, such as 250ms or 1h30m"), length);
    }
    let kind = if number.bytes().all(|byte| byte.is_ascii_digit()) {
        literal_or(number.parse().ok().map(TraceqlValue::Int), "the integer does not fit into 64 bits")
    } else {
        let value = number.parse().ok().filter(|value: &f64| value.is_finite());
        literal_or(value.map(TraceqlValue::Double), "invalid number")
    };
    (kind, number.len())
}

fn literal_or(value: Option<TraceqlValue>, problem: &'static str) -> LexemeKind {
    value.map_or(LexemeKind::Invalid(problem), LexemeKind::Literal)
}

fn is_in_decimal(character: char) -> bool {
    character.is_ascii_digit() || character == '.'
}

fn prefix_length(text: &str, is_in_prefix: impl Fn(char) -> bool) -> usize {
    text.len() - text.trim_start_matches(is_in_prefix).len()
}

/// Returns the length of an exponent such as `e-6` at the start of a text, or zero.
fn exponent_length(text: &str) -> usize {
    let Some(signed) = text.strip_prefix(['e', 'E']) else { return 0 };
    let digits = signed.strip_prefix(['+', '-']).unwrap_or(signed);
    match prefix_length(digits, |character| character.is_ascii_digit()) {
        0 => 0,
        count => text.len() - digits.len() + count,
    }
}

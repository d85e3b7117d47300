//! Reads `name{label="value"}` and `{"name", "label"="value"}`.

use crate::error::ExpositionFault::{self, Invalid};
use crate::label_buffer::{LabelBuffer, is_legacy_label_name, is_legacy_metric_name};
use model::labels::METRIC_NAME;

/// Adds the name and the labels of a series to `labels`.
pub fn read_series(series: &[u8], labels: &mut LabelBuffer) -> Result<(), ExpositionFault> {
    let series = std::str::from_utf8(series).map_err(|_| Invalid("a label is not UTF-8"))?;
    let (name, braces) = series.split_at(series.find('{').unwrap_or(series.len()));
    let name = name.trim_ascii_end();
    if is_legacy_metric_name(name) {
        labels.push_with(METRIC_NAME, |value| value.push_str(name));
    } else if !name.is_empty() {
        return Err(Invalid("expected the name of a metric"));
    }
    let Some(mut rest) = braces.strip_prefix('{') else { return Ok(()) };
    loop {
        rest = rest.trim_ascii_start();
        if rest == "}" {
            return Ok(());
        }
        rest = read_label(rest, labels)?.trim_ascii_start();
        rest = rest.strip_prefix(',').unwrap_or(rest);
    }
}

/// Reads a label or a quoted name, and returns the text after it.
fn read_label<'a>(text: &'a str, labels: &mut LabelBuffer) -> Result<&'a str, ExpositionFault> {
    let is_quoted = text.starts_with('"');
    let (name, rest) = if is_quoted { split_quoted(text)? } else { split_label_name(text)? };
    match rest.trim_ascii_start().strip_prefix('=') {
        Some(rest) => {
            let (value, rest) = split_quoted(rest.trim_ascii_start())?;
            labels.push_written(|out| push_unescaped(out, name), |out| push_unescaped(out, value));
            Ok(rest)
        }
        None if is_quoted => {
            labels.push_with(METRIC_NAME, |out| push_unescaped(out, name));
            Ok(rest)
        }
        None => Err(Invalid("expected = after the name of a label")),
    }
}

fn split_label_name(text: &str) -> Result<(&str, &str), ExpositionFault> {
    let end = text.bytes().position(|byte| !byte.is_ascii_alphanumeric() && byte != b'_');
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    if is_legacy_label_name(name) { Ok((name, rest)) } else { Err(Invalid("expected the name of a label")) }
}

/// Returns the text in the quotes at the start, and the text after them.
fn split_quoted(text: &str) -> Result<(&str, &str), ExpositionFault> {
    let text = text.strip_prefix('"').ok_or(Invalid("expected a value in quotes"))?;
    let end = closing_quote(text.as_bytes()).ok_or(Invalid("a quote is not closed"))?;
    Ok((&text[..end], &text[end + 1..]))
}

/// Returns the position of the first quote that is not escaped.
pub fn closing_quote(text: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        at += memchr::memchr2(b'"', b'\\', text.get(at..)?)?;
        if text[at] == b'"' {
            return Some(at);
        }
        at += 2;
    }
}

/// Whether a line of a series ends within quotes.
#[inline]
pub fn ends_in_quotes(mut line: &[u8], begins_in_quotes: bool) -> bool {
    // Nearly all lines are decided by their last quote: after a letter or digit, it can only close.
    let Some(last) = memchr::memrchr(b'"', line) else { return begins_in_quotes };
    if line[..last].last().is_some_and(u8::is_ascii_alphanumeric) {
        return false;
    }

    let mut is_in_quotes = begins_in_quotes;
    while let Some(at) = closing_quote(line) {
        is_in_quotes = !is_in_quotes;
        line = &line[at + 1..];
    }
    is_in_quotes
}

/// As in Prometheus, an unknown escape stays as it is.
pub fn push_unescaped(out: &mut String, mut text: &str) {
    while let Some(at) = memchr::memchr(b'\\', text.as_bytes()) {
        out.push_str(&text[..at]);
        let (character, length) = match text.as_bytes().get(at + 1) {
            Some(b'n') => ('\n', 2),
            Some(b'"') => ('"', 2),
            Some(b'\\') => ('\\', 2),
            _ => ('\\', 1),
        };
        out.push(character);
        text = &text[at + length..];
    }
    out.push_str(text);
}

//! Splits a line into its series, value, time and exemplar, without reading the labels of the series.

use super::labels::{closing_quote, read_series};
use crate::error::ExpositionFault::{self, Invalid};
use crate::item::ExemplarList;
use memchr::{memchr, memchr2, memrchr};

/// A whole number with this many digits fits in a `u64`, whose conversion rounds as parsing a float does.
const MAX_FAST_DIGITS: usize = 19;

pub struct SampleLine<'a> {
    pub series: &'a [u8],
    pub value: f64,
    /// Unix milliseconds.
    pub time: Option<i64>,
}

impl<'a> SampleLine<'a> {
    /// `line` has no blanks at its ends.
    #[inline]
    pub fn parse(
        line: &'a [u8],
        is_open_metrics: bool,
        exemplars: &mut ExemplarList,
    ) -> Result<SampleLine<'a>, ExpositionFault> {
        let exemplar_at = if is_open_metrics { find_exemplar(line) } else { None };
        let Some(at) = exemplar_at else { return SampleLine::split(line, is_open_metrics) };
        let exemplar = line[at + 1..].trim_ascii_start();
        if !exemplar.starts_with(b"{") {
            return Err(Invalid("expected the labels of an exemplar after #"));
        }
        let exemplar = SampleLine::split(exemplar, true)?;
        read_series(exemplar.series, &mut exemplars.labels)?;
        exemplars.push(exemplar.value, exemplar.time);
        SampleLine::split(&line[..at], true)
    }

    #[inline]
    fn split(line: &'a [u8], has_seconds: bool) -> Result<SampleLine<'a>, ExpositionFault> {
        // Numbers have no brace, so the last one ends the labels.
        let (series, numbers) = match memrchr(b'}', line) {
            Some(brace) => (&line[..=brace], line[brace + 1..].trim_ascii_start()),
            None => split_word(line),
        };
        let (value, rest) = split_word(numbers);
        let value = parse_float(value).ok_or(Invalid("expected a series and a number"))?;
        let time = match rest.trim_ascii_end() {
            [] => None,
            time => Some(parse_time(time, has_seconds).ok_or(Invalid("expected a timestamp after the value"))?),
        };
        Ok(SampleLine { series, value, time })
    }
}

/// Returns the position of the first `#` outside quotes.
#[inline]
fn find_exemplar(line: &[u8]) -> Option<usize> {
    memchr(b'#', line)?;
    let mut at = 0;
    loop {
        at += memchr2(b'#', b'"', &line[at..])?;
        if line[at] == b'#' {
            return Some(at);
        }
        at += closing_quote(&line[at + 1..])? + 2;
    }
}

/// Returns the text up to the first blank, and the text after the blanks.
#[inline]
pub fn split_word(text: &[u8]) -> (&[u8], &[u8]) {
    let (word, rest) = text.split_at(memchr2(b' ', b'\t', text).unwrap_or(text.len()));
    (word, rest.trim_ascii_start())
}

#[inline]
fn parse_float(text: &[u8]) -> Option<f64> {
    if (1..=MAX_FAST_DIGITS).contains(&text.len()) && text.iter().all(u8::is_ascii_digit) {
        return Some(text.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0')) as f64);
    }
    std::str::from_utf8(text).ok()?.parse().ok()
}

fn parse_time(text: &[u8], has_seconds: bool) -> Option<i64> {
    if has_seconds {
        parse_float(text).filter(|seconds| seconds.is_finite()).map(|seconds| (seconds * 1000.0) as i64)
    } else {
        std::str::from_utf8(text).ok()?.parse().ok()
    }
}

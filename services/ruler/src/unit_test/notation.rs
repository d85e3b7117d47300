//! promtool's notation for series: `up{job="a"}` with the values `1+2x3 _ stale`.

use crate::record::RecordedValue;
use eval::histogram::NativeHistogram;
use model::histogram::ResetHint;
use model::labels::METRIC_NAME;
use model::rows::STALE_NAN_BITS;
use model::{Labels, MatchOp};
use std::collections::BTreeMap;
use std::iter::{once, repeat_n, successors};

/// A selector needs a matcher that is not empty, and its name cannot be a keyword. Neither is true of a series.
const PLACEHOLDER_LABEL: &str = "__placeholder__";

/// `None` is a missing sample. Values are computed as they are read, since `0x10000000` stands for "0 for ever".
pub type TestSeriesValues = Box<dyn Iterator<Item = Option<RecordedValue>> + Send>;

pub(crate) fn parse_labels(text: &str) -> Result<Labels, String> {
    let (name, rest) = text.split_once('{').unwrap_or((text, "}"));
    let name = name.trim();
    let is_valid_name = name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | ':'));
    match promql::parse_selector(&format!("{{{PLACEHOLDER_LABEL}=\"1\",{rest}")) {
        Ok(matchers) if is_valid_name && matchers.iter().all(|matcher| matcher.op == MatchOp::Equal) => {
            let pairs = matchers.into_iter().map(|matcher| (matcher.name, matcher.value));
            let pairs = pairs.filter(|(name, _)| name != PLACEHOLDER_LABEL);
            Ok(Labels::from_pairs(once((METRIC_NAME.to_owned(), name.to_owned())).chain(pairs)))
        }
        _ => Err(format!("{text} is not a series; write name{{label=\"value\"}}")),
    }
}

pub(crate) fn parse_values(text: &str) -> Result<TestSeriesValues, String> {
    let mut is_in_braces = false;
    let is_separator = move |c: char| {
        is_in_braces = c == '{' || (is_in_braces && c != '}');
        c.is_whitespace() && !is_in_braces
    };
    let mut runs = Vec::new();
    for word in text.split(is_separator).filter(|word| !word.is_empty()) {
        let invalid = || format!("cannot read the value {word:?}; write 1, 1x5, 1+2x5, _, stale or a histogram");
        runs.push(word.strip_prefix("{{").map_or_else(|| parse_floats(word), parse_histograms).ok_or_else(invalid)?);
    }
    Ok(Box::new(runs.into_iter().flatten()))
}

/// Parses a number as Go does: digits can have `_` between them, and a whole number that begins with 0 is octal.
pub fn parse_number(text: &str) -> Option<f64> {
    let text = text.replace('_', "");
    let digits = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let in_radix = |(prefix, radix)| u64::from_str_radix(digits.strip_prefix(prefix)?, radix).ok();
    let whole = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8)].into_iter().find_map(in_radix);
    match whole.filter(|_| !digits.contains('+')) {
        Some(whole) if text.starts_with('-') => Some(-(whole as f64)),
        Some(whole) => Some(whole as f64),
        None => text.parse().ok(),
    }
}

/// Shows 14 digits, because the last bits depend on the order in which an engine adds.
pub fn format_value(value: &RecordedValue) -> String {
    let round = |value: f64| format!("{value:.13e}").parse().unwrap_or(value) + 0.0;
    let NativeHistogram { schema, count, sum, zero_count, zero_threshold, positive, negative, custom, .. } = match value
    {
        RecordedValue::Float(value) => return round(*value).to_string(),
        RecordedValue::Histogram(value) => NativeHistogram::from_model(value),
    };
    let [count, sum, zero_count] = [count, sum, zero_count].map(round);
    let [positive, negative] = [positive, negative].map(|buckets| {
        let filled = buckets.into_iter().filter(|(_, count)| *count != 0.0);
        filled.map(|(index, count)| (index, round(count))).collect::<BTreeMap<_, _>>()
    });
    format!(
        "schema:{schema} count:{count} sum:{sum} z_bucket:{zero_count} z_bucket_w:{zero_threshold} \
         buckets:{positive:?} n_buckets:{negative:?} custom_values:{custom:?}"
    )
}

/// Parses `{{…}}`, `{{…}}x3` or `{{…}}+{{…}}x3` after its first braces.
fn parse_histograms(text: &str) -> Option<TestSeriesValues> {
    let (term, count) = text.rsplit_once("}}")?;
    let count: usize = if count.is_empty() { 0 } else { count.strip_prefix('x')?.parse().ok()? };
    let (start, step) = term.split_once("}}").map_or((term, None), |(start, step)| (start, Some(step)));
    let start = parse_histogram(start)?;
    let step = match step.map(|step| step.split_once("{{")) {
        None => None,
        Some(Some((sign @ ("+" | "-"), step))) => Some((sign == "+", parse_histogram(step)?)),
        Some(_) => return None,
    };
    let advance = move |previous: &NativeHistogram| {
        let mut next = previous.clone();
        match &step {
            Some((true, step)) => next.add(step).is_ok().then_some(next),
            Some((false, step)) => next.sub(step).is_ok().then_some(next),
            None => Some(next),
        }
    };
    // A step that fits the first histogram fits all.
    advance(&start)?;
    let histograms = successors(Some(start), advance).take(count.checked_add(1)?);
    Some(Box::new(histograms.map(|histogram| Some(RecordedValue::Histogram(histogram.to_model().into())))))
}

/// Parses fields such as `sum:5 buckets:[1 2]`.
fn parse_histogram(mut text: &str) -> Option<NativeHistogram> {
    let mut histogram = NativeHistogram::default();
    let mut sides = [(0i16, Vec::new()), (0, Vec::new())];
    while !text.trim().is_empty() {
        let (name, rest) = text.split_once(':').map(|(name, rest)| (name.trim(), rest.trim()))?;
        let (value, rest) = rest
            .strip_prefix('[')
            .map_or(rest.split_once(char::is_whitespace).or(Some((rest, ""))), |list| list.split_once(']'))?;
        let list = || value.split_whitespace().map(parse_number).collect::<Option<Vec<f64>>>();
        let (offset, counts) = &mut sides[usize::from(name.starts_with("n_"))];
        match name {
            "schema" => histogram.schema = value.parse().ok()?,
            "sum" => histogram.sum = parse_number(value)?,
            "count" => histogram.count = parse_number(value)?,
            "z_bucket" => histogram.zero_count = parse_number(value)?,
            "z_bucket_w" => histogram.zero_threshold = parse_number(value)?,
            "custom_values" => histogram.custom = list()?.into(),
            "buckets" | "n_buckets" => *counts = list()?,
            "offset" | "n_offset" => *offset = value.parse().ok()?,
            "counter_reset_hint" => {
                histogram.reset = ResetHint::from_code(
                    ["unknown", "reset", "not_reset", "gauge"].iter().position(|hint| *hint == value)? as u64,
                )
            }
            _ => return None,
        }
        text = rest;
    }
    [histogram.positive, histogram.negative] =
        sides.map(|(offset, counts)| (i32::from(offset)..).zip(counts).collect());
    Some(histogram)
}

/// Parses `1`, `1x3`, `1+2x3`, `_`, `_x3` or `stale`.
fn parse_floats(word: &str) -> Option<TestSeriesValues> {
    let (term, count) = match word.split_once('x') {
        Some((term, count)) => (term, Some(count.parse::<usize>().ok()?)),
        None => (word, None),
    };
    if term == "_" {
        return Some(Box::new(repeat_n(None, count.unwrap_or(1))));
    }
    let parse_start =
        |text: &str| if text == "stale" { Some(f64::from_bits(STALE_NAN_BITS)) } else { parse_number(text) };
    let split = |(at, _)| Some((parse_start(&term[..at])?, Some(parse_number(&term[at..])?)));
    let with_step = count.and_then(|_| term.match_indices(['+', '-']).find_map(split));
    let (start, step) = with_step.or_else(|| Some((parse_start(term)?, None)))?;
    let values = successors(Some(start), move |value| Some(step.map_or(*value, |step| value + step)));
    Some(Box::new(values.take(count.unwrap_or(0).checked_add(1)?).map(|value| Some(RecordedValue::Float(value)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_expand_as_in_promtool() {
        for (text, want) in [
            ("1 _ 2x1", "1 _ 2 2"),
            ("-2+4x2 _x2", "-2 2 6 _ _"),
            ("1e+1-5e-1x1 +Inf stale", "10 9.5 inf NaN"),
            ("010 08 1_000+0.5x1", "8 8 1000 1000.5"),
            ("0+1x99999999999", "0 1 2 3 4"),
        ] {
            let values = parse_values(text).expect(text).take(5);
            let values = values.map(|value| value.map_or("_".into(), |value| format_value(&value)));
            assert_eq!(values.collect::<Vec<_>>().join(" "), want);
        }
        for text in ["x", "1+x2", "1x-1", "0+1", "é+1x1", "{{sun:1}}", "{{buckets:[1}}", "{{}}*{{}}x2"] {
            assert!(parse_values(text).is_err(), "{text}");
        }
    }

    #[test]
    fn series_can_be_what_selectors_cannot() {
        let parse = |text| parse_labels(text).ok().map(|labels| Vec::from_iter(labels.iter()).len());
        for (text, count) in
            [("", 0), ("{}", 0), ("{a=''}", 0), ("sum", 1), (" inf {a='}',}", 2), ("{'a.b', 'c.d'='e'}", 2)]
        {
            assert_eq!(parse(text), Some(count), "{text}");
        }
        for text in ["a b", "a{", "a{b!='c'}", "a{} offset 1m", "a{} + b{}"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}

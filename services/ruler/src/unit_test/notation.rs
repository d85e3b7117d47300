//! promtool's notation for series: `up{job="a"}` with the values `1+2x3 _ stale`.

use crate::record::RecordedValue;
use eval::histogram::NativeHistogram;
use model::histogram::ResetHint;
use model::rows::STALE_NAN_BITS;
use model::{Labels, MatchOp};
use std::collections::BTreeMap;

pub const MAX_REPETITIONS: u32 = 1_000_000;

pub fn parse_labels(text: &str) -> Result<Labels, String> {
    if text.trim_matches(['{', '}', ' ']).is_empty() {
        return Ok(Labels::empty());
    }
    match promql::parse_selector(text) {
        Ok(matchers) if matchers.iter().all(|matcher| matcher.op == MatchOp::Equal) => {
            Ok(Labels::from_pairs(matchers.into_iter().map(|matcher| (matcher.name, matcher.value))))
        }
        _ => Err(format!("{text} is not a series; write name{{label=\"value\"}}")),
    }
}

/// `None` is a missing sample.
pub fn parse_values(text: &str) -> Result<Vec<Option<RecordedValue>>, String> {
    let mut is_in_braces = false;
    let is_separator = move |c: char| {
        is_in_braces = c == '{' || (is_in_braces && c != '}');
        c.is_whitespace() && !is_in_braces
    };
    let mut values = Vec::new();
    for word in text.split(is_separator).filter(|word| !word.is_empty()) {
        let invalid = || format!("cannot read the value {word:?}; write 1, 1x5, 1+2x5, _, stale or a histogram");
        match word.strip_prefix("{{") {
            Some(rest) => values.extend(parse_histograms(rest).ok_or_else(invalid)?.into_iter().map(Some)),
            None => values.extend(
                parse_floats(word).ok_or_else(invalid)?.into_iter().map(|value| value.map(RecordedValue::Float)),
            ),
        }
    }
    Ok(values)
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
        BTreeMap::from_iter(
            buckets.into_iter().filter(|(_, count)| *count != 0.0).map(|(index, count)| (index, round(count))),
        )
    });
    format!(
        "schema:{schema} count:{count} sum:{sum} z_bucket:{zero_count} z_bucket_w:{zero_threshold} \
         buckets:{positive:?} n_buckets:{negative:?} custom_values:{custom:?}"
    )
}

fn parse_count(text: &str) -> Option<usize> {
    text.parse().ok().filter(|count| *count <= MAX_REPETITIONS as usize)
}

/// Parses `{{…}}`, `{{…}}x3` or `{{…}}+{{…}}x3` after its first braces.
fn parse_histograms(text: &str) -> Option<Vec<RecordedValue>> {
    let (term, count) = text.rsplit_once("}}")?;
    let count = if count.is_empty() { 0 } else { parse_count(count.strip_prefix('x')?)? };
    let (start, step) = term.split_once("}}").map_or((term, None), |(start, step)| (start, Some(step)));
    let mut histogram = parse_histogram(start)?;
    let mut values = Vec::new();
    for _ in 0..=count {
        values.push(RecordedValue::Histogram(histogram.to_model().into()));
        match step.map(|step| step.split_once("{{")) {
            Some(Some(("+", step))) => histogram.add(&parse_histogram(step)?).ok()?,
            Some(Some(("-", step))) => histogram.sub(&parse_histogram(step)?).ok()?,
            Some(_) => return None,
            None => continue,
        };
    }
    Some(values)
}

/// Parses fields such as `sum:5 buckets:[1 2]`.
fn parse_histogram(mut text: &str) -> Option<NativeHistogram> {
    let mut histogram = NativeHistogram::default();
    let mut sides = [(0i16, Vec::new()), (0, Vec::new())];
    while !text.trim().is_empty() {
        let (name, rest) = text.split_once(':').map(|(name, rest)| (name.trim(), rest.trim()))?;
        let (value, rest) =
            rest.strip_prefix('[').map_or(rest.split_once(' ').or(Some((rest, ""))), |list| list.split_once(']'))?;
        let list = || value.split_whitespace().map(|item| item.parse().ok()).collect::<Option<Vec<f64>>>();
        let (offset, counts) = &mut sides[usize::from(name.starts_with("n_"))];
        match name {
            "schema" => histogram.schema = value.parse().ok()?,
            "sum" => histogram.sum = value.parse().ok()?,
            "count" => histogram.count = value.parse().ok()?,
            "z_bucket" => histogram.zero_count = value.parse().ok()?,
            "z_bucket_w" => histogram.zero_threshold = value.parse().ok()?,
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

fn parse_floats(word: &str) -> Option<Vec<Option<f64>>> {
    let Some((term, count)) = word.split_once('x') else {
        return Some(vec![match word {
            "_" => None,
            "stale" => Some(f64::from_bits(STALE_NAN_BITS)),
            _ => Some(word.parse().ok()?),
        }]);
    };
    let count = parse_count(count)?;
    if term == "_" {
        return Some(vec![None; count]);
    }
    let split = |(at, _)| Some((term[..at].parse::<f64>().ok()?, term[at..].parse::<f64>().ok()?));
    let (start, step) = term.match_indices(['+', '-']).find_map(split).or_else(|| Some((term.parse().ok()?, 0.0)))?;
    Some(std::iter::successors(Some(start), |value| Some(value + step)).take(count + 1).map(Some).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_expand_as_in_promtool() {
        for (text, want) in
            [("1 _ 2x1", "1 _ 2 2"), ("-2+4x2 _x2", "-2 2 6 _ _"), ("1e+1-5e-1x1 +Inf stale", "10 9.5 inf NaN")]
        {
            let values = parse_values(text)
                .expect(text)
                .into_iter()
                .map(|value| value.map_or("_".into(), |value| format_value(&value)));
            assert_eq!(values.collect::<Vec<_>>().join(" "), want);
        }
        for text in ["x", "1+x2", "1x-1", "1x9999999", "é+1x1", "{{sun:1}}", "{{buckets:[1}}", "{{}}*{{}}x2"] {
            assert!(parse_values(text).is_err(), "{text}");
        }
    }
}

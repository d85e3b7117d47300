//! An answer as sorted rows, and the first difference of two.

use crate::source_lines::SHARD_LABELS;
use anyhow::{Context, ensure};
use model::Labels;
use printing::format_time;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;
use wire::discover::DETECTED_LEVEL;

/// Each system adds these in its own way. They count only if the query names them.
const ADDED_LABELS: [&str; 3] = [DETECTED_LEVEL, SHARD_LABELS[0], SHARD_LABELS[1]];
const MAX_SHOWN_BYTES: usize = 300;

/// The labels that are left out of both answers to a query.
pub struct IgnoredLabels(Vec<String>);

pub struct ComparedAnswer {
    /// By time, labels and value.
    rows: Vec<AnswerRow>,
    has_lines: bool,
    warnings: Vec<String>,
}

struct AnswerRow {
    /// Unix nanoseconds.
    time: i64,
    labels: Labels,
    /// A line, a number as text, or a native histogram.
    value: Value,
}

#[derive(Deserialize)]
struct ResponseBody {
    data: ResponseData,
    warnings: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct ResponseData {
    #[serde(rename = "resultType")]
    result_type: String,
    result: Vec<ResponseSeries>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ResponseSeries {
    #[serde(alias = "stream")]
    metric: BTreeMap<String, String>,
    value: Option<ResponseValue>,
    values: Vec<ResponseValue>,
    histograms: Vec<ResponseValue>,
}

/// A time and a value. A line can also have metadata.
#[derive(Deserialize)]
struct ResponseValue(Value, Value, #[serde(default)] IgnoredAny);

impl IgnoredLabels {
    pub fn new(query: &str, given: &[String]) -> IgnoredLabels {
        let mut names = given.to_vec();
        for name in ADDED_LABELS {
            if !query.contains(name) {
                names.push(name.to_owned());
            }
        }
        IgnoredLabels(names)
    }

    pub fn names(&self) -> &[String] {
        &self.0
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|ignored| ignored == name)
    }
}

impl ComparedAnswer {
    pub fn parse(body: &[u8], ignored: &IgnoredLabels) -> anyhow::Result<ComparedAnswer> {
        let ResponseBody { data, warnings } =
            serde_json::from_slice(body).context("this is no answer to a query; check the URL")?;

        let has_lines = data.result_type == "streams";
        let mut answer = ComparedAnswer { rows: Vec::new(), has_lines, warnings: warnings.unwrap_or_default() };
        for series in data.result {
            let labels = Labels::from_pairs(series.metric).without(|name| ignored.contains(name));
            for ResponseValue(time, value, _) in series.values.into_iter().chain(series.histograms).chain(series.value)
            {
                answer.rows.push(AnswerRow {
                    time: parse_time(&time).context("invalid time")?,
                    labels: labels.clone(),
                    value,
                });
            }
        }
        answer.sort();
        Ok(answer)
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Loki and Thanos mark a partial answer only by a warning. PromQL's own annotations are about the query.
    pub fn require_whole(self) -> anyhow::Result<ComparedAnswer> {
        for warning in &self.warnings {
            ensure!(warning.starts_with("PromQL "), "the answer may be incomplete: {warning}");
        }
        Ok(self)
    }

    /// Returns the values by time and labels. Series that differed only in ignored labels add up.
    pub fn into_counts(self) -> anyhow::Result<BTreeMap<i64, BTreeMap<Labels, u64>>> {
        ensure!(!self.has_lines, "the answer has lines instead of counts");
        let mut counts: BTreeMap<i64, BTreeMap<Labels, u64>> = BTreeMap::new();
        for row in self.rows {
            let count: f64 = row.value.as_str().unwrap_or_default().parse().context("invalid count")?;
            let sum = counts.entry(row.time).or_default().entry(row.labels).or_default();
            *sum = sum.saturating_add(count as u64);
        }
        Ok(counts)
    }

    /// Spells the values of `le` and `quantile` in one way.
    pub fn normalize_bounds(&mut self) {
        for row in &mut self.rows {
            for name in ["le", "quantile"] {
                if let Ok(bound) = row.labels.value(name).parse::<f64>() {
                    row.labels = row.labels.with(name, &bound.to_string());
                }
            }
        }
        self.sort();
    }

    /// Describes the earliest row in which Ouro's answer differs from this one.
    pub fn first_difference(&self, ouro: &ComparedAnswer, tolerance: f64) -> Option<String> {
        let is_same = |(a, b): &(&AnswerRow, &AnswerRow)| {
            a.place() == b.place() && (a.value == b.value || !self.has_lines && is_close(&a.value, &b.value, tolerance))
        };
        let index = self.rows.iter().zip(&ouro.rows).take_while(is_same).count();

        let rows = [self.rows.get(index), ouro.rows.get(index)];
        let (time, labels) = rows.into_iter().flatten().map(AnswerRow::place).min()?;
        let shown = rows.map(|row| match row {
            Some(row) if row.place() == (time, labels) => show_value(&row.value),
            _ => "nothing".to_owned(),
        });
        Some(describe_difference(labels, time, shown))
    }

    fn sort(&mut self) {
        self.rows.sort_by(|a, b| (a.place(), a.value.as_str()).cmp(&(b.place(), b.value.as_str())));
    }
}

impl AnswerRow {
    fn place(&self) -> (i64, &Labels) {
        (self.time, &self.labels)
    }
}

pub fn describe_difference(labels: &Labels, time: i64, [old, own]: [String; 2]) -> String {
    let labels = wire::loki::label_text(labels.iter());
    format!("{labels} at {}: the old system has {old}, Ouro has {own}", format_time(time))
}

pub fn show_value(value: &Value) -> String {
    let text = value.to_string();
    if text.len() <= MAX_SHOWN_BYTES {
        text
    } else {
        format!("{}…", &text[..text.floor_char_boundary(MAX_SHOWN_BYTES)])
    }
}

/// A line has nanoseconds as text, and a point has seconds as a number.
fn parse_time(time: &Value) -> Option<i64> {
    match time {
        Value::String(nanos) => nanos.parse().ok(),
        seconds => ((seconds.as_f64()? * 1e3).round() as i64).checked_mul(1_000_000),
    }
}

fn is_close(a: &Value, b: &Value, tolerance: f64) -> bool {
    match (a, b) {
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_close(a, b, tolerance))
        }
        (Value::Object(fields), Value::Object(others)) => {
            fields.len() == others.len() && fields.iter().all(|(key, a)| is_close(a, &b[key], tolerance))
        }
        _ => match [a, b].map(|value| value.as_str()?.parse::<f64>().ok().filter(|number| number.is_finite())) {
            [Some(a), Some(b)] => (a - b).abs() <= tolerance * a.abs().max(b.abs()),
            _ => a == b,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    const VALUES: [&str; 5] = ["1", "1.000001", "NaN", "+Inf", "0"];

    /// A row is a time, a label's value and an index into `VALUES`.
    fn answer(kind: &str, rows: &[(u8, u8, usize)], level: &str) -> ComparedAnswer {
        let series = |&(time, app, value): &(u8, u8, usize)| json!({"stream": {"app": app.to_string(), "detected_level": level, "cluster": level}, "values": [[time, VALUES[value]]]});
        let body = json!({"data": {"resultType": kind, "result": Vec::from_iter(rows.iter().map(series))}});
        ComparedAnswer::parse(body.to_string().as_bytes(), &IgnoredLabels::new("", &["cluster".into()])).unwrap()
    }

    proptest! {
        #[test]
        fn the_earliest_extra_row_is_found_in_any_order(
            shared in prop::collection::vec((0..4u8, 0..2u8, 0..5usize), 0..9),
            extra in prop::array::uniform2(prop::option::of((0..4u8, 0..2u8, 0..5usize))),
            kind in "streams|matrix",
        ) {
            let old = Vec::from_iter(shared.iter().copied().chain(extra[0]));
            let own = Vec::from_iter(shared.iter().copied().chain(extra[1]).rev());
            let found = answer(&kind, &old, "info").first_difference(&answer(&kind, &own, "unknown"), 1e-9);

            let expected = extra.into_iter().flatten().min().filter(|_| extra[0] != extra[1]);
            let expected = expected.map(|(time, app, _)| format!("{{app=\"{app}\"}} at 1970-01-01T00:00:0{time}Z"));
            prop_assert_eq!(found.as_deref().and_then(|text| text.split(": ").next()), expected.as_deref());
        }
    }

    #[test]
    fn a_partial_answer_is_refused() {
        for (warning, is_whole) in [("returning partial results", false), ("PromQL info: not a counter", true)] {
            let body = json!({"data": {"resultType": "matrix", "result": []}, "warnings": [warning]});
            let answer = ComparedAnswer::parse(body.to_string().as_bytes(), &IgnoredLabels::new("", &[])).unwrap();
            assert_eq!(answer.require_whole().is_ok(), is_whole);
        }
    }
}

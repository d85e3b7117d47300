//! Finds the values of any fields that are much more frequent in one sample of lines than in another. Summaries know
//! only labels and requests.

use super::fields::INSTANCE_LABELS;
use crate::statistics::{g_squared, score_threshold};
use crate::summary::RELEASE_LABELS;
use hashbrown::HashSet;
use model::Labels;
use serde::Serialize;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

const MAX_CHANGES: usize = 10;
const MAX_FIELDS: usize = 200;
const MAX_NAME_BYTES: usize = 200;
const MAX_VALUE_BYTES: usize = 200;
const MIN_LINES: f64 = 10.0;
/// A share must have doubled, and risen by this much.
const MIN_RISE: f64 = 0.2;
/// Lines of a sample follow each other, and one event often leaves several.
const BURST_LINES: f64 = 3.0;
/// Fields that patterns or `fields` cover already, or that say when and where in the code a line was written.
const KNOWN_FIELDS: [&str; 25] = [
    "line_",
    "level",
    "lvl",
    "severity",
    "detected_level",
    "msg",
    "message",
    "event",
    "err",
    "exc",
    "stack",
    "method",
    "route",
    "path",
    "url",
    "request_method",
    "request_query",
    "request_route",
    "request_status",
    "time",
    "ts",
    "code_",
    "caller",
    "observed_timestamp",
    "_",
];

#[derive(Debug, Serialize)]
pub struct SampledChange {
    pub name: String,
    pub value: String,
    /// Fractions of the lines that have the field.
    pub share: f64,
    pub baseline_share: f64,
    pub score: f64,
}

/// Reduces lines to the fields that are compared: the first that it meets, and within a line the first by name.
#[derive(Default)]
pub struct FieldSampler {
    names: HashSet<Box<str>>,
}

impl FieldSampler {
    /// Takes all fields of a line. Of several with one name, the first counts.
    pub fn reduce(&mut self, fields: &[(Cow<'_, str>, Cow<'_, str>)]) -> Labels {
        let room = MAX_FIELDS - self.names.len();
        if room > 0 {
            let names = fields.iter().filter(|(_, value)| !value.is_empty()).map(|(name, _)| &**name);
            let new_names: BTreeSet<&str> = names.filter(|name| !self.names.contains(*name)).collect();
            self.names.extend(new_names.into_iter().filter(|name| is_compared(name)).take(room).map(Box::from));
        }

        // A long value is never reported, but its line has the field.
        let kept = fields.iter().rev().filter(|(name, _)| self.names.contains(&**name));
        Labels::from_pairs(kept.map(|(name, value)| (&**name, &value[..value.ceil_char_boundary(MAX_VALUE_BYTES + 1)])))
    }
}

/// The lines with each value of a field, in the selection and in the baseline.
type ValueCounts<'l> = BTreeMap<&'l str, [f64; 2]>;

/// Takes the lines of one [`FieldSampler`]. Returns at most one value for each field, the clearest first.
pub fn compare_samples(selection: &[Labels], baseline: &[Labels]) -> Vec<SampledChange> {
    let mut fields: BTreeMap<&str, ValueCounts<'_>> = BTreeMap::new();
    for (side, lines) in [selection, baseline].into_iter().enumerate() {
        for (name, value) in lines.iter().flat_map(Labels::iter) {
            fields.entry(name).or_default().entry(value).or_default()[side] += 1.0;
        }
    }
    let threshold = score_threshold(fields.values().map(BTreeMap::len).sum());
    let mut changes: Vec<_> = fields.iter().filter_map(|(name, values)| clearest_rise(name, values)).collect();
    changes.retain(|change| change.score > threshold);
    changes.sort_by(|a, b| b.score.total_cmp(&a.score));
    changes.truncate(MAX_CHANGES);
    changes
}

fn is_compared(name: &str) -> bool {
    !(name.len() > MAX_NAME_BYTES
        || KNOWN_FIELDS.iter().any(|start| name.starts_with(start))
        || RELEASE_LABELS[..3].contains(&name)
        || INSTANCE_LABELS.iter().any(|part| name.contains(part))
        || ["process", "thread", "pid", "scope_", "otel"].iter().any(|part| name.contains(part)))
}

fn clearest_rise(name: &str, values: &ValueCounts<'_>) -> Option<SampledChange> {
    let [all, all_before] = [0, 1].map(|side| values.values().map(|counts| counts[side]).sum::<f64>());
    if all.min(all_before) < MIN_LINES {
        return None;
    }
    // `fields` has the statuses of requests.
    if name.starts_with("status") && values.keys().all(|value| matches!(value.parse::<u16>(), Ok(100..600))) {
        return None;
    }

    let rises =
        values.iter().filter(|(value, _)| value.len() <= MAX_VALUE_BYTES).filter_map(|(value, [now, before])| {
            let share = now / all;
            let baseline_share = before / all_before;
            let score = g_squared(*now, *before, all / all_before) / BURST_LINES;
            (share >= (2.0 * baseline_share).max(baseline_share + MIN_RISE)).then(|| SampledChange {
                name: name.to_owned(),
                value: (*value).to_owned(),
                share,
                baseline_share,
                score,
            })
        });
    rises.max_by(|a, b| a.score.total_cmp(&b.score))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(backend: impl Fn(usize) -> usize, first_id: usize) -> Vec<Labels> {
        let fields = |line: usize| {
            let pairs = [("backend", backend(line)), ("id", first_id + line), ("pod", first_id), ("user", line % 7)];
            FieldSampler::default().reduce(&pairs.map(|(name, value)| (name.into(), value.to_string().into())))
        };
        (0..200).map(fields).collect()
    }

    #[test]
    fn only_a_value_that_took_over_is_reported() {
        let usual = sample(|line| line % 4, 0);
        assert!(compare_samples(&sample(|line| line % 4, 1000), &usual).is_empty());
        let changes = compare_samples(&sample(|_| 3, 1000), &usual);
        assert!(changes.iter().map(|one| (&*one.name, &*one.value, one.baseline_share)).eq([("backend", "3", 0.25)]));
        assert!(compare_samples(&usual, &[]).is_empty());
    }

    #[test]
    fn a_status_counts_unless_it_is_that_of_a_request() {
        let sample = |value: &str| vec![FieldSampler::default().reduce(&[("status".into(), value.into())]); 50];
        for (before, now, want) in [("sent", "deferred", 1), ("0", "1", 1), ("200", "500", 0)] {
            assert_eq!(compare_samples(&sample(now), &sample(before)).len(), want, "{now}");
        }
    }

    #[test]
    fn a_wide_line_keeps_few_and_short_fields() {
        let field = |number| (format!("k{number:04}").into(), "é".repeat(1000).into());
        let mut sampler = FieldSampler::default();
        let line = sampler.reduce(&Vec::from_iter((0..1000).rev().map(field)));
        assert_eq!((line.len(), line.value("k0000").len()), (MAX_FIELDS, MAX_VALUE_BYTES + 2));
        assert_eq!(sampler.reduce(&[field(7), field(999)]).len(), 1);
    }
}

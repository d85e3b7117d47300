//! Finds the values of stream labels and of request fields that became more frequent.

use crate::statistics::{StepComparison, score_threshold};
use crate::steps::add_counts;
use crate::summary::RELEASE_LABELS;
use crate::tally::LogTally;
use line_reading::WILDCARD;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MAX_FIELD_CHANGES: usize = 10;
/// Fields have no history of their own, and one event often leaves several lines.
const BURST_LINES: f64 = 10.0;
const MAX_COMPARED_VALUES: usize = 20_000;
/// Labels that get a new value with each release.
pub const INSTANCE_LABELS: [&str; 10] =
    ["pod", "instance", "deployment", "replicaset", "container_id", "filename", "hash", "image", "revision", "commit"];

#[derive(Debug, Serialize, Deserialize)]
pub struct FieldChange {
    pub name: String,
    pub value: String,
    pub is_label: bool,
    /// Fractions of all lines.
    pub share: f64,
    pub baseline_share: f64,
    pub score: f64,
}

pub fn find_field_changes(
    tally: &LogTally<'_>,
    comparison: &StepComparison,
    lines: &[u64],
    has_release: bool,
) -> Vec<FieldChange> {
    let (all_now, all_before) = comparison.sums(lines);
    if all_now == 0.0 || all_before == 0.0 {
        return Vec::new();
    }
    let values = count_values(tally);
    let threshold = score_threshold(values.len());
    let compare = |((is_label, name, value), counts): ((bool, &str, &str), Vec<u64>)| {
        let (now, before) = comparison.sums(&counts);
        let score = comparison.score(&counts, lines, BURST_LINES);
        let share = now / all_now;
        let baseline_share = before / all_before;
        let follows_release =
            RELEASE_LABELS.contains(&name) || (has_release && INSTANCE_LABELS.iter().any(|part| name.contains(part)));
        (score > threshold && share > baseline_share && !follows_release).then(|| FieldChange {
            name: name.to_owned(),
            value: value.to_owned(),
            is_label,
            share,
            baseline_share,
            score,
        })
    };
    let mut changes: Vec<_> = values.into_iter().filter_map(compare).collect();
    changes.sort_by(|a, b| b.score.total_cmp(&a.score));
    changes.truncate(MAX_FIELD_CHANGES);
    changes
}

/// Returns the lines in each step by whether the field is a label, its name and its value.
fn count_values<'t>(tally: &'t LogTally<'_>) -> BTreeMap<(bool, &'t str, &'t str), Vec<u64>> {
    let mut values = BTreeMap::new();
    let mut add = |key, counts: &[u64]| {
        if values.len() < MAX_COMPARED_VALUES || values.contains_key(&key) {
            add_counts(values.entry(key).or_default(), counts);
        }
    };
    for (pattern, counted) in tally.applications.values().flat_map(|application| application.titled_patterns()) {
        let fields = ["method", "route", "status"].into_iter().zip(pattern.request().into_iter().flatten());
        fields
            .filter(|(_, value)| *value != WILDCARD)
            .for_each(|(name, value)| add((false, name, value), &counted.counts));
    }
    for (labels, counts) in &tally.streams {
        labels.iter().for_each(|(name, value)| add((true, name, value), counts));
    }
    values
}

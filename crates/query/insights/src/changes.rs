//! "What changed?": compares the patterns and fields of a selection with the time before it.

mod fields;

pub use fields::FieldChange;

use crate::report::{
    CountedPattern, InsightInput, PatternReport, ReleaseReport, largest_patterns, list_releases, patterns_of,
};
use crate::statistics::{StepComparison, find_rise, g_squared, score_threshold};
use crate::steps::{CountSteps, SecondsInterval, sum_of, to_seconds};
use crate::tally::LogTally;
use model::Matcher;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The baseline is this many times as long as the selection, and at least `MIN_BASELINE_SECONDS`.
const BASELINE_FACTOR: i64 = 4;
const MIN_BASELINE_SECONDS: i64 = 600;
const MAX_STEPS: i64 = 150;
const MAX_SEARCH_STEPS: i64 = 120;
/// A new error with less than this part of the errors of a rise does not widen the selection.
const STRAY_ERROR_DIVISOR: u64 = 20;
const MAX_CHANGES: usize = 50;
const MAX_LARGEST: usize = 10;
/// A failing request leaves several lines with about the same score, of which the exception says most.
const EXCEPTION_WEIGHT: f64 = 2.0;

/// Times are Unix seconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct ChangeReport {
    #[serde(flatten)]
    pub steps: CountSteps,
    pub selection: SecondsInterval,
    /// `None` if there are no lines before the selection. All errors are then new.
    pub baseline: Option<SecondsInterval>,
    pub history_start: i64,
    pub line_counts: Vec<u64>,
    pub error_counts: Vec<u64>,
    pub patterns: Vec<PatternChange>,
    pub fields: Vec<FieldChange>,
    pub largest: Vec<PatternReport>,
    pub releases: Vec<ReleaseReport>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChangeKind {
    New,
    More,
    Gone,
    Fewer,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PatternChange {
    #[serde(flatten)]
    pub pattern: PatternReport,
    pub change: ChangeKind,
    pub expected: f64,
    pub score: f64,
    /// The position of the first change that began together with this one.
    pub group: usize,
}

/// Returns a selection together with its baseline.
pub fn compared_interval(selection: SecondsInterval) -> SecondsInterval {
    SecondsInterval {
        start: selection.start - (BASELINE_FACTOR * selection.seconds()).max(MIN_BASELINE_SECONDS),
        ..selection
    }
}

/// Finds the part of an interval in which errors rose, or new ones appeared.
pub fn find_error_rise(input: &InsightInput<'_>, interval: SecondsInterval) -> Option<SecondsInterval> {
    let first = first_second(input).filter(|first| *first < interval.end)?;
    // An application that has only just started gets shorter steps.
    let tally = input.tally(SecondsInterval { start: first.max(interval.start), ..interval }, MAX_SEARCH_STEPS);
    let errors = tally.total(|application| &application.error_counts);
    let rise = find_rise(tally.steps, &errors, &tally.total(|application| &application.line_counts));
    // The first few errors must not count as the baseline.
    let rise = rise.map(|rise| rise.start - usize::from(rise.start > 1 && errors[rise.start - 1] > 0)..rise.end);
    // Every error is new in the first half of a short history.
    let new_since = interval.start.max(first.midpoint(interval.end));
    let least_count = rise.clone().map_or(0, |rise| sum_of(&errors, rise) / STRAY_ERROR_DIVISOR);
    let new_errors = tally
        .applications
        .values()
        .flat_map(patterns_of)
        .filter(|found| is_new_error(found, new_since) && found.tally.counts.iter().sum::<u64>() >= least_count)
        .filter_map(|found| {
            let counts = || found.tally.counts.iter();
            Some(counts().position(|count| *count > 0)?..counts().rposition(|count| *count > 0)? + 1)
        });
    new_errors
        .chain(rise)
        .reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
        .map(|steps| tally.steps.interval_of(steps))
}

/// Where requests fail every day, some combination of route and status is always new.
fn is_new_error(CountedPattern { application, pattern, tally }: &CountedPattern<'_>, since: i64) -> bool {
    let first_ns = if pattern.is_failed_request() { application.first_failure_ns } else { tally.first_ns };
    pattern.is_error() && to_seconds(first_ns) >= since
}

fn first_second(input: &InsightInput<'_>) -> Option<i64> {
    let streams = input.summaries.iter().flat_map(|summary| &summary.streams);
    let selected = streams.filter(|stream| Matcher::all_match(input.matchers, &stream.labels));
    selected.flat_map(|stream| &stream.series).map(|series| series.times.min).min().map(to_seconds)
}

pub fn find_changes(input: &InsightInput<'_>, selection: SecondsInterval) -> ChangeReport {
    let history_start = first_second(input).unwrap_or(selection.start).max(input.complete_since).min(selection.start);
    let comparison = plan_comparison(input, selection, history_start);
    let StepComparison { steps, baseline, selection } = &comparison;
    let tally = LogTally::new(input.summaries, input.matchers, *steps);
    let line_counts = tally.total(|application| &application.line_counts);
    let mut releases: Vec<_> = tally.applications.values().flat_map(list_releases).collect();
    releases.retain(|release| release.time.is_some_and(|time| time >= steps.start));
    let largest = largest_patterns(&tally, selection.clone()).into_iter().take(MAX_LARGEST);
    ChangeReport {
        steps: *steps,
        selection: steps.interval_of(selection.clone()),
        baseline: (!baseline.is_empty()).then(|| steps.interval_of(baseline.clone())),
        history_start,
        patterns: rank_changes(input, &tally, &comparison, history_start),
        fields: fields::find_field_changes(&tally, &comparison, &line_counts, !releases.is_empty()),
        largest: largest.map(|found| input.describe(found, *steps, selection.clone())).collect(),
        line_counts,
        error_counts: tally.total(|application| &application.error_counts),
        releases,
        warnings: tally.warnings(),
    }
}

/// Chooses steps so that one begins with the selection. The baseline has only whole steps since `history_start`.
fn plan_comparison(input: &InsightInput<'_>, selection: SecondsInterval, history_start: i64) -> StepComparison {
    let both = SecondsInterval { start: compared_interval(selection).start.max(history_start), ..selection };
    let resolution = input.resolution(both);
    let mut steps = CountSteps::new(both, MAX_STEPS, resolution);
    let selection = selection.aligned(resolution);
    let before = (selection.start - steps.start) / steps.step;
    steps.start = selection.start - before * steps.step;
    StepComparison { steps, baseline: 0..before as usize, selection: before as usize..steps.count() }
}

fn rank_changes(
    input: &InsightInput<'_>,
    tally: &LogTally<'_>,
    comparison: &StepComparison,
    history_start: i64,
) -> Vec<PatternChange> {
    let all = || tally.applications.values().flat_map(patterns_of);
    let new_since = if comparison.baseline.is_empty() {
        i64::MIN
    } else {
        comparison.steps.interval_of(comparison.selection.clone()).start
    };
    let threshold = score_threshold(all().count());
    let mut unusual: Vec<_> = all()
        .filter_map(|found| {
            let (change, score) = measure_change(found, comparison, history_start)?;
            (score > threshold || (change == ChangeKind::New && is_new_error(&found, new_since)))
                .then_some((found, change, score))
        })
        .collect();
    unusual.sort_by_cached_key(|(found, change, score)| {
        let weighted = if found.pattern.is_exception() { EXCEPTION_WEIGHT * score } else { *score };
        (*change > ChangeKind::More, found.pattern.severity, *change, (-1e3 * weighted) as i64, found.pattern)
    });
    let describe = |(found, change, score): (CountedPattern<'_>, ChangeKind, f64)| PatternChange {
        pattern: input.describe(found, comparison.steps, comparison.selection.clone()),
        change,
        expected: if change == ChangeKind::New { 0.0 } else { comparison.expected(&found.tally.counts) },
        score,
        group: 0,
    };
    let mut changes: Vec<_> = unusual.into_iter().take(MAX_CHANGES).map(describe).collect();
    changes.sort_by_key(|change| !(change.change <= ChangeKind::More && change.pattern.explanation.is_some()));
    group_changes(&mut changes, comparison.selection.clone());
    changes
}

fn measure_change(
    found: CountedPattern<'_>,
    comparison: &StepComparison,
    history_start: i64,
) -> Option<(ChangeKind, f64)> {
    let selection = comparison.steps.interval_of(comparison.selection.clone());
    let count = sum_of(&found.tally.counts, comparison.selection.clone()) as f64;
    if comparison.baseline.is_empty() {
        return (count > 0.0 && found.pattern.is_error()).then_some((ChangeKind::New, count));
    }
    if count > 0.0 && to_seconds(found.tally.first_ns) >= selection.start {
        let ratio = selection.seconds() as f64 / (selection.start - history_start).max(1) as f64;
        return Some((ChangeKind::New, g_squared(count, 0.0, ratio)));
    }
    let burst_lines = found.tally.bursts.burst_lines(comparison.steps.start - history_start);
    Some(match comparison.score(&found.tally.counts, &found.application.line_counts, burst_lines) {
        score if score >= 0.0 => (ChangeKind::More, score),
        score if count == 0.0 => (ChangeKind::Gone, -score),
        score => (ChangeKind::Fewer, -score),
    })
}

/// Groups rises of one application that began at most one step apart.
fn group_changes(changes: &mut [PatternChange], selection: Range<usize>) {
    let first_step = |change: &PatternChange| {
        let usual = change.expected / selection.len() as f64;
        selection
            .clone()
            .find(|step| change.change <= ChangeKind::More && change.pattern.counts[*step] as f64 > 2.0 * usual)
    };
    for at in 0..changes.len() {
        let began_together = |other: &&PatternChange| {
            other.pattern.application == changes[at].pattern.application
                && first_step(other).zip(first_step(&changes[at])).is_some_and(|(a, b)| a.abs_diff(b) <= 1)
        };
        changes[at].group = changes[..at].iter().find(began_together).map_or(at, |other| other.group);
    }
}

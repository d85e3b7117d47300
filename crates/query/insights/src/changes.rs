//! "What changed?": compares the patterns and fields of a selection with the time before it.

mod fields;
mod sampled_fields;

pub use fields::FieldChange;
pub use sampled_fields::{FieldSampler, SampledChange, compare_samples};

use crate::health::{HealthFinding, HealthVerdict};
use crate::report::{CountedPattern, InsightInput, PatternReport, ReleaseReport, largest_patterns, patterns_of};
use crate::statistics::{StepComparison, find_rise, g_squared, score_threshold};
use crate::steps::{COARSE_RESOLUTION_SECONDS, CountSteps, DAY_SECONDS, SecondsInterval, sum_of, to_seconds};
use crate::summary::LogSummary;
use crate::tally::{LogTally, TallyDetail, TallySource};
use model::Matcher;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// The baseline is this many times as long as the selection, and at least `MIN_BASELINE_SECONDS`.
const BASELINE_FACTOR: i64 = 4;
const MIN_BASELINE_SECONDS: i64 = 600;
const WEEK_SECONDS: i64 = 7 * DAY_SECONDS;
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
    /// `None` if it would have no lines. All errors are then new. The steps before the selection are those of the
    /// baseline, even if that is a week earlier.
    pub baseline: Option<SecondsInterval>,
    pub history_start: i64,
    pub line_counts: Vec<u64>,
    pub error_counts: Vec<u64>,
    pub patterns: Vec<PatternChange>,
    pub fields: Vec<FieldChange>,
    pub largest: Vec<PatternReport>,
    pub releases: Vec<ReleaseReport>,
    /// The applications that are failing, silent or slow at the end of the range.
    #[serde(default)]
    pub findings: Vec<ApplicationFinding>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ApplicationFinding {
    pub application: String,
    #[serde(flatten)]
    pub finding: HealthFinding,
}

impl ApplicationFinding {
    /// Returns the findings among some verdicts, the worst first.
    pub fn list(mut verdicts: Vec<HealthVerdict>) -> Vec<ApplicationFinding> {
        verdicts.sort_by_key(|verdict| verdict.health);
        let with_name =
            |verdict: HealthVerdict| Some(ApplicationFinding { finding: verdict.finding?, application: verdict.name });
        verdicts.into_iter().filter_map(with_name).collect()
    }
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

/// Returns a time that contains the baseline of [`compare_with_last_week`].
pub fn week_earlier(selection: SecondsInterval) -> SecondsInterval {
    let margin = selection.seconds() / (MAX_STEPS / 8) + 2 * COARSE_RESOLUTION_SECONDS;
    SecondsInterval { start: selection.start - WEEK_SECONDS, end: selection.end - WEEK_SECONDS + margin }
}

/// Finds the part of an interval in which errors rose, or else the time since the first of some findings.
pub fn find_trouble(
    input: &InsightInput<'_>,
    interval: SecondsInterval,
    findings: &[ApplicationFinding],
) -> Option<SecondsInterval> {
    let since = findings.first().map(|first| first.finding.since);
    let since = since.filter(|since| (interval.start..interval.end).contains(since));
    let rise = find_error_rise(input, interval).filter(|rise| since.is_none_or(|since| rise.end > since));
    rise.or(since.map(|start| SecondsInterval { start, ..interval }))
}

/// Finds the part of an interval in which errors rose, or new ones appeared.
pub fn find_error_rise(input: &InsightInput<'_>, interval: SecondsInterval) -> Option<SecondsInterval> {
    let first = first_second(input).filter(|first| *first < interval.end)?;
    // An application that has only just started gets shorter steps.
    let tally = input.tally(
        SecondsInterval { start: first.max(interval.start), ..interval },
        MAX_SEARCH_STEPS,
        TallyDetail::ErrorTitles,
    );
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

fn start_of_history(input: &InsightInput<'_>, selection: SecondsInterval) -> i64 {
    first_second(input).unwrap_or(selection.start).max(input.complete_since).min(selection.start)
}

/// Compares a selection with the time just before it.
pub fn find_changes(input: &InsightInput<'_>, selection: SecondsInterval) -> ChangeReport {
    let history_start = start_of_history(input, selection);
    let comparison = plan_comparison(input, selection, history_start);
    let tally =
        LogTally::new(&[input.source(comparison.steps.interval())], input.matchers, comparison.steps, input.reserve);
    report_changes(input, &tally, &comparison, history_start)
}

/// Compares a selection of at most a week with the same time a week earlier. `earlier` must cover [`week_earlier`].
pub fn compare_with_last_week(
    input: &InsightInput<'_>,
    earlier: &[Arc<LogSummary>],
    selection: SecondsInterval,
) -> ChangeReport {
    let selected = CountSteps::new(selection, MAX_STEPS / 2, COARSE_RESOLUTION_SECONDS);
    let count = selected.count();
    let length = count as i64 * selected.step;
    let baseline =
        SecondsInterval { start: selected.start - WEEK_SECONDS, end: selected.start - WEEK_SECONDS + length };
    let steps = CountSteps { start: selected.start - length, ..selected };
    let earlier = TallySource { summaries: earlier, shift_seconds: WEEK_SECONDS - length, ..input.source(baseline) };
    let tally = LogTally::new(&[input.source(selected.interval()), earlier], input.matchers, steps, input.reserve);
    let has_baseline = sum_of(&tally.total(|application| &application.line_counts), 0..count) > 0;
    let comparison =
        StepComparison { steps, baseline: 0..if has_baseline { count } else { 0 }, selection: count..2 * count };
    let mut report = report_changes(input, &tally, &comparison, start_of_history(input, selection).min(steps.start));
    let gone = report.patterns.iter_mut().filter(|change| change.change == ChangeKind::Gone);
    gone.for_each(|change| change.pattern.last_seen -= earlier.shift_seconds);
    report.baseline = has_baseline.then_some(baseline);
    report.releases.retain(|release| release.time.is_some_and(|time| time >= selected.start));
    report
}

fn report_changes(
    input: &InsightInput<'_>,
    tally: &LogTally<'_>,
    comparison: &StepComparison,
    history_start: i64,
) -> ChangeReport {
    let StepComparison { steps, baseline, selection } = comparison;
    let line_counts = tally.total(|application| &application.line_counts);
    let releases = input.new_releases(tally);
    let largest = largest_patterns(tally, selection.clone()).into_iter().take(MAX_LARGEST);
    ChangeReport {
        steps: *steps,
        selection: steps.interval_of(selection.clone()),
        baseline: (!baseline.is_empty()).then(|| steps.interval_of(baseline.clone())),
        history_start,
        patterns: rank_changes(input, tally, comparison, history_start),
        fields: fields::find_field_changes(tally, comparison, &line_counts, !releases.is_empty()),
        largest: largest.map(|found| input.describe(found, *steps, selection.clone())).collect(),
        line_counts,
        error_counts: tally.total(|application| &application.error_counts),
        releases,
        findings: Vec::new(),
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
    unusual.sort_by_key(|(found, change, score)| {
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
    changes.sort_by_key(|change| {
        (change.change > ChangeKind::More, change.pattern.severity, change.pattern.explanation.is_none())
    });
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

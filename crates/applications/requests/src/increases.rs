//! The increases of counters from sample to sample. Unlike PromQL's `increase`, they add up to the true total.

mod falls;
mod mended;

pub use mended::MendedCounters;

use eval::source::{SampleSelection, SeriesIter, select_series};
use falls::{CounterFall, FallJudge};
use model::rows::{DELTA_START, STALE_NAN_BITS};
use model::{Labels, Matcher, SeriesSamples, TimeRange};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, HashMap};

/// The first value of an older counter has requests of other hours, which access lines may have counted.
const MAX_NEW_COUNTER_AGE_MS: i64 = 3_600_000;
/// OpenTelemetry's default. Senders of deltas skip idle intervals, so a longer gap was mostly without requests.
const MAX_DELTA_INTERVAL_MS: i64 = 60_000;
const MAX_CLOCK_SKEW_MS: i64 = 2000;

/// What a counter gained after `since_ms`, up to its sample at `time_ms`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CounterIncrease {
    pub since_ms: i64,
    pub time_ms: i64,
    pub amount: f64,
    /// Whether the counter has fallen in a way that no restart explains.
    pub is_doubtful: bool,
}

/// Which samples of a metric are counters.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum CounterForm {
    Floats,
    /// The counts of native histograms. Floats with the same name are the quantiles of a summary.
    Histograms,
}

/// What tells a new counter from an old one that is seen for the first time.
#[derive(Default)]
struct TargetHistory {
    /// From the first to the last sample of each series.
    series: Vec<TimeRange>,
    starts_ms: Vec<i64>,
}

/// Calls `add` with the increases of each series at the samples within `range`. A series can come twice.
pub fn read_increases(
    context: &QueryContext,
    matchers: &[Matcher],
    form: CounterForm,
    range: TimeRange,
    lookback_ms: i64,
    mut add: impl FnMut(&Labels, &[CounterIncrease]) -> Result<(), QueryError>,
) -> Result<(), QueryError> {
    let mut selection = SampleSelection::new(matchers, TimeRange::new(range.min - lookback_ms, range.max));
    selection.hints.totals_only = form == CounterForm::Histograms;

    let mut targets = read_process_starts(context, range)?;
    let mut first_samples = Vec::new();
    for series in context.series().select_runs(&selection, 1)?.into_iter().flatten() {
        let series = match form {
            CounterForm::Floats => series?,
            CounterForm::Histograms => extract_counts(&series?),
        };
        let labels = series.labels();
        context.check_budget()?;
        context.hold(2 * labels.packed().len())?;
        let target = targets.entry(target_of(&labels)).or_default();
        target.add_series(&series);

        let (first, mut increases) = list_increases(&series, &target.starts_ms);
        increases.retain(|increase| range.contains(increase.time_ms));
        add(&labels, &increases)?;
        if let Some(first) = first.filter(|first| first.amount > 0.0 && range.contains(first.time_ms)) {
            first_samples.push((labels, first));
        }
    }

    if !first_samples.is_empty() {
        // Beyond the lookback, an old counter that returns after a gap would seem younger than its target.
        read_target_infos(context, range, lookback_ms.min(MAX_NEW_COUNTER_AGE_MS), &mut targets)?;
    }
    for (labels, first) in first_samples {
        context.check_budget()?;
        if targets[&target_of(&labels)].is_new_counter(first.time_ms) {
            add(&labels, &[first])?;
        }
    }
    Ok(())
}

fn extract_counts(series: &SeriesSamples) -> SeriesSamples {
    let mut counts = SeriesSamples::new(series.labels());
    for sample in series.histograms.iter().filter(|sample| sample.value.sum.to_bits() != STALE_NAN_BITS) {
        counts.times.to_mut().push(sample.time);
        counts.values.push(sample.value.count);
        counts.starts.push(sample.start);
    }
    counts
}

pub fn target_of(labels: &Labels) -> Labels {
    labels.keep(|name| matches!(name, "job" | "instance"))
}

fn select_before<'c>(
    context: &'c QueryContext,
    metric: &str,
    range: TimeRange,
    lookback_ms: i64,
) -> Result<SeriesIter<'c>, QueryError> {
    let range = TimeRange::new(range.min - lookback_ms, range.max);
    Ok(select_series(context.series(), &[Matcher::equal("__name__", metric)], range)?)
}

fn read_process_starts(context: &QueryContext, range: TimeRange) -> Result<HashMap<Labels, TargetHistory>, QueryError> {
    let mut targets: HashMap<Labels, TargetHistory> = HashMap::new();
    for series in select_before(context, "process_start_time_seconds", range, MAX_NEW_COUNTER_AGE_MS)? {
        let mut series = series?;
        let target = target_of(&series.labels());
        series.values.dedup();
        context.hold(target.packed().len() + size_of_val(&*series.values))?;
        let starts_ms = series.values.iter().map(|seconds| (seconds * 1000.0) as i64);
        targets.entry(target).or_default().starts_ms.extend(starts_ms);
    }
    Ok(targets)
}

fn read_target_infos(
    context: &QueryContext,
    range: TimeRange,
    lookback_ms: i64,
    targets: &mut HashMap<Labels, TargetHistory>,
) -> Result<(), QueryError> {
    for series in select_before(context, "target_info", range, lookback_ms)? {
        let series = series?;
        if let Some(target) = targets.get_mut(&target_of(&series.labels())) {
            target.add_series(&series);
        }
    }
    Ok(())
}

impl TargetHistory {
    fn add_series(&mut self, series: &SeriesSamples) {
        let last = series.values.iter().rposition(|value| value.is_finite());
        if let Some(times) = last.map(|last| TimeRange::new(series.times[0], series.times[last]))
            && self.series.last() != Some(&times)
        {
            self.series.push(times);
        }
    }

    /// Whether a counter that first appears at this time began at zero. If all other series of the target end there,
    /// they may only have got other labels.
    fn is_new_counter(&self, time_ms: i64) -> bool {
        self.series.iter().any(|other| other.min < time_ms && time_ms <= other.max)
            || self.starts_ms.iter().any(|start_ms| has_just_started(*start_ms, time_ms))
    }
}

fn has_just_started(start_ms: i64, time_ms: i64) -> bool {
    start_ms != 0 && (time_ms - MAX_NEW_COUNTER_AGE_MS..time_ms).contains(&start_ms)
}

/// Replicas without an instance id write into one series. Its value then falls to that of another process, and the first
/// one later continues with its own. Changing starts alone do not show that, because a collector may have estimated them.
fn has_several_writers(series: &SeriesSamples) -> bool {
    let SeriesSamples { values, starts, .. } = series;
    let mut values_before_fall = BTreeMap::new();
    for at in (1..starts.len()).filter(|at| starts[*at] != starts[at - 1]) {
        if values_before_fall.remove(&starts[at]).is_some_and(|before| values[at] >= before) {
            return true;
        }
        if starts[at - 1] > 0 && values[at] < values[at - 1] {
            values_before_fall.insert(starts[at - 1], values[at - 1]);
        }
    }
    false
}

/// Returns the first sample, if the series does not tell whether it is an increase, and the certain increases.
/// `process_starts_ms` are those of its target.
fn list_increases(
    series: &SeriesSamples,
    process_starts_ms: &[i64],
) -> (Option<CounterIncrease>, Vec<CounterIncrease>) {
    let mut first = None;
    let mut increases = Vec::new();
    let is_shared = has_several_writers(series);
    let mut falls = FallJudge::new(series);
    let mut last_by_writer: BTreeMap<i64, (i64, f64, i64)> = BTreeMap::new();
    for (at, (&time_ms, &value)) in series.times.iter().zip(&series.values).enumerate() {
        if !value.is_finite() || value < 0.0 {
            continue;
        }
        let start_ms = series.starts.get(at).copied().unwrap_or(0);
        let mut increase = CounterIncrease { since_ms: time_ms - 1, time_ms, amount: value, is_doubtful: false };

        let is_delta = start_ms == DELTA_START;
        let writer = if is_shared { start_ms } else { 0 };
        match last_by_writer.insert(writer, (time_ms, value, start_ms)) {
            // OpenTelemetry says so that the start is unknown.
            _ if start_ms == time_ms => {}
            None if is_delta || has_just_started(start_ms, time_ms) => increases.push(increase),
            None if last_by_writer.len() == 1 => first = Some(increase),
            None if start_ms >= series.times[0] => increases.push(increase),
            // This writer may have sent its requests before the samples that were read.
            None => {}
            Some(previous @ (previous_ms, previous_value, previous_start_ms)) => {
                increase.since_ms = if series.repeat_ms > 0 { time_ms - series.repeat_ms } else { previous_ms };
                let has_new_start = start_ms != previous_start_ms && start_ms >= previous_ms;
                if is_delta {
                    increase.since_ms = increase.since_ms.max(time_ms - MAX_DELTA_INTERVAL_MS);
                } else if has_new_start {
                    // The value has only requests of the new process.
                } else if value >= previous_value {
                    increase.amount = value - previous_value;
                } else if !has_restarted(process_starts_ms, previous_ms, time_ms) {
                    match falls.judge(at, previous_ms, previous_value) {
                        CounterFall::Reset => {}
                        CounterFall::WrongSample => {
                            last_by_writer.insert(writer, previous);
                            continue;
                        }
                        CounterFall::Unexplained => {
                            increase = CounterIncrease { amount: 0.0, is_doubtful: true, ..increase }
                        }
                    }
                }
                increases.push(increase);
            }
        }
    }
    (first, increases)
}

/// A process states its start in whole seconds or less, by another clock than that of its scraper.
fn has_restarted(process_starts_ms: &[i64], previous_ms: i64, time_ms: i64) -> bool {
    process_starts_ms
        .iter()
        .any(|start_ms| (previous_ms - MAX_CLOCK_SKEW_MS..=time_ms + MAX_CLOCK_SKEW_MS).contains(start_ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Histogram;
    use model::rows::HistogramSample;

    /// The samples are at 10, 20, 30 and so on.
    pub(super) fn series_of(values: &[f64], starts: &[i64]) -> SeriesSamples {
        let times = Vec::from_iter((1..=values.len() as i64).map(|at| 10 * at));
        SeriesSamples { times: times.into(), values: values.to_vec(), starts: starts.to_vec(), ..Default::default() }
    }

    fn check(values: &[f64], starts: &[i64], expected_first: Option<f64>, expected: &[f64]) {
        let (first, increases) = list_increases(&series_of(values, starts), &[]);
        assert_eq!(first.map(|first| first.amount), expected_first, "{values:?}");
        assert_eq!(Vec::from_iter(increases.iter().map(|increase| increase.amount)), expected, "{values:?}");
    }

    #[test]
    fn increases_follow_resets_and_start_times() {
        check(&[], &[], None, &[]);
        check(&[100.0, 103.0, 2.0, 2.0], &[], Some(100.0), &[3.0, 2.0, 0.0]);
        check(&[1.0, f64::NAN, -4.0, f64::INFINITY, 5.0], &[], Some(1.0), &[4.0]);
        check(&[4.0, 6.0, 9.0], &[5, 5, 25], None, &[4.0, 2.0, 9.0]);
        check(&[4.0, 6.0], &[10, 10], None, &[2.0]);
    }

    fn count(values: &[f64], process_starts_ms: &[i64]) -> Option<f64> {
        let times = Vec::from_iter((1..=values.len() as i64).map(|at| 15_000 * at));
        let series = SeriesSamples { times: times.into(), ..series_of(values, &[]) };
        let (_, increases) = list_increases(&series, process_starts_ms);
        if increases.iter().any(|increase| increase.is_doubtful) {
            return None;
        }
        Some(increases.iter().map(|increase| increase.amount).sum())
    }

    #[test]
    fn a_fall_is_a_reset_only_if_a_restart_explains_it() {
        const MANY: f64 = 5e8;
        for (values, expected) in [
            (&[MANY, MANY + 10.0, 4.0, 14.0][..], Some(24.0)),
            (&[5.0, 15.0, 9.0, 19.0], Some(29.0)),
            (&[MANY, MANY, 20.0, 20.0], Some(20.0)),
            // One sample is wrong.
            (&[MANY, MANY + 10.0, MANY + 9.0, MANY + 30.0], Some(30.0)),
            (&[MANY, MANY + 10.0, 0.0, MANY + 30.0], Some(30.0)),
            (&[40.0, 50.0, 49.0, 55.0], Some(15.0)),
            // Another process has taken the place of the first.
            (&[MANY, MANY + 10.0, MANY / 3.0, MANY / 3.0 + 10.0], None),
            // Each scrape reaches one of several workers.
            (&[300.0, 280.0, 260.0, 310.0, 290.0, 270.0, 320.0], None),
            (&[90.0, 2.0, 95.0, 3.0, 99.0, 4.0, 104.0, 5.0, 110.0], None),
        ] {
            assert_eq!(count(values, &[]), expected, "{values:?}");
        }
        assert_eq!(count(&[100.0, 101.0, 90.0, 91.0], &[]), None);
        assert_eq!(count(&[100.0, 101.0, 90.0, 91.0], &[35_000]), Some(92.0));
    }

    #[test]
    fn each_delta_is_an_increase() {
        check(&[58.0, 59.0, 59.0, 3.0], &[DELTA_START; 4], None, &[58.0, 59.0, 59.0, 3.0]);
    }

    #[test]
    fn a_delta_after_a_pause_has_only_recent_requests() {
        let times = vec![10_000, 20_000, 3_000_000];
        let series = SeriesSamples { times: times.into(), ..series_of(&[1.0; 3], &[DELTA_START; 3]) };
        let (_, increases) = list_increases(&series, &[]);
        assert_eq!(Vec::from_iter(increases[1..].iter().map(|increase| increase.since_ms)), [10_000, 2_940_000]);
    }

    #[test]
    fn start_times_tell_the_writers_of_one_series_apart() {
        check(&[100.0, 7.0, 103.0, 9.0], &[1, 2, 1, 2], None, &[100.0, 7.0, 3.0, 2.0]);
        check(&[7.0, 100.0, 9.0, 103.0, 1.0], &[1, 2, 1, 2, 45], None, &[7.0, 100.0, 2.0, 3.0, 1.0]);
        // One process with an estimated start, which then restarts.
        check(&[100.0, 101.0, 103.0, 4.0], &[1, 2, 1, 25], None, &[100.0, 1.0, 2.0, 4.0]);
        // Its counter is reset without a new start.
        check(&[100.0, 101.0, 4.0, 6.0, 8.0], &[1, 2, 1, 2, 1], None, &[100.0, 1.0, 4.0, 2.0, 2.0]);
    }

    #[test]
    fn native_histograms_count_without_stale_markers_and_quantiles() {
        let mut series = series_of(&[0.25], &[]);
        for (time, count, sum) in [(20, 5.0, 1.0), (30, 0.0, f64::from_bits(STALE_NAN_BITS)), (40, 8.0, 2.0)] {
            let value = Histogram { count, sum, ..Histogram::default() }.into();
            series.histograms.push(HistogramSample { time, start: 1, value });
        }
        let (_, increases) = list_increases(&extract_counts(&series), &[]);
        assert_eq!(Vec::from_iter(increases.iter().map(|increase| increase.amount)), [5.0, 3.0]);
    }

    #[test]
    fn a_counter_is_new_beside_older_ones_or_in_a_new_process() {
        let mut target = TargetHistory::default();
        target.add_series(&series_of(&[1.0, 1.0, f64::NAN], &[]));
        assert_eq!([10, 20, 30].map(|time| target.is_new_counter(time)), [false, true, false]);
        target.starts_ms.push(25);
        assert_eq!([10, 30, 9_000_000].map(|time| target.is_new_counter(time)), [false, true, false]);
    }
}

//! The increases of counters from sample to sample. Unlike PromQL's `increase`, they add up to the true total.

use eval::source::{SampleSelection, select_series};
use model::rows::{DELTA_START, STALE_NAN_BITS};
use model::{Labels, Matcher, SeriesSamples, TimeRange};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, HashMap};

/// The first value of an older counter has requests of other hours, which access lines may have counted.
const MAX_NEW_COUNTER_AGE_MS: i64 = 3_600_000;
/// OpenTelemetry's default. Senders of deltas skip idle intervals, so a longer gap was mostly without requests.
const MAX_DELTA_INTERVAL_MS: i64 = 60_000;

/// What a counter gained after `since_ms`, up to its sample at `time_ms`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CounterIncrease {
    pub since_ms: i64,
    pub time_ms: i64,
    pub amount: f64,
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

    let mut targets: HashMap<Labels, TargetHistory> = HashMap::new();
    let mut first_samples = Vec::new();
    for series in context.series().select_runs(&selection, 1)?.into_iter().flatten() {
        let series = match form {
            CounterForm::Floats => series?,
            CounterForm::Histograms => extract_counts(&series?),
        };
        let labels = series.labels();
        context.check_budget()?;
        context.hold(2 * labels.packed().len())?;
        targets.entry(target_of(&labels)).or_default().add_series(&series);

        let (first, mut increases) = list_increases(&series);
        increases.retain(|increase| range.contains(increase.time_ms));
        add(&labels, &increases)?;
        if let Some(first) = first.filter(|first| first.amount > 0.0 && range.contains(first.time_ms)) {
            first_samples.push((labels, first));
        }
    }

    if !first_samples.is_empty() {
        read_processes(context, range, &mut targets)?;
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

fn target_of(labels: &Labels) -> Labels {
    labels.keep(|name| matches!(name, "job" | "instance"))
}

fn read_processes(
    context: &QueryContext,
    range: TimeRange,
    targets: &mut HashMap<Labels, TargetHistory>,
) -> Result<(), QueryError> {
    let range = TimeRange::new(range.min - MAX_NEW_COUNTER_AGE_MS, range.max);
    let select = |name: &str| select_series(context.series(), &[Matcher::equal("__name__", name)], range);
    for series in select("target_info")? {
        let series = series?;
        if let Some(target) = targets.get_mut(&target_of(&series.labels())) {
            target.add_series(&series);
        }
    }

    for series in select("process_start_time_seconds")? {
        let mut series = series?;
        if let Some(target) = targets.get_mut(&target_of(&series.labels())) {
            series.values.dedup();
            context.hold(size_of_val(&*series.values))?;
            target.starts_ms.extend(series.values.iter().map(|seconds| (seconds * 1000.0) as i64));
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
fn list_increases(series: &SeriesSamples) -> (Option<CounterIncrease>, Vec<CounterIncrease>) {
    let mut first = None;
    let mut increases = Vec::new();
    let is_shared = has_several_writers(series);
    let mut last_by_writer = BTreeMap::new();
    for (at, (&time_ms, &value)) in series.times.iter().zip(&series.values).enumerate() {
        if !value.is_finite() || value < 0.0 {
            continue;
        }
        let start_ms = series.starts.get(at).copied().unwrap_or(0);
        let whole = CounterIncrease { since_ms: time_ms - 1, time_ms, amount: value };

        let is_delta = start_ms == DELTA_START;
        let writer = if is_shared { start_ms } else { 0 };
        match last_by_writer.insert(writer, (time_ms, value, start_ms)) {
            // OpenTelemetry says so that the start is unknown.
            _ if start_ms == time_ms => {}
            None if is_delta || has_just_started(start_ms, time_ms) => increases.push(whole),
            None if last_by_writer.len() == 1 => first = Some(whole),
            None if start_ms >= series.times[0] => increases.push(whole),
            // This writer may have sent its requests before the samples that were read.
            None => {}
            Some((previous_ms, previous_value, previous_start_ms)) => {
                let is_reset = value < previous_value || (start_ms != previous_start_ms && start_ms >= previous_ms);
                let amount = if is_delta || is_reset { value } else { value - previous_value };
                let mut since_ms = if series.repeat_ms > 0 { time_ms - series.repeat_ms } else { previous_ms };
                if is_delta {
                    since_ms = since_ms.max(time_ms - MAX_DELTA_INTERVAL_MS);
                }
                increases.push(CounterIncrease { since_ms, time_ms, amount });
            }
        }
    }
    (first, increases)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Histogram;
    use model::rows::HistogramSample;

    /// The samples are at 10, 20, 30 and so on.
    fn series_of(values: &[f64], starts: &[i64]) -> SeriesSamples {
        let times = Vec::from_iter((1..=values.len() as i64).map(|at| 10 * at));
        SeriesSamples { times: times.into(), values: values.to_vec(), starts: starts.to_vec(), ..Default::default() }
    }

    fn check(values: &[f64], starts: &[i64], expected_first: Option<f64>, expected: &[f64]) {
        let (first, increases) = list_increases(&series_of(values, starts));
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

    #[test]
    fn each_delta_is_an_increase() {
        check(&[58.0, 59.0, 59.0, 3.0], &[DELTA_START; 4], None, &[58.0, 59.0, 59.0, 3.0]);
    }

    #[test]
    fn a_delta_after_a_pause_has_only_recent_requests() {
        let times = vec![10_000, 20_000, 3_000_000];
        let series = SeriesSamples { times: times.into(), ..series_of(&[1.0; 3], &[DELTA_START; 3]) };
        let (_, increases) = list_increases(&series);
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
        let (_, increases) = list_increases(&extract_counts(&series));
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

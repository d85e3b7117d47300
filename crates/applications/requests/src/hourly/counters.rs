//! The requests that counters and spans tell of.

use super::{MeasuredHours, SourceMeasurement, add_to_minutes};
use crate::counter_metrics::CounterMetric;
use crate::increases::{CounterForm, CounterIncrease};
use crate::intervals::{HOUR_MS, MAX_SAMPLE_GAP_MS, end_of_hour};
use crate::minutes::MinuteOutcomes;
use crate::probe_requests::ProbeBytes;
use crate::request_reader::RequestReader;
use line_reading::RequestOutcome;
use model::TimeRange;
use querier::QueryError;

pub(super) fn add_counters(
    reader: &RequestReader<'_>,
    counters: Vec<CounterMetric>,
    lookback_ms: i64,
    all: &mut SourceMeasurement<'_>,
) -> Result<(), QueryError> {
    for counter in counters {
        let (mut counted, probe_bytes) = measure_counter(reader, &counter, all.range, lookback_ms)?;
        if let Some(size_metric) = counter.convention.size_metric {
            let sizes = CounterMetric { name: size_metric.to_owned(), form: CounterForm::Floats, ..counter };
            let (sizes, _) = measure_counter(reader, &sizes, all.range, lookback_ms)?;
            add_sizes(&mut counted, sizes, &probe_bytes);
        }

        // A target can be scraped in two forms, so the first one of an hour stays.
        for (key, hours) in counted.sources {
            let known = all.sources.entry(key).or_default();
            for (end_ms, hour) in hours {
                known.entry(end_ms).or_insert(hour);
            }
        }
    }
    Ok(())
}

fn measure_counter<'c>(
    reader: &RequestReader<'c>,
    counter: &CounterMetric,
    range: TimeRange,
    lookback_ms: i64,
) -> Result<(SourceMeasurement<'c>, ProbeBytes), QueryError> {
    let mut counted = SourceMeasurement::new(reader.metrics.context, range);
    // The next sample may tell of the last minutes.
    let read_range = TimeRange::new(range.min, range.max + MAX_SAMPLE_GAP_MS);
    let probe_bytes = counter.visit_series(reader, read_range, lookback_ms, |series| {
        let outcome = series.outcome();
        counted.change(series.key, |hours| {
            for increase in &series.increases {
                add_increase(hours, range, increase, outcome);
            }
        })
    })?;
    Ok((counted, probe_bytes))
}

fn add_increase(
    hours: &mut MeasuredHours,
    range: TimeRange,
    increase: &CounterIncrease,
    outcome: Option<RequestOutcome>,
) {
    let CounterIncrease { since_ms, time_ms, amount, is_doubtful } = *increase;
    // After a longer gap, the time of the requests is unknown.
    if time_ms - since_ms <= MAX_SAMPLE_GAP_MS {
        let outcomes = MinuteOutcomes::of(outcome.unwrap_or(RequestOutcome::Rejected), amount);
        add_to_minutes(hours, range, since_ms, time_ms, outcomes);
    }
    if !range.contains(time_ms) {
        return;
    }

    let end_ms = end_of_hour(time_ms);
    let totals = &mut hours.entry(end_ms).or_default().totals;
    totals.requests += amount;
    totals.is_untrusted |= is_doubtful;
    if since_ms < end_ms - HOUR_MS {
        totals.carried += amount;
    }
    if let Some(outcome) = outcome {
        *totals.failed.get_or_insert(0.0) += if outcome == RequestOutcome::Failed { amount } else { 0.0 };
    }
}

/// `sizes` has bytes in the place of requests.
fn add_sizes(requests: &mut SourceMeasurement<'_>, sizes: SourceMeasurement<'_>, probe_bytes: &ProbeBytes) {
    for (key, hours) in sizes.sources {
        let Some(own) = requests.sources.get_mut(&key) else { continue };
        for (end_ms, size) in hours {
            if let Some(hour) = own.get_mut(&end_ms)
                && !size.totals.is_untrusted
            {
                let of_probes = probe_bytes.get(&(key.clone(), end_ms)).copied().unwrap_or(0.0);
                hour.totals.bytes = Some((size.totals.requests - of_probes).max(0.0));
            }
        }
    }
}

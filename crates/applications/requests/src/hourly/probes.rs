//! The results of probes, as the agent and the blackbox exporter report them.

use super::{MeasuredHours, SourceMeasurement, add_to_minutes};
use crate::intervals::MAX_SAMPLE_GAP_MS;
use crate::minutes::MinuteOutcomes;
use crate::probe_attempts::find_probe_key;
use crate::request_reader::RequestReader;
use eval::source::select_series;
use line_reading::RequestOutcome;
use model::{Matcher, TimeRange};
use querier::QueryError;

const PROBE_METRIC: &str = "probe_success";

pub(super) fn add_probes(reader: &RequestReader<'_>, all: &mut SourceMeasurement<'_>) -> Result<(), QueryError> {
    let range = all.range;
    let read_range = TimeRange::new(range.min - MAX_SAMPLE_GAP_MS, range.max + MAX_SAMPLE_GAP_MS);
    for series in select_series(all.context.series(), &[Matcher::equal("__name__", PROBE_METRIC)], read_range)? {
        let series = series?;
        all.context.check_budget()?;
        all.change(find_probe_key(&series.labels(), reader), |hours| {
            let mut own = MeasuredHours::new();
            let mut previous_ms = None;
            for (&time_ms, &value) in series.times.iter().zip(&series.values) {
                // A stale marker says that probing has stopped.
                if value.is_nan() {
                    previous_ms = None;
                    continue;
                }
                let since_ms = previous_ms.filter(|previous_ms| time_ms - previous_ms <= MAX_SAMPLE_GAP_MS);
                let outcome = if value > 0.0 { RequestOutcome::Succeeded } else { RequestOutcome::Failed };
                add_to_minutes(&mut own, range, since_ms.unwrap_or(time_ms), time_ms, MinuteOutcomes::of(outcome, 1.0));
                previous_ms = Some(time_ms);
            }
            keep_worse_minutes(hours, own);
        })?;
    }
    Ok(())
}

/// Several agents can probe one target. One that succeeds does not excuse the failures that another has seen.
fn keep_worse_minutes(hours: &mut MeasuredHours, other: MeasuredHours) {
    for (end_ms, hour) in other {
        for (known, minute) in hours.entry(end_ms).or_default().minutes.iter_mut().zip(*hour.minutes) {
            if minute.failed_share() > known.failed_share() {
                *known = minute;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hourly::MeasuredHour;
    use crate::minutes::tests::parse_minutes;

    #[test]
    fn of_two_agents_the_one_with_more_failures_counts() {
        let mut hours = MeasuredHours::new();
        for text in ["0x5.", "002.0"] {
            let hour = MeasuredHour { minutes: Box::new(parse_minutes(text)), ..MeasuredHour::default() };
            keep_worse_minutes(&mut hours, [(0, hour)].into());
        }
        assert_eq!(*hours[&0].minutes, parse_minutes("0x5.0"));
    }
}

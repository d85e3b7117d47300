//! The results of probes, as the agent and the blackbox exporter report them.

use super::{MAX_SAMPLE_GAP_MS, MeasuredHours, SourceMeasurement, add_to_minutes};
use crate::applications::RequestReader;
use crate::minutes::MinuteOutcomes;
use crate::sources::{PROBE_SOURCE, SourceKey};
use eval::source::select_series;
use line_reading::RequestOutcome;
use model::{Labels, Matcher, TimeRange};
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

pub fn find_probe_key(labels: &Labels, reader: &RequestReader<'_>) -> SourceKey {
    let target = without_secrets(labels.get("target").unwrap_or(labels.value("instance")));
    let host = target.split('/').nth(2);
    let named = ["service_name", "app", "application"].iter().find_map(|name| labels.get(name));
    let application = named.or(host).unwrap_or(reader.jobs.application(labels.value("job")));
    SourceKey { backend: target.clone(), ..SourceKey::new(application, PROBE_SOURCE) }
}

/// The credentials and the query of a URL may be secret, and figures are kept for years.
fn without_secrets(target: &str) -> String {
    let target = target.split('?').next().unwrap_or(target);
    let Some((scheme, rest)) = target.split_once("://") else { return target.to_owned() };
    let authority = rest.split('/').next().unwrap_or(rest);
    let host_start = authority.rfind('@').map_or(0, |at| at + 1);
    format!("{scheme}://{}", &rest[host_start..])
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

    #[test]
    fn a_target_loses_its_secrets() {
        for (target, expected) in [
            ("https://ann:secret@example.org/a@b?key=1", "https://example.org/a@b"),
            ("https://example.org", "https://example.org"),
            ("db:5432", "db:5432"),
        ] {
            assert_eq!(without_secrets(target), expected);
        }
    }
}

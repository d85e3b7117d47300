//! Measures each source by the hour and the minute. The crate `counts` keeps the hours, and pages read the latest minutes.

mod chained_hours;
mod chained_logs;
mod counters;
mod line_counts;
mod lines;
mod named;
mod probe_lines;
mod probes;
mod site_names;

pub use chained_hours::remove_chained_logs;
pub(crate) use line_counts::{count_by_minute, match_any};
pub(crate) use lines::count_probe_lines;
pub use named::measure_named;
pub use site_names::SiteNames;
pub(crate) use site_names::group_by_site;

use crate::counter_metrics::find_request_counters;
use crate::intervals::{HOUR_MS, MINUTE_MS, end_of_hour, list_sampled_minutes};
use crate::minutes::{HOUR_MINUTES, HourMinutes, MinuteOutcomes};
use crate::request_reader::RequestReader;
use crate::sources::{SourceHour, SourceKey};
use insights::SecondsInterval;
use model::{TimeRange, quoted};
use querier::{Querier, QueryContext, QueryError, QueryOptions};
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

/// By the end of the hour, in Unix milliseconds.
pub type MeasuredHours = BTreeMap<i64, MeasuredHour>;
pub type MeasuredSources = BTreeMap<SourceKey, MeasuredHours>;
/// By application, and by the end of the hour.
pub type HourlySeries = BTreeMap<String, BTreeMap<i64, f64>>;

/// The Unix milliseconds that are measured. Each range has whole minutes, with their ends and without their starts.
/// For lines, these minutes begin and end a nanosecond earlier.
#[derive(Debug, Clone)]
pub struct MeasuringPlan {
    /// Of counters, spans and probes.
    pub samples: TimeRange,
    /// How far back the sample before the first is looked for. `None` leaves out counters and spans.
    pub counter_lookback_ms: Option<i64>,
    pub lines: TimeRange,
    /// The applications whose lines are read. `None` reads all.
    pub line_applications: Option<BTreeSet<String>>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct MeasuredHour {
    /// Without its minutes. Lines have no size here.
    pub totals: SourceHour,
    pub minutes: Box<[MinuteOutcomes; HOUR_MINUTES]>,
}

impl Default for MeasuredHour {
    fn default() -> MeasuredHour {
        MeasuredHour { totals: SourceHour::default(), minutes: Box::new([MinuteOutcomes::default(); HOUR_MINUTES]) }
    }
}

impl MeasuredHour {
    pub fn to_source_hour(&self, key: &SourceKey) -> SourceHour {
        if self.totals.is_untrusted {
            return SourceHour { is_untrusted: true, ..SourceHour::default() };
        }
        let minutes = if key.is_probe() {
            HourMinutes::of_probes(&self.minutes)
        } else {
            HourMinutes::of_requests(&self.minutes)
        };
        SourceHour { minutes, ..self.totals }
    }
}

impl MeasuringPlan {
    /// Plans to read only lines. `None` reads those of all applications.
    pub fn for_lines(lines: TimeRange, line_applications: Option<BTreeSet<String>>) -> MeasuringPlan {
        MeasuringPlan { samples: TimeRange::EMPTY, counter_lookback_ms: None, lines, line_applications }
    }

    pub fn measure(&self, context: &QueryContext) -> Result<MeasuredSources, QueryError> {
        let mut all = SourceMeasurement::new(context, self.samples);
        if !self.samples.is_empty() {
            let reader = RequestReader::new(context, self.samples.max.min(model::clock::unix_millis()) / 1000 + 1)?;
            if let Some(lookback_ms) = self.counter_lookback_ms {
                let metrics = find_request_counters(&reader, self.samples.min / 1000)?;
                counters::add_counters(&reader, metrics, lookback_ms, &mut all)?;
            }
            probes::add_probes(&reader, &mut all)?;
        }
        if !self.lines.is_empty() {
            all.range = self.lines;
            lines::add_lines(self.line_applications.as_ref(), &mut all)?;
            chained_logs::mark_chained_logs(context, &mut all.sources)?;
        }
        Ok(all.sources)
    }
}

/// Runs a measurement as a query of its own. Also returns warnings about rows that are lost.
pub async fn measure_sources(
    querier: &Querier,
    admitted: &TenantAccess<ReadAccess>,
    work: impl Fn(&QueryContext) -> Result<MeasuredSources, QueryError> + Send + Sync + 'static,
    skips_objects: bool,
) -> Result<(MeasuredSources, Vec<String>), QueryError> {
    // The rows of a backlog are measured after their flush.
    let options = QueryOptions { needs_heads: true, skips_backlog: true, skips_objects, ..QueryOptions::default() };
    querier.run_query(vec![admitted.clone()], options, work).await
}

/// Gives each source of lines the minutes of its whole router. The requests that found no backend are a source of their
/// own, and stored hours no longer show their share of a minute.
pub fn share_minutes_of_routers(sources: &mut MeasuredSources) {
    let mut routers: BTreeMap<(String, i64), MeasuredHour> = BTreeMap::new();
    for (key, hours) in sources.iter().filter(|(key, _)| !key.router.is_empty()) {
        for (end_ms, hour) in hours {
            let sum = routers.entry((key.router.clone(), *end_ms)).or_default();
            for (minute, more) in sum.minutes.iter_mut().zip(*hour.minutes) {
                minute.add(more);
            }
        }
    }
    for (key, hours) in sources.iter_mut().filter(|(key, _)| !key.router.is_empty()) {
        for (end_ms, hour) in hours {
            hour.minutes.clone_from(&routers[&(key.router.clone(), *end_ms)].minutes);
        }
    }
}

struct SourceMeasurement<'c> {
    context: &'c QueryContext,
    range: TimeRange,
    sources: MeasuredSources,
}

impl<'c> SourceMeasurement<'c> {
    fn new(context: &'c QueryContext, range: TimeRange) -> SourceMeasurement<'c> {
        SourceMeasurement { context, range, sources: MeasuredSources::new() }
    }

    /// Lets `add` change the hours of a source, and charges their memory.
    fn change(&mut self, key: SourceKey, add: impl FnOnce(&mut MeasuredHours)) -> Result<(), QueryError> {
        let key_bytes = key.application.len() + key.backend.len() + key.router.len();
        let hours = self.sources.entry(key).or_default();
        let known = hours.len();
        add(hours);
        let hour_bytes = 2 * size_of::<MeasuredHour>() + size_of::<[MinuteOutcomes; HOUR_MINUTES]>();
        self.context.hold(key_bytes + (hours.len() - known) * hour_bytes)
    }
}

/// Spreads what a sample tells over its minutes, as far as they are in `range`.
fn add_to_minutes(hours: &mut MeasuredHours, range: TimeRange, since_ms: i64, time_ms: i64, outcomes: MinuteOutcomes) {
    if outcomes == MinuteOutcomes::default() {
        return;
    }
    let minutes = list_sampled_minutes(since_ms, time_ms);
    let count = minutes.clone().count() as f32;
    let MinuteOutcomes { succeeded, failed, other } = outcomes;
    let part = MinuteOutcomes { succeeded: succeeded / count, failed: failed / count, other: other / count };

    for minute in minutes {
        let end_ms = (minute + 1) * MINUTE_MS;
        if range.contains(end_ms) {
            let hour = hours.entry(end_of_hour(end_ms)).or_default();
            hour.minutes[minute.rem_euclid(HOUR_MINUTES as i64) as usize].add(part);
        }
    }
}

/// Counts the series of the hours whose ends are in a range. It reads all stored series, except the metrics of counts.
/// Also returns warnings about rows that are lost.
pub async fn count_hourly_series(
    querier: &Querier,
    admitted: &TenantAccess<ReadAccess>,
    ends: TimeRange,
    count_metrics: &BTreeSet<&String>,
) -> Result<(HourlySeries, Vec<String>), QueryError> {
    let mut excluded = vec!["ouro_application_.+".to_owned()];
    excluded.extend(count_metrics.iter().map(|name| regex::escape(name)));
    let selector = format!(r#"{{__name__=~".+", __name__!~{}}}"#, quoted(&excluded.join("|")));

    let work = move |context: &QueryContext| count_series(context, &selector, ends);
    let options = QueryOptions { needs_heads: true, ..QueryOptions::default() };
    querier.run_query(vec![admitted.clone()], options, work).await
}

fn count_series(context: &QueryContext, selector: &str, ends: TimeRange) -> Result<HourlySeries, QueryError> {
    // `last_over_time` keeps the names of metrics, so the engine holds only the groups.
    let query = format!("count by (service_name, job) (last_over_time({selector}[1h]))");
    let reader = RequestReader::new(context, ends.max / 1000)?;
    let range = SecondsInterval { start: ends.min / 1000, end: ends.max / 1000 };

    // These counts divide the tenant's usage, which has no series that are computed from spans.
    let stored = context.stored_series();
    let mut hours = HourlySeries::new();
    for series in reader.metrics.read_range_from(&stored, &query, range, HOUR_MS / 1000)? {
        let labels = series.labels();
        let name = labels.get("service_name").unwrap_or(reader.jobs.application(labels.value("job")));
        context.hold(name.len() + 2 * size_of_val(&*series.points))?;
        let own = hours.entry(name.to_owned()).or_default();
        for (end_ms, count) in series.points {
            *own.entry(end_ms).or_default() += count;
        }
    }
    Ok(hours)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minute_loses_the_share_of_its_router_that_found_no_backend() {
        let mut sources = MeasuredSources::new();
        for (backend, outcomes) in [("shop", [(54.0, 0.0), (0.0, 0.0)]), ("", [(0.0, 6.0), (0.0, 60.0)])] {
            let mut hour = MeasuredHour::default();
            for (minute, (succeeded, failed)) in hour.minutes.iter_mut().zip(outcomes) {
                *minute = MinuteOutcomes { succeeded, failed, other: 0.0 };
            }
            let key = SourceKey { backend: backend.into(), router: "www".into(), ..SourceKey::default() };
            sources.insert(key, [(HOUR_MS, hour)].into());
        }
        share_minutes_of_routers(&mut sources);

        let mut sum = SourceHour::default();
        for (key, hours) in &sources {
            sum.add(&hours[&HOUR_MS].to_source_hour(key));
        }
        assert_eq!((sum.minutes.known_seconds(), sum.minutes.lost_seconds.round()), (120.0, 66.0));
    }

    #[test]
    fn a_sample_tells_of_the_minutes_since_the_one_before() {
        let outcomes = MinuteOutcomes { succeeded: 6.0, ..MinuteOutcomes::default() };
        for (since_seconds, time_seconds, expected) in [
            (3610, 3620, vec![(2, 0, 6.0)]),
            (3630, 3690, vec![(2, 1, 6.0)]),
            (3590, 3600, vec![(1, 59, 6.0)]),
            (3500, 3680, vec![(1, 59, 2.0), (2, 0, 2.0), (2, 1, 2.0)]),
            // The range ends between the two.
            (7130, 7250, vec![(2, 59, 3.0)]),
        ] {
            let mut hours = MeasuredHours::new();
            let range = TimeRange::new(1, 2 * HOUR_MS);
            add_to_minutes(&mut hours, range, since_seconds * 1000, time_seconds * 1000, outcomes);

            let mut found = Vec::new();
            for (end_ms, hour) in hours {
                let minutes = hour.minutes.into_iter().enumerate().filter(|(_, minute)| minute.succeeded > 0.0);
                found.extend(minutes.map(|(at, minute)| (end_ms / HOUR_MS, at, minute.succeeded)));
            }
            assert_eq!(found, expected, "{since_seconds} to {time_seconds}");
        }
    }
}

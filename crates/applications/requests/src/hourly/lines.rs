//! The requests of access lines by the minute. It reads only the stored classes of lines, or their rollups.

use super::{MINUTE_MS, SourceMeasurement, add_to_minutes, end_of_hour};
use crate::minutes::MinuteOutcomes;
use crate::sources::{LINE_SOURCE, SourceKey};
use eval::value::{QueryValue, SeriesPoints};
use line_reading::RequestOutcome;
use model::{TimeRange, quoted};
use querier::{QueryContext, QueryError};
use std::collections::BTreeSet;

/// With more applications, all are read.
const MAX_NAMED_APPLICATIONS: usize = 50;
const NANOS_PER_MILLI: i64 = 1_000_000;

pub(super) fn add_lines(
    applications: Option<&BTreeSet<String>>,
    all: &mut SourceMeasurement<'_>,
) -> Result<(), QueryError> {
    let names = match applications {
        Some(names) if names.is_empty() => return Ok(()),
        Some(names) if names.len() <= MAX_NAMED_APPLICATIONS => {
            Vec::from_iter(names.iter().map(|name| regex::escape(name))).join("|")
        }
        _ => ".+".to_owned(),
    };
    let lines = format!(r#"{{service_name=~{}}} | classify | line_kind=~"request|check""#, quoted(&names));
    let labels = "service_name, request_backend, request_router, request_status, line_kind";
    // Access logs have whole seconds. A line of second 0 belongs to the minute that begins then.
    let query = format!("sum by ({labels}) (count_over_time({lines} [1m] offset 1ns))");
    let SourceMeasurement { context, range, .. } = *all;
    let found = count_by_minute(context, &query, TimeRange::new(range.min - 1 + MINUTE_MS, range.max))?;

    for series in found {
        let labels = series.labels();
        let Ok(status) = labels.value("request_status").parse() else { continue };
        let outcome = RequestOutcome::of_status(status);
        let is_check = labels.value("line_kind") == "check";
        let key = SourceKey {
            backend: labels.value("request_backend").to_owned(),
            router: labels.value("request_router").to_owned(),
            ..SourceKey::new(labels.value("service_name"), LINE_SOURCE)
        };
        all.change(key, |hours| {
            for &(time_ms, count) in &series.points {
                let totals = &mut hours.entry(end_of_hour(time_ms)).or_default().totals;
                let failed = totals.failed.get_or_insert(0.0);
                if is_check {
                    totals.checks += count;
                    continue;
                }
                let outcomes = MinuteOutcomes::of(outcome, count);
                *failed += f64::from(outcomes.failed);
                totals.requests += count;
                add_to_minutes(hours, range, time_ms, time_ms, outcomes);
            }
        })?;
    }
    Ok(())
}

/// Evaluates LogQL at each of the ends of minutes in a range.
pub(super) fn count_by_minute(
    context: &QueryContext,
    query: &str,
    ends: TimeRange,
) -> Result<Vec<SeriesPoints>, QueryError> {
    let expr = logql::parse(query).map_err(|error| QueryError::bad_input(error.to_string()))?;
    let [start, end, step] = [ends.min, ends.max, MINUTE_MS].map(|ms| ms * NANOS_PER_MILLI);
    // Rounds, pages and figures read the same minutes again and again.
    let options = logql::LogqlOptions { caches_partials: true, max_series: usize::MAX, ..context.logql_options() };
    match logql::evaluate_range(&context.lines(), &expr, start, end, step, &options)? {
        QueryValue::Matrix(found) => Ok(found),
        _ => Ok(Vec::new()),
    }
}

//! The requests of access lines by the minute. It reads only the stored classes of lines, or their rollups.

use super::line_counts::{LineScope, LoggedRequests, count_by_minute, read_source};
use super::probe_lines::UntoldProbes;
use super::{SourceMeasurement, add_to_minutes};
use crate::intervals::{HOUR_MS, MINUTE_MS, end_of_hour};
use crate::minutes::MinuteOutcomes;
use crate::probe_attempts::STATUS_METRIC;
use line_reading::RequestOutcome;
use model::clock::unix_millis;
use model::labels::METRIC_NAME;
use model::{Matcher, TimeRange};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

/// Minutes and attempts take memory, so a long range is read in parts of this length.
const PART_MS: i64 = 24 * HOUR_MS;

/// `None` reads all applications.
pub(super) fn add_lines(
    applications: Option<&BTreeSet<String>>,
    all: &mut SourceMeasurement<'_>,
) -> Result<(), QueryError> {
    if applications.is_some_and(BTreeSet::is_empty) {
        return Ok(());
    }
    let SourceMeasurement { context, range, .. } = *all;
    let scope = LineScope { applications, matchers: &[] };
    let mut found = count_lines(context, scope, range)?;
    if !found.is_empty() {
        UntoldProbes::find(context, scope, TimeRange::new(range.min - 1, range.max - 1))?.take_from(&mut found);
    }

    for LoggedRequests { key, status, is_check, minutes } in found {
        let outcome = RequestOutcome::of_status(status);
        all.change(key, |hours| {
            for minute in minutes {
                let totals = &mut hours.entry(end_of_hour(minute.end_ms)).or_default().totals;
                let failed = totals.failed.get_or_insert(0.0);
                if is_check {
                    totals.checks += minute.lines;
                    continue;
                }

                let visits = minute.lines - minute.probes;
                totals.requests += visits;
                totals.checks += minute.probes;
                totals.probes += minute.probes;
                totals.probe_bytes += minute.probe_bytes;
                if outcome == RequestOutcome::Failed {
                    *failed += visits;
                    totals.failed_probes += minute.probes;
                }
                add_to_minutes(hours, range, minute.end_ms, minute.end_ms, MinuteOutcomes::of(outcome, visits));
            }
        })?;
    }
    Ok(())
}

/// Counts the lines that only look like visits, for the probes that began in a range. The result is by application.
pub(crate) fn count_probe_lines(
    context: &QueryContext,
    matchers: &[Matcher],
    times: TimeRange,
) -> Result<BTreeMap<String, MinuteOutcomes>, QueryError> {
    let mut counts: BTreeMap<String, MinuteOutcomes> = BTreeMap::new();
    // A range may begin years before the first probe, and end in the future.
    let mut left = TimeRange::new(times.min, times.max.min(unix_millis()));
    while !left.is_empty() && !context.list_metric_names(Matcher::equal(METRIC_NAME, STATUS_METRIC), left)?.is_empty() {
        let part = TimeRange::new(left.min.max(left.max - left.max.rem_euclid(PART_MS)), left.max);
        left.max = part.min - 1;
        let probes = UntoldProbes::find(context, LineScope { applications: None, matchers }, part)?;
        let applications = probes.list_applications();
        if applications.is_empty() {
            continue;
        }

        let [first_ms, last_ms] = [part.min, part.max].map(|ms| ms - ms.rem_euclid(MINUTE_MS));
        let scope = LineScope { applications: Some(&applications), matchers };
        let mut found = count_lines(context, scope, TimeRange::new(first_ms + 1, last_ms + MINUTE_MS))?;
        probes.take_from(&mut found);
        for requests in found {
            let count = requests.minutes.iter().map(|minute| minute.probes).sum();
            let outcomes = MinuteOutcomes::of(RequestOutcome::of_status(requests.status), count);
            counts.entry(requests.key.application).or_default().add(outcomes);
        }
    }
    Ok(counts)
}

/// `range` has whole minutes, with their ends and without their starts.
fn count_lines(
    context: &QueryContext,
    scope: LineScope<'_>,
    range: TimeRange,
) -> Result<Vec<LoggedRequests>, QueryError> {
    let lines = format!(r#"{} | classify | line_kind=~"request|check""#, scope.format_selector());
    let labels = "service_name, request_backend, request_router, request_status, line_kind";
    // Access logs have whole seconds. A line of second 0 belongs to the minute that begins then.
    let query = format!("sum by ({labels}) (count_over_time({lines} [1m] offset 1ns))");

    let mut found = Vec::new();
    for series in count_by_minute(context, &query, TimeRange::new(range.min - 1 + MINUTE_MS, range.max))? {
        let labels = series.labels();
        if let Ok(status) = labels.value("request_status").parse() {
            let is_check = labels.value("line_kind") == "check";
            found.push(LoggedRequests::new(read_source(&labels), status, is_check, &series.points));
        }
    }
    Ok(found)
}

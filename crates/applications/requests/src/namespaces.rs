//! Counts the access lines of each namespace of an application, so that its trouble cannot hide in their sum.

use crate::hourly::{count_by_minute, match_any};
use crate::intervals::MINUTE_MS;
use crate::job_names::qualify_name;
use crate::minutes::MinuteOutcomes;
use crate::reader::HISTORY_SECONDS;
use crate::recent::{RecentMinutes, recent_range};
use crate::request_reader::MeasuredApplications;
use insights::{MeasuredApplication, NAMESPACE_LABELS, RequestFigures, namespace_of};
use line_reading::RequestOutcome;
use model::TimeRange;
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

/// The minutes of each namespace.
type NamespaceMinutes = BTreeMap<String, Vec<MinuteOutcomes>>;

/// Adds the namespaces of some applications between two Unix seconds, unless their metrics have them.
pub fn measure_namespaces(
    context: &QueryContext,
    applications: &BTreeSet<String>,
    (since, now): (i64, i64),
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    if applications.is_empty() {
        return Ok(());
    }
    let count = (now / 60 - since.clamp(now - HISTORY_SECONDS, now) / 60 + 1) as usize;
    for (whole, namespaces) in count_requests(context, applications, recent_range((now + 1) * 1000, count))? {
        let mut parts = BTreeMap::new();
        for (namespace, requests) in namespaces {
            parts.insert(namespace, RecentMinutes { requests, probes: Vec::new() }.to_measured(now));
        }
        let times = BTreeMap::from_iter(parts.iter().map(|(namespace, part)| (namespace.clone(), times_of(part))));
        let colliding = BTreeSet::from_iter(list_colliding(&times));

        for (namespace, mut part) in parts {
            context.hold(size_of_val(&*part.requests) + size_of_val(&*part.heartbeats))?;
            let known = all.entry(qualify_name(&namespace, &whole)).or_default();
            if known.has_statuses() {
                continue;
            }
            if since < now - HISTORY_SECONDS {
                part.figures = RequestFigures::default();
            }
            part.heartbeats.append(&mut known.heartbeats);
            let has_namesake = colliding.contains(namespace.as_str());
            *known = MeasuredApplication { whole: Some(whole.clone()), has_namesake, ..part };
        }
    }
    Ok(())
}

/// The sites of a proxy are judged by themselves, so their lines are left out.
fn count_requests(
    context: &QueryContext,
    applications: &BTreeSet<String>,
    range: TimeRange,
) -> Result<BTreeMap<String, NamespaceMinutes>, QueryError> {
    let names = match_any(applications.iter().map(String::as_str));
    let lines = format!(
        r#"{{service_name=~{names}}} | classify | line_kind="request" | request_backend="" | request_router="""#
    );
    let labels = NAMESPACE_LABELS.join(", ");
    let query = format!("sum by (service_name, request_status, {labels}) (count_over_time({lines} [1m] offset 1ns))");
    let ends = TimeRange::new(range.min - 1 + MINUTE_MS, range.max);
    let position_of = |end_ms: i64| ((end_ms - ends.min) / MINUTE_MS) as usize;

    let mut found: BTreeMap<String, NamespaceMinutes> = BTreeMap::new();
    for series in count_by_minute(context, &query, ends)? {
        let labels = series.labels();
        let (Some(namespace), Ok(status)) = (namespace_of(&labels), labels.value("request_status").parse()) else {
            continue;
        };
        let own = found.entry(labels.value("service_name").to_owned()).or_default();
        let minutes = own.entry(namespace.to_owned()).or_default();
        minutes.resize(position_of(ends.max) + 1, MinuteOutcomes::default());
        for (end_ms, count) in series.points {
            minutes[position_of(end_ms)].add(MinuteOutcomes::of(RequestOutcome::of_status(status), count));
        }
    }
    Ok(found)
}

fn times_of(part: &MeasuredApplication) -> TimeRange {
    let mut times = TimeRange::EMPTY;
    for second in &part.heartbeats {
        times.include(*second);
    }
    times
}

/// Returns the namespaces whose samples overlap with those of another. A service that has moved collides with nothing.
pub(crate) fn list_colliding(namespaces: &BTreeMap<String, TimeRange>) -> Vec<&str> {
    let mut by_start = Vec::from_iter(namespaces);
    by_start.sort_by_key(|(_, times)| times.min);

    let mut colliding = Vec::new();
    let mut last_end = i64::MIN;
    for (position, (namespace, times)) in by_start.iter().enumerate() {
        let next_start = by_start.get(position + 1).map_or(i64::MAX, |(_, next)| next.min);
        if times.min <= last_end || next_start <= times.max {
            colliding.push(namespace.as_str());
        }
        last_end = last_end.max(times.max);
    }
    colliding
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespaces_collide_only_at_the_same_time() {
        let times = [("old", 0, 9), ("new", 10, 90), ("blog", 20, 30), ("wiki", 90, 95), ("next", 96, 99)];
        let namespaces = times.map(|(name, min, max)| (name.to_owned(), TimeRange::new(min, max)));
        assert_eq!(list_colliding(&namespaces.into()), ["new", "blog", "wiki"]);
    }
}

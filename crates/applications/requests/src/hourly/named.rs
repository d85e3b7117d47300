//! Measures what can show the state of some applications or sites, and as little else as possible.

use super::{MeasuredSources, SourceMeasurement, chained_logs, counters, lines, probes};
use crate::counter_metrics::find_request_counters;
use crate::intervals::MAX_SAMPLE_GAP_MS;
use crate::request_reader::RequestReader;
use insights::{SecondsInterval, list_proxies};
use model::clock::unix_millis;
use model::{MatchOp, Matcher, TimeRange};
use querier::{QueryContext, QueryError, SummaryRequest};
use std::collections::BTreeSet;

/// With more names, the counters of all jobs are read.
const MAX_NAMED_JOBS: usize = 200;

/// Returns all that [`crate::select_default_minutes`] needs for these names in a [`crate::recent_range`].
pub fn measure_named(
    context: &QueryContext,
    names: &BTreeSet<String>,
    range: TimeRange,
) -> Result<MeasuredSources, QueryError> {
    let mut all = SourceMeasurement::new(context, range);
    let mut reader = RequestReader::new(context, range.max.min(unix_millis()) / 1000 + 1)?;
    reader.wanted_jobs = match_jobs(names);
    let mut metrics = find_request_counters(&reader, range.min / 1000)?;
    metrics.retain(|counter| !counter.convention.is_of_spans());
    counters::add_counters(&reader, metrics, MAX_SAMPLE_GAP_MS, &mut all)?;
    probes::add_probes(&reader, &mut all)?;

    let applications = find_proxies(context, range)?.map(|proxies| &proxies | names);
    lines::add_lines(applications.as_ref(), &mut all)?;
    chained_logs::mark_chained_logs(context, &mut all.sources)?;
    Ok(all.sources)
}

/// A job may begin with a namespace.
fn match_jobs(names: &BTreeSet<String>) -> Option<Matcher> {
    if names.len() > MAX_NAMED_JOBS {
        return None;
    }
    let ends = Vec::from_iter(names.iter().map(|name| regex::escape(name)));
    Matcher::new("job", MatchOp::Regex, format!("(.*/)?({})", ends.join("|"))).ok()
}

/// Reads the summaries that rounds read too. Returns `None` if they do not cover the range.
fn find_proxies(context: &QueryContext, range: TimeRange) -> Result<Option<BTreeSet<String>>, QueryError> {
    let start = range.min / 1000;
    let interval = SecondsInterval { start, end: range.max / 1000 };
    let request = SummaryRequest { is_zoomed: false, ..SummaryRequest::new(&[], interval, start, start) };
    let (summaries, complete_since) = context.summarize_lines(&request)?.swap_remove(0);
    Ok((complete_since <= start).then(|| list_proxies(&summaries)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    #[test]
    fn the_jobs_of_a_name_are_those_of_all_namespaces() {
        for (name, job, expected) in [
            ("web", "web", true),
            ("web", "eu/shop/web", true),
            ("@acme/api", "shop/@acme/api", true),
            ("web", "web/db", false),
            ("web", "cobweb", false),
            ("a.b", "axb", false),
        ] {
            let matchers = Vec::from_iter(match_jobs(&["other".to_owned(), name.to_owned()].into()));
            assert_eq!(Matcher::all_match(&matchers, &Labels::from_pairs([("job", job)])), expected, "{name} {job}");
        }
    }
}

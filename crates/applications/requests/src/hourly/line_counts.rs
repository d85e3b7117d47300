//! Counts access lines with LogQL.

use crate::intervals::MINUTE_MS;
use crate::sources::{LINE_SOURCE, SourceKey};
use eval::value::{QueryValue, SeriesPoints};
use model::{Labels, Matcher, TimeRange, quoted};
use querier::{QueryContext, QueryError};
use std::collections::BTreeSet;

/// With more applications, all are read.
const MAX_NAMED_APPLICATIONS: usize = 50;
const NANOS_PER_MILLI: i64 = 1_000_000;

/// The streams whose lines are counted.
#[derive(Clone, Copy)]
pub(super) struct LineScope<'a> {
    /// `None` stands for all.
    pub applications: Option<&'a BTreeSet<String>>,
    pub matchers: &'a [Matcher],
}

/// The lines of one source with one status.
pub(super) struct LoggedRequests {
    pub key: SourceKey,
    pub status: u16,
    pub is_check: bool,
    /// In ascending order.
    pub minutes: Vec<LoggedMinute>,
}

pub(super) struct LoggedMinute {
    pub end_ms: i64,
    pub lines: f64,
    /// The part of `lines` that probes have caused, and the size of their responses.
    pub probes: f64,
    pub probe_bytes: f64,
}

impl LoggedRequests {
    pub fn new(key: SourceKey, status: u16, is_check: bool, points: &[(i64, f64)]) -> LoggedRequests {
        let minutes =
            points.iter().map(|&(end_ms, lines)| LoggedMinute { end_ms, lines, probes: 0.0, probe_bytes: 0.0 });
        LoggedRequests { key, status, is_check, minutes: minutes.collect() }
    }
}

impl LineScope<'_> {
    /// With many applications, it selects others too.
    pub fn format_selector(self) -> String {
        match self.applications {
            Some(names) if names.len() <= MAX_NAMED_APPLICATIONS => {
                self.select_names(&match_any(names.iter().map(String::as_str)))
            }
            _ => self.select_names(r#"".+""#),
        }
    }

    /// Takes a quoted regular expression in place of the applications.
    pub fn select_names(self, pattern: &str) -> String {
        let further = String::from_iter(self.matchers.iter().map(|matcher| format!(", {matcher}")));
        format!("{{service_name=~{pattern}{further}}}")
    }
}

/// Returns a quoted regular expression.
pub(crate) fn match_any<'n>(names: impl Iterator<Item = &'n str>) -> String {
    quoted(&Vec::from_iter(BTreeSet::from_iter(names).into_iter().map(regex::escape)).join("|"))
}

pub(super) fn read_source(labels: &Labels) -> SourceKey {
    SourceKey {
        backend: labels.value("request_backend").to_owned(),
        router: labels.value("request_router").to_owned(),
        ..SourceKey::new(labels.value("service_name"), LINE_SOURCE)
    }
}

/// Evaluates LogQL at each of the ends of minutes in a range.
pub(crate) fn count_by_minute(
    context: &QueryContext,
    query: &str,
    ends: TimeRange,
) -> Result<Vec<SeriesPoints>, QueryError> {
    count_by_step(context, query, ends, MINUTE_MS)
}

pub(super) fn count_by_step(
    context: &QueryContext,
    query: &str,
    ends: TimeRange,
    step_ms: i64,
) -> Result<Vec<SeriesPoints>, QueryError> {
    let expr = logql::parse(query).map_err(|error| QueryError::bad_input(error.to_string()))?;
    let [start, end, step] = [ends.min, ends.max, step_ms].map(|ms| ms * NANOS_PER_MILLI);
    // Rounds, pages and figures read the same minutes again and again.
    let options = logql::LogqlOptions { caches_partials: true, max_series: usize::MAX, ..context.logql_options() };
    match logql::evaluate_range(&context.lines(), &expr, start, end, step, &options)? {
        QueryValue::Matrix(found) => Ok(found),
        _ => Ok(Vec::new()),
    }
}

//! The list of errors with their first and last lines, and their states.

use crate::reader::{InsightReader, MarkedErrors};
use insights::{ErrorHistoryReport, ErrorHistoryRequest, SecondsInterval};
use model::Matcher;
use model::clock::unix_seconds;
use querier::{QueryContext, QueryError, SummaryRequest};
use std::time::Duration;

const MAX_HISTORY: Duration = Duration::from_secs(90 * 86_400);
/// The clock of a sender may be ahead.
const FUTURE_SECONDS: i64 = 600;

/// Asks for the titles of all lines before the Unix second `now`. They are the request's history, whose cost is bounded.
pub fn request_history(context: &QueryContext, matchers: &[Matcher], now: i64) -> SummaryRequest {
    let since = now - context.limits.max_query_range.unwrap_or(MAX_HISTORY).min(MAX_HISTORY).as_secs() as i64;
    let present = SecondsInterval { start: now, end: now + FUTURE_SECONDS };
    SummaryRequest { is_zoomed: false, ..SummaryRequest::new(matchers, present, since, since) }
}

pub fn report_history(
    reader: &InsightReader<'_>,
    matchers: &[Matcher],
    limit: usize,
    title: Option<&str>,
) -> Result<ErrorHistoryReport, QueryError> {
    let InsightReader { context, interval, marked, .. } = *reader;
    let [tenant] = &context.tenants[..] else {
        return Err(QueryError::bad_input("the history of errors is of one tenant, so X-Scope-OrgID must name one"));
    };
    let marks = marked.marks.get(tenant).map_or(&[][..], Vec::as_slice);
    let unmarked = InsightReader { marked: &MarkedErrors::default(), ..*reader };
    let counted = unmarked.summarize(&SummaryRequest::for_overview(matchers, interval, interval.start))?;

    let now = unix_seconds() as i64;
    let past = request_history(context, matchers, now);
    let since = past.history_start;
    let history = unmarked.summarize(&past)?;

    let request = ErrorHistoryRequest { interval, limit, title, marks, now };
    unmarked.with_input(&counted, matchers, interval.start, |counted| {
        unmarked.with_input(&history, matchers, since, |history| insights::track_errors(counted, history, &request))
    })?
}

//! The list of errors with `history=true`.

use super::reader::{InsightReader, MarkedErrors};
use crate::error::QueryError;
use crate::log_rows::summary_request::SummaryRequest;
use insights::{ErrorHistoryReport, ErrorHistoryRequest, SecondsInterval};
use model::Matcher;
use model::clock::unix_seconds;
use std::time::Duration;

const MAX_HISTORY: Duration = Duration::from_secs(90 * 86_400);
/// The clock of a sender may be ahead.
const FUTURE_SECONDS: i64 = 600;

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

    // All of the past is the history of this request, whose cost is bounded.
    let now = unix_seconds() as i64;
    let since = now - context.limits.max_query_range.unwrap_or(MAX_HISTORY).min(MAX_HISTORY).as_secs() as i64;
    let present = SecondsInterval { start: now, end: now + FUTURE_SECONDS };
    let history = unmarked
        .summarize(&SummaryRequest { is_zoomed: false, ..SummaryRequest::new(matchers, present, since, since) })?;

    let request = ErrorHistoryRequest { interval, limit, title, marks, now };
    unmarked.with_input(&counted, matchers, interval.start, |counted| {
        unmarked.with_input(&history, matchers, since, |history| insights::track_errors(counted, history, &request))
    })?
}

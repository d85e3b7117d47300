//! Checks a push of spans with the tenant's limits, and names the reasons for those that are refused.

use crate::checked_push::{CheckContext, CheckedPush, RefusalSummary, WrittenCounts};
use crate::counters::add_to_counter;
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::translate::translation_error;
use bytes::Bytes;
use delete_filter::{HiddenSpans, expired_requests};
use model::{Signal, TimeRange};
use spans::requests::{RefusedSpan, SpanDefect, check_request, drop_attributes, remove_hidden};
use wire::batch::BodyFormat;

/// Checks an uncompressed body. `payload` is the body as received, if it was compressed by snappy.
pub fn check(body: Vec<u8>, payload: Option<Bytes>, rules: &CheckContext<'_>) -> Result<CheckedPush, PushError> {
    let limits = rules.admitted.limits();
    let reduced = drop_attributes(&body, &limits.otlp);
    let payload = payload.filter(|_| reduced.is_none());
    let body = reduced.unwrap_or(body);

    let mut refused = RefusalSummary::default();
    let on_refusal = |span: RefusedSpan<'_>| {
        refused.add(discard_reason(span.defect, rules), 1, || explain_refusal(&span, rules));
    };
    let allows_start = |start| rules.times.is_allowed(start);
    let checked = check_request(&body, &limits.traces, limits.max_push_inflated.as_usize(), allows_start, on_refusal)
        .map_err(|error| translation_error(error, rules.admitted))?;
    let payload = payload.filter(|_| checked.rewritten.is_none());
    let body = checked.rewritten.unwrap_or(body);
    add_to_counter(&rules.counters.span_values_truncated, checked.truncated_values);

    let mut push = CheckedPush {
        format: BodyFormat::Opaque(Signal::Traces),
        body,
        payload,
        times: checked.starts,
        rows: checked.spans,
        streams: Vec::new(),
        series: Vec::new(),
        written: WrittenCounts::default(),
        is_empty: checked.spans == 0,
        refused,
    };
    refuse_expired(&mut push, rules)?;
    Ok(push)
}

/// Removes the spans that have passed a shorter retention. Most pushes have no span that is old enough.
fn refuse_expired(push: &mut CheckedPush, rules: &CheckContext<'_>) -> Result<(), PushError> {
    for request in expired_requests(rules.retention, Signal::Traces, rules.times.now_millis()) {
        if push.is_empty || push.times.min > request.end {
            continue;
        }
        // The settings contain only valid selectors.
        let Ok(hidden) = HiddenSpans::from_requests([&request]) else { continue };
        let remaining = remove_hidden(&push.body, request.range(), |table| hidden.visible_runs(table, TimeRange::ALL))
            .map_err(|_| PushError::Internal("a shorter retention could not be applied to the spans"))?;
        let Some(remaining) = remaining else { continue };
        let start = remaining.removed_start;
        push.refused.add(DiscardReason::BeyondRetention, u64::from(push.rows - remaining.spans), || {
            let rule = rules.shorter.find_rule(&request.query, start);
            format!("a span is refused: {}", rule.map_or_else(String::new, |rule| rule.explain_refusal(start, "ns")))
        });
        push.body = remaining.body;
        push.payload = None;
        push.times = remaining.starts;
        push.rows = remaining.spans;
        push.is_empty = remaining.spans == 0;
    }
    Ok(())
}

fn discard_reason(defect: &SpanDefect, rules: &CheckContext<'_>) -> DiscardReason {
    match defect {
        SpanDefect::Malformed(_)
        | SpanDefect::MissingId { .. }
        | SpanDefect::IdLength { .. }
        | SpanDefect::TooDeep { .. }
        | SpanDefect::EmptyEvents { .. } => DiscardReason::InvalidSpan,
        SpanDefect::TooLarge { .. } => DiscardReason::SpanTooLarge,
        SpanDefect::TooManyAttributes { .. } => DiscardReason::TooManyAttributes,
        SpanDefect::TooManyKeys { .. } => DiscardReason::TooManyAttributeKeys,
        SpanDefect::Start(start) => rules.times.discard_reason(*start),
    }
}

#[cold]
fn explain_refusal(span: &RefusedSpan<'_>, rules: &CheckContext<'_>) -> String {
    match span.defect {
        SpanDefect::Start(start) => {
            format!("{}: {}", span.explain(), rules.times.explain_refusal(*start, rules.admitted.limits()))
        }
        _ => span.explain(),
    }
}

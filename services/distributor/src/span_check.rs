//! Checks a push of spans with the tenant's limits, and names the reasons for those that are refused.

use crate::checked_push::{CheckContext, CheckedPush, RefusalSummary, WrittenCounts};
use crate::counters::add_to_counter;
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::translate::translation_error;
use bytes::Bytes;
use model::Signal;
use span_requests::{RefusedSpan, SpanDefect, check_request};
use wire::batch::BodyFormat;
use wire::error::DecodeError;

/// Checks an uncompressed body. `payload` is the body as received, if it was compressed by snappy.
pub fn check(body: Vec<u8>, payload: Option<Bytes>, rules: &CheckContext<'_>) -> Result<CheckedPush, PushError> {
    let limits = rules.admitted.limits();
    let mut refused = RefusalSummary::default();
    let on_refusal = |span: RefusedSpan<'_>| {
        refused.add(discard_reason(span.defect, rules), 1, || explain_refusal(&span, rules));
    };
    let allows_start = |start| rules.times.is_allowed(start);
    let checked = check_request(&body, &limits.traces, allows_start, on_refusal).map_err(PushError::Body)?;
    let payload = payload.filter(|_| checked.rewritten.is_none());
    let body = checked.rewritten.unwrap_or(body);
    // Translations and replaced characters make a body longer.
    let limit = limits.max_push_inflated.as_usize();
    if body.len() > limit {
        return Err(translation_error(DecodeError::TooLarge { len: body.len(), limit }, rules.admitted));
    }
    add_to_counter(&rules.counters.span_values_truncated, checked.truncated_values);
    Ok(CheckedPush {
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
    })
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

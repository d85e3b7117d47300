//! Divides the spans of a request by their traces.

use crate::TraceId;
use crate::requests::copy::{SpanRequestWriter, all_spans};
use crate::requests::head::SpanHead;
use encoding::error::DecodeError;
use model::TimeRange;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The spans for one shard.
#[derive(Debug, Clone, PartialEq)]
pub struct SpanRequestPart<'a> {
    pub shard: u32,
    /// Is the whole request if there are no other parts.
    pub body: Cow<'a, [u8]>,
    pub spans: u32,
    /// Unix nanoseconds.
    pub starts: TimeRange,
}

/// Returns a part for each shard that has spans of a request that has passed the check.
///
/// Each part repeats the resources of its spans. Fails if several parts have more than `max_bytes` together.
pub fn split_request(
    body: &[u8],
    max_bytes: usize,
    shard_of: impl Fn(TraceId) -> u32,
) -> Result<Vec<SpanRequestPart<'_>>, DecodeError> {
    if let Some(whole) = find_only_part(body, &shard_of) {
        return Ok(vec![whole]);
    }
    let mut writers = BTreeMap::<u32, SpanRequestWriter>::new();
    let mut len = 0;
    for span in all_spans(body) {
        let head = SpanHead::read(span.message);
        let writer = writers.entry(shard_of(head.trace())).or_default();
        let len_before = writer.body.len();
        writer.copy_span(&span, head.start);
        len += writer.body.len() - len_before;
        if len > max_bytes {
            return Err(DecodeError::TooLarge { len, limit: max_bytes });
        }
    }
    let parts = writers.into_iter().map(|(shard, writer)| SpanRequestPart {
        shard,
        body: Cow::Owned(writer.body),
        spans: writer.spans,
        starts: writer.starts,
    });
    Ok(parts.collect())
}

/// Stops at the first span of a second shard, which most requests have after a few spans.
fn find_only_part<'a>(body: &'a [u8], shard_of: &impl Fn(TraceId) -> u32) -> Option<SpanRequestPart<'a>> {
    let mut only_shard = None;
    let mut spans = 0;
    let mut starts = TimeRange::EMPTY;
    for span in all_spans(body) {
        let head = SpanHead::read(span.message);
        let shard = shard_of(head.trace());
        if *only_shard.get_or_insert(shard) != shard {
            return None;
        }
        spans += 1;
        starts.include(head.start);
    }
    only_shard.map(|shard| SpanRequestPart { shard, body: Cow::Borrowed(body), spans, starts })
}

//! Divides the spans of a request by their traces.

use crate::copy::{MEMBERS_FIELD, ORIGIN_FIELD, SCHEMA_URL_FIELD, all_spans, copy_spans};
use crate::head::SpanHead;
use model::TimeRange;
use spans::TraceId;
use std::borrow::Cow;
use std::collections::BTreeMap;
use wire::protobuf::put_bytes;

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

/// Returns a part for each shard that has spans of a request that has passed the check. Each part repeats the resources
/// of its spans, so it is written only when the iterator gets to it.
pub fn split_request(body: &[u8], shard_of: impl Fn(TraceId) -> u32) -> impl Iterator<Item = SpanRequestPart<'_>> {
    let mut span_shards = Vec::new();
    let mut totals = BTreeMap::new();
    for head in all_spans(body).map(SpanHead::read) {
        let shard = shard_of(head.trace());
        let (spans, starts) = totals.entry(shard).or_insert((0, TimeRange::EMPTY));
        *spans += 1;
        *starts = starts.union(TimeRange::new(head.start, head.start));
        span_shards.push(shard);
    }
    let is_whole = totals.len() == 1;
    totals.into_iter().map(move |(shard, (spans, starts))| {
        let body = if is_whole { body.into() } else { copy_shard(body, &span_shards, shard).into() };
        SpanRequestPart { shard, body, spans, starts }
    })
}

fn copy_shard(body: &[u8], span_shards: &[u32], shard: u32) -> Vec<u8> {
    copy_spans(
        body,
        |out, position, span| {
            if span_shards[position] == shard {
                put_bytes(out, MEMBERS_FIELD, span);
            }
        },
        |out, _, group| {
            put_bytes(out, ORIGIN_FIELD, group.origin);
            put_bytes(out, SCHEMA_URL_FIELD, group.schema_url);
        },
    )
}

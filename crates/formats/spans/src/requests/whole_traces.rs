//! Finds out whether the traces of a request have all their spans in it.
//!
//! That is usual for a single service, and for a collector that gathers traces to sample them. Such a request can go to any
//! shard. Otherwise the two spans of a call come in different requests, and meet only if their trace chooses the shard.

use crate::otlp::span_field;
use crate::otlp::usual::ScalarAttribute;
use crate::requests::copy::all_spans;
use crate::{SpanId, SpanKind, TraceId};
use encoding::protobuf::{ProtobufFields, WireValue};
use hashbrown::{HashMap, HashSet};

/// A sender cuts the traces that are in progress when it sends. One span in this many may belong to those.
const CUT_SPANS_DIVISOR: usize = 16;

/// What ties a span to others.
#[derive(Default)]
struct SpanTies {
    trace: TraceId,
    id: SpanId,
    parent: SpanId,
    /// A client or a producer, unless it calls a database, which sends no spans.
    expects_child: bool,
}

#[derive(Default)]
struct TracePieces {
    spans: usize,
    has_root: bool,
    lacks_child: bool,
}

/// Returns the first trace of a request that has passed the check, if nearly all its spans are in whole traces.
pub fn first_of_whole_traces(body: &[u8]) -> Option<TraceId> {
    let spans = Vec::from_iter(all_spans(body).map(|span| read_ties(span.message)));
    let parents: HashSet<(TraceId, SpanId)> = spans.iter().map(|span| (span.trace, span.parent)).collect();
    let mut traces = HashMap::<TraceId, TracePieces>::new();
    for span in &spans {
        let trace = traces.entry(span.trace).or_default();
        trace.spans += 1;
        trace.has_root |= span.parent == SpanId::default();
        trace.lacks_child |= span.expects_child && !parents.contains(&(span.trace, span.id));
    }

    let cut = traces.values().filter(|trace| !trace.has_root || trace.lacks_child);
    if cut.map(|trace| trace.spans).sum::<usize>() > spans.len() / CUT_SPANS_DIVISOR {
        return None;
    }
    spans.first().map(|span| span.trace)
}

fn read_ties(span: &[u8]) -> SpanTies {
    let mut ties = SpanTies::default();
    let mut is_caller = false;
    let mut calls_database = false;
    let mut fields = ProtobufFields::new(span);
    while let Ok(Some(field)) = fields.read() {
        match (field.number, field.value) {
            (span_field::TRACE_ID, WireValue::Bytes(id)) => ties.trace = TraceId::from_bytes(id).unwrap_or_default(),
            (span_field::SPAN_ID, WireValue::Bytes(id)) => ties.id = SpanId::from_bytes(id).unwrap_or_default(),
            (span_field::PARENT_SPAN_ID, WireValue::Bytes(id)) => {
                ties.parent = SpanId::from_bytes(id).unwrap_or_default();
            }
            (span_field::KIND, WireValue::Varint(kind)) => {
                is_caller = kind == SpanKind::Client as u64 || kind == SpanKind::Producer as u64;
            }
            // Encoders write the kind before the attributes.
            (span_field::ATTRIBUTES, WireValue::Bytes(attribute)) if is_caller && !calls_database => {
                calls_database = ScalarAttribute::read(attribute).is_some_and(|read| read.name.starts_with(b"db."));
            }
            _ => {}
        }
    }
    SpanTies { expects_child: is_caller && !calls_database, ..ties }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{PlainSpan, PlainValue, encode_request};

    #[test]
    fn a_trace_is_whole_with_its_root_and_the_partner_of_each_call() {
        let span = |id, parent, kind| PlainSpan { kind, ..PlainSpan::new(7, id, parent, "work") };
        let root = span(1, 0, SpanKind::Server);
        let client = span(2, 1, SpanKind::Client);
        let server = span(3, 2, SpanKind::Server);
        let query = client.clone().with("db.system.name", PlainValue::Text("postgresql".into()));
        let with_others = |count: u128| {
            let others = (8..8 + count).map(|trace| PlainSpan { trace, ..root.clone() });
            Vec::from_iter([server.clone()].into_iter().chain(others))
        };
        for (spans, is_whole) in [
            (vec![], false),
            (vec![root.clone()], true),
            (vec![query, root.clone()], true),
            (vec![server.clone(), client.clone(), root.clone()], true),
            (vec![client.clone(), root.clone()], false),
            (vec![span(2, 1, SpanKind::Producer), root.clone()], false),
            (vec![server.clone(), client], false),
            (with_others(14), false),
            (with_others(15), true),
        ] {
            let want = if is_whole { Some(TraceId(7)) } else { None };
            assert_eq!(first_of_whole_traces(&encode_request(&spans)), want, "{spans:?}");
        }
    }
}

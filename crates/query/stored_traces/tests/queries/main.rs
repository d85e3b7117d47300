//! Queries over encoded parts in memory.

mod answers;
mod costs;
mod layouts;
mod memory_source;

use eval::source::SourceError;
use model::TimeRange;
use ouro_stored_traces::{FoundTrace, TraceMatch, TraceSearchOptions, TraceSource};
use spans::fixture::PlainSpan;
use traceql::{SpansetPipeline, TraceqlBody};

fn pipeline(query: &str) -> SpansetPipeline {
    match traceql::parse(query).expect("a query").body {
        TraceqlBody::Search(pipeline) => pipeline,
        TraceqlBody::Metrics(_) => panic!("{query} is no search"),
    }
}

fn search(source: &dyn TraceSource, query: &str, range: TimeRange, limit: usize) -> Vec<TraceMatch> {
    let options = TraceSearchOptions { range, limit, spans_per_spanset: 3 };
    ouro_stored_traces::search(source, &pipeline(query), &options).expect("searches").traces
}

fn whole_otlp(trace: FoundTrace<'_>) -> Vec<u8> {
    let want_bytes = trace.otlp_bytes;
    let mut otlp: Vec<u8> = Vec::new();
    let written = trace.for_each_piece(|piece| -> Result<(), SourceError> {
        otlp.extend(piece);
        Ok(())
    });
    assert_eq!((written, otlp.len()), (Ok(()), want_bytes));
    otlp
}

fn span(trace: u128, id: u64, parent: u64, name: &str, start: i64) -> PlainSpan {
    PlainSpan::new(trace, id, parent, name).at(start, 10)
}

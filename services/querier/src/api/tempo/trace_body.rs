//! Bodies with many spans. Their JSON is written while it is sent, because it is several times as long as OTLP.

use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::read_control::read_budget::ReadBudget;
use axum::body::Body;
use bytes::Bytes;
use futures::{StreamExt, stream};
use std::convert::Infallible;
use std::sync::Arc;
use trace_api::{OtlpJsonDialect, OtlpJsonWriter, SpanWalker, TraceApiError};

/// A piece takes about a millisecond to write. Shorter bodies are sent at once, with their length.
const BODY_PIECE_BYTES: usize = 64 << 10;

struct BudgetedBytes {
    bytes: Vec<u8>,
    _budget: Arc<ReadBudget>,
}

impl AsRef<[u8]> for BudgetedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Keeps what the query holds charged until these bytes are sent.
pub fn charged_bytes(bytes: Vec<u8>, context: &QueryContext) -> Bytes {
    Bytes::from_owner(BudgetedBytes { bytes, _budget: context.budget.clone() })
}

pub fn pieces_body(pieces: Vec<Bytes>) -> Body {
    Body::from_stream(stream::iter(pieces).map(Ok::<_, Infallible>))
}

/// Returns the elements of `resourceSpans` between two texts.
pub fn json_body(head: &str, otlp: Bytes, tail: String) -> Result<Body, QueryError> {
    let writer = OtlpJsonWriter::new(OtlpJsonDialect::Tempo);
    let mut pieces = TraceJsonPieces { spans: SpanWalker::new(otlp), writer, tail: Some(tail) };
    let first = pieces.write_piece(head.into())?;
    if pieces.tail.is_none() {
        return Ok(first.into());
    }
    let rest = stream::try_unfold(pieces, |mut pieces| async move {
        if pieces.tail.is_none() {
            return Ok(None);
        }
        // Otherwise a client that reads quickly would occupy the thread for the whole body.
        tokio::task::yield_now().await;
        pieces.write_piece(Vec::with_capacity(2 * BODY_PIECE_BYTES)).map(|piece| Some((piece, pieces)))
    });
    Ok(Body::from_stream(stream::iter([Ok(first)]).chain(rest)))
}

struct TraceJsonPieces {
    spans: SpanWalker,
    writer: OtlpJsonWriter,
    /// `None` once all is written.
    tail: Option<String>,
}

impl TraceJsonPieces {
    fn write_piece(&mut self, mut out: Vec<u8>) -> Result<Bytes, TraceApiError> {
        while out.len() < BODY_PIECE_BYTES {
            let Some(step) = self.spans.next() else {
                self.writer.close(&mut out);
                out.extend(self.tail.take().unwrap_or_default().bytes());
                break;
            };
            self.writer.write_step(&mut out, &step?)?;
        }
        Ok(out.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::HttpBody;
    use spans::fixture::{PlainSpan, encode_request};

    #[tokio::test]
    async fn a_trace_is_complete_in_one_or_several_pieces() {
        for (count, is_one_piece) in [(0, true), (2, true), (2000, false)] {
            let spans: Vec<PlainSpan> = (1..=count).map(|id| PlainSpan::new(1, id, 0, "span")).collect();
            let body = json_body("[", encode_request(&spans).into(), "]".into()).expect("a body");
            assert_eq!(body.size_hint().exact().is_some(), is_one_piece);
            let text = axum::body::to_bytes(body, usize::MAX).await.expect("a text");
            let list: serde_json::Value = serde_json::from_slice(&text).expect("JSON");
            assert_eq!(list[0]["scopeSpans"][0]["spans"].as_array().map_or(0, Vec::len), count as usize);
        }
    }
}

//! Bodies that a query writes while the client reads them.
//!
//! A short body is sent when its query has ended, so it has a length, and a failure has a status. A long one is sent in
//! pieces: its query waits for the client until its deadline, and a failure aborts the response.

use super::request::{TempoAnswer, TempoRequest};
use crate::api::body_pieces::receive_while_running;
use crate::error::QueryError;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::read_control::read_budget::MemoryCharge;
use crate::trace_rows::TraceRows;
use axum::body::Body;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use model::Reason;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

/// A shorter body is sent at once.
const MAX_BUFFERED_BYTES: usize = 8 << 20;
/// The server compresses a piece without yielding.
const BODY_PIECE_BYTES: usize = 64 << 10;
const MAX_PENDING_PIECES: usize = 16;

struct BodyPiece {
    bytes: Bytes,
    /// Those that are known so far.
    warnings: Vec<String>,
    is_last: bool,
}

type PieceSender = mpsc::Sender<Result<BodyPiece, QueryError>>;
type PieceReceiver = mpsc::Receiver<Result<BodyPiece, QueryError>>;

/// Its methods block, so it is used on the read pool only.
pub struct StreamedBody {
    /// A query appends to this, and then calls [`Self::advance`].
    pub buffer: Vec<u8>,
    memory: MemoryCharge,
    traces: TraceRows,
    sender: PieceSender,
    runtime: Handle,
    has_begun: bool,
}

impl StreamedBody {
    fn new(memory: MemoryCharge, traces: TraceRows, sender: PieceSender, runtime: Handle) -> StreamedBody {
        StreamedBody { buffer: Vec::new(), memory, traces, sender, runtime, has_begun: false }
    }

    pub fn write(&mut self, bytes: &[u8]) -> Result<(), QueryError> {
        bytes.chunks(BODY_PIECE_BYTES).try_for_each(|bytes| {
            self.buffer.extend_from_slice(bytes);
            self.advance(0)
        })
    }

    /// Charges the buffer and `pending_bytes` that will be appended later. Sends the buffer if it is full.
    pub fn advance(&mut self, pending_bytes: usize) -> Result<(), QueryError> {
        self.memory.budget().check()?;
        self.memory.resize(self.buffer.capacity() + pending_bytes)?;
        if self.buffer.len() < MAX_BUFFERED_BYTES { Ok(()) } else { self.send_buffer() }
    }

    fn send_buffer(&mut self) -> Result<(), QueryError> {
        self.has_begun = true;
        let warnings = self.traces.warnings();
        for bytes in self.buffer.chunks(BODY_PIECE_BYTES) {
            let piece = BodyPiece { bytes: Bytes::copy_from_slice(bytes), warnings: warnings.clone(), is_last: false };
            let is_gone = |_| QueryError::new(Reason::Timeout, "the client has closed the connection");
            let sending = self.sender.send(Ok(piece)).map(|sent| sent.map_err(is_gone));
            self.runtime.block_on(self.memory.budget().run_until_cancelled(sending))?;
        }
        self.buffer.clear();
        Ok(())
    }

    /// Takes the result of writing, and returns what was not sent.
    fn finish(mut self, written: Result<(), QueryError>) -> Result<Vec<u8>, QueryError> {
        if !self.has_begun {
            return written.map(|()| self.buffer);
        }
        // The error must not name an object, because the query would then run again and repeat its output.
        written.map_err(|error| QueryError::new(error.reason, error.text))?;
        self.send_buffer()?;
        Ok(Vec::new())
    }
}

pub type BodyWriter = Box<dyn Fn(&QueryContext, &mut StreamedBody) -> Result<(), QueryError> + Send + Sync>;

/// Runs a query that writes a body. Dropping the body cancels the query.
pub async fn stream_answer(request: TempoRequest, write: BodyWriter) -> Result<TempoAnswer<Body>, QueryError> {
    let (sender, receiver) = mpsc::channel(MAX_PENDING_PIECES);
    let body_sender: PieceSender = sender.clone();
    let runtime = Handle::current();
    let work: QueryWork<Vec<u8>> = Arc::new(move |context| {
        let mut body =
            StreamedBody::new(context.budget.charge(), context.traces.clone(), body_sender.clone(), runtime.clone());
        let written = write(context, &mut body);
        body.finish(written)
    });
    let query = async move { request.run_query(work).await };
    relay_pieces(query.boxed(), sender, receiver).await
}

/// Drives `query`, which sends pieces and returns the last one.
async fn relay_pieces(
    query: BoxFuture<'static, Result<TempoAnswer<Vec<u8>>, QueryError>>,
    sender: PieceSender,
    receiver: PieceReceiver,
) -> Result<TempoAnswer<Body>, QueryError> {
    let ending = async move {
        let last =
            query.await.map(|rest| BodyPiece { bytes: rest.value.into(), warnings: rest.warnings, is_last: true });
        // It takes the same channel, so that it stays behind the other pieces.
        let _ = sender.send(last).await;
    };
    let mut pieces = receive_while_running(receiver, ending.boxed());
    let first = pieces.next().await.ok_or_else(|| QueryError::new(Reason::Internal, "the query returned no result"))?;
    let BodyPiece { bytes, warnings, is_last } = first?;
    if is_last {
        return Ok(TempoAnswer { value: Body::from(bytes), warnings });
    }
    let rest = pieces.map(|piece| piece.map(|piece| piece.bytes));
    Ok(TempoAnswer { value: Body::from_stream(stream::iter([Ok(bytes)]).chain(rest)), warnings })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read_control::read_budget::ReadBudget;
    use axum::body::HttpBody;
    use model::ByteSize;

    /// Returns the answer of a query that writes `text` with little memory, and then may find an object missing.
    async fn answer(text: Vec<u8>, is_complete: bool) -> Result<TempoAnswer<Body>, QueryError> {
        let budget = ReadBudget::new(ByteSize(MAX_BUFFERED_BYTES as u64), ByteSize(u64::MAX), Arc::new(|| false));
        let traces = TraceRows::new(&[], budget.clone(), Arc::new(|| None));
        let (sender, receiver) = mpsc::channel(MAX_PENDING_PIECES);
        let mut body = StreamedBody::new(budget.charge(), traces, sender.clone(), Handle::current());
        let writing = tokio::task::spawn_blocking(move || {
            let lost = QueryError::from(objects::ObjectStorageError::NotFound { name: "blocks/a".into() });
            let written = body.write(&text).and(if is_complete { Ok(()) } else { Err(lost) });
            body.finish(written)
        });
        let query = async move {
            let rest = writing.await.expect("no panic");
            rest.map(|value| TempoAnswer { value, warnings: Vec::new() })
        };
        relay_pieces(query.boxed(), sender, receiver).await
    }

    #[tokio::test]
    async fn a_body_can_be_longer_than_the_memory_of_its_query() {
        for (length, has_length) in [(0, true), (100_000, true), (2 * MAX_BUFFERED_BYTES + 5, false)] {
            let text: Vec<u8> = (0..length).map(|at| (at % 251) as u8).collect();
            let body = answer(text.clone(), true).await.expect("an answer").value;
            assert_eq!(body.size_hint().exact().is_some(), has_length);
            assert!(axum::body::to_bytes(body, usize::MAX).await.expect("a body") == text, "{length}");
        }
    }

    #[tokio::test]
    async fn a_failure_can_be_retried_only_before_the_first_piece() {
        let early = answer(vec![0; 5], false).await.map(drop).expect_err("fails");
        assert_eq!(early.unreadable_object(), Some("blocks/a"));
        let body = answer(vec![0; MAX_BUFFERED_BYTES], false).await.expect("a beginning").value;
        assert!(axum::body::to_bytes(body, usize::MAX).await.is_err());
    }
}

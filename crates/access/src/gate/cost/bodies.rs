//! The bodies of requests and answers, and their memory.

use super::error::CostError;
use axum::body::{Body, Bytes, HttpBody};
use axum::response::Response;
use http::Uri;
use http_body::{Frame, SizeHint};
use http_body_util::BodyExt;
use model::{ByteSize, MemoryError, QueryMemory};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// A handler keeps about this many copies of its input: as it arrived, decoded, and in what it builds or forwards.
const INPUT_COPIES: u64 = 3;

/// Reads a whole body, and charges it and the URL to `memory`.
pub(super) async fn read_body(
    mut body: Body,
    uri: &Uri,
    limit: ByteSize,
    memory: &QueryMemory,
) -> Result<Bytes, CostError> {
    memory.charge(INPUT_COPIES * uri.query().map_or(0, str::len) as u64)?;
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(CostError::BodyIncomplete)?.into_data() else { continue };
        if (bytes.len() + data.len()) as u64 > limit.0 {
            return Err(CostError::BodyTooLarge { limit });
        }
        memory.charge(INPUT_COPIES * data.len() as u64)?;
        bytes.extend_from_slice(&data);
    }
    Ok(bytes.into())
}

/// Leaves the size of a finished answer charged, and nothing else. An answer that is written while it is sent keeps
/// what its handler has charged.
pub(super) fn charge_answer(response: &Response, memory: &QueryMemory) -> Result<(), MemoryError> {
    let Some(bytes) = response.body().size_hint().exact() else { return Ok(()) };
    memory.release(memory.held().saturating_sub(bytes));
    memory.charge(bytes.saturating_sub(memory.held()))
}

/// Keeps `held` until the whole answer has been written to the socket, or the client is gone.
pub(super) fn hold_until_sent(response: Response, held: impl Send + Sync + 'static) -> Response {
    response.map(|body| Body::new(HoldingBody { body, held: Arc::new(held) }))
}

struct HoldingBody {
    body: Body,
    held: Arc<dyn Send + Sync>,
}

/// The server drops a body as soon as it has taken the last piece, so each piece holds on too.
struct HoldingPiece {
    bytes: Bytes,
    _held: Arc<dyn Send + Sync>,
}

impl AsRef<[u8]> for HoldingPiece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl HttpBody for HoldingBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        frame
            .map_ok(|frame| frame.map_data(|bytes| Bytes::from_owner(HoldingPiece { bytes, _held: self.held.clone() })))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

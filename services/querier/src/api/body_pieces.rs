//! Bodies that are sent in pieces.

use crate::read_control::read_budget::ReadBudget;
use bytes::Bytes;
use futures::future::{self, BoxFuture};
use futures::stream::{self, BoxStream, StreamExt};
use std::sync::Arc;
use tokio::sync::mpsc::Receiver;
use tokio_stream::wrappers::ReceiverStream;

/// Returns the pieces that `query` sends. Reading them drives the query, and dropping them cancels it.
pub fn receive_while_running<T: Send + 'static>(
    pieces: Receiver<T>,
    query: BoxFuture<'static, ()>,
) -> BoxStream<'static, T> {
    let without_items = stream::once(query).filter_map(|()| future::ready(None));
    stream::select(ReceiverStream::new(pieces), without_items).boxed()
}

/// Keeps what a query holds charged until the piece is written to the socket.
pub fn charged_piece(bytes: Vec<u8>, budget: Option<Arc<ReadBudget>>) -> Bytes {
    Bytes::from_owner(ChargedPiece { bytes, _budget: budget })
}

struct ChargedPiece {
    bytes: Vec<u8>,
    _budget: Option<Arc<ReadBudget>>,
}

impl AsRef<[u8]> for ChargedPiece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

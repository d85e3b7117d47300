//! Reads and drops what a handler has left of a request's body, before the response is sent.
//!
//! Otherwise the connection would be closed while the client still sends. It would see a reset instead of the reason for
//! a refusal, and would send the same body again.

use axum::body::{Body, Bytes};
use http::{Request, header};
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};

const MAX_DRAINED_BYTES: usize = 256 << 20;
const MAX_DRAIN_TIME: Duration = Duration::from_secs(5);
const MAX_SILENCE: Duration = Duration::from_secs(2);

/// A body that goes back to its [`UnreadBody`] when the handler drops it.
pub struct RequestBody {
    body: Body,
    /// The client sends nothing before `100 Continue`, which hyper writes at the first read.
    awaits_continue: bool,
    unread: Option<oneshot::Sender<Body>>,
}

pub struct UnreadBody(oneshot::Receiver<Body>);

pub fn track_body(request: Request<Body>) -> (Request<RequestBody>, UnreadBody) {
    let (sender, receiver) = oneshot::channel();
    let awaits_continue = request.headers().contains_key(header::EXPECT);
    (request.map(|body| RequestBody { body, awaits_continue, unread: Some(sender) }), UnreadBody(receiver))
}

impl UnreadBody {
    /// Does nothing if there is no permit, or if a streamed response still holds the body.
    pub async fn drain(mut self, permits: &Semaphore) {
        let Ok(mut body) = self.0.try_recv() else { return };
        let Ok(_permit) = permits.try_acquire() else { return };
        let end = Instant::now() + MAX_DRAIN_TIME;
        let mut bytes = 0;
        while bytes <= MAX_DRAINED_BYTES
            && let Ok(Some(Ok(frame))) = timeout_at(end.min(Instant::now() + MAX_SILENCE), body.frame()).await
        {
            bytes += frame.data_ref().map_or(0, Bytes::len);
        }
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        self.awaits_continue = false;
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        if matches!(frame, Poll::Ready(None | Some(Err(_)))) {
            self.unread = None;
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let is_arriving = !self.awaits_continue && !self.body.is_end_stream();
        if is_arriving && let Some(unread) = self.unread.take() {
            // This fails if the response has begun.
            let _ = unread.send(std::mem::take(&mut self.body));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{StreamExt, stream};
    use std::convert::Infallible;

    #[tokio::test(start_paused = true)]
    async fn an_endless_body_is_given_up() {
        for (pause_ms, frame_bytes, permits, want_ms) in
            [(60_000, 1, 1, 2000), (300, 1, 1, 5000), (1, 1 << 20, 1, 257), (1, 1, 0, 0)]
        {
            let frames = stream::repeat(Bytes::from(vec![0; frame_bytes])).then(move |frame| async move {
                tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                Ok::<_, Infallible>(frame)
            });
            let (request, unread) = track_body(Request::new(Body::from_stream(frames)));
            drop(request);

            let start = Instant::now();
            unread.drain(&Semaphore::new(permits)).await;
            assert_eq!(start.elapsed().as_millis(), want_ms);
        }
    }
}

//! The bodies of refused requests.

use axum::body::{Body, Bytes};
use http_body_util::BodyExt;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Reads and drops the rest of a body, within these limits. If the server closed the connection while the client still
/// sends, the client would see a broken pipe instead of the response, and would send the same body again.
pub async fn drain_body(mut body: Body, max_bytes: usize, max_time: Duration) {
    let end = Instant::now() + max_time;
    let mut bytes = 0;
    while bytes <= max_bytes
        && let Ok(Some(Ok(frame))) = timeout_at(end, body.frame()).await
    {
        bytes += frame.data_ref().map_or(0, Bytes::len);
    }
}

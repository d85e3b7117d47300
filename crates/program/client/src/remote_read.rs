//! The client of Prometheus's remote read API.

use crate::http::{ApiClient, RequestError};
use anyhow::anyhow;
use bytes::{Buf, BytesMut};
use encoding::error::DecodeError;
use encoding::protobuf::{put_bytes, put_uint};
use model::{MatchOp, Matcher};
use reqwest::header::CONTENT_TYPE;
use std::ops::Range;
use std::time::Duration;
use wire::prometheus::chunked_read;

const READ_HEADERS: [(&str, &str); 3] = [
    ("Content-Type", "application/x-protobuf"),
    ("Content-Encoding", "snappy"),
    ("X-Prometheus-Remote-Read-Version", "0.1.0"),
];
/// The connection is given up after this time without data.
const MAX_SILENCE: Duration = Duration::from_secs(150);
/// Bounds a response that is not streamed, after decompression.
const MAX_WHOLE_BYTES: usize = 96 << 20;

pub struct ReadResponse {
    response: reqwest::Response,
    received: BytesMut,
    pub is_streamed: bool,
}

impl ReadResponse {
    pub async fn request(
        client: &ApiClient,
        path: &str,
        matchers: &[Matcher],
        window: &Range<i64>,
    ) -> Result<ReadResponse, RequestError> {
        let response = unless_silent(client.post(path, &READ_HEADERS, encode_read_request(matchers, window))).await??;
        let kind = response.headers().get(CONTENT_TYPE);
        let is_streamed = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/x-streamed-protobuf"));
        Ok(ReadResponse { response, received: BytesMut::new(), is_streamed })
    }

    /// Returns the message of the next frame of a streamed response.
    pub async fn next_frame(&mut self) -> Result<Option<Vec<u8>>, RequestError> {
        loop {
            let mut rest = &self.received[..];
            if let Some(message) = chunked_read::take_frame(&mut rest).map_err(decode_failure)?.map(Vec::from) {
                let consumed = self.received.len() - rest.len();
                self.received.advance(consumed);
                return Ok(Some(message));
            }
            match self.receive().await? {
                true => {}
                false if self.received.is_empty() => return Ok(None),
                false => return Err(RequestError::interrupted(anyhow!("the response ends within a frame"))),
            }
        }
    }

    /// Like `next_frame`, but a response that is not streamed is one message.
    pub async fn next_message(&mut self) -> Result<Option<Vec<u8>>, RequestError> {
        if self.is_streamed {
            return self.next_frame().await;
        }
        while self.received.len() <= MAX_WHOLE_BYTES && self.receive().await? {}
        let body = Some(std::mem::take(&mut self.received)).filter(|body| !body.is_empty());
        body.map(|body| encoding::snappy::decompress(&body, MAX_WHOLE_BYTES)).transpose().map_err(decode_failure)
    }

    /// Returns false at the end of the response.
    async fn receive(&mut self) -> Result<bool, RequestError> {
        let bytes =
            unless_silent(self.response.chunk()).await?.map_err(|error| RequestError::interrupted(error.into()))?;
        self.received.extend_from_slice(bytes.as_deref().unwrap_or_default());
        Ok(bytes.is_some())
    }
}

async fn unless_silent<T>(step: impl Future<Output = T>) -> Result<T, RequestError> {
    let silent = |_| RequestError::interrupted(anyhow!("the server sent no data for {MAX_SILENCE:?}"));
    tokio::time::timeout(MAX_SILENCE, step).await.map_err(silent)
}

/// Encodes a `prometheus.ReadRequest` with one query. It prefers streamed chunks to samples.
fn encode_read_request(matchers: &[Matcher], window: &Range<i64>) -> Vec<u8> {
    let mut query = Vec::new();
    let mut out = Vec::new();
    put_uint(&mut query, 1, window.start as u64);
    put_uint(&mut query, 2, (window.end - 1) as u64);
    for matcher in matchers {
        let kind = match matcher.op {
            MatchOp::Equal => 0,
            MatchOp::NotEqual => 1,
            MatchOp::Regex => 2,
            MatchOp::NotRegex => 3,
        };
        let mut message = Vec::new();
        put_uint(&mut message, 1, kind);
        put_bytes(&mut message, 2, matcher.name.as_bytes());
        put_bytes(&mut message, 3, matcher.value.as_bytes());
        put_bytes(&mut query, 3, &message);
    }
    put_bytes(&mut out, 1, &query);
    put_bytes(&mut out, 2, &[1, 0]);
    encoding::snappy::compress(&out)
}

pub fn decode_failure(error: DecodeError) -> RequestError {
    RequestError::permanent(anyhow::Error::from(error).context("cannot parse the response"))
}

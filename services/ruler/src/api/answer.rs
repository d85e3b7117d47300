//! Answers in JSON whose size depends on a tenant's alerts. They are written piece by piece, up to a limit.

use crate::error::RulerError;
use axum::body::Bytes;
use axum::response::IntoResponse;
use axum::response::Response;
use http::header;
use model::{ByteSize, QueryMemory};
use serde::Serialize;
use std::io;
use std::sync::Arc;

const CHARGE_STEP_BYTES: usize = 64 << 10;

pub struct JsonAnswer {
    bytes: Vec<u8>,
    limit: ByteSize,
    memory: Arc<QueryMemory>,
    charged_bytes: usize,
}

impl JsonAnswer {
    /// `total` is the memory of the process.
    pub fn new(memory: Arc<QueryMemory>, total: ByteSize) -> JsonAnswer {
        let limit = ByteSize(total.0 / 16).clamp(ByteSize::mib(16), ByteSize::mib(256));
        JsonAnswer { bytes: Vec::new(), limit, memory, charged_bytes: 0 }
    }

    /// Fails if an answer cannot have this size.
    pub fn check_size(&self, bytes: usize) -> Result<(), RulerError> {
        if bytes as u64 > self.limit.0 { Err(RulerError::AnswerTooLarge(self.limit)) } else { Ok(()) }
    }

    pub fn push_raw(&mut self, json: impl AsRef<[u8]>) -> Result<(), RulerError> {
        let length = self.bytes.len() + json.as_ref().len();
        self.check_size(length)?;
        if length > self.charged_bytes {
            let more = (length - self.charged_bytes).max(CHARGE_STEP_BYTES);
            self.memory.charge(more as u64)?;
            self.charged_bytes += more;
        }
        self.bytes.extend_from_slice(json.as_ref());
        Ok(())
    }

    pub fn push(&mut self, value: &impl Serialize) -> Result<(), RulerError> {
        serde_json::to_writer(&mut *self, value).map_err(|error| {
            io::Error::from(error).downcast().unwrap_or_else(|error| RulerError::InvalidAnswer(error.to_string()))
        })
    }

    /// Writes a comma, unless a list has just begun.
    pub fn begin_item(&mut self) -> Result<(), RulerError> {
        if self.bytes.ends_with(b"[") { Ok(()) } else { self.push_raw(",") }
    }

    /// The memory stays charged until the body is sent.
    pub fn finish(self) -> Result<Response, RulerError> {
        Ok(([(header::CONTENT_TYPE, "application/json")], Bytes::from_owner(self)).into_response())
    }
}

impl AsRef<[u8]> for JsonAnswer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl io::Write for JsonAnswer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push_raw(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::MemoryPool;

    #[test]
    fn answers_end_at_their_limit_or_at_that_of_the_pool() {
        let text = "x".repeat(1 << 20);
        for (pool_mib, fitting, words) in [(100, 15, "the limit of 16 MiB"), (5, 4, "memory.limit")] {
            let pool = MemoryPool::new(ByteSize::mib(pool_mib), ByteSize::mib(200));
            let mut answer = JsonAnswer::new(pool.new_query(), pool.total());
            (0..fitting).for_each(|_| answer.push(&text).expect("fits"));
            let error = answer.push(&text).expect_err("too large").to_string();
            assert!(error.contains(words), "{error}");
            let response = answer.finish();
            assert!(pool.held() >= ByteSize::mib(fitting));
            drop(response);
            assert_eq!(pool.held(), ByteSize(0));
        }
    }
}

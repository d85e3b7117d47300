//! Why a block cannot be read.

use encoding::cursor::CursorError;
use encoding::error::DecodeError;
use model::ByteSize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The first error of each block or endpoint. Reading continues with what the error does not affect.
pub type SourceDamage = BTreeMap<Arc<str>, TsdbError>;

#[derive(Debug, thiserror::Error)]
pub enum TsdbError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("meta.json is invalid: {0}")]
    Meta(#[from] serde_json::Error),
    #[error("the checksum of {0} is wrong")]
    Checksum(&'static str),
    #[error("{0}")]
    Invalid(&'static str),
    #[error("the format of {0} is not supported")]
    Unsupported(&'static str),
    #[error("chunks/{0:06} is missing")]
    MissingChunks(u64),
    #[error("{what} has more than {limit}")]
    TooLarge { what: &'static str, limit: ByteSize },
    #[error(transparent)]
    Chunk(#[from] DecodeError),
}

impl From<CursorError> for TsdbError {
    fn from(error: CursorError) -> TsdbError {
        TsdbError::Invalid(error.message())
    }
}

pub fn check_size(what: &'static str, bytes: u64, limit: ByteSize) -> Result<(), TsdbError> {
    if bytes <= limit.0 { Ok(()) } else { Err(TsdbError::TooLarge { what, limit }) }
}

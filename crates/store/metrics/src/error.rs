//! Errors of storing and reading metric samples.

use encoding::cursor::CursorError;
use model::{Labels, Reason};

#[derive(Debug, thiserror::Error)]
pub enum MetricStoreError {
    #[error(transparent)]
    Decode(#[from] encoding::error::DecodeError),
    #[error(transparent)]
    Block(#[from] block::BlockError),
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
    #[error("the metrics of this part are corrupt: {why}")]
    Corrupt { why: &'static str },
    #[error(
        "the metrics of this part have format version {version}; this program reads up to {newest} and must be updated"
    )]
    UnsupportedVersion { version: u8, newest: u8 },
    #[error("the batch holds logs, not metrics")]
    WrongSignal,
    #[error("cannot encode series {labels} after {before}: series must be sorted")]
    OutOfOrder { labels: Labels, before: Labels },
    #[error("cannot compress: {why}")]
    Compress { why: String },
    #[error("the encoded {what} differ from those that went in")]
    Changed { what: &'static str },
}

impl From<CursorError> for MetricStoreError {
    #[cold]
    fn from(error: CursorError) -> MetricStoreError {
        MetricStoreError::Corrupt { why: error.message() }
    }
}

impl MetricStoreError {
    /// Returns the object that the text names.
    pub fn object(&self) -> Option<&str> {
        match self {
            MetricStoreError::Block(error) => error.object(),
            _ => None,
        }
    }

    pub fn reason(&self) -> Reason {
        match self {
            MetricStoreError::Decode(error) => error.reason(),
            MetricStoreError::Block(error) => error.reason(),
            MetricStoreError::Memory(error) => error.reason(),
            MetricStoreError::WrongSignal => Reason::BadInput,
            MetricStoreError::Corrupt { .. }
            | MetricStoreError::UnsupportedVersion { .. }
            | MetricStoreError::OutOfOrder { .. }
            | MetricStoreError::Compress { .. }
            | MetricStoreError::Changed { .. } => Reason::Internal,
        }
    }
}

pub(crate) fn corrupt<T>(why: &'static str) -> Result<T, MetricStoreError> {
    Err(MetricStoreError::Corrupt { why })
}

pub(crate) fn changed<T>(what: &'static str) -> Result<T, MetricStoreError> {
    Err(MetricStoreError::Changed { what })
}

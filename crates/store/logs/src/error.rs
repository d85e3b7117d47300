//! Errors of storing and reading log rows.

use block::codecs::StoreCodecError;
use encoding::cursor::CursorError;
use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum LogStoreError {
    #[error(transparent)]
    Block(#[from] block::BlockError),
    #[error("cannot read the payload of the batch at log index {index}: {source}")]
    UnreadablePayload { index: u64, source: std::io::Error },
    #[error("the batch at log index {index} has an invalid body: {source}")]
    InvalidBody { index: u64, source: encoding::error::DecodeError },
    #[error("the batch at log index {index} has a stream whose labels are not valid: {why}")]
    InvalidLabels { index: u64, why: String },
    #[error("the batch at log index {index} does not hold log lines")]
    WrongSignal { index: u64 },
    #[error("the logs of this part are corrupt: {why}")]
    Corrupt { why: &'static str },
    #[error(
        "the logs of this part have format version {version}; this program reads up to {newest} and must be updated"
    )]
    UnsupportedVersion { version: u8, newest: u8 },
    #[error("cannot encode {what}: {why}")]
    Encode { what: &'static str, why: String },
    #[error("the encoded logs read back with other {what}")]
    ReadBackDiffers { what: &'static str },
    #[error("the query was cancelled")]
    Cancelled,
}

impl From<CursorError> for LogStoreError {
    #[cold]
    fn from(error: CursorError) -> LogStoreError {
        LogStoreError::Corrupt { why: error.message() }
    }
}

impl From<StoreCodecError> for LogStoreError {
    #[cold]
    fn from(error: StoreCodecError) -> LogStoreError {
        match error {
            StoreCodecError::Corrupt { why } => LogStoreError::Corrupt { why },
            StoreCodecError::Encode { what, why } => LogStoreError::Encode { what, why },
        }
    }
}

impl LogStoreError {
    /// Returns the object that the text names.
    pub fn object(&self) -> Option<&str> {
        match self {
            LogStoreError::Block(error) => error.object(),
            _ => None,
        }
    }

    pub fn reason(&self) -> Reason {
        match self {
            LogStoreError::Block(error) => error.reason(),
            LogStoreError::InvalidBody { .. }
            | LogStoreError::InvalidLabels { .. }
            | LogStoreError::WrongSignal { .. } => Reason::BadInput,
            LogStoreError::Cancelled => Reason::Timeout,
            _ => Reason::Internal,
        }
    }

    pub(crate) fn label_sets_too_large() -> LogStoreError {
        LogStoreError::Encode { what: "the label sets of a part", why: "they have more than 4 GiB".to_owned() }
    }

    pub(crate) fn corrupt(why: &'static str) -> LogStoreError {
        LogStoreError::Corrupt { why }
    }
}

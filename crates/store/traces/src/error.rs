//! Errors of storing and reading spans.

use block::codecs::StoreCodecError;
use encoding::cursor::CursorError;
use model::Reason;
use spans::SpanColumnError;

#[derive(Debug, thiserror::Error)]
pub enum TraceStoreError {
    #[error(transparent)]
    Block(#[from] block::BlockError),
    /// A column failed for a reason outside of this crate.
    #[error(transparent)]
    Column(SpanColumnError),
    #[error("cannot read the payload of the batch at log index {index}: {source}")]
    UnreadablePayload { index: u64, source: std::io::Error },
    #[error("the batch at log index {index} has an invalid body: {source}")]
    InvalidBody { index: u64, source: encoding::error::DecodeError },
    #[error("the batch at log index {index} does not hold spans")]
    WrongSignal { index: u64 },
    #[error("the spans of this part are corrupt: {why}")]
    Corrupt { why: &'static str },
    #[error(
        "the spans of this part have format version {version}; this program reads up to {newest} and must be updated"
    )]
    UnsupportedVersion { version: u8, newest: u8 },
    #[error("cannot encode {what}: {why}")]
    Encode { what: &'static str, why: String },
    #[error("encoded spans do not read back as they were (first difference in {content})")]
    ReadBackDiffers { content: String },
}

impl From<CursorError> for TraceStoreError {
    #[cold]
    fn from(error: CursorError) -> TraceStoreError {
        TraceStoreError::Corrupt { why: error.message() }
    }
}

impl From<StoreCodecError> for TraceStoreError {
    #[cold]
    fn from(error: StoreCodecError) -> TraceStoreError {
        match error {
            StoreCodecError::Corrupt { why } => TraceStoreError::Corrupt { why },
            StoreCodecError::Encode { what, why } => TraceStoreError::Encode { what, why },
        }
    }
}

impl From<SpanColumnError> for TraceStoreError {
    #[cold]
    fn from(error: SpanColumnError) -> TraceStoreError {
        error.0.downcast().map_or_else(|other| TraceStoreError::Column(SpanColumnError(other)), |own| *own)
    }
}

impl From<TraceStoreError> for SpanColumnError {
    #[cold]
    fn from(error: TraceStoreError) -> SpanColumnError {
        match error {
            TraceStoreError::Column(foreign) => foreign,
            own => SpanColumnError(Box::new(own)),
        }
    }
}

impl TraceStoreError {
    /// Returns the object that the text names.
    pub fn object(&self) -> Option<&str> {
        match self {
            TraceStoreError::Block(error) => error.object(),
            _ => None,
        }
    }

    pub fn reason(&self) -> Reason {
        match self {
            TraceStoreError::Block(error) => error.reason(),
            TraceStoreError::InvalidBody { .. } | TraceStoreError::WrongSignal { .. } => Reason::BadInput,
            _ => Reason::Internal,
        }
    }

    pub(crate) fn corrupt(why: &'static str) -> TraceStoreError {
        TraceStoreError::Corrupt { why }
    }

    pub(crate) fn differs_in(content: impl Into<String>) -> TraceStoreError {
        TraceStoreError::ReadBackDiffers { content: content.into() }
    }
}

/// Reports stored bytes as corrupt unless a condition holds.
pub(crate) fn require(holds: bool, otherwise: &'static str) -> Result<(), TraceStoreError> {
    if holds { Ok(()) } else { Err(TraceStoreError::corrupt(otherwise)) }
}

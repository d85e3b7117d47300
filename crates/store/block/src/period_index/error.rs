//! The errors of writing and reading period indexes.

use crate::codecs::StoreCodecError;
use encoding::cursor::CursorError;
use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum PeriodIndexError {
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error("cannot read or write a period index: {0}")]
    Io(#[from] std::io::Error),
    #[error("invalid period index: {0}")]
    Invalid(#[from] StoreCodecError),
}

impl From<CursorError> for PeriodIndexError {
    #[cold]
    fn from(error: CursorError) -> PeriodIndexError {
        StoreCodecError::from(error).into()
    }
}

impl PeriodIndexError {
    pub fn reason(&self) -> Reason {
        match self {
            PeriodIndexError::Store(error) => error.reason(),
            PeriodIndexError::Io(_) => Reason::Unavailable,
            PeriodIndexError::Invalid(_) => Reason::Internal,
        }
    }
}

#[inline]
pub fn require(holds: bool, why: &'static str) -> Result<(), PeriodIndexError> {
    if holds { Ok(()) } else { Err(StoreCodecError::corrupt(why).into()) }
}

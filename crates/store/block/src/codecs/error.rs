//! The errors of encoding and decoding. Each format turns them into errors of its own.

use encoding::cursor::CursorError;

#[derive(Debug, thiserror::Error)]
pub enum StoreCodecError {
    #[error("{why}")]
    Corrupt { why: &'static str },
    #[error("cannot encode {what}: {why}")]
    Encode { what: &'static str, why: String },
}

impl From<CursorError> for StoreCodecError {
    #[cold]
    fn from(error: CursorError) -> StoreCodecError {
        StoreCodecError::Corrupt { why: error.message() }
    }
}

impl StoreCodecError {
    pub(crate) fn corrupt(why: &'static str) -> StoreCodecError {
        StoreCodecError::Corrupt { why }
    }
}

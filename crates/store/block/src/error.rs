//! The errors of reading segments and blocks.

use model::Reason;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum BlockError {
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error("{name} cannot be copied to {}: {why}", folder.display())]
    Copy { name: String, folder: PathBuf, why: String },
    #[error("segment {name} is corrupt: {why}")]
    Corrupt { name: String, why: &'static str },
    #[error("segment {name} has container version {version}, this program reads up to {newest}: update this program")]
    Newer { name: String, version: u16, newest: u16 },
    #[error("section {kind} has no bytes {start}..{end}, its length is {len}")]
    Range { kind: u8, start: u64, end: u64, len: u64 },
    #[error("section {kind} has a frame whose checksum is wrong")]
    BrokenFrame { kind: u8 },
}

impl BlockError {
    /// Returns the object that the text names.
    pub fn object(&self) -> Option<&str> {
        match self {
            BlockError::Store(error) => error.object(),
            BlockError::Copy { name, .. } | BlockError::Corrupt { name, .. } | BlockError::Newer { name, .. } => {
                Some(name)
            }
            BlockError::Range { .. } | BlockError::BrokenFrame { .. } => None,
        }
    }

    pub fn reason(&self) -> Reason {
        match self {
            BlockError::Store(error) => error.reason(),
            BlockError::Copy { .. } => Reason::Unavailable,
            _ => Reason::Internal,
        }
    }
}

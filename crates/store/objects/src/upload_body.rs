//! The bytes of an object that is written, which need not be in one piece of memory.

use crate::error::ObjectStorageError;
use crate::file::read_at;
use bytes::Bytes;
use object_store::PutPayload;
use std::fs::File;
use std::ops::Range;
use std::sync::Arc;

pub enum UploadBody {
    /// Consecutive pieces.
    Pieces(Vec<Bytes>),
    /// A file of this length, which is read part by part.
    File(Arc<File>, usize),
}

impl UploadBody {
    pub fn size_bytes(&self) -> usize {
        match self {
            UploadBody::Pieces(pieces) => pieces.iter().map(Bytes::len).sum(),
            UploadBody::File(_, len) => *len,
        }
    }

    /// Returns a range, or as much of it as there is. `name` is that of the object.
    pub(crate) async fn read(&self, name: &str, range: Range<usize>) -> Result<PutPayload, ObjectStorageError> {
        match self {
            UploadBody::Pieces(pieces) => Ok(slice_pieces(pieces, range)),
            UploadBody::File(file, len) => {
                let file = file.clone();
                let range = range.start as u64..range.end.min(*len) as u64;
                let read = tokio::task::spawn_blocking(move || read_at(&file, range)).await;
                let data = read.unwrap_or_else(|error| Err(error.into()));
                data.map(PutPayload::from).map_err(|error| ObjectStorageError::Failed {
                    operation: "read the temporary file of",
                    name: name.to_owned(),
                    why: error.to_string(),
                })
            }
        }
    }
}

fn slice_pieces(pieces: &[Bytes], range: Range<usize>) -> PutPayload {
    let mut slices = Vec::new();
    let mut offset = 0;
    for piece in pieces {
        let within = |position: usize| position.saturating_sub(offset).min(piece.len());
        slices.push(piece.slice(within(range.start)..within(range.end)));
        offset += piece.len();
    }
    slices.into_iter().filter(|slice| !slice.is_empty()).collect()
}

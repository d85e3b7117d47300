//! Reads log files in chunks, plain or compressed, and identifies them by their first bytes.

use model::labels::batch_id;
use serde::{Deserialize, Serialize};
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use wire::lines::{FILE_WINDOW_LOG, InputCompression, StreamInflater};

/// Number of bytes at the start of a file that identify it.
pub const HEAD_BYTES: usize = 1024;
pub const CHUNK_BYTES: usize = 64 << 10;

/// Identifies a file after it was renamed or copied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileIdentity {
    pub device: u64,
    pub inode: u64,
    /// Number of bytes at the start that were hashed, and their hash.
    pub head_len: usize,
    pub head_hash: String,
}

/// Reads the decompressed text of a file.
pub struct LogFile {
    file: File,
    /// Of the next chunk, if the descriptor is shared.
    offset: Option<u64>,
    inflater: StreamInflater,
    /// The last chunk of the file, and the range of it that is not decompressed yet.
    chunk: Vec<u8>,
    pending: Range<usize>,
    has_more: bool,
}

impl LogFile {
    pub fn new(file: File) -> io::Result<LogFile> {
        let inflater = StreamInflater::new(InputCompression::Detect, FILE_WINDOW_LOG).map_err(io::Error::other)?;
        Ok(LogFile { file, offset: None, inflater, chunk: vec![0; CHUNK_BYTES], pending: 0..0, has_more: false })
    }

    /// Reads from the start, and does not disturb other readers of the descriptor.
    pub(crate) fn from_shared(file: &File) -> io::Result<LogFile> {
        Ok(LogFile { offset: Some(0), ..LogFile::new(file.try_clone()?)? })
    }

    /// Returns the next text, at most 64 KiB; empty at the end.
    pub fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        while text.is_empty() {
            if !self.has_more {
                let count = match &mut self.offset {
                    Some(offset) => {
                        self.file.read_at(&mut self.chunk, *offset).inspect(|count| *offset += *count as u64)?
                    }
                    None => self.file.read(&mut self.chunk)?,
                };
                self.pending = 0..count;
                if self.pending.is_empty() {
                    self.inflater.finish(&mut text).map_err(io::Error::other)?;
                    break;
                }
            }
            let mut data = &self.chunk[self.pending.clone()];
            self.has_more = self.inflater.inflate(&mut data, &mut text).map_err(io::Error::other)?;
            self.pending.start = self.pending.end - data.len();
        }
        Ok(text)
    }
}

impl FileIdentity {
    pub fn new(about: &Metadata, head: &[u8]) -> FileIdentity {
        FileIdentity { device: about.dev(), inode: about.ino(), head_len: head.len(), head_hash: content_hash(head) }
    }

    /// Returns whether the file begins with the same bytes as `head`.
    pub fn is_start_of(&self, head: &[u8]) -> bool {
        head.get(..self.head_len).is_some_and(|head| content_hash(head) == self.head_hash)
    }
}

fn content_hash(bytes: &[u8]) -> String {
    format!("{:032x}", batch_id("", bytes).0)
}

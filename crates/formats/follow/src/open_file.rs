//! Opens a file, plain or compressed, and takes the samples by which its text is compared.

use crate::log_file::{HEAD_BYTES, LogFile};
use model::labels::batch_id;
use rustix::fs::OFlags;
use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use wire::lines::is_compressed;

/// The number of bytes at the end of a file that tell it from another with the same start.
pub const TAIL_BYTES: usize = 512;
/// At most this much of a compressed file is decompressed to compare it.
pub const MAX_COMPARED_BYTES: u64 = 16 << 20;

/// Why a log cannot be read now. The texts do not name the log.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    #[error("it is not a regular file")]
    NotAFile,
    #[error("it is compressed and cannot grow")]
    Compressed,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A file as it was when it was opened.
pub struct OpenFile {
    pub path: PathBuf,
    /// `None` if it was closed to save descriptors.
    pub handle: Option<File>,
    pub about: Metadata,
    /// The first bytes of the text.
    pub head: Vec<u8>,
    /// The bytes before `length`.
    pub tail: Vec<u8>,
    pub length: u64,
    /// Whether the text goes on after `length`, in a compressed file that is large or damaged.
    pub has_more: bool,
    /// Only of a compressed file: see [`hash_end`].
    pub compressed_hash: Option<u64>,
}

impl OpenFile {
    pub fn open(path: &Path) -> Result<OpenFile, FollowError> {
        // Opening a device can have effects.
        if !std::fs::metadata(path)?.is_file() {
            return Err(FollowError::NotAFile);
        }
        Ok(OpenFile::inspect(path, open_handle(path)?)?)
    }

    pub fn inspect(path: &Path, handle: File) -> io::Result<OpenFile> {
        let about = handle.metadata()?;
        let length = about.len();
        let head = read_range(&handle, 0..length.min(HEAD_BYTES as u64))?;
        let tail = read_range(&handle, tail_range(length))?;
        let compressed_hash = is_compressed(&head).then(|| hash_bytes(&tail));

        let path = path.to_owned();
        let mut file = OpenFile { path, handle: None, about, head, tail, length, has_more: false, compressed_hash };
        if file.is_compressed() {
            file.sample_text(LogFile::from_shared(&handle)?);
        }
        file.handle = Some(handle);
        Ok(file)
    }

    pub fn is_compressed(&self) -> bool {
        self.compressed_hash.is_some()
    }

    pub fn modified(&self) -> i64 {
        modified_nanos(&self.about)
    }

    /// Returns a small range of the text, or less if the text ends before.
    pub fn text_at(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        match &self.handle {
            _ if range == tail_range(self.length) => Ok(self.tail.clone()),
            Some(handle) => read_text(handle, self.is_compressed(), range),
            None => read_text(&open_handle(&self.path)?, self.is_compressed(), range),
        }
    }

    /// A writer without `O_APPEND` continues at its old offset after a truncation, which leaves a hole.
    pub fn first_data_offset(&self) -> u64 {
        let handle = self.handle.as_ref().filter(|_| !self.is_compressed() && self.head.first() == Some(&0));
        handle.and_then(|handle| rustix::fs::seek(handle, rustix::fs::SeekFrom::Data(0)).ok()).unwrap_or(0)
    }

    fn sample_text(&mut self, mut log: LogFile) {
        self.head.clear();
        self.tail.clear();
        self.length = 0;
        self.has_more = true;
        while self.has_more && self.length < MAX_COMPARED_BYTES {
            let Ok(chunk) = log.read() else { return };
            self.head.extend_from_slice(&chunk[..chunk.len().min(HEAD_BYTES - self.head.len())]);
            self.tail.extend_from_slice(&chunk[chunk.len().saturating_sub(TAIL_BYTES)..]);
            self.tail.drain(..self.tail.len().saturating_sub(TAIL_BYTES));
            self.length += chunk.len() as u64;
            self.has_more = !chunk.is_empty();
        }
    }
}

/// Does not wait for the writer of a named pipe.
pub fn open_handle(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(OFlags::NONBLOCK.bits() as i32).open(path)
}

pub fn is_not_found(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// Identifies a compressed file without decompressing it. Its last bytes have a checksum.
pub fn hash_end(file: &File, about: &Metadata) -> io::Result<u64> {
    Ok(hash_bytes(&read_range(file, tail_range(about.len()))?))
}

pub fn hash_bytes(bytes: &[u8]) -> u64 {
    batch_id("", bytes).0 as u64
}

/// Reads a small range of the text, or less if the text ends before.
pub fn read_text(file: &File, is_compressed: bool, range: Range<u64>) -> io::Result<Vec<u8>> {
    if !is_compressed {
        return read_range(file, range);
    }
    let mut log = LogFile::from_shared(file)?;
    let mut text = Vec::new();
    let mut offset = 0;
    while offset < range.end {
        let chunk = log.read()?;
        if chunk.is_empty() {
            break;
        }
        let index = |place: u64| place.saturating_sub(offset).min(chunk.len() as u64) as usize;
        text.extend_from_slice(&chunk[index(range.start)..index(range.end)]);
        offset += chunk.len() as u64;
    }
    Ok(text)
}

/// Reads a small range, or less if the file ends before.
pub fn read_range(file: &File, range: Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; (range.end - range.start) as usize];
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read_at(&mut bytes[filled..], range.start + filled as u64)? {
            0 => break,
            count => filled += count,
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}

pub fn tail_range(length: u64) -> Range<u64> {
    length.saturating_sub(TAIL_BYTES as u64)..length
}

pub fn modified_nanos(about: &Metadata) -> i64 {
    about.mtime().saturating_mul(1_000_000_000).saturating_add(about.mtime_nsec())
}

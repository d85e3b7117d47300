//! One open file of a log, plain or compressed.

use crate::log_file::{HEAD_BYTES, LogFile};
use rustix::fs::OFlags;
use std::fs::{File, Metadata};
use std::io::{self, Seek};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use wire::lines::is_compressed;

/// The number of bytes at the end of a file that tell it from another with the same start.
pub const TAIL_BYTES: usize = 512;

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
    pub(crate) path: PathBuf,
    pub(crate) file: File,
    pub(crate) about: Metadata,
    /// The first bytes of the text.
    pub(crate) head: Vec<u8>,
    /// The last bytes of a plain file, or of the head of a compressed one.
    pub(crate) tail: Vec<u8>,
    pub(crate) is_compressed: bool,
}

impl OpenFile {
    /// Opens the file that a program writes to.
    pub(crate) fn open_live(path: &Path) -> Result<OpenFile, FollowError> {
        let file = OpenFile::open_raw(path)?;
        if file.is_compressed { Err(FollowError::Compressed) } else { Ok(file) }
    }

    pub(crate) fn open_rotated(path: &Path) -> Result<OpenFile, FollowError> {
        Ok(OpenFile::open_raw(path)?.with_text_head()?)
    }

    /// Replaces the first bytes of a compressed file by those of its text.
    pub(crate) fn with_text_head(mut self) -> io::Result<OpenFile> {
        if self.is_compressed {
            self.head = self.text_at(0..HEAD_BYTES as u64)?;
            self.tail = self.head[self.head.len().saturating_sub(TAIL_BYTES)..].to_vec();
        }
        Ok(self)
    }

    fn open_raw(path: &Path) -> Result<OpenFile, FollowError> {
        // Opening a device can have effects, and opening a named pipe waits for a writer.
        if !std::fs::metadata(path)?.is_file() {
            return Err(FollowError::NotAFile);
        }
        let file = File::options().read(true).custom_flags(OFlags::NONBLOCK.bits() as i32).open(path)?;
        Ok(OpenFile::inspect(path, file)?)
    }

    pub(crate) fn inspect(path: &Path, file: File) -> io::Result<OpenFile> {
        let about = file.metadata()?;
        let head = read_range(&file, 0..about.len().min(HEAD_BYTES as u64))?;
        let tail = read_range(&file, tail_range(about.len()))?;
        Ok(OpenFile { path: path.to_owned(), is_compressed: is_compressed(&head), file, about, head, tail })
    }

    pub(crate) fn try_clone(&self) -> io::Result<OpenFile> {
        Ok(OpenFile {
            path: self.path.clone(),
            file: self.file.try_clone()?,
            about: self.about.clone(),
            head: self.head.clone(),
            tail: self.tail.clone(),
            is_compressed: self.is_compressed,
        })
    }

    /// Returns a small range of the text, or less if the text ends before.
    pub(crate) fn text_at(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        if !self.is_compressed {
            return read_range(&self.file, range);
        }
        let mut log = decompress(&self.file)?;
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
}

/// Reads a file from its start.
pub fn decompress(file: &File) -> io::Result<LogFile> {
    let mut file = file.try_clone()?;
    file.rewind()?;
    LogFile::new(file)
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

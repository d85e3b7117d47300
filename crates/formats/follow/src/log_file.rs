//! Reads log files in chunks, plain or compressed, and identifies them by their first bytes.

use model::labels::batch_id;
use serde::{Deserialize, Serialize};
use std::fs::{File, Metadata};
use std::io::{Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use wire::lines::{FILE_WINDOW_LOG, InputCompression, StreamInflater, is_compressed};

/// Number of bytes at the start of a file that identify it.
pub const HEAD_BYTES: usize = 1024;
const CHUNK_BYTES: usize = 64 << 10;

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
    inflater: StreamInflater,
    /// The last chunk of the file, and the range of it that is not decompressed yet.
    chunk: Vec<u8>,
    pending: Range<usize>,
    has_more: bool,
    /// Text that was decompressed and not returned yet.
    buffered_text: Vec<u8>,
}

impl LogFile {
    pub fn new(file: File) -> anyhow::Result<LogFile> {
        let inflater = StreamInflater::new(InputCompression::Detect, FILE_WINDOW_LOG)?;
        Ok(LogFile {
            file,
            inflater,
            chunk: vec![0; CHUNK_BYTES],
            pending: 0..0,
            has_more: false,
            buffered_text: Vec::new(),
        })
    }

    /// Opens a file at a position of its text. Also returns the first bytes of the text. Returns `None` if the text is
    /// shorter.
    pub fn open_at(path: &Path, place: u64) -> anyhow::Result<Option<(LogFile, Vec<u8>)>> {
        let mut file = File::open(path)?;
        let mut head = read_head(&mut file, u64::MAX)?;
        if !is_compressed(&head) {
            let is_there = file.metadata()?.len() >= place;
            file.seek(SeekFrom::Start(place))?;
            let inflater = StreamInflater::new(InputCompression::None, FILE_WINDOW_LOG)?;
            return Ok(is_there.then_some((LogFile { inflater, ..LogFile::new(file)? }, head)));
        }
        file.seek(SeekFrom::Start(0))?;
        head.clear();
        let mut log = LogFile::new(file)?;
        let mut read = 0;
        while read < place || head.is_empty() {
            let text = log.read()?;
            if text.is_empty() {
                return Ok((read == place).then_some((log, head)));
            }
            head.extend_from_slice(&text[..text.len().min(HEAD_BYTES - head.len())]);
            let behind = (read + text.len() as u64).saturating_sub(place).min(text.len() as u64) as usize;
            read += (text.len() - behind) as u64;
            log.buffered_text = text[text.len() - behind..].to_vec();
        }
        Ok(Some((log, head)))
    }

    /// Returns the next text, at most 64 KiB; empty at the end.
    pub fn read(&mut self) -> anyhow::Result<Vec<u8>> {
        let mut text = std::mem::take(&mut self.buffered_text);
        while text.is_empty() {
            if !self.has_more {
                self.pending = 0..self.file.read(&mut self.chunk)?;
                if self.pending.is_empty() {
                    self.inflater.finish(&mut text)?;
                    break;
                }
            }
            let mut data = &self.chunk[self.pending.clone()];
            self.has_more = self.inflater.inflate(&mut data, &mut text)?;
            self.pending.start = self.pending.end - data.len();
        }
        Ok(text)
    }
}

/// Reads the first bytes of a file, at most up to `place`.
pub fn read_head(file: &mut File, place: u64) -> std::io::Result<Vec<u8>> {
    let mut head = Vec::new();
    file.seek(SeekFrom::Start(0))?;
    file.take(place.min(HEAD_BYTES as u64)).read_to_end(&mut head)?;
    Ok(head)
}

/// Returns the identity of a file, based on its content before `place`.
pub fn identify(file: &mut File, place: u64) -> std::io::Result<FileIdentity> {
    Ok(FileIdentity::new(&file.metadata()?, &read_head(file, place)?))
}

impl FileIdentity {
    pub fn new(about: &Metadata, head: &[u8]) -> FileIdentity {
        FileIdentity { device: about.dev(), inode: about.ino(), head_len: head.len(), head_hash: content_hash(head) }
    }

    /// Returns whether the path is the same file on disk.
    pub fn is_file(&self, path: &Path) -> bool {
        std::fs::metadata(path).is_ok_and(|about| (about.dev(), about.ino()) == (self.device, self.inode))
    }

    /// Opens the text after `place` if the file starts with the same bytes and is long enough. The file may have been
    /// compressed since.
    pub fn open_rest(&self, path: &Path, place: u64) -> Option<(LogFile, Vec<u8>)> {
        let opened = LogFile::open_at(path, place).ok().flatten();
        opened.filter(|(_, head)| self.is_start_of(head))
    }

    /// Returns whether the file begins with the same bytes as `head`.
    pub fn is_start_of(&self, head: &[u8]) -> bool {
        head.get(..self.head_len).is_some_and(|head| content_hash(head) == self.head_hash)
    }
}

fn content_hash(bytes: &[u8]) -> String {
    format!("{:032x}", batch_id("", bytes).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rest(log: &mut LogFile) -> String {
        let mut text = Vec::new();
        while let Some(more) = log.read().ok().filter(|more| !more.is_empty()) {
            text.extend(more);
        }
        String::from_utf8(text).expect("text")
    }

    #[test]
    fn renamed_and_compressed_files_are_identified() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        let text: String = (0..50_000).map(|number| format!("line {number}\n")).collect();
        let place = text.find("line 30000").expect("is there") as u64;
        std::fs::write(path("log"), &text).expect("writes");
        let known = identify(&mut File::open(path("log")).expect("opens"), place).expect("reads");
        std::fs::write(path("gz"), wire::gzip::compress(text.as_bytes())).expect("writes");
        std::fs::write(path("other"), format!("x{text}")).expect("writes");
        std::fs::write(path("short"), &text[..1000]).expect("writes");
        assert_eq!(["log", "gz"].map(|name| known.is_file(&path(name))), [true, false]);
        for name in ["log", "gz"] {
            let (mut log, head) = known.open_rest(&path(name), place).expect(name);
            assert_eq!((head.len(), rest(&mut log)), (HEAD_BYTES, text[place as usize..].to_owned()), "{name}");
        }
        for name in ["other", "short", "none"] {
            assert!(known.open_rest(&path(name), place).is_none(), "{name}");
        }
        let (mut log, _) = LogFile::open_at(&path("gz"), 0).expect("opens").expect("is there");
        assert_eq!(rest(&mut log), text);
    }
}

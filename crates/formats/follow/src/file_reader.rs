//! Reads the first file of a queue in chunks.

use crate::file_queue::{FileState, QueuedFile};
use crate::log_file::{CHUNK_BYTES, LogFile};
use crate::open_file::decompress;
use std::io;
use std::os::unix::fs::FileExt;

#[derive(Default)]
pub struct FileReader {
    /// For a compressed file: its text, and how much of it was taken.
    inflation: Option<Box<(LogFile, u64)>>,
}

impl FileReader {
    /// Puts the next text at the start of `buffer` and returns its length, which may be 0. Returns `None` at the known
    /// end, or if the file turns out to be truncated.
    pub fn read(&mut self, queued: &mut QueuedFile, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        let FileState::Open(file) = &queued.state else { return Ok(None) };
        let mark = &mut queued.mark;
        if queued.is_compressed {
            let (log, taken) = match &mut self.inflation {
                Some(inflation) => &mut **inflation,
                none => &mut **none.insert(Box::new((decompress(file)?, 0))),
            };
            *buffer = log.read()?;
            let chunk_bytes = buffer.len() as u64;
            buffer.drain(..mark.offset.saturating_sub(*taken).min(chunk_bytes) as usize);
            *taken += chunk_bytes;
            mark.advance_over(buffer);
            return Ok((chunk_bytes > 0).then_some(buffer.len()));
        }
        let wanted = mark.unread_bytes().min(CHUNK_BYTES as u64) as usize;
        if wanted == 0 {
            return Ok(None);
        }
        buffer.resize(buffer.len().max(wanted), 0);
        let count = file.read_at(&mut buffer[..wanted], mark.offset)?;
        // Only a check after the read shows that the bytes are not of a later text.
        if count == 0 || !mark.is_intact(file)? {
            queued.state = FileState::Truncated;
            return Ok(None);
        }
        mark.offset += count as u64;
        Ok(Some(count))
    }
}

//! Reads the current file of a log in chunks.

use crate::log_file::{CHUNK_BYTES, LogFile};
use crate::tracked_file::TrackedFile;
use std::io;
use std::os::unix::fs::FileExt;

#[derive(Default)]
pub struct FileReader {
    /// For a compressed file: its text, and how much of it was taken.
    inflation: Option<Box<(LogFile, u64)>>,
}

impl FileReader {
    /// Puts the next text at the start of `buffer` and returns its length, which may be 0. Returns `None` if the file
    /// is closed, or turns out to be truncated.
    pub fn read(&mut self, tracked: &mut TrackedFile, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        let Some(file) = &tracked.handle else { return Ok(None) };
        let mark = &mut tracked.mark;
        if tracked.state.compressed_hash.is_some() {
            let (log, taken) = match &mut self.inflation {
                Some(inflation) => &mut **inflation,
                none => &mut **none.insert(Box::new((LogFile::from_shared(file)?, 0))),
            };
            *buffer = log.read()?;
            let chunk_bytes = buffer.len() as u64;
            buffer.drain(..mark.offset.saturating_sub(*taken).min(chunk_bytes) as usize);
            *taken += chunk_bytes;
            mark.advance_over(buffer);
            if chunk_bytes == 0 {
                tracked.state.has_more = false;
                mark.offset = mark.offset.max(mark.length);
            }
            return Ok(Some(buffer.len()));
        }
        let wanted = mark.unread_bytes().min(CHUNK_BYTES as u64) as usize;
        buffer.resize(buffer.len().max(wanted), 0);
        let count = file.read_at(&mut buffer[..wanted], mark.offset)?;
        // Only a check after the read shows that the bytes are not of a later text.
        if count == 0 || !mark.is_intact(file)? {
            return Ok(None);
        }
        mark.offset += count as u64;
        Ok(Some(count))
    }
}

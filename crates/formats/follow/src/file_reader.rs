//! Reads the current file of a log in chunks.

use crate::log_file::{CHUNK_BYTES, LogFile};
use crate::tracked_file::TrackedFile;
use rustix::fs::SeekFrom;
use rustix::io::Errno;
use std::io;
use std::os::unix::fs::FileExt;

#[derive(Default)]
pub struct FileReader {
    /// For a compressed file: its text, and how much of it was taken.
    inflation: Option<Box<(LogFile, u64)>>,
    /// Whether the last text was all zeros.
    is_in_zeros: bool,
}

impl FileReader {
    /// Moves past the hole of a sparse file, if the last text was in one. `lastlog` can have a terabyte of holes.
    pub fn skip_hole(&self, tracked: &mut TrackedFile) {
        let Some(file) = tracked.handle.as_ref().filter(|_| self.is_in_zeros) else { return };
        let mark = &mut tracked.mark;
        let data_offset = match rustix::fs::seek(file, SeekFrom::Data(mark.offset)) {
            Ok(offset) => offset,
            Err(Errno::NXIO) => mark.length,
            Err(_) => return,
        };
        // The last byte is left for the next read, which notices a truncation. An even step keeps UTF-16 aligned.
        mark.offset += data_offset.min(mark.length.saturating_sub(1)).saturating_sub(mark.offset) & !1;
    }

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
        self.is_in_zeros = buffer[..count].iter().all(|byte| *byte == 0);
        Ok(Some(count))
    }
}

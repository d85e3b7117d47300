//! Reads the files of a block in small pieces.

use crate::error::{TsdbError, check_size};
use encoding::cursor::{ByteCursor, CursorError};
use model::ByteSize;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// About the chunks of one series and day. A longer block is read once for each day, so more would be wasted.
const READ_AHEAD_BYTES: u64 = 16 << 10;
const MAX_VARINT_BYTES: u64 = 10;
/// Bounds a symbol, the entry of a series, and a chunk.
const MAX_RECORD_BYTES: ByteSize = ByteSize::mib(8);
pub const CHECKSUM_BYTES: u64 = 4;

pub struct BlockFile {
    file: File,
    pub(crate) len: u64,
}

impl BlockFile {
    pub fn new(file: File) -> Result<BlockFile, TsdbError> {
        Ok(BlockFile { len: file.metadata()?.len(), file })
    }

    pub(crate) fn read(&self, range: Range<u64>) -> Result<Vec<u8>, TsdbError> {
        if range.start > range.end || range.end > self.len {
            return Err(TsdbError::Invalid("a file ends too early"));
        }
        let mut data = vec![0; (range.end - range.start) as usize];
        self.file.read_exact_at(&mut data, range.start)?;
        Ok(data)
    }
}

/// For reads that mostly follow each other.
pub struct BufferedFile<'a> {
    source: &'a BlockFile,
    buffer: Vec<u8>,
    buffer_start: u64,
}

impl<'a> BufferedFile<'a> {
    pub fn new(source: &'a BlockFile) -> BufferedFile<'a> {
        BufferedFile { source, buffer: Vec::new(), buffer_start: 0 }
    }

    pub fn read(&mut self, range: Range<u64>) -> Result<&[u8], TsdbError> {
        if range.start < self.buffer_start || range.end > self.buffer_start + self.buffer.len() as u64 {
            let ahead = range.start.saturating_add(READ_AHEAD_BYTES).min(self.source.len);
            self.buffer = self.source.read(range.start..range.end.max(ahead))?;
            self.buffer_start = range.start;
        }
        Ok(&self.buffer[(range.start - self.buffer_start) as usize..(range.end - self.buffer_start) as usize])
    }

    /// Reads the length at `offset`, and returns the range of that many bytes after it.
    pub fn locate_record(&mut self, offset: u64, what: &'static str) -> Result<Range<u64>, TsdbError> {
        let end = offset + MAX_VARINT_BYTES.min(self.source.len.saturating_sub(offset));
        let mut cursor = ByteCursor::new(self.read(offset..end)?);
        let len = cursor.read_varint()?;
        check_size(what, len, MAX_RECORD_BYTES)?;
        let start = end - cursor.len() as u64;
        Ok(start..start + len)
    }
}

/// Checks the CRC32C at the end of `data`, and returns the bytes before it.
pub fn strip_checksum<'d>(data: &'d [u8], what: &'static str) -> Result<&'d [u8], TsdbError> {
    let (content, stored) = data.split_last_chunk::<4>().ok_or(CursorError::Truncated)?;
    compare_checksum(crc32c::crc32c(content), stored, what)?;
    Ok(content)
}

#[allow(unexpected_cfgs)] // cargo-fuzz sets `fuzzing`
pub fn compare_checksum(computed: u32, stored: &[u8], what: &'static str) -> Result<(), TsdbError> {
    if cfg!(fuzzing) || stored == computed.to_be_bytes() { Ok(()) } else { Err(TsdbError::Checksum(what)) }
}

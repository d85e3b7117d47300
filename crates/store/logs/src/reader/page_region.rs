//! A page up to version 5: a directory, then a frame of each column.

use super::LogPartState;
use super::group_layout::ChannelLayout;
use crate::error::LogStoreError;
use crate::index::DATA_SECTION;
use block::codecs::frame;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use std::ops::Range;

/// Page directories are rarely longer than this.
const DIRECTORY_READ_BYTES: u64 = 2048;

/// A page of lines that is read completely or in parts.
#[derive(Clone)]
pub struct PageRegion<'a> {
    inner: &'a LogPartState,
    range: Range<u64>,
    /// The beginning of the page, or all of it.
    bytes: Bytes,
}

/// The lengths of the frames of a page.
struct PageDirectory<'d> {
    lengths: ByteCursor<'d>,
    /// Where the frames are whose lengths are not read yet.
    rest: Range<u64>,
}

impl PageDirectory<'_> {
    /// Returns where each of the next `count` frames begins, and where the last one ends.
    fn read_frames(&mut self, count: usize) -> Result<Vec<u64>, LogStoreError> {
        let mut bounds = vec![self.rest.start; count + 1];
        let mut next = self.rest.start;
        for bound in &mut bounds[1..] {
            let len = self.lengths.read_varint()?;
            if len > 0 {
                next = next.saturating_add(len).saturating_add(frame::CHECKSUM_BYTES as u64);
            }
            *bound = next;
        }
        if next > self.rest.end {
            return Err(LogStoreError::corrupt("a page ends too early"));
        }
        self.rest.start = next;
        Ok(bounds)
    }
}

impl<'a> PageRegion<'a> {
    /// Reads the whole page, or only its directory if separate reads of the columns pay off.
    pub fn open(inner: &'a LogPartState, range: Range<u64>, in_parts: bool) -> Result<PageRegion<'a>, LogStoreError> {
        let head = range.start..range.end.min(range.start + DIRECTORY_READ_BYTES);
        if in_parts && range.end - range.start > inner.sections.read_size() / 4 {
            let region = PageRegion { inner, range: range.clone(), bytes: inner.read(DATA_SECTION, head)? };
            if region.directory().is_ok() {
                return Ok(region);
            }
        }
        Ok(PageRegion { inner, range: range.clone(), bytes: inner.read(DATA_SECTION, range)? })
    }

    pub fn is_whole(&self) -> bool {
        self.bytes.len() as u64 == self.range.end - self.range.start
    }

    /// Returns the bounds of the frames of the last of the first `channels`.
    pub fn frames_of_last(&self, channels: &[ChannelLayout]) -> Result<Vec<u64>, LogStoreError> {
        let (head, body) = self.directory()?;
        let mut directory = PageDirectory { lengths: ByteCursor::new(head), rest: body..self.range.end };
        channels.iter().try_fold(Vec::new(), |_, channel| directory.read_frames(1 + channel.columns.len()))
    }

    /// Returns the lengths of all frames, and the position of the first one.
    fn directory(&self) -> Result<(&[u8], u64), LogStoreError> {
        let mut cursor = ByteCursor::new(&self.bytes);
        let directory = cursor.read_bytes()?;
        let end = self.bytes.len() - cursor.len() + frame::CHECKSUM_BYTES;
        frame::open(self.bytes.get(..end).ok_or(LogStoreError::Corrupt { why: "a page has no directory" })?)?;
        Ok((directory, self.range.start + end as u64))
    }

    pub fn read(&self, frame: Range<u64>) -> Result<Bytes, LogStoreError> {
        let start = frame.start - self.range.start;
        let end = frame.end - self.range.start;
        if start == end {
            return Ok(Bytes::new());
        }
        if end <= self.bytes.len() as u64 {
            return Ok(self.bytes.slice(start as usize..end as usize));
        }
        self.inner.read(DATA_SECTION, frame)
    }
}

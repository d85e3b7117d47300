//! Opens an index, and reads its directories and pages.

use super::error::{PeriodIndexError, require};
use super::frames::{FrameEntry, MAGIC, MAX_FRAME_BYTES, MAX_GROUPS, Posting, decode_entries, decode_page};
use crate::codecs::frame;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use std::ops::Range;

/// The length of the root, and the magic.
const TRAILER_BYTES: u64 = 12;

type RangeReader<'r> = Box<dyn Fn(Range<u64>) -> Result<Bytes, PeriodIndexError> + 'r>;

pub(super) struct SealedPage {
    first_key: u64,
    bytes: Bytes,
}

/// An opened index. Holds the root and reads everything else on demand.
pub struct PeriodIndex<'r> {
    read: RangeReader<'r>,
    sources: Vec<Range<usize>>,
    pub(super) directories: Vec<FrameEntry>,
}

impl<'r> PeriodIndex<'r> {
    /// `read` gets only ranges within `size`, and returns all their bytes.
    pub fn open(
        size: u64,
        read: impl Fn(Range<u64>) -> Result<Bytes, PeriodIndexError> + 'r,
    ) -> Result<PeriodIndex<'r>, PeriodIndexError> {
        PeriodIndex::open_boxed(size, Box::new(read))
    }

    fn open_boxed(size: u64, read: RangeReader<'r>) -> Result<PeriodIndex<'r>, PeriodIndexError> {
        let root_end = size.saturating_sub(TRAILER_BYTES);
        let trailer = read(root_end..size)?;
        let mut trailer = ByteCursor::new(&trailer);
        let root_bytes = u64::from(trailer.read_u32_le()?);
        require(trailer.rest() == MAGIC && root_bytes <= root_end.min(MAX_FRAME_BYTES as u64), "it has no trailer")?;

        let root = read(root_end - root_bytes..root_end)?;
        let mut root = ByteCursor::new(frame::open(&root)?);
        let mut sources = Vec::new();
        let mut end = 0;
        for _ in 0..root.read_count(1)? {
            let start = end;
            end += root.read_at_most(MAX_GROUPS - start)?;
            sources.push(start..end);
        }
        let directories = decode_entries(&mut root, root_end - root_bytes)?;
        Ok(PeriodIndex { read, sources, directories })
    }

    pub fn from_bytes(bytes: Bytes) -> Result<PeriodIndex<'r>, PeriodIndexError> {
        PeriodIndex::open(bytes.len() as u64, move |range| Ok(bytes.slice(range.start as usize..range.end as usize)))
    }

    /// Returns the row groups of each source. Fails unless there are `count` sources.
    pub(super) fn sources(&self, count: usize) -> Result<&[Range<usize>], PeriodIndexError> {
        require(count == self.sources.len(), "the catalog lists another number of sources")?;
        Ok(&self.sources)
    }

    pub(super) fn group_count(&self) -> usize {
        self.sources.last().map_or(0, |last| last.end)
    }

    pub(super) fn read_directory(&self, directory: &FrameEntry) -> Result<Vec<FrameEntry>, PeriodIndexError> {
        let sealed = (self.read)(directory.range.clone())?;
        let pages = decode_entries(&mut ByteCursor::new(frame::open(&sealed)?), directory.range.start)?;
        require(pages.windows(2).all(|pair| pair[0].range.end == pair[1].range.start), "pages have gaps")?;
        Ok(pages)
    }

    /// Passes the postings of consecutive pages of a directory, with one read.
    pub(super) fn read_pages(
        &self,
        pages: &[FrameEntry],
        mut visit: impl FnMut(Posting),
    ) -> Result<(), PeriodIndexError> {
        for page in self.fetch_pages(pages)? {
            self.visit_page(&page, &mut visit)?;
        }
        Ok(())
    }

    /// Like `read_pages`, without decoding them.
    pub(super) fn fetch_pages(&self, entries: &[FrameEntry]) -> Result<Vec<SealedPage>, PeriodIndexError> {
        let Some((first, last)) = entries.first().zip(entries.last()) else { return Ok(Vec::new()) };
        let bytes = (self.read)(first.range.start..last.range.end)?;
        let mut frames = ByteCursor::new(&bytes);
        let mut pages = Vec::new();
        for FrameEntry { first_key, range } in entries {
            let frame = frames.read_slice((range.end - range.start) as usize)?;
            pages.push(SealedPage { first_key: *first_key, bytes: bytes.slice_ref(frame) });
        }
        Ok(pages)
    }

    pub(super) fn visit_page(&self, page: &SealedPage, visit: impl FnMut(Posting)) -> Result<(), PeriodIndexError> {
        decode_page(frame::open(&page.bytes)?, page.first_key, self.group_count(), visit)
    }
}

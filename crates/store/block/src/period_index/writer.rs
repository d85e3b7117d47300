//! Writes sorted postings as pages, directories and a root.

use super::error::{PeriodIndexError, require};
use super::frames::{FrameEntry, MAGIC, MAX_GROUPS, PAGE_POSTINGS, Posting, encode_entries, encode_page};
use crate::codecs::frame::{self, FrameCompressor};
use encoding::varint;
use std::io::Write;
use std::ops::Range;

/// With this, a directory has about 4 KiB, and so has the root of an index of 4 GiB.
const DIRECTORY_PAGES: usize = 512;

/// Holds one page and one directory.
pub struct PeriodIndexWriter<'w> {
    out: &'w mut dyn Write,
    written_bytes: u64,
    compressor: FrameCompressor,
    pub(super) page_postings: usize,
    last: Option<Posting>,
    postings: Vec<Posting>,
    pages: Vec<FrameEntry>,
    directories: Vec<FrameEntry>,
}

impl<'w> PeriodIndexWriter<'w> {
    pub fn new(out: &'w mut dyn Write) -> Result<PeriodIndexWriter<'w>, PeriodIndexError> {
        Ok(PeriodIndexWriter {
            out,
            written_bytes: 0,
            compressor: FrameCompressor::new()?,
            page_postings: PAGE_POSTINGS,
            last: None,
            postings: Vec::new(),
            pages: Vec::new(),
            directories: Vec::new(),
        })
    }

    /// Ignores a repeated posting, and refuses one that is lower than the last.
    #[inline]
    pub fn add(&mut self, posting: Posting) -> Result<(), PeriodIndexError> {
        if Some(posting) <= self.last {
            return require(Some(posting) == self.last, "postings are not sorted");
        }
        self.last = Some(posting);
        self.postings.push(posting);
        if self.postings.len() == self.page_postings { self.write_page() } else { Ok(()) }
    }

    /// Takes the number of row groups of each source.
    pub fn finish(mut self, source_groups: &[usize]) -> Result<(), PeriodIndexError> {
        require(source_groups.iter().sum::<usize>() <= MAX_GROUPS, "the sources have too many row groups")?;
        self.write_page()?;
        self.write_directory()?;

        let mut root = Vec::new();
        varint::put_varint(&mut root, source_groups.len() as u64);
        source_groups.iter().for_each(|groups| varint::put_varint(&mut root, *groups as u64));
        encode_entries(&self.directories, &mut root);
        let root = self.write_frame(root)?;
        self.out.write_all(&((root.end - root.start) as u32).to_le_bytes())?;
        Ok(self.out.write_all(&MAGIC)?)
    }

    fn write_page(&mut self) -> Result<(), PeriodIndexError> {
        let Some(first_key) = self.postings.first().map(|first| first.key) else { return Ok(()) };
        let page = encode_page(&self.postings, &mut self.compressor)?;
        self.postings.clear();
        let range = self.write_frame(page)?;
        self.pages.push(FrameEntry { first_key, range });
        if self.pages.len() == DIRECTORY_PAGES { self.write_directory() } else { Ok(()) }
    }

    fn write_directory(&mut self) -> Result<(), PeriodIndexError> {
        let Some(first_key) = self.pages.first().map(|first| first.first_key) else { return Ok(()) };
        let mut directory = Vec::new();
        encode_entries(&self.pages, &mut directory);
        self.pages.clear();
        let range = self.write_frame(directory)?;
        self.directories.push(FrameEntry { first_key, range });
        Ok(())
    }

    fn write_frame(&mut self, mut content: Vec<u8>) -> Result<Range<u64>, PeriodIndexError> {
        frame::seal(&mut content, 0);
        self.out.write_all(&content)?;
        let start = self.written_bytes;
        self.written_bytes += content.len() as u64;
        Ok(start..self.written_bytes)
    }
}

//! Merges the postings of several indexes, with a few pages of each in memory.

use super::error::PeriodIndexError;
use super::frames::{FrameEntry, Posting};
use super::reader::PeriodIndex;
use super::writer::PeriodIndexWriter;
use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BinaryHeap, VecDeque};
use std::io::Write;

/// All inputs together hold this many pages, which are 32 MiB.
const BUFFERED_PAGES: usize = 256;

/// Reads all postings of an index.
pub(super) struct PostingCursor<'i> {
    index: &'i PeriodIndex<'i>,
    /// The new number of each row group that is kept. They ascend.
    new_groups: Vec<Option<u32>>,
    directories: std::slice::Iter<'i, FrameEntry>,
    pages: Vec<FrameEntry>,
    postings: VecDeque<Posting>,
}

impl<'i> PostingCursor<'i> {
    pub fn new(index: &'i PeriodIndex<'i>, new_groups: Vec<Option<u32>>) -> PostingCursor<'i> {
        let directories = index.directories.iter();
        PostingCursor { index, new_groups, directories, pages: Vec::new(), postings: VecDeque::new() }
    }

    #[inline]
    fn next_posting(&mut self, pages_per_read: usize) -> Result<Option<Posting>, PeriodIndexError> {
        while self.postings.is_empty() {
            if self.pages.is_empty() {
                let Some(directory) = self.directories.next() else { break };
                self.pages = self.index.read_directory(directory)?;
            }
            let pages = self.pages.drain(..pages_per_read.min(self.pages.len()));
            self.index.read_pages(pages.as_slice(), |Posting { key, group }| {
                if let Some(group) = self.new_groups[group as usize] {
                    self.postings.push_back(Posting { key, group });
                }
            })?;
        }
        Ok(self.postings.pop_front())
    }
}

/// Writes one index for those sources of the inputs whose flag is set, in their order.
pub fn merge_indexes(inputs: &[(PeriodIndex<'_>, Vec<bool>)], out: &mut dyn Write) -> Result<(), PeriodIndexError> {
    let mut source_groups = Vec::new();
    let mut numbers = 0..u32::MAX;
    let mut cursors = Vec::new();
    for (index, kept_sources) in inputs {
        let mut new_groups = vec![None; index.group_count()];
        for (groups, _) in index.sources(kept_sources.len())?.iter().zip(kept_sources).filter(|(_, is_kept)| **is_kept)
        {
            new_groups[groups.clone()].fill_with(|| numbers.next());
            source_groups.push(groups.len());
        }
        cursors.push(PostingCursor::new(index, new_groups));
    }
    merge_postings(cursors, &source_groups, out)
}

pub(super) fn merge_postings(
    mut cursors: Vec<PostingCursor<'_>>,
    source_groups: &[usize],
    out: &mut dyn Write,
) -> Result<(), PeriodIndexError> {
    let pages_per_read = BUFFERED_PAGES.div_ceil(cursors.len().max(1));
    let mut heap = BinaryHeap::new();
    for (input, cursor) in cursors.iter_mut().enumerate() {
        heap.extend(cursor.next_posting(pages_per_read)?.map(|posting| Reverse((posting, input))));
    }

    let mut writer = PeriodIndexWriter::new(out)?;
    while let Some(mut lowest) = heap.peek_mut() {
        let Reverse((posting, input)) = *lowest;
        writer.add(posting)?;
        if let Some(next) = cursors[input].next_posting(pages_per_read)? {
            *lowest = Reverse((next, input));
        } else {
            PeekMut::pop(lowest);
        }
    }
    writer.finish(source_groups)
}

//! Leaves out the rows of a part that repeat others.

use super::{LogPartReader, LogPartState};
use std::ops::Range;
use std::sync::Arc;

/// Rows of a part, as ascending ranges that each lie in one row group. A position has the number of the row group in
/// its upper 32 bits, and that of the row in the lower ones.
pub type RepeatedRows = Arc<[Range<u64>]>;

pub fn row_position(group: usize, row: u32) -> u64 {
    (group as u64) << 32 | u64::from(row)
}

impl LogPartReader {
    /// Returns a *settled* reader, whose pages and counts lack these rows. Its summaries and its index still have them,
    /// and they count towards the limit of [`Self::newest_pages`].
    pub fn without_repeats(&self, repeats: RepeatedRows) -> LogPartReader {
        LogPartReader(Arc::new(LogPartState { repeats: Some(repeats), ..LogPartState::clone(&self.0) }))
    }

    pub fn is_settled(&self) -> bool {
        self.0.repeats.is_some()
    }

    pub fn has_repeats(&self, group: usize) -> bool {
        !self.repeats_of(group).is_empty()
    }

    pub fn repeats_of(&self, group: usize) -> &[Range<u64>] {
        self.repeats_within(group, 0..u32::MAX)
    }

    pub(crate) fn count_repeats(&self, group: usize) -> u64 {
        self.repeats_of(group).iter().map(|rows| rows.end - rows.start).sum()
    }

    /// Returns those of some rows of a page that are no repeats, counted from the first. `None` stands for all.
    pub(super) fn distinct_rows(&self, group: usize, page: usize, rows: &Range<usize>) -> Option<Vec<u32>> {
        let first = page as u32 * self.0.index.page_rows + rows.start as u32;
        let count = rows.len() as u32;
        let repeats = self.repeats_within(group, first..first + count);
        if repeats.is_empty() {
            return None;
        }

        let start = row_position(group, first);
        let mut distinct = Vec::new();
        let mut next = 0;
        for repeated in repeats {
            distinct.extend(next..repeated.start.saturating_sub(start) as u32);
            next = (repeated.end - start) as u32;
        }
        distinct.extend(next..count);
        Some(distinct)
    }

    fn repeats_within(&self, group: usize, rows: Range<u32>) -> &[Range<u64>] {
        let all = self.0.repeats.as_deref().unwrap_or_default();
        let later = &all[all.partition_point(|repeated| repeated.end <= row_position(group, rows.start))..];
        &later[..later.partition_point(|repeated| repeated.start < row_position(group, rows.end))]
    }
}

//! Announces what planned row groups will need, so that a bucket's latency is paid once for many of them.

use super::{LogPageIter, PlannedGroup};
use crate::error::LogStoreError;
use crate::index::{
    CLASSES_SECTION, DATA_SECTION, GroupBody, IDS_SECTION, LENGTHS_SECTION, RowGroupEntry, TIMES_SECTION,
};
use crate::reader::LogPartState;
use crate::reader::group_data::DataAccess;
use crate::reader::row_group::{ExpectedReads, RoundedTimes, RowGroupReader};
use std::ops::Range;

/// The used columns of this many planned row groups are prefetched. That needs their headers.
const OPENED_GROUPS: usize = 8;

impl LogPageIter {
    /// `rows` are those that will probably be read.
    pub(super) fn choose_access(&self, entry: &RowGroupEntry, rows: &Range<u32>) -> DataAccess {
        let is_small = entry.data_bytes() <= self.reader.0.sections.read_size() / 2;
        let used = &self.selection.hints.used_columns;
        if is_small || matches!(entry.body, GroupBody::Pages { .. }) {
            DataAccess::Whole
        } else if self.selects_columns && used.separate_names().is_some() {
            DataAccess::Columns(used.clone())
        } else if rows.len() > entry.rows as usize / 2 {
            DataAccess::Whole
        } else {
            DataAccess::Pages
        }
    }

    /// Prefetches from the next row groups those columns that the query has read in others.
    pub(super) fn prefetch_used_columns(&mut self) -> Result<(), LogStoreError> {
        let used = &self.selection.hints.used_columns;
        if !self.selects_columns || used.separate_names().is_some_and(|names| names.is_empty()) {
            return Ok(());
        }
        let planned = self.planned_groups.iter_mut().take(OPENED_GROUPS);
        for next in planned.filter(|next| matches!(next.access, DataAccess::Columns(_))) {
            let reader = match next.reader.as_mut() {
                Some(reader) => reader,
                None => next.reader.insert(next.open(&self.reader.0, self.expected)?),
            };
            reader.prefetch_used_columns(used);
        }
        Ok(())
    }
}

impl PlannedGroup {
    fn prefetched_pages(&self, inner: &LogPartState) -> Range<usize> {
        let page_rows = inner.index.page_rows;
        (self.prefetched.start / page_rows) as usize..self.prefetched.end.div_ceil(page_rows) as usize
    }

    /// Reads the header, and prefetches what only that can locate.
    pub(super) fn open(&self, inner: &LogPartState, expected: ExpectedReads) -> Result<RowGroupReader, LogStoreError> {
        let reader = RowGroupReader::open(inner, self.group, self.access.clone())?;
        if matches!(self.access, DataAccess::Pages) && expected.columns {
            reader.prefetch_pages(self.prefetched_pages(inner))?;
        }
        Ok(reader)
    }

    /// Prefetches what the index of the part can locate. Does not block.
    pub(super) fn prefetch(&self, inner: &LogPartState, expected: ExpectedReads) {
        let entry = &inner.index.groups[self.group];
        let pages = self.prefetched_pages(inner);
        let span = |ranges: &[Range<u64>]| match ranges.get(pages.clone()) {
            Some([first, .., last] | [first @ last]) => first.start..last.end,
            _ => 0..0,
        };

        let has_layout = inner.layouts.as_ref().is_some_and(|layouts| layouts.contains(self.group));
        match (&entry.body, &self.access) {
            (GroupBody::Pages { pages, .. }, _) if expected.columns => {
                inner.prefetch(DATA_SECTION, entry.front());
                inner.prefetch(DATA_SECTION, span(pages));
            }
            (_, DataAccess::Whole) if expected.columns => inner.prefetch(DATA_SECTION, entry.extent(DATA_SECTION)),
            _ if has_layout => {}
            (_, DataAccess::Whole) => inner.prefetch(DATA_SECTION, entry.front()),
            _ => inner.sections.prefetch_exactly(DATA_SECTION, entry.front()),
        }

        match self.rounded {
            None => inner.prefetch(TIMES_SECTION, span(&entry.times)),
            Some(RoundedTimes::FromIndex) => {}
            Some(RoundedTimes::FromCounts(interval)) => {
                inner.prefetch(entry.row_counts_section(), entry.row_counts[interval as usize].clone());
            }
        }
        let others = [
            (CLASSES_SECTION, expected.classes),
            (LENGTHS_SECTION, expected.line_lengths),
            (IDS_SECTION, expected.ids),
        ];
        for (kind, _) in others.into_iter().filter(|(_, is_expected)| *is_expected) {
            inner.prefetch(kind, entry.extent(kind));
        }
    }
}

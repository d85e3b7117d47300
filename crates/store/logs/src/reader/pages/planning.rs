//! Chooses the next row groups and their pages, and prefetches them.

use super::{LogPageIter, PlannedGroup};
use crate::error::LogStoreError;
use crate::index::RowGroupEntry;
use crate::reader::row_group::RoundedTimes;
use std::ops::Range;

/// Maximum number of row groups that are prefetched.
const MAX_PREFETCHED_GROUPS: usize = 16;
/// Pages of a row group to prefetch if few rows may be enough.
const PREFETCHED_PAGES: u32 = 16;

impl LogPageIter {
    /// Returns the next row group whose rows may still be needed.
    pub(super) fn take_planned_group(&mut self) -> Result<Option<PlannedGroup>, LogStoreError> {
        loop {
            self.plan_groups()?;
            self.prefetch_used_columns()?;
            let Some(mut next) = self.planned_groups.pop_front() else { return Ok(None) };
            if !self.is_all_wanted() {
                // Rows that were found since it was planned may have made some of its runs unnecessary.
                next.parts = self.needed_runs(&self.reader.0.index.groups[next.group]).collect();
            }
            if !next.parts.is_empty() {
                return Ok(Some(next));
            }
        }
    }

    /// Returns the stream number and row range of each run whose rows may be needed.
    fn needed_runs(&self, group: &RowGroupEntry) -> impl Iterator<Item = (u32, Range<u32>)> {
        let range = self.useful_range();
        let mut start = 0u32;
        group.runs.iter().filter_map(move |run| {
            let rows = start..start + run.rows;
            start = rows.end;
            let is_selected = self.wanted[run.stream as usize] && run.times.overlaps(range);
            let is_needed = is_selected && self.quota.as_ref().is_none_or(|quota| quota.may_need(run.times));
            is_needed.then_some((run.stream, rows))
        })
    }

    fn is_all_wanted(&self) -> bool {
        self.quota.is_none() && self.cutoff.is_none()
    }

    /// Number of row groups to prefetch if few rows may be enough. Grows each time they were not.
    pub fn prefetch_groups(&self) -> usize {
        self.prefetch_groups
    }

    /// Sets the initial number of row groups to prefetch, based on what other readers needed.
    pub fn set_prefetch_groups(&mut self, groups: usize) {
        self.prefetch_groups = groups.clamp(1, MAX_PREFETCHED_GROUPS);
    }

    /// Number of row groups that are prefetched now.
    pub fn planned_groups(&self) -> usize {
        self.planned_groups.len()
    }

    /// Removes the row groups that are not prefetched yet, and returns them in ascending order.
    pub fn take_unplanned_groups(&mut self) -> Vec<u32> {
        let rest = self.order.drain(self.next.min(self.order.len())..);
        let mut groups: Vec<u32> = rest.map(|group| group as u32).collect();
        groups.sort_unstable();
        groups
    }

    /// Returns whether all row groups are planned and more rows will probably be needed, so that the next part should
    /// be prefetched.
    pub fn should_prefetch_next(&self) -> bool {
        self.next >= self.order.len() && (self.is_all_wanted() || self.prefetch_groups == MAX_PREFETCHED_GROUPS)
    }

    /// Prefetches the first row groups.
    ///
    /// # Errors
    /// A filter cannot be read. The iterator then returns nothing.
    pub fn start_prefetch(&mut self) -> Result<(), LogStoreError> {
        if self.counts_rows {
            let inner = &self.reader.0;
            for group in self.order.iter().take(MAX_PREFETCHED_GROUPS).map(|number| &inner.index.groups[*number]) {
                if let Some(RoundedTimes::FromCounts(interval)) = self.find_counts(group) {
                    inner.prefetch(group.row_counts_section(), group.row_counts[interval as usize].clone());
                }
            }
            return Ok(());
        }
        self.plan_groups().map_err(|error| self.fail(error))
    }

    /// Finds the next row groups that may have selected rows, and prefetches them.
    fn plan_groups(&mut self) -> Result<(), LogStoreError> {
        let inner = self.reader.0.clone();
        // Rows found in one row group may make others unnecessary. That is less likely each time more were needed.
        let is_all_wanted = self.is_all_wanted();
        let max_planned = match self.counts_rows && !self.expected.columns && !self.expected.classes {
            // Row counts may be enough for the next one.
            true => 1,
            false if is_all_wanted => MAX_PREFETCHED_GROUPS,
            false => self.prefetch_groups,
        };
        self.prefetch_groups = (4 * self.prefetch_groups).min(MAX_PREFETCHED_GROUPS);
        while self.planned_groups.len() < max_planned
            && let Some(number) = self.order.get(self.next).copied()
        {
            let group = &inner.index.groups[number];
            self.next += 1;
            let parts: Vec<_> = self.needed_runs(group).collect();
            if parts.is_empty() {
                continue;
            }
            let pages = self.search.find_pages(&inner, number, &self.wanted)?;
            let Some(Range { start: first, end: last }) = self.record_skipped(&parts, &pages) else { continue };

            let max_rows = PREFETCHED_PAGES * inner.index.page_rows;
            let rows = match self.is_backward() {
                // Row groups are chosen for rare texts and long searches. Both read all their pages.
                _ if is_all_wanted || inner.chosen_groups.is_some() => first..last,
                true => first.max(last.saturating_sub(max_rows))..last,
                false => first..last.min(first.saturating_add(max_rows)),
            };
            let rounded = self.find_rounded_times(group);
            let access = self.choose_access(group, &rows);
            let planned = PlannedGroup {
                group: number,
                reader: None,
                rounded,
                parts,
                pages,
                prefetched: rows,
                access,
                pages_read: 0,
            };
            planned.prefetch(&inner, self.expected);
            self.planned_groups.push_back(planned);
        }
        Ok(())
    }

    /// Counts the selected rows of a row group that the index has ruled out. Returns the span of the others.
    fn record_skipped(&self, parts: &[(u32, Range<u32>)], pages: &[bool]) -> Option<Range<u32>> {
        let page_rows = self.reader.0.index.page_rows;
        let mut kept: Option<Range<u32>> = None;
        let mut skipped = 0;
        for (_, rows) in parts {
            for page in rows.start / page_rows..rows.end.div_ceil(page_rows) {
                let own = rows.start.max(page * page_rows)..rows.end.min((page + 1).saturating_mul(page_rows));
                match pages[page as usize] {
                    true => kept.get_or_insert(own.clone()).end = own.end,
                    false => skipped += own.len() as u64,
                }
            }
        }

        self.selection.hints.stats.record(|counts| {
            counts.rows_skipped += skipped;
            counts.groups_read += u64::from(kept.is_some());
            counts.groups_skipped += u64::from(kept.is_none());
        });
        kept
    }
}

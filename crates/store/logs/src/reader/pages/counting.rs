//! Takes times and counts of rows from the index or the stored counts, where these are exact enough.

use super::{LogPageIter, PlannedGroup};
use crate::error::LogStoreError;
use crate::group_rows::GroupRun;
use crate::index::RowGroupEntry;
use crate::reader::row_group::RoundedTimes;
use crate::row_counts::{self, CountInterval};
use model::{StreamRowCounts, TimeGrid};

impl LogPageIter {
    /// Returns the cheapest source of times that is exact enough for all selected rows of a row group.
    pub(super) fn find_rounded_times(&self, group: &RowGroupEntry) -> Option<RoundedTimes> {
        let has_counts = |interval: &CountInterval| !group.row_counts[*interval as usize].is_empty();
        if self.time_grid == TimeGrid::ALL || !CountInterval::ALL.iter().any(has_counts) {
            return None;
        }
        let selected_runs = || group.runs.iter().filter(|run| self.is_selected(run));
        let has_one_tick = |run: &GroupRun| {
            let tick = self.time_grid.next_tick(run.times.min);
            self.range.min <= run.times.min && run.times.max <= tick && tick <= self.range.max
        };
        if selected_runs().all(has_one_tick) {
            return Some(RoundedTimes::FromIndex);
        }
        let is_exact = |interval: &CountInterval| {
            self.time_grid.is_multiple_of(interval.nanos())
                && selected_runs().all(|run| row_counts::can_count_run(self.time_grid, run, self.range))
        };
        CountInterval::ALL.into_iter().rev().filter(has_counts).find(is_exact).map(RoundedTimes::FromCounts)
    }

    /// Like `find_rounded_times`, if the labels that are counted are those of the streams. Structured metadata cannot
    /// replace a label that the stream has.
    pub(super) fn find_counts(&self, group: &RowGroupEntry) -> Option<RoundedTimes> {
        let names = self.selection.hints.counted_labels.as_ref()?.0.as_deref();
        let adds_labels = group.counts_metadata || self.selection.level_fields.is_some();
        let has_all = |run: &GroupRun| {
            let stream = self.reader.streams().get(run.stream as usize);
            stream.zip(names).is_some_and(|(stream, names)| names.iter().all(|name| stream.get(name).is_some()))
        };
        let are_enough = !adds_labels || group.runs.iter().filter(|run| self.is_selected(run)).all(has_all);
        self.find_rounded_times(group).filter(|_| are_enough)
    }

    fn is_selected(&self, run: &GroupRun) -> bool {
        self.wanted[run.stream as usize] && run.times.overlaps(self.range)
    }

    /// Returns the counts of the selected rows in the next row group, if its row counts are enough for that.
    pub(super) fn count_next_group(&mut self) -> Result<Option<Vec<StreamRowCounts>>, LogStoreError> {
        let inner = self.reader.0.clone();
        let groups = &inner.index.groups;
        let is_read = |current: &PlannedGroup| current.pages_read >= groups[current.group].page_count();
        if !self.counts_rows || !self.planned_groups.is_empty() || !self.current.as_ref().is_none_or(is_read) {
            return Ok(None);
        }
        // Stored counts include repeated rows.
        let next = self.order.get(self.next).filter(|number| !self.reader.has_repeats(**number));
        let Some(group) = next.map(|number| &groups[*number]) else { return Ok(None) };
        let is_wanted = |run: &GroupRun| self.is_selected(run);
        let Some(rounded) = self.find_counts(group) else { return Ok(None) };
        let mut all = Vec::new();
        let mut labels = Ok(());
        let mut take = |run: &GroupRun, counts| match inner.labels(run.stream) {
            Ok(own) => all.push(StreamRowCounts { labels: own, counts }),
            Err(error) => labels = Err(error),
        };
        match rounded {
            RoundedTimes::FromIndex => {
                for run in group.runs.iter().filter(|run| is_wanted(run)) {
                    take(run, vec![(self.time_grid.next_tick(run.times.min), run.rows)]);
                }
            }
            RoundedTimes::FromCounts(interval) => {
                let counts = inner.read_row_counts(group, interval)?;
                row_counts::decode(&counts, &group.runs, interval, (self.time_grid, self.range), is_wanted, take)?;
            }
        }
        labels?;

        let rows: u64 = all.iter().flat_map(|stream| &stream.counts).map(|(_, rows)| u64::from(*rows)).sum();
        self.selection.hints.stats.record(|counts| counts.rows_counted += rows);
        self.next += 1;
        self.current = None;
        Ok(Some(all))
    }
}

//! Adds the samples of a batch of stored rows, after the column operators have run its stages.

use super::sample_collector::SampleCollector;
use super::series_set::SeriesSet;
use crate::columns::{BatchStop, ColumnRunner, RowGroups, RowTable};
use crate::error::LogqlError;
use log_columns::{ReadFailed, StoredRows};
use std::ops::Range;

/// Neighbouring rows mostly have one series, and would wait for each other at one counter.
const COUNTING_LANES: usize = 4;

/// Consecutive rows, and the first and last step whose windows have them.
type WindowRows = (Range<u32>, (usize, usize));

struct BatchSamples<'t> {
    table: RowTable<'t>,
    /// For each row of the batch. `None` if rows are counted.
    values: Option<Vec<f64>>,
    /// The selected rows by series.
    groups: RowGroups,
}

impl SampleCollector<'_> {
    pub(super) fn count_stored_rows(
        &self,
        batch: &mut dyn StoredRows,
        runner: &mut ColumnRunner,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let windows = self.split_by_windows(batch.times());
        let mut rows = Vec::with_capacity(batch.times().len());
        windows.iter().for_each(|(own, _)| rows.extend(own.clone()));

        let deferred = match runner.run(batch, rows.clone()).and_then(|table| self.take_samples(table)) {
            Ok(samples) => {
                self.add_samples(&samples, &windows, set)?;
                samples.table.into_deferred()
            }
            Err(BatchStop::DeferAll) => rows,
            Err(BatchStop::Unreadable) => return Err(ReadFailed.into()),
        };
        if deferred.is_empty() { Ok(()) } else { self.count_page(&batch.read_rows(&deferred)?, set) }
    }

    /// Leaves out the rows that are in no window.
    fn split_by_windows(&self, times: &[i64]) -> Vec<WindowRows> {
        let mut windows = self.windows;
        let mut all = Vec::new();
        let mut start = 0;
        while start < times.len() {
            let (count, steps) = windows.count_alike_sorted(&times[start..], self.times);
            all.extend(steps.map(|steps| (start as u32..(start + count) as u32, steps)));
            start += count;
        }
        all
    }

    fn is_series_label(&self, name: &str) -> bool {
        !name.is_empty() && self.sampler.keeps_label(name)
    }

    fn take_samples<'t>(&self, mut table: RowTable<'t>) -> Result<BatchSamples<'t>, BatchStop> {
        let values = self.sampler.sample_columns(&mut table)?;
        table.defer_failed_rows();
        if table.has_deferred() && self.sampler.depends_on_order() {
            table.defer_where(|_, _| true);
        }
        let groups = table.group_by_labels(&|name| self.is_series_label(name))?;
        Ok(BatchSamples { table, values, groups })
    }

    fn find_series(
        &self,
        BatchSamples { table, groups, .. }: &BatchSamples<'_>,
        set: &mut SeriesSet,
    ) -> Result<Vec<usize>, LogqlError> {
        let columns = table.used_labels(&|name| self.is_series_label(name));
        let mut labels = Vec::with_capacity(columns.len());
        let series = groups.first_rows.iter().map(|row| {
            let own = columns.iter().map(|(name, column)| (*name, table.value(column, *row)));
            labels.clear();
            labels.extend(own.filter(|(_, value)| !value.is_empty()));
            self.find_or_add_series(&labels, set)
        });
        series.collect()
    }

    fn add_samples(
        &self,
        samples: &BatchSamples<'_>,
        windows: &[WindowRows],
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let series = self.find_series(samples, set)?;
        let times = samples.table.times();
        let mut counts = vec![[0u32; COUNTING_LANES]; series.len()];
        let mut start = 0;
        for (window, steps) in windows {
            self.budget.check_cancelled()?;
            let end = start + samples.table.rows[start..].partition_point(|row| *row < window.end);
            let rows = &samples.table.rows[start..end];
            let groups = &samples.groups.of_rows[start..end];
            start = end;

            match (&samples.values, &series[..]) {
                _ if rows.is_empty() => {}
                (Some(values), _) => {
                    let add = |(row, group): (&u32, &u32)| {
                        set.add_sample(series[*group as usize], times[*row as usize], values[*row as usize], *steps)
                    };
                    let bytes = rows.iter().zip(groups).filter_map(add).sum();
                    self.charge(bytes, set)?;
                }
                (None, [only]) => set.add_rows(*only, rows.len(), *steps),
                (None, _) if series.len() > rows.len() => {
                    groups.iter().for_each(|group| set.add_rows(series[*group as usize], 1, *steps))
                }
                (None, _) => {
                    groups.iter().enumerate().for_each(|(at, group)| counts[*group as usize][at % COUNTING_LANES] += 1);
                    let sums = counts.iter_mut().map(|lanes| std::mem::take(lanes).into_iter().sum::<u32>());
                    for (series, count) in series.iter().zip(sums).filter(|(_, count)| *count > 0) {
                        set.add_rows(*series, count as usize, *steps);
                    }
                }
            }
        }
        Ok(())
    }
}

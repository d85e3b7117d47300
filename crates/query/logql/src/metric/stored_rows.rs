//! Adds the samples of a batch of stored rows, after the column operators have run its stages.

use super::pending_amounts::sum_whole_numbers;
use super::sample_cache::SampleCache;
use super::sample_collector::SampleCollector;
use super::series_finder::{RowSeries, SeriesFinder};
use super::series_set::SeriesSet;
use crate::columns::{BatchStop, ColumnRunner, RowTable};
use crate::error::LogqlError;
use log_columns::{ReadFailed, StoredRows};
use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

/// Neighbouring rows mostly have one series, and would wait for each other at one counter.
const COUNTING_LANES: usize = 4;
/// With fewer, sorting the rows by group costs more than finding the series for each row.
const MIN_ROWS_PER_SORTED_GROUP: usize = 2;

/// Consecutive rows, and the first and last step whose windows have them.
type WindowRows = (Range<u32>, (usize, usize));

/// What one thread keeps from batch to batch.
pub(super) struct BatchEvaluator {
    pub runner: ColumnRunner,
    pub finder: SeriesFinder,
    /// `None` if equal rows can differ in their samples, or if series are renumbered.
    pub cache: Option<SampleCache>,
}

#[derive(Default)]
pub(super) struct BatchSamples {
    /// The rows that have a sample, ascending.
    pub rows: Vec<u32>,
    /// For each of `rows`, a position in `series`.
    pub groups: Vec<u32>,
    pub series: Rc<Vec<usize>>,
    /// For each row of the batch. `None` if rows are counted.
    pub values: Option<Vec<f64>>,
    /// The rows that must be evaluated one by one, ascending.
    pub deferred: Vec<u32>,
    /// How many values or lines the stages have read as texts.
    pub read_texts: usize,
}

impl SampleCollector<'_> {
    pub(super) fn count_stored_rows(
        &self,
        batch: &mut dyn StoredRows,
        BatchEvaluator { runner, finder, cache }: &mut BatchEvaluator,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let windows = self.split_by_windows(batch.times());
        let mut rows = Vec::with_capacity(batch.times().len());
        for (own, _) in &windows {
            rows.extend(own.clone());
        }

        let mut evaluate = |batch: &mut dyn StoredRows, rows| self.evaluate_rows(batch, rows, runner, finder, set);
        let samples = match cache {
            Some(cache) => cache.sample_rows(batch, rows, &mut evaluate)?,
            None => evaluate(batch, rows)?,
        };
        self.add_samples(&samples, batch.times(), &windows, set)?;
        if samples.deferred.is_empty() { Ok(()) } else { self.count_page(&batch.read_rows(&samples.deferred)?, set) }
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

    fn evaluate_rows(
        &self,
        batch: &mut dyn StoredRows,
        rows: Vec<u32>,
        runner: &mut ColumnRunner,
        finder: &mut SeriesFinder,
        set: &mut SeriesSet,
    ) -> Result<BatchSamples, LogqlError> {
        let evaluated = runner.run(batch, rows.clone()).and_then(|mut table| {
            let values = self.sample_table(&mut table)?;
            let read_texts = table.read_texts;
            let is_used = |name: &str| self.is_series_label(name);
            let labels = if table.rows.is_empty() { None } else { Some(finder.read_labels(&mut table, &is_used)?) };
            let kept = std::mem::take(&mut table.rows);
            let deferred = table.into_deferred();
            Ok((BatchSamples { rows: kept, values, deferred, read_texts, ..BatchSamples::default() }, labels))
        });
        match evaluated {
            Ok((samples, None)) => Ok(samples),
            Ok((samples, Some(labels))) => {
                let RowSeries { groups, series } = finder.find_series(labels, self, set)?;
                Ok(BatchSamples { groups, series, ..samples })
            }
            Err(BatchStop::DeferAll) => Ok(BatchSamples { deferred: rows, ..BatchSamples::default() }),
            Err(BatchStop::Unreadable) => Err(ReadFailed.into()),
        }
    }

    fn sample_table(&self, table: &mut RowTable<'_>) -> Result<Option<Vec<f64>>, BatchStop> {
        let values = self.sampler.sample_columns(table)?;
        table.defer_failed_rows();
        if table.has_deferred() && self.sampler.depends_on_order() {
            table.defer_where(|_, _| true);
        }
        Ok(values)
    }

    fn add_samples(
        &self,
        samples: &BatchSamples,
        times: &[i64],
        windows: &[WindowRows],
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let keeps_order = self.sampler.depends_on_order();
        let mut start = 0;
        for (window, steps) in windows {
            self.budget.check_cancelled()?;
            let end = start + samples.rows[start..].partition_point(|row| *row < window.end);
            let rows = &samples.rows[start..end];
            let groups = &samples.groups[start..end];
            start = end;
            if rows.is_empty() {
                continue;
            }

            let window = WindowSamples { rows, groups, series: &samples.series, steps: *steps, keeps_order };
            match &samples.values {
                Some(values) => self.add_values(&window, times, values, set)?,
                None => self.count_rows(&window, set)?,
            }
        }
        Ok(())
    }

    fn count_rows(&self, window: &WindowSamples<'_>, set: &mut SeriesSet) -> Result<(), LogqlError> {
        if let [only] = window.series {
            set.add_rows(*only, window.rows.len(), window.steps);
        } else if window.has_small_groups() {
            let ones = window.groups.iter().map(|_| 1.0);
            self.add_amounts(window, ones, window.rows.len() as f64, set)?;
        } else {
            for (series, count) in window.series.iter().zip(window.count_groups()) {
                set.add_rows(*series, count as usize, window.steps);
            }
        }
        Ok(())
    }

    fn add_values(
        &self,
        window: &WindowSamples<'_>,
        times: &[i64],
        values: &[f64],
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        if set.states.adds_values() {
            let own = window.gather(values);
            if let Some(sum) = sum_whole_numbers(&own) {
                let [only] = window.series else { return self.add_amounts(window, own.iter().copied(), sum, set) };
                // Sums ignore the time, and keep no samples.
                set.add_sample(*only, 0, sum, window.steps);
                return Ok(());
            }
        }
        self.charge(window.add_samples(times, values, set), set)
    }

    /// Adds a whole number for each row.
    fn add_amounts(
        &self,
        window: &WindowSamples<'_>,
        amounts: impl ExactSizeIterator<Item = f64>,
        sum: f64,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        if !set.pending.accepts(sum, window.steps) {
            self.settle_amounts(set)?;
        }
        let of_groups = window.series;
        let series = window.groups.iter().map(|group| of_groups[*group as usize]);
        set.pending.add_rows(series.zip(amounts), set.keys.len(), sum, window.steps);
        Ok(())
    }
}

/// The part of [`BatchSamples`] that is in the same windows. It has at least one row.
struct WindowSamples<'s> {
    rows: &'s [u32],
    groups: &'s [u32],
    series: &'s [usize],
    steps: (usize, usize),
    /// Several groups can have one series, whose samples then must not be sorted by group.
    keeps_order: bool,
}

impl WindowSamples<'_> {
    fn has_small_groups(&self) -> bool {
        self.series.len() * MIN_ROWS_PER_SORTED_GROUP > self.rows.len()
    }

    /// Takes a value for each row of the batch, and returns those of its own rows.
    fn gather<'v>(&self, values: &'v [f64]) -> Cow<'v, [f64]> {
        let span = &values[self.rows[0] as usize..=self.rows[self.rows.len() - 1] as usize];
        if span.len() == self.rows.len() {
            return Cow::Borrowed(span);
        }
        self.rows.iter().map(|row| values[*row as usize]).collect()
    }

    fn count_groups(&self) -> Vec<u32> {
        let mut counts = vec![[0u32; COUNTING_LANES]; self.series.len()];
        let (chunks, rest) = self.groups.as_chunks::<COUNTING_LANES>();
        for chunk in chunks {
            for (lane, group) in chunk.iter().enumerate() {
                counts[*group as usize][lane] += 1;
            }
        }
        for group in rest {
            counts[*group as usize][0] += 1;
        }
        counts.iter().map(|lanes| lanes.iter().sum()).collect()
    }

    /// Returns the number of bytes that the caller must charge.
    fn add_samples(&self, times: &[i64], values: &[f64], set: &mut SeriesSet) -> usize {
        let sample = |row: &u32| (times[*row as usize], values[*row as usize]);
        if let [only] = self.series {
            return set.add_samples(*only, self.rows.iter().map(sample), self.steps);
        }

        let mut bytes = 0;
        if self.has_small_groups() || self.keeps_order {
            for (row, group) in self.rows.iter().zip(self.groups) {
                let (time, value) = sample(row);
                bytes += set.add_sample(self.series[*group as usize], time, value, self.steps).unwrap_or(0);
            }
            return bytes;
        }

        let (sorted, ends) = self.sort_by_group();
        let mut start = 0;
        for (series, end) in self.series.iter().zip(ends) {
            if start < end {
                bytes += set.add_samples(*series, sorted[start as usize..end as usize].iter().map(sample), self.steps);
            }
            start = end;
        }
        bytes
    }

    /// Returns the rows, and where those of each group end.
    fn sort_by_group(&self) -> (Vec<u32>, Vec<u32>) {
        let mut next = self.count_groups();
        let mut start = 0;
        for place in &mut next {
            let count = *place;
            *place = start;
            start += count;
        }

        let mut sorted = vec![0; self.rows.len()];
        for (row, group) in self.rows.iter().zip(self.groups) {
            let place = &mut next[*group as usize];
            sorted[*place as usize] = *row;
            *place += 1;
        }
        (sorted, next)
    }
}

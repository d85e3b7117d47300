//! Counts rows by series, in parallel, and merges the results.

use super::partials::PartialPlan;
use super::range_aggregation::RangeSampler;
use super::sample_cache::SampleCache;
use super::series_finder::SeriesFinder;
use super::series_set::{SeriesLimit, SeriesSet};
use super::stored_rows::BatchEvaluator;
use crate::ast::RangeAggregation;
use crate::columns::ColumnRunner;
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use crate::row::PipelineRow;
use eval::budget::EvalBudget;
use eval::column::StepGrid;
use eval::source::{LocalRows, RowBatch, RowRun, RunStep, SummedRows, consume_rows};
use eval::threads;
use model::{Labels, LogPage, StreamRowCounts, TimeRange};

/// Counts the rows of one range aggregation. Threads share it.
#[derive(Clone, Copy)]
pub(super) struct SampleCollector<'c> {
    pub grid: StepGrid,
    pub options: &'c LogqlOptions,
    pub budget: &'c EvalBudget<'c>,
    pub sampler: &'c RangeSampler<'c>,
    /// The times that any window contains.
    pub times: TimeRange,
    pub windows: StepWindows,
    pub partials: Option<&'c PartialPlan>,
    pub limit: SeriesLimit,
}

impl SampleCollector<'_> {
    /// Counts rows on all idle threads, each with its own run of rows, and merges the results in row order.
    pub(super) fn count_in_parallel(&self, rows: LocalRows<'_, RowRun<'_>>) -> Result<SeriesSet, LogqlError> {
        let mut all = self.new_set();
        for set in threads::run_parallel(&*self.options.spare_threads, rows, |run| self.count_run(run))? {
            self.merge_set(set?, &mut all)?;
        }
        Ok(all)
    }

    /// Counts the rows of one run.
    fn count_run(&self, run: RowRun<'_>) -> Result<SeriesSet, LogqlError> {
        let mut set = self.new_set();
        let runner = ColumnRunner::new(self.sampler.plan.column_program(), self.options.is_cancelled.clone());
        let is_cacheable = self.limit != SeriesLimit::Sketch && !self.sampler.plan.pipeline.may_read_time();
        let cache = is_cacheable.then(SampleCache::default);
        let mut evaluator = BatchEvaluator { runner, finder: SeriesFinder::default(), cache };
        for step in run {
            match step? {
                RunStep::Rows(rows) => consume_rows(rows, |batch| self.count_batch(batch, &mut evaluator, &mut set))?,
                RunStep::CacheableRows { rows, store } => {
                    self.begin_partial(&mut set)?;
                    consume_rows(rows, |batch| self.count_batch(batch, &mut evaluator, &mut set))?;
                    self.end_partial(&mut set, store)?;
                }
                RunStep::CachedPartial { partial, within } => self.merge_partial(&partial, within, &mut set)?,
            }
        }
        // A cancelled filter may have dropped the last rows.
        self.budget.check_cancelled()?;
        self.settle_amounts(&mut set)?;
        Ok(set)
    }

    fn count_batch(
        &self,
        rows: RowBatch<'_>,
        evaluator: &mut BatchEvaluator,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        self.budget.check_cancelled()?;
        let collector = match self.partials.filter(|_| set.recorder.is_some()) {
            Some(plan) => SampleCollector { times: plan.times, windows: plan.windows, ..*self },
            None => *self,
        };
        match rows {
            RowBatch::Lines(page) => collector.count_page(&page, set)?,
            RowBatch::Counted(counted) => collector.count_seconds(&counted, set)?,
            RowBatch::Summed(summed) => collector.add_sums(summed, set)?,
            RowBatch::Stored(batch) => collector.count_stored_rows(batch, evaluator, set)?,
        }
        self.finish_batch(set)
    }

    pub(super) fn count_page(&self, page: &LogPage, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let sampler = self.sampler;
        let times = self.times;
        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        // The series of rows without labels of their own, which are most rows in most queries.
        let mut page_series: Option<usize> = None;
        let plain = sampler.plan.pipeline.only_filters_lines()
            && sampler.aggregation.unwrap.is_none()
            && page.metadata.is_empty();
        let mut windows = self.windows;
        if plain && sampler.plan.pipeline.is_empty() && !sampler.counts_bytes() {
            return self.count_times(page, set);
        }
        let rows = sampler.plan.pipeline.candidate_rows(page);
        for next in 0..rows.as_ref().map_or(page.len(), Vec::len) {
            // Check for every row: it may be in many windows, and its stages may be slow.
            self.budget.check_cancelled()?;
            let at = rows.as_ref().map_or(next, |rows| rows[next]);
            let time = page.times[at];
            if !times.contains(time) || !sampler.plan.pipeline.passes_line_filters(page, at) {
                continue;
            }
            let Some(steps) = windows.steps_of(time) else { continue };
            let mut value = 1.0;
            if plain {
                if sampler.counts_bytes() {
                    value = page.line(at).len() as f64;
                }
            } else {
                row.load(page, at);
                match sampler.sample_row(&mut row)? {
                    Some(sample) => value = sample,
                    None => continue,
                }
            }
            let series = match page_series {
                Some(series) if plain || row.has_page_labels() => series,
                _ if plain || row.has_page_labels() => {
                    // Otherwise the row was processed already. Loading it again would restore labels that stages
                    // removed.
                    if plain {
                        row.load(page, at);
                    }
                    let series = self.series_of_row(&row, set)?;
                    page_series = Some(series);
                    series
                }
                _ => self.series_of_row(&row, set)?,
            };
            if let Some(bytes) = set.add_sample(series, time, value, steps) {
                self.charge(bytes, set)?;
            }
        }
        Ok(())
    }

    /// Adds rows that the source has counted per second.
    fn count_seconds(
        &self,
        StreamRowCounts { labels, counts }: &StreamRowCounts,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let mut series = None;
        let mut windows = self.windows;
        let mut rest = &counts[..];
        while !rest.is_empty() {
            let (seconds, steps) = windows.count_alike(rest.iter().map(|(time, _)| *time), self.times);
            let rows = rest[..seconds].iter().map(|(_, count)| *count as usize).sum();
            rest = &rest[seconds..];
            let Some(steps) = steps else { continue };
            let series = match series {
                Some(series) => series,
                None => *series.insert(self.series_of_stream(labels, set)?),
            };
            set.add_rows(series, rows, steps);
        }
        Ok(())
    }

    /// Runs the stages once for rows that they cannot tell apart.
    fn add_sums(&self, summed: SummedRows, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let SummedRows { stream, metadata, class, sums } = summed;
        let mut windows = self.windows;
        let sums = sums.into_iter().filter(|sum| self.times.contains(sum.time));
        let mut sums = sums.filter_map(|sum| Some((sum, windows.steps_of(sum.time)?))).peekable();
        let Some((first, _)) = sums.peek() else { return Ok(()) };

        let mut page = LogPage::new(stream);
        page.push(first.time, "", metadata);
        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        row.load(&page, 0);
        row.stored_class = Some(&class);
        if self.sampler.sample_row(&mut row)?.is_none() {
            return Ok(());
        }

        let series = self.series_of_row(&row, set)?;
        for (sum, steps) in sums {
            if !self.sampler.counts_bytes() {
                set.add_rows(series, sum.rows as usize, steps);
            } else if let Some(bytes) = set.add_sample(series, sum.time, sum.bytes as f64, steps) {
                self.charge(bytes, set)?;
            }
        }
        Ok(())
    }

    /// Adds rows for which only the time matters. Consecutive rows are mostly in the same windows and are added at
    /// once.
    pub(super) fn count_times(&self, page: &LogPage, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let mut windows = self.windows;
        let mut series = None;
        let mut rest = &page.times[..];
        while !rest.is_empty() {
            let (count, steps) = windows.count_alike(rest.iter().copied(), self.times);
            rest = &rest[count..];
            let Some(steps) = steps else { continue };
            let series = match series {
                Some(series) => series,
                None => *series.insert(self.series_of_stream(&page.labels, set)?),
            };
            set.add_rows(series, count, steps);
        }
        Ok(())
    }

    /// Returns the series of a row.
    ///
    /// As in Loki, a row with an error keeps all its labels, unless an outer `sum` groups it: the error would be lost
    /// otherwise. Fields with an empty name are not labels of a series.
    pub(super) fn series_of_row(&self, row: &PipelineRow<'_>, set: &mut SeriesSet) -> Result<usize, LogqlError> {
        let keeps_all = row.has_error() && self.sampler.outer_grouping.is_none();
        let keeps = |name: &str| !name.is_empty() && (keeps_all || self.sampler.keeps_label(name));
        let mut labels: Vec<(&str, &str)> = row.labels().filter(|(name, _)| keeps(name)).collect();
        labels.sort_unstable();
        self.find_or_add_series(&labels, set)
    }

    /// Returns the series of rows that have only the labels of their stream.
    fn series_of_stream(&self, labels: &Labels, set: &mut SeriesSet) -> Result<usize, LogqlError> {
        let labels: Vec<(&str, &str)> = labels.iter().filter(|(name, _)| self.sampler.keeps_label(name)).collect();
        self.find_or_add_series(&labels, set)
    }
}

/// Finds the steps whose windows contain a time.
#[derive(Clone, Copy)]
pub(super) struct StepWindows {
    grid: StepGrid,
    range: i64,
    offset: i64,
    /// The times around the last one that are in the same windows. Rows are mostly sorted by time, so the next one is
    /// likely among them.
    same_steps: TimeRange,
    steps: (usize, usize),
}

impl StepWindows {
    pub(super) fn new(aggregation: &RangeAggregation, grid: StepGrid) -> StepWindows {
        StepWindows { offset: aggregation.offset, ..StepWindows::with_range(grid, aggregation.range) }
    }

    pub(super) fn with_range(grid: StepGrid, range: i64) -> StepWindows {
        StepWindows { grid, range, offset: 0, same_steps: TimeRange::EMPTY, steps: (0, 0) }
    }

    /// Like `count_alike`, for sorted times.
    pub(super) fn count_alike_sorted(&mut self, times: &[i64], within: TimeRange) -> (usize, Option<(usize, usize)>) {
        let (_, steps) = self.count_alike(times.iter().copied().take(1), within);
        let last = self.same_steps.max.min(within.max);
        (if steps.is_some() { times.partition_point(|time| *time <= last).max(1) } else { 1 }, steps)
    }

    /// Returns how many of the first `times` are in the same windows, and the first and last step of these windows.
    /// `times` must not be empty.
    pub(super) fn count_alike(
        &mut self,
        mut times: impl Iterator<Item = i64>,
        within: TimeRange,
    ) -> (usize, Option<(usize, usize)>) {
        let steps = times.next().filter(|first| within.contains(*first)).and_then(|first| self.steps_of(first));
        let alike = if steps.is_some() { self.same_steps.intersect(within) } else { TimeRange::EMPTY };
        (1 + times.take_while(|time| alike.contains(*time)).count(), steps)
    }

    /// Returns the first and last step `t` whose window `(t - range, t]` contains the time.
    pub(super) fn steps_of(&mut self, time: i64) -> Option<(usize, usize)> {
        if self.same_steps.contains(time) {
            return Some(self.steps);
        }
        let StepGrid { start, step, steps } = self.grid;
        let most = i64::try_from(steps).ok()?.checked_sub(1)?;
        let since = time.saturating_add(self.offset).saturating_sub(start);
        let first = since.div_euclid(step) + i64::from(since.rem_euclid(step) != 0);
        let last = since.saturating_add(self.range - 1).div_euclid(step);
        let steps = (usize::try_from(first.max(0)).ok()?, usize::try_from(last.min(most)).ok()?);
        if steps.0 > steps.1 {
            return None;
        }
        let at = |since: i64| since.saturating_add(start).saturating_sub(self.offset);
        let window = |step_of: i64| step_of.saturating_mul(step).saturating_sub(self.range - 1);
        let from = window(last.min(most)).max(if first <= 0 { i64::MIN } else { (first - 1).saturating_mul(step) + 1 });
        let until = (first.max(0) * step).min(if last >= most { i64::MAX } else { window(last + 1) - 1 });
        (self.same_steps, self.steps) = (TimeRange::new(at(from), at(until)), steps);
        Some(steps)
    }
}

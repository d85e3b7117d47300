//! The samples of a series, for aggregations that need all of them: quantiles and rates of counters.

use super::sample_collector::StepWindows;
use super::value_blocks::{ValueBlock, quantile_of_blocks};
use crate::ast::{RangeAggregation, RangeOp};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::column::{SeriesColumn, StepGrid};
use eval::number::quantile;
use serde::{Deserialize, Serialize};

/// Values that are all in the same windows as a time.
pub(super) type TimedBlock = (i64, ValueBlock);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct SampleList {
    samples: Vec<(i64, f64)>,
    /// Only for quantiles. They travel in messages of their own.
    #[serde(skip)]
    blocks: Vec<TimedBlock>,
}

impl SampleList {
    /// Returns the number of bytes allocated.
    #[inline]
    pub(super) fn add_samples(&mut self, samples: impl IntoIterator<Item = (i64, f64)>) -> usize {
        let before = self.samples.capacity();
        self.samples.extend(samples);
        size_of::<(i64, f64)>() * (self.samples.capacity() - before)
    }

    /// Returns the number of bytes that the blocks take.
    pub(super) fn add_blocks(&mut self, blocks: impl IntoIterator<Item = TimedBlock>) -> usize {
        let before = self.blocks.len();
        self.blocks.extend(blocks);
        self.blocks[before..].iter().map(|(_, block)| size_of::<i64>() + block.memory_bytes()).sum()
    }

    pub(super) fn take_blocks(&mut self) -> Vec<TimedBlock> {
        std::mem::take(&mut self.blocks)
    }

    /// Adds later samples. Returns the number of bytes allocated.
    pub(super) fn merge(&mut self, other: SampleList) -> usize {
        self.add_samples(other.samples) + self.add_blocks(other.blocks)
    }

    /// Writes the value of each step that has samples into `column`.
    pub(super) fn finish(
        self,
        aggregation: &RangeAggregation,
        grid: StepGrid,
        column: &mut SeriesColumn,
        budget: &EvalBudget<'_>,
    ) -> Result<(), EvalError> {
        let SampleList { mut samples, mut blocks } = self;
        let is_quantile = aggregation.op == RangeOp::Quantile;
        let q = aggregation.param.unwrap_or(0.0);
        if is_quantile && blocks.is_empty() && (grid.steps == 1 || aggregation.range <= grid.step) {
            // Each sample is in one window, so the samples need not be sorted.
            let mut windows = StepWindows::new(aggregation, grid);
            let mut values_by_step = vec![Vec::new(); grid.steps];
            for (time, value) in samples {
                if let Some((step, _)) = windows.steps_of(time) {
                    values_by_step[step].push(value);
                }
            }
            for (step, mut values) in values_by_step.into_iter().enumerate().filter(|(_, values)| !values.is_empty()) {
                column.set(step, quantile(q, &mut values));
            }
            return Ok(());
        }
        budget.sort_by(&mut samples, |a, b| a.0.cmp(&b.0))?;
        blocks.sort_by_key(|(time, _)| *time);
        for step in 0..grid.steps {
            budget.check_cancelled()?;
            let end = grid.time(step).saturating_sub(aggregation.offset);
            let start = end.saturating_sub(aggregation.range);
            let window = within_window(&samples, start, end);
            let number = if is_quantile {
                let blocks = within_window(&blocks, start, end).iter().map(|(_, block)| block);
                quantile_of_blocks(q, blocks.collect(), window.iter().map(|(_, value)| *value).collect())
            } else {
                counter_rate(window, start, end)
            };
            if let Some(number) = number {
                column.set(step, number);
            }
        }
        Ok(())
    }
}

/// Returns the items with a time after `start` and up to `end`. They must be sorted by time.
fn within_window<T>(items: &[(i64, T)], start: i64, end: i64) -> &[(i64, T)] {
    let from = items.partition_point(|(time, _)| *time <= start);
    let to = items.partition_point(|(time, _)| *time <= end);
    &items[from..to]
}

/// Returns the increase per second of a counter that may reset to 0, extrapolated to the ends of the window as
/// Prometheus' `rate` does. Returns 0 for a single sample.
fn counter_rate(window: &[(i64, f64)], start: i64, end: i64) -> Option<f64> {
    let first = window.first()?;
    let last = window.last()?;
    if first.0 == last.0 {
        return Some(0.0);
    }
    let mut increase = last.1 - first.1;
    for pair in window.windows(2) {
        if pair[1].1 < pair[0].1 {
            increase += pair[0].1;
        }
    }
    let seconds = |from: i64, to: i64| to.saturating_sub(from) as f64 / 1e9;
    let mut before = seconds(start, first.0);
    let mut after = seconds(last.0, end);
    let sampled = seconds(first.0, last.0);
    let average = sampled / (window.len() - 1) as f64;
    if before >= average * 1.1 {
        before = average / 2.0;
    }
    if increase > 0.0 && first.1 >= 0.0 {
        before = before.min(sampled * (first.1 / increase));
    }
    if after >= average * 1.1 {
        after = average / 2.0;
    }
    Some(increase * ((sampled + before + after) / sampled) / seconds(start, end))
}

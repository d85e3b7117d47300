//! A series of values at all steps of a query, and the steps themselves.

use crate::histogram::NativeHistogram;
use model::{Labels, rows::STALE_NAN_BITS};
use serde::{Deserialize, Serialize};
use std::{ops::Range, sync::Arc};

/// The steps of an evaluation. The unit of time is that of the signal: milliseconds for metrics, nanoseconds for logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepGrid {
    pub start: i64,
    /// Never zero.
    pub step: i64,
    pub steps: usize,
}

impl StepGrid {
    /// The single step of an instant query.
    pub fn instant(at: i64) -> StepGrid {
        StepGrid { start: at, step: 1, steps: 1 }
    }

    /// Steps from `start` up to and including `end`. There are none if `end < start`. A `step` below one counts as one.
    pub fn range(start: i64, end: i64, step: i64) -> StepGrid {
        let step = step.max(1);
        let steps = if end < start { 0 } else { end.saturating_sub(start) / step + 1 };
        StepGrid { start, step, steps: usize::try_from(steps).unwrap_or(0) }
    }

    #[inline]
    pub fn time(&self, step: usize) -> i64 {
        self.start.saturating_add(self.step.saturating_mul(step as i64))
    }

    /// The time of the last step, or `start` if there is none.
    pub fn end(&self) -> i64 {
        self.time(self.steps.saturating_sub(1))
    }
}

/// Marks a step without a value. It has the bits of a stale marker, which no evaluated value has: selectors drop stale
/// markers, and arithmetic never produces them.
pub const ABSENT: f64 = f64::from_bits(STALE_NAN_BITS);

/// Whether `value` is [`ABSENT`], or in stored samples a stale marker.
#[inline]
pub fn is_absent(value: f64) -> bool {
    value.to_bits() == STALE_NAN_BITS
}

/// This many steps are tested for values at once.
const STEPS_PER_SCAN: usize = 8;

/// This loop has no branches, so it is vectorized.
#[inline]
fn are_absent(values: &[f64]) -> bool {
    values.iter().fold(0, |differing, value| differing | (value.to_bits() ^ STALE_NAN_BITS)) == 0
}

/// A series with one value per step: floats in a dense vector, and histograms beside them if there are any.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SeriesColumn {
    pub labels: Labels,
    /// The metric name, type and unit must be removed at the end of the query. Until then matching and grouping still
    /// see them. Always false if the engine removes names immediately.
    pub drop_name: bool,
    /// One per step; [`ABSENT`] where there is no float.
    values: Vec<f64>,
    /// Empty, or one per step.
    histograms: Vec<Option<Arc<NativeHistogram>>>,
}

/// The value of a series at one step.
#[derive(Debug, Clone, Copy)]
pub enum ColumnCell<'a> {
    Absent,
    Float(f64),
    Histogram(&'a Arc<NativeHistogram>),
}

impl ColumnCell<'_> {
    pub fn is_absent(&self) -> bool {
        matches!(self, ColumnCell::Absent)
    }
}

impl SeriesColumn {
    /// Creates a series without values.
    pub fn new(labels: Labels, steps: usize) -> SeriesColumn {
        SeriesColumn { labels, drop_name: false, values: vec![ABSENT; steps], histograms: Vec::new() }
    }

    pub fn from_floats(labels: Labels, values: Vec<f64>) -> SeriesColumn {
        SeriesColumn { labels, drop_name: false, values, histograms: Vec::new() }
    }

    pub fn steps(&self) -> usize {
        self.values.len()
    }

    /// Whether a decoded series has `steps` steps.
    pub fn has_steps(&self, steps: usize) -> bool {
        self.values.len() == steps && (self.histograms.is_empty() || self.histograms.len() == steps)
    }

    #[inline]
    pub fn get(&self, step: usize) -> ColumnCell<'_> {
        let value = self.values[step];
        if !is_absent(value) {
            return ColumnCell::Float(value);
        }
        match self.histograms.get(step) {
            Some(Some(histogram)) => ColumnCell::Histogram(histogram),
            _ => ColumnCell::Absent,
        }
    }

    /// Returns the float at a step, if there is one.
    #[inline]
    pub fn float(&self, step: usize) -> Option<f64> {
        let value = self.values[step];
        (!is_absent(value)).then_some(value)
    }

    /// All floats; [`ABSENT`] where there is none.
    pub fn floats(&self) -> &[f64] {
        &self.values
    }

    pub fn has_histograms(&self) -> bool {
        !self.histograms.is_empty()
    }

    #[inline]
    pub fn set(&mut self, step: usize, value: f64) {
        self.values[step] = value;
        if let Some(slot) = self.histograms.get_mut(step) {
            *slot = None;
        }
    }

    pub fn set_histogram(&mut self, step: usize, histogram: Arc<NativeHistogram>) {
        if self.histograms.is_empty() {
            self.histograms = vec![None; self.values.len()];
        }
        self.values[step] = ABSENT;
        self.histograms[step] = Some(histogram);
    }

    pub fn clear(&mut self, step: usize) {
        self.set(step, ABSENT);
    }

    /// Sets a step to a cell of another series.
    #[inline]
    pub fn set_cell(&mut self, step: usize, from: ColumnCell<'_>) {
        match from {
            ColumnCell::Absent => self.clear(step),
            ColumnCell::Float(value) => self.set(step, value),
            ColumnCell::Histogram(histogram) => self.set_histogram(step, Arc::clone(histogram)),
        }
    }

    /// Applies `f` to each float and removes all histograms.
    pub fn map_floats(&mut self, mut f: impl FnMut(f64) -> f64) {
        self.histograms = Vec::new();
        for value in &mut self.values {
            if !is_absent(*value) {
                *value = f(*value);
            }
        }
    }

    /// Whether no step has a value.
    pub fn is_empty(&self) -> bool {
        let (groups, rest) = self.values.as_chunks::<STEPS_PER_SCAN>();
        are_absent(rest) && groups.iter().all(|group| are_absent(group)) && self.histograms.iter().all(Option::is_none)
    }

    /// Returns a range of steps outside of which there is no value. Series that live shortly occupy few steps.
    pub fn occupied_steps(&self) -> Range<usize> {
        if self.has_histograms() {
            return 0..self.steps();
        }
        let (groups, rest) = self.values.as_chunks::<STEPS_PER_SCAN>();
        let first = groups.iter().take_while(|group| are_absent(*group)).count();
        if !are_absent(rest) {
            return first * STEPS_PER_SCAN..self.steps();
        }

        let trailing = groups[first..].iter().rev().take_while(|group| are_absent(*group)).count();
        first * STEPS_PER_SCAN..(groups.len() - trailing) * STEPS_PER_SCAN
    }

    #[inline]
    pub fn has_value(&self, step: usize) -> bool {
        !self.get(step).is_absent()
    }

    /// Adds the values of `other` at steps where `self` has none. Returns the first step where both have one as an
    /// error.
    pub fn merge(&mut self, other: &SeriesColumn) -> Result<(), usize> {
        for step in other.occupied_steps() {
            let cell = other.get(step);
            if cell.is_absent() {
                continue;
            }
            if self.has_value(step) {
                return Err(step);
            }
            self.set_cell(step, cell);
        }
        Ok(())
    }

    /// The approximate size in memory in bytes, for budgets.
    pub fn size(&self) -> usize {
        let histograms: usize = self.histograms.iter().map(|h| 8 + h.as_ref().map_or(0, |h| h.size())).sum();
        96 + self.labels.packed().len() + 8 * self.values.len() + histograms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grids_have_the_steps_of_their_range() {
        let check = |start, end, step, want: &[i64]| {
            let grid = StepGrid::range(start, end, step);
            assert_eq!((0..grid.steps).map(|i| grid.time(i)).collect::<Vec<_>>(), want);
        };
        check(0, 30, 10, &[0, 10, 20, 30]);
        check(5, 29, 10, &[5, 15, 25]);
        check(5, 5, 10, &[5]);
        check(5, 4, 10, &[]);
        check(0, 2, 0, &[0, 1, 2]);
    }

    #[test]
    fn occupied_steps_have_all_values() {
        for steps in 0..30 {
            assert!(SeriesColumn::new(Labels::empty(), steps).occupied_steps().is_empty());
            for (first, last) in (0..steps).flat_map(|last| (0..=last).map(move |first| (first, last))) {
                let mut column = SeriesColumn::new(Labels::empty(), steps);
                column.set(first, f64::NAN);
                column.set(last, 0.0);
                let occupied = column.occupied_steps();
                assert!(!column.is_empty() && occupied.contains(&first) && occupied.contains(&last));
                assert!(occupied.end <= steps && occupied.len() < last - first + 2 * STEPS_PER_SCAN);
            }
        }
    }

    #[test]
    fn series_merge_unless_they_overlap() {
        let column = |values: &[f64]| SeriesColumn::from_floats(Labels::empty(), values.to_vec());
        let mut merged = column(&[1.0, ABSENT, f64::NAN]);
        assert_eq!(merged.merge(&column(&[ABSENT, 2.0, ABSENT])), Ok(()));
        assert_eq!(merged.float(1), Some(2.0));
        assert!(merged.float(2).is_some_and(f64::is_nan));
        assert_eq!(merged.merge(&column(&[ABSENT, ABSENT, 1.0])), Err(2));
    }
}

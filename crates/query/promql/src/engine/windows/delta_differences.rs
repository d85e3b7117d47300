//! `rate` and `increase` of deltas with known intervals, which can have shares in windows that they are not in.

use super::RangeSeries;
use crate::functions::{
    delta_shares::add_extra_shares,
    rate::{DifferenceKind, extrapolated_difference},
    window::WindowAnnotations,
};
use eval::{binary::OwnedCell, column::SeriesColumn};

impl RangeSeries<'_> {
    /// Returns `None` for other series and functions.
    pub fn delta_differences(
        &self,
        how: DifferenceKind,
        annotations: &mut WindowAnnotations<'_>,
    ) -> Option<SeriesColumn> {
        if self.spec.delta_reach_ms == 0 || !self.samples.has_delta_intervals() {
            return None;
        }

        let mut column = SeriesColumn::new(self.labels.clone(), self.grid.steps);
        let mut result = OwnedCell::Absent;
        for step in 0..self.grid.steps {
            // A window can take long.
            if self.budget.is_cancelled() {
                break;
            }
            if step == 0 || !self.spec.is_fixed {
                result = self.delta_difference(self.spec.end(self.grid, step), how, annotations);
            }
            column.set_cell(step, result.as_cell());
        }
        Some(column)
    }

    fn delta_difference(&self, end: i64, how: DifferenceKind, annotations: &mut WindowAnnotations<'_>) -> OwnedCell {
        let bounds = (end.saturating_sub(self.spec.range_ms), end);
        let window = self.samples.find_window(bounds, 0);
        let whole = extrapolated_difference(&window, how, annotations);
        if matches!(whole, OwnedCell::Absent) && !window.is_empty() {
            // Its samples do not fit together, or the sender has changed to a counter.
            return whole;
        }
        add_extra_shares(whole, &self.samples.find_window(bounds, self.spec.delta_reach_ms), how, annotations)
    }
}

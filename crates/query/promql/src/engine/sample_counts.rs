//! Counts the samples that the steps of the query read, for query statistics. Subqueries count with the values that
//! they return.

use crate::{
    engine::{PromqlEngine, selector::SampleField, windows::RangeSeries},
    sample_stats::{SampleStats, histogram_sample_count},
};
use eval::column::{ColumnCell, SeriesColumn, StepGrid};

impl PromqlEngine<'_> {
    /// Returns the statistics, if they are enabled and `grid` is that of the query itself.
    fn stats_of_grid(&self, grid: StepGrid) -> Option<&SampleStats> {
        self.options.sample_stats.as_deref().filter(|_| grid == self.counted_grid)
    }

    /// Counts the samples that an instant selector picked for a series.
    pub(super) fn count_instants(&self, column: &SeriesColumn, what: SampleField, grid: StepGrid) {
        let Some(tally) = self.stats_of_grid(grid) else { return };
        for step in 0..grid.steps {
            match column.get(step) {
                ColumnCell::Absent => {}
                ColumnCell::Histogram(histogram) if what == SampleField::Value => {
                    tally.add(grid.time(step), histogram_sample_count(histogram))
                }
                ColumnCell::Float(_) | ColumnCell::Histogram(_) => tally.add(grid.time(step), 1),
            }
        }
    }

    /// Counts the samples of a window that all steps have.
    pub(super) fn count_at_all_steps(&self, samples: usize, grid: StepGrid) {
        let Some(tally) = self.stats_of_grid(grid) else { return };
        (0..grid.steps).for_each(|step| tally.add(grid.time(step), samples as u64));
    }

    /// Counts the samples in all windows of a series.
    pub(super) fn count_windows(&self, series: &RangeSeries<'_>, grid: StepGrid) {
        let Some(tally) = self.stats_of_grid(grid) else { return };
        series.for_each_window(|step, window| {
            let histograms: u64 = window.histograms.iter().map(|point| histogram_sample_count(&point.value)).sum();
            tally.add(grid.time(step), window.times.len() as u64 + histograms);
        });
    }
}

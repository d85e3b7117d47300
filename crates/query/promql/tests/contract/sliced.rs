//! A source that wants its series to be read in short slices of time.

use eval::source::{LabelTask, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use model::{Matcher, TimeRange};

/// A slice has at least one part in this many of the range, so that long ranges have few.
const MIN_SLICE_DIVISOR: i64 = 20;

pub struct SlicedSource<'s> {
    pub series: &'s dyn SeriesSource,
    pub slice_ms: i64,
}

impl SeriesSource for SlicedSource<'_> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        self.series.select_runs(selection, ways)
    }

    fn push_down(&self, _: &SampleSelection<'_>, _: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        Ok(None)
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, _: &[Matcher], _: TimeRange) -> Option<i64> {
        None
    }

    fn slice_end(&self, _: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        let length_ms = self.slice_ms.max((range.max - range.min) / MIN_SLICE_DIVISOR);
        Ok(Some(range.max.min(range.min.saturating_add(length_ms - 1))))
    }
}

//! Gives PromQL the counters as figures read them. `rate` takes each fall for a reset, so one low sample would add the
//! whole value of a counter to a tile, and could turn it red.

use super::list_increases;
use eval::source::{LabelTask, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use model::rows::DELTA_START;
use model::{Matcher, SeriesSamples, TimeRange};

/// None of its counters falls.
pub struct MendedCounters<'s>(pub &'s dyn SeriesSource);

impl SeriesSource for MendedCounters<'_> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let mut runs: Vec<SeriesIter<'_>> = Vec::new();
        for run in self.0.select_runs(selection, ways)? {
            runs.push(Box::new(run.map(|series| series.map(mend_counter))));
        }
        Ok(runs)
    }

    /// Other members would evaluate the samples as they are stored.
    fn push_down(&self, _: &SampleSelection<'_>, _: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        Ok(None)
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, _: &[Matcher], _: TimeRange) -> Option<i64> {
        None
    }

    fn slice_end(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        self.0.slice_end(matchers, range)
    }
}

fn mend_counter(mut series: SeriesSamples) -> SeriesSamples {
    // PromQL reads deltas and the computed counters of spans exactly.
    let is_exact = series.repeat_ms > 0 || series.starts.contains(&DELTA_START);
    if is_exact || series.values.iter().filter(|value| value.is_finite()).is_sorted() {
        return series;
    }

    let (_, increases) = list_increases(&series, &[]);
    let mut increases = increases.into_iter().peekable();
    let mut total = None;
    for (time_ms, value) in series.times.iter().zip(&mut series.values).filter(|(_, value)| value.is_finite()) {
        let gain = increases.next_if(|increase| increase.time_ms == *time_ms).map_or(0.0, |increase| increase.amount);
        *value = total.map_or(*value, |total| total + gain);
        total = Some(*value);
    }
    // A new start would be a reset too.
    if let Some(first_ms) = series.starts.first().copied() {
        series.starts.fill(first_ms);
    }
    series
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::increases::tests::series_of;

    fn check(values: &[f64], starts: &[i64], expected: &[f64]) {
        let mended = mend_counter(series_of(values, starts));
        assert_eq!(format!("{:?}", mended.values), format!("{expected:?}"), "{values:?}");
        assert!(mended.starts.windows(2).all(|pair| pair[0] == pair[1]), "{values:?}");
    }

    #[test]
    fn a_counter_gains_only_its_increases() {
        check(&[5e8, 5e8 + 9.0, 5e8 + 8.0, 5e8 + 20.0], &[], &[5e8, 5e8 + 9.0, 5e8 + 9.0, 5e8 + 20.0]);
        check(&[100.0, 103.0, f64::NAN, 2.0, 4.0], &[], &[100.0, 103.0, f64::NAN, 105.0, 107.0]);
        // Two replicas write into one series.
        check(&[50.0, 7.0, 52.0, 8.0], &[1, 12, 1, 12], &[50.0, 57.0, 59.0, 60.0]);
        check(&[5.0, 2.0], &[DELTA_START; 2], &[5.0, 2.0]);
    }
}

//! `rate` and `increase` of native histograms. While a counter keeps its buckets and only grows, a result is computed
//! in one pass over two stored samples.

use super::RangeSeries;
use crate::{
    ast::RangeEdges,
    engine::{histogram_totals::has_only_grown, step_totals::StepTotals},
    functions::{
        rate::{DifferenceKind, SampleTimes, extrapolated_difference},
        window::WindowAnnotations,
    },
};
use eval::{column::SeriesColumn, histogram::NativeHistogram};
use model::{Histogram, SharedTimes, histogram::ResetHint, rows::HistogramSample};
use std::sync::Arc;

impl RangeSeries<'_> {
    /// Returns the results of [`extrapolated_difference`] for a stored counter without floats, otherwise `None`.
    /// With `allows_totals`, steps may have totals instead of a value in the column.
    pub fn histogram_differences(
        &self,
        how: DifferenceKind,
        allows_totals: bool,
        annotations: &mut WindowAnnotations<'_>,
    ) -> Option<(SeriesColumn, Option<StepTotals>)> {
        let stored = &self.samples.stored_histograms[..];
        let slides = self.spec.edges == RangeEdges::Plain && !self.spec.is_fixed;
        if !slides || !how.is_counter || stored.is_empty() || !self.samples.times.is_empty() {
            return None;
        }

        let times: SharedTimes = stored.iter().map(|sample| sample.time).collect();
        let windows = self.spec.layout(&times, self.grid);
        let reached = self.spec.reached_steps(&times, self.grid);

        let mut totals: Option<StepTotals> = None;
        let mut column = SeriesColumn::new(self.labels.clone(), self.grid.steps);
        let mut runs = stored.chunk_by(is_steady);
        let mut run = 0..0;
        let mut layout = None;
        for (position, step) in self.budget.steps(reached).enumerate() {
            let end = self.spec.end(self.grid, step);
            let start = end.saturating_sub(self.spec.range_ms);
            let within = windows.window(position);
            let Some(first) = stored[within.clone()].first() else { continue };
            let starts_at_zero = how.starts_at_zero(SampleTimes { time: first.time, start: first.start }, start);
            if within.len() < 2 && !starts_at_zero {
                continue;
            }

            while run.end < within.end {
                run = run.end..run.end + runs.next()?.len();
                layout = regular_layout(&stored[run.start].value);
            }
            let Some(layout) = layout.as_ref().filter(|_| run.start <= within.start && !starts_at_zero) else {
                // Such a window can take long.
                if self.budget.is_cancelled() {
                    break;
                }
                let window = self.samples.window(0..0, 0..0, within.clone(), (start, end));
                column.set_cell(step, extrapolated_difference(&window, how, annotations).as_cell());
                continue;
            };

            let first = &first.value;
            let last = &stored[within.end - 1].value;
            let grown = last.count - first.count;
            let factor = windows.factor_at(position, how, first.count, grown);
            if allows_totals && totals.is_none() {
                totals = Some(StepTotals::new(layout, self.grid.steps));
            }
            match totals.as_mut().filter(|totals| totals.accepts(layout)) {
                Some(totals) => totals.add(step, grown * factor, (last.sum - first.sum) * factor),
                None => column.set_histogram(step, Arc::new(scaled_difference(layout, first, last, factor))),
            }
        }
        Some((column, totals))
    }
}

fn is_steady(before: &HistogramSample, now: &HistogramSample) -> bool {
    now.start == before.start
        && now.start <= before.time
        && before.value.reset != ResetHint::Gauge
        && matches!(now.value.reset, ResetHint::Unknown | ResetHint::No)
        && has_only_grown(&now.value, &before.value)
}

/// Converts a histogram if each of its counts takes part in a subtraction.
fn regular_layout(stored: &Histogram) -> Option<NativeHistogram> {
    let layout = NativeHistogram::from_model(stored);
    let is_complete = layout.positive.len() == stored.positive.len() && layout.negative.len() == stored.negative.len();
    let has_unused = if layout.is_custom() { !layout.negative.is_empty() } else { layout.has_covered_buckets() };
    (is_complete && !has_unused).then_some(layout)
}

fn scaled_difference(layout: &NativeHistogram, first: &Histogram, last: &Histogram, factor: f64) -> NativeHistogram {
    let side = |buckets: &[(i32, f64)], first: &[f64], last: &[f64]| {
        let counts = first.iter().zip(last).map(|(first, last)| (last - first) * factor);
        buckets.iter().map(|(index, _)| *index).zip(counts).collect()
    };
    NativeHistogram {
        schema: last.schema,
        zero_threshold: last.zero_threshold,
        zero_count: (last.zero_count - if layout.is_custom() { 0.0 } else { first.zero_count }) * factor,
        count: (last.count - first.count) * factor,
        sum: (last.sum - first.sum) * factor,
        reset: ResetHint::Gauge,
        positive: side(&layout.positive, &first.positive, &last.positive),
        negative: side(&layout.negative, &first.negative, &last.negative),
        custom: Arc::clone(&layout.custom),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::windows::{RangeSpec, WindowedSamples};
    use eval::{budget::EvalBudget, column::StepGrid};
    use model::{
        Labels, SeriesSamples,
        histogram::{BucketSpan, CUSTOM_BUCKETS},
    };
    use proptest::prelude::*;

    /// A counter to which something unusual happens at small numbers.
    fn counter(events: &[u8]) -> SeriesSamples {
        let positive_spans = vec![BucketSpan { offset: 0, length: 3 }];
        let mut now = Histogram { positive_spans, positive: vec![1.0; 3], ..Histogram::default() };
        let mut start = 0;
        let mut series = SeriesSamples::default();
        for (time, &event) in (10i64..).step_by(10).zip(events) {
            now.reset = ResetHint::from_code(event.into());
            match event {
                4 => now.positive[0] = 0.0,
                5 => now.schema = i32::from(now.schema == 0),
                6 => now.schema = CUSTOM_BUCKETS,
                7 => now.zero_threshold = 1.0 - now.zero_threshold,
                8 | 9 => start = time - [5, 15][usize::from(event - 8)],
                10 => now.zero_count += 1.0,
                _ => now.positive[usize::from(event % 3)] += f64::from(event),
            }
            now.count += f64::from(event);
            now.sum += f64::from(event) / 7.0 - 2.0;
            series.histograms.push(HistogramSample { time, start, value: Arc::new(now.clone()) });
        }
        series
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn differences_equal_those_of_each_window(events in prop::collection::vec(0u8..70, 1..40), range_ms in 1i64..90, step in 3i64..60, per_second: bool, has_start_times: bool) {
            let spec = RangeSpec { range_ms, edges: RangeEdges::Plain, first_end: 0, is_fixed: false, lookback: 0, layouts: Default::default() };
            let is_cancelled = || false;
            let budget = EvalBudget::new(1 << 30, &is_cancelled);
            let samples = WindowedSamples::from_series(counter(&events));
            let grid = StepGrid::range(0, 450, step);
            let series = RangeSeries { labels: Labels::empty(), drop_name: false, samples, spec: &spec, grid, budget: &budget };
            let how = DifferenceKind { is_counter: true, per_second, has_start_times };

            let [mut got_notes, mut want_notes] = ["m"; 2].map(WindowAnnotations::new);
            let (got, _) = series.histogram_differences(how, false, &mut got_notes).expect("a counter");
            let mut want = SeriesColumn::new(Labels::empty(), grid.steps);
            series.for_each_window(|step, window| want.set_cell(step, extrapolated_difference(&window, how, &mut want_notes).as_cell()));
            prop_assert_eq!(format!("{got:?}"), format!("{want:?}"));
            prop_assert_eq!(got_notes.items, want_notes.items);
        }
    }
}

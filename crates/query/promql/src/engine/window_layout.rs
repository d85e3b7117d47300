//! The positions of windows in the samples of a series, and the factors of extrapolation that depend only on sample
//! times.
//!
//! Series that are scraped together have the same times and share a layout. A step of `rate` then costs a subtraction,
//! a comparison and a multiplication.

use crate::engine::windows::advance_window;
use crate::functions::rate::{CoveredSpan, DifferenceKind};
use eval::column::{ABSENT, StepGrid};
use model::SharedTimes;
use std::cell::OnceCell;
use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

/// The most memory that a [`LayoutCache`] uses besides its last layout. It is not charged to the query.
const MAX_CACHE_BYTES: usize = 1 << 20;

/// The layouts of recent series. Series are sorted by labels, so those of different targets take turns.
#[derive(Default)]
pub(super) struct LayoutCache {
    last: Option<Rc<WindowLayout>>,
    /// By the first time, the last time, and their number.
    by_outline: HashMap<(i64, i64, usize), Rc<WindowLayout>>,
    bytes: usize,
}

impl LayoutCache {
    /// Returns the layout for these times, from `create` if it is not cached.
    pub fn get_or_create(&mut self, times: &SharedTimes, create: impl FnOnce() -> WindowLayout) -> Rc<WindowLayout> {
        let fits = |layout: &&Rc<WindowLayout>| layout.times == *times;
        if let Some(last) = self.last.as_ref().filter(fits) {
            return Rc::clone(last);
        }
        let outline = (times.first().copied().unwrap_or(0), times.last().copied().unwrap_or(0), times.len());
        let layout = self.by_outline.get(&outline).filter(fits).cloned().unwrap_or_else(|| {
            let layout = Rc::new(create());
            if self.bytes + layout.memory_bytes() > MAX_CACHE_BYTES {
                self.by_outline.clear();
                self.bytes = 0;
            }
            self.bytes += layout.memory_bytes();
            self.by_outline.insert(outline, Rc::clone(&layout));
            layout
        });
        Rc::clone(self.last.insert(layout))
    }
}

/// Returns the steps whose times are at least `from` and less than `until`.
pub(super) fn steps_between(grid: StepGrid, from: i64, until: i64) -> Range<usize> {
    let steps_before = |time: i64| {
        let steps = time.max(grid.start).abs_diff(grid.start).div_ceil(grid.step.unsigned_abs());
        steps.min(grid.steps as u64) as usize
    };
    steps_before(from)..steps_before(until)
}

/// The windows of consecutive steps, which are numbered from 0 here.
pub(super) struct WindowLayout {
    times: SharedTimes,
    /// Milliseconds.
    range: i64,
    windows: Vec<StepWindow>,
    extrapolations: OnceCell<Vec<StepExtrapolation>>,
}

/// The range of samples in a step's window, and the end of the window.
#[derive(Clone, Copy)]
struct StepWindow {
    from: u32,
    to: u32,
    end: i64,
}

/// The extrapolation of one step.
#[derive(Clone, Copy)]
struct StepExtrapolation {
    /// The factor for the difference, unless the counter was so close to zero at the start of the window that zero
    /// limits the extrapolation.
    factor: f64,
    /// Zero cannot limit the extrapolation if the first value is more than this times the increase.
    zero_ratio: f64,
}

/// Covers the rounding errors of the fast comparison.
const ROUNDING_MARGIN: f64 = 1.0 + 1e-9;

impl WindowLayout {
    /// Creates the layout for samples at `times`. `ends` are the ends of the windows, ascending, and `margins` is how
    /// far windows extend beyond their start and end, in milliseconds.
    pub fn new(times: &SharedTimes, range: i64, margins: (i64, i64), ends: impl Iterator<Item = i64>) -> WindowLayout {
        let mut floats = 0..0;
        let slice: &[i64] = times;
        let windows = ends.map(|end| {
            let low = end.saturating_sub(range).saturating_sub(margins.0);
            advance_window(&mut floats, slice.len(), |at| slice[at], low, end.saturating_add(margins.1));
            StepWindow { from: floats.start as u32, to: floats.end as u32, end }
        });
        WindowLayout { windows: windows.collect(), times: times.clone(), range, extrapolations: OnceCell::new() }
    }

    fn memory_bytes(&self) -> usize {
        let step_bytes = size_of::<StepWindow>() + size_of::<StepExtrapolation>();
        size_of::<WindowLayout>() + size_of_val(&*self.times) + step_bytes * self.windows.len()
    }

    /// Returns the range of samples in a step's window.
    pub fn window(&self, step: usize) -> Range<usize> {
        let window = self.windows[step];
        window.from as usize..window.to as usize
    }

    /// Returns the results of [`crate::functions::rate::extrapolated_difference`] for all windows. `drops` are the
    /// indexes of values that are less than their predecessors, and these predecessors. Once `is_cancelled` returns
    /// true, the result is incomplete and must not be used.
    pub fn differences(
        &self,
        values: &[f64],
        drops: (&[usize], &[f64]),
        how: DifferenceKind,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Vec<f64> {
        let slopes = self.extrapolations.get_or_init(|| self.slopes(how));
        if drops.0.is_empty() {
            let difference = |(window, slope): (&StepWindow, &StepExtrapolation)| match values
                [window.from as usize..window.to as usize]
            {
                [begin, .., end] => (end - begin) * self.factor(window, slope, how, begin, end - begin),
                _ => ABSENT,
            };
            return self.windows.iter().zip(slopes).map(difference).collect();
        }

        let mut passed = 0..0;
        let mut ended = false;
        let steps = self.windows.iter().zip(slopes);
        steps
            .map(|(window, slope)| {
                let from = window.from as usize;
                let to = window.to as usize;
                if to - from < 2 {
                    return ABSENT;
                }
                let begin = values[from];
                let mut grown = values[to - 1] - begin;
                // A window can have many drops, so check for cancellation here.
                ended = ended || is_cancelled();
                if ended {
                    return ABSENT;
                }
                // A drop counts if both of its samples are within the window.
                advance_window(&mut passed, drops.0.len(), |at| drops.0[at] as i64, from as i64, to as i64 - 1);
                drops.1[passed.clone()].iter().for_each(|before| grown += before);
                grown * self.factor(window, slope, how, begin, grown)
            })
            .collect()
    }

    /// Returns the factor that extrapolates the difference of a step, whose window has at least two samples.
    #[inline]
    pub fn factor_at(&self, step: usize, how: DifferenceKind, begin: f64, grown: f64) -> f64 {
        let slopes = self.extrapolations.get_or_init(|| self.slopes(how));
        self.factor(&self.windows[step], &slopes[step], how, begin, grown)
    }

    #[inline]
    fn factor(
        &self,
        window: &StepWindow,
        slope: &StepExtrapolation,
        how: DifferenceKind,
        begin: f64,
        grown: f64,
    ) -> f64 {
        let is_near_zero = how.is_counter && begin <= slope.zero_ratio * grown && grown > 0.0 && begin >= 0.0;
        if is_near_zero { self.factor_near_zero(window, how, begin, grown) } else { slope.factor }
    }

    fn slopes(&self, how: DifferenceKind) -> Vec<StepExtrapolation> {
        let slope = |window: &StepWindow| {
            if window.to - window.from < 2 {
                return StepExtrapolation { factor: 0.0, zero_ratio: 0.0 };
            }
            let reach = self.covered_span(window);
            StepExtrapolation {
                factor: reach.extrapolation_factor(how.per_second.then_some(self.range)),
                zero_ratio: reach.to_start / reach.sampled * ROUNDING_MARGIN,
            }
        };
        self.windows.iter().map(slope).collect()
    }

    fn covered_span(&self, window: &StepWindow) -> CoveredSpan {
        let times: &[i64] = &self.times;
        let ends = (times[window.from as usize], times[window.to as usize - 1]);
        CoveredSpan::new(ends, (window.to - window.from) as usize, (window.end - self.range, window.end))
    }

    /// Returns the factor for a counter with this first value and increase, for which zero can limit the extrapolation.
    #[cold]
    fn factor_near_zero(&self, window: &StepWindow, how: DifferenceKind, begin: f64, grown: f64) -> f64 {
        let reach = self.covered_span(window).limited_by_zero(begin, grown);
        reach.extrapolation_factor(how.per_second.then_some(self.range))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::functions::{
        rate,
        window::{SampleWindow as Samples, WindowAnnotations},
    };
    use eval::binary::OwnedCell;
    use proptest::prelude::*;

    #[test]
    fn layouts_are_reused_for_equal_times_only() {
        let mut cache = LayoutCache::default();
        let long: Vec<i64> = (0..MAX_CACHE_BYTES as i64 / 8).collect();
        let cases: [(&[i64], bool); 8] = [
            (&[1, 2, 9], true),
            (&[2, 3], true),
            (&[1, 2, 9], false),
            (&[1, 5, 9], true),
            (&[], true),
            (&[2, 3], false),
            (&long, true),
            (&[2, 3], true),
        ];
        for (at, (times, is_new)) in cases.into_iter().enumerate() {
            let times = SharedTimes::from(times.to_vec());
            let mut was_created = false;
            let layout = cache.get_or_create(&times, || {
                was_created = true;
                WindowLayout::new(&times, 5, (0, 0), [5, 10].into_iter())
            });
            assert!(layout.times == times && was_created == is_new, "case {at}");
        }
    }

    proptest! {
        /// Counters with resets and gaps, that begin at or far from zero, and gauges.
        #[test]
        fn differences_equal_those_of_each_window(
            gaps in prop::collection::vec(prop_oneof![4 => Just(15_000i64), 1 => 1i64..200_000], 1..60),
            growth in prop::collection::vec(prop_oneof![4 => 0.0f64..50.0, 1 => Just(0.0), 1 => -900.0f64..0.0], 60),
            begin in prop_oneof![Just(0.0), 0.0f64..10.0, Just(1e9)],
            (range, step) in (1i64..400_000, 1i64..100_000),
            (is_counter, per_second) in any::<(bool, bool)>(),
        ) {
            let times: SharedTimes = gaps.iter().scan(1_000_000, |at, gap| { *at += gap; Some(*at) }).collect();
            let grow = |at: &mut f64, by: &f64| { *at = if *at + by < 0.0 && is_counter { 0.0 } else { *at + by }; Some(*at) };
            let values: Vec<f64> = growth[..times.len()].iter().scan(begin, grow).collect();
            let drops: Vec<usize> = (1..values.len()).filter(|at| values[*at] < values[at - 1]).collect();
            let before: Vec<f64> = drops.iter().map(|at| values[at - 1]).collect();
            let how = DifferenceKind { is_counter, per_second, has_start_times: false };
            let ends: Vec<i64> = (0..80).map(|at| 1_000_000 + at * step).collect();
            let layout = WindowLayout::new(&times, range, (0, 0), ends.iter().copied());
            let got = layout.differences(&values, if is_counter { (&drops, &before) } else { Default::default() }, how, &|| false);
            for (at, end) in ends.into_iter().enumerate() {
                let floats = layout.window(at);
                let inside = |time: i64| time > end - range && time <= end;
                let right = times.iter().enumerate().all(|(place, time)| floats.contains(&place) == inside(*time));
                prop_assert!(right, "{:?} of {:?} up to {}", floats, times, end);
                let window = Samples {
                    times: &times[floats.clone()],
                    offset: floats.start,
                    values: &values[floats],
                    starts: &[],
                    drops: None,
                    histograms: &[],
                    start: end - range,
                    end, repeat_ms: 0 };
                let want = match rate::extrapolated_difference(&window, how, &mut WindowAnnotations::new("m")) {
                    OwnedCell::Float(value) => value,
                    _ => ABSENT,
                };
                prop_assert_eq!(got[at].to_bits(), want.to_bits(), "{} and {}", got[at], want);
            }
        }
    }
}

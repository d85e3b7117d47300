//! Counters that list only the samples that change ([`SeriesSamples::repeat_ms`]). They cost by their changes and the
//! steps of the query, and not by the time that they cover.
//!
//! Samples are restored around each edge of a window. A window then has its real first and last samples, and functions
//! weigh those between them by [`SampleWindow::weight`](crate::functions::window::SampleWindow::weight).

use eval::column::ABSENT;
use model::SeriesSamples;

pub(super) struct ComputedCounter<'s> {
    pub times: &'s [i64],
    pub values: &'s [f64],
    pub starts: &'s [i64],
    pub repeat_ms: i64,
}

impl ComputedCounter<'_> {
    /// Returns the time of the next listed sample, if it is of the same run.
    fn next_in_run(&self, at: usize) -> Option<i64> {
        (self.starts.get(at + 1) == Some(&self.starts[at])).then(|| self.times[at + 1])
    }

    fn round_down(&self, millis: i64) -> i64 {
        millis.saturating_sub(millis.rem_euclid(self.repeat_ms))
    }

    /// Adds the two samples up to each edge, the one after it, and the one before each change. `edges` must ascend.
    pub fn restore_around(&self, edges: impl Iterator<Item = i64>) -> SeriesSamples {
        let repeat_ms = self.repeat_ms;
        let around = |time: i64| [time.saturating_sub(repeat_ms), time, time.saturating_add(repeat_ms)];
        let mut wanted = edges.flat_map(|edge| around(self.round_down(edge))).peekable();

        let mut times = Vec::with_capacity(self.times.len());
        let mut restored = SeriesSamples { repeat_ms, ..SeriesSamples::default() };
        for (at, listed) in self.times.iter().enumerate() {
            times.push(*listed);
            if let Some(next) = self.next_in_run(at) {
                for time in std::iter::from_fn(|| wanted.next_if(|time| *time < next)).chain([next - repeat_ms]) {
                    if times.last() < Some(&time) {
                        times.push(time);
                    }
                }
            }
            restored.values.resize(times.len(), self.values[at]);
            restored.starts.resize(times.len(), self.starts[at]);
        }
        SeriesSamples { times: times.into(), ..restored }
    }

    /// Returns the growth per `unit_ms` in the windows with these ascending ends.
    ///
    /// All events are counted, so nothing is extrapolated from the samples within a window, which would lose its first
    /// interval. A window has the whole intervals that fit into it.
    pub fn increases(&self, ends: impl Iterator<Item = i64>, range_ms: i64, unit_ms: i64) -> Vec<f64> {
        let counted_ms = self.round_down(range_ms);
        let units = counted_ms as f64 / unit_ms as f64;
        let mut left = CounterCursor::default();
        let mut right = CounterCursor::default();

        let increase = |end: i64| {
            let end = self.round_down(end);
            left.advance(self, end.saturating_sub(counted_ms));
            right.advance(self, end);
            let has_samples =
                left.passed < right.passed || right.passed > 0 && self.next_in_run(right.passed - 1).is_some();
            let grown = right.value - left.value + (right.carried - left.carried);
            if has_samples && counted_ms > 0 { grown / units } else { ABSENT }
        };
        ends.map(increase).collect()
    }
}

/// The growth of a counter up to some time is `value + carried`.
#[derive(Default)]
struct CounterCursor {
    /// The number of listed samples up to that time.
    passed: usize,
    value: f64,
    carried: f64,
}

impl CounterCursor {
    fn advance(&mut self, counter: &ComputedCounter<'_>, until: i64) {
        let ComputedCounter { times, values, starts, .. } = counter;
        while times.get(self.passed).is_some_and(|time| *time <= until) {
            let at = self.passed;
            if at == 0 || starts[at] != starts[at - 1] {
                // As in OpenTelemetry, a run that starts with its first sample does not start at zero.
                self.carried += self.value - if starts[at] < times[at] { 0.0 } else { values[at] };
            }
            self.value = values[at];
            self.passed += 1;
        }
    }
}

/// Restores the samples that an instant selector needs at these ascending times.
pub(super) fn restore_at(series: SeriesSamples, steps: impl Iterator<Item = i64>) -> SeriesSamples {
    if series.repeat_ms == 0 {
        return series;
    }
    let SeriesSamples { labels, times, values, starts, repeat_ms, .. } = series;
    let counter = ComputedCounter { times: &times, values: &values, starts: &starts, repeat_ms };
    SeriesSamples { labels, ..counter.restore_around(steps) }
}

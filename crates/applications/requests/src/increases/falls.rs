//! Explains the falls of a counter whose process states no restart. Taking each for a reset would count the whole value
//! of the counter again.

use model::SeriesSamples;

/// More falls in an hour are those of several processes behind one address.
const MAX_HOURLY_FALLS: usize = 3;
const HOUR_MS: i64 = 3_600_000;
/// A new process can serve so many times the highest rate of the series, and so many requests besides.
const BURST_FACTOR: f64 = 10.0;
const BURST_REQUESTS: f64 = 1000.0;
/// A smaller jump may be the first requests of an idle counter.
const MIN_JUMP: f64 = 10.0;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum CounterFall {
    Reset,
    /// The next sample goes on from the value before it.
    WrongSample,
    Unexplained,
}

pub struct FallJudge<'s> {
    series: &'s SeriesSamples,
    /// Per millisecond. Few series fall, so it is computed at the first fall.
    max_rate: Option<f64>,
    fall_times_ms: Vec<i64>,
}

impl<'s> FallJudge<'s> {
    pub fn new(series: &'s SeriesSamples) -> FallJudge<'s> {
        FallJudge { series, max_rate: None, fall_times_ms: Vec::new() }
    }

    /// Judges the sample at position `at`, which is lower than the one before. Positions must ascend.
    pub fn judge(&mut self, at: usize, previous_ms: i64, previous: f64) -> CounterFall {
        let SeriesSamples { times, values, .. } = self.series;
        let time_ms = times[at];
        let value = values[at];
        self.fall_times_ms.retain(|earlier_ms| time_ms - earlier_ms < HOUR_MS);
        if self.fall_times_ms.len() >= MAX_HOURLY_FALLS {
            self.fall_times_ms.remove(0);
            self.fall_times_ms.push(time_ms);
            return CounterFall::Unexplained;
        }
        self.fall_times_ms.push(time_ms);

        let max_rate = *self.max_rate.get_or_insert_with(|| find_max_rate(self.series));
        let usual_since = |since_ms: i64, until_ms: i64| max_rate * (until_ms - since_ms) as f64;
        let usual = usual_since(previous_ms, time_ms);
        let is_low = value <= usual || (value <= previous / 2.0 && value <= BURST_FACTOR * usual + BURST_REQUESTS);

        let next = (at + 1..values.len()).find(|next| values[*next].is_finite());
        if let Some(next) = next.filter(|next| values[*next] >= previous) {
            let has_jumped = values[next] - value > BURST_FACTOR * usual_since(time_ms, times[next]) + MIN_JUMP;
            if has_jumped || !is_low {
                return CounterFall::WrongSample;
            }
        }
        if is_low { CounterFall::Reset } else { CounterFall::Unexplained }
    }
}

/// Leaves out each rise that follows a fall, because it may only undo that.
fn find_max_rate(series: &SeriesSamples) -> f64 {
    let SeriesSamples { times, values, .. } = series;
    let mut max_rate: f64 = 0.0;
    let mut has_fallen = false;
    for at in 1..values.len() {
        let rise = values[at] - values[at - 1];
        if rise.is_finite() && !has_fallen {
            max_rate = max_rate.max(rise / (times[at] - times[at - 1]).max(1) as f64);
        }
        has_fallen = rise < 0.0;
    }
    max_rate
}

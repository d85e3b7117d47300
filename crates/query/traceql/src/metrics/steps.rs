//! The windows of time in which a metrics query counts spans, by their starts.

use model::TimeRange;
use serde::{Deserialize, Serialize};

pub const MAX_STEPS: u64 = 10_000;

const SECOND: i64 = 1_000_000_000;
/// A default step gives at most this many steps.
const DEFAULT_STEP_COUNT: u64 = 240;
/// From 15 seconds on, these are multiples of it, which span counts can answer.
const DEFAULT_STEP_SECONDS: [i64; 12] = [1, 5, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200];

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MetricsStepsError {
    #[error("end must be after start")]
    EmptyRange,
    #[error("step must be positive")]
    ZeroStep,
    #[error("the range has {0} steps; the limit is {MAX_STEPS}. Choose a longer step")]
    TooMany(u64),
    #[error("start, end or step is out of range")]
    OutOfRange,
}

/// Consecutive windows of equal width. All times are Unix nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricsSteps {
    range: TimeRange,
    width: i64,
    is_instant: bool,
    /// Other queriers need not know it, because their shares have only these spans.
    #[serde(skip)]
    clip: Option<TimeRange>,
}

impl MetricsSteps {
    /// Has a step at each multiple of `step`, from the last one up to `start` to the first one from `end` on. The step
    /// at `t` has the spans that start after `t - step` and up to `t`.
    pub fn range(start: i64, end: i64, step: i64) -> Result<MetricsSteps, MetricsStepsError> {
        if step <= 0 {
            return Err(MetricsStepsError::ZeroStep);
        }
        if end <= start {
            return Err(MetricsStepsError::EmptyRange);
        }
        let count = end.abs_diff(start) / step as u64;
        if count > MAX_STEPS {
            return Err(MetricsStepsError::TooMany(count));
        }
        let first = start.checked_sub(start.rem_euclid(step)).and_then(|time| time.checked_sub(step - 1));
        let last = end.checked_add((step - end.rem_euclid(step)) % step);
        let (first, last) = first.zip(last).ok_or(MetricsStepsError::OutOfRange)?;
        last.checked_sub(first).ok_or(MetricsStepsError::OutOfRange)?;
        Ok(MetricsSteps { range: TimeRange::new(first, last), width: step, is_instant: false, clip: None })
    }

    /// Has one step, at `end`, which includes both `start` and `end`.
    pub fn instant(start: i64, end: i64) -> Result<MetricsSteps, MetricsStepsError> {
        if end <= start {
            return Err(MetricsStepsError::EmptyRange);
        }
        let width = end.checked_sub(start).and_then(|width| width.checked_add(1));
        let width = width.ok_or(MetricsStepsError::OutOfRange)?;
        Ok(MetricsSteps { range: TimeRange::new(start, end), width, is_instant: true, clip: None })
    }

    /// Returns the step for a request that names none.
    pub fn default_step(start: i64, end: i64) -> i64 {
        let least = end.abs_diff(start).div_ceil(DEFAULT_STEP_COUNT * SECOND as u64) as i64;
        let whole_hours = (least + 3599) / 3600 * 3600;
        DEFAULT_STEP_SECONDS.into_iter().find(|seconds| *seconds >= least).unwrap_or(whole_hours) * SECOND
    }

    /// Leaves out the spans that start outside of a range. The steps stay, so the first and the last may cover less time.
    pub fn clipped_to(self, starts: TimeRange) -> MetricsSteps {
        MetricsSteps { clip: Some(starts), ..self }
    }

    /// Returns the starts that are counted.
    pub fn starts(&self) -> TimeRange {
        self.clip.map_or(self.range, |clip| clip.intersect(self.range))
    }

    /// Whether steps meet only at multiples of `nanos`.
    pub fn is_aligned_to(&self, nanos: i64) -> bool {
        self.is_instant || self.width % nanos == 0
    }

    pub(super) fn count(&self) -> usize {
        self.position_of(self.range.max) + 1
    }

    pub(super) fn seconds(&self) -> f64 {
        (self.width - i64::from(self.is_instant)) as f64 / SECOND as f64
    }

    /// The start must be within [`Self::starts`].
    #[inline]
    pub(super) fn position_of(&self, start: i64) -> usize {
        ((start - self.range.min) as u64 / self.width as u64) as usize
    }

    /// Its end is the time of the step.
    #[inline]
    pub(super) fn window(&self, position: usize) -> TimeRange {
        let first = self.range.min + position as i64 * self.width;
        TimeRange::new(first, first + (self.width - 1))
    }

    /// Returns the step of each row, or `None` if a row is in no step.
    pub(super) fn positions_of(&self, starts: &[i64], rows: &[u32]) -> Option<Vec<u32>> {
        // Rows are roughly ordered by time, so most need no division.
        let mut position = 0;
        let counted = self.starts();
        let mut window = self.window(position).intersect(counted);
        let mut positions = vec![0; rows.len()];
        for (out, row) in positions.iter_mut().zip(rows) {
            let start = starts[*row as usize];
            if !window.contains(start) {
                position = counted.contains(start).then(|| self.position_of(start))?;
                window = self.window(position).intersect(counted);
            }
            *out = position as u32;
        }
        Some(positions)
    }
}

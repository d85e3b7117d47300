//! Which lines a request of the crate `insights` needs, and in which detail.

use insights::{COARSE_RESOLUTION_SECONDS, CountSteps, SecondsInterval};
use model::clock::unix_nanos;
use model::{Matcher, TimeRange};

/// Lines are counted by the second for requests up to this length.
const MAX_FINE_SECONDS: i64 = 20 * 60;
const MAX_ZOOMED_ROWS: u64 = 5_000_000;
const MAX_CUT_ROWS: u64 = 100_000;
const MAX_FOLDED_BYTES: u64 = 256 << 20;
/// The most rows of history that come from the summaries of row groups. Only rollups give a longer one.
pub const MAX_HISTORY_ROWS: u64 = 50_000_000;

/// Applications are judged at the end of an interval, or now if that is earlier.
pub fn judged_second(interval: SecondsInterval) -> i64 {
    (interval.end - 1).min(unix_nanos() / 1_000_000_000 + 1)
}

/// Times are Unix seconds.
#[derive(Clone)]
pub struct SummaryRequest {
    pub matchers: Vec<Matcher>,
    /// The time in which lines are counted.
    pub interval: SecondsInterval,
    /// Earlier lines since then show which patterns are new.
    pub patterns_start: i64,
    /// Lines since then show the habits of applications. Not after `patterns_start`.
    pub history_start: i64,
    /// Whether the lines of the interval are counted by the second, which means reading them.
    pub is_zoomed: bool,
    /// They are counted by the minute anyway if the tenant has stored more rows within the interval.
    pub max_zoomed_rows: u64,
    /// The rollup replaces an object with more rows even if `patterns_start` is within it.
    pub max_cut_rows: u64,
    /// Summaries of rollups may take this much for the history, and as much for the interval if there are `steps`.
    pub max_folded_bytes: u64,
    /// Those of the report, if they are known in advance. Older lines of a long interval are then kept only by step.
    pub steps: Option<CountSteps>,
}

impl SummaryRequest {
    pub fn new(
        matchers: &[Matcher],
        interval: SecondsInterval,
        patterns_start: i64,
        history_start: i64,
    ) -> SummaryRequest {
        let history_start = history_start.min(patterns_start);
        let is_zoomed = interval.seconds() <= MAX_FINE_SECONDS;
        SummaryRequest {
            matchers: matchers.to_vec(),
            interval,
            patterns_start,
            history_start,
            is_zoomed,
            max_zoomed_rows: MAX_ZOOMED_ROWS,
            max_cut_rows: MAX_CUT_ROWS,
            max_folded_bytes: MAX_FOLDED_BYTES,
            steps: None,
        }
    }

    /// For the home page and its list of errors.
    pub fn for_overview(matchers: &[Matcher], interval: SecondsInterval, history_start: i64) -> SummaryRequest {
        let steps = Some(insights::overview_steps(interval));
        SummaryRequest { steps, ..SummaryRequest::new(matchers, interval, interval.start, history_start) }
    }

    /// The whole minutes from a second to the end of the interval, in nanoseconds.
    pub fn minutes_since(&self, start: i64) -> TimeRange {
        SecondsInterval { start, ..self.interval }.aligned(COARSE_RESOLUTION_SECONDS).nanoseconds()
    }

    pub fn zooms_into(&self, times: TimeRange) -> bool {
        self.is_zoomed && times.overlaps(self.interval.nanoseconds())
    }

    /// Whether lines with these times are all before those that are counted.
    pub fn is_history(&self, times: TimeRange) -> bool {
        times.max < self.minutes_since(self.interval.start).min
    }
}

//! Chooses the hours that a step computes again.

use super::MeasuringStep;
use crate::blocks::layout::CountSlice;
use crate::figures::answer::{DAY_MS, HOUR_MS};
use crate::figures::pending::{PendingRows, times_in_millis};
use crate::step_context::{NANOS_PER_MILLI, StepContext};
use control::catalog::counts::CountSource;
use model::{Signal, TimeRange};
use requests::{COUNTER_LOOKBACK_MS, MAX_SAMPLE_GAP_MS, end_of_hour};

/// Older metrics and spans are not measured. It includes all of the previous month.
const MAX_MEASURED_AGE_MS: i64 = 62 * DAY_MS;
/// A step takes no further objects once it has this many windows.
const MAX_STEP_WINDOWS: usize = 8;

/// The ends of the hours that are computed together. They lie within a day.
#[derive(Clone, Copy)]
pub struct HourWindow {
    pub changed: TimeRange,
    /// The part of `changed` with new metrics or spans.
    pub with_samples: TimeRange,
    /// The part of `changed` with new or deleted lines.
    pub with_lines: TimeRange,
}

#[derive(Clone, Copy, PartialEq)]
enum HourChange {
    NewMetricsOrSpans,
    NewLines,
    /// Only the stored counts of lines can differ, so the hour takes no query.
    StoredCounts,
}

impl MeasuringStep<'_> {
    pub(super) fn choose_windows(&mut self, pending: &PendingRows<'_>) {
        for same in pending.sources[..pending.ready].chunk_by(|a, b| a.arrival == b.arrival) {
            if self.windows.len() >= MAX_STEP_WINDOWS {
                break;
            }
            for source in same {
                self.add_source(source);
                self.progress.cursor = source.arrival + 1;
            }
        }

        if pending.have_lines_changed() {
            for hours in pending.lines.recount.changed.ranges() {
                self.add_lines(pending.lines.definition.lines_of(hours), HourChange::NewLines);
            }
            let requests = self.context.catalog.deletes().tenant_requests(&self.context.tenant);
            for (version, _) in &pending.lines.subtracted {
                let request = requests.iter().find(|request| request.version == *version);
                match request {
                    Some(request) => self.add_lines(request.range(), HourChange::NewLines),
                    None => self.add_lines(TimeRange::ALL, HourChange::StoredCounts),
                }
            }

            // Counted lines can expire, and their delete requests can end, before this step has seen them.
            let has_cause = pending.sources[..pending.ready].iter().any(|source| source.signal == Signal::Logs);
            if pending.measured.error.is_some() {
                let first_line = (self.context.now_ms - MAX_MEASURED_AGE_MS) * NANOS_PER_MILLI;
                self.add_lines(TimeRange::new(first_line, i64::MAX), HourChange::StoredCounts);
            } else if !has_cause && pending.lines.subtracted.is_empty() {
                self.add_lines(TimeRange::ALL, HourChange::StoredCounts);
            }
        }
    }

    fn add_source(&mut self, source: &CountSource<'_>) {
        if source.signal == Signal::Logs {
            return self.add_lines(source.times, HourChange::NewLines);
        }

        // A sample changes the increase at the next one, and a span counts when it ends.
        let mut reach_ms = HOUR_MS;
        if source.signal == Signal::Metrics {
            reach_ms = COUNTER_LOOKBACK_MS;
            self.new_samples += source.rows;
        }
        let now_ms = self.context.now_ms;
        let times = times_in_millis(source.times, source.signal);
        let last_ms = times.max.saturating_add(reach_ms).min(times.max.clamp(now_ms, now_ms + HOUR_MS));
        // It also tells of the minutes before it.
        let first_ms = times.min.saturating_sub(MAX_SAMPLE_GAP_MS).max(now_ms - MAX_MEASURED_AGE_MS);
        self.add_times(TimeRange::new(first_ms, last_ms), HourChange::NewMetricsOrSpans);
    }

    fn add_lines(&mut self, lines: TimeRange, change: HourChange) {
        let times = times_in_millis(lines, Signal::Logs);
        let ends = TimeRange::new(times.min, end_of_hour(times.max) + HOUR_MS);
        for stored in Vec::from_iter(self.slices.iter().map(CountSlice::stored_times)) {
            self.add_times(ends.intersect(stored), change);
        }
    }

    fn add_times(&mut self, times: TimeRange, change: HourChange) {
        let StepContext { limits, now_ms, halvings, .. } = self.context;
        let first_ms = times.min.max(limits.retention.oldest_time(Signal::Metrics, *now_ms));
        if first_ms > times.max {
            return;
        }

        let empty =
            HourWindow { changed: TimeRange::EMPTY, with_samples: TimeRange::EMPTY, with_lines: TimeRange::EMPTY };
        for end_ms in (end_of_hour(first_ms)..=end_of_hour(times.max)).step_by(HOUR_MS as usize) {
            let window = self.windows.entry((end_ms - 1).div_euclid(DAY_MS >> halvings)).or_insert(empty);
            window.changed.include(end_ms);
            match change {
                HourChange::NewMetricsOrSpans => window.with_samples.include(end_ms),
                HourChange::NewLines => window.with_lines.include(end_ms),
                HourChange::StoredCounts => {}
            }
        }
    }
}

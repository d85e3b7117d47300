//! Counts the visible lines of streams, from rollups and stored counts where these are exact.

use eval::source::{LogRead, LogSource, RowBatch, SourceError, visit_rows};
use log_columns::{CountedLabels, LineSelection, ScanHints};
use model::{Labels, Matcher, TimeGrid, TimeRange};
use std::sync::Arc;

/// Beyond this, the arithmetic of ticks could overflow.
const MAX_NANOS: i64 = i64::MAX / 2;

/// Passes streams, each any number of times, with at least one time and a number of lines. With `step`, such a time is
/// in the same step as its lines; steps begin at its multiples, in nanoseconds. Blocks.
pub fn count_lines(
    source: &dyn LogSource,
    matchers: &[Matcher],
    range: TimeRange,
    step: Option<i64>,
    mut visit: impl FnMut(&Labels, &[(i64, u64)]),
) -> Result<(), SourceError> {
    let no_labels = Some(CountedLabels(Some(Arc::default())));
    let selection = LineSelection {
        matchers: matchers.to_vec(),
        range,
        hints: ScanHints { counted_labels: no_labels.clone(), summed_labels: no_labels, ..ScanHints::default() },
        needs_lines: false,
        ..LineSelection::all()
    };

    visit_rows(source, &LogRead::new(selection), ends_of_steps(range, step), |batch| {
        let single = |times: &[i64]| times.iter().map(|time| (*time, 1)).collect();
        let (labels, mut counts): (&Labels, Vec<(i64, u64)>) = match &batch {
            RowBatch::Lines(page) => (&page.labels, single(&page.times)),
            RowBatch::Stored(rows) => (rows.labels(), single(rows.times())),
            RowBatch::Counted(rows) => {
                (&rows.labels, rows.counts.iter().map(|&(time, rows)| (time, rows.into())).collect())
            }
            RowBatch::Summed(rows) => (&rows.stream, rows.sums.iter().map(|sum| (sum.time, sum.rows)).collect()),
        };
        counts.retain(|(time, _)| range.contains(*time));
        if !counts.is_empty() {
            visit(labels, &counts);
        }
        Ok(())
    })
}

fn ends_of_steps(range: TimeRange, step: Option<i64>) -> TimeGrid {
    if range.is_empty() || ![range.min, range.max, step.unwrap_or(0)].iter().all(|time| (0..MAX_NANOS).contains(time)) {
        return TimeGrid::ALL;
    }
    let length = range.max - range.min + 1;
    step.map_or(TimeGrid { step: length, phase: range.max % length }, |step| TimeGrid { step, phase: step - 1 })
}

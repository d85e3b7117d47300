//! Counts the visible lines of streams and their bytes, from rollups, stored counts and stored lengths.

use eval::source::{LogRead, LogSource, RowBatch, RowSum, SourceError, visit_rows};
use log_columns::{CountedLabels, LineSelection, ReadFailed, ScanHints, StoredRows};
use model::{Labels, Matcher, TimeGrid, TimeRange};
use std::sync::Arc;

/// Beyond this, the arithmetic of ticks could overflow.
const MAX_NANOS: i64 = i64::MAX / 2;

/// What [`count_lines`] adds up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineMeasure {
    /// The bytes of the sums have no meaning. The index of an object often has these counts.
    Lines,
    LinesAndBytes,
}

/// Passes streams, each any number of times, with at least one sum. With `step`, the time of a sum is in the same step
/// as its lines; steps begin at its multiples, in nanoseconds. Blocks.
pub fn count_lines(
    source: &dyn LogSource,
    matchers: &[Matcher],
    range: TimeRange,
    step: Option<i64>,
    measure: LineMeasure,
    mut visit: impl FnMut(&Labels, &[RowSum]),
) -> Result<(), SourceError> {
    let needs_lines = measure == LineMeasure::LinesAndBytes;
    let no_labels = Some(CountedLabels(Some(Arc::default())));
    let counted_labels = if needs_lines { None } else { no_labels.clone() };
    let hints = ScanHints { counted_labels, summed_labels: no_labels, ..ScanHints::default() };
    let selection = LineSelection { matchers: matchers.to_vec(), range, hints, needs_lines, ..LineSelection::all() };

    let grid = ends_of_steps(range, step);
    let mut sums = StepSums { range, grid, last_step: TimeRange::EMPTY, sums: Vec::new() };
    visit_rows(source, &LogRead::new(selection), grid, |batch| {
        sums.sums.clear();
        let stream = sums.add_batch(batch, measure)?;
        if !sums.sums.is_empty() {
            visit(&stream, &sums.sums);
        }
        Ok(())
    })
}

/// Adds up consecutive rows of one step.
struct StepSums {
    range: TimeRange,
    grid: TimeGrid,
    /// The times that belong to the last sum.
    last_step: TimeRange,
    sums: Vec<RowSum>,
}

impl StepSums {
    /// Returns the stream of the batch.
    fn add_batch(&mut self, batch: RowBatch<'_>, measure: LineMeasure) -> Result<Labels, ReadFailed> {
        match batch {
            RowBatch::Lines(page) => {
                for (row, &time) in page.times.iter().enumerate() {
                    self.add(RowSum { time, rows: 1, bytes: page.line(row).len() as u64 });
                }
                Ok(page.labels)
            }
            RowBatch::Stored(rows) => {
                let lengths = match measure {
                    LineMeasure::Lines => vec![0; rows.times().len()],
                    LineMeasure::LinesAndBytes => read_lengths(rows)?,
                };
                for (&time, length) in rows.times().iter().zip(lengths) {
                    self.add(RowSum { time, rows: 1, bytes: length.into() });
                }
                Ok(rows.labels().clone())
            }
            RowBatch::Counted(counted) => {
                for (time, rows) in counted.counts {
                    self.add(RowSum { time, rows: rows.into(), bytes: 0 });
                }
                Ok(counted.labels)
            }
            RowBatch::Summed(summed) => {
                for sum in summed.sums {
                    self.add(sum);
                }
                Ok(summed.stream)
            }
        }
    }

    fn add(&mut self, sum: RowSum) {
        if !self.range.contains(sum.time) {
            return;
        }
        if let Some(last) = self.sums.last_mut()
            && self.last_step.contains(sum.time)
        {
            last.rows += sum.rows;
            last.bytes += sum.bytes;
        } else {
            self.last_step = TimeRange::new(sum.time, self.grid.next_tick(sum.time));
            self.sums.push(sum);
        }
    }
}

/// Small row groups, and those of older releases, have no stored lengths.
fn read_lengths(rows: &mut dyn StoredRows) -> Result<Vec<u32>, ReadFailed> {
    if let Some(lengths) = rows.line_lengths()? {
        return Ok(lengths.to_vec());
    }
    let all: Vec<u32> = (0..rows.times().len() as u32).collect();
    let lines = rows.read_lines(&all)?;
    Ok(lines.codes.iter().map(|code| lines.get(*code).len() as u32).collect())
}

fn ends_of_steps(range: TimeRange, step: Option<i64>) -> TimeGrid {
    if range.is_empty() || ![range.min, range.max, step.unwrap_or(0)].iter().all(|time| (0..MAX_NANOS).contains(time)) {
        return TimeGrid::ALL;
    }
    let length = range.max - range.min + 1;
    step.map_or(TimeGrid { step: length, phase: range.max % length }, |step| TimeGrid { step, phase: step - 1 })
}

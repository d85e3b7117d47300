//! Partial results of rows that never change, which a source can cache for later queries.
//!
//! A partial result has one *cell* for each series and interval of an absolute time grid. Each window of the query
//! consists of whole intervals, so the cells do not depend on where the query starts and ends. The only window of an
//! instant query moves with each refresh; the source passes the rows of the intervals that it cuts separately.

use super::MetricEvaluation;
use super::accumulator::IntervalState;
use super::range_aggregation::{RangeSampler, window_ticks};
use super::sample_collector::{SampleCollector, StepWindows};
use super::series_keys::SeriesKey;
use super::series_set::SeriesSet;
use crate::ast::{FormatValue, PipelineStage, RangeAggregation};
use crate::error::LogqlError;
use eval::EvalError;
use eval::column::StepGrid;
use eval::source::{PartialSpec, SourceError};
use hashbrown::HashMap;
use model::{Reason, TimeGrid, TimeRange};
use postcard::SerializerError;
use serde::{Deserialize, Serialize};
use std::convert::Infallible;

const SECOND: i64 = 1_000_000_000;
const MINUTE: i64 = 60 * SECOND;
/// More intervals make the partial results of instant queries larger, fewer leave more rows at the ends of the window.
const INTERVALS_PER_INSTANT_WINDOW: i64 = 30;
/// With shorter intervals, nearly every row would have a cell of its own.
const MAX_INTERVALS_PER_STEP: i64 = 64;
/// Queries with times or durations beyond this are not cached, so that no arithmetic on their ticks overflows.
const MAX_NANOS: i64 = i64::MAX / 2;
/// Larger partial results are not offered to the source.
const MAX_RECORDED_BYTES: usize = 16 << 20;

/// How the rows of one range aggregation are divided into intervals.
pub(super) struct PartialPlan {
    pub spec: PartialSpec,
    /// Has one step for each interval that the query touches.
    pub windows: StepWindows,
    /// The times of these intervals, from the start of the query.
    pub times: TimeRange,
    /// The number of the first interval. Interval `n` ends at the `n`th tick after the grid's phase.
    first_interval: i64,
    empty_state: IntervalState,
}

impl MetricEvaluation<'_> {
    /// Returns `None` if partial results must not be cached, or if that would not pay. `query` is the
    /// [`RangeSampler::canonical_text`], `times` are those of all windows, and `time_grid` is the one of the selection.
    pub(super) fn plan_partials(
        &self,
        sampler: &RangeSampler<'_>,
        query: &str,
        times: TimeRange,
        time_grid: TimeGrid,
    ) -> Option<PartialPlan> {
        let RangeAggregation { range, ref log, .. } = *sampler.aggregation;
        let step = self.grid.step;
        let is_moderate = [times.min, times.max, range, step].iter().all(|time| time.unsigned_abs() < MAX_NANOS as u64);
        if !self.options.caches_partials || !is_moderate || log.stages.iter().any(may_read_clock) {
            return None;
        }
        let is_instant = self.grid.steps == 1;
        let intervals = match is_instant {
            true => instant_intervals(range),
            // Rows between the windows are not evaluated, so each interval is reduced to its window below.
            false if range < step => TimeGrid { step, phase: times.max.rem_euclid(step) },
            false => window_ticks(times, range, self.grid),
        };
        if !is_instant && step / intervals.step > MAX_INTERVALS_PER_STEP {
            return None;
        }
        let length = if is_instant { intervals.step } else { intervals.step.min(range) };
        let first = intervals.next_tick(times.min);
        let last = intervals.next_tick(times.max);
        let key = (query, sampler.outer_grouping, intervals.step, intervals.phase, length);
        Some(PartialPlan {
            spec: PartialSpec {
                key: postcard::to_vec(&key).ok()?.into(),
                intervals,
                time_grid: if is_instant && sampler.needs_only_windows() { intervals } else { time_grid },
            },
            windows: StepWindows::with_range(StepGrid::range(first, last, intervals.step), length),
            times: TimeRange::new(times.min, last),
            first_interval: (first - intervals.phase) / intervals.step,
            empty_state: IntervalState::new(sampler.aggregation)?,
        })
    }
}

/// Returns intervals of whole minutes or seconds, for which row groups have row counts.
fn instant_intervals(range: i64) -> TimeGrid {
    let length = range / INTERVALS_PER_INSTANT_WINDOW;
    let unit = if length >= MINUTE { MINUTE } else { SECOND };
    TimeGrid { step: (length / unit).max(1) * unit, phase: 0 }
}

/// Returns whether a template of the stage names `now`, or `date`, which falls back to the current time.
fn may_read_clock(stage: &PipelineStage) -> bool {
    let names_clock =
        |text: &str| text.split(|c: char| !c.is_alphanumeric()).any(|word| matches!(word, "now" | "date"));
    match stage {
        PipelineStage::LineFormat(text) => names_clock(text),
        PipelineStage::LabelFormat(formats) => {
            formats.iter().any(|format| matches!(&format.value, FormatValue::Template(text) if names_clock(text)))
        }
        _ => false,
    }
}

/// Collects the cells of cacheable rows.
pub(super) struct PartialRecorder {
    empty_state: IntervalState,
    cells: Vec<RecordedCell>,
    /// The position in `cells`, by series and interval. It lacks the series that have one cell.
    positions: HashMap<(u32, u32), u32>,
    series_count: u32,
    /// Bytes that states have allocated.
    state_bytes: usize,
    /// Bytes charged to the memory budget.
    charged: usize,
    /// False once cells were dropped to save memory.
    is_complete: bool,
}

struct RecordedCell {
    series: u32,
    /// See [`EncodedCell::series`].
    encoded_series: u32,
    /// Counted from the first interval of the query.
    interval: u32,
    has_position: bool,
    state: IntervalState,
}

/// A partial result is a sequence of these.
#[derive(Serialize, Deserialize)]
struct EncodedCell<'c, S> {
    /// Series are numbered in the order of their first cells.
    series: u32,
    /// The [`SeriesKey`], in the first cell of a series. Empty in the others.
    #[serde(serialize_with = "serialize_key")]
    key: &'c [u8],
    interval: i64,
    state: S,
}

/// By default, a slice is written byte by byte.
fn serialize_key<S: serde::Serializer>(key: &&[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bytes(key)
}

impl PartialRecorder {
    fn new(plan: &PartialPlan) -> PartialRecorder {
        PartialRecorder {
            empty_state: plan.empty_state.clone(),
            cells: Vec::new(),
            positions: HashMap::new(),
            series_count: 0,
            state_bytes: 0,
            charged: 0,
            is_complete: true,
        }
    }

    #[inline]
    pub(super) fn add_samples(
        &mut self,
        series: usize,
        interval: usize,
        samples: impl IntoIterator<Item = (i64, f64)>,
        last_cells: &mut Vec<u32>,
    ) {
        let state = self.state(series, interval, last_cells);
        let bytes: usize = samples.into_iter().map(|(time, value)| state.add(time, value)).sum();
        self.state_bytes += bytes;
    }

    pub(super) fn add_rows(&mut self, series: usize, interval: usize, rows: usize, last_cells: &mut Vec<u32>) {
        self.state(series, interval, last_cells).add_rows(rows);
    }

    /// `last_cells` has the position of the cell that each series used last, unless that was in another recorder.
    fn state(&mut self, series: usize, interval: usize, last_cells: &mut Vec<u32>) -> &mut IntervalState {
        if last_cells.len() <= series {
            last_cells.resize(series + 1, u32::MAX);
        }
        let position = &mut last_cells[series];
        let series = series as u32;
        let interval = interval as u32;
        let end = self.cells.len() as u32;

        let (encoded_series, has_position) = match self.cells.get_mut(*position as usize) {
            Some(last) if last.series == series => {
                if last.interval == interval {
                    return &mut self.cells[*position as usize].state;
                }
                if !last.has_position {
                    last.has_position = true;
                    self.positions.insert((series, last.interval), *position);
                }
                *position = *self.positions.entry((series, interval)).or_insert(end);
                (last.encoded_series, true)
            }
            _ => {
                *position = end;
                self.series_count += 1;
                (self.series_count - 1, false)
            }
        };
        if *position == end {
            let state = self.empty_state.clone();
            self.cells.push(RecordedCell { series, encoded_series, interval, has_position, state });
        }
        &mut self.cells[*position as usize].state
    }

    fn memory_bytes(&self) -> usize {
        size_of::<RecordedCell>() * self.cells.capacity() + self.positions.allocation_size() + self.state_bytes
    }

    fn encode(&self, plan: &PartialPlan, set: &SeriesSet) -> Result<Vec<u8>, SerializerError<Infallible, Infallible>> {
        let mut out = Vec::new();
        let mut series_count = 0;
        for cell in &self.cells {
            let mut key = &[][..];
            if cell.encoded_series == series_count {
                key = set.keys.get(cell.series as usize).0;
                series_count += 1;
            }
            let interval = plan.first_interval + i64::from(cell.interval);
            postcard::to_extend(
                &EncodedCell { series: cell.encoded_series, key, interval, state: &cell.state },
                &mut out,
            )?;
        }
        Ok(out)
    }
}

impl SampleCollector<'_> {
    fn partial_plan(&self) -> Result<&PartialPlan, LogqlError> {
        self.partials.ok_or_else(|| invalid_partial("the query did not ask for it"))
    }

    /// Records the cells of the following rows.
    pub(super) fn begin_partial(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        self.settle_amounts(set)?;
        set.recorder = Some(PartialRecorder::new(self.partial_plan()?));
        Ok(())
    }

    /// Merges the recorded cells, and passes them to `store` if they are complete.
    pub(super) fn end_partial(&self, set: &mut SeriesSet, store: impl FnOnce(Vec<u8>)) -> Result<(), LogqlError> {
        // A cancelled filter may have dropped rows.
        self.budget.check_cancelled()?;
        self.settle_amounts(set)?;
        self.charge_recorded(set)?;

        let plan = self.partial_plan()?;
        let mut recorder = set.recorder.take().ok_or_else(|| invalid_partial("it has not begun"))?;
        for cell in &mut recorder.cells {
            cell.state.pack();
        }

        if recorder.is_complete
            && let Ok(encoded) = recorder.encode(plan, set)
        {
            store(encoded);
        }
        self.merge_recorded(plan, recorder, set)?;
        self.finish_batch(set)
    }

    /// Charges the memory of recorded cells. If they need too much, the query continues without a partial result.
    pub(super) fn charge_recorded(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let Some(recorder) = &mut set.recorder else { return Ok(()) };
        let bytes = recorder.memory_bytes().max(recorder.charged);
        let max_bytes = MAX_RECORDED_BYTES.min(self.budget.limit() / 16);
        if bytes <= max_bytes && self.budget.charge(bytes - recorder.charged).is_ok() {
            recorder.charged = bytes;
            return Ok(());
        }
        self.abandon_recorded(set)
    }

    /// Merges the cells recorded so far. Their rows then give no partial result.
    pub(super) fn abandon_recorded(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let (Some(plan), Some(recorder)) = (self.partials, &mut set.recorder) else { return Ok(()) };
        let full = std::mem::replace(recorder, PartialRecorder { is_complete: false, ..PartialRecorder::new(plan) });
        self.merge_recorded(plan, full, set)
    }

    fn merge_recorded(
        &self,
        plan: &PartialPlan,
        recorder: PartialRecorder,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        self.budget.release(recorder.charged);
        let mut windows = self.windows;
        for RecordedCell { series, interval, state, .. } in recorder.cells {
            let end = plan.end_of(plan.first_interval + i64::from(interval));
            self.merge_cell(series as usize, end, state, &mut windows, set)?;
        }
        Ok(())
    }

    /// Merges the cells whose intervals end `within` a range.
    pub(super) fn merge_partial(
        &self,
        mut partial: &[u8],
        within: TimeRange,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let plan = self.partial_plan()?;
        let mut windows = self.windows;
        // Series are added with their first merged cell, so that others do not count towards the limit.
        let mut all_series: Vec<(SeriesKey<'_>, Option<usize>)> = Vec::new();
        while !partial.is_empty() {
            let cell: EncodedCell<'_, IntervalState>;
            (cell, partial) = postcard::take_from_bytes(partial).map_err(invalid_partial)?;
            if cell.series as usize == all_series.len() {
                all_series.push((SeriesKey(cell.key), None));
            }
            let end = plan.end_of(cell.interval);
            if !within.contains(end) {
                continue;
            }
            let series = match all_series.get_mut(cell.series as usize) {
                Some((_, Some(series))) => *series,
                Some((key, series)) => *series.insert(self.admit_series(set.keys.intern_key(*key), set)?),
                None => return Err(invalid_partial("unknown series")),
            };
            self.merge_cell(series, end, cell.state, &mut windows, set)?;
        }
        self.finish_batch(set)
    }

    /// Adds the samples of the interval that ends at `end` to the windows that contain them.
    fn merge_cell(
        &self,
        series: usize,
        end: i64,
        state: IntervalState,
        windows: &mut StepWindows,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        self.budget.check_cancelled()?;
        // The last interval of an instant query may end after its window. It then has no later rows.
        let time = end.min(self.times.max);
        let Some(steps) = windows.steps_of(time) else { return Ok(()) };
        let bytes = set.states.merge_interval(series, time, state, steps);
        self.charge(bytes, set)
    }
}

impl PartialPlan {
    fn end_of(&self, interval: i64) -> i64 {
        interval.saturating_mul(self.spec.intervals.step).saturating_add(self.spec.intervals.phase)
    }
}

/// Partial results never leave the process, so the client is not at fault.
fn invalid_partial(why: impl std::fmt::Display) -> LogqlError {
    let text = format!("cannot use a partial result of a range aggregation: {why}");
    EvalError::Source(SourceError::new(Reason::Internal, text)).into()
}

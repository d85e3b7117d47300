//! The samples of all series of a range aggregation.
//!
//! A series of counts or sums starts *sparse*, as a list of the steps that have rows. It becomes *dense*, with a
//! [`SampleAccumulator`] for all steps, when that is hardly larger, or when a sum gets a sample that is no whole number.
//! Series of other aggregations are always dense.

use super::accumulator::{IntervalState, SampleAccumulator, accumulated_op, unit_divisor};
use super::pending_amounts::is_whole;
use crate::ast::{RangeAggregation, RangeOp};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::column::{SeriesColumn, StepGrid};
use eval::number::KahanSum;
use model::Labels;

/// The `length` of a dense series.
const DENSE: u32 = u32::MAX;
/// A sparse series may have one cell for this many steps.
const STEPS_PER_CELL: usize = 4;
/// This many cells are smaller than any accumulator.
const MIN_SPARSE_CELLS: usize = 3;
/// A sum stays sparse while its samples and cells are below this. Their totals are then exact, and cannot overflow.
const MAX_SPARSE_SUM: i64 = 1 << 45;

/// Rows that are in the same windows. The cells of a series may overlap.
#[derive(Clone, Copy, Default)]
struct CountCell {
    /// Rows, bytes, or a sum.
    amount: i64,
    first: u32,
    last: u32,
    /// The position of the next cell in `older`, or for a dense series that of its accumulator.
    link: u32,
    /// The number of cells from this one to the end of the list, or [`DENSE`].
    length: u32,
}

impl CountCell {
    fn steps(self) -> (usize, usize) {
        (self.first as usize, self.last as usize)
    }
}

pub(super) struct SeriesStates {
    /// The [`accumulated_op`].
    op: RangeOp,
    steps: usize,
    /// The newest cell of each series. Instant queries need no other.
    heads: Vec<CountCell>,
    older: Vec<CountCell>,
    /// Unused positions in `older`.
    free: Vec<u32>,
    dense: Vec<SampleAccumulator>,
    /// Includes the sums that are still sparse, because any sample can make one dense.
    dense_bytes: usize,
    /// The size of one dense series.
    accumulator_bytes: usize,
}

impl SeriesStates {
    pub(super) fn new(aggregation: &RangeAggregation, steps: usize) -> SeriesStates {
        let op = accumulated_op(aggregation);
        SeriesStates {
            op,
            steps,
            heads: Vec::new(),
            older: Vec::new(),
            free: Vec::new(),
            dense: Vec::new(),
            dense_bytes: 0,
            accumulator_bytes: size_of::<SampleAccumulator>() + SampleAccumulator::for_op(op, steps).size(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.heads.len()
    }

    /// Does not include the bytes of kept samples, which the methods that add them return.
    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<CountCell>() * (self.heads.len() + self.older.len()) + self.dense_bytes
    }

    pub(super) fn counts_rows(&self) -> bool {
        self.op == RangeOp::Count
    }

    /// Whether several samples have the same effect as one with their sum.
    pub(super) fn adds_values(&self) -> bool {
        matches!(self.op, RangeOp::Bytes | RangeOp::Sum)
    }

    /// Adds a series without samples.
    pub(super) fn push_series(&mut self) {
        self.heads.push(CountCell::default());
        match self.op {
            RangeOp::Count | RangeOp::Bytes => {}
            RangeOp::Sum => self.dense_bytes += self.accumulator_bytes,
            _ => self.make_dense(self.heads.len() - 1),
        }
    }

    /// Adds rows or bytes, for aggregations that count them, or adds to a sparse sum.
    #[inline(always)]
    pub(super) fn add_amount(&mut self, series: usize, amount: i64, steps: (usize, usize)) {
        let head = &mut self.heads[series];
        if head.length == DENSE {
            self.dense[head.link as usize].add_amount(amount, steps);
        } else if (head.length == 0) | (head.steps() == steps) {
            // One branch for new and known series, since the CPU cannot predict which comes next.
            head.amount += amount;
            head.first = steps.0 as u32;
            head.last = steps.1 as u32;
            head.length = head.length.max(1);
        } else {
            self.push_cell(series, amount, steps);
        }
    }

    /// Returns the number of bytes of kept samples, if they grew.
    #[inline]
    pub(super) fn add_sample(&mut self, series: usize, time: i64, value: f64, steps: (usize, usize)) -> Option<usize> {
        if self.op == RangeOp::Sum && !(is_whole(value) && self.has_room_for_sum(series, value)) {
            self.make_dense(series);
        }
        if let Some(position) = self.dense_position(series) {
            return self.dense[position].add(time, value, steps);
        }
        self.add_amount(series, if self.op == RangeOp::Count { 1 } else { value as i64 }, steps);
        None
    }

    #[inline]
    fn has_room_for_sum(&self, series: usize, sum: f64) -> bool {
        sum < MAX_SPARSE_SUM as f64 && self.heads[series].amount < MAX_SPARSE_SUM
    }

    /// Like `add_sample`, for at least one time and value.
    #[inline]
    pub(super) fn add_samples(
        &mut self,
        series: usize,
        samples: impl Iterator<Item = (i64, f64)> + Clone,
        steps: (usize, usize),
    ) -> usize {
        let values = samples.clone().map(|(_, value)| value);
        if matches!(self.op, RangeOp::Count | RangeOp::Bytes) {
            let amount = values.map(|value| if self.op == RangeOp::Bytes { value as i64 } else { 1 }).sum();
            self.add_amount(series, amount, steps);
            return 0;
        }
        if self.dense_position(series).is_none() {
            let (sum, are_whole) = values.fold((0.0, true), |(sum, all), value| (sum + value, all & is_whole(value)));
            if are_whole && self.has_room_for_sum(series, sum) {
                self.add_amount(series, sum as i64, steps);
                return 0;
            }
            self.make_dense(series);
        }
        self.dense[self.heads[series].link as usize].add_all(samples, steps)
    }

    /// See [`SampleAccumulator::merge_interval`].
    pub(super) fn merge_interval(
        &mut self,
        series: usize,
        time: i64,
        state: IntervalState,
        steps: (usize, usize),
    ) -> usize {
        match state {
            IntervalState::Sum(Some(KahanSum { sum, compensation: 0.0 })) => {
                return self.add_sample(series, time, sum, steps).unwrap_or(0);
            }
            IntervalState::Sum(_) => self.make_dense(series),
            _ => {}
        }
        if let Some(position) = self.dense_position(series) {
            return self.dense[position].merge_interval(time, state, steps);
        }
        if let IntervalState::Whole { rows, sum } = state {
            self.add_amount(series, if self.op == RangeOp::Bytes { sum } else { rows }, steps);
        }
        0
    }

    /// Merges later rows. Returns the number of bytes of kept samples.
    pub(super) fn merge_accumulator(&mut self, series: usize, other: SampleAccumulator) -> usize {
        if self.op == RangeOp::Sum {
            self.make_dense(series);
        }
        if let Some(position) = self.dense_position(series) {
            return self.dense[position].merge(other);
        }

        let mut amounts = other.amounts().peekable();
        while let Some((first, amount)) = amounts.next() {
            let mut last = first;
            while amounts.next_if_eq(&(last + 1, amount)).is_some() {
                last += 1;
            }
            self.add_amount(series, amount, (first, last));
        }
        0
    }

    /// Merges the series `from` of `other`, which must not be used again. Returns the number of bytes of kept samples.
    pub(super) fn merge_from(&mut self, series: usize, other: &mut SeriesStates, from: usize) -> usize {
        if other.dense_position(from).is_some() {
            return self.merge_accumulator(series, other.take_accumulator(from));
        }
        for cell in other.cells(from) {
            if self.op == RangeOp::Sum {
                self.add_sample(series, 0, cell.amount as f64, cell.steps());
            } else {
                self.add_amount(series, cell.amount, cell.steps());
            }
        }
        0
    }

    /// Returns the samples of a series, which must not be used again.
    pub(super) fn take_accumulator(&mut self, series: usize) -> SampleAccumulator {
        if let Some(position) = self.dense_position(series) {
            return std::mem::replace(&mut self.dense[position], SampleAccumulator::Blocks(Vec::new()));
        }
        let mut accumulator = SampleAccumulator::for_op(self.op, self.steps);
        for cell in self.cells(series) {
            if self.op == RangeOp::Sum {
                accumulator.add(0, cell.amount as f64, cell.steps());
            } else {
                accumulator.add_amount(cell.amount, cell.steps());
            }
        }
        accumulator
    }

    /// Returns the rows or bytes at all steps together.
    pub(super) fn weight(&self, series: usize) -> f64 {
        match self.dense_position(series) {
            Some(position) => self.dense[position].amounts().map(|(_, amount)| amount as f64).sum(),
            None => self.cells(series).map(|cell| cell.amount as f64 * f64::from(cell.last - cell.first + 1)).sum(),
        }
    }

    #[inline]
    fn dense_position(&self, series: usize) -> Option<usize> {
        let head = &self.heads[series];
        (head.length == DENSE).then_some(head.link as usize)
    }

    /// Returns the cells of a sparse series, newest first.
    fn cells(&self, series: usize) -> impl Iterator<Item = CountCell> {
        let head = self.heads[series];
        std::iter::successors((head.length > 0).then_some(head), move |cell| {
            if cell.length > 1 { Some(self.older[cell.link as usize]) } else { None }
        })
    }

    #[inline(never)]
    fn push_cell(&mut self, series: usize, amount: i64, (first, last): (usize, usize)) {
        let head = self.heads[series];
        let link = self.free.pop().unwrap_or(self.older.len() as u32);
        match self.older.get_mut(link as usize) {
            Some(unused) => *unused = head,
            None => self.older.push(head),
        }
        let length = head.length + 1;
        self.heads[series] = CountCell { amount, first: first as u32, last: last as u32, link, length };

        // Freeing the last possible position keeps all links within 32 bits.
        if length as usize > MIN_SPARSE_CELLS + self.steps / STEPS_PER_CELL || link == u32::MAX {
            self.make_dense(series);
        }
    }

    /// Does nothing if the series is dense.
    #[inline]
    fn make_dense(&mut self, series: usize) {
        if self.dense_position(series).is_none() {
            self.replace_cells(series);
        }
    }

    fn replace_cells(&mut self, series: usize) {
        let accumulator = self.take_accumulator(series);
        let mut cell = self.heads[series];
        while cell.length > 1 {
            self.free.push(cell.link);
            cell = self.older[cell.link as usize];
        }

        self.heads[series] = CountCell { link: self.dense.len() as u32, length: DENSE, ..CountCell::default() };
        if self.op != RangeOp::Sum {
            self.dense_bytes += self.accumulator_bytes;
        }
        self.dense.push(accumulator);
    }
}

/// A step and the value at it.
pub(super) type StepPoint = (usize, f64);

/// Computes the values of one series after the other, in reused buffers.
pub(super) struct PointReader<'r> {
    states: SeriesStates,
    aggregation: &'r RangeAggregation,
    grid: StepGrid,
    budget: &'r EvalBudget<'r>,
    /// Steps at which the number of cells and their amount change, and by how much.
    changes: Vec<(usize, i32, i64)>,
    /// Is empty between calls.
    column: SeriesColumn,
    points: Vec<StepPoint>,
}

impl<'r> PointReader<'r> {
    pub(super) fn new(
        states: SeriesStates,
        aggregation: &'r RangeAggregation,
        grid: StepGrid,
        budget: &'r EvalBudget<'r>,
    ) -> PointReader<'r> {
        let column = SeriesColumn::new(Labels::empty(), grid.steps);
        PointReader { states, aggregation, grid, budget, changes: Vec::new(), column, points: Vec::new() }
    }

    /// Returns the points of a series, ordered by step. Each series can be read once.
    ///
    /// # Errors
    /// Fails if the query was cancelled.
    pub(super) fn take_points(&mut self, series: usize) -> Result<&mut Vec<StepPoint>, EvalError> {
        self.budget.check_cancelled()?;
        self.points.clear();
        match self.states.dense_position(series) {
            Some(_) => self.read_dense(series)?,
            None => self.read_sparse(series),
        }
        Ok(&mut self.points)
    }

    fn read_dense(&mut self, series: usize) -> Result<(), EvalError> {
        self.states.take_accumulator(series).finish(self.aggregation, self.grid, &mut self.column, self.budget)?;
        for step in 0..self.grid.steps {
            if let Some(value) = self.column.float(step) {
                self.points.push((step, value));
                self.column.clear(step);
            }
        }
        Ok(())
    }

    fn read_sparse(&mut self, series: usize) {
        let divisor = unit_divisor(self.aggregation);
        // That is all series of an instant query.
        if let head @ CountCell { length: 1, .. } = self.states.heads[series] {
            let (first, last) = head.steps();
            self.points.extend((first..last + 1).map(|step| (step, head.amount as f64 / divisor)));
            return;
        }

        self.changes.clear();
        for cell in self.states.cells(series) {
            let (first, last) = cell.steps();
            self.changes.extend([(last + 1, -1, -cell.amount), (first, 1, cell.amount)]);
        }
        // Rows mostly arrive by time, and this then leaves nothing to sort.
        self.changes.reverse();
        self.changes.sort_unstable_by_key(|change| change.0);

        let mut from = 0;
        let mut cells = 0;
        let mut amount = 0_i64;
        for &(until, more_cells, more) in &self.changes {
            if cells > 0 {
                let value = amount as f64 / divisor;
                self.points.extend((from..until).map(|step| (step, value)));
            }
            from = until;
            cells += more_cells;
            amount += more;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::{LogqlExpr, MetricExpr};
    use crate::options::LogqlOptions;
    use proptest::prelude::*;

    const STEPS: usize = 6;

    /// Few are not whole, so that many sums stay sparse. All their sums are exact.
    fn value() -> impl Strategy<Value = f64> {
        let odd =
            prop::sample::select(vec![0.5, -3.0, MAX_SPARSE_SUM as f64, (MAX_SPARSE_SUM - 1) as f64, f64::INFINITY]);
        prop_oneof![20 => (0..1000u16).prop_map(f64::from), 1 => odd]
    }

    fn sum_aggregation() -> RangeAggregation {
        match crate::parse(r#"sum_over_time({a="b"} | unwrap n [1m])"#) {
            Ok(LogqlExpr::Metric(MetricExpr::Range(sum))) => *sum,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_sum_is_charged_before_a_sample_makes_it_dense() {
        let mut states = SeriesStates::new(&sum_aggregation(), 1000);
        states.push_series();
        let bytes = states.memory_bytes();
        states.add_sample(0, 0, 0.5, (0, 0));
        assert_eq!(states.memory_bytes(), bytes);
        assert!(bytes > states.dense[0].size());
    }

    proptest! {
        #[test]
        fn sums_are_the_same_however_their_samples_arrive(
            batches in prop::collection::vec((prop::collection::vec(value(), 1..4), 0..STEPS, 0..3usize, 0..6u8), 0..10),
        ) {
            let sum = sum_aggregation();
            let [mut own, mut other] = [(); 2].map(|()| SeriesStates::new(&sum, STEPS));
            own.push_series();
            other.push_series();
            let mut expected: [Option<f64>; STEPS] = [None; STEPS];
            for (values, first, more, way) in batches {
                let steps = (first, (first + more).min(STEPS - 1));
                for total in &mut expected[steps.0..=steps.1] {
                    *total.get_or_insert(0.0) += values.iter().sum::<f64>();
                }
                let states = if way % 2 == 0 { &mut own } else { &mut other };
                if way < 2 {
                    states.add_samples(0, values.iter().map(|value| (0, *value)), steps);
                    continue;
                }
                for value in values {
                    if way < 4 {
                        states.add_sample(0, 0, value, steps);
                    } else {
                        states.merge_interval(0, 0, IntervalState::Sum(Some(KahanSum::new(value))), steps);
                    }
                }
            }
            own.merge_from(0, &mut other, 0);

            let options = LogqlOptions::default();
            let budget = options.new_budget();
            let mut reader = PointReader::new(own, &sum, StepGrid::range(0, STEPS as i64 - 1, 1), &budget);
            let expected = Vec::from_iter((0..STEPS).filter_map(|step| Some((step, expected[step]?))));
            prop_assert_eq!(&*reader.take_points(0).expect("points"), &expected);
        }
    }
}

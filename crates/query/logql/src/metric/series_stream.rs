//! Evaluates a vector aggregation over the series of a range aggregation, one by one. Only the series of the result get
//! labels and columns, so only they count towards the series limit.

use super::MetricEvaluation;
use super::accumulator::SampleAccumulator;
use super::binary::NumberOperation;
use super::range_aggregation::RangeSampler;
use super::series_keys::{SeriesKey, SeriesKeys};
use super::series_set::{SeriesLimit, SeriesSet};
use super::series_states::{PointReader, StepPoint};
use super::vector_aggregation::as_pushed_sum;
use crate::ast::{MetricExpr, RangeAggregation, RangeOp, VectorAggregation, VectorOp};
use crate::error::LogqlError;
use eval::aggregate::SeriesGrouping;
use eval::column::SeriesColumn;
use std::collections::BinaryHeap;

/// An expression whose series can be computed independently of each other.
pub(super) struct StreamPlan<'q> {
    pub range: &'q RangeAggregation,
    /// The grouping of a `sum` around `range`.
    pub pushed: Option<SeriesGrouping>,
    /// Innermost first.
    operations: Vec<NumberOperation<'q>>,
}

impl<'q> StreamPlan<'q> {
    pub(super) fn new(expr: &'q MetricExpr) -> Option<StreamPlan<'q>> {
        match expr {
            MetricExpr::Range(range) if range.op != RangeOp::Absent => {
                Some(StreamPlan { range, pushed: None, operations: Vec::new() })
            }
            MetricExpr::Aggregation(aggregation) => {
                let (range, grouping) = as_pushed_sum(aggregation)?;
                Some(StreamPlan { range, pushed: Some(grouping), operations: Vec::new() })
            }
            MetricExpr::Binary(binary) => {
                let (inner, number, is_left) = match (&binary.left, &binary.right) {
                    (inner, MetricExpr::Literal(number)) => (inner, *number, false),
                    (MetricExpr::Literal(number), inner) => (inner, *number, true),
                    _ => return None,
                };
                let mut plan = StreamPlan::new(inner)?;
                plan.operations.push(NumberOperation { binary, number, is_left });
                Some(plan)
            }
            _ => None,
        }
    }

    /// Applies the operations to the points of a series.
    pub(super) fn apply_operations(&self, points: &mut Vec<StepPoint>) {
        for operation in &self.operations {
            points.retain_mut(|(_, value)| {
                let Some(result) = operation.apply(*value) else { return false };
                *value = result;
                true
            });
        }
    }

    /// Returns whether the rounding of an outer aggregation depends on the order of the series.
    fn needs_order(&self, outer: VectorOp) -> bool {
        let has_integers = matches!(self.range.op, RangeOp::Count | RangeOp::Bytes)
            && self.operations.iter().all(NumberOperation::is_comparison);
        match outer {
            VectorOp::Sum => !has_integers,
            VectorOp::Avg | VectorOp::Stddev | VectorOp::Stdvar => true,
            _ => false,
        }
    }
}

/// A point that `topk` or `bottomk` may select. Better points are less.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RankedPoint<'k> {
    rank: u64,
    key: SeriesKey<'k>,
    step: usize,
    value_bits: u64,
}

/// Maps values to integers that ascend from the best value to the worst, which is NaN.
fn rank_value(value: f64, prefers_least: bool) -> u64 {
    if value.is_nan() {
        return u64::MAX;
    }
    let cost = if prefers_least { value } else { -value };
    if cost < 0.0 { !cost.to_bits() } else { cost.to_bits() | (1 << 63) }
}

impl MetricEvaluation<'_> {
    /// Evaluates an aggregation that computes over the series of a group what `op` computes over the samples of a
    /// window. Groups have the order of their first series by labels.
    pub(super) fn fold_stream(
        &self,
        plan: &StreamPlan<'_>,
        outer: &VectorAggregation,
        op: RangeOp,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        let SeriesSet { keys, states, mut charged, .. } = self.collect_stream(plan, outer)?;
        let reader = PointReader::new(states, plan.range, self.grid, self.budget);
        let mut folds: Vec<(SeriesKey<'_>, usize, SampleAccumulator)> = Vec::new();
        let groups = self.visit_series(plan, outer, &keys, reader, |group, key, points| {
            if group == folds.len() {
                let accumulator = SampleAccumulator::for_op(op, self.grid.steps);
                self.charge_scratch(size_of::<SampleAccumulator>() + accumulator.size(), &mut charged)?;
                folds.push((key, group, accumulator));
            }
            let (first, _, accumulator) = &mut folds[group];
            // A single group needs no order, and so no text of a key is read.
            if outer.grouping.is_some() {
                *first = key.min(*first);
            }
            for &(step, value) in points {
                accumulator.add(0, value, (step, step));
            }
            Ok(())
        })?;

        self.budget.sort_by(&mut folds, |a, b| a.0.cmp(&b.0))?;
        let folding = RangeAggregation { op, ..plan.range.clone() };
        let mut columns = Vec::with_capacity(folds.len());
        for (_, group, accumulator) in folds {
            let mut column = self.new_column(groups.get(group))?;
            accumulator.finish(&folding, self.grid, &mut column, self.budget)?;
            columns.push(column);
        }
        self.budget.release(charged + groups.memory_bytes());
        Ok(columns)
    }

    /// Returns the points that `topk`, `approx_topk` or `bottomk` selects, sorted by labels. Of equal values,
    /// that with the lesser labels wins.
    pub(super) fn select_from_stream(
        &self,
        plan: &StreamPlan<'_>,
        outer: &VectorAggregation,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        let k = outer.param.unwrap_or(0);
        let steps = self.grid.steps;
        let SeriesSet { keys, states, mut charged, .. } = self.collect_stream(plan, outer)?;
        let reader = PointReader::new(states, plan.range, self.grid, self.budget);

        // One heap for each group and step.
        let mut heaps: Vec<BinaryHeap<RankedPoint<'_>>> = Vec::new();
        let groups = self.visit_series(plan, outer, &keys, reader, |group, key, points| {
            if group * steps == heaps.len() {
                self.charge_scratch(steps * size_of::<BinaryHeap<RankedPoint<'_>>>(), &mut charged)?;
                heaps.resize_with((group + 1) * steps, BinaryHeap::new);
            }
            for &(step, value) in points {
                let rank = rank_value(value, outer.op == VectorOp::Bottomk);
                let point = RankedPoint { rank, key, step, value_bits: value.to_bits() };
                let heap = &mut heaps[group * steps + step];
                if (heap.len() as u64) < k {
                    self.charge_scratch(size_of::<RankedPoint<'_>>(), &mut charged)?;
                    heap.push(point);
                } else if heap.peek().is_some_and(|worst| point < *worst) {
                    heap.pop();
                    heap.push(point);
                }
            }
            Ok(())
        })?;

        let mut selected: Vec<RankedPoint<'_>> = heaps.into_iter().flatten().collect();
        self.budget.sort_by(&mut selected, |a, b| a.key.cmp(&b.key))?;
        let mut columns = Vec::new();
        for points in selected.chunk_by(|a, b| a.key == b.key) {
            self.column_limit().check(columns.len() + 1)?;
            let mut column = self.new_column(points[0].key)?;
            for point in points {
                column.set(point.step, f64::from_bits(point.value_bits));
            }
            columns.push(column);
        }
        self.budget.release(charged + groups.memory_bytes());
        Ok(columns)
    }

    fn collect_stream(&self, plan: &StreamPlan<'_>, outer: &VectorAggregation) -> Result<SeriesSet, LogqlError> {
        // After an operation, or with negative samples, the heaviest series need not be the highest.
        let is_sketch = outer.op == VectorOp::ApproxTopk
            && plan.pushed.is_some()
            && plan.operations.is_empty()
            && plan.range.unwrap.is_none();
        let limit = if is_sketch { SeriesLimit::Sketch } else { SeriesLimit::Memory };
        self.collect_series(&RangeSampler::new(plan.range, plan.pushed.as_ref(), self.options)?, limit)
    }

    /// Calls `visit` with the group, the key and the points of each series that has any. Groups are numbered as they
    /// appear. Returns their keys, whose memory is charged.
    fn visit_series<'k>(
        &self,
        plan: &StreamPlan<'_>,
        outer: &VectorAggregation,
        keys: &'k SeriesKeys,
        mut reader: PointReader<'_>,
        mut visit: impl FnMut(usize, SeriesKey<'k>, &[StepPoint]) -> Result<(), LogqlError>,
    ) -> Result<SeriesKeys, LogqlError> {
        let mut groups = SeriesKeys::default();
        for series in self.series_order(keys, plan.needs_order(outer.op))? {
            let points = reader.take_points(series as usize)?;
            plan.apply_operations(points);
            if !points.is_empty() {
                let key = keys.get(series as usize);
                let group = self.find_or_add_group(outer.grouping.as_ref(), key, &mut groups)?;
                visit(group, key, points.as_slice())?;
            }
        }
        Ok(groups)
    }

    pub(super) fn series_order(&self, keys: &SeriesKeys, is_by_labels: bool) -> Result<Vec<u32>, LogqlError> {
        let mut order: Vec<u32> = (0..keys.len() as u32).collect();
        if is_by_labels {
            self.budget.sort_by(&mut order, |a, b| keys.get(*a as usize).cmp(&keys.get(*b as usize)))?;
        }
        Ok(order)
    }

    fn find_or_add_group(
        &self,
        grouping: Option<&SeriesGrouping>,
        key: SeriesKey<'_>,
        groups: &mut SeriesKeys,
    ) -> Result<usize, LogqlError> {
        let bytes_before = groups.memory_bytes();
        let group = match grouping {
            None if groups.len() == 1 => return Ok(0),
            None => groups.intern_pairs(std::iter::empty()),
            Some(grouping) => groups.intern_pairs(key.pairs().filter(|(name, _)| grouping.keeps_label(name))),
        };
        self.column_limit().check(groups.len())?;
        self.budget.charge(groups.memory_bytes() - bytes_before)?;
        Ok(group)
    }

    fn charge_scratch(&self, bytes: usize, charged: &mut usize) -> Result<(), LogqlError> {
        self.budget.charge(bytes)?;
        *charged += bytes;
        Ok(())
    }
}

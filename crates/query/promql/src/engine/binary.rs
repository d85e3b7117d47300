//! Evaluates binary operators with at least one vector.

use crate::{
    ast::{ExprKind, PromqlExpr, ValueType},
    engine::{PromqlEngine, SeriesSink, label_partitions::DivisionState},
};
use eval::{
    EvalError,
    binary::{
        BinaryOperator, apply_operator,
        set_operators::SignatureSteps,
        vector_join::{JoinOptions, VectorJoin},
    },
    column::{ColumnCell, SeriesColumn, StepGrid},
};
use std::sync::Arc;

/// Multiplies all values of a series, including histograms.
pub(super) fn scale_column(mut column: SeriesColumn, factor: f64) -> SeriesColumn {
    for step in 0..column.steps() {
        match column.get(step) {
            ColumnCell::Absent => {}
            ColumnCell::Float(value) => column.set(step, value * factor),
            ColumnCell::Histogram(histogram) => {
                let mut histogram = eval::histogram::NativeHistogram::clone(histogram);
                histogram.scale(factor);
                column.set_histogram(step, Arc::new(histogram));
            }
        }
    }
    column
}

impl PromqlEngine<'_> {
    pub(super) fn stream_binary(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let ExprKind::Binary { op, left, right, return_bool, matching } = &expr.kind else {
            return Err(EvalError::execution("not a binary expression"));
        };
        match (left.value_type(), right.value_type()) {
            (ValueType::Vector, ValueType::Scalar) => self.stream_with_scalar(expr, left, right, false, grid, sink),
            (ValueType::Scalar, ValueType::Vector) => self.stream_with_scalar(expr, right, left, true, grid, sink),
            _ if op.is_set_operator() => {
                let mut present = SignatureSteps::new(matching, self.budget);
                if *op == BinaryOperator::Or {
                    self.stream(left, grid, &mut |column| {
                        present.add(&column)?;
                        sink(column)
                    })?;
                } else {
                    self.stream(right, grid, &mut |column| present.add(&column))?;
                }
                self.stream(if *op == BinaryOperator::Or { right } else { left }, grid, &mut |mut column| {
                    present.filter(*op, &mut column);
                    if column.is_empty() { Ok(()) } else { sink(column) }
                })
            }
            _ => {
                let style =
                    JoinOptions { op: *op, return_bool: *return_bool, delay_names: self.options.delayed_name_removal };
                let mut join = VectorJoin::new(style, matching, grid.steps, self.budget);
                let (one, many) = if matching.one_is_left() { (left, right) } else { (right, left) };
                self.stream(one, grid, &mut |column| join.push_one(column))?;
                // Whether a duplicate is an error depends on the "many" side of all partitions.
                if self.division.get() == DivisionState::InPartition
                    && let Some(error) = join.find_duplicate()
                {
                    return Err(error);
                }
                self.stream(many, grid, &mut |column| {
                    join.push_many(&column, &mut self.annotator(expr.position), sink)
                })?;
                join.finish(&mut self.annotator(expr.position), sink)
            }
        }
    }

    /// Combines a vector and a scalar. `turned`: the scalar is on the left.
    fn stream_with_scalar(
        &self,
        expr: &PromqlExpr,
        vector: &PromqlExpr,
        number: &PromqlExpr,
        turned: bool,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let ExprKind::Binary { op, return_bool, .. } = &expr.kind else {
            return Err(EvalError::execution("not a binary expression"));
        };
        let numbers = self.evaluate_scalar(number, grid)?;
        let plain = !matches!(op, BinaryOperator::TrimUpper | BinaryOperator::TrimLower);
        let filters = op.is_comparison() && !return_bool;
        self.stream(vector, grid, &mut |mut column| {
            for step in self.budget.steps(column.occupied_steps()) {
                let number = numbers[step];
                // Two floats are by far the most frequent case.
                if plain && let Some(value) = column.float(step) {
                    let result =
                        if turned { op.apply_to_floats(number, value) } else { op.apply_to_floats(value, number) };
                    match filters {
                        false => column.set(step, result),
                        true if result != 1.0 => column.clear(step),
                        true => {}
                    }
                    continue;
                }
                let cell = column.get(step);
                let (a, b) = if turned { (ColumnCell::Float(number), cell) } else { (cell, ColumnCell::Float(number)) };
                let outcome = apply_operator(*op, a, b, *return_bool, turned, &mut self.annotator(expr.position));
                column.set_cell(step, outcome.as_cell());
            }
            if *return_bool || op.drops_name() {
                self.drop_name(&mut column);
            }
            if column.is_empty() { Ok(()) } else { sink(column) }
        })
    }
}

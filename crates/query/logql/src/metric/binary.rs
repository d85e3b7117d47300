//! Evaluates binary operators.

use super::{MetricEvaluation, MetricOutput};
use crate::ast::{BinaryExpr, apply_to_numbers};
use crate::error::LogqlError;
use eval::EvalError;
use eval::binary::set_operators::SignatureSteps;
use eval::binary::vector_join::{JoinOptions, VectorJoin};
use eval::binary::{self, BinaryOperator};
use eval::column::SeriesColumn;
use eval::merged_columns::MergedColumns;

/// An operator with a number as one operand.
pub(super) struct NumberOperation<'q> {
    pub binary: &'q BinaryExpr,
    pub number: f64,
    /// Whether the number is the left operand.
    pub is_left: bool,
}

impl NumberOperation<'_> {
    pub(super) fn is_comparison(&self) -> bool {
        self.binary.op.is_comparison()
    }

    /// Returns `None` if a comparison drops the value.
    pub(super) fn apply(&self, value: f64) -> Option<f64> {
        let op = self.binary.op;
        let result = if self.is_left {
            apply_to_numbers(op, self.number, value)
        } else {
            apply_to_numbers(op, value, self.number)
        };
        if self.is_comparison() && !self.binary.returns_bool { (result != 0.0).then_some(value) } else { Some(result) }
    }
}

impl MetricEvaluation<'_> {
    pub(super) fn eval_binary(&self, binary: &BinaryExpr) -> Result<Vec<SeriesColumn>, LogqlError> {
        let left = self.eval(&binary.left)?;
        let right = self.eval(&binary.right)?;
        match (left, right) {
            (MetricOutput::Columns(left), MetricOutput::Columns(right)) if binary.op.is_set_operator() => {
                self.apply_set_operator(binary, left, right)
            }
            (MetricOutput::Columns(left), MetricOutput::Columns(right)) => self.join_columns(binary, left, right),
            (MetricOutput::Columns(columns), MetricOutput::Number(number)) => {
                self.apply_number(&NumberOperation { binary, number, is_left: false }, columns)
            }
            (MetricOutput::Number(number), MetricOutput::Columns(columns)) => {
                self.apply_number(&NumberOperation { binary, number, is_left: true }, columns)
            }
            (MetricOutput::Number(left), MetricOutput::Number(right)) => {
                let value = apply_to_numbers(binary.op, left, right);
                self.eval_columns(&crate::ast::MetricExpr::Literal(value))
            }
        }
    }

    fn apply_set_operator(
        &self,
        binary: &BinaryExpr,
        left: Vec<SeriesColumn>,
        right: Vec<SeriesColumn>,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        let matching = binary.matching.clone().unwrap_or_default();
        let mut present = SignatureSteps::new(&matching, self.budget);
        let op = binary.op;
        let (mut recorded, mut filtered) = if op == BinaryOperator::Or { (left, right) } else { (right, left) };
        for column in &recorded {
            present.add(column)?;
        }
        for column in &mut filtered {
            self.budget.check_cancelled()?;
            present.filter(op, column);
        }
        filtered.retain(|column| !column.is_empty());
        if op != BinaryOperator::Or {
            return Ok(filtered);
        }
        recorded.append(&mut filtered);
        Ok(recorded)
    }

    fn join_columns(
        &self,
        binary: &BinaryExpr,
        left: Vec<SeriesColumn>,
        mut right: Vec<SeriesColumn>,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        if matches!(binary.op, BinaryOperator::Div | BinaryOperator::Mod) {
            // LogQL returns NaN for division by zero, and division by NaN also returns NaN.
            for column in &mut right {
                self.budget.check_cancelled()?;
                column.map_floats(|value| if value == 0.0 { f64::NAN } else { value });
            }
        }
        let matching = binary.matching.clone().unwrap_or_default();
        let style = JoinOptions { op: binary.op, return_bool: binary.returns_bool, delay_names: false };
        let mut join = VectorJoin::new(style, &matching, self.grid.steps, self.budget);
        let mut merged = MergedColumns::new(self.budget);
        let (one, many) = if matching.one_is_left() { (left, right) } else { (right, left) };
        for column in one {
            join.push_one(column)?;
        }
        for column in &many {
            join.push_many(column, &mut |_| {}, &mut |c| merged.push(c)).map_err(|e| map_join_error(e, &matching))?;
        }
        join.finish(&mut |_| {}, &mut |c| merged.push(c)).map_err(|e| map_join_error(e, &matching))?;
        Ok(merged.into_columns())
    }

    fn apply_number(
        &self,
        operation: &NumberOperation<'_>,
        mut columns: Vec<SeriesColumn>,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        for column in &mut columns {
            self.budget.check_cancelled()?;
            for step in 0..column.steps() {
                let Some(value) = column.float(step) else { continue };
                match operation.apply(value) {
                    Some(result) => column.set(step, result),
                    None => column.clear(step),
                }
            }
        }
        columns.retain(|column| !column.is_empty());
        Ok(columns)
    }
}

/// Replaces the message for duplicate series: LogQL's message names no labels.
fn map_join_error(error: EvalError, matching: &binary::VectorMatching) -> EvalError {
    match error {
        EvalError::DuplicateSeries(_) => {
            let side = if matching.one_is_left() { "left" } else { "right" };
            EvalError::Execution(format!(
                "found duplicate series on the {side} hand-side;many-to-many matching not allowed: \
                 matching labels must be unique on one side"
            ))
        }
        other => other,
    }
}

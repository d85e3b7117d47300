//! Applies a binary operator to two values of one step.

use crate::{
    annotation::{AnnotationSink, EvalAnnotation, annotate_adjustments},
    binary::BinaryOperator,
    column::ColumnCell,
    histogram::NativeHistogram,
};
use std::sync::Arc;

/// The result of an operator or function at one step.
#[derive(Debug, Clone)]
pub enum OwnedCell {
    Float(f64),
    Histogram(Arc<NativeHistogram>),
    /// The comparison is false, or the operator does not support the types.
    Absent,
}

impl OwnedCell {
    pub fn as_cell(&self) -> ColumnCell<'_> {
        match self {
            OwnedCell::Float(value) => ColumnCell::Float(*value),
            OwnedCell::Histogram(histogram) => ColumnCell::Histogram(histogram),
            OwnedCell::Absent => ColumnCell::Absent,
        }
    }
}

/// Applies `op`. A comparison returns the left value if it is true, or 1 or 0 if `return_bool` is set (the `bool`
/// modifier). With `keep_right` it returns the right value, which is the vector in `1 < vector`.
#[inline]
pub fn apply_operator(
    op: BinaryOperator,
    left: ColumnCell<'_>,
    right: ColumnCell<'_>,
    return_bool: bool,
    keep_right: bool,
    annotate: AnnotationSink<'_>,
) -> OwnedCell {
    let is_arithmetic = !op.is_comparison() && !matches!(op, BinaryOperator::TrimUpper | BinaryOperator::TrimLower);
    match (left, right) {
        (ColumnCell::Float(a), ColumnCell::Float(b)) if is_arithmetic => OwnedCell::Float(op.apply_to_floats(a, b)),
        _ => apply_other_operator(op, left, right, return_bool, keep_right, annotate),
    }
}

/// Everything but arithmetic on two floats.
fn apply_other_operator(
    op: BinaryOperator,
    left: ColumnCell<'_>,
    right: ColumnCell<'_>,
    return_bool: bool,
    keep_right: bool,
    annotate: AnnotationSink<'_>,
) -> OwnedCell {
    let verdict = |is_true: bool| match (return_bool, is_true) {
        (true, _) => OwnedCell::Float(if is_true { 1.0 } else { 0.0 }),
        (false, true) => to_owned_cell(if keep_right { right } else { left }),
        (false, false) => OwnedCell::Absent,
    };
    let mut unknown = |left, right| {
        annotate(EvalAnnotation::IncompatibleTypes { operator: op.symbol(), left, right });
        OwnedCell::Absent
    };
    match (left, right) {
        (ColumnCell::Absent, _) | (_, ColumnCell::Absent) => OwnedCell::Absent,
        (ColumnCell::Float(a), ColumnCell::Float(b)) if op.is_comparison() => verdict(op.apply_to_floats(a, b) == 1.0),
        (ColumnCell::Float(_), ColumnCell::Float(_)) => unknown("float", "float"),
        (ColumnCell::Float(factor), ColumnCell::Histogram(h))
        | (ColumnCell::Histogram(h), ColumnCell::Float(factor))
            if op == BinaryOperator::Mul =>
        {
            map_histogram(h, |h| h.scale(factor))
        }
        (ColumnCell::Histogram(h), ColumnCell::Float(divisor)) if op == BinaryOperator::Div => {
            map_histogram(h, |h| h.divide(divisor))
        }
        (ColumnCell::Histogram(h), ColumnCell::Float(at)) if op == BinaryOperator::TrimUpper => {
            map_histogram(h, |h| h.trim_upper(at))
        }
        (ColumnCell::Histogram(h), ColumnCell::Float(at)) if op == BinaryOperator::TrimLower => {
            map_histogram(h, |h| h.trim_lower(at))
        }
        (ColumnCell::Float(_), ColumnCell::Histogram(_)) => unknown("float", "histogram"),
        (ColumnCell::Histogram(_), ColumnCell::Float(_)) => unknown("histogram", "float"),
        (ColumnCell::Histogram(a), ColumnCell::Histogram(b)) => match op {
            BinaryOperator::Add | BinaryOperator::Sub => {
                let mut result = NativeHistogram::clone(a);
                let (done, during) = match op {
                    BinaryOperator::Add => (result.add(b), "addition"),
                    _ => {
                        let done = result.sub(b);
                        result.reset = model::histogram::ResetHint::Gauge;
                        (done, "subtraction")
                    }
                };
                match done {
                    Ok(adjustments) => {
                        annotate_adjustments(adjustments, during, annotate);
                        OwnedCell::Histogram(Arc::new(result))
                    }
                    Err(_) => {
                        annotate(EvalAnnotation::IncompatibleLayouts { operator: op.symbol() });
                        OwnedCell::Absent
                    }
                }
            }
            BinaryOperator::Equal => verdict(a.is_equivalent(b)),
            BinaryOperator::NotEqual => verdict(!a.is_equivalent(b)),
            _ => unknown("histogram", "histogram"),
        },
    }
}

fn to_owned_cell(cell: ColumnCell<'_>) -> OwnedCell {
    match cell {
        ColumnCell::Absent => OwnedCell::Absent,
        ColumnCell::Float(value) => OwnedCell::Float(value),
        ColumnCell::Histogram(histogram) => OwnedCell::Histogram(Arc::clone(histogram)),
    }
}

fn map_histogram(histogram: &NativeHistogram, change: impl FnOnce(&mut NativeHistogram)) -> OwnedCell {
    let mut histogram = histogram.clone();
    change(&mut histogram);
    OwnedCell::Histogram(Arc::new(histogram))
}

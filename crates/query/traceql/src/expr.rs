//! The syntax of expressions on one span.

use crate::field::SpanField;
use crate::operators::{ArithmeticOp, RelationalOp};
use crate::value::TraceqlValue;
use model::Matcher;

/// The parser bounds its height, so it can be walked by recursion.
#[derive(Debug, Clone, PartialEq)]
pub enum FieldExpr {
    Literal(TraceqlValue),
    Field(SpanField),
    Not(Box<FieldExpr>),
    Negate(Box<FieldExpr>),
    And(Vec<FieldExpr>),
    Or(Vec<FieldExpr>),
    Comparison {
        op: RelationalOp,
        left: Box<FieldExpr>,
        right: Box<FieldExpr>,
    },
    /// `=~` or `!~`. The matcher has no name.
    Regex {
        operand: Box<FieldExpr>,
        matcher: Matcher,
    },
    Arithmetic {
        op: ArithmeticOp,
        left: Box<FieldExpr>,
        right: Box<FieldExpr>,
    },
}

impl FieldExpr {
    pub const TRUE: FieldExpr = FieldExpr::Literal(TraceqlValue::Bool(true));

    /// Returns `field op value`.
    pub fn compare(field: SpanField, op: RelationalOp, value: TraceqlValue) -> FieldExpr {
        let left = Box::new(FieldExpr::Field(field));
        FieldExpr::Comparison { op, left, right: Box::new(FieldExpr::Literal(value)) }
    }

    /// Visits the fields from left to right, each as often as it occurs.
    pub fn visit_fields<'e>(&'e self, visit: &mut dyn FnMut(&'e SpanField)) {
        match self {
            FieldExpr::Literal(_) => {}
            FieldExpr::Field(field) => visit(field),
            FieldExpr::Not(operand) | FieldExpr::Negate(operand) | FieldExpr::Regex { operand, .. } => {
                operand.visit_fields(visit);
            }
            FieldExpr::And(operands) | FieldExpr::Or(operands) => {
                operands.iter().for_each(|operand| operand.visit_fields(visit));
            }
            FieldExpr::Comparison { left, right, .. } | FieldExpr::Arithmetic { left, right, .. } => {
                left.visit_fields(visit);
                right.visit_fields(visit);
            }
        }
    }

    pub(crate) fn has_fields(&self) -> bool {
        let mut has_fields = false;
        self.visit_fields(&mut |_| has_fields = true);
        has_fields
    }

    /// For `x = nil` and `x != nil` in either order, returns `x` and whether it has to exist.
    pub(crate) fn as_existence_test(&self) -> Option<(&FieldExpr, bool)> {
        let FieldExpr::Comparison { op, left, right } = self else { return None };
        match (&**left, &**right) {
            (FieldExpr::Literal(TraceqlValue::Nil), FieldExpr::Literal(TraceqlValue::Nil)) => None,
            (FieldExpr::Literal(TraceqlValue::Nil), operand) | (operand, FieldExpr::Literal(TraceqlValue::Nil)) => {
                op.is_equality().then_some((operand, *op == RelationalOp::NotEqual))
            }
            _ => None,
        }
    }
}

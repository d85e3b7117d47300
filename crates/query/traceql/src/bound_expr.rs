//! Computes any expression row by row.

use crate::columns::SpanFieldReader;
use crate::error::TraceqlResult;
use crate::expr::FieldExpr;
use crate::field::SpanField;
use crate::operators::{ArithmeticOp, RelationalOp, match_regex, negate};
use crate::value::{FieldValue, TraceqlValue};
use eval::budget::EvalBudget;
use model::Matcher;
use spans::SpanTable;

/// An expression with the columns of one table in the place of its fields.
pub(crate) struct BoundExpr<'a> {
    root: BoundNode<'a>,
    readers: Vec<SpanFieldReader<'a>>,
    budget: Option<&'a EvalBudget<'a>>,
}

enum BoundNode<'a> {
    Literal(FieldValue<'a>),
    /// The position of its reader.
    Field(usize),
    Not(Box<BoundNode<'a>>),
    Negate(Box<BoundNode<'a>>),
    And(Vec<BoundNode<'a>>),
    Or(Vec<BoundNode<'a>>),
    Exists(Box<BoundNode<'a>>, bool),
    Comparison(RelationalOp, Box<[BoundNode<'a>; 2]>),
    Regex(Box<BoundNode<'a>>, &'a Matcher),
    Arithmetic(ArithmeticOp, Box<[BoundNode<'a>; 2]>),
}

/// The distinct fields of an expression, each with its position.
type FieldPositions<'a> = hashbrown::HashMap<&'a SpanField, usize>;

/// Returns the value of an expression that has no fields.
pub(crate) fn constant_value(expr: &FieldExpr) -> Option<TraceqlValue> {
    (!expr.has_fields()).then(|| {
        let root = BoundNode::new(expr, &mut FieldPositions::new());
        BoundExpr { root, readers: Vec::new(), budget: None }.value(0).to_value()
    })
}

impl<'a> BoundNode<'a> {
    fn new(expr: &'a FieldExpr, fields: &mut FieldPositions<'a>) -> BoundNode<'a> {
        let next_position = fields.len();
        let mut bind = |operand| BoundNode::new(operand, fields);
        if let Some((operand, must_exist)) = expr.as_existence_test() {
            return BoundNode::Exists(bind(operand).into(), must_exist);
        }
        match expr {
            FieldExpr::Literal(value) => BoundNode::Literal(value.as_scalar()),
            FieldExpr::Field(field) => BoundNode::Field(*fields.entry(field).or_insert(next_position)),
            FieldExpr::Not(operand) => BoundNode::Not(bind(operand).into()),
            FieldExpr::Negate(operand) => BoundNode::Negate(bind(operand).into()),
            FieldExpr::And(operands) => BoundNode::And(operands.iter().map(bind).collect()),
            FieldExpr::Or(operands) => BoundNode::Or(operands.iter().map(bind).collect()),
            FieldExpr::Comparison { op, left, right } => BoundNode::Comparison(*op, [bind(left), bind(right)].into()),
            FieldExpr::Regex { operand, matcher } => BoundNode::Regex(bind(operand).into(), matcher),
            FieldExpr::Arithmetic { op, left, right } => BoundNode::Arithmetic(*op, [bind(left), bind(right)].into()),
        }
    }
}

impl<'a> BoundExpr<'a> {
    pub fn new(
        expr: &'a FieldExpr,
        table: &'a dyn SpanTable,
        budget: &'a EvalBudget<'a>,
    ) -> TraceqlResult<BoundExpr<'a>> {
        let mut positions = FieldPositions::new();
        let root = BoundNode::new(expr, &mut positions);
        let mut fields: Vec<_> = positions.into_iter().collect();
        fields.sort_by_key(|(_, position)| *position);
        let readers = fields.into_iter().map(|(field, _)| SpanFieldReader::new(table, field, budget));
        Ok(BoundExpr { root, readers: readers.collect::<TraceqlResult<_>>()?, budget: Some(budget) })
    }

    /// The value is meaningless if the query is cancelled, so check that afterwards.
    pub fn value(&self, row: u32) -> FieldValue<'a> {
        self.compute(&self.root, row)
    }

    /// Whether it holds as a condition. The same applies as for [`BoundExpr::value`].
    pub fn is_true(&self, row: u32) -> bool {
        self.truth(&self.root, row) == Some(true)
    }

    /// Returns `None` for what is no boolean. A field of events or links is true if any of them has it true.
    fn truth(&self, node: &BoundNode<'a>, row: u32) -> Option<bool> {
        let mut truth = None;
        self.has_value(node, row, |value| {
            if let FieldValue::Bool(flag) = value {
                truth = Some(flag);
            }
            truth == Some(true)
        });
        truth
    }

    fn compute(&self, node: &BoundNode<'a>, row: u32) -> FieldValue<'a> {
        let is_true = |operand| self.truth(operand, row) == Some(true);
        match node {
            BoundNode::Literal(value) => *value,
            BoundNode::Field(reader) => self.readers[*reader].value(row),
            BoundNode::Not(operand) => self.truth(operand, row).map_or(FieldValue::Nil, |flag| FieldValue::Bool(!flag)),
            BoundNode::Negate(operand) => negate(self.compute(operand, row)),
            BoundNode::And(operands) => FieldValue::Bool(operands.iter().all(is_true)),
            BoundNode::Or(operands) => FieldValue::Bool(operands.iter().any(is_true)),
            BoundNode::Exists(operand, wanted) => FieldValue::Bool(self.compute(operand, row).is_nil() != *wanted),
            BoundNode::Comparison(op, operands) => FieldValue::Bool(self.compare(*op, operands, row)),
            BoundNode::Regex(operand, matcher) => {
                FieldValue::Bool(self.has_value(operand, row, |value| match_regex(matcher, value, self.budget)))
            }
            BoundNode::Arithmetic(op, operands) => {
                op.calculate(self.compute(&operands[0], row), self.compute(&operands[1], row))
            }
        }
    }

    fn compare(&self, op: RelationalOp, [left, right]: &[BoundNode<'a>; 2], row: u32) -> bool {
        if let BoundNode::Field(_) = right {
            return self.has_value(left, row, |left| self.has_value(right, row, |right| op.compare(left, right)));
        }
        let right = self.compute(right, row);
        self.has_value(left, row, |left| op.compare(left, right))
    }

    /// Whether a value passes a test. A field of events or links has one for each of them.
    fn has_value(&self, node: &BoundNode<'a>, row: u32, mut test: impl FnMut(FieldValue<'a>) -> bool) -> bool {
        let BoundNode::Field(reader) = node else { return test(self.compute(node, row)) };
        // Comparing two fields of events takes time in the square of their number.
        let ends_search = |value| self.budget.is_some_and(EvalBudget::is_cancelled) || test(value);
        self.readers[*reader].find_value(row, ends_search).is_some()
    }
}

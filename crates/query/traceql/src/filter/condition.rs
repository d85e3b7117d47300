//! The plan of a filter: constants are folded, and tests of single fields are recognized and ordered by their cost.

use super::FilterInput;
use super::value_test::FieldTest;
use crate::bound_expr::constant_value;
use crate::expr::FieldExpr;
use crate::field::{Intrinsic, SpanField};
use crate::operators::RelationalOp;
use crate::value::{FieldValue, TraceqlValue};
use hashbrown::HashMap;
use spans::RowLevel;

static NESTED_SET_PARENT: SpanField = SpanField::Intrinsic(Intrinsic::NestedSetParent);

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum SpanCondition {
    Constant(bool),
    Not(Box<SpanCondition>),
    /// The cheapest comes first, here and in `Any`.
    All(Vec<SpanCondition>),
    Any(Vec<SpanCondition>),
    /// The span has no parent id.
    IsRoot,
    /// It counts as a root of a trace that has none. An entry of a trace is also one of its fragment.
    IsEntry,
    /// Some value of the field passes the test. It is no field of the parent.
    Test(SpanField, FieldTest),
    /// The expression is true. It is computed row by row.
    Computed(FieldExpr),
}

impl SpanCondition {
    /// Returns the condition that an expression is true.
    pub fn of_expr(expr: &FieldExpr) -> SpanCondition {
        if let Some(value) = constant_value(expr) {
            return SpanCondition::Constant(value == TraceqlValue::Bool(true));
        }
        let planned = match expr {
            FieldExpr::And(operands) => Some(SpanCondition::all(operands.iter().map(SpanCondition::of_expr))),
            FieldExpr::Or(operands) => Some(SpanCondition::any(operands.iter().map(SpanCondition::of_expr))),
            FieldExpr::Field(_) => test_field(expr, FieldTest::Flag(true)),
            FieldExpr::Not(operand) => plan_negation(operand),
            FieldExpr::Regex { operand, matcher } => test_field(operand, FieldTest::Regex(matcher.clone())),
            FieldExpr::Comparison { op, left, right } => match expr.as_existence_test() {
                Some((operand, true)) => test_field(operand, FieldTest::Exists),
                Some((operand, false)) => test_field(operand, FieldTest::Exists).map(SpanCondition::negated),
                None => plan_comparison(left, *op, right).or_else(|| plan_comparison(right, op.mirrored(), left)),
            },
            FieldExpr::Literal(_) | FieldExpr::Negate(_) | FieldExpr::Arithmetic { .. } => {
                Some(SpanCondition::Constant(false))
            }
        };
        planned.unwrap_or_else(|| SpanCondition::Computed(expr.clone()))
    }

    pub fn all(conditions: impl IntoIterator<Item = SpanCondition>) -> SpanCondition {
        let parts = conditions.into_iter().flat_map(|condition| match condition {
            SpanCondition::All(parts) => parts,
            other => vec![other],
        });
        join_conditions(parts.collect(), true, SpanCondition::All)
    }

    pub fn any(conditions: impl IntoIterator<Item = SpanCondition>) -> SpanCondition {
        let parts = conditions.into_iter().flat_map(|condition| match condition {
            SpanCondition::Any(parts) => parts,
            other => vec![other],
        });
        join_conditions(merge_alternative_texts(parts), false, SpanCondition::Any)
    }

    pub fn negated(self) -> SpanCondition {
        match self {
            SpanCondition::Constant(flag) => SpanCondition::Constant(!flag),
            SpanCondition::Not(inner) => *inner,
            other => SpanCondition::Not(other.into()),
        }
    }

    pub fn visit_inputs<'c>(&'c self, visit: &mut dyn FnMut(FilterInput<'c>)) {
        match self {
            SpanCondition::Constant(_) => {}
            SpanCondition::Not(inner) => inner.visit_inputs(visit),
            SpanCondition::All(parts) | SpanCondition::Any(parts) => {
                parts.iter().for_each(|part| part.visit_inputs(visit));
            }
            SpanCondition::IsRoot => visit(FilterInput::IsRoot),
            SpanCondition::IsEntry => visit(FilterInput::Field(&NESTED_SET_PARENT)),
            SpanCondition::Test(field, _) => visit(FilterInput::Field(field)),
            SpanCondition::Computed(expr) => expr.visit_fields(&mut |field| visit(FilterInput::Field(field))),
        }
    }

    /// Visits the tests that help a span to match when it passes them.
    pub fn visit_wanted_tests<'c>(&'c self, visit: &mut dyn FnMut(&'c SpanField, &'c FieldTest)) {
        match self {
            SpanCondition::All(parts) | SpanCondition::Any(parts) => {
                parts.iter().for_each(|part| part.visit_wanted_tests(visit));
            }
            SpanCondition::Test(field, test) => visit(field, test),
            _ => {}
        }
    }

    pub fn needs_whole_traces(&self) -> bool {
        let mut is_needed = false;
        self.visit_inputs(&mut |input| {
            is_needed |= matches!(input, FilterInput::Field(field) if field.needs_whole_traces());
        });
        is_needed
    }

    /// Estimates the work to decode and test its columns.
    fn cost(&self) -> usize {
        match self {
            SpanCondition::Constant(_) => 0,
            SpanCondition::Not(inner) => inner.cost(),
            SpanCondition::All(parts) | SpanCondition::Any(parts) => parts.iter().map(SpanCondition::cost).sum(),
            SpanCondition::IsRoot | SpanCondition::IsEntry => 3,
            SpanCondition::Test(field, FieldTest::Regex(_)) => 2 * column_cost(field),
            SpanCondition::Test(field, _) => column_cost(field),
            SpanCondition::Computed(_) => 50,
        }
    }
}

fn column_cost(field: &SpanField) -> usize {
    match field {
        SpanField::Attribute { scope: Some(RowLevel::Resource | RowLevel::Scope), .. } => 1,
        SpanField::Intrinsic(Intrinsic::TraceId | Intrinsic::TraceDuration) => 1,
        SpanField::Intrinsic(Intrinsic::Status | Intrinsic::Kind | Intrinsic::Name) => 2,
        SpanField::Intrinsic(_) => 4,
        SpanField::Attribute { .. } | SpanField::Parent(_) => 6,
    }
}

/// `neutral` is the constant that does not change the result. The other one decides it.
fn join_conditions(
    mut parts: Vec<SpanCondition>,
    neutral: bool,
    join: fn(Vec<SpanCondition>) -> SpanCondition,
) -> SpanCondition {
    if parts.contains(&SpanCondition::Constant(!neutral)) {
        return SpanCondition::Constant(!neutral);
    }
    parts.retain(|part| *part != SpanCondition::Constant(neutral));
    parts.sort_by_cached_key(SpanCondition::cost);
    if parts.len() > 1 { join(parts) } else { parts.pop().unwrap_or(SpanCondition::Constant(neutral)) }
}

/// Turns `.a = "x" || .a = "y"` into one test, so that a long list of values costs one pass over its column.
fn merge_alternative_texts(parts: impl Iterator<Item = SpanCondition>) -> Vec<SpanCondition> {
    let mut merged = Vec::new();
    let mut positions = HashMap::new();
    for part in parts {
        let SpanCondition::Test(field, FieldTest::OneOfTexts(texts)) = part else {
            merged.push(part);
            continue;
        };
        match positions.get(&field).and_then(|position: &usize| merged.get_mut(*position)) {
            Some(SpanCondition::Test(_, FieldTest::OneOfTexts(known))) => known.extend(texts),
            _ => {
                positions.insert(field.clone(), merged.len());
                merged.push(SpanCondition::Test(field, FieldTest::OneOfTexts(texts)));
            }
        }
    }
    merged
}

fn test_field(operand: &FieldExpr, test: FieldTest) -> Option<SpanCondition> {
    match operand {
        FieldExpr::Field(SpanField::Parent(_)) => None,
        FieldExpr::Field(field) => Some(SpanCondition::Test(field.clone(), test)),
        _ => None,
    }
}

/// Returns the condition that an expression is false. One that is nil is neither true nor false.
fn plan_negation(operand: &FieldExpr) -> Option<SpanCondition> {
    match operand {
        FieldExpr::Field(_) => {
            // Several events can have the field, and it is true if any of them has it true.
            let is_not_true = test_field(operand, FieldTest::Flag(true))?.negated();
            Some(SpanCondition::all([test_field(operand, FieldTest::Flag(false))?, is_not_true]))
        }
        FieldExpr::Not(inner) => Some(SpanCondition::of_expr(inner)),
        FieldExpr::And(_) | FieldExpr::Or(_) | FieldExpr::Comparison { .. } | FieldExpr::Regex { .. } => {
            Some(SpanCondition::of_expr(operand).negated())
        }
        FieldExpr::Literal(_) | FieldExpr::Negate(_) | FieldExpr::Arithmetic { .. } => None,
    }
}

fn plan_comparison(operand: &FieldExpr, op: RelationalOp, constant: &FieldExpr) -> Option<SpanCondition> {
    let FieldExpr::Field(field) = operand else { return None };
    let is_id = matches!(
        field,
        SpanField::Intrinsic(
            Intrinsic::TraceId
                | Intrinsic::SpanId
                | Intrinsic::ParentId
                | Intrinsic::LinkTraceId
                | Intrinsic::LinkSpanId
        )
    );
    match constant_value(constant)? {
        TraceqlValue::Text(text) if op == RelationalOp::Equal && !is_id => {
            test_field(operand, FieldTest::OneOfTexts([text].into()))
        }
        TraceqlValue::Text(id)
            if op == RelationalOp::Equal && id.is_empty() && *field == SpanField::Intrinsic(Intrinsic::ParentId) =>
        {
            Some(SpanCondition::IsRoot)
        }
        value => plan_root_test(field, op, &value).or_else(|| test_field(operand, FieldTest::Compare(op, value))),
    }
}

/// Recognizes a comparison of `nestedSetParent` that only tells -1 from all other values, which are 0 or more.
fn plan_root_test(field: &SpanField, op: RelationalOp, value: &TraceqlValue) -> Option<SpanCondition> {
    if *field != NESTED_SET_PARENT {
        return None;
    }
    let holds_for = |parent| op.compare(FieldValue::Int(parent), value.as_scalar());
    let is_root_test =
        if op.is_equality() { value.as_scalar().as_f64() == Some(-1.0) } else { holds_for(-1) != holds_for(0) };
    let is_root = SpanCondition::any([SpanCondition::IsRoot, SpanCondition::IsEntry]);
    is_root_test.then(|| if holds_for(-1) { is_root } else { is_root.negated() })
}

//! Conditions on single spans: what stands between braces.

mod candidates;
mod condition;
mod select;
mod value_test;

pub(crate) use condition::SpanCondition;
pub(crate) use value_test::FieldTest;

use crate::error::TraceqlResult;
use crate::expr::FieldExpr;
use crate::field::SpanField;
use crate::row_set::RowSet;
use eval::budget::EvalBudget;
use spans::SpanTable;

/// An expression, and the plan to find the spans for which it is true.
#[derive(Debug, Clone, PartialEq)]
pub struct SpanFilter {
    expr: FieldExpr,
    condition: SpanCondition,
}

/// Something that decides whether a span matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FilterInput<'f> {
    Field(&'f SpanField),
    /// Whether it has no parent id.
    IsRoot,
}

impl SpanFilter {
    pub fn new(expr: FieldExpr) -> SpanFilter {
        SpanFilter { condition: SpanCondition::of_expr(&expr), expr }
    }

    pub(crate) fn with_condition(&self, condition: SpanCondition) -> SpanFilter {
        SpanFilter { expr: self.expr.clone(), condition }
    }

    pub fn expr(&self) -> &FieldExpr {
        &self.expr
    }

    pub(crate) fn condition(&self) -> &SpanCondition {
        &self.condition
    }

    /// Returns all that the result depends on, possibly with repetitions.
    pub fn inputs(&self) -> Vec<FilterInput<'_>> {
        let mut inputs = Vec::new();
        self.condition.visit_inputs(&mut |input| inputs.push(input));
        inputs
    }

    /// Whether the result for a span depends on other spans of its trace.
    pub fn needs_whole_traces(&self) -> bool {
        self.condition.needs_whole_traces()
    }

    /// Returns the spans among `within` that match. Each fragment is taken as a whole trace.
    pub fn select_rows(
        &self,
        table: &dyn SpanTable,
        within: &RowSet,
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<RowSet> {
        self.condition.select_rows(table, Some(within), budget)
    }
}

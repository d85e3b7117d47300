//! Evaluates subqueries: an expression on its own steps, whose values are then used as samples.

use crate::{
    ast::{ExprKind, PromqlExpr, SubqueryExpr},
    engine::{PromqlEngine, windows::RangeSpec},
};
use eval::{
    EvalError,
    column::{SeriesColumn, StepGrid},
};

impl PromqlEngine<'_> {
    /// Returns the steps of a subquery: all multiples of its step that are within a window of the outer grid.
    pub(super) fn subquery_grid(
        &self,
        subquery: &SubqueryExpr,
        spec: &RangeSpec,
        grid: StepGrid,
    ) -> Result<StepGrid, EvalError> {
        let step = match &subquery.step {
            Some(span) => self.positive_millis(span)?,
            None => i64::try_from(self.options.default_step.as_millis()).unwrap_or(i64::MAX).max(1),
        };
        let (after, through) = Self::subquery_bounds(spec, grid);
        let mut start = step.saturating_mul(after / step);
        if start <= after {
            start = start.saturating_add(step);
        }
        self.affordable_grid(start, through, step, &subquery.expr)
    }

    /// Calls `each` for every series of a subquery's expression. The series are streamed if they have unique labels,
    /// and collected first otherwise.
    pub(super) fn stream_subquery(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        each: &mut dyn FnMut(SeriesColumn) -> Result<(), EvalError>,
    ) -> Result<(), EvalError> {
        // An aggregation holds all its groups anyway, so joining them from slices takes no more.
        let is_aggregation = matches!(expr.without_parens().kind, ExprKind::Aggregate { .. });
        if self.has_unique_series(expr) && (!is_aggregation || self.next_slice(expr, grid, 0)? == grid) {
            return self.stream(expr, grid, each);
        }
        self.collect_in_slices(expr, grid, |engine, slice| engine.collect(expr, slice))?.into_iter().try_for_each(each)
    }

    fn has_unique_series(&self, expr: &PromqlExpr) -> bool {
        match &expr.kind {
            ExprKind::Paren(inner) => self.has_unique_series(inner),
            ExprKind::Selector(_) => true,
            ExprKind::Aggregate { op, .. } => !op.selects_series(),
            // A range function of a single metric, or one that keeps names.
            ExprKind::Call { args, .. } => {
                let of_range = args.iter().any(|arg| matches!(arg.without_parens().kind, ExprKind::Range(..)));
                of_range && expr.selectors().len() == 1 && !self.may_have_equal_labels(expr)
            }
            _ => false,
        }
    }
}

//! Evaluates a long range of steps in consecutive slices, so that the source holds the samples and objects of one
//! slice at a time.

use crate::{
    ast::{DurationExpr, ExprKind, PromqlExpr, TimeShift},
    engine::{PromqlEngine, concatenated_columns::ConcatenatedColumns, shared_exprs::SharedExprs},
};
use eval::{
    EvalError,
    column::{SeriesColumn, StepGrid},
};
use model::{Matcher, TimeRange};

/// Where the samples of a selector lie in relation to a step, including the effects of subqueries around it.
#[derive(Clone, Copy, Default)]
struct SelectorReach {
    offset_ms: i64,
    window_ms: i64,
    /// All steps read the same samples.
    is_fixed: bool,
}

impl PromqlEngine<'_> {
    /// Returns the series that `collect` returns for all steps. They are charged to the budget.
    pub(super) fn collect_in_slices(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        collect: impl Fn(&PromqlEngine<'_>, StepGrid) -> Result<Vec<SeriesColumn>, EvalError>,
    ) -> Result<Vec<SeriesColumn>, EvalError> {
        let mut slice = self.next_slice(expr, grid, 0)?;
        if slice == grid {
            return collect(self, grid);
        }

        let mut whole = ConcatenatedColumns::new(grid.steps, self.budget);
        let mut first_step = 0;
        while slice.steps > 0 {
            let counted_grid = if grid == self.counted_grid { slice } else { self.counted_grid };
            let columns = self.evaluate_slice(expr, counted_grid, |engine| collect(engine, slice))?;
            whole.extend(columns, first_step)?;
            first_step += slice.steps;
            slice = self.next_slice(expr, grid, first_step)?;
        }
        Ok(whole.into_columns())
    }

    /// Runs `work` with an engine that has evaluated nothing of `expr` yet, and then releases all that it has charged.
    /// No other thread may use the budget meanwhile.
    pub(super) fn evaluate_slice<T>(
        &self,
        expr: &PromqlExpr,
        counted_grid: StepGrid,
        work: impl FnOnce(&PromqlEngine<'_>) -> Result<T, EvalError>,
    ) -> Result<T, EvalError> {
        let engine = PromqlEngine {
            counted_grid,
            annotations: Default::default(),
            annotation_count: Default::default(),
            shared_exprs: SharedExprs::find(expr),
            needs_reset_hints: self.needs_reset_hints.clone(),
            division: self.division.clone(),
            nameless_labels: Default::default(),
            ..*self
        };

        let used_before = self.budget.used();
        let result = work(&engine)?;
        self.budget.release(self.budget.used().saturating_sub(used_before));

        self.annotation_count.set(self.annotation_count.get() + engine.annotation_count.get());
        self.annotations.borrow_mut().extend(engine.annotations.into_inner());
        Ok(result)
    }

    /// Returns the steps of `grid` from `first_step` on that are evaluated together: at least one, if any is left.
    pub(super) fn next_slice(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        first_step: usize,
    ) -> Result<StepGrid, EvalError> {
        let rest = StepGrid { start: grid.time(first_step), steps: grid.steps - first_step, ..grid };
        let mut selectors = Vec::new();
        if rest.steps < 2 || self.find_reaches(expr, SelectorReach::default(), &mut selectors).is_none() {
            return Ok(rest);
        }

        let mut length_ms = rest.end() - rest.start;
        for (matchers, reach) in selectors.iter().filter(|(_, reach)| !reach.is_fixed) {
            let start = rest.start.saturating_sub(reach.offset_ms);
            let range = TimeRange::new(start, rest.end().saturating_sub(reach.offset_ms));
            let Some(end) = self.source.slice_end(matchers, range)? else { return Ok(rest) };
            length_ms = length_ms.min(end - start);
        }

        // Each slice reads a window before its first step. With this minimum, that at most doubles the work.
        let longest_window_ms = selectors.iter().map(|(_, reach)| reach.window_ms).max().unwrap_or(0);
        let steps = (length_ms / rest.step + 1).max(longest_window_ms / rest.step);
        Ok(StepGrid { steps: rest.steps.min(steps as usize), ..rest })
    }

    /// Adds the selectors of an expression. Returns `None` if its steps depend on each other, or if a duration is
    /// invalid, which the evaluation reports.
    fn find_reaches<'e>(
        &self,
        expr: &'e PromqlExpr,
        outer: SelectorReach,
        found: &mut Vec<(&'e [Matcher], SelectorReach)>,
    ) -> Option<()> {
        let millis = |duration: Option<&DurationExpr>| duration.map_or(Some(0), |duration| self.millis(duration).ok());
        let reach = |shift: &TimeShift, window: Option<&DurationExpr>| {
            Some(SelectorReach {
                offset_ms: outer.offset_ms.saturating_add(millis(shift.offset.as_ref())?),
                window_ms: outer.window_ms.saturating_add(millis(window)?),
                is_fixed: outer.is_fixed || shift.at.is_some(),
            })
        };

        match &expr.kind {
            ExprKind::Selector(selector) => found.push((&selector.matchers, reach(&selector.time_shift, None)?)),
            ExprKind::Range(selector, window) => {
                found.push((&selector.matchers, reach(&selector.time_shift, Some(window))?));
            }
            ExprKind::Subquery(subquery) => {
                self.find_reaches(&subquery.expr, reach(&subquery.time_shift, Some(&subquery.range))?, found)?;
            }
            // It uses all steps to find out which series are info series themselves.
            ExprKind::Call { function, .. } if function.name == "info" => return None,
            _ => expr.children().into_iter().try_for_each(|child| self.find_reaches(child, outer, found))?,
        }
        Some(())
    }
}

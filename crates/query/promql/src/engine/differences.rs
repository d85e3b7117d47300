//! Evaluates `rate`, `increase` and `delta`.

use crate::{
    ast::{ExprKind, PromqlExpr, RangeEdges},
    engine::{
        PromqlEngine,
        step_totals::{StepTotals, TotalsSink},
    },
    functions::{
        extended,
        rate::{self, DifferenceKind},
        window::WindowAnnotations,
    },
};
use eval::{
    EvalError,
    column::{SeriesColumn, StepGrid},
};

impl PromqlEngine<'_> {
    /// Like `stream`, but histograms may come as totals if the query uses nothing else of them.
    pub(super) fn stream_with_totals(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        sink: TotalsSink<'_>,
    ) -> Result<(), EvalError> {
        let call = expr.without_parens();
        if self.needs_reset_hints.get()
            && let ExprKind::Call { function, args } = &call.kind
            && let ("rate" | "increase", [range]) = (function.name, &args[..])
            && self.totals_suffice()
            && self.shared_exprs.slot_of(call).is_none()
            && self.plan_long_window(call, grid)?.is_none()
        {
            let how = DifferenceKind::of_function(function.name, self.options.start_timestamps);
            return self.stream_differences(range, how, true, grid, sink);
        }
        self.stream(expr, grid, &mut |column| sink(column, None))
    }

    /// `sink` gets totals only with `allows_totals`.
    pub(super) fn stream_differences(
        &self,
        range: &PromqlExpr,
        how: DifferenceKind,
        allows_totals: bool,
        grid: StepGrid,
        sink: TotalsSink<'_>,
    ) -> Result<(), EvalError> {
        let edges = match &range.without_parens().kind {
            ExprKind::Range(selector, _) => selector.range_edges,
            _ => RangeEdges::Plain,
        };
        let series_bytes = grid.steps * (8 + if allows_totals { StepTotals::BYTES_PER_STEP } else { 0 });
        // Consecutive series mostly have the same metric, so each is checked once.
        let mut checked_metric = String::new();

        self.stream_windows(range, grid, &mut |mut series| {
            self.budget.charge(series_bytes)?;
            if how.is_counter {
                series.find_resets();
            }

            let metric = series.labels.metric_name();
            let mut annotations = WindowAnnotations::new(metric);
            let (mut column, totals) = if let Some(floats) = series.differences(how) {
                (SeriesColumn::from_floats(series.labels.clone(), floats), None)
            } else if let Some(histograms) = series.histogram_differences(how, allows_totals, &mut annotations) {
                histograms
            } else {
                let column = series.map_windows(true, |_, window| match edges {
                    RangeEdges::Plain => rate::extrapolated_difference(window, how, &mut annotations),
                    _ => extended::extended_difference(window, how, edges, self.lookback_ms, &mut annotations),
                });
                (column, None)
            };
            self.add_annotations(range.position, annotations.items);
            self.budget.check_cancelled()?;

            if how.is_counter && metric != checked_metric && !column.is_empty() && !column.has_histograms() {
                rate::non_counter_reason(&series.labels).into_iter().for_each(|text| self.inform(range.position, text));
                metric.clone_into(&mut checked_metric);
            }
            column.drop_name = series.drop_name;
            self.drop_name(&mut column);
            let outcome = if totals.is_none() && column.is_empty() { Ok(()) } else { sink(column, totals) };
            self.budget.release(series_bytes);
            outcome
        })
    }
}

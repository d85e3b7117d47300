//! Evaluates aggregations, if possible on the members that hold the series.

use crate::{
    ast::{ExprKind, PromqlExpr, ValueType},
    engine::{
        PromqlEngine, SeriesSink,
        concatenated_columns::ConcatenatedColumns,
        function_calls::keeps_metric_name,
        parallel::{RetainedData, select_hints},
        step_totals::GroupedTotals,
    },
    lexer::go_quote,
};
use eval::{
    EvalError,
    aggregate::{AggregateOperator, AggregateParam, SeriesAggregator, SeriesGrouping},
    column::StepGrid,
};
use model::{MatchOp, Matcher, labels::METRIC_NAME};

impl<'a> PromqlEngine<'a> {
    pub(super) fn stream_aggregation(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let ExprKind::Aggregate { arg, .. } = &expr.kind else { return Ok(()) };
        let columns =
            |grid| Ok::<_, EvalError>(self.evaluate_aggregation(expr, grid)?.finish(&mut self.annotator(arg.position)));
        let columns = match self.first_pushdown_step(expr, grid)? {
            None => columns(grid)?,
            // The last steps can be pushed down, and the steps before them cannot: evaluate them separately.
            Some(first) => {
                let before = columns(StepGrid { steps: first, ..grid })?;
                let after = columns(StepGrid { start: grid.time(first), steps: grid.steps - first, ..grid })?;
                let mut whole = ConcatenatedColumns::new(grid.steps, self.budget);
                whole.extend(before, 0)?;
                whole.extend(after, first)?;

                let whole = whole.into_columns();
                whole.iter().for_each(|column| self.budget.release(column.size()));
                whole
            }
        };
        columns.into_iter().filter(|column| !column.is_empty()).try_for_each(sink)
    }

    /// Returns the state of an aggregation that has no series yet.
    pub(super) fn new_aggregation(&self, expr: &PromqlExpr, grid: StepGrid) -> Result<SeriesAggregator<'a>, EvalError> {
        let ExprKind::Aggregate { op, grouping, param, arg } = &expr.kind else {
            return Err(EvalError::execution("the expression is not an aggregation"));
        };
        let mut at = arg.position;
        let mut given = AggregateParam::None;
        if let Some(param) = param {
            at = param.position;
            given = match &param.without_parens().kind {
                ExprKind::String(text) => AggregateParam::Label(label_name(text)?),
                _ => AggregateParam::Numbers(self.evaluate_scalar(param, grid)?),
            };
        }
        SeriesAggregator::new(*op, grouping.clone(), given, grid.steps, self.budget, &mut self.annotator(at))
    }

    /// Aggregates all series of `expr`, and returns the state before `finish`.
    pub(super) fn evaluate_aggregation(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
    ) -> Result<SeriesAggregator<'a>, EvalError> {
        let mut aggregation = self.new_aggregation(expr, grid)?;
        let ExprKind::Aggregate { op, grouping, arg, .. } = &expr.kind else { return Ok(aggregation) };
        if self.may_have_equal_labels(arg) {
            for column in self.collect(arg, grid)? {
                aggregation.push(column, &mut self.annotator(arg.position))?;
            }
            return Ok(aggregation);
        }
        let evaluate = |engine: &PromqlEngine<'_>| {
            let mut state = aggregation.fork();
            let mut push = |column| state.push(column, &mut engine.annotator(arg.position));
            match op {
                AggregateOperator::Sum => engine.stream_summands(arg, grouping, grid, &mut push)?,
                _ => engine.stream(arg, grid, &mut push)?,
            }
            Ok(state)
        };
        let (states, messages) = match self.push_down(expr, grid)? {
            Some(plan) => self.run_plan(plan, evaluate)?,
            None => (
                self.stream_parallel(arg, grid, select_hints(*op, grouping, arg), RetainedData::Groups, evaluate)?,
                Vec::new(),
            ),
        };
        let mut states = states.into_iter();
        aggregation = states.next().unwrap_or(aggregation);
        for state in states {
            aggregation.merge(state, &mut self.annotator(arg.position))?;
        }
        for message in messages {
            self.merge_message(&message, &mut aggregation, arg)?;
        }
        Ok(aggregation)
    }
}

impl PromqlEngine<'_> {
    /// Streams series that have the same sums by group as those of `expr`.
    fn stream_summands(
        &self,
        expr: &PromqlExpr,
        grouping: &SeriesGrouping,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let mut groups = GroupedTotals::new(grouping, self.budget);
        self.stream_with_totals(expr, grid, &mut |column, totals| {
            if let Some(totals) = totals
                && let Some(refused) = groups.add(&column, totals)?
            {
                sink(refused)?;
            }
            sink(column)
        })?;
        groups.into_columns().try_for_each(sink)
    }

    /// Whether series of several metrics can lose their names in an expression and end up with equal labels. That is an
    /// error, which is only detected if all series are seen in one place. It cannot happen with delayed name removal.
    pub(super) fn may_have_equal_labels(&self, expr: &PromqlExpr) -> bool {
        let named = |matchers: &[Matcher]| matchers.iter().any(|m| m.name == METRIC_NAME && m.op == MatchOp::Equal);
        !self.options.delayed_name_removal && !keeps_stored_labels(expr) && !expr.selectors().into_iter().all(named)
    }
}

/// Whether each series of an expression is another stored series, with its name and all its labels.
fn keeps_stored_labels(expr: &PromqlExpr) -> bool {
    match &expr.kind {
        ExprKind::Selector(_) | ExprKind::Range(..) => true,
        ExprKind::Paren(inner) | ExprKind::Plus(inner) => keeps_stored_labels(inner),
        ExprKind::Call { function, args } => keeps_metric_name(function.name) && args.iter().all(keeps_stored_labels),
        ExprKind::Binary { op, left, right, return_bool: false, .. } if op.is_comparison() => {
            match (left.value_type(), right.value_type()) {
                (ValueType::Vector, ValueType::Scalar) => keeps_stored_labels(left),
                (ValueType::Scalar, ValueType::Vector) => keeps_stored_labels(right),
                _ => false,
            }
        }
        _ => false,
    }
}

/// Any text is a label name, unless it is empty or invalid UTF-8.
fn label_name(text: &[u8]) -> Result<String, EvalError> {
    match std::str::from_utf8(text) {
        Ok(name) if !name.is_empty() => Ok(name.to_owned()),
        _ => Err(EvalError::execution(format!("invalid label name {}", go_quote(text)))),
    }
}

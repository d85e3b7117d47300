//! Filters spansets by `count()`, `min()`, `max()`, `sum()` and `avg()`.

use super::SpansetEvaluator;
use super::list::{SpansetInput, SpansetList};
use crate::bound_expr::BoundExpr;
use crate::error::TraceqlResult;
use crate::operators::{ArithmeticOp, RelationalOp};
use crate::pipeline::{AggregateExpr, SpansetAggregate};
use crate::value::{FieldValue, TraceqlValue};

/// An aggregate expression with the columns of one table. The aggregates have the names of their attributes.
enum BoundAggregate<'e> {
    Literal(FieldValue<'e>),
    Count(String),
    Function(String, SpansetAggregate, Box<BoundExpr<'e>>),
    Arithmetic(ArithmeticOp, Box<[BoundAggregate<'e>; 2]>),
}

impl<'a> SpansetEvaluator<'a> {
    pub(super) fn filter_by_aggregates(
        &self,
        op: RelationalOp,
        left: &AggregateExpr,
        right: &AggregateExpr,
        inputs: &[SpansetInput<'_>],
    ) -> TraceqlResult<SpansetList<'a>> {
        let left = self.bind_aggregate(left)?;
        let right = self.bind_aggregate(right)?;
        let mut results = SpansetList::new(self.budget);
        let mut computed = Vec::new();
        for input in inputs {
            computed.clear();
            let left = self.compute_aggregate(&left, input.rows, &mut computed)?;
            let right = self.compute_aggregate(&right, input.rows, &mut computed)?;
            if op.compare(left, right) {
                results.push(input, input.rows.to_vec(), distinct_attributes(&computed))?;
            }
        }
        Ok(results)
    }

    fn bind_aggregate<'e>(&self, expr: &'e AggregateExpr) -> TraceqlResult<BoundAggregate<'e>>
    where
        'a: 'e,
    {
        Ok(match expr {
            AggregateExpr::Literal(value) => BoundAggregate::Literal(value.as_scalar()),
            AggregateExpr::Count => BoundAggregate::Count(expr.to_string()),
            AggregateExpr::Function(function, operand) => {
                let operand = BoundExpr::new(operand, self.table, self.budget)?;
                BoundAggregate::Function(expr.to_string(), *function, operand.into())
            }
            AggregateExpr::Arithmetic { op, left, right } => {
                BoundAggregate::Arithmetic(*op, [self.bind_aggregate(left)?, self.bind_aggregate(right)?].into())
            }
        })
    }

    /// Also adds the name and the value of each aggregate to `computed`.
    fn compute_aggregate<'e>(
        &self,
        expr: &'e BoundAggregate<'_>,
        rows: &[u32],
        computed: &mut Vec<(&'e str, FieldValue<'e>)>,
    ) -> TraceqlResult<FieldValue<'e>> {
        let (name, value) = match expr {
            BoundAggregate::Literal(value) => return Ok(*value),
            BoundAggregate::Arithmetic(op, operands) => {
                let left = self.compute_aggregate(&operands[0], rows, computed)?;
                return Ok(op.calculate(left, self.compute_aggregate(&operands[1], rows, computed)?));
            }
            BoundAggregate::Count(name) => (name, FieldValue::Int(rows.len() as i64)),
            BoundAggregate::Function(name, function, operand) => {
                let values = rows.iter().take_while(|_| !self.budget.is_cancelled()).map(|row| operand.value(*row));
                (name, aggregate_numbers(*function, values.filter(|value| value.as_f64().is_some())))
            }
        };
        self.budget.check_cancelled()?;
        computed.push((name, value));
        Ok(value)
    }
}

fn distinct_attributes(computed: &[(&str, FieldValue<'_>)]) -> Vec<(String, TraceqlValue)> {
    let mut attributes: Vec<(String, TraceqlValue)> = Vec::new();
    for (name, value) in computed {
        if attributes.iter().all(|(known, _)| known != name) {
            attributes.push((name.to_string(), value.to_value()));
        }
    }
    attributes
}

/// Without numbers the result is nil, which fails every comparison.
fn aggregate_numbers<'v>(function: SpansetAggregate, numbers: impl Iterator<Item = FieldValue<'v>>) -> FieldValue<'v> {
    let mut count = 0;
    let numbers = numbers.inspect(|_| count += 1);
    let keep_extreme = |op: RelationalOp| move |best, next| if op.compare(next, best) { next } else { best };
    let result = match function {
        SpansetAggregate::Min => numbers.reduce(keep_extreme(RelationalOp::Less)),
        SpansetAggregate::Max => numbers.reduce(keep_extreme(RelationalOp::Greater)),
        SpansetAggregate::Sum | SpansetAggregate::Avg => numbers.reduce(|sum, next| add_numbers(sum, next)),
    };
    match (function, result) {
        (SpansetAggregate::Avg, Some(FieldValue::Duration(sum))) => FieldValue::Duration(sum / count),
        (SpansetAggregate::Avg, Some(sum)) => ArithmeticOp::Divide.calculate(sum, FieldValue::Double(count as f64)),
        (_, result) => result.unwrap_or(FieldValue::Nil),
    }
}

/// A sum of durations stays a duration.
fn add_numbers(sum: FieldValue<'_>, next: FieldValue<'_>) -> FieldValue<'static> {
    let duration = match (sum, next) {
        (FieldValue::Duration(sum), FieldValue::Duration(next)) => sum.checked_add(next),
        _ => None,
    };
    duration.map_or_else(|| ArithmeticOp::Add.calculate(sum, next), FieldValue::Duration)
}

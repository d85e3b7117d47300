//! Metric queries whose result for some lines is the sum of its results for any parts of them.

use crate::ast::{LabelFilterExpr, LogExpr, LogqlExpr, MetricExpr, PipelineStage, RangeAggregation, RangeOp, VectorOp};
use model::Matcher;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotAdditive {
    #[error(
        "an exact rule must be a sum of count_over_time, bytes_over_time or sum_over_time; \
         apply other functions when you query its samples"
    )]
    Function,
    #[error("the range of an exact rule must equal the interval of its group")]
    Range,
    #[error("an exact rule needs no offset, because it counts late lines; only 1ns is allowed")]
    Offset,
}

/// A range aggregation that adds up its lines, within any number of sums.
#[derive(Debug, Clone)]
pub struct AdditiveQuery {
    expr: MetricExpr,
}

/// Accepts a query that has each line in exactly one step of this length.
pub fn check_additive(expr: &LogqlExpr, interval_ns: i64) -> Result<AdditiveQuery, NotAdditive> {
    let LogqlExpr::Metric(mut expr) = expr.clone() else { return Err(NotAdditive::Function) };
    let range = summed_range(&mut expr).ok_or(NotAdditive::Function)?;
    if !matches!(range.op, RangeOp::Count | RangeOp::Bytes | RangeOp::Sum) {
        return Err(NotAdditive::Function);
    }
    if range.range != interval_ns {
        return Err(NotAdditive::Range);
    }
    if !matches!(range.offset, 0 | 1) {
        return Err(NotAdditive::Offset);
    }
    Ok(AdditiveQuery { expr })
}

impl AdditiveQuery {
    /// Whether it has `offset 1ns`, with which an interval has the lines at its start instead of those at its end.
    pub fn includes_start(&self) -> bool {
        self.expr.first_range().is_some_and(|range| range.offset == 1)
    }

    pub fn to_expr(&self, offset_ns: i64) -> LogqlExpr {
        let mut expr = self.expr.clone();
        if let Some(range) = summed_range(&mut expr) {
            range.offset = offset_ns;
        }
        LogqlExpr::Metric(expr)
    }

    pub fn matchers(&self) -> &[Matcher] {
        self.expr.first_range().map_or(&[], |range| &range.log.matchers)
    }

    pub fn can_be_negative(&self) -> bool {
        self.expr.first_range().is_some_and(|range| range.unwrap.is_some())
    }

    /// Leaves out the lines on which a stage fails.
    pub fn without_failed_lines(mut self) -> AdditiveQuery {
        let filter = LabelFilterExpr::Text(Matcher::equal("__error__", ""));
        if let Some(range) = summed_range(&mut self.expr) {
            match &mut range.unwrap {
                Some(unwrap) => unwrap.filters.push(filter),
                None => range.log.stages.push(PipelineStage::Label(filter)),
            }
        }
        self
    }

    /// Leaves out lines that the selector or the leading line filters of another query reject.
    pub fn narrowed_to(mut self, other: &LogExpr) -> AdditiveQuery {
        if let Some(range) = summed_range(&mut self.expr) {
            let filters = other.stages.iter().take_while(|stage| matches!(stage, PipelineStage::Line(_)));
            range.log.stages.splice(..0, filters.cloned());
            range.log.matchers.extend_from_slice(&other.matchers);
        }
        self
    }
}

fn summed_range(expr: &mut MetricExpr) -> Option<&mut RangeAggregation> {
    match expr {
        MetricExpr::Range(range) => Some(range),
        MetricExpr::Aggregation(sum) if sum.op == VectorOp::Sum => summed_range(&mut sum.inner),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sums_over_the_interval_are_additive() {
        for (query, want) in [
            (r#"sum by (a) (count_over_time({a="b"} | json [1s]))"#, None),
            (r#"sum without (a) (sum_over_time({a="b"} | json | unwrap size [1s]))"#, None),
            (r#"bytes_over_time({a="b"} [1s])"#, None),
            (r#"bytes_over_time({a="b"} [1s] offset 1ns)"#, None),
            (r#"{a="b"}"#, Some(NotAdditive::Function)),
            (r#"sum(rate({a="b"} [1s]))"#, Some(NotAdditive::Function)),
            (r#"topk(3, count_over_time({a="b"} [1s]))"#, Some(NotAdditive::Function)),
            (r#"sum(count_over_time({a="b"} [1s])) > 1"#, Some(NotAdditive::Function)),
            (r#"sum(count_over_time({a="b"} [2s]))"#, Some(NotAdditive::Range)),
            (r#"sum(count_over_time({a="b"} [1s] offset 1s))"#, Some(NotAdditive::Offset)),
        ] {
            let expr = crate::parse(query).expect("valid");
            assert_eq!(check_additive(&expr, 1_000_000_000).err(), want, "{query}");
        }
    }
}

//! The syntax of whole queries.

use crate::field::SpanField;
use crate::filter::SpanFilter;
use crate::operators::{ArithmeticOp, RelationalOp};
use crate::pipeline::SpansetPipeline;
use crate::value::TraceqlValue;

#[derive(Debug, Clone, PartialEq)]
pub struct TraceqlQuery {
    pub body: TraceqlBody,
    /// What `with(…)` has. No hint changes which spans match.
    pub hints: Vec<(String, TraceqlValue)>,
}

#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "a request has one")]
pub enum TraceqlBody {
    Search(SpansetPipeline),
    Metrics(MetricsExpr),
}

/// Series. The parser folds constants, so a `Number` only occurs in `Arithmetic` with series on the other side.
#[derive(Debug, Clone, PartialEq)]
pub enum MetricsExpr {
    Aggregation(Box<SpanAggregation>),
    Number(f64),
    /// The operator is one of `+ - * /`.
    Arithmetic {
        op: ArithmeticOp,
        left: Box<MetricsExpr>,
        right: Box<MetricsExpr>,
    },
    TopK {
        input: Box<MetricsExpr>,
        count: usize,
    },
    BottomK {
        input: Box<MetricsExpr>,
        count: usize,
    },
    /// Keeps the samples for which the comparison holds. A duration is in seconds.
    Threshold {
        input: Box<MetricsExpr>,
        op: RelationalOp,
        value: f64,
    },
}

/// `pipeline | function by (fields)`
#[derive(Debug, Clone, PartialEq)]
pub struct SpanAggregation {
    pub pipeline: SpansetPipeline,
    pub function: MetricsFunction,
    pub by: Vec<SpanField>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum MetricsFunction {
    Rate,
    CountOverTime,
    MinOverTime(SpanField),
    MaxOverTime(SpanField),
    SumOverTime(SpanField),
    AvgOverTime(SpanField),
    HistogramOverTime(SpanField),
    /// The quantiles are from 0 to 1.
    QuantileOverTime {
        field: SpanField,
        quantiles: Vec<f64>,
    },
    /// It is always the whole query. The window has a start and a later end, in Unix nanoseconds.
    Compare {
        selection: SpanFilter,
        top: usize,
        window: Option<(i64, i64)>,
    },
}

impl MetricsExpr {
    /// Returns its aggregations from left to right.
    pub fn aggregations(&self) -> Vec<&SpanAggregation> {
        match self {
            MetricsExpr::Aggregation(aggregation) => vec![aggregation],
            MetricsExpr::Number(_) => Vec::new(),
            MetricsExpr::Arithmetic { left, right, .. } => [left.aggregations(), right.aggregations()].concat(),
            MetricsExpr::TopK { input, .. }
            | MetricsExpr::BottomK { input, .. }
            | MetricsExpr::Threshold { input, .. } => input.aggregations(),
        }
    }
}

impl SpanAggregation {
    /// Whether what a span adds to the result depends on other spans of its trace.
    pub fn needs_whole_traces(&self) -> bool {
        self.pipeline.needs_whole_traces()
            || self.by.iter().chain(self.function.operand()).any(SpanField::needs_whole_traces)
            || matches!(&self.function, MetricsFunction::Compare { selection, .. } if selection.needs_whole_traces())
    }

    /// `nestedSetParent < 0` needs whole traces only for those without a root. Returns a function of the other spans, which
    /// needs none, and the pipeline that selects the rest.
    pub(crate) fn split_entries(&self) -> Option<(SpanAggregation, SpansetPipeline)> {
        let entries = self.pipeline.only_entries()?;
        let others = SpanAggregation { pipeline: self.pipeline.without_entries(), ..self.clone() };
        (!others.needs_whole_traces()).then_some((others, entries))
    }
}

impl MetricsFunction {
    pub(crate) const NAMES: [&'static str; 9] = [
        "rate",
        "count_over_time",
        "min_over_time",
        "max_over_time",
        "sum_over_time",
        "avg_over_time",
        "histogram_over_time",
        "quantile_over_time",
        "compare",
    ];

    pub fn name(&self) -> &'static str {
        match self {
            MetricsFunction::Rate => "rate",
            MetricsFunction::CountOverTime => "count_over_time",
            MetricsFunction::MinOverTime(_) => "min_over_time",
            MetricsFunction::MaxOverTime(_) => "max_over_time",
            MetricsFunction::SumOverTime(_) => "sum_over_time",
            MetricsFunction::AvgOverTime(_) => "avg_over_time",
            MetricsFunction::HistogramOverTime(_) => "histogram_over_time",
            MetricsFunction::QuantileOverTime { .. } => "quantile_over_time",
            MetricsFunction::Compare { .. } => "compare",
        }
    }

    /// Returns the field whose values it aggregates.
    pub fn operand(&self) -> Option<&SpanField> {
        match self {
            MetricsFunction::Rate | MetricsFunction::CountOverTime | MetricsFunction::Compare { .. } => None,
            MetricsFunction::MinOverTime(field)
            | MetricsFunction::MaxOverTime(field)
            | MetricsFunction::SumOverTime(field)
            | MetricsFunction::AvgOverTime(field)
            | MetricsFunction::HistogramOverTime(field)
            | MetricsFunction::QuantileOverTime { field, .. } => Some(field),
        }
    }
}

//! The syntax of spanset pipelines, and what it tells about the spans that are needed to evaluate one.

use crate::error::TraceqlResult;
use crate::expr::FieldExpr;
use crate::field::SpanField;
use crate::filter::{SpanCondition, SpanFilter};
use crate::operators::{ArithmeticOp, RelationalOp};
use crate::row_set::RowSet;
use crate::value::TraceqlValue;
use eval::budget::EvalBudget;
use spans::{SpanTable, TraceId};

/// Stages that start with one spanset for each trace. A spanset that becomes empty is dropped.
#[derive(Debug, Clone, PartialEq)]
pub struct SpansetPipeline {
    stages: Vec<SpansetStage>,
    span_filter: Option<SpanFilter>,
    needs_whole_traces: bool,
    /// Each trace that matches has a span that meets it.
    candidates: SpanCondition,
}

#[derive(Debug, Clone, PartialEq)]
pub enum SpansetStage {
    Spansets(SpansetExpr),
    /// Keeps the spansets for which the comparison holds.
    AggregateFilter {
        op: RelationalOp,
        left: AggregateExpr,
        right: AggregateExpr,
    },
    By(FieldExpr),
    Coalesce,
    Select(Vec<SpanField>),
}

#[derive(Debug, Clone, PartialEq)]
pub enum SpansetExpr {
    Filter(Box<SpanFilter>),
    /// Stages in parentheses.
    Pipeline(Vec<SpansetStage>),
    Operation {
        op: SpansetOp,
        left: Box<SpansetExpr>,
        right: Box<SpansetExpr>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpansetOp {
    And,
    Or,
    Structural(SpanRelation, RelationOutput),
}

/// What a span on the right is to a span on the left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpanRelation {
    Descendant,
    Ancestor,
    Child,
    Parent,
    Sibling,
}

/// The spans that a structural operator returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RelationOutput {
    /// Those on the right that have the relation: `>>`.
    Related,
    /// Those on the right that do not: `!>>`.
    Unrelated,
    /// Those on both sides that have it: `&>>`.
    BothSides,
}

/// A number for each spanset.
#[derive(Debug, Clone, PartialEq)]
pub enum AggregateExpr {
    Literal(TraceqlValue),
    Count,
    Function(SpansetAggregate, Box<FieldExpr>),
    Arithmetic { op: ArithmeticOp, left: Box<AggregateExpr>, right: Box<AggregateExpr> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpansetAggregate {
    Min,
    Max,
    Sum,
    Avg,
}

impl SpansetAggregate {
    pub const ALL: [SpansetAggregate; 4] = [Self::Min, Self::Max, Self::Sum, Self::Avg];

    pub fn name(self) -> &'static str {
        ["min", "max", "sum", "avg"][self as usize]
    }
}

impl SpanRelation {
    pub const ALL: [SpanRelation; 5] = [Self::Descendant, Self::Ancestor, Self::Child, Self::Parent, Self::Sibling];

    pub fn symbol(self) -> &'static str {
        [">>", "<<", ">", "<", "~"][self as usize]
    }

    /// What the span on the left is to the one on the right.
    pub(crate) fn inverse(self) -> SpanRelation {
        [Self::Ancestor, Self::Descendant, Self::Parent, Self::Child, Self::Sibling][self as usize]
    }
}

impl Default for SpansetPipeline {
    /// `{}`
    fn default() -> SpansetPipeline {
        SpansetPipeline::of_filter(FieldExpr::TRUE)
    }
}

impl SpansetPipeline {
    pub fn new(stages: Vec<SpansetStage>) -> SpansetPipeline {
        let span_filter = join_stages(&stages).map(SpanFilter::new);
        let needs_whole_traces = span_filter.as_ref().is_none_or(SpanFilter::needs_whole_traces);
        let candidates = match &span_filter {
            Some(filter) => filter.condition().candidates(),
            None => candidates_of_stages(&stages),
        };
        SpansetPipeline { stages, span_filter, needs_whole_traces, candidates }
    }

    pub fn of_filter(expr: FieldExpr) -> SpansetPipeline {
        SpansetPipeline::new(vec![SpansetStage::Spansets(SpansetExpr::Filter(SpanFilter::new(expr).into()))])
    }

    /// Returns a pipeline for [`Self::matching_rows`] in whose filter only spans without a parent id are roots.
    pub fn without_entries(&self) -> SpansetPipeline {
        match &self.span_filter {
            Some(filter) => self.with_filter(filter.with_condition(filter.condition().without_entries())),
            None => self.clone(),
        }
    }

    /// Returns a pipeline for the matches that [`Self::without_entries`] lacks, if only they need whole traces.
    pub(crate) fn only_entries(&self) -> Option<SpansetPipeline> {
        let filter = self.span_filter.as_ref().filter(|_| self.needs_whole_traces)?;
        let condition = filter.condition();
        let others = Some(condition.without_entries()).filter(|others| *others == condition.bound(false))?;
        let entries = SpanCondition::all([SpanCondition::IsEntry, condition.clone(), others.negated()]);
        Some(self.with_filter(filter.with_condition(entries)))
    }

    fn with_filter(&self, filter: SpanFilter) -> SpansetPipeline {
        SpansetPipeline {
            stages: self.stages.clone(),
            needs_whole_traces: filter.needs_whole_traces(),
            candidates: filter.condition().candidates(),
            span_filter: Some(filter),
        }
    }

    pub fn stages(&self) -> &[SpansetStage] {
        &self.stages
    }

    /// Returns one filter that matches the same spans, if there is one.
    pub fn span_filter(&self) -> Option<&SpanFilter> {
        self.span_filter.as_ref()
    }

    /// Whether other spans of its trace decide if a span matches. Groups and shown attributes can need whole traces even
    /// if this is false.
    pub fn needs_whole_traces(&self) -> bool {
        self.needs_whole_traces
    }

    /// Whether it is known to match every span.
    pub fn matches_all(&self) -> bool {
        !self.needs_whole_traces && self.candidates == SpanCondition::Constant(true)
    }

    /// Returns the only trace that can match, if the query names it.
    pub fn required_trace_id(&self) -> Option<TraceId> {
        self.candidates.required_trace_id()
    }

    /// Whether [`SpansetPipeline::candidate_rows`] returns rows.
    pub fn has_candidate_filter(&self) -> bool {
        !self.needs_whole_traces || self.candidates != SpanCondition::Constant(true)
    }

    /// Returns false only if a table has no candidate row. Reads no column.
    pub fn may_match(&self, table: &dyn SpanTable) -> TraceqlResult<bool> {
        self.candidates.may_match(table)
    }

    /// Returns rows such that a trace cannot match unless one of its fragments has one, or `None` if any trace can. They
    /// are exactly the matching spans unless [`SpansetPipeline::needs_whole_traces`].
    pub fn candidate_rows(&self, table: &dyn SpanTable, budget: &EvalBudget<'_>) -> TraceqlResult<Option<RowSet>> {
        self.has_candidate_filter().then(|| self.candidates.select_rows(table, None, budget)).transpose()
    }
}

/// Returns an expression that is true for exactly the spans that pass all stages.
fn join_stages(stages: &[SpansetStage]) -> Option<FieldExpr> {
    let mut conditions = Vec::new();
    for stage in stages {
        match stage {
            SpansetStage::Spansets(expr) => conditions.push(join_filters(expr)?),
            SpansetStage::AggregateFilter { .. } => return None,
            SpansetStage::By(_) | SpansetStage::Coalesce | SpansetStage::Select(_) => {}
        }
    }
    Some(if conditions.len() > 1 { FieldExpr::And(conditions) } else { conditions.pop().unwrap_or(FieldExpr::TRUE) })
}

fn join_filters(expr: &SpansetExpr) -> Option<FieldExpr> {
    match expr {
        SpansetExpr::Filter(filter) => Some(filter.expr().clone()),
        SpansetExpr::Pipeline(stages) => join_stages(stages),
        SpansetExpr::Operation { op: SpansetOp::Or, left, right } => {
            match (join_filters(left)?, join_filters(right)?) {
                (FieldExpr::Or(mut operands), right) => {
                    operands.push(right);
                    Some(FieldExpr::Or(operands))
                }
                (left, right) => Some(FieldExpr::Or(vec![left, right])),
            }
        }
        SpansetExpr::Operation { .. } => None,
    }
}

/// Every stage must leave a span, so the candidates of any one of them will do.
fn candidates_of_stages(stages: &[SpansetStage]) -> SpanCondition {
    SpanCondition::most_selective(stages.iter().filter_map(|stage| match stage {
        SpansetStage::Spansets(expr) => Some(candidates_of_expr(expr)),
        _ => None,
    }))
}

fn candidates_of_expr(expr: &SpansetExpr) -> SpanCondition {
    match expr {
        SpansetExpr::Filter(filter) => filter.condition().candidates(),
        SpansetExpr::Pipeline(stages) => candidates_of_stages(stages),
        SpansetExpr::Operation { op: SpansetOp::Structural(_, RelationOutput::Unrelated), right, .. } => {
            candidates_of_expr(right)
        }
        SpansetExpr::Operation { op, left, right } => {
            let sides = [candidates_of_expr(left), candidates_of_expr(right)];
            if *op == SpansetOp::Or { SpanCondition::any(sides) } else { SpanCondition::most_selective(sides) }
        }
    }
}

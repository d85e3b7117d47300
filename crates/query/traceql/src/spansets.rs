//! Evaluates pipelines on whole traces.
//!
//! Each stage works on the spansets of all traces at once, so that a filter passes over its columns only once.

mod aggregates;
mod list;
mod shown_attributes;
mod structure;

use crate::bound_expr::BoundExpr;
use crate::error::TraceqlResult;
use crate::expr::FieldExpr;
use crate::filter::SpanFilter;
use crate::pipeline::{RelationOutput, SpansetExpr, SpansetOp, SpansetPipeline, SpansetStage};
use crate::row_set::RowSet;
use crate::value::{FieldValue, TraceqlValue};
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use list::{SpansetInput, SpansetList, unite_rows};
use spans::{RowLevel, SpanTable};
use structure::RelationFinder;

/// Some spans of one trace.
#[derive(Debug, Clone, PartialEq)]
pub struct Spanset {
    /// The position of the trace among the fragments of its table.
    pub fragment: u32,
    /// Ascending, and not empty.
    pub rows: Vec<u32>,
    /// Its groups and aggregates, with names such as `by(span.db.system)` and `count()`.
    pub attributes: Vec<(String, TraceqlValue)>,
}

impl SpansetPipeline {
    /// Returns the spansets of the fragments at these distinct positions, in that order. Each is taken as a whole trace.
    /// The result is no longer charged to the budget.
    ///
    /// # Panics
    /// If the table has no such fragment.
    pub fn evaluate(
        &self,
        table: &dyn SpanTable,
        fragments: &[u32],
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<Vec<Spanset>> {
        if fragments.is_empty() || !self.may_match(table)? {
            return Ok(Vec::new());
        }
        let row_count = table.row_count(RowLevel::Span)?;
        let traces = table.fragments()?;
        let rows_of = |fragment: &u32| traces[*fragment as usize].rows.clone();
        let mut memory = WorkingMemory::new(budget);
        memory.charge::<u32>(fragments.iter().map(|fragment| rows_of(fragment).len()).sum())?;
        let mut rows = Vec::new();
        fragments.iter().for_each(|fragment| rows.extend(rows_of(fragment)));
        let mut rest = &rows[..];
        let inputs = fragments.iter().zip(0..).map(|(fragment, origin)| {
            let (rows, later) = rest.split_at(rows_of(fragment).len());
            rest = later;
            SpansetInput { origin, fragment: *fragment, rows }
        });
        let evaluator = SpansetEvaluator { table, row_count, budget };
        Ok(evaluator.run_stages(self.stages(), &inputs.collect::<Vec<_>>())?.into_spansets())
    }

    /// Returns the spans of all spansets of a table. Each fragment is taken as a whole trace.
    pub fn matching_rows(&self, table: &dyn SpanTable, budget: &EvalBudget<'_>) -> TraceqlResult<RowSet> {
        if let Some(filter) = self.span_filter() {
            return filter.condition().select_rows(table, None, budget);
        }
        let candidates = self.candidate_rows(table, budget)?;
        if candidates.as_ref().is_some_and(RowSet::is_empty) {
            return Ok(RowSet::default());
        }
        let traces = table.fragments()?.iter().zip(0..);
        let traces =
            traces.filter(|(trace, _)| candidates.as_ref().is_none_or(|rows| rows.has_any_in(trace.rows.clone())));
        self.matching_rows_in(table, &traces.map(|(_, position)| position).collect::<Vec<_>>(), budget)
    }

    /// Returns the spans of the spansets that [`SpansetPipeline::evaluate`] gives.
    pub fn matching_rows_in(
        &self,
        table: &dyn SpanTable,
        fragments: &[u32],
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<RowSet> {
        let mut rows = RowSet::none(table.row_count(RowLevel::Span)?);
        if let Some(filter) = self.span_filter() {
            let traces = table.fragments()?;
            fragments.iter().for_each(|fragment| rows.insert_range(traces[*fragment as usize].rows.clone()));
            return filter.select_rows(table, &rows, budget);
        }
        let spansets = self.evaluate(table, fragments, budget)?;
        spansets.iter().flat_map(|spanset| &spanset.rows).for_each(|row| rows.insert(*row));
        Ok(rows)
    }
}

struct SpansetEvaluator<'a> {
    table: &'a dyn SpanTable,
    row_count: usize,
    budget: &'a EvalBudget<'a>,
}

impl<'a> SpansetEvaluator<'a> {
    /// The results of this and all other steps have the origins of their inputs, in the same order.
    fn run_stages(&self, stages: &[SpansetStage], inputs: &[SpansetInput<'_>]) -> TraceqlResult<SpansetList<'a>> {
        let (mut spansets, later_stages) = match stages {
            [SpansetStage::Spansets(first), later @ ..] => (self.evaluate(first, inputs)?, later),
            _ => (self.copy_rows(inputs, |_| true)?, stages),
        };
        for stage in later_stages {
            if spansets.is_empty() {
                break;
            }
            let inputs = spansets.as_inputs();
            let results = match stage {
                SpansetStage::Select(_) => continue,
                SpansetStage::Coalesce => {
                    spansets = spansets.coalesce(self.budget)?;
                    continue;
                }
                SpansetStage::Spansets(expr) => self.evaluate(expr, &inputs)?,
                SpansetStage::By(expr) => self.group(expr, &stage.to_string(), &inputs)?,
                SpansetStage::AggregateFilter { op, left, right } => {
                    self.filter_by_aggregates(*op, left, right, &inputs)?
                }
            };
            spansets = results.inherit_from(&spansets)?;
        }
        Ok(spansets)
    }

    fn evaluate(&self, expr: &SpansetExpr, inputs: &[SpansetInput<'_>]) -> TraceqlResult<SpansetList<'a>> {
        match expr {
            _ if inputs.is_empty() => Ok(SpansetList::new(self.budget)),
            SpansetExpr::Filter(filter) => self.filter(filter, inputs),
            SpansetExpr::Pipeline(stages) => self.run_stages(stages, inputs),
            SpansetExpr::Operation { op, left, right } => self.operate(*op, left, right, inputs),
        }
    }

    fn filter(&self, filter: &SpanFilter, inputs: &[SpansetInput<'_>]) -> TraceqlResult<SpansetList<'a>> {
        let within = RowSet::from_rows(self.row_count, inputs.iter().flat_map(|input| input.rows).copied());
        let selected = filter.select_rows(self.table, &within, self.budget)?;
        self.copy_rows(inputs, |row| selected.contains(row))
    }

    fn copy_rows(&self, inputs: &[SpansetInput<'_>], is_kept: impl Fn(u32) -> bool) -> TraceqlResult<SpansetList<'a>> {
        let mut results = SpansetList::new(self.budget);
        for input in inputs {
            results.push(input, input.rows.iter().copied().filter(|row| is_kept(*row)).collect(), Vec::new())?;
        }
        Ok(results)
    }

    /// Gives one spanset for each input. If an operand gives several, they are joined first.
    fn operate(
        &self,
        op: SpansetOp,
        left: &SpansetExpr,
        right: &SpansetExpr,
        inputs: &[SpansetInput<'_>],
    ) -> TraceqlResult<SpansetList<'a>> {
        let lefts = self.evaluate(left, inputs)?;
        let needs_left = !matches!(op, SpansetOp::Or | SpansetOp::Structural(_, RelationOutput::Unrelated));
        let mut left_rows = lefts.rows_by_origin();
        let inputs: Vec<_> =
            inputs.iter().filter(|input| !needs_left || !left_rows(input.origin).is_empty()).copied().collect();
        let rights = self.evaluate(right, &inputs)?;

        let mut left_rows = lefts.rows_by_origin();
        let mut right_rows = rights.rows_by_origin();
        let mut relations = None;
        let mut results = SpansetList::new(self.budget);
        for input in &inputs {
            let left = left_rows(input.origin);
            let right = right_rows(input.origin);
            let rows = match op {
                SpansetOp::Or => unite_rows(&left, &right),
                _ if right.is_empty() => continue,
                SpansetOp::And => unite_rows(&left, &right),
                SpansetOp::Structural(relation, output) => {
                    let relations = match &mut relations {
                        Some(relations) => relations,
                        missing => missing.insert(RelationFinder::new(self.table, self.budget)?),
                    };
                    relations.apply(relation, output, &left, &right)?
                }
            };
            results.push(input, rows, Vec::new())?;
        }
        Ok(results)
    }

    /// The groups of a spanset are in the order of their first spans.
    fn group(&self, expr: &FieldExpr, name: &str, inputs: &[SpansetInput<'_>]) -> TraceqlResult<SpansetList<'a>> {
        let bound = BoundExpr::new(expr, self.table, self.budget)?;
        let mut results = SpansetList::new(self.budget);
        for input in inputs {
            let mut memory = WorkingMemory::new(self.budget);
            let mut positions = HashMap::new();
            let mut groups: Vec<(FieldValue<'_>, Vec<u32>)> = Vec::new();
            for row in input.rows {
                let value = bound.value(*row);
                self.budget.check_cancelled()?;
                let position = *positions.entry(value).or_insert(groups.len());
                if position == groups.len() {
                    memory.charge::<(FieldValue<'_>, usize, FieldValue<'_>, Vec<u32>)>(1)?;
                    groups.push((value, Vec::new()));
                }
                groups[position].1.push(*row);
            }
            for (value, rows) in groups {
                results.push(input, rows, vec![(name.to_owned(), value.to_value())])?;
            }
        }
        Ok(results)
    }
}

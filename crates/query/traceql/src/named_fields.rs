//! The fields that a pipeline names, and the values of them that its filters look for.

use crate::columns::SpanFieldReader;
use crate::error::TraceqlResult;
use crate::field::SpanField;
use crate::filter::FieldTest;
use crate::pipeline::{AggregateExpr, SpansetExpr, SpansetPipeline, SpansetStage};
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use spans::SpanTable;

#[derive(Default)]
pub(crate) struct NamedFields<'q> {
    /// Distinct, in the order of the query.
    fields: Vec<&'q SpanField>,
    /// Has each of the fields.
    tests: HashMap<&'q SpanField, Vec<&'q FieldTest>>,
}

impl<'q> NamedFields<'q> {
    pub fn of(pipeline: &'q SpansetPipeline) -> NamedFields<'q> {
        let mut named = NamedFields::default();
        named.add_stages(pipeline.stages());
        named
    }

    pub fn fields(&self) -> &[&'q SpanField] {
        &self.fields
    }

    /// Returns a reader of any field that prefers the events and links that the filters look for. Its values are
    /// meaningless if the query is cancelled, so check that afterwards.
    pub fn reader<'r>(
        &'r self,
        table: &'r dyn SpanTable,
        field: &SpanField,
        budget: &'r EvalBudget<'r>,
    ) -> TraceqlResult<SpanFieldReader<'r>> {
        let mut reader = SpanFieldReader::new(table, field, budget)?;
        if let Some(tests) = self.tests.get(field).filter(|tests| !tests.is_empty()) {
            reader.prefer(move |value| {
                budget.is_cancelled() || tests.iter().any(|test| test.matches_within(value, budget))
            });
        }
        Ok(reader)
    }

    fn add_field(&mut self, field: &'q SpanField) {
        self.tests.entry(field).or_insert_with(|| {
            self.fields.push(field);
            Vec::new()
        });
    }

    fn add_stages(&mut self, stages: &'q [SpansetStage]) {
        for stage in stages {
            match stage {
                SpansetStage::Spansets(expr) => self.add_spansets(expr),
                SpansetStage::AggregateFilter { left, right, .. } => {
                    self.add_aggregates(left);
                    self.add_aggregates(right);
                }
                SpansetStage::By(expr) => expr.visit_fields(&mut |field| self.add_field(field)),
                SpansetStage::Select(fields) => fields.iter().for_each(|field| self.add_field(field)),
                SpansetStage::Coalesce => {}
            }
        }
    }

    fn add_spansets(&mut self, expr: &'q SpansetExpr) {
        match expr {
            SpansetExpr::Filter(filter) => {
                filter.expr().visit_fields(&mut |field| self.add_field(field));
                filter
                    .condition()
                    .visit_wanted_tests(&mut |field, test| self.tests.entry(field).or_default().push(test));
            }
            SpansetExpr::Pipeline(stages) => self.add_stages(stages),
            SpansetExpr::Operation { left, right, .. } => {
                self.add_spansets(left);
                self.add_spansets(right);
            }
        }
    }

    fn add_aggregates(&mut self, expr: &'q AggregateExpr) {
        match expr {
            AggregateExpr::Literal(_) | AggregateExpr::Count => {}
            AggregateExpr::Function(_, operand) => operand.visit_fields(&mut |field| self.add_field(field)),
            AggregateExpr::Arithmetic { left, right, .. } => {
                self.add_aggregates(left);
                self.add_aggregates(right);
            }
        }
    }
}

//! The attributes that a search result shows for a span: those that the query names.

use super::list::attribute_bytes;
use crate::columns::SpanFieldReader;
use crate::error::TraceqlResult;
use crate::field::{Intrinsic, SpanField};
use crate::filter::FieldTest;
use crate::pipeline::{AggregateExpr, SpansetExpr, SpansetPipeline, SpansetStage};
use crate::value::TraceqlValue;
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use spans::SpanTable;

impl SpansetPipeline {
    /// Returns for each row the fields that the query names and the span has. Attributes are named without their scope.
    /// Of several events or links, one that the query looks for is preferred. Each fragment is taken as a whole trace.
    pub fn shown_attributes(
        &self,
        table: &dyn SpanTable,
        rows: &[u32],
        budget: &EvalBudget<'_>,
    ) -> TraceqlResult<Vec<Vec<(String, TraceqlValue)>>> {
        let mut named = NamedFields::default();
        named.add_stages(self.stages());
        let mut memory = WorkingMemory::new(budget);
        let mut shown = vec![Vec::new(); rows.len()];
        for field in &named.fields {
            let Some(name) = shown_name(field) else { continue };
            let reader = SpanFieldReader::new(table, field, budget)?;
            let tests = &named.tests[field];
            for (row, attributes) in rows.iter().zip(&mut shown) {
                budget.check_cancelled()?;
                let wanted = reader.find_value(*row, |value| tests.iter().any(|test| test.matches(value)));
                let Some(value) = wanted.or_else(|| reader.find_value(*row, |_| true)) else { continue };
                let attribute = (name.clone(), value.to_value());
                if !attributes.contains(&attribute) {
                    memory.charge::<u8>(attribute_bytes(std::slice::from_ref(&attribute)))?;
                    attributes.push(attribute);
                }
            }
        }
        Ok(shown)
    }
}

/// Returns `None` for what a result has a place of its own for.
fn shown_name(field: &SpanField) -> Option<String> {
    use Intrinsic::{Duration, Name, RootName, RootServiceName, SpanId, TraceDuration, TraceId};
    match field {
        SpanField::Attribute { name, .. } => Some(name.clone()),
        SpanField::Intrinsic(Name | Duration | SpanId | TraceId | TraceDuration | RootName | RootServiceName) => None,
        SpanField::Intrinsic(_) | SpanField::Parent(_) => Some(field.to_string()),
    }
}

#[derive(Default)]
struct NamedFields<'q> {
    /// Distinct, in the order of the query.
    fields: Vec<&'q SpanField>,
    /// Has each of the fields.
    tests: HashMap<&'q SpanField, Vec<&'q FieldTest>>,
}

impl<'q> NamedFields<'q> {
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

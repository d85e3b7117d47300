//! The attributes that a search result shows for a span: those that the query names.

use super::list::attribute_bytes;
use crate::error::TraceqlResult;
use crate::field::{Intrinsic, SpanField};
use crate::named_fields::NamedFields;
use crate::pipeline::SpansetPipeline;
use crate::value::TraceqlValue;
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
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
        let named = NamedFields::of(self);
        let mut memory = WorkingMemory::new(budget);
        let mut shown = vec![Vec::new(); rows.len()];
        for field in named.fields() {
            let Some(name) = shown_name(field) else { continue };
            let reader = named.reader(table, field, budget)?;
            for (row, attributes) in rows.iter().zip(&mut shown) {
                let value = reader.value(*row);
                budget.check_cancelled()?;
                if value.is_nil() {
                    continue;
                }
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

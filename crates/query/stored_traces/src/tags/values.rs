//! Lists the values of an attribute or intrinsic.

use super::{MAX_LIST_BYTES, TAG_OVERHEAD_BYTES, TagOptions, TagScan, level_rows};
use crate::error::traceql_error;
use crate::source::TraceSource;
use eval::budget::EvalBudget;
use eval::source::SourceError;
use model::lock;
use spans::{AttributeColumn, AttributeValue, AttributeValues, ColumnResult, RowLevel, SpanTable};
use std::collections::{BTreeSet, HashSet};
use std::sync::{Mutex, PoisonError};
use traceql::{FieldValue, Intrinsic, SpanField, SpanFieldReader, TraceqlResult, TraceqlValue};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TagValue {
    /// `string`, `int`, `float`, `bool`, `duration`, or `keyword` for a kind or status.
    pub value_type: &'static str,
    pub text: String,
}

/// Returns the distinct values, sorted. The items of an array are values of their own.
pub fn tag_values(
    source: &dyn TraceSource,
    tag: &SpanField,
    options: &TagOptions<'_>,
) -> Result<Vec<TagValue>, SourceError> {
    let scan = TagScan::open(source, options, tag.needs_whole_traces())?;
    let list = Mutex::new(TagValueList { limit: options.limit, values: BTreeSet::new(), bytes: 0 });
    scan.run(&|table, spans| {
        let values = distinct_values(table, tag, spans, &scan.parts.eval_budget).map_err(traceql_error)?;
        let mut list = lock(&list);
        for value in values {
            if list.is_full() {
                break;
            }
            list.add(value.to_value());
        }
        if list.is_full() {
            scan.stop();
        }
        Ok(())
    })?;
    Ok(list.into_inner().unwrap_or_else(PoisonError::into_inner).values.into_iter().collect())
}

struct TagValueList {
    limit: usize,
    values: BTreeSet<TagValue>,
    bytes: usize,
}

impl TagValueList {
    fn is_full(&self) -> bool {
        self.values.len() >= self.limit || self.bytes >= MAX_LIST_BYTES
    }

    fn add(&mut self, value: TraceqlValue) {
        let value_type = match value {
            _ if self.is_full() => return,
            TraceqlValue::Nil => return,
            TraceqlValue::Array(items) => return items.into_iter().for_each(|item| self.add(item)),
            TraceqlValue::Text(_) => "string",
            TraceqlValue::Int(_) => "int",
            TraceqlValue::Double(_) => "float",
            TraceqlValue::Bool(_) => "bool",
            TraceqlValue::Duration(_) => "duration",
            TraceqlValue::Status(_) | TraceqlValue::Kind(_) => "keyword",
        };
        let text = value.to_text();
        let bytes = text.len() + TAG_OVERHEAD_BYTES;
        if self.values.insert(TagValue { value_type, text }) {
            self.bytes += bytes;
        }
    }
}

/// Returns the values that some spans have. Few are repeated.
fn distinct_values<'t>(
    table: &'t dyn SpanTable,
    tag: &SpanField,
    spans: &[u32],
    budget: &'t EvalBudget<'t>,
) -> TraceqlResult<Vec<FieldValue<'t>>> {
    if let SpanField::Attribute { scope, name } = tag {
        return Ok(attribute_values(table, *scope, name, spans)?.into_iter().map(FieldValue::from).collect());
    }
    let reader = SpanFieldReader::new(table, tag, budget)?;
    let is_repeated = matches!(
        tag,
        SpanField::Intrinsic(
            Intrinsic::EventName | Intrinsic::EventTimeSinceStart | Intrinsic::LinkTraceId | Intrinsic::LinkSpanId
        )
    );
    if !is_repeated {
        return Ok(reader.encode(spans).0);
    }
    let mut seen = HashSet::new();
    let mut values = Vec::new();
    for span in spans {
        reader.visit_values(*span, |value| values.extend(seen.insert(value).then_some(value)));
    }
    Ok(values)
}

/// An attribute without a scope has the values of all levels.
fn attribute_values<'t>(
    table: &'t dyn SpanTable,
    scope: Option<RowLevel>,
    name: &str,
    spans: &[u32],
) -> ColumnResult<Vec<AttributeValue<'t>>> {
    let mut values = Vec::new();
    let keys = table.attribute_keys().iter().enumerate();
    for (position, key) in keys.filter(|(_, key)| *key.name == *name && scope.is_none_or(|scope| scope == key.level)) {
        let column = table.attribute(position)?;
        let mut is_chosen = None;
        if spans.len() < table.row_count(RowLevel::Span)? {
            let is_chosen = is_chosen.insert(vec![false; table.row_count(key.level)?]);
            level_rows(table, key.level, spans)?.into_iter().for_each(|row| is_chosen[row as usize] = true);
        }
        add_column_values(column, is_chosen.as_deref(), &mut values);
    }
    Ok(values)
}

/// Adds the distinct values of the chosen rows. `None` chooses all.
fn add_column_values<'c>(column: &'c AttributeColumn, is_chosen: Option<&[bool]>, out: &mut Vec<AttributeValue<'c>>) {
    let chosen = (0..column.rows.len()).filter(|at| is_chosen.is_none_or(|rows| rows[column.rows[*at] as usize]));
    match &column.values {
        AttributeValues::Dictionary(dictionary) if is_chosen.is_none() => {
            out.extend(dictionary.values.iter().map(|value| column.value_type.decode(value)));
        }
        AttributeValues::Dictionary(dictionary) => {
            let mut is_seen = vec![false; dictionary.values.len()];
            let first = chosen.filter(|at| !std::mem::replace(&mut is_seen[dictionary.codes[*at] as usize], true));
            out.extend(first.map(|at| column.value_at(at)));
        }
        AttributeValues::Numbers(numbers) => {
            let mut seen = BTreeSet::new();
            out.extend(chosen.filter(|at| seen.insert(numbers[*at])).map(|at| column.value_at(at)));
        }
    }
}

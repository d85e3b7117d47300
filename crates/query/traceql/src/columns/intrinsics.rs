//! The columns of intrinsics. Those that depend on other spans take each fragment as a whole trace.

use super::{ColumnLevel, FieldColumnValues, NumberMeaning};
use crate::error::TraceqlResult;
use crate::field::Intrinsic;
use crate::value::FieldValue;
use crate::working_memory::WorkingMemory;
use spans::{
    AttributeType, ColumnResult, NumberField, RowLevel, SERVICE_NAME, SpanKind, SpanTable, SpanTree, TextField,
    TraceFragment, TraceId,
};

pub(super) fn level_of(intrinsic: Intrinsic) -> ColumnLevel {
    use Intrinsic::*;
    match intrinsic {
        Name | Duration | Kind | Status | StatusMessage | SpanId | ParentId => ColumnLevel::Rows(RowLevel::Span),
        ChildCount | NestedSetLeft | NestedSetRight | NestedSetParent => ColumnLevel::Rows(RowLevel::Span),
        TraceId | TraceDuration | RootName | RootServiceName => ColumnLevel::Trace,
        EventName | EventTimeSinceStart => ColumnLevel::Rows(RowLevel::Event),
        LinkTraceId | LinkSpanId => ColumnLevel::Rows(RowLevel::Link),
        ScopeName | ScopeVersion => ColumnLevel::Rows(RowLevel::Scope),
    }
}

pub(super) fn load<'a>(
    table: &'a dyn SpanTable,
    intrinsic: Intrinsic,
    memory: &mut WorkingMemory<'_>,
) -> TraceqlResult<FieldColumnValues<'a>> {
    let numbers = |field, meaning| Ok(FieldColumnValues::Numbers(table.numbers(field)?.into(), meaning));
    let texts = |field| Ok(FieldColumnValues::Dictionary(table.texts(field)?, AttributeType::Text));
    match intrinsic {
        Intrinsic::Name => texts(TextField::Name),
        Intrinsic::StatusMessage => texts(TextField::StatusMessage),
        Intrinsic::EventName => texts(TextField::EventName),
        Intrinsic::ScopeName => texts(TextField::ScopeName),
        Intrinsic::ScopeVersion => texts(TextField::ScopeVersion),
        Intrinsic::Duration => numbers(NumberField::Duration, NumberMeaning::Duration),
        Intrinsic::Kind => numbers(NumberField::Kind, NumberMeaning::Kind),
        Intrinsic::Status => numbers(NumberField::Status, NumberMeaning::Status),
        Intrinsic::SpanId => numbers(NumberField::SpanId, NumberMeaning::SpanId),
        Intrinsic::ParentId => numbers(NumberField::ParentId, NumberMeaning::SpanId),
        Intrinsic::EventTimeSinceStart => numbers(NumberField::EventOffset, NumberMeaning::Duration),
        Intrinsic::LinkSpanId => numbers(NumberField::LinkSpanId, NumberMeaning::SpanId),
        Intrinsic::ChildCount => compute_for_spans(table, memory, child_counts),
        Intrinsic::NestedSetLeft => compute_for_spans(table, memory, nested_set_lefts),
        Intrinsic::NestedSetRight => compute_for_spans(table, memory, nested_set_rights),
        Intrinsic::NestedSetParent => compute_for_spans(table, memory, nested_set_parents),
        Intrinsic::TraceId => compute_for_traces(table, memory, |trace| FieldValue::TraceId(trace.id)),
        Intrinsic::TraceDuration => compute_for_traces(table, memory, |trace| {
            FieldValue::Duration(trace.times.max.saturating_sub(trace.times.min))
        }),
        Intrinsic::RootName => {
            let names = table.texts(TextField::Name)?;
            compute_for_traces(table, memory, |trace| root_text(trace, |root| Some(names.text_at(root))))
        }
        Intrinsic::RootServiceName => root_service_names(table, memory),
        Intrinsic::LinkTraceId => link_trace_ids(table, memory),
    }
}

fn compute_for_spans<'a>(
    table: &dyn SpanTable,
    memory: &mut WorkingMemory<'_>,
    compute: fn(&dyn SpanTable) -> ColumnResult<Vec<i64>>,
) -> TraceqlResult<FieldColumnValues<'a>> {
    memory.charge::<i64>(table.row_count(RowLevel::Span)?)?;
    Ok(FieldColumnValues::Numbers(compute(table)?.into(), NumberMeaning::Int))
}

fn compute_for_traces<'a>(
    table: &dyn SpanTable,
    memory: &mut WorkingMemory<'_>,
    compute: impl Fn(&TraceFragment) -> FieldValue<'a>,
) -> TraceqlResult<FieldColumnValues<'a>> {
    let fragments = table.fragments()?;
    memory.charge::<FieldValue<'_>>(fragments.len())?;
    Ok(FieldColumnValues::Computed(fragments.iter().map(compute).collect()))
}

/// Returns a text of the earliest root, or else of the earliest span whose parent is missing.
fn root_text<'a>(trace: &TraceFragment, text_of: impl Fn(usize) -> Option<&'a str>) -> FieldValue<'a> {
    FieldValue::Text(text_of(trace.rows.start as usize).unwrap_or_default())
}

fn root_service_names<'a>(
    table: &'a dyn SpanTable,
    memory: &mut WorkingMemory<'_>,
) -> TraceqlResult<FieldColumnValues<'a>> {
    let key = table.attribute_keys().iter().position(|key| {
        key.level == RowLevel::Resource && key.value_type == AttributeType::Text && &*key.name == SERVICE_NAME
    });
    let names = key.map(|key| table.attribute(key)).transpose()?;
    let resources = table.numbers(NumberField::Resource)?;
    let name_of = |root: usize| match names?.value_of(resources[root] as u32)? {
        spans::AttributeValue::Text(name) => Some(name),
        _ => None,
    };
    compute_for_traces(table, memory, |trace| root_text(trace, name_of))
}

fn link_trace_ids<'a>(table: &dyn SpanTable, memory: &mut WorkingMemory<'_>) -> TraceqlResult<FieldColumnValues<'a>> {
    let highs = table.numbers(NumberField::LinkTraceHigh)?;
    let lows = table.numbers(NumberField::LinkTraceLow)?;
    memory.charge::<FieldValue<'_>>(highs.len())?;
    let ids = highs.iter().zip(lows).map(|(high, low)| FieldValue::TraceId(TraceId::from_halves(*high, *low)));
    Ok(FieldColumnValues::Computed(ids.collect()))
}

fn child_counts(table: &dyn SpanTable) -> ColumnResult<Vec<i64>> {
    let parents = &table.tree()?.parents;
    let mut counts = vec![0; parents.len()];
    parents.iter().filter(|parent| **parent != SpanTree::NO_PARENT).for_each(|parent| counts[*parent as usize] += 1);
    Ok(counts)
}

/// Returns the entries, which count as roots: in a trace without a root, the servers and consumers whose parent is missing.
/// Other kinds do not count, because every query of a request that is still running lacks its parent.
pub(crate) fn entry_rows(table: &dyn SpanTable) -> ColumnResult<Vec<u32>> {
    let mut rows = Vec::new();
    let mut rootless = table.fragments()?.iter().filter(|trace| trace.rooted_rows == 0).peekable();
    if rootless.peek().is_some() {
        let parents = &table.tree()?.parents;
        let kinds = table.numbers(NumberField::Kind)?;
        rows.extend(rootless.flat_map(|trace| trace.rows.clone()).filter(|row| {
            parents[*row as usize] == SpanTree::NO_PARENT
                && matches!(SpanKind::from_code(kinds[*row as usize]), SpanKind::Server | SpanKind::Consumer)
        }));
    }
    Ok(rows)
}

/// A walk through a trace counts from 1 whenever it enters or leaves a span. This is the count on entering. As in Tempo,
/// it is zero for a single span that is cut off from the root.
fn nested_set_lefts(table: &dyn SpanTable) -> ColumnResult<Vec<i64>> {
    let SpanTree { parents, descendants } = table.tree()?;
    let mut lefts = vec![0; parents.len()];
    for trace in table.fragments()? {
        for row in trace.rows.clone() {
            let is_cut_off = trace.rooted_rows > 0 && row >= trace.rows.start + trace.rooted_rows;
            // The walk has entered and left each row between a span and its parent.
            lefts[row as usize] = match parents[row as usize] {
                SpanTree::NO_PARENT if is_cut_off && descendants[row as usize] == 0 => 0,
                SpanTree::NO_PARENT => 2 * i64::from(row - trace.rows.start) + 1,
                parent => lefts[parent as usize] + 2 * i64::from(row - parent) - 1,
            };
        }
    }
    Ok(lefts)
}

fn nested_set_rights(table: &dyn SpanTable) -> ColumnResult<Vec<i64>> {
    let mut bounds = nested_set_lefts(table)?;
    for (bound, descendants) in bounds.iter_mut().zip(&table.tree()?.descendants).filter(|(left, _)| **left != 0) {
        *bound += 2 * i64::from(*descendants) + 1;
    }
    Ok(bounds)
}

/// It is -1 exactly for the spans without a parent id and for entries. The plans of filters rely on that.
fn nested_set_parents(table: &dyn SpanTable) -> ColumnResult<Vec<i64>> {
    let mut bounds = nested_set_lefts(table)?;
    let parent_ids = table.numbers(NumberField::ParentId)?;
    // Backwards, so that each parent still has its own left bound.
    for (row, parent) in table.tree()?.parents.iter().enumerate().rev() {
        bounds[row] = if parent_ids[row] == 0 { -1 } else { bounds.get(*parent as usize).copied().unwrap_or(0) };
    }
    entry_rows(table)?.into_iter().for_each(|row| bounds[row as usize] = -1);
    Ok(bounds)
}

//! What a search shows of a trace.

use eval::EvalError;
use eval::budget::EvalBudget;
use model::{MemoryReservation, TimeRange};
use serde::{Deserialize, Serialize};
use spans::{
    ColumnResult, NumberField, RowLevel, SERVICE_NAME, SharedSpanIds, SpanId, SpanKind, SpanStatus, SpanTable,
    SpanTree, TextField, TraceFragment, TraceId,
};
use std::collections::BTreeMap;
use std::vec;
use traceql::{FieldValue, SpanField, SpanFieldReader, Spanset, SpansetPipeline, TraceqlResult, TraceqlValue};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TraceMatch {
    pub summary: TraceSummary,
    pub spansets: Vec<MatchedSpanset>,
}

/// Describes all spans of a trace, not only the matching ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceSummary {
    pub id: TraceId,
    /// From the first start to the last end.
    pub times: TimeRange,
    /// The root that starts first, or else the first span whose parent is missing.
    pub root: RootSpan,
    /// The number of spans whose parent is missing. A loop of spans counts as one.
    pub orphans: usize,
    /// Spans without a service have an empty name.
    pub services: BTreeMap<String, ServiceSpanCounts>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RootSpan {
    pub service: String,
    pub name: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceSpanCounts {
    pub spans: u32,
    pub errors: u32,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MatchedSpanset {
    /// The number of its spans. `spans` has the first of them, parents before their children.
    pub matched: usize,
    pub spans: Vec<MatchedSpan>,
    /// The values of `by` and of aggregates.
    pub attributes: Vec<(String, TraceqlValue)>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MatchedSpan {
    pub id: SpanId,
    pub name: String,
    pub start: i64,
    /// Nanoseconds. It is negative if the span ends before it starts.
    pub duration: i64,
    /// Those that the query names.
    pub attributes: Vec<(String, TraceqlValue)>,
}

impl TraceMatch {
    pub(super) fn memory_bytes(&self) -> usize {
        let span_bytes = |span: &MatchedSpan| size_of_val(span) + span.name.len() + attribute_bytes(&span.attributes);
        let spanset_bytes = |set: &MatchedSpanset| {
            size_of_val(set) + attribute_bytes(&set.attributes) + set.spans.iter().map(span_bytes).sum::<usize>()
        };
        let TraceSummary { root, services, .. } = &self.summary;
        let names = services.keys().chain([&root.service, &root.name]);
        let name_bytes: usize = names.map(|name| size_of::<(String, ServiceSpanCounts)>() + name.len()).sum();
        size_of_val(self) + name_bytes + self.spansets.iter().map(spanset_bytes).sum::<usize>()
    }
}

fn attribute_bytes(attributes: &[(String, TraceqlValue)]) -> usize {
    size_of_val(attributes) + attributes.iter().map(|(name, value)| name.len() + value.heap_bytes()).sum::<usize>()
}

/// Describes matches in one table. Texts are stored once but copied for each span and trace, so copies are charged.
pub(super) struct TraceDescriber<'t> {
    table: &'t dyn SpanTable,
    /// The shown spans of the remaining spansets.
    spans: vec::IntoIter<MatchedSpan>,
    shown: usize,
    service_names: Vec<String>,
    /// For each span of the remaining traces, its position in `service_names`.
    service_codes: vec::IntoIter<u32>,
}

impl<'t> TraceDescriber<'t> {
    /// `traces` has the spansets of each trace. The first `shown` spans of each spanset are described.
    pub fn new(
        table: &'t dyn SpanTable,
        pipeline: &SpansetPipeline,
        traces: &[&[Spanset]],
        shown: usize,
        budget: &EvalBudget<'_>,
        memory: &MemoryReservation,
    ) -> TraceqlResult<TraceDescriber<'t>> {
        let spansets = traces.iter().copied().flatten();
        let shown_rows: Vec<u32> = spansets.flat_map(|spanset| spanset.rows.iter().take(shown)).copied().collect();
        let spans = describe_spans(table, pipeline, &shown_rows, budget, memory)?.into_iter();
        let fragments = table.fragments()?;
        let rows: Vec<u32> = traces.iter().flat_map(|sets| fragments[sets[0].fragment as usize].rows.clone()).collect();
        let service = SpanField::attribute(Some(RowLevel::Resource), SERVICE_NAME);
        let (services, codes) = SpanFieldReader::new(table, &service, budget)?.encode(&rows);
        let mut service_names = Vec::with_capacity(services.len());
        for service in services {
            budget.check_cancelled()?;
            let name = if service == FieldValue::Nil { String::new() } else { service.to_value().to_text() };
            memory.add(name.len()).map_err(EvalError::Memory)?;
            service_names.push(name);
        }
        Ok(TraceDescriber { table, spans, shown, service_names, service_codes: codes.into_iter() })
    }

    /// Must be called for the traces in the order in which [`Self::new`] got them.
    pub fn describe(&mut self, spansets: &[Spanset]) -> ColumnResult<TraceMatch> {
        let summary = self.summarize(&self.table.fragments()?[spansets[0].fragment as usize])?;
        let describe = |spanset: &Spanset| MatchedSpanset {
            matched: spanset.rows.len(),
            spans: self.spans.by_ref().take(spanset.rows.len().min(self.shown)).collect(),
            attributes: spanset.attributes.clone(),
        };
        Ok(TraceMatch { summary, spansets: spansets.iter().map(describe).collect() })
    }

    fn summarize(&mut self, trace: &TraceFragment) -> ColumnResult<TraceSummary> {
        let statuses = self.table.numbers(NumberField::Status)?;
        let names = self.table.texts(TextField::Name)?;
        let root = RootSpan {
            service: self.service_names[self.service_codes.as_slice()[0] as usize].clone(),
            name: names.text_at(trace.rows.start as usize).to_owned(),
        };
        let mut by_code: BTreeMap<u32, ServiceSpanCounts> = BTreeMap::new();
        for (row, code) in trace.rows.clone().zip(&mut self.service_codes) {
            let counts = by_code.entry(code).or_default();
            counts.spans += 1;
            counts.errors += u32::from(statuses[row as usize] == SpanStatus::Error as i64);
        }
        // Values of different types can have the same text.
        let mut services: BTreeMap<String, ServiceSpanCounts> = BTreeMap::new();
        for (code, more) in by_code {
            let counts = services.entry(self.service_names[code as usize].clone()).or_default();
            counts.spans += more.spans;
            counts.errors += more.errors;
        }
        Ok(TraceSummary { id: trace.id, times: trace.times, root, orphans: self.count_orphans(trace)?, services })
    }

    fn count_orphans(&self, trace: &TraceFragment) -> ColumnResult<usize> {
        let unrooted = (trace.rows.start + trace.rooted_rows) as usize..trace.rows.end as usize;
        // Most traces do not need the tree.
        if unrooted.is_empty() {
            return Ok(0);
        }
        Ok(self.table.tree()?.parents[unrooted].iter().filter(|parent| **parent == SpanTree::NO_PARENT).count())
    }
}

fn describe_spans(
    table: &dyn SpanTable,
    pipeline: &SpansetPipeline,
    rows: &[u32],
    budget: &EvalBudget<'_>,
    memory: &MemoryReservation,
) -> TraceqlResult<Vec<MatchedSpan>> {
    let ids = table.numbers(NumberField::SpanId)?;
    let names = table.texts(TextField::Name)?;
    let starts = table.numbers(NumberField::Start)?;
    let durations = table.numbers(NumberField::Duration)?;
    let attributes = pipeline.shown_attributes(table, rows, budget)?;
    let spans = || rows.iter().map(|row| *row as usize);
    let span_bytes = spans().map(|row| size_of::<MatchedSpan>() + names.bytes_at(row).len());
    let bytes = span_bytes.chain(attributes.iter().map(|shown| attribute_bytes(shown))).sum();
    memory.add(bytes).map_err(EvalError::Memory)?;

    let kinds = table.numbers(NumberField::Kind)?;
    let parents = &table.tree()?.parents;
    let id_of = |row: usize| {
        let parent = parents[row] as usize;
        let is_shared = ids.get(parent) == Some(&ids[row])
            && [kinds[parent], kinds[row]] == [SpanKind::Client as i64, SpanKind::Server as i64];
        if is_shared { SharedSpanIds::server_id(ids[row], starts[row]) } else { ids[row] }
    };
    let describe = |(row, attributes): (usize, _)| MatchedSpan {
        id: SpanId(id_of(row) as u64),
        name: names.text_at(row).to_owned(),
        start: starts[row],
        duration: durations[row],
        attributes,
    };
    Ok(spans().zip(attributes).map(describe).collect())
}

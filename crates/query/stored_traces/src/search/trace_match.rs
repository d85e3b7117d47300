//! What a search shows of a trace.

use eval::budget::EvalBudget;
use model::TimeRange;
use spans::{NumberField, RowLevel, SERVICE_NAME, SpanId, SpanStatus, SpanTable, TextField, TraceFragment, TraceId};
use std::collections::BTreeMap;
use traceql::{FieldValue, SpanField, SpanFieldReader, Spanset, SpansetPipeline, TraceqlResult, TraceqlValue};

#[derive(Debug, Clone, PartialEq)]
pub struct TraceMatch {
    pub summary: TraceSummary,
    pub spansets: Vec<MatchedSpanset>,
}

/// Describes all spans of a trace, not only the matching ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceSummary {
    pub id: TraceId,
    /// From the first start to the last end.
    pub times: TimeRange,
    /// The root that starts first, if one has arrived.
    pub root: Option<RootSpan>,
    /// Spans without a service have an empty name.
    pub services: BTreeMap<String, ServiceSpanCounts>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RootSpan {
    pub service: String,
    pub name: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ServiceSpanCounts {
    pub spans: u32,
    pub errors: u32,
}

#[derive(Debug, Clone, PartialEq)]
pub struct MatchedSpanset {
    /// The number of its spans. `spans` has the first of them, parents before their children.
    pub matched: usize,
    pub spans: Vec<MatchedSpan>,
    /// The values of `by` and of aggregates.
    pub attributes: Vec<(String, TraceqlValue)>,
}

#[derive(Debug, Clone, PartialEq)]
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
        let names = services.keys().chain(root.iter().flat_map(|root| [&root.service, &root.name]));
        let name_bytes: usize = names.map(|name| size_of::<(String, ServiceSpanCounts)>() + name.len()).sum();
        size_of_val(self) + name_bytes + self.spansets.iter().map(spanset_bytes).sum::<usize>()
    }
}

fn attribute_bytes(attributes: &[(String, TraceqlValue)]) -> usize {
    size_of_val(attributes) + attributes.iter().map(|(name, value)| name.len() + value.heap_bytes()).sum::<usize>()
}

/// `traces` has the spansets of each trace. The first `shown` spans of each spanset are described.
pub(super) fn describe_traces(
    table: &dyn SpanTable,
    pipeline: &SpansetPipeline,
    traces: &[&[Spanset]],
    shown: usize,
    budget: &EvalBudget<'_>,
) -> TraceqlResult<Vec<TraceMatch>> {
    let spansets = traces.iter().copied().flatten();
    let rows: Vec<u32> = spansets.flat_map(|spanset| spanset.rows.iter().take(shown)).copied().collect();
    let mut spans = describe_spans(table, pipeline, &rows, budget)?.into_iter();
    let mut describe_spanset = |spanset: &Spanset| MatchedSpanset {
        matched: spanset.rows.len(),
        spans: spans.by_ref().take(spanset.rows.len().min(shown)).collect(),
        attributes: spanset.attributes.clone(),
    };
    let fragments = table.fragments()?;
    let services = SpanFieldReader::new(table, &SpanField::attribute(Some(RowLevel::Resource), SERVICE_NAME), budget)?;
    let describe_trace = |spansets: &&[Spanset]| {
        let summary = summarize(table, &fragments[spansets[0].fragment as usize], &services)?;
        Ok(TraceMatch { summary, spansets: spansets.iter().map(&mut describe_spanset).collect() })
    };
    traces.iter().map(describe_trace).collect()
}

fn describe_spans(
    table: &dyn SpanTable,
    pipeline: &SpansetPipeline,
    rows: &[u32],
    budget: &EvalBudget<'_>,
) -> TraceqlResult<Vec<MatchedSpan>> {
    let ids = table.numbers(NumberField::SpanId)?;
    let names = table.texts(TextField::Name)?;
    let starts = table.numbers(NumberField::Start)?;
    let durations = table.numbers(NumberField::Duration)?;
    // A name is stored once, but copied for each span.
    budget.check_available(rows.iter().map(|row| names.bytes_at(*row as usize).len()).sum())?;
    let describe = |(row, attributes): (usize, _)| MatchedSpan {
        id: SpanId(ids[row] as u64),
        name: names.text_at(row).to_owned(),
        start: starts[row],
        duration: durations[row],
        attributes,
    };
    let attributes = pipeline.shown_attributes(table, rows, budget)?;
    Ok(rows.iter().map(|row| *row as usize).zip(attributes).map(describe).collect())
}

fn summarize(
    table: &dyn SpanTable,
    trace: &TraceFragment,
    service_names: &SpanFieldReader<'_>,
) -> TraceqlResult<TraceSummary> {
    let statuses = table.numbers(NumberField::Status)?;
    let resources = table.numbers(NumberField::Resource)?;
    let names = table.texts(TextField::Name)?;
    let service_of = |row: u32| match service_names.value(row) {
        FieldValue::Nil => String::new(),
        name => name.to_value().to_text(),
    };
    let rows: Vec<u32> = trace.rows.clone().collect();
    let mut services: BTreeMap<String, ServiceSpanCounts> = BTreeMap::new();
    for rows in rows.chunk_by(|a, b| resources[*a as usize] == resources[*b as usize]) {
        let counts = services.entry(service_of(rows[0])).or_default();
        counts.spans += rows.len() as u32;
        counts.errors += rows.iter().filter(|row| statuses[**row as usize] == SpanStatus::Error as i64).count() as u32;
    }
    let first = trace.rows.start;
    let root = (trace.rooted_rows > 0)
        .then(|| RootSpan { service: service_of(first), name: names.text_at(first as usize).to_owned() });
    Ok(TraceSummary { id: trace.id, times: trace.times, root, services })
}

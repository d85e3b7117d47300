//! Services, their operations, and the calls between them.

use super::list_body::{DATA_LIST, JaegerListBody};
use super::lookback::JaegerLookback;
use crate::api::tempo::params::{SECOND_NS, parse_spanset_query, range_or_recent};
use crate::api::tempo::request::TempoRequest;
use crate::api::tempo::streamed_body::BodyWriter;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use eval::value::{InstantSample, QueryValue, SampleValue};
use serde_json::{Value, json};
use spans::api::tag_search::{DurationBounds, SearchTags, jaeger_query};
use spans::{NumberField, RowLevel, SERVICE_NAME, SpanKind, SpanTable, TextField};
use std::collections::BTreeSet;
use stored_traces::{TagOptions, column_error};
use traceql::{SpanField, SpansetPipeline};

/// These requests have no time range.
const NAMES_LOOKBACK_NS: i64 = 2 * 86_400 * SECOND_NS;
const MAX_NAMES: usize = 10_000;
const DEFAULT_DEPENDENCY_LOOKBACK_MS: usize = 86_400_000;

type ServiceOperations = BTreeSet<(String, SpanKind)>;

pub fn list_services(list: &'static str) -> BodyWriter {
    Box::new(move |context, body| {
        let range = range_or_recent(context, None, NAMES_LOOKBACK_NS)?;
        let field = SpanField::attribute(Some(RowLevel::Resource), SERVICE_NAME);
        let options = TagOptions { filter: None, range, limit: MAX_NAMES };
        let names = stored_traces::tag_values(&context.traces, &field, &options)?;
        JaegerListBody::new(body, list).with_items(names.into_iter().map(|name| name.text.into()))
    })
}

pub fn operation_names(request: &TempoRequest) -> Result<BodyWriter, QueryError> {
    let pipeline = select_service(&request.path_name, None)?;
    Ok(Box::new(move |context, body| {
        let names: BTreeSet<String> = find_operations(context, &pipeline)?.into_iter().map(|(name, _)| name).collect();
        JaegerListBody::new(body, DATA_LIST).with_items(names.into_iter().map(Value::from))
    }))
}

pub fn list_operations(request: &TempoRequest, list: &'static str) -> Result<BodyWriter, QueryError> {
    let params = &request.params;
    let pipeline = select_service(params.get_required("service")?, params.get("spanKind").or(params.get("span_kind")))?;
    Ok(Box::new(move |context, body| {
        let describe = |(name, kind): (String, SpanKind)| json!({"name": name, "spanKind": kind.name()});
        JaegerListBody::new(body, list).with_items(find_operations(context, &pipeline)?.into_iter().map(describe))
    }))
}

fn select_service(service: &str, kind: Option<&str>) -> Result<SpansetPipeline, QueryError> {
    let tags: SearchTags = kind.map(|kind| ("span.kind".to_owned(), kind.to_owned())).into_iter().collect();
    parse_spanset_query(&jaeger_query(service, None, &tags, DurationBounds::default())?)
}

/// Returns the first operations by name.
fn find_operations(context: &QueryContext, pipeline: &SpansetPipeline) -> Result<ServiceOperations, QueryError> {
    let add_rows = |found: &mut ServiceOperations, table: &dyn SpanTable, rows: &[u32]| {
        let names = table.texts(TextField::Name).map_err(column_error)?;
        let kinds = table.numbers(NumberField::Kind).map_err(column_error)?;
        let mut is_seen = vec![[false; SpanKind::ALL.len()]; names.values.len()];
        for row in rows.iter().map(|row| *row as usize) {
            let kind = SpanKind::from_code(kinds[row]);
            let name = names.codes[row];
            if !std::mem::replace(&mut is_seen[name as usize][kind as usize], true) {
                add_operation(context, found, (names.values.text(name).to_owned(), kind))?;
            }
        }
        Ok(())
    };
    let range = range_or_recent(context, None, NAMES_LOOKBACK_NS)?;
    let found = stored_traces::visit_matches(&context.traces, Some(pipeline), range, BTreeSet::new, add_rows)?;
    let all: ServiceOperations = found.into_iter().flatten().collect();
    Ok(all.into_iter().take(MAX_NAMES).collect())
}

fn add_operation(
    context: &QueryContext,
    found: &mut ServiceOperations,
    operation: (String, SpanKind),
) -> Result<(), QueryError> {
    let added_bytes = operation.0.len();
    if !found.insert(operation) {
        return Ok(());
    }
    let removed = if found.len() > MAX_NAMES { found.pop_last() } else { None };
    context.budget.hold(added_bytes.saturating_sub(removed.map_or(0, |(name, _)| name.len())))
}

/// Answers from the counts of the service graph.
pub fn dependencies(request: &TempoRequest) -> Result<BodyWriter, QueryError> {
    let lookback = JaegerLookback::parse(&request.params, DEFAULT_DEPENDENCY_LOOKBACK_MS)?;
    let JaegerLookback { end_ms, length_ms } = lookback;
    let calls = "traces_service_graph_request_total{connection_type!=\"virtual_node\"}";
    let query = format!("round(sum by (client, server) (increase({calls}[{length_ms}ms]))) > 0");
    Ok(Box::new(move |context, body| {
        lookback.check_length(context)?;
        let expr = promql::parse(&query).map_err(|error| QueryError::bad_input(error.to_string()))?;
        let answer = promql::evaluate_instant(&context.metrics, &expr, end_ms, &context.promql_options(&query, None))?;
        let samples = if let QueryValue::Vector(samples) = answer.value { samples } else { Vec::new() };
        JaegerListBody::new(body, DATA_LIST).with_items(samples.iter().filter_map(describe_dependency))
    }))
}

fn describe_dependency(sample: &InstantSample) -> Option<Value> {
    let SampleValue::Float(calls) = sample.value else { return None };
    let labels = &sample.labels;
    Some(json!({"parent": labels.value("client"), "child": labels.value("server"), "callCount": calls as u64}))
}

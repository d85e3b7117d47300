//! The spans that start in a time range, as OTLP. `ouro export` asks for one short range after the other.

use super::params::{checked_range, parse_spanset_query};
use super::request::TempoRequest;
use super::response::typed_response;
use crate::api::body_pieces::charged_piece;
use crate::api::loki::request::check_query_range;
use crate::api::request_params::parse_loki_time;
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use eval::source::SourceError;
use futures::{StreamExt, stream};
use model::TimeRange;
use spans::{OtlpWriter, SpanTable};
use std::convert::Infallible;
use std::sync::Arc;
use stored_traces::column_error;

/// Memory is charged after this many spans. A span can repeat long values that its table has once.
const SPANS_PER_PIECE: usize = 64;

/// `end` is exclusive. The answer has no place for warnings, so it must be complete.
pub async fn export_spans(request: TempoRequest) -> Result<Response, QueryError> {
    let params = &request.params;
    let pipeline = parse_spanset_query(params.get("q").unwrap_or("{}"))?;
    let TimeRange { min: start, max: end } =
        checked_range(parse_loki_time(params.get_required("start")?)?, parse_loki_time(params.get_required("end")?)?)?;
    let work = move |context: &QueryContext| {
        check_query_range(&context.limits, start, end)?;
        let write =
            |pieces: &mut Vec<Bytes>, table: &dyn SpanTable, rows: &[u32]| write_spans(context, table, rows, pieces);
        let starts = TimeRange::new(start, end - 1);
        Ok(stored_traces::visit_matches(&context.traces, Some(&pipeline), starts, Vec::new, write)?.concat())
    };
    let options = QueryOptions { require_complete: true, ..QueryOptions::default() };
    let (pieces, _) = request.querier.executor().run_query(request.admit_tenants()?, options, Arc::new(work)).await?;
    Ok(typed_response("application/x-protobuf", Body::from_stream(stream::iter(pieces).map(Ok::<_, Infallible>))))
}

fn write_spans(
    context: &QueryContext,
    table: &dyn SpanTable,
    rows: &[u32],
    pieces: &mut Vec<Bytes>,
) -> Result<(), SourceError> {
    let writer = OtlpWriter::new(table).map_err(column_error)?;
    let fragments = table.fragments().map_err(column_error)?;
    let with_trace_id =
        |row: &u32| (fragments[fragments.partition_point(|fragment| fragment.rows.end <= *row)].id, *row);
    for rows in rows.chunks(SPANS_PER_PIECE) {
        context.budget.check()?;
        let mut request = Vec::new();
        writer.write_request(&mut request, rows.iter().map(with_trace_id));
        request.shrink_to_fit();
        context.budget.hold(request.len())?;
        pieces.push(charged_piece(request, Some(context.budget.clone())));
    }
    Ok(())
}

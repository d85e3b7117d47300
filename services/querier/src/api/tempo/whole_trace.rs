//! A trace by its id, whole or reduced to the surroundings of some spans.

use super::params::{parse_seconds_range, parse_spanset_query};
use super::request::{TempoAnswer, TempoRequest};
use super::response::{JSON_TYPE, PROTOBUF_TYPE, TempoFormat, add_warnings, partial_status, typed_response};
use super::streamed_body::{BodyWriter, stream_answer};
use super::trace_body::{write_json, write_protobuf};
use crate::api::request_params::{RequestParams, parse_flag};
use crate::error::QueryError;
use axum::body::{Body, HttpBody};
use axum::response::Response;
use bytes::Bytes;
use encoding::protobuf::put_header;
use model::{Reason, TimeRange};
use spans::TraceId;
use spans::api::tempo::{TempoEmptyStats, TempoTraceResponse};
use spans::api::{Message, TraceApiError, parse_trace_id};
use stored_traces::{TraceSpanFilter, find_trace};
use traceql::{Intrinsic, SpanField, SpansetExpr, SpansetPipeline, SpansetStage};

/// Which spans of a trace are wanted. A depth of `None` is unlimited.
#[derive(Debug, Clone)]
struct SpanChoice {
    pipeline: SpansetPipeline,
    match_depth: Option<u32>,
    ancestor_depth: Option<u32>,
}

impl SpanChoice {
    /// Parameters that have no effect are not checked, as in Tempo.
    fn parse(params: &RequestParams) -> Result<Option<SpanChoice>, QueryError> {
        let Some(query) = params.get("q").filter(|query| !query.trim().is_empty()) else { return Ok(None) };
        let pipeline = parse_spanset_query(query)?;
        if !is_span_filter(&pipeline) {
            let text = "invalid TraceQL query: a trace can be filtered only by one { … } about single spans";
            return Err(QueryError::bad_input(text));
        }
        let ancestor_depth = match params.get_parsed("keep_hierarchy", parse_flag)? {
            Some(true) => params.get_parsed("ancestor_depth", parse_depth)?.flatten(),
            _ => Some(0),
        };
        let match_depth = params.get_parsed("match_depth", parse_depth)?.unwrap_or(Some(0));
        Ok(Some(SpanChoice { pipeline, match_depth, ancestor_depth }))
    }

    fn filter(&self) -> TraceSpanFilter<'_> {
        TraceSpanFilter { pipeline: &self.pipeline, match_depth: self.match_depth, ancestor_depth: self.ancestor_depth }
    }
}

fn is_span_filter(pipeline: &SpansetPipeline) -> bool {
    let [SpansetStage::Spansets(SpansetExpr::Filter(filter))] = pipeline.stages() else { return false };
    let mut names_trace = false;
    filter.expr().visit_fields(&mut |field| {
        names_trace |= field.needs_whole_traces() || *field == SpanField::Intrinsic(Intrinsic::TraceId);
    });
    !names_trace
}

fn parse_depth(text: &str) -> Result<Option<u32>, QueryError> {
    match text.parse::<i64>() {
        Ok(-1) => Ok(None),
        Ok(depth @ 0..) => Ok(u32::try_from(depth).ok()),
        _ => Err(QueryError::bad_input("expected a number of levels, or -1 for all")),
    }
}

/// Returns the id, and the range in which the trace is looked for.
fn parse_lookup(request: &TempoRequest) -> Result<(TraceId, TimeRange), QueryError> {
    Ok((parse_trace_id(&request.path_name)?, parse_seconds_range(&request.params)?.unwrap_or(TimeRange::ALL)))
}

fn respond(format: TempoFormat, answer: TempoAnswer<Body>) -> Response {
    let content_type = if format == TempoFormat::Json { JSON_TYPE } else { PROTOBUF_TYPE };
    add_warnings(typed_response(content_type, answer.value), &answer.warnings)
}

/// Answers with the bare trace, or with 404.
pub async fn trace_v1(request: TempoRequest) -> Result<Response, QueryError> {
    let (id, range) = parse_lookup(&request)?;
    let format = request.format;
    let write: BodyWriter = Box::new(move |context, body| {
        let trace = find_trace(&context.traces, id, range, None)?;
        if trace.total_spans == 0 {
            return Ok(());
        }
        if format != TempoFormat::Json {
            return write_protobuf(trace, body);
        }
        body.write(b"{\"batches\":[")?;
        write_json(context, trace, body)?;
        body.write(b"]}")
    });
    Ok(respond(format, require_trace(stream_answer(request, write).await?)?))
}

/// The query for an unknown trace writes nothing, so that it does not count as failed.
pub fn require_trace(answer: TempoAnswer<Body>) -> Result<TempoAnswer<Body>, QueryError> {
    if answer.value.size_hint().exact() == Some(0) { Err(missing_trace(&answer.warnings)) } else { Ok(answer) }
}

/// A trace that may be in an unreadable place is not reported as unknown.
fn missing_trace(warnings: &[String]) -> QueryError {
    match warnings {
        [] => QueryError::new(Reason::NotFound, "trace not found"),
        _ => QueryError::new(
            Reason::Unavailable,
            format!("the trace is not among the readable spans: {}", warnings.join("; ")),
        ),
    }
}

/// An unknown trace has no spans.
pub async fn trace_v2(request: TempoRequest) -> Result<Response, QueryError> {
    let choice = SpanChoice::parse(&request.params)?;
    let (id, range) = parse_lookup(&request)?;
    let format = request.format;
    let write: BodyWriter = Box::new(move |context, body| {
        let filter = choice.as_ref().map(SpanChoice::filter);
        let trace = find_trace(&context.traces, id, range, filter.as_ref())?;
        let mut reasons = context.traces.warnings();
        if trace.spans < trace.total_spans {
            reasons.push(format!("the filter keeps {} of {} spans", trace.spans, trace.total_spans));
        }
        let (status, message) = partial_status(&reasons);
        // The trace is written before these fields, so that it is not copied.
        let rest = TempoTraceResponse { trace: Bytes::new(), metrics: Some(TempoEmptyStats {}), status, message };
        if format != TempoFormat::Json {
            put_header(&mut body.buffer, 1, trace.otlp_bytes);
            write_protobuf(trace, body)?;
            return body.write(&rest.encode_to_vec());
        }
        let rest = serde_json::to_string(&rest).map_err(TraceApiError::from)?;
        body.write(b"{\"trace\":{\"resourceSpans\":[")?;
        write_json(context, trace, body)?;
        body.write(rest.replacen('{', "]},", 1).as_bytes())
    });
    Ok(respond(format, stream_answer(request, write).await?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tempo::params::test_params;

    #[test]
    fn depths_have_defaults_and_filters_are_about_spans() {
        for (query, want) in [
            ("match_depth=x", Ok(None)),
            ("q={.a=1}&ancestor_depth=x", Ok(Some((Some(0), Some(0))))),
            ("q={.a=1}&keep_hierarchy=true&match_depth=2", Ok(Some((Some(2), None)))),
            ("q={}&keep_hierarchy=1&ancestor_depth=3&match_depth=-1", Ok(Some((None, Some(3))))),
            ("q={}&keep_hierarchy=maybe", Err(())),
            ("q={}&match_depth=-7", Err(())),
            ("q={rootName=\"a\"}", Err(())),
            ("q={.a=1} > {.b=2}", Err(())),
            ("q={.a=1} | select(.b)", Err(())),
        ] {
            let depths = |choice: SpanChoice| (choice.match_depth, choice.ancestor_depth);
            assert_eq!(
                SpanChoice::parse(&test_params(query)).map(|choice| choice.map(depths)).map_err(drop),
                want,
                "{query}"
            );
        }
    }
}

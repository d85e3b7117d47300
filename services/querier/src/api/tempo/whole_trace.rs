//! A trace by its id, whole or reduced to the surroundings of some spans.

use super::params::{parse_seconds_range, parse_spanset_query};
use super::request::{TempoAnswer, TempoRequest};
use super::response::{JSON_TYPE, PROTOBUF_TYPE, TempoFormat, add_warnings, partial_status, typed_response};
use super::trace_body::{charged_bytes, json_body, pieces_body};
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use axum::response::Response;
use bytes::Bytes;
use model::{Reason, TimeRange};
use stored_traces::{EncodedTrace, TraceSpanFilter};
use trace_api::tempo::{TempoEmptyStats, TempoTraceResponse};
use trace_api::{Message, TraceApiError, parse_trace_id};
use traceql::{Intrinsic, SpanField, SpansetExpr, SpansetPipeline, SpansetStage};
use wire::protobuf::put_header;

/// Which spans of a trace are wanted. A depth of `None` is unlimited.
#[derive(Debug, Clone)]
struct SpanChoice {
    pipeline: SpansetPipeline,
    match_depth: Option<u32>,
    ancestor_depth: Option<u32>,
}

struct FetchedTrace {
    otlp: Bytes,
    spans: usize,
    total_spans: usize,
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

fn parse_flag(text: &str) -> Result<bool, QueryError> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Ok(true),
        "false" | "f" | "0" => Ok(false),
        _ => Err(QueryError::bad_input("expected true or false")),
    }
}

fn parse_depth(text: &str) -> Result<Option<u32>, QueryError> {
    match text.parse::<i64>() {
        Ok(-1) => Ok(None),
        Ok(depth @ 0..) => Ok(u32::try_from(depth).ok()),
        _ => Err(QueryError::bad_input("expected a number of levels, or -1 for all")),
    }
}

async fn fetch_trace(
    request: &TempoRequest,
    choice: Option<SpanChoice>,
) -> Result<TempoAnswer<FetchedTrace>, QueryError> {
    let id = parse_trace_id(&request.path_name)?;
    let range = parse_seconds_range(&request.params)?.unwrap_or(TimeRange::ALL);
    let answer = request.run_query(move |context| {
        let filter = choice.as_ref().map(SpanChoice::filter);
        let EncodedTrace { otlp, spans, total_spans } =
            stored_traces::find_trace(&context.traces, id, range, filter.as_ref())?;
        Ok(FetchedTrace { otlp: charged_bytes(otlp, context), spans, total_spans })
    });
    answer.await
}

/// Answers with the bare trace, or with 404.
pub async fn trace_v1(request: TempoRequest) -> Result<Response, QueryError> {
    let TempoAnswer { value: trace, warnings } = fetch_trace(&request, None).await?;
    if trace.total_spans == 0 {
        return Err(missing_trace(&warnings));
    }
    let response = match request.format {
        TempoFormat::Json => typed_response(JSON_TYPE, json_body("{\"batches\":[", trace.otlp, "]}".into())?),
        TempoFormat::Protobuf | TempoFormat::Grpc => typed_response(PROTOBUF_TYPE, trace.otlp),
    };
    Ok(add_warnings(response, &warnings))
}

/// A trace that may be in an unreadable place is not reported as unknown.
pub fn missing_trace(warnings: &[String]) -> QueryError {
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
    let TempoAnswer { value: trace, warnings } = fetch_trace(&request, choice).await?;
    let FetchedTrace { otlp, spans, total_spans } = trace;
    let mut reasons = warnings.clone();
    reasons.extend((spans < total_spans).then(|| format!("the filter keeps {spans} of {total_spans} spans")));
    let (status, message) = partial_status(&reasons);
    // The trace is written before these fields, so that it is not copied.
    let rest = TempoTraceResponse { trace: Bytes::new(), metrics: Some(TempoEmptyStats {}), status, message };
    let response = if request.format == TempoFormat::Json {
        let rest = serde_json::to_string(&rest).map_err(TraceApiError::from)?;
        let tail = rest.replacen('{', "]},", 1);
        typed_response(JSON_TYPE, json_body("{\"trace\":{\"resourceSpans\":[", otlp, tail)?)
    } else {
        let mut header = Vec::new();
        put_header(&mut header, 1, otlp.len());
        typed_response(PROTOBUF_TYPE, pieces_body(vec![header.into(), otlp, rest.encode_to_vec().into()]))
    };
    Ok(add_warnings(response, &warnings))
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

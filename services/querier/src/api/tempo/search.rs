//! Searches for traces, by TraceQL or by tags.

use super::attributes::to_attributes;
use super::params::{
    DEFAULT_LOOKBACK_NS, MAX_RESULTS, parse_count, parse_duration_bounds, parse_seconds_range, parse_spanset_query,
    range_or_recent,
};
use super::request::TempoRequest;
use super::response::query_stats;
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use axum::response::Response;
use spans::api::tag_search::{SearchTags, parse_logfmt_tags, tempo_query};
use spans::api::tempo::{
    TempoQueryStats, TempoSearchResponse, TempoServiceStats, TempoSpan, TempoSpanSet, TempoTraceMatch,
};
use std::sync::Arc;
use stored_traces::{MatchedSpan, MatchedSpanset, TraceMatch, TraceSearchOptions, TraceSearchResult};

const DEFAULT_LIMIT: usize = 20;
const DEFAULT_SPANS_PER_SPANSET: usize = 3;
const MAX_SPANS_PER_SPANSET: usize = 100;
/// The oldest clients send each tag as a parameter. These are no tags.
const OWN_PARAMS: [&str; 10] =
    ["q", "tags", "limit", "slowest", "spss", "minDuration", "maxDuration", "mode", "partial_response", "allow_gaps"];

pub async fn search(request: TempoRequest) -> Result<Response, QueryError> {
    let params = &request.params;
    let query = search_query(params)?;
    let pipeline = parse_spanset_query(&query)?;
    let range = parse_seconds_range(params)?;
    let limit = parse_count(params, "limit", 1..=MAX_RESULTS)?.unwrap_or(DEFAULT_LIMIT);
    let spans_per_spanset = match parse_count(params, "spss", 0..=MAX_SPANS_PER_SPANSET)? {
        Some(0) => MAX_SPANS_PER_SPANSET,
        count => count.unwrap_or(DEFAULT_SPANS_PER_SPANSET),
    };
    let wants_slowest = params.get_bool("slowest")?.unwrap_or(false);
    let format = request.format;
    let work = move |context: &QueryContext| {
        let range = range_or_recent(context, range, DEFAULT_LOOKBACK_NS)?;
        let options = TraceSearchOptions { range, limit, spans_per_spanset };
        let TraceSearchResult { traces, stats } = if wants_slowest {
            stored_traces::search_slowest(&context.traces, &pipeline, &options)?
        } else {
            context.traces.search(&query, &pipeline, &options)?
        };
        let metrics = TempoQueryStats {
            inspected_traces: saturate(stats.traces),
            inspected_spans: stats.spans,
            total_blocks: saturate(stats.parts),
            ..query_stats(context)
        };
        let traces = traces.into_iter().map(to_trace_match).collect();
        format.reserve(context, TempoSearchResponse { traces, metrics: Some(metrics) })
    };

    let mut answer = request.run_query(Arc::new(work)).await?;
    if let Some(metrics) = &mut answer.value.metrics {
        metrics.total_jobs += saturate(answer.warnings.len());
    }
    request.respond(answer)
}

/// Returns the TraceQL of a search. As in Tempo, durations apply only to searches by tags.
fn search_query(params: &RequestParams) -> Result<String, QueryError> {
    let durations = parse_duration_bounds(params, ["minDuration", "maxDuration"])?;
    let tags = match (params.get("q").filter(|query| !query.trim().is_empty()), params.get("tags")) {
        (Some(_), Some(_)) => return Err(QueryError::bad_input("invalid request: it has both q and tags")),
        (Some(query), None) => return Ok(query.to_owned()),
        (None, Some(tags)) => parse_logfmt_tags(tags)?,
        (None, None) if params.iter().any(|(name, _)| matches!(name, "start" | "end")) => SearchTags::new(),
        (None, None) => {
            let tags = params.iter().filter(|(name, value)| !OWN_PARAMS.contains(name) && !value.is_empty());
            tags.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
        }
    };
    Ok(tempo_query(&tags, durations)?)
}

/// Grafana fails the whole search for a number that overflows its type.
fn saturate(number: impl TryInto<u32>) -> u32 {
    number.try_into().unwrap_or(u32::MAX)
}

fn to_trace_match(TraceMatch { summary, spansets }: TraceMatch) -> TempoTraceMatch {
    let span_sets: Vec<TempoSpanSet> = spansets.into_iter().map(to_span_set).collect();
    let service_stats = summary
        .services
        .into_iter()
        .map(|(name, counts)| (name, TempoServiceStats { span_count: counts.spans, error_count: counts.errors }));
    TempoTraceMatch {
        trace_id: format!("{:x}", summary.id.0),
        root_service_name: summary.root.service,
        root_trace_name: summary.root.name,
        start_time_unix_nano: summary.times.min.max(0) as u64,
        duration_ms: saturate(summary.times.max.saturating_sub(summary.times.min).max(0) / 1_000_000),
        span_set: span_sets.first().cloned(),
        span_sets,
        service_stats: service_stats.collect(),
    }
}

fn to_span_set(spanset: MatchedSpanset) -> TempoSpanSet {
    let to_span = |span: MatchedSpan| TempoSpan {
        span_id: span.id.to_string(),
        name: span.name,
        start_time_unix_nano: span.start.max(0) as u64,
        duration_nanos: span.duration.max(0) as u64,
        attributes: to_attributes(span.attributes),
    };
    TempoSpanSet {
        spans: spanset.spans.into_iter().map(to_span).collect(),
        matched: saturate(spanset.matched),
        attributes: to_attributes(spanset.attributes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tempo::params::test_params;
    use model::TimeRange;
    use spans::TraceId;
    use spans::fixture::{PlainSpan, PlainValue, table_of};
    use stored_traces::TraceSummary;

    #[test]
    fn every_form_of_a_search_selects_its_traces() {
        let table = table_of(&[
            PlainSpan::new(1, 1, 0, "GET /cart").at(0, 5000).in_service("Shop").with("code", PlainValue::Int(500)),
            PlainSpan::new(1, 2, 1, "SELECT").at(10, 10).in_service("db"),
            PlainSpan::new(2, 3, 0, "poll").at(9000, 10).in_service("shop").with("a\"b", PlainValue::Text("(x".into())),
        ]);
        for (query, want) in [
            ("", Some(&[0, 1, 2][..])),
            ("q={name=\"poll\"}&minDuration=1h", Some(&[2])),
            ("tags=service.name=HO", Some(&[0, 2])),
            ("tags=code=500 name=select", Some(&[0, 1])),
            ("tags=root.name=cart&maxDuration=1us", Some(&[])),
            ("minDuration=5us", Some(&[0, 1])),
            ("a%22b=(&limit=5", Some(&[2])),
            ("a%22b=(&start=1&end=2", Some(&[0, 1, 2])),
            ("q={}&tags=a=b", None),
            ("q={} | rate()", None),
            ("q={", None),
        ] {
            let pipeline = search_query(&test_params(query)).and_then(|text| parse_spanset_query(&text));
            let budget = eval::budget::EvalBudget::new(usize::MAX, &|| false);
            let rows = pipeline.map(|pipeline| pipeline.matching_rows(&table, &budget).expect("rows").to_vec());
            assert_eq!(rows.ok().as_deref(), want, "{query}");
        }
    }

    #[test]
    fn times_of_wrong_clocks_fit_their_types() {
        for (times, want) in [(TimeRange::new(1, i64::MAX), u32::MAX), (TimeRange::new(9_000_000, 1), 0)] {
            let summary = TraceSummary {
                id: TraceId(0xab),
                times,
                root: Default::default(),
                orphans: 0,
                services: Default::default(),
            };
            let trace = to_trace_match(TraceMatch { summary, spansets: Vec::new() });
            assert_eq!((&*trace.trace_id, trace.duration_ms), ("ab", want));
        }
    }
}

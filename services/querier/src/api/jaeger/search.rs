//! Traces by their id, and searches that answer with whole traces or with their summaries.

use super::list_body::{DATA_LIST, JaegerListBody};
use crate::api::request_params::{RequestParams, parse_loki_time};
use crate::api::tempo::params::{
    DEFAULT_LOOKBACK_NS, checked_range, parse_count, parse_duration_bounds, parse_spanset_query, range_or_recent,
};
use crate::api::tempo::request::TempoRequest;
use crate::api::tempo::streamed_body::BodyWriter;
use crate::api::tempo::trace_body::walk_trace;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use model::TimeRange;
use model::clock::unix_nanos;
use serde_json::{Value, json};
use spans::TraceId;
use spans::api::jaeger::JaegerTraceWriter;
use spans::api::parse_trace_id;
use spans::api::tag_search::{SearchTags, jaeger_query};
use stored_traces::{TraceSearchOptions, TraceSummary};
use traceql::SpansetPipeline;

const DEFAULT_LIMIT: usize = 100;
const MAX_LIMIT: usize = 10_000;

/// The names and formats of a search's parameters in a version of the API.
struct JaegerSearchParams {
    service: &'static str,
    operation: &'static str,
    tags: &'static str,
    limit: &'static str,
    durations: [&'static str; 2],
    times: [&'static str; 2],
    parse_time: fn(&str) -> Result<i64, QueryError>,
}

const FIRST_VERSION: JaegerSearchParams = JaegerSearchParams {
    service: "service",
    operation: "operation",
    tags: "tags",
    limit: "limit",
    durations: ["minDuration", "maxDuration"],
    times: ["start", "end"],
    parse_time: parse_micros,
};

const THIRD_VERSION: JaegerSearchParams = JaegerSearchParams {
    service: "query.serviceName",
    operation: "query.operationName",
    tags: "query.attributes",
    limit: "query.searchDepth",
    durations: ["query.durationMin", "query.durationMax"],
    times: ["query.startTimeMin", "query.startTimeMax"],
    parse_time: parse_loki_time,
};

struct JaegerSearch {
    pipeline: SpansetPipeline,
    range: Option<TimeRange>,
    limit: usize,
}

impl JaegerSearch {
    fn parse(params: &RequestParams, names: &JaegerSearchParams) -> Result<JaegerSearch, QueryError> {
        let mut tags = params.get_parsed(names.tags, parse_json_tags)?.unwrap_or_default();
        let pairs = params.get_all("tag").filter_map(|pair| pair.split_once(':'));
        tags.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let durations = parse_duration_bounds(params, names.durations)?;
        let query = jaeger_query(params.get_required(names.service)?, params.get(names.operation), &tags, durations)?;
        let [start, end] = names.times.map(|name| params.get_parsed(name, names.parse_time));
        let range = match (start?, end?) {
            (None, None) => None,
            (start, end) => {
                let end = end.unwrap_or_else(unix_nanos);
                Some(checked_range(start.unwrap_or(end.saturating_sub(DEFAULT_LOOKBACK_NS)), end)?)
            }
        };
        let limit = parse_count(params, names.limit, 0..=MAX_LIMIT)?.filter(|limit| *limit > 0);
        Ok(JaegerSearch { pipeline: parse_spanset_query(&query)?, range, limit: limit.unwrap_or(DEFAULT_LIMIT) })
    }

    fn run(&self, context: &QueryContext) -> Result<Vec<TraceSummary>, QueryError> {
        let range = range_or_recent(context, self.range, DEFAULT_LOOKBACK_NS)?;
        let options = TraceSearchOptions { range, limit: self.limit, spans_per_spanset: 1 };
        let found = stored_traces::search(&context.traces, &self.pipeline, &options)?;
        Ok(found.traces.into_iter().map(|trace| trace.summary).collect())
    }
}

fn parse_micros(text: &str) -> Result<i64, QueryError> {
    let nanos = text.parse::<i64>().ok().and_then(|micros| micros.checked_mul(1000));
    nanos.ok_or_else(|| QueryError::bad_input("expected Unix microseconds"))
}

fn parse_json_tags(text: &str) -> Result<SearchTags, QueryError> {
    // Each tag takes more memory than its text.
    const MAX_BYTES: usize = 64 << 10;
    let tags = Some(text).filter(|text| text.len() <= MAX_BYTES).and_then(|text| serde_json::from_str(text).ok());
    tags.ok_or_else(|| QueryError::bad_input(r#"expected up to 64 KiB of JSON such as {"http.method":"GET"}"#))
}

/// Returns whether the trace exists.
fn add_trace(
    context: &QueryContext,
    list: &mut JaegerListBody<'_>,
    id: TraceId,
    range: TimeRange,
) -> Result<bool, QueryError> {
    let trace = stored_traces::find_trace(&context.traces, id, range, None)?;
    if trace.total_spans == 0 {
        return Ok(false);
    }
    let body = list.begin_item();
    let mut writer = JaegerTraceWriter::begin(&mut body.buffer, id);
    walk_trace(context, trace, |step| {
        writer.write_step(&mut body.buffer, step)?;
        body.advance(writer.pending_bytes())
    })?;
    writer.finish(&mut body.buffer);
    Ok(true)
}

pub fn trace(request: &TempoRequest) -> Result<BodyWriter, QueryError> {
    let id = parse_trace_id(&request.path_name)?;
    Ok(Box::new(move |context, body| {
        let mut list = JaegerListBody::new(body, DATA_LIST);
        if add_trace(context, &mut list, id, TimeRange::ALL)? {
            return list.finish();
        }
        body.buffer.clear();
        Ok(())
    }))
}

/// Takes a search, or the ids of several traces.
pub fn traces(request: &TempoRequest) -> Result<BodyWriter, QueryError> {
    let ids = request.params.get_all("traceID").map(parse_trace_id).collect::<Result<Vec<_>, _>>()?;
    let search = ids.is_empty().then(|| JaegerSearch::parse(&request.params, &FIRST_VERSION)).transpose()?;
    Ok(Box::new(move |context, body| {
        let found = search.as_ref().map(|search| search.run(context)).transpose()?.unwrap_or_default();
        let found = found.into_iter().map(|summary| (summary.id, summary.times));
        let mut list = JaegerListBody::new(body, DATA_LIST);
        for (id, range) in ids.iter().map(|id| (*id, TimeRange::ALL)).chain(found) {
            add_trace(context, &mut list, id, range)?;
        }
        list.finish()
    }))
}

pub fn summaries(request: &TempoRequest) -> Result<BodyWriter, QueryError> {
    let search = JaegerSearch::parse(&request.params, &THIRD_VERSION)?;
    Ok(Box::new(move |context, body| {
        JaegerListBody::new(body, "summaries").with_items(search.run(context)?.iter().map(describe_summary))
    }))
}

fn describe_summary(summary: &TraceSummary) -> Value {
    let TraceSummary { id, times, root, orphans, services } = summary;
    let by_service = services
        .iter()
        .map(|(name, counts)| json!({"name": name, "spanCount": counts.spans, "errorSpanCount": counts.errors}));
    json!({
        "traceId": id.to_string(),
        "rootServiceName": root.service,
        "rootOperationName": root.name,
        "minStartTimeUnixNano": times.min.to_string(),
        "maxEndTimeUnixNano": times.max.to_string(),
        "spanCount": services.values().map(|counts| u64::from(counts.spans)).sum::<u64>(),
        "errorSpanCount": services.values().map(|counts| u64::from(counts.errors)).sum::<u64>(),
        "orphanSpanCount": orphans,
        "services": by_service.collect::<Value>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tempo::params::test_params;

    #[test]
    fn both_versions_name_the_same_search() {
        let want = parse_spanset_query(r#"{resource.service.name="s" && name="o" && (.k="v") && duration>=1ms}"#);
        for (names, query) in [
            (
                &FIRST_VERSION,
                r#"service=s&operation=o&tags={"k":"v"}&minDuration=1ms&limit=7&start=1000000&end=2000000"#,
            ),
            (&FIRST_VERSION, "service=s&operation=o&tag=k:v&minDuration=1ms&limit=7&start=1000000&end=2000000"),
            (
                &THIRD_VERSION,
                "query.serviceName=s&query.operationName=o&query.attributes={\"k\":\"v\"}&query.durationMin=1ms\
                 &query.searchDepth=7&query.startTimeMin=1970-01-01T00:00:01Z&query.startTimeMax=1970-01-01T00:00:02Z",
            ),
        ] {
            let JaegerSearch { pipeline, range, limit } = JaegerSearch::parse(&test_params(query), names).expect(query);
            assert_eq!(Ok(pipeline), want, "{query}");
            assert_eq!((range, limit), (Some(TimeRange::new(1_000_000_000, 2_000_000_000)), 7), "{query}");
        }
    }

    #[test]
    fn bad_searches_are_refused() {
        for query in ["", "service=s&tags=[]", "service=s&start=x", "service=s&start=2&end=1", "service=s&limit=10001"]
        {
            assert!(JaegerSearch::parse(&test_params(query), &FIRST_VERSION).is_err(), "{query}");
        }
    }
}

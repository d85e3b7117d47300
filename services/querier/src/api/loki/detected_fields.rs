//! The labels and fields of log lines, for Logs Drilldown.

use crate::api::label_counts::count_series_by_value;
use crate::api::loki::request::{
    DataWithWarnings, LokiRequest, check_query_range, failure, parse_logql, parse_selector, query_options,
    rows_for_entries,
};
use crate::api::loki_json;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::federation::combined_limits::combine_limits;
use crate::log_rows::detected_levels;
use axum::response::Response;
use eval::json;
use eval::source::LogDirection;
use logql::detected_fields::{self, DetectedField};
use model::TimeRange;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The default number of newest lines to inspect, and of fields or values to return.
const DEFAULT_LIMIT: usize = 1000;

fn respond_bare(result: Result<DataWithWarnings, QueryError>) -> Response {
    match result {
        Ok((text, warnings)) => loki_json::object_response(text, &warnings),
        Err(error) => failure(&error),
    }
}

pub async fn labels(request: LokiRequest) -> Response {
    respond_bare(answer_labels(&request).await)
}

async fn answer_labels(request: &LokiRequest) -> Result<DataWithWarnings, QueryError> {
    let (start, end) = request.time_range()?;
    let selectors: Vec<_> = request.params.get("query").map(parse_selector).transpose()?.into_iter().collect();
    request
        .run_query(move |context| {
            let streams = context.logs.matching_series(&selectors, TimeRange::new(start, end))?;
            let values = count_series_by_value(&streams, |_| true, &context.budget)?;
            let mut out = String::from("{\"detectedLabels\":");
            json::write_charged_list(&mut out, &context.memory, &values, |out, (name, values)| {
                out.push_str("{\"label\":");
                json::write_string(out, name);
                // Writing to a string cannot fail.
                let _ = write!(out, ",\"cardinality\":{}}}", values.len());
            })?;
            out.push('}');
            Ok(out)
        })
        .await
}

/// Finds the fields of the newest lines and writes them with `write`, which also gets the maximum number to write.
async fn answer_with_fields(
    request: &LokiRequest,
    write: impl FnOnce(&QueryContext, &BTreeMap<String, DetectedField>, usize) -> Result<String, QueryError>
    + Clone
    + Send
    + 'static,
) -> Result<DataWithWarnings, QueryError> {
    let (start, end) = request.time_range()?;
    let expr = parse_logql(request.params.get("query").unwrap_or(""))?;
    if expr.is_metric() {
        return Err(QueryError::bad_input("only log queries have fields, this is a metric query"));
    }
    let most = combine_limits(&request.admit_tenants()?).max_log_rows;
    let lines = request.parse_count("line_limit", DEFAULT_LIMIT.min(most as usize), most)?;
    let limit = request.parse_count(
        if request.params.get("limit").is_some() { "limit" } else { "field_limit" },
        DEFAULT_LIMIT,
        u32::MAX,
    )?;
    request
        .run_query(move |context: &QueryContext| {
            check_query_range(&context.limits, start, end)?;
            let options = query_options(context);
            let (rows, add_levels) = rows_for_entries(context, &expr);
            let mut found = logql::select_entries(&rows, &expr, start, end, lines, LogDirection::Backward, &options)?;
            if add_levels {
                detected_levels::add_to_entries(&mut found, &context.limits.discover);
            }
            write(context, &detected_fields::detect_fields(&found, &options)?, limit)
        })
        .await
}

pub async fn fields(request: LokiRequest) -> Response {
    let result = answer_with_fields(&request, |context, fields, limit| {
        let mut out = String::from("{\"fields\":");
        json::write_charged_list(&mut out, &context.memory, fields.iter().take(limit), |out, (name, field)| {
            out.push_str("{\"label\":");
            json::write_string(out, name);
            let _ = write!(out, ",\"type\":\"{}\",\"cardinality\":{}", field.kind.name(), field.values.len());
            out.push_str(",\"parsers\":");
            match field.parsers.is_empty() {
                true => out.push_str("null"),
                false => json::write_strings(out, field.parsers.iter().copied()),
            }
            if !field.json_path.is_empty() {
                out.push_str(",\"jsonPath\":");
                json::write_strings(out, field.json_path.iter().map(String::as_str));
            }
            out.push('}');
        })?;
        let _ = write!(out, ",\"limit\":{limit}}}");
        Ok(out)
    });
    respond_bare(result.await)
}

pub async fn values(request: LokiRequest) -> Response {
    let name = request.path_name.clone();
    let result = answer_with_fields(&request, move |context, fields, limit| {
        let mut out = String::from("{\"values\":");
        let values = fields.get(&name).into_iter().flat_map(|field| &field.values);
        json::write_charged_list(
            &mut out,
            &context.memory,
            values.take(limit).map(String::as_str),
            json::write_string,
        )?;
        let _ = write!(out, ",\"limit\":{limit}}}");
        Ok(out)
    });
    respond_bare(result.await)
}

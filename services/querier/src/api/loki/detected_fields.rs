//! The labels and fields of log lines, for Logs Drilldown.

use crate::api::label_counts::count_series_by_value;
use crate::api::loki::entry_levels::EntryLevels;
use crate::api::loki::request::{LokiRequest, check_query_range, parse_logql, parse_selector};
use crate::error::QueryError;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::federation::combined_limits::combine_limits;
use eval::json;
use eval::source::LogDirection;
use logql::detected_fields::{self, DetectedField};
use model::TimeRange;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

/// The default number of newest lines to inspect, and of fields or values to return.
const DEFAULT_LIMIT: usize = 1000;

pub fn labels(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let (start, end) = request.time_range()?;
    let selectors: Vec<_> = request.params.get("query").map(parse_selector).transpose()?.into_iter().collect();

    Ok(Arc::new(move |context| {
        let streams = context.logs.matching_series(&selectors, TimeRange::new(start, end))?;
        let values = count_series_by_value(&streams, logql::is_usable_name, &context.budget)?;
        let mut out = String::from("{\"detectedLabels\":");
        json::write_charged_list(&mut out, &context.memory, &values, |out, (name, values)| {
            out.push_str("{\"label\":");
            json::write_string(out, name);
            // Writing to a string cannot fail.
            let _ = write!(out, ",\"cardinality\":{}}}", values.len());
        })?;
        out.push('}');
        Ok(out)
    }))
}

/// Finds the fields of the newest lines and writes them with `write`, which also gets the maximum number to write.
fn prepare_with_fields(
    request: &LokiRequest,
    write: impl Fn(&QueryContext, &BTreeMap<String, DetectedField>, usize) -> Result<String, QueryError>
    + Send
    + Sync
    + 'static,
) -> Result<QueryWork<String>, QueryError> {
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

    Ok(Arc::new(move |context: &QueryContext| {
        check_query_range(&context.limits, start, end)?;
        let mut options = context.logql_options();
        let rows = context.logs.lines();
        let levels = EntryLevels::plan(&expr, &rows, &mut options);
        let mut found = logql::select_entries(&rows, &expr, start, end, lines, LogDirection::Backward, &options)?;
        levels.add_to(&mut found);
        write(context, &detected_fields::detect_fields(&found, &options)?, limit)
    }))
}

pub fn fields(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    prepare_with_fields(request, |context, fields, limit| {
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
    })
}

pub fn values(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let name = request.path_name.clone();
    prepare_with_fields(request, move |context, fields, limit| {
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
    })
}

//! Loki's query API, under `/loki/api/v1`.

mod detected_fields;
mod entry_levels;
mod explain;
mod export;
mod index_stats;
mod interval;
mod line_query;
mod patterns;
mod progress;
pub mod request;
mod status;
mod tail;

use self::explain::{add_explanation, observed_lines};
use self::line_query::prepare_lines;
use self::progress::{SearchProgress, respond_with_progress};
use self::request::{
    DataWithWarnings, LokiRequest, check_query_range, failure, parse_logql, parse_selector, respond, respond_bare,
};
use crate::api::api_request::{ApiEndpoint, ApiRequest, GET_OR_POST, endpoint};
use crate::api::loki_json::{self, LokiStats};
use crate::api::request_params::{self, parse_loki_time};
use crate::api::response_data::ResponseData;
use crate::error::QueryError;
use crate::execution::answer_size;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::querier::Querier;
use axum::Router;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use encoding::json_string::max_string_bytes;
use eval::json;
use eval::source::LogSource;
use futures::FutureExt;
use http_server::{GET, RouteTable};
use logql::{LogqlExpr, LogqlOptions, MetricAnswer};
use model::clock::unix_nanos;
use model::{Matcher, TimeRange};
use std::sync::Arc;
use std::time::Instant;

pub fn routes(querier: Querier) -> Router {
    let api = RouteTable::new(querier.clone())
        .route("/query", GET_OR_POST, query_endpoint(query, respond))
        .route("/query_range", GET_OR_POST, endpoint(query_range))
        .route("/export", GET_OR_POST, endpoint(export::export_lines))
        .route("/tail", GET, tail::tail)
        .route("/labels", GET_OR_POST, query_endpoint(label_values, respond))
        .route("/label", GET_OR_POST, query_endpoint(label_values, respond))
        .route("/label/{name}/values", GET_OR_POST, query_endpoint(label_values, respond))
        .route("/series", GET_OR_POST, query_endpoint(series, respond))
        .route("/format_query", GET_OR_POST, endpoint(format_query))
        .route("/index/stats", GET_OR_POST, query_endpoint(index_stats::stats, respond_bare))
        .route("/index/volume", GET_OR_POST, query_endpoint(index_stats::volume, respond))
        .route("/index/volume_range", GET_OR_POST, query_endpoint(index_stats::volume_range, respond))
        .route("/detected_labels", GET_OR_POST, query_endpoint(detected_fields::labels, respond_bare))
        .route("/detected_fields", GET_OR_POST, query_endpoint(detected_fields::fields, respond_bare))
        .route("/detected_field/{name}/values", GET_OR_POST, query_endpoint(detected_fields::values, respond_bare))
        .route("/patterns", GET_OR_POST, query_endpoint(patterns::patterns, respond))
        .route("/drilldown-limits", GET, endpoint(status::drilldown_limits))
        .route("/status/buildinfo", GET, status::build_info);
    let api = Router::new().nest("/loki/api/v1", api.into_router());

    let config = RouteTable::new(querier).route("/config/tenant/v1/limits", GET, endpoint(status::limits));
    config.into_router().merge(api)
}

/// Routes to the query that `prepare` parses from a request.
fn query_endpoint<T: Send + 'static>(
    prepare: fn(&LokiRequest) -> Result<QueryWork<T>, QueryError>,
    respond: fn(Result<DataWithWarnings<T>, QueryError>) -> Response,
) -> ApiEndpoint {
    endpoint(move |request: LokiRequest| async move {
        match prepare(&request) {
            Ok(work) => respond(request.run_query(work).await),
            Err(error) => failure(&error),
        }
    })
}

/// Answers like the route `query` or `query_range`, but returns an error as a value.
pub async fn answer_query(request: ApiRequest, is_range: bool) -> Result<Response, QueryError> {
    let request = LokiRequest::from(request);
    let work = if is_range { prepare_range(&request, None)? } else { query(&request)? };
    let (data, warnings) = request.run_query(work).await?;
    Ok(loki_json::success(data, &warnings))
}

fn query(request: &LokiRequest) -> Result<QueryWork<ResponseData>, QueryError> {
    let time = request.params.get_parsed("time", parse_loki_time)?.unwrap_or_else(unix_nanos);
    let expr = parse_logql(request.params.get("query").unwrap_or(""))?;
    if !expr.is_metric() {
        return Err(QueryError::bad_input(
            "log queries are not supported as an instant query type, please change your query to a range query type",
        ));
    }
    prepare_metric(request, expr, move |_, rows, expr, options| Ok(logql::answer_instant(rows, expr, time, options)?))
}

fn prepare_metric<F>(request: &LokiRequest, expr: LogqlExpr, evaluate: F) -> Result<QueryWork<ResponseData>, QueryError>
where
    F: Fn(&QueryContext, &dyn LogSource, &LogqlExpr, &LogqlOptions) -> Result<MetricAnswer, QueryError>
        + Send
        + Sync
        + 'static,
{
    let begun = Instant::now();
    let is_explained = request.wants_explanation()?;
    let caches_partials = !request.forbids_cached_results();
    let wants_all_series = request.params.get_bool("all_series")?.unwrap_or(false);

    Ok(Arc::new(move |context| {
        let mut options = LogqlOptions { caches_partials, ..context.logql_options() };
        if wants_all_series {
            options.max_series = usize::MAX;
        }
        let lines = observed_lines(context, is_explained);
        let answer = evaluate(context, &lines, &expr, &options)?;
        let data = loki_json::metric_data(answer, LokiStats::new(context, begun, 0));
        add_explanation(data, context, &expr, &lines)
    }))
}

async fn query_range(request: LokiRequest) -> Response {
    match request.params.get_bool("progress") {
        Ok(Some(true)) => {
            let progress = Arc::new(SearchProgress::default());
            let reported = progress.clone();
            respond_with_progress(async move { answer_range(&request, Some(reported)).await }.boxed(), progress).await
        }
        Ok(_) => respond(answer_range(&request, None).await),
        Err(error) => failure(&error),
    }
}

async fn answer_range(
    request: &LokiRequest,
    progress: Option<Arc<SearchProgress>>,
) -> Result<DataWithWarnings<ResponseData>, QueryError> {
    let work = prepare_range(request, progress)?;
    request.run_query(work).await
}

fn prepare_range(
    request: &LokiRequest,
    progress: Option<Arc<SearchProgress>>,
) -> Result<QueryWork<ResponseData>, QueryError> {
    let (start, end) = request.time_range()?;
    let expr = parse_logql(request.params.get("query").unwrap_or(""))?;
    if !expr.is_metric() {
        return prepare_lines(request, expr, (start, end), progress);
    }

    let (first, last, step) = request.steps(start, end)?;
    prepare_metric(request, expr, move |context, rows, expr, options| {
        check_query_range(&context.limits, start, end)?;
        progress.iter().for_each(|progress| progress.follow(context));
        Ok(logql::answer_range(rows, expr, first, last, step, options)?)
    })
}

/// Answers with the values of a label. A route without `{name}` answers with the names of all labels.
fn label_values(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let name = request.path_name.clone();
    let (start, end) = request.time_range()?;
    let selectors: Vec<Vec<Matcher>> =
        request.params.get("query").map(parse_selector).transpose()?.into_iter().collect();

    Ok(Arc::new(move |context| {
        let values = context.logs.label_values(&name, &selectors, TimeRange::new(start, end))?;
        context.reserve_answer(values.iter().map(|value| max_string_bytes(value)).sum())?;
        let mut out = String::new();
        json::write_strings(&mut out, values.iter().map(|value| &**value));
        Ok(out)
    }))
}

fn series(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let (start, end) = request.time_range()?;
    let given =
        request.params.get_all("match[]").chain(request.params.get_all("match")).filter(|text| !text.is_empty());
    let selectors = given.map(parse_selector).collect::<Result<Vec<_>, _>>()?;

    Ok(Arc::new(move |context| {
        let found = context.logs.matching_series(&selectors, TimeRange::new(start, end))?;
        context.reserve_answer(found.iter().map(answer_size::labels_bytes).sum())?;
        let mut out = String::new();
        json::write_list(&mut out, &request_params::sort_label_sets(found), json::write_labels);
        Ok(out)
    }))
}

/// Answers with the canonical text of a query, or with its parse error.
async fn format_query(request: LokiRequest) -> Response {
    let mut out = String::new();
    match logql::parse(request.params.get("query").unwrap_or("")) {
        Ok(expr) => {
            json::write_string(&mut out, &expr.to_string());
            loki_json::success(out, &[])
        }
        Err(error) => {
            json::write_string(&mut out, &error.to_string());
            let body = loki_json::json_response(format!("{{\"status\":\"invalid-query\",\"error\":{out}}}"));
            (StatusCode::BAD_REQUEST, body).into_response()
        }
    }
}

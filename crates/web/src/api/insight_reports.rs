//! The routes behind Home and "What changed?". Their parameters and errors are those of Loki's API.

use crate::api::request::WebBackends;
use axum::Router;
use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};
use http_server::{GET, RouteTable, wrap_routes};
use insights::traces::OperationOrder;
use judge::{ApplicationJudge, ChangeOptions, JudgeError, OperationSelection, ReportSelection};
use logql::LogqlExpr;
use model::{MemoryPool, QueryMemory};
use querier::{ApiRequest, LokiRequest, QueryError, parse_logql, parse_loki_time, parse_selector, parse_spanset_query};
use serde::Serialize;
use serde_json::json;
use std::sync::Arc;

const DEFAULT_ERRORS: usize = 20;
const MAX_ERRORS: u32 = 5000;

struct InsightRequest {
    loki: LokiRequest,
    judge: ApplicationJudge,
    memory: Arc<QueryMemory>,
}

struct InsightFailure(QueryError);

pub fn router(backends: Arc<WebBackends>) -> Router {
    let editor_routes = querier::editor_router(backends.querier.clone());
    let routes = RouteTable::new(backends)
        .route("/api/v1/ouro/overview", GET, report_overview)
        .route("/api/v1/ouro/releases", GET, list_releases)
        .route("/api/v1/ouro/errors", GET, list_errors)
        .route("/api/v1/ouro/changes", GET, find_changes)
        .route("/api/v1/ouro/changes/fields", GET, compare_fields)
        .route("/api/v1/ouro/event", GET, read_event)
        .route("/api/v1/ouro/traces/operations", GET, list_operations);
    wrap_routes(routes.into_router(), querier::run_in_scope).merge(editor_routes)
}

async fn report_overview(request: InsightRequest) -> Result<Response, InsightFailure> {
    Ok(respond(request.judge.report_overview(request.parse_selection()?).await?))
}

async fn list_releases(request: InsightRequest) -> Result<Response, InsightFailure> {
    Ok(respond(request.judge.list_releases(request.parse_selection()?).await?))
}

async fn list_errors(request: InsightRequest) -> Result<Response, InsightFailure> {
    let selection = request.parse_selection()?;
    let limit = request.loki.parse_count("limit", DEFAULT_ERRORS, MAX_ERRORS)?;
    if request.loki.params.get("history") == Some("true") {
        let title = request.loki.params.get("title").map(str::to_owned);
        return Ok(respond(request.judge.track_errors(selection, limit, title).await?));
    }
    Ok(respond(request.judge.list_errors(selection, limit).await?))
}

async fn find_changes(request: InsightRequest) -> Result<Response, InsightFailure> {
    let selection = request.parse_selection()?;
    let params = &request.loki.params;
    let compares_with_last_week = match params.get("baseline") {
        None | Some("before") => false,
        Some("week") => true,
        Some(other) => {
            return Err(QueryError::bad_input(format!("baseline is {other:?}; it must be before or week")).into());
        }
    };
    let options = ChangeOptions { compares_with_last_week, finds_trouble: params.get("find") == Some("true") };
    Ok(respond(request.judge.find_changes(selection, options).await?))
}

async fn compare_fields(request: InsightRequest) -> Result<Response, InsightFailure> {
    let admitted = request.loki.admit_tenants()?;
    let params = &request.loki.params;
    let LogqlExpr::Log(query) = parse_logql(params.get_required("query")?)? else {
        return Err(QueryError::bad_input("query must select lines").into());
    };
    let range_ns = request.loki.time_range()?;
    let baseline_start = parse_loki_time(params.get_required("baseline_start")?)?;
    let baseline_end = parse_loki_time(params.get_required("baseline_end")?)?;
    let baseline_ns = (baseline_start, baseline_end);
    let (report, warnings) =
        request.judge.compare_fields(admitted, params.query_options()?, query, range_ns, baseline_ns).await?;
    Ok(querier::add_warning_header(respond(report), &warnings))
}

async fn read_event(request: InsightRequest) -> Result<Response, InsightFailure> {
    let admitted = request.loki.admit_tenants()?;
    let params = &request.loki.params;
    let stream = parse_selector(params.get_required("stream")?)?;
    let time_ns = parse_loki_time(params.get_required("time_ns")?)?;
    let title = params.get("title").unwrap_or_default().to_owned();
    let (text, warnings) = request.judge.read_event(admitted, params.query_options()?, stream, time_ns, title).await?;
    Ok(querier::add_warning_header(respond(json!({ "text": text })), &warnings))
}

async fn list_operations(request: InsightRequest) -> Result<Response, InsightFailure> {
    let admitted = request.loki.admit_tenants()?;
    let range_ns = request.loki.time_range()?;
    let params = &request.loki.params;
    let selection = OperationSelection {
        service: params.get("service").map(str::to_owned),
        spans: parse_spanset_query(params.get("q").unwrap_or("{}"))?,
        order: params.get_parsed("sort", parse_operation_order)?.unwrap_or_default(),
    };
    Ok(respond(request.judge.list_operations(admitted, params.query_options()?, range_ns, selection).await?))
}

fn parse_operation_order(text: &str) -> Result<OperationOrder, QueryError> {
    match OperationOrder::ALL.iter().find(|(name, _)| *name == text) {
        Some((_, order)) => Ok(*order),
        None => {
            let names = OperationOrder::ALL.map(|(name, _)| name).join(", ");
            Err(QueryError::bad_input(format!("it must be one of {names}")))
        }
    }
}

fn respond(report: impl Serialize) -> Response {
    let tree = json!(report);
    // Only two copies of a report are charged.
    drop(report);
    querier::json_response(tree.to_string())
}

impl InsightRequest {
    /// Of the query, only the first stream selector counts.
    fn parse_selection(&self) -> Result<ReportSelection, QueryError> {
        let admitted = self.loki.admit_tenants()?;
        let range_ns = self.loki.time_range()?;
        let query = self.loki.params.get("query").map(parse_logql).transpose()?;
        let matchers = query.as_ref().and_then(LogqlExpr::first_selector).unwrap_or_default().to_vec();
        let options = self.loki.params.query_options()?;
        Ok(ReportSelection { admitted, range_ns, matchers, options, memory: self.memory.clone() })
    }
}

impl FromRequest<Arc<WebBackends>> for InsightRequest {
    type Rejection = Response;

    async fn from_request(request: Request, backends: &Arc<WebBackends>) -> Result<InsightRequest, Response> {
        let memory = request.extensions().get().cloned().unwrap_or_else(|| MemoryPool::unlimited().new_query());
        let loki = ApiRequest::from_request(request, &backends.querier).await?.into();
        Ok(InsightRequest { loki, judge: backends.judge.clone(), memory })
    }
}

impl From<QueryError> for InsightFailure {
    fn from(error: QueryError) -> InsightFailure {
        InsightFailure(error)
    }
}

impl From<JudgeError> for InsightFailure {
    fn from(error: JudgeError) -> InsightFailure {
        InsightFailure(QueryError::new(error.reason(), error.to_string()))
    }
}

impl IntoResponse for InsightFailure {
    fn into_response(self) -> Response {
        querier::loki_failure(&self.0)
    }
}

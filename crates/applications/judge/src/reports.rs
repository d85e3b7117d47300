//! The routes behind the home page, "What changed?" and the query editor. proto/openapi describes them.

mod error_history;
mod field_samples;
pub mod reader;
mod statuses;
mod trace_operations;

use crate::api::api_request::{self, ApiRequest, GET_OR_POST};
use crate::api::loki::request::{LokiRequest, check_query_range, failure, parse_logql, parse_selector};
use crate::api::loki_json::json_response;
use crate::api::request_metrics::{MeasuredApplications, measure_figures};
use crate::api::request_params::parse_loki_time;
use crate::api::tempo::response::json_bytes;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::{QueryOptions, request_scope};
use crate::log_rows::summary_request::SummaryRequest;
use crate::querier::Querier;
use axum::response::Response;
use axum::{Extension, Router};
use http_server::{GET, RouteTable, wrap_routes};
use insights::{ApplicationFinding, HABIT_SECONDS, InsightInput, OverviewReport, SecondsInterval};
use logql::ast::LogqlExpr;
use model::{Matcher, Reason, TimeRange};
use reader::{InsightReader, MarkedErrors, read_event};
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;

/// A pattern is new if it has no line for this long before the selection.
const HISTORY_SECONDS: i64 = 24 * 3600;
const MAX_WEEKLY_SECONDS: i64 = 6 * 86_400;
const DEFAULT_ERRORS: usize = 20;
const MAX_ERRORS: u32 = 5000;

struct InsightRequest {
    request: LokiRequest,
    settings_url: Arc<str>,
    marked: MarkedErrors,
}

type InsightHandler = fn(&InsightRequest, &QueryContext) -> Result<Value, QueryError>;

/// `settings_url` is the template for the address of an application's settings, or empty.
pub fn insight_router(querier: Querier, settings_url: &str) -> Router {
    let endpoint = |handler: InsightHandler| {
        let settings_url: Arc<str> = settings_url.into();
        async move |marked: Option<Extension<MarkedErrors>>, request: ApiRequest| {
            let marked = marked.unwrap_or_default().0;
            let insight = InsightRequest { request: request.into(), settings_url, marked };
            let answer = run_handler(Arc::new(insight), handler).await;
            answer.map_or_else(|error| failure(&error), json_response)
        }
    };
    let overview = {
        let settings_url: Arc<str> = settings_url.into();
        async move |marked: Option<Extension<MarkedErrors>>, request: ApiRequest| {
            let insight =
                InsightRequest { request: request.into(), settings_url, marked: marked.unwrap_or_default().0 };
            report_overview(Arc::new(insight)).await.map_or_else(|error| failure(&error), json_response)
        }
    };
    let routes = RouteTable::new(querier)
        .route("/api/v1/ouro/overview", GET, overview)
        .route("/api/v1/ouro/errors", GET, endpoint(InsightRequest::errors))
        .route("/api/v1/ouro/changes", GET, endpoint(InsightRequest::changes))
        .route("/api/v1/ouro/changes/fields", GET, endpoint(InsightRequest::field_changes))
        .route("/api/v1/ouro/event", GET, endpoint(InsightRequest::event))
        .route("/api/v1/ouro/complete", GET, endpoint(InsightRequest::complete))
        .route("/api/v1/ouro/outline", GET_OR_POST, api_request::endpoint(outline_query))
        .route("/api/v1/ouro/traces/operations", GET, endpoint(InsightRequest::trace_operations));
    wrap_routes(routes.into_router(), request_scope::run_in_scope)
}

/// Reads no data, so it does not wait for the tenant's queries.
async fn outline_query(request: LokiRequest) -> Response {
    let query = request.params.get("query").unwrap_or_default();
    let parsed = request_scope::parse_in_scope(query.len(), |regexes| {
        logql::parse::parse_outline(query, regexes).map_err(|error| QueryError::bad_input(error.to_string()))
    });
    match parsed {
        Ok(outline) => json_response(serde_json::to_string(&outline).expect("an outline has only string keys")),
        Err(error) => failure(&error),
    }
}

async fn run_handler(insight: Arc<InsightRequest>, handler: InsightHandler) -> Result<String, QueryError> {
    let querier = insight.request.querier.clone();
    let admitted = insight.request.admit_tenants()?;
    let missing_marks = insight.marked.warning.clone();
    let work = move |context: &QueryContext| handler(&insight, context);
    let (mut answer, missing_rows) =
        querier.executor().run_query(admitted, QueryOptions::default(), Arc::new(work)).await?;
    if let Some(Value::Array(warnings)) = answer.get_mut("warnings") {
        warnings.extend(missing_rows.into_iter().chain(missing_marks).map(Value::String));
    }
    Ok(answer.to_string())
}

/// Judges each tenant alone, so that applications of the same name are not added up.
async fn report_overview(insight: Arc<InsightRequest>) -> Result<String, QueryError> {
    let mut overviews = Vec::new();
    for admitted in insight.request.admit_tenants()? {
        let tenant = admitted.tenant().clone();
        let shared = insight.clone();
        let work = Arc::new(move |context: &QueryContext| shared.overview(context));
        let executor = insight.request.querier.executor();
        let (mut overview, missing_rows) = executor.run_query(vec![admitted], QueryOptions::default(), work).await?;
        overview.warnings.extend(missing_rows);
        overviews.push((tenant, overview));
    }

    let mut joint = insights::join_overviews(overviews);
    joint.warnings.extend(insight.marked.warning.clone());
    Ok(json!(joint).to_string())
}

impl InsightRequest {
    fn overview(&self, context: &QueryContext) -> Result<OverviewReport, QueryError> {
        let reader = self.reader(context)?;
        let matchers = self.matchers()?;
        let mut measured = MeasuredApplications::new();
        let figures = measure_figures(context, reader.interval, &mut measured);
        let mut overview = reader.build_overview(&matchers, measured)?;
        if let Err(error) = figures {
            overview.warnings.push(format!("metrics of requests are missing: {error}"));
        }
        context.reserve_answer(2 * json_bytes(&overview)?)?;
        Ok(overview)
    }

    fn trace_operations(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let (start, end) = self.request.time_range()?;
        check_query_range(&context.limits, start, end)?;
        let service = self.request.params.get("service").filter(|service| !service.is_empty());
        trace_operations::report_operations(context, TimeRange::new(start, end.saturating_sub(1)), service)
    }

    fn errors(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let reader = self.reader(context)?;
        let interval = reader.interval;
        let matchers = self.matchers()?;
        let limit = self.request.parse_count("limit", DEFAULT_ERRORS, MAX_ERRORS)?;
        let params = &self.request.params;
        if params.get("history") == Some("true") {
            let report = error_history::report_history(&reader, &matchers, limit, params.get("title"))?;
            return charged_json(context, report);
        }

        let logs = reader.summarize(&SummaryRequest::for_overview(&matchers, interval, interval.start))?;
        let list = |input: &InsightInput<'_>| insights::list_errors(input, interval, limit);
        charged_json(context, reader.with_input(&logs, &matchers, interval.start, list)?)
    }

    fn changes(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let reader = self.reader(context)?;
        let interval = reader.interval;
        let matchers = self.matchers()?;
        let wants_last_week = self.wants_last_week(interval)?;
        let compared = insights::compared_interval(interval);
        let history_start = compared.start.min(interval.start - HISTORY_SECONDS);
        let logs =
            reader.summarize(&SummaryRequest::new(&matchers, compared, history_start, interval.end - HABIT_SECONDS))?;
        let mut warnings = Vec::new();
        let verdicts = reader.judge(&logs, &matchers, &mut MeasuredApplications::new(), &mut warnings)?;
        let findings = ApplicationFinding::list(verdicts);
        let mut report = reader.with_input(&logs, &matchers, history_start, |input| {
            let selection = match self.request.params.get("find") {
                Some("true") => insights::find_trouble(input, interval, &findings).unwrap_or(interval),
                _ => interval,
            };
            if !wants_last_week {
                return Ok(insights::find_changes(input, selection));
            }
            let baseline = insights::week_earlier(selection);
            let earlier =
                reader.summarize(&SummaryRequest::new(&matchers, baseline, baseline.start, baseline.start))?;
            Ok::<_, QueryError>(insights::compare_with_last_week(input, &earlier.summaries, selection))
        })??;
        report.findings = findings;
        report.warnings.extend(warnings);
        charged_json(context, report)
    }

    fn wants_last_week(&self, selection: SecondsInterval) -> Result<bool, QueryError> {
        match self.request.params.get("baseline") {
            None | Some("before") => Ok(false),
            Some("week") if selection.seconds() <= MAX_WEEKLY_SECONDS => Ok(true),
            Some("week") => Err(QueryError::bad_input("only a range of up to 6 days can be compared with last week")),
            Some(other) => Err(QueryError::bad_input(format!("baseline is {other:?}; it must be before or week"))),
        }
    }

    fn event(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let params = &self.request.params;
        let matchers = parse_selector(params.get_required("stream")?)?;
        let time_ns = parse_loki_time(params.get_required("time_ns")?)?;
        let text = read_event(context, matchers, time_ns, params.get("title").unwrap_or_default())?;
        Ok(
            json!({ "text": text.ok_or_else(|| QueryError::new(Reason::NotFound, "the stream has no line at that time"))? }),
        )
    }

    fn complete(&self, _: &QueryContext) -> Result<Value, QueryError> {
        Ok(json!(logql::completion::complete(self.request.params.get("query").unwrap_or_default())))
    }

    fn reader<'a>(&'a self, context: &'a QueryContext) -> Result<InsightReader<'a>, QueryError> {
        let InsightRequest { marked, settings_url, .. } = self;
        Ok(InsightReader { context, interval: self.interval(context)?, marked, settings_url, needs_metrics: false })
    }

    fn interval(&self, context: &QueryContext) -> Result<SecondsInterval, QueryError> {
        let (start, end) = self.request.time_range()?;
        check_query_range(&context.limits, start, end)?;
        Ok(SecondsInterval::covering(TimeRange::new(start, end.saturating_sub(1))))
    }

    /// The first stream selector of the query.
    fn matchers(&self) -> Result<Vec<Matcher>, QueryError> {
        let query = self.request.params.get("query").map(parse_logql).transpose()?;
        Ok(query.as_ref().and_then(LogqlExpr::first_selector).unwrap_or_default().to_vec())
    }
}

/// Charges the tree of a report and its text before either exists.
fn charged_json(context: &QueryContext, report: impl Serialize) -> Result<Value, QueryError> {
    context.reserve_answer(2 * json_bytes(&report)?)?;
    Ok(json!(report))
}

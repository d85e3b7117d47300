//! The routes behind the home page, "What changed?" and the query editor. docs/web-api.md describes them.

use crate::api::api_request::ApiRequest;
use crate::api::loki::request::{LokiRequest, check_query_range, failure, parse_logql, parse_selector, query_options};
use crate::api::loki_json::json_response;
use crate::api::request_metrics::measure_requests;
use crate::api::request_params::parse_loki_time;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::{QueryOptions, request_scope};
use crate::log_rows::summaries::{SummaryRequest, summarize_logs};
use crate::querier::Querier;
use axum::Router;
use axum::middleware::from_fn;
use axum::routing::get;
use eval::source::LogDirection;
use insights::{InsightInput, SecondsInterval};
use logql::ast::{LogExpr, LogqlExpr};
use model::{Labels, LogPage, Matcher, Reason, TimeRange};
use serde_json::{Value, json};
use std::cell::Cell;
use std::sync::Arc;

/// A pattern is new if it has no line for this long before the selection.
const HISTORY_SECONDS: i64 = 24 * 3600;
/// The lines of a stack trace are looked for within this time and number of lines on either side.
const EVENT_SPAN_NS: i64 = 1_000_000_000;
const MAX_EVENT_LINES: usize = 500;
const MAX_EVENT_READS: usize = 20;
const DEFAULT_ERRORS: usize = 20;
const MAX_ERRORS: u32 = 5000;

struct InsightRequest {
    request: LokiRequest,
    settings_url: Arc<str>,
}

type InsightHandler = fn(&InsightRequest, &QueryContext) -> Result<Value, QueryError>;

/// `settings_url` is the template for the address of an application's settings, or empty.
pub fn insight_router(querier: Querier, settings_url: &str) -> Router {
    let endpoint = |handler: InsightHandler| {
        let settings_url: Arc<str> = settings_url.into();
        get(async move |request: ApiRequest| {
            let answer = run_handler(Arc::new(InsightRequest { request: request.into(), settings_url }), handler).await;
            answer.map_or_else(|error| failure(&error), json_response)
        })
    };
    Router::new()
        .route("/api/v1/ouro/overview", endpoint(InsightRequest::overview))
        .route("/api/v1/ouro/errors", endpoint(InsightRequest::errors))
        .route("/api/v1/ouro/changes", endpoint(InsightRequest::changes))
        .route("/api/v1/ouro/event", endpoint(InsightRequest::event))
        .route("/api/v1/ouro/complete", endpoint(InsightRequest::complete))
        .layer(from_fn(request_scope::run_in_scope))
        .with_state(querier)
}

async fn run_handler(insight: Arc<InsightRequest>, handler: InsightHandler) -> Result<String, QueryError> {
    let querier = insight.request.querier.clone();
    let admitted = insight.request.admit_tenants()?;
    let work = move |context: &QueryContext| handler(&insight, context);
    let (mut answer, missing_rows) = querier.executor().run_query(admitted, QueryOptions::default(), work).await?;
    if let Some(Value::Array(warnings)) = answer.get_mut("warnings") {
        warnings.extend(missing_rows.into_iter().map(Value::String));
    }
    Ok(answer.to_string())
}

impl InsightRequest {
    fn overview(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let interval = self.interval(context)?;
        let measured = measure_requests(context, interval);
        self.with_summaries(context, interval, interval.start, &|input| {
            let mut overview = insights::build_overview(input, interval, &measured.clone().unwrap_or_default());
            overview
                .warnings
                .extend(measured.as_ref().err().map(|error| format!("metrics of requests are missing: {error}")));
            json!(overview)
        })
    }

    fn errors(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let interval = self.interval(context)?;
        let limit = self.request.parse_count("limit", DEFAULT_ERRORS, MAX_ERRORS)?;
        self.with_summaries(context, interval, interval.start, &|input| {
            json!(insights::list_errors(input, interval, limit))
        })
    }

    fn changes(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let interval = self.interval(context)?;
        let should_find = self.request.params.get("find") == Some("true");
        let compared = insights::compared_interval(interval);
        self.with_summaries(context, compared, compared.start.min(interval.start - HISTORY_SECONDS), &|input| {
            let rise = should_find.then(|| insights::find_error_rise(input, interval)).flatten();
            json!(insights::find_changes(input, rise.unwrap_or(interval)))
        })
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

    fn interval(&self, context: &QueryContext) -> Result<SecondsInterval, QueryError> {
        let (start, end) = self.request.time_range()?;
        check_query_range(&context.limits, start, end)?;
        Ok(SecondsInterval::covering(TimeRange::new(start, end.saturating_sub(1))))
    }

    fn with_summaries(
        &self,
        context: &QueryContext,
        interval: SecondsInterval,
        history_start: i64,
        answer: &dyn Fn(&InsightInput<'_>) -> Value,
    ) -> Result<Value, QueryError> {
        let query = self.request.params.get("query").map(parse_logql).transpose()?;
        let matchers = query.as_ref().and_then(LogqlExpr::first_selector).unwrap_or_default();
        let request = SummaryRequest { matchers: matchers.to_vec(), interval, history_start };
        let mut summaries = Vec::new();
        let mut complete_since = history_start;
        for reader in context.logs.tenants() {
            let (own, since) = summarize_logs(reader, &request, &*context.spare_threads)?;
            summaries.extend(own);
            complete_since = complete_since.max(since);
        }
        // Without its traceback, an error only lacks the explanation.
        let reads_left = Cell::new(MAX_EVENT_READS);
        let read_event = &|stream: &Labels, time_ns, title: &str| {
            reads_left.set(reads_left.get().checked_sub(1)?);
            read_event(
                context,
                stream.iter().map(|(name, value)| Matcher::equal(name, value)).collect(),
                time_ns,
                title,
            )
            .ok()?
        };
        Ok(answer(&InsightInput {
            summaries: &summaries,
            complete_since,
            matchers,
            settings_url: &self.settings_url,
            read_event,
        }))
    }
}

fn read_event(
    context: &QueryContext,
    matchers: Vec<Matcher>,
    time_ns: i64,
    title: &str,
) -> Result<Option<String>, QueryError> {
    let expr = LogqlExpr::Log(LogExpr { matchers, stages: Vec::new() });
    let options = query_options(context);
    let read = |start, end, direction| {
        logql::select_entries(&context.logs, &expr, start, end, MAX_EVENT_LINES, direction, &options)
    };
    let before = read(time_ns.saturating_sub(EVENT_SPAN_NS), time_ns, LogDirection::Backward)?;
    let after = read(time_ns, time_ns.saturating_add(EVENT_SPAN_NS), LogDirection::Forward)?;
    let before = before.into_iter().flat_map(|stream| stream.entries.into_iter().rev());
    let mut entries: Vec<_> = before.chain(after.into_iter().flat_map(|stream| stream.entries)).collect();
    entries.sort_by_key(|entry| entry.time_ns);
    let mut page = LogPage::new(Labels::empty());
    entries.into_iter().for_each(|entry| page.push(entry.time_ns, &entry.line, entry.structured_metadata));
    Ok(insights::fold_event(&page, time_ns, title))
}

//! The routes behind the home page, "What changed?" and the query editor. proto/openapi describes them.

mod field_samples;
mod trace_operations;

use crate::api::api_request::ApiRequest;
use crate::api::loki::request::{LokiRequest, check_query_range, failure, parse_logql, parse_selector, query_options};
use crate::api::loki_json::json_response;
use crate::api::request_metrics::{MeasuredApplications, measure_figures, measure_history, measure_processes};
use crate::api::request_params::parse_loki_time;
use crate::api::tempo::response::json_bytes;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::{QueryOptions, request_scope};
use crate::log_rows::summaries::summarize_logs;
use crate::log_rows::summary_request::{SummaryRequest, judged_second};
use crate::querier::Querier;
use crate::rows::signal_reader::SignalReader;
use axum::{Extension, Router};
use eval::source::LogDirection;
use http_server::{GET, RouteTable, wrap_routes};
use insights::{
    ActiveMarks, ApplicationFinding, ErrorMark, HABIT_SECONDS, HealthInput, HealthVerdict, InsightInput, LogSummary,
    MutedFailures, SecondsInterval,
};
use logql::ast::{LogExpr, LogqlExpr};
use model::{CompactSort, Labels, LogPage, Matcher, Reason, TimeRange};
use serde::Serialize;
use serde_json::{Value, json};
use std::cell::{Cell, OnceCell};
use std::sync::Arc;

/// A pattern is new if it has no line for this long before the selection.
const HISTORY_SECONDS: i64 = 24 * 3600;
/// The lines of a stack trace are looked for within this time and number of lines on either side.
const EVENT_SPAN_NS: i64 = 1_000_000_000;
const MAX_EVENT_LINES: usize = 500;
const MAX_WEEKLY_SECONDS: i64 = 6 * 86_400;
const MAX_EVENT_READS: usize = 20;
const DEFAULT_ERRORS: usize = 20;
const MAX_ERRORS: u32 = 5000;

struct InsightRequest {
    request: LokiRequest,
    settings_url: Arc<str>,
    marked: MarkedErrors,
}

/// The tenant's marks, which a layer around [`insight_router`] adds to the extensions of a request.
#[derive(Clone, Default)]
pub struct MarkedErrors {
    pub marks: Vec<ErrorMark>,
    /// Says why marks are missing.
    pub warning: Option<String>,
}

/// Summaries, and the second since which they have all selected lines.
struct SummarizedLogs {
    summaries: Vec<Arc<LogSummary>>,
    complete_since: i64,
    muted: MutedFailures,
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
    let routes = RouteTable::new(querier)
        .route("/api/v1/ouro/overview", GET, endpoint(InsightRequest::overview))
        .route("/api/v1/ouro/errors", GET, endpoint(InsightRequest::errors))
        .route("/api/v1/ouro/changes", GET, endpoint(InsightRequest::changes))
        .route("/api/v1/ouro/changes/fields", GET, endpoint(InsightRequest::field_changes))
        .route("/api/v1/ouro/event", GET, endpoint(InsightRequest::event))
        .route("/api/v1/ouro/complete", GET, endpoint(InsightRequest::complete))
        .route("/api/v1/ouro/traces/operations", GET, endpoint(InsightRequest::trace_operations));
    wrap_routes(routes.into_router(), request_scope::run_in_scope)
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

impl InsightRequest {
    fn overview(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let interval = self.interval(context)?;
        let matchers = self.matchers()?;
        let logs =
            self.summarize(context, &SummaryRequest::for_overview(&matchers, interval, interval.end - HABIT_SECONDS))?;
        let mut measured = MeasuredApplications::new();
        let mut warnings = Vec::new();
        if let Err(error) = measure_figures(context, interval, &mut measured) {
            warnings.push(format!("metrics of requests are missing: {error}"));
        }
        let verdicts = judge(context, &logs, &matchers, interval, &mut measured, &mut warnings);
        let build = |input: &InsightInput<'_>| insights::build_overview(input, interval, &measured, verdicts);
        let mut overview = self.with_input(context, &logs, &matchers, interval.start, build)?;
        overview.warnings.extend(warnings);
        charged_json(context, overview)
    }

    fn trace_operations(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let (start, end) = self.request.time_range()?;
        check_query_range(&context.limits, start, end)?;
        let service = self.request.params.get("service").filter(|service| !service.is_empty());
        trace_operations::report_operations(context, TimeRange::new(start, end.saturating_sub(1)), service)
    }

    fn errors(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let interval = self.interval(context)?;
        let matchers = self.matchers()?;
        let limit = self.request.parse_count("limit", DEFAULT_ERRORS, MAX_ERRORS)?;
        let logs = self.summarize(context, &SummaryRequest::for_overview(&matchers, interval, interval.start))?;
        let list = |input: &InsightInput<'_>| insights::list_errors(input, interval, limit);
        charged_json(context, self.with_input(context, &logs, &matchers, interval.start, list)?)
    }

    fn changes(&self, context: &QueryContext) -> Result<Value, QueryError> {
        let interval = self.interval(context)?;
        let matchers = self.matchers()?;
        let wants_last_week = self.wants_last_week(interval)?;
        let compared = insights::compared_interval(interval);
        let history_start = compared.start.min(interval.start - HISTORY_SECONDS);
        let logs = self.summarize(
            context,
            &SummaryRequest::new(&matchers, compared, history_start, interval.end - HABIT_SECONDS),
        )?;
        let mut warnings = Vec::new();
        let verdicts = judge(context, &logs, &matchers, interval, &mut MeasuredApplications::new(), &mut warnings);
        let findings = ApplicationFinding::list(verdicts);
        let mut report = self.with_input(context, &logs, &matchers, history_start, |input| {
            let selection = match self.request.params.get("find") {
                Some("true") => insights::find_trouble(input, interval, &findings).unwrap_or(interval),
                _ => interval,
            };
            if !wants_last_week {
                return Ok(insights::find_changes(input, selection));
            }
            let baseline = insights::week_earlier(selection);
            let earlier =
                self.summarize(context, &SummaryRequest::new(&matchers, baseline, baseline.start, baseline.start))?;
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

    fn summarize(&self, context: &QueryContext, request: &SummaryRequest) -> Result<SummarizedLogs, QueryError> {
        let mut logs = SummarizedLogs {
            summaries: Vec::new(),
            complete_since: request.history_start,
            muted: MutedFailures::default(),
        };
        let range = request.minutes_since(request.history_start);
        let found = context
            .logs
            .map_tenants(range, |reader| summarize_logs(reader.rows(), request, &*context.spare_threads))?;
        for (summaries, since) in found {
            logs.summaries.extend(summaries);
            logs.complete_since = logs.complete_since.max(since);
        }

        let marks = ActiveMarks::new(&self.marked.marks, self.interval(context)?.end);
        for summary in &mut logs.summaries {
            context.budget.check()?;
            if let Some(marked) = marks.apply(summary, &mut logs.muted) {
                context.budget.hold(marked.memory_bytes().saturating_sub(summary.memory_bytes()))?;
                *summary = Arc::new(marked);
            }
        }
        Ok(logs)
    }

    /// Calls `answer` with the summaries that have lines since the Unix second `since`.
    fn with_input<T>(
        &self,
        context: &QueryContext,
        logs: &SummarizedLogs,
        matchers: &[Matcher],
        since: i64,
        answer: impl FnOnce(&InsightInput<'_>) -> T,
    ) -> Result<T, QueryError> {
        let since_ns = SecondsInterval { start: since, end: since }.aligned(60).nanoseconds().min;
        let summaries: Vec<_> =
            logs.summaries.iter().filter(|summary| summary.times().max >= since_ns).cloned().collect();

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

        let refusal = OnceCell::new();
        let reserve = &|bytes| {
            if let Err(error) = context.budget.check().and_then(|()| context.budget.hold(bytes)) {
                refusal.get_or_init(|| error);
            }
            refusal.get().is_none()
        };

        let report = answer(&InsightInput {
            summaries: &summaries,
            complete_since: logs.complete_since.max(since),
            matchers,
            settings_url: &self.settings_url,
            read_event,
            reserve,
        });
        refusal.into_inner().map_or(Ok(report), Err)
    }
}

/// Charges the tree of a report and its text before either exists.
fn charged_json(context: &QueryContext, report: impl Serialize) -> Result<Value, QueryError> {
    context.reserve_answer(2 * json_bytes(&report)?)?;
    Ok(json!(report))
}

fn judge(
    context: &QueryContext,
    logs: &SummarizedLogs,
    matchers: &[Matcher],
    interval: SecondsInterval,
    measured: &mut MeasuredApplications,
    warnings: &mut Vec<String>,
) -> Vec<HealthVerdict> {
    let now = judged_second(interval);
    if let Err(error) = measure_history(context, now, measured) {
        warnings.push(format!("health is judged without metrics: {error}"));
    }
    logs.muted.excuse(measured);
    let processes = &measure_processes(context, now).unwrap_or_else(|error| {
        warnings.push(format!("health is judged without targets and containers: {error}"));
        Vec::new()
    });
    insights::judge_applications(&HealthInput { summaries: &logs.summaries, matchers, measured, processes, now })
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
        logql::select_entries(&context.logs.lines(), &expr, start, end, MAX_EVENT_LINES, direction, &options)
    };
    let before = read(time_ns.saturating_sub(EVENT_SPAN_NS), time_ns, LogDirection::Backward)?;
    let after = read(time_ns, time_ns.saturating_add(EVENT_SPAN_NS), LogDirection::Forward)?;
    let before = before.into_iter().flat_map(|stream| stream.entries.into_iter().rev());
    let mut entries: Vec<_> = before.chain(after.into_iter().flat_map(|stream| stream.entries)).collect();
    entries.compact_sort_by_key(|entry| entry.time_ns);
    let mut page = LogPage::new(Labels::empty());
    entries.into_iter().for_each(|entry| page.push(entry.time_ns, &entry.line, entry.structured_metadata));
    Ok(insights::fold_event(&page, time_ns, title))
}

//! Reads the summaries and events of a report.

use eval::source::LogDirection;
use insights::{
    ActiveMarks, ErrorMark, HealthVerdict, InsightInput, LogSummary, MutedFailures, OverviewReport, SecondsInterval,
};
use logql::ast::{LogExpr, LogqlExpr};
use model::{Labels, LogPage, Matcher, TenantId};
use querier::{QueryContext, QueryError, SummaryRequest};
use requests::MeasuredApplications;
use std::cell::{Cell, OnceCell};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The lines of a stack trace are looked for within this time and number of lines on either side.
const EVENT_SPAN_NS: i64 = 1_000_000_000;
const MAX_EVENT_LINES: usize = 500;
const MAX_EVENT_READS: usize = 20;

/// The tenants' marks.
#[derive(Default)]
pub struct MarkedErrors {
    pub marks: BTreeMap<TenantId, Vec<ErrorMark>>,
    /// Says why marks are missing.
    pub warning: Option<String>,
}

/// Summaries, and the second since which they have all selected lines.
pub struct SummarizedLogs {
    pub summaries: Vec<Arc<LogSummary>>,
    complete_since: i64,
    muted: MutedFailures,
}

pub struct InsightReader<'a> {
    pub context: &'a QueryContext,
    pub interval: SecondsInterval,
    pub marked: &'a MarkedErrors,
    pub settings_url: &'a str,
}

impl InsightReader<'_> {
    /// `measured` has the requests of the interval, if they are wanted.
    pub fn build_overview(
        &self,
        matchers: &[Matcher],
        verdicts: Vec<HealthVerdict>,
        mut measured: MeasuredApplications,
    ) -> Result<OverviewReport, QueryError> {
        let interval = self.interval;
        let logs = self.summarize(&SummaryRequest::for_overview(matchers, interval, interval.start))?;
        logs.muted.excuse(&mut measured);

        let build = |input: &InsightInput<'_>| insights::build_overview(input, interval, &measured, verdicts);
        self.with_input(&logs, matchers, interval.start, build)
    }

    pub fn summarize(&self, request: &SummaryRequest) -> Result<SummarizedLogs, QueryError> {
        let context = self.context;
        let found = context.summarize_lines(request)?;

        let mut logs = SummarizedLogs {
            summaries: Vec::new(),
            complete_since: request.history_start,
            muted: MutedFailures::default(),
        };
        for (tenant, (summaries, since)) in context.tenants.iter().zip(found) {
            let marks = self.marked.marks.get(tenant).map_or(&[][..], Vec::as_slice);
            logs.complete_since = logs.complete_since.max(since);
            logs.summaries.extend(mute_errors(context, &summaries, marks, self.interval.end, &mut logs.muted)?);
        }
        Ok(logs)
    }

    /// Calls `answer` with the summaries that have lines since the Unix second `since`.
    pub fn with_input<T>(
        &self,
        logs: &SummarizedLogs,
        matchers: &[Matcher],
        since: i64,
        answer: impl FnOnce(&InsightInput<'_>) -> T,
    ) -> Result<T, QueryError> {
        let context = self.context;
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
            if let Err(error) = context.check_budget().and_then(|()| context.hold(bytes)) {
                refusal.get_or_init(|| error);
            }
            refusal.get().is_none()
        };

        let report = answer(&InsightInput {
            summaries: &summaries,
            complete_since: logs.complete_since.max(since),
            matchers,
            settings_url: self.settings_url,
            read_event,
            reserve,
        });
        refusal.into_inner().map_or(Ok(report), Err)
    }
}

/// Returns the summaries without the errors that were marked by the Unix second `end`.
pub fn mute_errors(
    context: &QueryContext,
    summaries: &[Arc<LogSummary>],
    marks: &[ErrorMark],
    end: i64,
    muted: &mut MutedFailures,
) -> Result<Vec<Arc<LogSummary>>, QueryError> {
    let marks = ActiveMarks::new(marks, end);
    let mut all = summaries.to_vec();
    for summary in &mut all {
        context.check_budget()?;
        if let Some(marked) = marks.apply(summary, muted) {
            context.hold(marked.memory_bytes().saturating_sub(summary.memory_bytes()))?;
            *summary = Arc::new(marked);
        }
    }
    Ok(all)
}

pub fn read_event(
    context: &QueryContext,
    matchers: Vec<Matcher>,
    time_ns: i64,
    title: &str,
) -> Result<Option<String>, QueryError> {
    let expr = LogqlExpr::Log(LogExpr { matchers, stages: Vec::new() });
    let options = context.logql_options();
    let read = |start, end, direction| {
        logql::select_entries(&context.lines(), &expr, start, end, MAX_EVENT_LINES, direction, &options)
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

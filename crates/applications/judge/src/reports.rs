//! The reports behind Home, the list of errors and "What changed?". Each is a query of the admitted tenants, and stays
//! charged to the request until that ends. Ranges are in Unix nanoseconds, and exclude their end.

use crate::application_judge::ApplicationJudge;
use crate::error::JudgeError;
use crate::error_history::report_history;
use crate::field_samples::{SampledFieldReport, compare_fields};
use crate::judgment::{JudgedRows, TenantJudgment};
use crate::reader::{InsightReader, MarkedErrors, read_event};
use crate::trace_operations::{OperationSelection, TraceOperationListing, report_operations};
use insights::{
    ApplicationFinding, ChangeReport, ErrorHistoryReport, ErrorReport, HealthVerdict, InsightInput, OverviewReport,
    ReleaseListing, RequestFigures, SecondsInterval,
};
use logql::ast::LogExpr;
use model::{Matcher, QueryMemory, Reason, TimeRange};
use querier::{QueryContext, QueryError, QueryOptions, SummaryRequest, check_query_range, judged_second};
use requests::{MeasuredApplications, measure_figures, measure_namespaces, measure_probe_lines, measure_requests};
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// A pattern is new if it has no line for this long before the selection.
const HISTORY_SECONDS: i64 = 24 * 3600;
const MAX_WEEKLY_SECONDS: i64 = 6 * 86_400;

/// The lines that a report is about.
pub struct ReportSelection {
    pub admitted: Vec<TenantAccess<ReadAccess>>,
    pub range_ns: (i64, i64),
    pub matchers: Vec<Matcher>,
    pub options: QueryOptions,
    /// The account of the request, to which the marks are charged.
    pub memory: Arc<QueryMemory>,
}

#[derive(Debug, Clone, Copy)]
pub struct ChangeOptions {
    /// Whether the baseline is the same time last week, and not the time before the selection.
    pub compares_with_last_week: bool,
    /// Whether the selection is narrowed to the time of its trouble.
    pub finds_trouble: bool,
}

impl ApplicationJudge {
    /// Judges each tenant alone, so that applications of the same name are not added up.
    pub async fn report_overview(&self, selection: ReportSelection) -> Result<OverviewReport, JudgeError> {
        let marked = self.read_marked_errors(&selection.admitted, &selection.memory).await;
        let require_complete = selection.options.require_complete;
        let mut overviews = Vec::new();
        for admitted in selection.admitted {
            let tenant = admitted.tenant().clone();
            let matchers = selection.matchers.clone();
            let memory = selection.memory.clone();
            let own = ReportSelection { admitted: vec![admitted], matchers, memory, ..selection };
            let TenantJudgment { verdicts, mut warnings, .. } = self.judge_selection(&own).await?;
            let served = match self.measure_services(&own.admitted[0], &verdicts, cover_range(own.range_ns)).await {
                Ok(served) => served,
                Err(error) => {
                    warnings.push(format!("the requests of sites and services are missing: {error}"));
                    MeasuredApplications::new()
                }
            };
            let build = move |reader: &InsightReader<'_>, matchers: &[Matcher]| {
                build_overview(reader, matchers, verdicts.clone(), &served, require_complete)
            };
            let (mut overview, missing_rows) = self.run_with_marks(own, marked.clone(), build).await?;
            add_new_warnings(&mut overview.warnings, warnings.into_iter().chain(missing_rows));
            overviews.push((tenant, overview));
        }

        let mut joint = insights::join_overviews(overviews);
        joint.warnings.extend(marked.warning.clone());
        Ok(joint)
    }

    pub async fn list_errors(&self, selection: ReportSelection, limit: usize) -> Result<ErrorReport, JudgeError> {
        let running = self.run_report(selection, move |reader, matchers| list_errors(reader, matchers, limit));
        let (mut report, warnings) = running.await?;
        report.warnings.extend(warnings);
        Ok(report)
    }

    pub async fn list_releases(&self, selection: ReportSelection) -> Result<ReleaseListing, JudgeError> {
        let (mut listing, warnings) = self.run_with_marks(selection, Arc::default(), list_releases).await?;
        listing.warnings.extend(warnings);
        Ok(listing)
    }

    /// Lists the errors of one tenant with their history, including the marked ones. `title` asks for one error.
    pub async fn track_errors(
        &self,
        selection: ReportSelection,
        limit: usize,
        title: Option<String>,
    ) -> Result<ErrorHistoryReport, JudgeError> {
        let running = self
            .run_report(selection, move |reader, matchers| report_history(reader, matchers, limit, title.as_deref()));
        let (mut report, warnings) = running.await?;
        report.warnings.extend(warnings);
        Ok(report)
    }

    pub async fn find_changes(
        &self,
        selection: ReportSelection,
        options: ChangeOptions,
    ) -> Result<ChangeReport, JudgeError> {
        let marked = self.read_marked_errors(&selection.admitted, &selection.memory).await;
        let judgment = self.judge_selection(&selection).await?;
        let findings = ApplicationFinding::list(judgment.verdicts);
        let build = move |reader: &InsightReader<'_>, matchers: &[Matcher]| {
            find_changes(reader, matchers, options, findings.clone())
        };
        let (mut report, missing_rows) = self.run_with_marks(selection, marked.clone(), build).await?;
        add_new_warnings(
            &mut report.warnings,
            judgment.warnings.into_iter().chain(missing_rows).chain(marked.warning.clone()),
        );
        Ok(report)
    }

    /// Also returns warnings about missing rows.
    pub async fn compare_fields(
        &self,
        admitted: Vec<TenantAccess<ReadAccess>>,
        options: QueryOptions,
        query: LogExpr,
        range_ns: (i64, i64),
        baseline_ns: (i64, i64),
    ) -> Result<(SampledFieldReport, Vec<String>), JudgeError> {
        let work = move |context: &QueryContext| compare_fields(context, &query, range_ns, baseline_ns);
        Ok(self.querier.run_query(admitted, options, work).await?)
    }

    /// Returns the line of a stream at a time, together with the other lines of its stack trace, and warnings.
    pub async fn read_event(
        &self,
        admitted: Vec<TenantAccess<ReadAccess>>,
        options: QueryOptions,
        stream: Vec<Matcher>,
        time_ns: i64,
        title: String,
    ) -> Result<(String, Vec<String>), JudgeError> {
        let work = move |context: &QueryContext| {
            let text = read_event(context, stream.clone(), time_ns, &title)?;
            text.ok_or_else(|| QueryError::new(Reason::NotFound, "the stream has no line at that time"))
        };
        Ok(self.querier.run_query(admitted, options, work).await?)
    }

    pub async fn list_operations(
        &self,
        admitted: Vec<TenantAccess<ReadAccess>>,
        options: QueryOptions,
        range_ns: (i64, i64),
        selection: OperationSelection,
    ) -> Result<TraceOperationListing, JudgeError> {
        let running = self.querier.run_query(admitted, options, move |context| {
            let listing = report_operations(context, check_range(context, range_ns)?, &selection)?;
            context.reserve_report(&listing)?;
            Ok(listing)
        });
        let (listing, warnings) = running.await?;
        Ok(TraceOperationListing { warnings, ..listing })
    }

    /// Judges the end of the range. Call it after reading the marks, which brings the copy of all documents up to date.
    async fn judge_selection(&self, selection: &ReportSelection) -> Result<TenantJudgment, JudgeError> {
        let now = judged_second(cover_range(selection.range_ns));
        let mut all = TenantJudgment::default();
        let rows = if selection.options.require_complete { JudgedRows::Complete } else { JudgedRows::Readable };
        for admitted in &selection.admitted {
            let opinions = self.read_opinions(admitted.tenant(), &selection.memory).await;
            let own = self.judge(admitted, &opinions, &selection.matchers, rows, now).await?;
            all.verdicts.extend(own.verdicts);
            all.warnings.extend(own.warnings);
        }
        Ok(all)
    }

    /// Also returns warnings about missing rows and marks.
    async fn run_report<T: Serialize + Send + 'static>(
        &self,
        selection: ReportSelection,
        build: impl Fn(&InsightReader<'_>, &[Matcher]) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> Result<(T, Vec<String>), QueryError> {
        let marked = self.read_marked_errors(&selection.admitted, &selection.memory).await;
        let (report, mut warnings) = self.run_with_marks(selection, marked.clone(), build).await?;
        warnings.extend(marked.warning.clone());
        Ok((report, warnings))
    }

    async fn run_with_marks<T: Serialize + Send + 'static>(
        &self,
        selection: ReportSelection,
        marked: Arc<MarkedErrors>,
        build: impl Fn(&InsightReader<'_>, &[Matcher]) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> Result<(T, Vec<String>), QueryError> {
        let ReportSelection { admitted, range_ns, matchers, options, .. } = selection;
        let settings_url = self.settings_url.clone();
        let running = self.querier.run_query(admitted, options, move |context| {
            let interval = SecondsInterval::covering(check_range(context, range_ns)?);
            let reader = InsightReader { context, interval, marked: &marked, settings_url: &settings_url };
            let report = build(&reader, &matchers)?;
            context.reserve_report(&report)?;
            Ok(report)
        });
        running.await
    }
}

fn cover_range((start, end): (i64, i64)) -> SecondsInterval {
    SecondsInterval::covering(TimeRange::new(start, end.saturating_sub(1)))
}

fn check_range(context: &QueryContext, (start, end): (i64, i64)) -> Result<TimeRange, QueryError> {
    check_query_range(&context.limits, start, end)?;
    Ok(TimeRange::new(start, end.saturating_sub(1)))
}

/// The judgment and the report miss the same rows.
fn add_new_warnings(known: &mut Vec<String>, warnings: impl Iterator<Item = String>) {
    for warning in warnings {
        if !known.contains(&warning) {
            known.push(warning);
        }
    }
}

fn build_overview(
    reader: &InsightReader<'_>,
    matchers: &[Matcher],
    verdicts: Vec<HealthVerdict>,
    served: &MeasuredApplications,
    require_complete: bool,
) -> Result<OverviewReport, QueryError> {
    let InsightReader { context, interval, .. } = *reader;
    let mut measured = MeasuredApplications::new();
    let figures = measure_figures(context, interval, &mut measured);
    let requests = measure_requests(context, interval.start, judged_second(interval), &mut measured);
    let probes = measure_probe_lines(context, matchers, interval, &mut measured);
    let times = (interval.start, judged_second(interval));
    let namespaces = measure_namespaces(context, &list_split_applications(&verdicts), times, &mut measured);
    for verdict in &verdicts {
        let Some(of_source) = served.get(&verdict.name) else { continue };
        match measured.get_mut(&verdict.name) {
            // Only its own metrics know the durations.
            Some(own) if !verdict.is_service && own.figures.requests.is_some() => {
                own.figures = RequestFigures { p95_seconds: own.figures.p95_seconds, ..of_source.figures };
                own.requests.clone_from(&of_source.requests);
            }
            _ => {
                measured.insert(verdict.name.clone(), of_source.clone());
            }
        }
    }
    let mut overview = reader.build_overview(matchers, verdicts, measured)?;
    if let Err(error) = figures.and(requests).and(probes).and(namespaces) {
        if require_complete && (error.is_transient() || error.unreadable_object().is_some()) {
            return Err(error);
        }
        overview.warnings.push(format!("metrics of requests are missing: {error}"));
    }
    Ok(overview)
}

/// Returns the applications that have a tile for a namespace, such as `web` for `shop/web`.
fn list_split_applications(verdicts: &[HealthVerdict]) -> BTreeSet<String> {
    let mut split = BTreeSet::new();
    for verdict in verdicts {
        if let Some((_, whole)) = verdict.name.split_once('/')
            && verdict.outage.related.contains(whole)
        {
            split.insert(whole.to_owned());
        }
    }
    split
}

fn list_releases(reader: &InsightReader<'_>, matchers: &[Matcher]) -> Result<ReleaseListing, QueryError> {
    let interval = reader.interval;
    let logs = reader.summarize(&SummaryRequest::for_overview(matchers, interval, interval.start))?;
    reader.with_input(&logs, matchers, interval.start, |input| insights::list_new_releases(input, interval))
}

fn list_errors(reader: &InsightReader<'_>, matchers: &[Matcher], limit: usize) -> Result<ErrorReport, QueryError> {
    let interval = reader.interval;
    let logs = reader.summarize(&SummaryRequest::for_overview(matchers, interval, interval.start))?;
    let list = |input: &InsightInput<'_>| insights::list_errors(input, interval, limit);
    reader.with_input(&logs, matchers, interval.start, list)
}

fn find_changes(
    reader: &InsightReader<'_>,
    matchers: &[Matcher],
    options: ChangeOptions,
    findings: Vec<ApplicationFinding>,
) -> Result<ChangeReport, QueryError> {
    let interval = reader.interval;
    if options.compares_with_last_week && interval.seconds() > MAX_WEEKLY_SECONDS {
        return Err(QueryError::bad_input("only a range of up to 6 days can be compared with last week"));
    }
    let compared = insights::compared_interval(interval);
    let history_start = compared.start.min(interval.start - HISTORY_SECONDS);
    let logs = reader.summarize(&SummaryRequest::new(matchers, compared, history_start, history_start))?;

    let mut report = reader.with_input(&logs, matchers, history_start, |input| {
        let trouble = if options.finds_trouble { insights::find_trouble(input, interval, &findings) } else { None };
        let selection = trouble.unwrap_or(interval);
        if !options.compares_with_last_week {
            return Ok(insights::find_changes(input, selection));
        }
        let baseline = insights::week_earlier(selection);
        let earlier = reader.summarize(&SummaryRequest::new(matchers, baseline, baseline.start, baseline.start))?;
        Ok::<_, QueryError>(insights::compare_with_last_week(input, &earlier.summaries, selection))
    })??;
    report.findings = findings;
    Ok(report)
}

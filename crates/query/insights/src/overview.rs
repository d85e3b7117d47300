//! How each application is doing.

use crate::blind_spots::{BlindSpot, find_blind_spot};
use crate::headline::format_headline;
use crate::health::{
    ApplicationHealth, HealthEvidence, HealthFinding, HealthVerdict, MeasuredApplication, MeasuredRequests,
    RequestFigures, TroubleKind,
};
use crate::outages::{OutageEvidence, TroubleSign, TroubleSignKind};
use crate::report::{
    CountedPattern, InsightInput, PatternReport, ReleaseReport, expand_url, list_releases, patterns_of,
};
use crate::request_accounts::{ProxyVerdict, compare_with_proxy, is_outnumbered};
use crate::steps::{COARSE_RESOLUTION_SECONDS, CountSteps, SecondsInterval, sum_of, to_seconds};
use crate::tally::{ApplicationTally, TallyDetail};
use crate::value_meaning::is_error_status;
use crate::variants::is_variant_of;
use line_reading::{RequestOutcome, is_host_refusal};
use model::{Labels, TenantId};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use wire::discover::SERVICE_NAME;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) const MAX_STEPS: i64 = 60;
/// Measured requests are known by the minute, for a day.
const MINUTE_SECONDS: i64 = 60;
const MAX_MEASURED_STEP_SECONDS: i64 = 1800;
/// A failing request leaves several lines, of which the exception says most. It is shown unless it is this much older.
const EXCEPTION_LEAD_SECONDS: i64 = 300;
/// The cause of a failure can first appear this long before it.
const CAUSE_LEAD_SECONDS: i64 = 120;
/// An error can be a new cause of an outage if it has this many lines in so many steps, after a pause of so many.
const MIN_CAUSE_LINES: u64 = 3;
const LATEST_STEPS: usize = 3;
const PAUSE_STEPS: usize = 5;
/// Fewer durations do not stand for all requests. They may be bare numbers that only look like those of a format.
const MIN_TIMED_SHARE: f64 = 0.1;

#[derive(Debug, Serialize)]
pub struct OverviewReport {
    #[serde(flatten)]
    pub steps: CountSteps,
    pub applications: Vec<ApplicationReport>,
    /// Those within the steps.
    pub releases: Vec<ReleaseReport>,
    pub warnings: Vec<String>,
}

/// The fields from `health` to `last_seen` are about the end of the range. All else is about the whole range.
#[derive(Debug, Serialize)]
pub struct ApplicationReport {
    pub name: String,
    /// Set by [`join_overviews`](crate::join_overviews).
    pub tenant: Option<TenantId>,
    pub namespace: Option<String>,
    /// For a site, it finds the lines of its proxy.
    pub selector: String,
    pub proxy: Option<String>,
    pub is_service: bool,
    pub part_of: Option<String>,
    /// Whether the selector finds any line in the range.
    #[serde(skip)]
    pub has_lines: bool,
    #[serde(skip)]
    pub outage: OutageEvidence,
    pub health: ApplicationHealth,
    pub finding: Option<HealthFinding>,
    pub badge: &'static str,
    pub doubt: Option<String>,
    pub evidence: BTreeSet<HealthEvidence>,
    pub last_seen: i64,
    pub lines: u64,
    pub errors: u64,
    pub line_counts: Vec<u64>,
    pub error_counts: Vec<u64>,
    /// Only if the figures of requests come from metrics, and the range is at most a day. For less than an hour, only if
    /// there are no lines, whose counts are finer.
    pub request_counts: Option<Vec<u64>>,
    /// The failed part of `request_counts`.
    pub failed_request_counts: Option<Vec<u64>>,
    /// Whether the requests are all consumer spans.
    pub has_only_tasks: bool,
    pub errors_since: Option<i64>,
    #[serde(flatten)]
    pub requests: RequestFigures,
    /// What to mend, if a counter of its requests could not be trusted in the last hour of the range.
    pub counter_problem: Option<&'static str>,
    pub blind_spot: Option<BlindSpot>,
    pub newest_error: Option<PatternReport>,
    pub release: Option<ReleaseReport>,
    pub settings_url: Option<String>,
}

/// The steps of [`build_overview`] and [`list_errors`](crate::list_errors) if a summary counts by the minute.
pub fn overview_steps(interval: SecondsInterval) -> CountSteps {
    CountSteps::new(interval, MAX_STEPS, COARSE_RESOLUTION_SECONDS)
}

/// Describes each application that has a verdict, the worst first. `measured` is by name.
pub fn build_overview(
    input: &InsightInput<'_>,
    interval: SecondsInterval,
    measured: &BTreeMap<String, MeasuredApplication>,
    mut verdicts: Vec<HealthVerdict>,
) -> OverviewReport {
    // A request reads few lines for headlines, and the worst tiles need them most.
    verdicts.sort_by_key(|verdict| verdict.health);
    let tally = input.tally(interval, MAX_STEPS, TallyDetail::ErrorTitles);
    let steps = tally.steps;
    let describe = |verdict: HealthVerdict| {
        let key = (verdict.label.as_str(), verdict.name.as_str());
        let measured = measured.get(&verdict.name);
        let stream = Labels::from_pairs([key]);
        let without_lines = ApplicationTally::new(key, &stream, steps);
        let own = tally.applications.get(&key).unwrap_or(&without_lines);
        let causing = verdict.cause_in.as_deref().and_then(|name| tally.applications.get(&(SERVICE_NAME, name)));

        let mut report = describe_application(input, own, causing.unwrap_or(own), steps, measured, &verdict);
        if !report.has_lines
            && let Some(proxy) = verdict.proxy.as_deref().and_then(|name| tally.applications.get(&(SERVICE_NAME, name)))
        {
            report.selector = input.selector(proxy);
            report.has_lines = true;
        }
        report
    };
    let fits = |report: &ApplicationReport| (input.reserve)(report.name.len() + report.selector.len());
    let mut applications: Vec<_> = verdicts.into_iter().map(describe).take_while(fits).collect();
    applications.sort_by_key(|application| (application.health, application.last_seen < steps.start));
    let releases = input.new_releases(&tally);
    OverviewReport { steps, applications, releases, warnings: tally.warnings() }
}

/// Describes the verdicts without reading any lines.
pub fn build_bare_overview(interval: SecondsInterval, verdicts: Vec<HealthVerdict>) -> OverviewReport {
    let input = InsightInput {
        summaries: &[],
        complete_since: interval.start,
        matchers: &[],
        settings_url: "",
        read_event: &|_, _, _| None,
        reserve: &|_| true,
    };
    let mut overview = build_overview(&input, interval, &BTreeMap::new(), verdicts);
    for application in &mut overview.applications {
        application.blind_spot = None;
    }
    overview
}

/// The errors are those of `causing`, which differs for a declared service.
fn describe_application(
    input: &InsightInput<'_>,
    application: &ApplicationTally<'_>,
    causing: &ApplicationTally<'_>,
    steps: CountSteps,
    measured: Option<&MeasuredApplication>,
    verdict: &HealthVerdict,
) -> ApplicationReport {
    let ApplicationTally { line_counts, error_counts, .. } = application;
    let finding = verdict.finding.clone().map(|finding| complete_finding(input, causing, finding));
    let newest_error = choose_error(causing, verdict, steps).map(|found| {
        let mut report = input.describe(found, steps, 0..steps.count());
        // The newest status would be untrue of the other lines.
        if report.variants.iter().any(|variant| is_error_status(&variant.text)) {
            let causes = found.values(&(0..steps.count())).common_and_causes();
            report.headline = format_headline(found.shown_title(), &causes);
        } else if verdict.health != ApplicationHealth::Ok {
            report.headline = input.complete_headline(&report.headline, &report.title, found.tally.example);
        }
        report
    });

    let figures = measured.map(|measured| measured.figures).unwrap_or_default();
    let is_declared = verdict.is_service && figures.requests.is_some();
    let mut requests = if is_declared { figures } else { request_figures(application, measured, steps) };
    // The source of a site is chosen already. Its own lines lack the requests that never reached it.
    if verdict.proxy.is_some() && figures.requests.is_some() {
        requests = RequestFigures { p95_seconds: requests.p95_seconds, ..figures };
    }
    let lines = line_counts.iter().sum();
    let suits_steps = steps.step <= MAX_MEASURED_STEP_SECONDS && (steps.step >= MINUTE_SECONDS || lines == 0);
    let is_measured = figures.requests.is_some() && (requests == figures || verdict.proxy.is_some()) && suits_steps;
    let charted = measured.filter(|_| is_measured).map(|measured| &measured.requests);

    let mut outage = verdict.outage.clone();
    if verdict.health == ApplicationHealth::Failing {
        outage.signs.extend(find_latest_cause(input, causing, steps));
    }
    // The advice is for a program, and a site has none that Ouro knows.
    let is_program = lines > 0 || (verdict.proxy.is_none() && !verdict.is_service);
    ApplicationReport {
        name: application.name.to_owned(),
        tenant: None,
        namespace: verdict.namespace.clone(),
        selector: input.selector(causing),
        proxy: verdict.proxy.clone(),
        is_service: verdict.is_service,
        part_of: verdict.part_of.clone(),
        has_lines: causing.line_counts.iter().any(|count| *count > 0),
        outage,
        health: verdict.health,
        errors_since: finding.as_ref().filter(|_| verdict.health == ApplicationHealth::Failing).map(|one| one.since),
        finding,
        badge: verdict.badge,
        doubt: verdict.doubt.clone(),
        evidence: verdict.evidence.clone(),
        last_seen: verdict.last_seen,
        lines,
        errors: error_counts.iter().sum(),
        line_counts: line_counts.clone(),
        error_counts: error_counts.clone(),
        request_counts: charted.map(|all| count_requests(all.iter(), steps)),
        failed_request_counts: charted.map(|all| {
            count_requests(
                all.iter().filter(|one| RequestOutcome::of_status(one.status) == RequestOutcome::Failed),
                steps,
            )
        }),
        has_only_tasks: requests.is_of_spans && measured.is_some_and(|measured| measured.has_only_tasks),
        requests,
        counter_problem: measured.and_then(|measured| measured.counter_problem),
        blind_spot: if is_program { find_blind_spot(application, steps, measured, verdict) } else { None },
        newest_error,
        release: list_releases(application).next_back(),
        settings_url: expand_url(input.settings_url, application.newest_stream),
    }
}

/// Adds what the minutes of a verdict lack: the exact start, and the values in a quoted line.
fn complete_finding(
    input: &InsightInput<'_>,
    application: &ApplicationTally<'_>,
    mut finding: HealthFinding,
) -> HealthFinding {
    if finding.kind == TroubleKind::Errors {
        finding.since = application.start_of_errors(finding.since);
    }
    if let Some(quote) = &mut finding.quote {
        let headline = input.complete_headline(&quote.headline, &quote.title, (quote.time_ns, &quote.stream));
        finding.text = finding.text.replacen(&quote.headline, &headline, 1);
        quote.headline = headline;
    }
    finding
}

/// Spreads the requests of a minute evenly over the steps that are shorter.
fn count_requests<'m>(all: impl Iterator<Item = &'m MeasuredRequests>, steps: CountSteps) -> Vec<u64> {
    let shares = (MINUTE_SECONDS / steps.step).max(1);
    let mut counts = vec![0.0; steps.count()];
    for requests in all {
        for step in (0..shares).filter_map(|share| steps.index(requests.time - share * steps.step)) {
            counts[step] += f64::from(requests.count) / shares as f64;
        }
    }
    round_keeping_sum(&counts)
}

fn round_keeping_sum(counts: &[f64]) -> Vec<u64> {
    let mut remainder = 0.0;
    let round = |count: &f64| {
        let rounded = (remainder + count).round().max(0.0);
        remainder += count - rounded;
        rounded as u64
    };
    counts.iter().map(round).collect()
}

fn count_lines(found: &CountedPattern<'_>) -> u64 {
    sum_of(&found.tally.counts, 0..found.tally.counts.len())
}

/// Returns the error that a tile shows.
fn choose_error<'t>(
    application: &'t ApplicationTally<'t>,
    verdict: &HealthVerdict,
    steps: CountSteps,
) -> Option<CountedPattern<'t>> {
    let Some(finding) = verdict.finding.as_ref().filter(|_| verdict.health == ApplicationHealth::Failing) else {
        return newest_error(application);
    };
    if finding.kind == TroubleKind::Refusals {
        return most_refused_host(application);
    }

    let cause = find_cause(application, finding, steps);
    if finding.names_cause { cause } else { cause.or_else(|| newest_error(application)) }
}

/// Of the errors that came with a failure, returns the first among the most frequent.
fn find_cause<'t>(
    application: &'t ApplicationTally<'t>,
    finding: &HealthFinding,
    steps: CountSteps,
) -> Option<CountedPattern<'t>> {
    let during = steps.index(finding.since).unwrap_or(0)..steps.count();
    let count = |found: &CountedPattern<'_>| sum_of(&found.tally.counts, during.clone());
    let is_new = |found: &CountedPattern<'_>| to_seconds(found.tally.first_ns) >= finding.since - CAUSE_LEAD_SECONDS;
    let has_risen = |found: &CountedPattern<'_>| {
        let before = sum_of(&found.tally.counts, 0..during.start);
        during.start == 0 || is_new(found) || count(found) * during.start as u64 > 2 * before * during.len() as u64
    };

    let mut errors: Vec<_> = patterns_of(application).filter(|found| found.pattern.is_error()).collect();
    errors.retain(|found| count(found) > 0 && has_risen(found));
    // An access line says least.
    if errors.iter().any(|found| !found.pattern.is_failed_request()) {
        errors.retain(|found| !found.pattern.is_failed_request());
    }
    let most = errors.iter().map(count).max()?;
    errors.retain(|found| 3 * count(found) >= most);

    errors.into_iter().min_by_key(|found| {
        let is_quoted = finding.quote.as_ref().is_some_and(|quote| is_variant_of(&quote.title, &found.pattern.title));
        // The last exception of a chain is the one that nothing has handled.
        let first_ns = found.tally.first_ns;
        let order = (to_seconds(first_ns), if found.pattern.is_exception() { -first_ns } else { first_ns });
        (!found.pattern.is_exception(), !is_quoted, order, found.pattern)
    })
}

/// Of the errors that are frequent now, returns the one that began last. An access line names no cause.
fn find_latest_cause(
    input: &InsightInput<'_>,
    application: &ApplicationTally<'_>,
    steps: CountSteps,
) -> Option<TroubleSign> {
    let latest = steps.count().saturating_sub(LATEST_STEPS)..steps.count();
    let count = |found: &CountedPattern<'_>| sum_of(&found.tally.counts, latest.clone());
    let mut errors = Vec::from_iter(patterns_of(application));
    errors.retain(|found| found.pattern.is_error() && !found.pattern.is_failed_request());
    let most = errors.iter().map(count).max()?;
    errors.retain(|found| count(found) >= MIN_CAUSE_LINES && 3 * count(found) >= most);

    let cause = errors
        .into_iter()
        .max_by_key(|found| (find_last_burst(&found.tally.counts), found.pattern.is_exception(), found.pattern))?;
    let first_step = find_last_burst(&cause.tally.counts);
    Some(TroubleSign {
        kind: TroubleSignKind::Error(xxh3_64(cause.pattern.title.as_bytes()) as u32),
        since: steps.interval_of(first_step..first_step).start,
        error: Some(input.describe(cause, steps, latest).headline),
    })
}

/// Returns the first step after the last pause.
fn find_last_burst(counts: &[u64]) -> usize {
    let mut first = counts.iter().rposition(|count| *count > 0).unwrap_or(0);
    while let Some(earlier) = (first.saturating_sub(PAUSE_STEPS)..first).find(|step| counts[*step] > 0) {
        first = earlier;
    }
    first
}

fn newest_error<'t>(application: &'t ApplicationTally<'t>) -> Option<CountedPattern<'t>> {
    patterns_of(application).filter(|found| found.pattern.is_error() && count_lines(found) > 0).max_by_key(|found| {
        // An access line says least.
        let lead = i64::from(found.pattern.is_exception()) - i64::from(found.pattern.is_failed_request());
        (to_seconds(found.tally.example.0) + lead * EXCEPTION_LEAD_SECONDS, found.tally.example.0, found.pattern)
    })
}

fn most_refused_host<'t>(application: &'t ApplicationTally<'t>) -> Option<CountedPattern<'t>> {
    let refusals = patterns_of(application).filter(|found| is_host_refusal(&found.pattern.title));
    refusals.min_by_key(|found| (Reverse(count_lines(found)), found.pattern))
}

/// Chooses between access lines and counters as figures do.
fn request_figures(
    application: &ApplicationTally<'_>,
    of_metrics: Option<&MeasuredApplication>,
    steps: CountSteps,
) -> RequestFigures {
    let measured = of_metrics.map(|own| own.figures).unwrap_or_default();
    let [mut logged, mut failed, mut checks] = [0; 3];
    for (pattern, tally) in &application.patterns {
        let Some([.., status]) = pattern.request_or_check() else { continue };
        let count: u64 = tally.counts.iter().sum();
        if pattern.request().is_none() {
            checks += count;
            continue;
        }
        logged += count;
        if status.parse().is_ok_and(|status| RequestOutcome::of_status(status) == RequestOutcome::Failed) {
            failed += count;
        }
    }
    if let Some(own) = of_metrics {
        let probes = own.probe_lines.min(logged);
        logged -= probes;
        checks += probes;
        failed -= own.failed_probe_lines.min(failed);
    }

    let has_only_checks = logged == 0 && measured.requests.is_none();
    if has_only_checks || is_outnumbered((logged + checks) as f64, measured.requests.unwrap_or(0) as f64) {
        return measured;
    }
    if measured.has_failures_of_proxy {
        let of_proxy = (measured.requests.unwrap_or(0) as f64, measured.failed_requests.unwrap_or(0) as f64);
        let was_silent = of_metrics.is_some_and(|own| was_silent_in_failures(application, &own.requests, steps));
        match compare_with_proxy((logged as f64, failed as f64), of_proxy, was_silent) {
            ProxyVerdict::AddsNothing => {}
            ProxyVerdict::CountsInstead => return measured,
            ProxyVerdict::AddsFailures(count) => {
                logged += count as u64;
                failed += count as u64;
            }
        }
    }
    let are_timed = application.durations.count() >= MIN_TIMED_SHARE * logged as f64;
    let of_lines = if are_timed { application.durations.quantile(0.95) } else { None };
    let p95_seconds = of_lines.or(measured.p95_seconds);
    RequestFigures { requests: Some(logged), failed_requests: Some(failed), p95_seconds, ..RequestFigures::default() }
}

/// Whether a program has logged no request in most of the steps in which its proxy has mostly failed.
fn was_silent_in_failures(
    application: &ApplicationTally<'_>,
    of_proxy: &[MeasuredRequests],
    steps: CountSteps,
) -> bool {
    let failures = of_proxy.iter().filter(|one| RequestOutcome::of_status(one.status) == RequestOutcome::Failed);
    let failed = count_requests(failures, steps);
    let all = count_requests(of_proxy.iter(), steps);
    let down = Vec::from_iter((0..steps.count()).filter(|step| failed[*step] > 0 && 2 * failed[*step] >= all[*step]));

    let logged = Vec::from_iter(application.patterns.iter().filter(|(pattern, _)| pattern.request().is_some()));
    let silent =
        down.iter().filter(|step| logged.iter().all(|(_, tally)| sum_of(&tally.counts, **step..**step + 1) == 0));
    2 * silent.count() > down.len()
}

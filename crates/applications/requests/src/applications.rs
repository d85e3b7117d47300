//! The requests of applications, their latency, and the times at which they ran.

use crate::conventions::{REQUEST_CONVENTIONS, RequestConvention, RequestReporter};
use crate::hourly::find_untrusted_counters;
use crate::job_names::{JobNames, MAX_NAMES_WITH_SLASH};
use crate::reader::{HISTORY_SECONDS, MetricReader, list_requests};
use crate::routes;
use crate::sources::{SourceKey, UNTRUSTED_ADVICE};
use insights::{HABIT_SECONDS, MeasuredApplication, RequestFigures, SecondsInterval};
use line_reading::RequestOutcome;
use model::Labels;
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

const SPAN_CALLS: &str = "traces_spanmetrics_calls_total";
const TARGET_INFO: &str = "target_info";
/// In a longer range, listing the metrics of spans costs as much as reading them.
const MAX_LOOKUP_SECONDS: i64 = 1800;

/// By the name of the application.
pub type MeasuredApplications = BTreeMap<String, MeasuredApplication>;

/// Adds the figures of an interval. A counter that cannot be trusted at its end gives none.
pub fn measure_figures(
    context: &QueryContext,
    interval: SecondsInterval,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let reader = RequestReader::new(context, interval.end)?;
    let untrusted = find_untrusted_counters(&reader);
    for key in untrusted.iter().flatten() {
        all.entry(key.application.clone()).or_default().counter_problem = Some(UNTRUSTED_ADVICE);
    }

    for convention in reader.find_conventions(interval.start)? {
        for (name, found) in reader.read_figures(convention, interval.seconds())? {
            if untrusted.as_ref().is_ok_and(|keys| keys.contains(&SourceKey::new(&name, convention.source()))) {
                continue;
            }
            let known = &mut all.entry(name).or_default().figures;
            // Figures without failures give way, but not to those of a sample.
            if known.failed_requests.is_none() && found.requests >= known.requests.map(|count| count / 2) {
                *known = RequestFigures { p95_seconds: known.p95_seconds.or(found.p95_seconds), ..found };
            }
        }
    }
    // The tiles have their figures even if the counters could not be checked.
    untrusted.map(drop)
}

/// Adds the requests of each minute between two Unix seconds, for a day at most.
pub fn measure_requests(
    context: &QueryContext,
    since: i64,
    now: i64,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let reader = RequestReader::new(context, now)?.since(since);
    for convention in reader.find_conventions(now - reader.metrics.history_seconds)? {
        for (name, application) in reader.read_new_applications(convention, all)? {
            add_missing(all.entry(name).or_default(), application);
        }
    }
    Ok(())
}

/// Returns what a judgment needs of the time between two Unix seconds. Suspect routes come with their whole history.
pub fn measure_history(context: &QueryContext, since: i64, now: i64) -> Result<MeasuredApplications, QueryError> {
    let mut all = MeasuredApplications::new();
    let metrics = MetricReader::new(context, now).since(since);

    // Most tenants have few of these metrics, and each round would pay for a query of each.
    let names = REQUEST_CONVENTIONS.iter().map(|convention| convention.metric("count"));
    let names = names.chain([SPAN_CALLS, TARGET_INFO].map(str::to_owned));
    let is_recent = metrics.history_seconds <= MAX_LOOKUP_SECONDS;
    let existing = if is_recent { metrics.find_existing(names, since)? } else { BTreeSet::new() };
    let may_exist = |name: &str| !is_recent || existing.contains(name);

    let reader = if may_exist(SPAN_CALLS) {
        RequestReader::new(context, now)?.since(since)
    } else {
        RequestReader { metrics, jobs: JobNames { services_with_slash: Vec::new() } }
    };
    let conventions = if is_recent {
        REQUEST_CONVENTIONS.iter().filter(|convention| may_exist(&convention.metric("count"))).collect()
    } else {
        reader.find_conventions(now - reader.metrics.history_seconds)?
    };

    for convention in conventions {
        let mut found = reader.read_new_applications(convention, &mut all)?;
        if convention.reporter == RequestReporter::Application {
            reader.add_heartbeats(&convention.selector_with_checks("count"), &mut all)?;
        }
        if !found.is_empty() {
            reader.add_routes(convention, &mut found)?;
        }
        for (name, application) in found {
            add_missing(all.entry(name).or_default(), application);
        }
    }

    if may_exist(TARGET_INFO) {
        reader.add_heartbeats(TARGET_INFO, &mut all)?;
    }
    if since < now - HISTORY_SECONDS {
        reader.add_old_heartbeats(&mut all)?;
    }
    Ok(all)
}

fn is_failure(status: u16) -> bool {
    RequestOutcome::of_status(status) == RequestOutcome::Failed
}

/// Adds what a later convention says, unless an earlier one has said it.
fn add_missing(known: &mut MeasuredApplication, more: MeasuredApplication) {
    if !known.has_statuses() {
        known.requests = more.requests;
        known.has_only_tasks = more.has_only_tasks;
        known.is_of_spans = more.is_of_spans;
        known.failing_routes = more.failing_routes;
    }
    known.heartbeats.extend(more.heartbeats);
    for (route, durations) in more.durations {
        known.durations.entry(route).or_insert(durations);
    }
}

pub struct RequestReader<'c> {
    pub metrics: MetricReader<'c>,
    pub jobs: JobNames,
}

impl<'c> RequestReader<'c> {
    pub fn new(context: &'c QueryContext, now: i64) -> Result<RequestReader<'c>, QueryError> {
        let metrics = MetricReader::new(context, now);
        let services = metrics.read_instant(&format!(r#"count by (service) ({SPAN_CALLS}{{service=~".+/.+"}})"#))?;
        let names = services.iter().map(|(labels, _)| labels.value("service").to_owned());
        Ok(RequestReader {
            metrics,
            jobs: JobNames { services_with_slash: names.take(MAX_NAMES_WITH_SLASH).collect() },
        })
    }

    fn since(self, start: i64) -> RequestReader<'c> {
        RequestReader { metrics: self.metrics.since(start), ..self }
    }

    /// Returns those that may have samples since a Unix second. The metrics of spans are computed, and not looked up.
    fn find_conventions(&self, since: i64) -> Result<Vec<&'static RequestConvention>, QueryError> {
        let stored = REQUEST_CONVENTIONS.iter().filter(|convention| !convention.is_of_spans());
        let existing = self.metrics.find_existing(stored.map(|convention| convention.metric("count")), since)?;
        Ok(REQUEST_CONVENTIONS
            .iter()
            .filter(|one| one.is_of_spans() || existing.contains(&*one.metric("count")))
            .collect())
    }

    fn application_of<'a>(&self, labels: &Labels, all: &'a mut MeasuredApplications) -> &'a mut MeasuredApplication {
        all.entry(self.jobs.application(labels.value("job")).to_owned()).or_default()
    }

    fn read_figures(
        &self,
        convention: &RequestConvention,
        seconds: i64,
    ) -> Result<BTreeMap<String, RequestFigures>, QueryError> {
        let increase = |labels: &str, part: &str| {
            format!("sum by ({labels}) (increase({}[{seconds}s]))", convention.selector(part, ""))
        };

        // All requests, and the failed ones if any has a status.
        let mut counts: BTreeMap<String, (f64, Option<f64>)> = BTreeMap::new();
        for (labels, count) in self.metrics.read_counter_instant(&increase(&convention.request_labels(), "count"))? {
            let (all, failed) = counts.entry(convention.application(&labels, &self.jobs).to_owned()).or_default();
            *all += count;
            if let status @ 1.. = convention.status(&labels) {
                *failed.get_or_insert(0.0) += if is_failure(status) { count } else { 0.0 };
            }
        }

        let mut p95 = BTreeMap::new();
        if let Some(seconds_per_unit) = convention.seconds_per_unit.filter(|_| !counts.is_empty()) {
            let buckets = increase(&format!("{}, le", convention.application_label), "bucket");
            let buckets = convention.with_application_as_job(&buckets, &self.jobs);
            let found = self
                .metrics
                .read_counter_instant(&format!("histogram_quantile(0.95, sum by (job, le) ({buckets}))"))?;
            p95.extend(found.iter().map(|(labels, value)| (labels.value("job").to_owned(), value * seconds_per_unit)));
        }

        let figures = counts.into_iter().map(|(name, (all, failed))| {
            let figures = RequestFigures {
                requests: Some(all.round() as u64),
                failed_requests: failed.map(|count| count.round() as u64),
                p95_seconds: p95.get(&name).copied(),
                is_of_spans: convention.is_of_spans(),
            };
            (name, figures)
        });
        Ok(figures.collect())
    }

    /// Leaves out what proxies and spans say of applications that report their own requests, apart from tasks.
    fn read_new_applications(
        &self,
        convention: &RequestConvention,
        known: &mut MeasuredApplications,
    ) -> Result<MeasuredApplications, QueryError> {
        let mut found = self.read_requests(convention)?;
        if convention.reporter == RequestReporter::Application {
            return Ok(found);
        }
        for (name, application) in &mut found {
            known.entry(name.clone()).or_default().tasks.append(&mut application.tasks);
        }
        found.retain(|name, _| !known[name].has_statuses());

        // These counters have samples whether the application runs or not.
        for application in found.values_mut() {
            let served = application.requests.iter().filter(|minute| minute.count > 0.0);
            application.heartbeats.extend(served.map(|minute| minute.time));
        }
        Ok(found)
    }

    /// Returns the applications that follow the convention.
    fn read_requests(&self, convention: &RequestConvention) -> Result<MeasuredApplications, QueryError> {
        let selector = convention.selector("count", "");
        let mut found = MeasuredApplications::new();
        for series in self.metrics.read_counts(convention, &convention.request_labels(), &selector)? {
            let labels = series.labels();
            let status = convention.status(&labels);
            let application = found.entry(convention.application(&labels, &self.jobs).to_owned()).or_default();
            application.is_of_spans = convention.is_of_spans();
            let had_only_tasks = application.has_only_tasks || application.requests.is_empty();
            application.has_only_tasks = had_only_tasks && convention.is_task(&labels);
            if convention.is_task(&labels) {
                application.tasks.extend(list_requests(&series, status));
            }
            application.requests.extend(list_requests(&series, status));
        }
        Ok(found)
    }

    fn add_heartbeats(&self, metric: &str, all: &mut MeasuredApplications) -> Result<(), QueryError> {
        for series in self.metrics.read_minutes(&format!("max by (job) (timestamp({metric}))"))? {
            let times = series.points.iter().map(|(_, time)| *time as i64);
            self.application_of(&series.labels(), all).heartbeats.extend(times);
        }
        Ok(())
    }

    /// Keeps an application silent whose samples ended before the history.
    fn add_old_heartbeats(&self, all: &mut MeasuredApplications) -> Result<(), QueryError> {
        let earlier =
            SecondsInterval { start: self.metrics.now - HABIT_SECONDS, end: self.metrics.now - HISTORY_SECONDS };
        for series in self.metrics.read_range("max by (job) (timestamp(target_info))", earlier, 3600)? {
            let heartbeats = &mut self.application_of(&series.labels(), all).heartbeats;
            if heartbeats.is_empty() {
                heartbeats.extend(series.points.iter().map(|(_, time)| *time as i64));
            }
        }
        Ok(())
    }

    fn add_routes(&self, convention: &RequestConvention, found: &mut MeasuredApplications) -> Result<(), QueryError> {
        let metrics = &MetricReader::new(self.metrics.context, self.metrics.now);
        for (route, durations) in routes::read_slow_routes(metrics, convention)? {
            if let Some(application) = found.get_mut(convention.application(&route, &self.jobs)) {
                application.durations.entry(routes::route_name(convention, &route)).or_insert(durations);
            }
        }

        let mut requests = found.values().flat_map(|application| &application.requests);
        if convention.route_labels.is_empty() || !requests.any(|minute| is_failure(minute.status) && minute.count > 0.0)
        {
            return Ok(());
        }
        for (route, requests) in routes::read_failing_routes(metrics, convention)? {
            if let Some(application) = found.get_mut(convention.application(&route, &self.jobs)) {
                application.failing_routes.insert(routes::route_name(convention, &route), requests);
            }
        }
        Ok(())
    }
}

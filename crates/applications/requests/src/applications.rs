//! The requests of applications, their latency, and the times at which they ran.

mod counted;
mod percentiles;

use crate::conventions::{RequestConvention, RequestReporter, SPAN_SOURCE};
use crate::counter_metrics::{CounterMetric, find_request_counters, list_request_counters};
use crate::hourly::count_probe_lines;
use crate::increases::CounterForm;
use crate::job_names::{NAMESPACE_LABEL, qualify_name};
use crate::reader::{HISTORY_SECONDS, MetricReader};
use crate::request_reader::{MeasuredApplications, RequestReader, SPAN_CALLS};
use crate::routes;
use crate::sites::add_missed_failures;
use crate::sources::{SourceKey, UNTRUSTED_ADVICE, is_proxy_metric};
use counted::{CountDetail, CountedSources, choose_sources, count_sources, list_figures};
use insights::{HABIT_SECONDS, MeasuredApplication, SecondsInterval};
use line_reading::RequestOutcome;
use model::{Labels, Matcher, TimeRange};
use querier::{QueryContext, QueryError};
use std::collections::BTreeSet;

/// A counter is not trusted for this long after a fall that nothing explains.
const DISTRUST_SECONDS: i64 = 3600;
const TARGET_INFO: &str = "target_info";
/// In a longer range, listing the metrics of spans costs as much as reading them.
const MAX_LOOKUP_SECONDS: i64 = 1800;

/// Adds the figures of an interval. A counter that cannot be trusted at its end gives none.
pub fn measure_figures(
    context: &QueryContext,
    interval: SecondsInterval,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let reader = RequestReader::new(context, interval.end)?;
    let counters = find_request_counters(&reader, interval.start.min(interval.end - DISTRUST_SECONDS))?;
    let mut counted = count_sources(&reader, &counters, interval.start, CountDetail::Totals)?;
    let mut untrusted = find_untrusted(&counted);
    if interval.seconds() < DISTRUST_SECONDS || !untrusted.is_empty() {
        let since = interval.end - DISTRUST_SECONDS;
        untrusted = find_untrusted(&count_sources(&reader, &counters, since, CountDetail::Totals)?);
    }
    counted.retain(|key, _| !untrusted.contains(key));
    for source in counted.values_mut() {
        source.totals.is_untrusted = false;
    }
    for key in untrusted {
        all.entry(key.application).or_default().counter_problem = Some(UNTRUSTED_ADVICE);
    }

    for (name, figures) in list_figures(&counted) {
        all.entry(name.to_owned()).or_default().figures = figures;
    }
    percentiles::add_p95(&reader, &list_used_conventions(&counters, &counted), &counted, interval, all)
}

/// Adds the lines of probes that look like visits, in the streams that match.
pub fn measure_probe_lines(
    context: &QueryContext,
    matchers: &[Matcher],
    interval: SecondsInterval,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let times = TimeRange::new(interval.start * 1000, interval.end * 1000 - 1);
    for (name, lines) in count_probe_lines(context, matchers, times)? {
        let application = all.entry(name).or_default();
        application.probe_lines = (lines.succeeded + lines.failed + lines.other) as u64;
        application.failed_probe_lines = lines.failed as u64;
    }
    Ok(())
}

/// Adds the requests of each minute between two Unix seconds, for a day at most.
pub fn measure_requests(
    context: &QueryContext,
    since: i64,
    now: i64,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let reader = RequestReader::new(context, now)?.since(since);
    let counters = find_request_counters(&reader, now - reader.metrics.history_seconds)?;
    reader.add_requests(&counters, all).map(drop)
}

/// Returns what a judgment needs of the time between two Unix seconds. Suspect routes come with their whole history.
pub fn measure_history(context: &QueryContext, since: i64, now: i64) -> Result<MeasuredApplications, QueryError> {
    let mut all = MeasuredApplications::new();
    let metrics = MetricReader::new(context, now).since(since);

    // Most tenants have few of these metrics, and each round would pay for a query of each.
    let mut counters = list_request_counters();
    let names = counters.iter().map(|counter| counter.name.clone());
    let names = names.chain([SPAN_CALLS, TARGET_INFO].map(str::to_owned));
    let is_recent = metrics.history_seconds <= MAX_LOOKUP_SECONDS;
    let existing = if is_recent { metrics.find_existing(names, since)? } else { BTreeSet::new() };
    let may_exist = |name: &str| !is_recent || existing.contains(name);

    let reader = if may_exist(SPAN_CALLS) {
        RequestReader::new(context, now)?.since(since)
    } else {
        RequestReader::without_spans(context, now).since(since)
    };
    if is_recent {
        counters.retain(|counter| may_exist(&counter.name));
    } else {
        counters = find_request_counters(&reader, now - reader.metrics.history_seconds)?;
    }

    let counted = reader.add_requests(&counters, &mut all)?;
    let chosen = BTreeSet::from_iter(choose_sources(&counted).into_iter().map(|(key, _)| key));
    for counter in &counters {
        if counter.form == CounterForm::Floats && counter.convention.reporter == RequestReporter::Application {
            reader.add_heartbeats(&counter.convention.selector_with_checks("count"), &mut all)?;
        }
    }
    for convention in list_used_conventions(&counters, &counted) {
        reader.add_routes(convention, &chosen, &mut all)?;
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

/// Ouro computes the counters of spans itself.
fn find_untrusted(counted: &CountedSources) -> BTreeSet<SourceKey> {
    let untrusted = counted.iter().filter(|(key, source)| source.totals.is_untrusted && key.source != SPAN_SOURCE);
    untrusted.map(|(key, _)| key.clone()).collect()
}

/// Lists those that have requests, the preferred first. Routes and durations are not read from native histograms.
fn list_used_conventions(counters: &[CounterMetric], counted: &CountedSources) -> Vec<&'static RequestConvention> {
    let used = BTreeSet::from_iter(counted.keys().map(|key| key.source.as_str()));
    let classic = counters.iter().filter(|counter| counter.form == CounterForm::Floats);
    classic.map(|counter| counter.convention).filter(|convention| used.contains(convention.source())).collect()
}

impl RequestReader<'_> {
    fn application_of<'a>(&self, labels: &Labels, all: &'a mut MeasuredApplications) -> &'a mut MeasuredApplication {
        all.entry(self.jobs.application(labels.value("job")).to_owned()).or_default()
    }

    /// Gives each application the minutes of its chosen source, and its tasks. Returns all sources.
    fn add_requests(
        &self,
        counters: &[CounterMetric],
        all: &mut MeasuredApplications,
    ) -> Result<CountedSources, QueryError> {
        let MetricReader { now, history_seconds, .. } = self.metrics;
        let counted = count_sources(self, counters, (now - history_seconds) / 60 * 60, CountDetail::Minutes)?;
        for (key, source) in counted.iter().filter(|(key, _)| key.source == SPAN_SOURCE) {
            all.entry(key.application.clone()).or_default().tasks = source.list_requests(true, now);
        }

        for (key, source) in choose_sources(&counted) {
            let application = all.entry(key.application.clone()).or_default();
            application.requests = source.list_requests(false, now);
            let own = counted.range(SourceKey::new(&key.application, "")..);
            for (other, proxy) in own.take_while(|(other, _)| other.application == key.application) {
                if !key.is_in_front() && other.is_in_front() && proxy.totals.failures() > source.totals.failures() {
                    add_missed_failures(&mut application.requests, proxy.list_requests(false, now));
                }
            }
            application.is_of_spans = key.source == SPAN_SOURCE;
            application.has_only_tasks = source.has_only_tasks();
            application.whole.clone_from(&source.whole);
            application.has_namesake = source.has_namesake;
            // These counters have samples whether the application runs or not.
            if application.is_of_spans || is_proxy_metric(&key.source) {
                let served = application.requests.iter().filter(|minute| minute.count > 0.0);
                application.heartbeats.extend(served.map(|minute| minute.time));
            }
        }
        Ok(counted)
    }

    fn add_heartbeats(&self, metric: &str, all: &mut MeasuredApplications) -> Result<(), QueryError> {
        for series in self.metrics.read_minutes(&format!("max by (job, {NAMESPACE_LABEL}) (timestamp({metric}))"))? {
            let labels = series.labels();
            let times = series.points.iter().map(|(_, time)| *time as i64);
            self.application_of(&labels, all).heartbeats.extend(times.clone());

            let job = labels.value("job");
            if let Some(namespace) = self.jobs.namespace(job).or(labels.get(NAMESPACE_LABEL)) {
                let whole = self.jobs.application(job);
                let part = all.entry(qualify_name(namespace, whole)).or_default();
                part.whole = Some(whole.to_owned());
                part.heartbeats.extend(times);
            }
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

    /// Failing routes come only from the `chosen` source, and so do the slow ones of proxies and spans.
    fn add_routes(
        &self,
        convention: &RequestConvention,
        chosen: &BTreeSet<&SourceKey>,
        all: &mut MeasuredApplications,
    ) -> Result<(), QueryError> {
        let chosen = chosen.iter().filter(|key| key.source == convention.source());
        let chosen = BTreeSet::from_iter(chosen.map(|key| key.application.as_str()));
        let is_own = convention.reporter == RequestReporter::Application;
        if chosen.is_empty() && !is_own {
            return Ok(());
        }

        let metrics = &MetricReader::new(self.metrics.context, self.metrics.now);
        for (route, durations) in routes::read_slow_routes(metrics, convention)? {
            let name = convention.application(&route, &self.jobs);
            if let Some(application) = all.get_mut(name).filter(|_| is_own || chosen.contains(name)) {
                application.durations.entry(routes::route_name(convention, &route)).or_insert(durations);
            }
        }

        let mut requests = chosen.iter().flat_map(|name| &all[*name].requests);
        if convention.route_labels.is_empty() || !requests.any(|minute| is_failure(minute.status) && minute.count > 0.0)
        {
            return Ok(());
        }
        for (route, requests) in routes::read_failing_routes(metrics, convention)? {
            let name = convention.application(&route, &self.jobs);
            if let Some(application) = all.get_mut(name).filter(|_| chosen.contains(name)) {
                application.failing_routes.insert(routes::route_name(convention, &route), requests);
            }
        }
        Ok(())
    }
}

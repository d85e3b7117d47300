//! What the metrics of HTTP servers, or else spans, say about applications: their requests, their latency, and that
//! they run.

mod histograms;
mod job_names;

use crate::api::prometheus::query_options;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use eval::value::{QueryValue, SampleValue, SeriesPoints};
use histograms::{DURATION_HISTOGRAMS, HttpHistogram};
use insights::{DurationSample, HABIT_SECONDS, MeasuredApplication, MeasuredRequests, RequestFigures, SecondsInterval};
use job_names::{JobNames, MAX_NAMES_WITH_SLASH};
use model::{Labels, Matcher};
use std::collections::BTreeMap;

/// By the name of the application.
pub type MeasuredApplications = BTreeMap<String, MeasuredApplication>;

/// It includes the same time yesterday.
const HISTORY_SECONDS: i64 = 26 * 3600;
/// It has two samples if they are a minute apart.
const WINDOW_SECONDS: i64 = 150;
/// Counters of spans have a sample at each multiple of this.
const SPAN_SAMPLE_SECONDS: i64 = 15;
/// Buckets are read only for this many routes, whose mean duration has risen most, and as many young ones.
const MAX_SLOW_ROUTES: usize = 8;
/// The mean of a route with a shorter history may be mostly that of its slowdown.
const YOUNG_ROUTE_SECONDS: i64 = 3 * 3600;

/// Adds the figures of an interval.
pub fn measure_figures(
    context: &QueryContext,
    interval: SecondsInterval,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let metrics = HttpMetricReader::new(context, interval.end)?;
    for histogram in &DURATION_HISTOGRAMS {
        let by_job = |query: String| {
            let values = metrics.read_instant(&query)?.into_iter();
            let values = values.map(|(labels, value)| (labels.value("job").to_owned(), value));
            Ok::<BTreeMap<String, f64>, QueryError>(values.collect())
        };
        let increase = |labels: &str, selector: String| {
            let by_job =
                format!("sum by ({}{labels}) (increase({selector}[{}s]))", histogram.job_label(), interval.seconds());
            format!("sum by (job{labels}) ({})", histogram.with_application_as_job(&by_job, &metrics.jobs))
        };
        let requests = by_job(increase("", histogram.selector("count", "")))?;
        if requests.is_empty() {
            continue;
        }
        let failed = by_job(increase("", histogram.selector("count", &histogram.failed_matcher())))?;
        let p95 = by_job(format!("histogram_quantile(0.95, {})", increase(", le", histogram.selector("bucket", ""))))?;
        for (job, count) in requests {
            let figures = &mut all.entry(job.clone()).or_default().figures;
            if figures.requests.is_none() {
                *figures = RequestFigures {
                    requests: Some(count.round() as u64),
                    failed_requests: Some(failed.get(&job).map_or(0, |count| count.round() as u64)),
                    p95_seconds: p95.get(&job).map(|p95| p95 * histogram.seconds_per_unit),
                    is_of_spans: histogram.is_of_spans,
                };
            }
        }
    }
    Ok(())
}

/// Adds the history up to the Unix second `now`.
pub fn measure_history(context: &QueryContext, now: i64, all: &mut MeasuredApplications) -> Result<(), QueryError> {
    let metrics = HttpMetricReader::new(context, now)?;
    for histogram in &DURATION_HISTOGRAMS {
        let mut found = metrics.read_requests(histogram)?;
        if histogram.is_of_spans {
            for (name, application) in &mut found {
                all.entry(name.clone()).or_default().tasks = std::mem::take(&mut application.tasks);
            }
            found.retain(|name, _| all.get(name).is_none_or(|known| known.requests.is_empty()));
            // These counters have samples whether the application runs or not.
            for application in found.values_mut() {
                let served = application.requests.iter().filter(|minute| minute.count > 0.0);
                application.heartbeats.extend(served.map(|minute| minute.time));
            }
        } else if !found.is_empty() {
            metrics.add_heartbeats(&histogram.selector("count", ""), all)?;
        }
        if !found.is_empty() {
            metrics.add_slow_routes(histogram, &mut found)?;
        }
        found.into_iter().for_each(|(name, application)| add_missing(all.entry(name).or_default(), application));
    }
    metrics.add_heartbeats("target_info", all)?;
    metrics.add_old_heartbeats(all)
}

/// Adds what a later histogram says, unless an earlier one has said it.
fn add_missing(known: &mut MeasuredApplication, more: MeasuredApplication) {
    if known.requests.is_empty() {
        known.requests = more.requests;
        known.has_only_tasks = more.has_only_tasks;
    }
    known.heartbeats.extend(more.heartbeats);
    for (route, durations) in more.durations {
        known.durations.entry(route).or_insert(durations);
    }
}

struct HttpMetricReader<'c> {
    context: &'c QueryContext,
    now: i64,
    jobs: JobNames,
}

impl<'c> HttpMetricReader<'c> {
    fn new(context: &'c QueryContext, now: i64) -> Result<HttpMetricReader<'c>, QueryError> {
        let mut reader = HttpMetricReader { context, now, jobs: JobNames { services_with_slash: Vec::new() } };
        let services =
            reader.read_instant(r#"count by (service) (traces_spanmetrics_calls_total{service=~".+/.+"})"#)?;
        let names = services.iter().map(|(labels, _)| labels.value("service").to_owned());
        reader.jobs.services_with_slash = names.take(MAX_NAMES_WITH_SLASH).collect();
        Ok(reader)
    }

    fn application_of<'a>(&self, labels: &Labels, all: &'a mut MeasuredApplications) -> &'a mut MeasuredApplication {
        all.entry(self.jobs.application(labels.value("job")).to_owned()).or_default()
    }

    /// Returns the applications that have the histogram.
    fn read_requests(&self, histogram: &HttpHistogram) -> Result<MeasuredApplications, QueryError> {
        let job_label = histogram.job_label();
        let selector = histogram.selector("count", &format!("{job_label}!=\"\""));
        let mut found = MeasuredApplications::new();
        for series in self.read_counts(histogram, &histogram.request_labels(), &selector)? {
            let labels = series.labels();
            let status = histogram.status(&labels);
            let minutes = series.points.iter().map(|(ms, count)| MeasuredRequests {
                time: ms / 1000,
                status,
                count: *count as f32,
            });
            let application = found.entry(histogram.application(&labels, &self.jobs).to_owned()).or_default();
            let had_only_tasks = application.has_only_tasks || application.requests.is_empty();
            application.has_only_tasks = had_only_tasks && histogram.is_task(&labels);
            if histogram.is_task(&labels) {
                application.tasks.extend(minutes.clone());
            }
            application.requests.extend(minutes);
        }
        Ok(found)
    }

    fn add_heartbeats(&self, metric: &str, all: &mut MeasuredApplications) -> Result<(), QueryError> {
        for series in self.read_minutes(&format!("max by (job) (timestamp({metric}))"))? {
            let times = series.points.iter().map(|(_, time)| *time as i64);
            self.application_of(&series.labels(), all).heartbeats.extend(times);
        }
        Ok(())
    }

    /// Keeps an application silent whose samples ended before the history.
    fn add_old_heartbeats(&self, all: &mut MeasuredApplications) -> Result<(), QueryError> {
        let earlier = SecondsInterval { start: self.now - HABIT_SECONDS, end: self.now - HISTORY_SECONDS };
        for series in self.read_range("max by (job) (timestamp(target_info))", earlier, 3600)? {
            let heartbeats = &mut self.application_of(&series.labels(), all).heartbeats;
            if heartbeats.is_empty() {
                heartbeats.extend(series.points.iter().map(|(_, time)| *time as i64));
            }
        }
        Ok(())
    }

    fn add_slow_routes(&self, histogram: &HttpHistogram, found: &mut MeasuredApplications) -> Result<(), QueryError> {
        let successful = histogram.successful_matcher();
        let route_labels = histogram.route_labels();
        let labels = [&[histogram.job_label()], route_labels].concat();
        for (route, _) in self.read_instant(&risen_routes_query(histogram, &labels.join(", ")))? {
            let Some(application) = found.get_mut(histogram.application(&route, &self.jobs)) else { continue };
            let matchers = labels.iter().map(|name| Matcher::equal(*name, route.value(name)).to_string());
            let matchers = matchers.chain([successful.clone()]).collect::<Vec<_>>().join(", ");
            let buckets = self.read_counts(histogram, "le", &histogram.selector("bucket", &matchers))?;
            let name = route_labels.iter().find_map(|name| route.get(name)).unwrap_or_default().to_owned();
            application.durations.entry(name).or_insert_with(|| split_buckets(&buckets, histogram));
        }
        Ok(())
    }

    /// Returns the increase of counters in each minute, summed by `labels`. The comparisons drop NaN.
    fn read_counts(
        &self,
        histogram: &HttpHistogram,
        labels: &str,
        selector: &str,
    ) -> Result<Vec<SeriesPoints>, QueryError> {
        let estimated = format!("60 * rate({selector}[{WINDOW_SECONDS}s])");
        if !histogram.is_of_spans {
            return self.read_minutes(&format!("sum by ({labels}) ({estimated}) >= 0"));
        }
        // The increase of computed series is exact. A collector may push these series with fewer samples.
        let query = format!("sum by ({labels}) (increase({selector}[60001ms]) or {estimated}) >= 0");
        let end = self.now - self.now.rem_euclid(SPAN_SAMPLE_SECONDS);
        self.read_range(&query, SecondsInterval { start: end - HISTORY_SECONDS, end }, 60)
    }

    fn read_minutes(&self, query: &str) -> Result<Vec<SeriesPoints>, QueryError> {
        self.read_range(query, SecondsInterval { start: self.now - HISTORY_SECONDS, end: self.now }, 60)
    }

    fn read_range(
        &self,
        query: &str,
        range: SecondsInterval,
        step_seconds: i64,
    ) -> Result<Vec<SeriesPoints>, QueryError> {
        let options = query_options(self.context, query, None);
        let [start_ms, end_ms, step_ms] = [range.start, range.end, step_seconds].map(|seconds| seconds * 1000);
        match promql::range(&self.context.metrics, &parse(query)?, start_ms, end_ms, step_ms, &options)?.value {
            QueryValue::Matrix(series) => Ok(series),
            _ => Ok(Vec::new()),
        }
    }

    /// Returns the finite values.
    fn read_instant(&self, query: &str) -> Result<Vec<(Labels, f64)>, QueryError> {
        let options = query_options(self.context, query, None);
        let answer = promql::evaluate_instant(&self.context.metrics, &parse(query)?, self.now * 1000, &options)?;
        let QueryValue::Vector(samples) = answer.value else { return Ok(Vec::new()) };
        let finite = samples.into_iter().filter_map(|sample| match sample.value {
            SampleValue::Float(value) if value.is_finite() => Some((sample.labels, value)),
            _ => None,
        });
        Ok(finite.collect())
    }
}

fn parse(query: &str) -> Result<promql::PromqlExpr, QueryError> {
    promql::parse(query).map_err(|error| QueryError::bad_input(error.to_string()))
}

/// Selects the routes that may have slowed down. Young ones are also compared with their fastest minutes.
fn risen_routes_query(histogram: &HttpHistogram, labels: &str) -> String {
    let sum = |part: &str, range: &str| {
        format!("sum by ({labels}) (increase({}{range}))", histogram.selector(part, &histogram.successful_matcher()))
    };
    let mean = |range: &str| format!("({} / {})", sum("sum", range), sum("count", range));
    let recent = format!("({} > {})", mean("[15m]"), 0.05 / histogram.seconds_per_unit);
    let daily = mean("[1d]");
    let moving = mean(&format!("[{WINDOW_SECONDS}s]"));
    let fastest = format!("min_over_time(({moving} > 0)[{YOUNG_ROUTE_SECONDS}s:1m])");
    let old_requests = sum("count", &format!("[1d] offset {YOUNG_ROUTE_SECONDS}s"));
    let risen = format!("{recent} / {daily} > 1.2");
    let young = format!("{recent} / {fastest} > 2 unless {old_requests} > 0");
    format!("topk({MAX_SLOW_ROUTES}, {risen}) or topk({MAX_SLOW_ROUTES}, {young})")
}

/// Turns the cumulative counts of a histogram into those between its bounds, dated to the middle of their window.
fn split_buckets(buckets: &[SeriesPoints], histogram: &HttpHistogram) -> Vec<DurationSample> {
    let seconds_per_unit = histogram.seconds_per_unit;
    let window_seconds = if histogram.is_of_spans { 60 } else { WINDOW_SECONDS };
    let bound_of =
        |series: &SeriesPoints| Some((series.labels().get("le")?.parse::<f64>().ok()? * seconds_per_unit) as f32);
    let mut buckets: Vec<_> = buckets.iter().filter_map(|series| Some((bound_of(series)?, &series.points))).collect();
    buckets.sort_by(|a, b| a.0.total_cmp(&b.0));
    // The bound and the count of the bucket below, by time.
    let mut below: BTreeMap<i64, (f32, f64)> = BTreeMap::new();
    let mut samples = Vec::new();
    for (high_seconds, points) in buckets {
        for &(time_ms, cumulative) in points {
            let (low_seconds, faster) = below.insert(time_ms, (high_seconds, cumulative)).unwrap_or_default();
            if cumulative - faster > 1e-6 {
                let count = (cumulative - faster) as f32;
                let time = time_ms / 1000 - window_seconds / 2;
                samples.push(DurationSample { time, low_seconds, high_seconds, count });
            }
        }
    }
    samples
}

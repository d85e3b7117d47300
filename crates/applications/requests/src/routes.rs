//! Reads the history of the few routes that may be failing or slow.

use crate::conventions::RequestConvention;
use crate::reader::{MetricReader, WINDOW_SECONDS, list_requests, match_labels};
use eval::value::SeriesPoints;
use insights::{DurationSample, MeasuredRequests};
use model::Labels;
use querier::QueryError;
use std::collections::BTreeMap;

/// Buckets are read only for this many routes, whose mean duration has risen most, and as many young ones.
const MAX_SLOW_ROUTES: usize = 8;
/// The mean of a route with a shorter history may be mostly that of its slowdown.
const YOUNG_ROUTE_SECONDS: i64 = 3 * 3600;
const MAX_FAILING_ROUTES: usize = 16;
/// Fewer buckets are too wide to show a slowdown. By default, Traefik has five and Spring Boot none.
const MIN_BUCKETS: usize = 6;
/// The mean of a minute then stands for a bucket with this factor on either side.
const MEAN_SPREAD: f32 = 1.25;

/// The labels of an application and one of its routes, with the route's history.
type RouteHistories<T> = Result<Vec<(Labels, Vec<T>)>, QueryError>;

pub fn route_name(convention: &RequestConvention, route: &Labels) -> String {
    convention.route_labels.iter().find_map(|name| route.get(name)).unwrap_or_default().to_owned()
}

fn grouping_labels(convention: &RequestConvention) -> Vec<&'static str> {
    [&[convention.application_label], convention.route_labels].concat()
}

pub fn read_failing_routes(
    metrics: &MetricReader<'_>,
    convention: &RequestConvention,
) -> RouteHistories<MeasuredRequests> {
    let labels = grouping_labels(convention);
    let count = |matchers: &str| {
        format!("sum by ({}) (increase({}[10m]))", labels.join(", "), convention.selector("count", matchers))
    };
    let all = count("");
    let others = count(&convention.without_statuses("5"));
    let suspects = metrics
        .read_counter_instant(&format!("topk({MAX_FAILING_ROUTES}, {all} > 0 unless {others} > 0.7 * {all})"))?;

    let read = |(route, _): (Labels, f64)| {
        let selector = convention.selector("count", &match_labels(&labels, &route));
        let by_status = metrics.read_counts(convention, &convention.request_labels(), &selector)?;
        let requests = by_status.iter().flat_map(|series| list_requests(series, convention.status(&series.labels())));
        Ok((route, requests.collect()))
    };
    suspects.into_iter().filter(|(route, _)| !route_name(convention, route).is_empty()).map(read).collect()
}

pub fn read_slow_routes(metrics: &MetricReader<'_>, convention: &RequestConvention) -> RouteHistories<DurationSample> {
    let Some(seconds_per_unit) = convention.seconds_per_unit else { return Ok(Vec::new()) };
    let labels = grouping_labels(convention);
    let suspects = metrics.read_instant(&risen_routes_query(convention, &labels.join(", "), seconds_per_unit))?;

    let read = |(route, _): (Labels, f64)| {
        let matchers = format!("{}, {}", match_labels(&labels, &route), convention.without_statuses("45"));
        let buckets = metrics.read_counts(convention, "le", &convention.selector("bucket", &matchers))?;
        if buckets.len() >= MIN_BUCKETS {
            return Ok((route, split_buckets(&buckets, convention, seconds_per_unit)));
        }
        Ok((route, read_means(metrics, |part| convention.selector(part, &matchers), seconds_per_unit)?))
    };
    suspects.into_iter().map(read).collect()
}

fn read_means(
    metrics: &MetricReader<'_>,
    selector: impl Fn(&str) -> String,
    seconds_per_unit: f64,
) -> Result<Vec<DurationSample>, QueryError> {
    // A longer window would spread one very slow request over several minutes.
    let read = |selector: String| {
        metrics.read_counter_minutes(&format!(
            "60 * sum(rate({selector}[1m]) or irate({selector}[{WINDOW_SECONDS}s])) > 0"
        ))
    };
    let counts: BTreeMap<i64, f64> = read(selector("count"))?.into_iter().flat_map(|series| series.points).collect();
    let sums = read(selector("sum"))?.into_iter().flat_map(|series| series.points);

    let samples = sums.filter_map(|(time_ms, sum)| {
        let count = *counts.get(&time_ms)? as f32;
        let mean = (sum * seconds_per_unit) as f32 / count;
        let time = time_ms / 1000 - 30;
        Some(DurationSample { time, low_seconds: mean / MEAN_SPREAD, high_seconds: mean * MEAN_SPREAD, count })
    });
    Ok(samples.filter(|sample| sample.high_seconds.is_finite()).collect())
}

/// Selects the routes that may have slowed down. Young ones are also compared with their fastest minutes.
fn risen_routes_query(convention: &RequestConvention, labels: &str, seconds_per_unit: f64) -> String {
    let sum = |part: &str, range: &str| {
        format!(
            "sum by ({labels}) (increase({}{range}))",
            convention.selector(part, &convention.without_statuses("45"))
        )
    };
    let mean = |range: &str| format!("({} / {})", sum("sum", range), sum("count", range));
    let recent = format!("({} > {})", mean("[15m]"), 0.05 / seconds_per_unit);
    let daily = mean("[1d]");
    let moving = mean(&format!("[{WINDOW_SECONDS}s]"));
    let fastest = format!("min_over_time(({moving} > 0)[{YOUNG_ROUTE_SECONDS}s:1m])");
    let old_requests = sum("count", &format!("[1d] offset {YOUNG_ROUTE_SECONDS}s"));
    let risen = format!("{recent} / {daily} > 1.2");
    let young = format!("{recent} / {fastest} > 2 unless {old_requests} > 0");
    format!("topk({MAX_SLOW_ROUTES}, {risen}) or topk({MAX_SLOW_ROUTES}, {young})")
}

/// Turns the cumulative counts of a histogram into those between its bounds, dated to the middle of their window.
fn split_buckets(
    buckets: &[SeriesPoints],
    convention: &RequestConvention,
    seconds_per_unit: f64,
) -> Vec<DurationSample> {
    let window_seconds = if convention.is_of_spans() { 60 } else { WINDOW_SECONDS };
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

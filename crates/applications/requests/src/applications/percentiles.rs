//! The p95 of applications. Ouro knows the durations of spans, but of a sender's histogram only its buckets.

use super::counted::CountedSources;
use crate::conventions::RequestConvention;
use crate::request_reader::{MeasuredApplications, RequestReader};
use eval::duration_histogram::DurationHistogram;
use insights::SecondsInterval;
use model::{Matcher, TimeRange};
use querier::{QueryError, parse_selector};
use std::collections::BTreeMap;

const P95: f64 = 0.95;
/// Two sources tell of the same requests if their numbers differ by this share at most. They count at other times.
const MAX_COUNT_DIFFERENCE: f64 = 0.1;

/// Gives a p95 to the applications that have requests. `conventions` are those of `counted`, the preferred first.
pub fn add_p95(
    reader: &RequestReader<'_>,
    conventions: &[&RequestConvention],
    counted: &CountedSources,
    interval: SecondsInterval,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    let of_spans = match conventions.iter().find(|convention| convention.is_of_spans()) {
        Some(convention) => read_span_durations(reader, convention, interval)?,
        None => BTreeMap::new(),
    };
    for (name, durations) in &of_spans {
        // Fewer spans may be a sample of the slow requests, and more may include tasks.
        let requests = all.get(name).and_then(|own| own.figures.requests);
        if requests.is_some_and(|requests| is_about(durations.count(), requests as f64)) {
            offer_p95(all, name, durations.quantile(P95));
        }
    }

    for convention in conventions {
        let mut needs_buckets = false;
        for (key, source) in counted.iter().filter(|(key, _)| key.source == convention.source()) {
            // A collector can push the metrics of spans, which then replace the computed ones.
            if convention.is_of_spans()
                && let Some(durations) = of_spans.get(&key.application)
                && is_about(durations.count(), source.totals.requests)
            {
                offer_p95(all, &key.application, durations.quantile(P95));
            }
            let lacks_p95 = all.get(&key.application).is_some_and(|own| own.figures.p95_seconds.is_none());
            needs_buckets |= lacks_p95 && source.totals.requests > 0.0;
        }

        if needs_buckets {
            for (name, seconds) in interpolate_p95(reader, convention, interval)? {
                offer_p95(all, &name, Some(seconds));
            }
        }
    }
    Ok(())
}

/// The first one stays.
fn offer_p95(all: &mut MeasuredApplications, name: &str, seconds: Option<f64>) {
    if let Some(application) = all.get_mut(name).filter(|own| own.figures.requests.is_some()) {
        application.figures.p95_seconds = application.figures.p95_seconds.or(seconds);
    }
}

fn is_about(count: f64, other: f64) -> bool {
    (count - other).abs() <= (MAX_COUNT_DIFFERENCE * other).max(0.5)
}

fn read_span_durations(
    reader: &RequestReader<'_>,
    convention: &RequestConvention,
    interval: SecondsInterval,
) -> Result<BTreeMap<String, DurationHistogram>, QueryError> {
    let mut counter = parse_selector(&convention.selector_of_visitors())?;
    counter.push(Matcher::equal("__name__", convention.metric("count")));
    let range = TimeRange::new(interval.start * 1000 + 1, interval.end * 1000);
    reader.metrics.context.measure_span_durations(&counter, range)
}

/// Returns seconds by application.
fn interpolate_p95(
    reader: &RequestReader<'_>,
    convention: &RequestConvention,
    interval: SecondsInterval,
) -> Result<Vec<(String, f64)>, QueryError> {
    let Some(seconds_per_unit) = convention.seconds_per_unit else { return Ok(Vec::new()) };
    let label = convention.application_label;
    let selector = convention.selector("bucket", "");
    let buckets = format!("sum by ({label}, le) (increase({selector}[{}s]))", interval.seconds());
    let buckets = convention.with_application_as_job(&buckets, &reader.jobs);
    let query = format!("histogram_quantile({P95}, sum by (job, le) ({buckets}))");
    let found = reader.metrics.read_counter_instant(&query)?;
    Ok(found.iter().map(|(labels, value)| (labels.value("job").to_owned(), value * seconds_per_unit)).collect())
}

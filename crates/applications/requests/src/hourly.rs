//! What metrics, spans and stored verdicts say about each hour of each application. The crate `counts` keeps it.

use crate::applications::RequestReader;
use crate::conventions::{REQUEST_CONVENTIONS, RequestConvention};
use crate::downtime::MinuteVerdicts;
use crate::increases::{CounterForm, read_increases};
use insights::SecondsInterval;
use model::{TimeRange, quoted};
use querier::{Querier, QueryContext, QueryError, QueryOptions, parse_selector};
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

pub(super) const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
/// A counter that returns after a longer gap is seen as for the first time.
pub const COUNTER_LOOKBACK_MS: i64 = 24 * HOUR_MS;

/// By application, and by the end of the hour in Unix milliseconds.
pub type MeasuredHours = BTreeMap<String, BTreeMap<i64, MeasuredHour>>;
type CountedHours = BTreeMap<String, BTreeMap<i64, HourlyRequests>>;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct MeasuredHour {
    /// `None` if no counter has a sample.
    pub requests: Option<HourlyRequests>,
    pub delivered_bytes: Option<f64>,
    /// The time with a verdict that rests on data, or on its unusual absence.
    pub judged_seconds: f64,
    /// The part of it that was failing or silent, and had no request.
    pub down_seconds: f64,
    pub series: f64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct HourlyRequests {
    pub count: f64,
    /// `None` if the counters have no status.
    pub failed: Option<f64>,
    /// The part of `count` that may belong to an earlier hour, where the sample before it lies.
    pub carried: f64,
    pub is_of_spans: bool,
}

struct CounterMetric {
    convention: &'static RequestConvention,
    name: String,
    form: CounterForm,
}

/// Returns the time of the hourly sample that has a moment.
pub fn end_of_hour(time_ms: i64) -> i64 {
    (time_ms.saturating_sub(1).div_euclid(HOUR_MS) + 1).saturating_mul(HOUR_MS)
}

/// Measures the hours whose ends are in a range of Unix milliseconds, without their series. Also returns warnings
/// about rows that are lost.
pub async fn measure_hours(
    querier: &Querier,
    admitted: &TenantAccess<ReadAccess>,
    ends: TimeRange,
) -> Result<(MeasuredHours, Vec<String>), QueryError> {
    let work = move |context: &QueryContext| measure(context, TimeRange::new(ends.min - HOUR_MS + 1, ends.max));
    let options = QueryOptions { needs_heads: true, ..QueryOptions::default() };
    querier.run_query(vec![admitted.clone()], options, work).await
}

/// Measures only the series of these hours. It reads all stored series, except the metrics of counts.
pub async fn count_hourly_series(
    querier: &Querier,
    admitted: &TenantAccess<ReadAccess>,
    ends: TimeRange,
    count_metrics: &BTreeSet<&String>,
) -> Result<MeasuredHours, QueryError> {
    let mut excluded = vec!["ouro_application_.+".to_owned()];
    excluded.extend(count_metrics.iter().map(|name| regex::escape(name)));
    let selector = format!(r#"{{__name__=~".+", __name__!~{}}}"#, quoted(&excluded.join("|")));

    let work = move |context: &QueryContext| count_series(context, &selector, ends);
    let options = QueryOptions { needs_heads: true, ..QueryOptions::default() };
    Ok(querier.run_query(vec![admitted.clone()], options, work).await?.0)
}

fn count_series(context: &QueryContext, selector: &str, ends: TimeRange) -> Result<MeasuredHours, QueryError> {
    let query = format!("count by (service_name, job) (last_over_time({selector}[1h]))");
    let reader = RequestReader::new(context, ends.max / 1000)?;
    let range = SecondsInterval { start: ends.min / 1000, end: ends.max / 1000 };

    // These counts divide the tenant's usage, which has no series that are computed from spans.
    let stored = context.stored_series();
    let mut hours = MeasuredHours::new();
    for series in reader.metrics.read_range_from(&stored, &query, range, HOUR_MS / 1000)? {
        let labels = series.labels();
        let name = labels.get("service_name").unwrap_or(reader.jobs.application(labels.value("job")));
        context.hold(name.len() + 2 * series.points.len() * size_of::<MeasuredHour>())?;
        let own = hours.entry(name.to_owned()).or_default();
        for (end_ms, count) in series.points {
            own.entry(end_ms).or_default().series += count;
        }
    }
    Ok(hours)
}

fn measure(context: &QueryContext, range: TimeRange) -> Result<MeasuredHours, QueryError> {
    let reader = RequestReader::new(context, range.max.min(model::clock::unix_millis()) / 1000 + 1)?;
    let mut verdicts = MinuteVerdicts::read(context, range)?;

    let mut hours = MeasuredHours::new();
    for counter in reader.find_request_counters(range.min / 1000)? {
        for (name, counted) in reader.sum_by_hour(&counter, range, Some(&mut verdicts))? {
            let own = hours.entry(name).or_default();
            for (end_ms, found) in counted {
                let known = &mut own.entry(end_ms).or_default().requests;
                if known.is_none_or(|known| known.gives_way_to(&found)) {
                    *known = Some(found);
                }
            }
        }

        let Some(size_metric) = counter.convention.size_metric else { continue };
        let sizes = CounterMetric { name: size_metric.to_owned(), form: CounterForm::Floats, ..counter };
        for (name, counted) in reader.sum_by_hour(&sizes, range, None)? {
            let own = hours.entry(name).or_default();
            for (end_ms, found) in counted {
                own.entry(end_ms).or_default().delivered_bytes.get_or_insert(found.count);
            }
        }
    }

    verdicts.add_logged_requests(context)?;
    verdicts.add_to_hours(&mut hours);
    Ok(hours)
}

impl HourlyRequests {
    /// As on Home, figures without failures give way, but not to those of a sample.
    fn gives_way_to(&self, later: &HourlyRequests) -> bool {
        self.failed.is_none() && later.failed.is_some() && later.count >= self.count / 2.0
    }
}

impl RequestReader<'_> {
    /// Returns those that may have samples since a Unix second, the preferred first. A histogram can be scraped in both
    /// forms, so these are alternatives too.
    fn find_request_counters(&self, since: i64) -> Result<Vec<CounterMetric>, QueryError> {
        let mut counters = Vec::new();
        for convention in &REQUEST_CONVENTIONS {
            counters.push(CounterMetric { convention, name: convention.metric("count"), form: CounterForm::Floats });
        }
        // Home does not read these, and should show the same source where it has one.
        for convention in &REQUEST_CONVENTIONS {
            if let Some(name) = convention.native_metric() {
                counters.push(CounterMetric { convention, name: name.to_owned(), form: CounterForm::Histograms });
            }
        }

        // Spans come last, because they may be sampled. Their metrics are computed, and not looked up.
        let (of_spans, mut stored): (Vec<_>, Vec<_>) =
            counters.into_iter().partition(|counter| counter.convention.is_of_spans());
        let existing = self.metrics.find_existing(stored.iter().map(|counter| counter.name.clone()), since)?;
        stored.retain(|counter| existing.contains(counter.name.as_str()));
        stored.extend(of_spans);
        Ok(stored)
    }

    fn sum_by_hour(
        &self,
        counter: &CounterMetric,
        range: TimeRange,
        mut verdicts: Option<&mut MinuteVerdicts>,
    ) -> Result<CountedHours, QueryError> {
        let context = self.metrics.context;
        let convention = counter.convention;
        let matchers = parse_selector(&convention.selector_of_metric(&counter.name))?;
        let is_of_spans = convention.is_of_spans();
        let lookback_ms = if is_of_spans { HOUR_MS } else { COUNTER_LOOKBACK_MS };

        let mut hours = CountedHours::new();
        read_increases(context, &matchers, counter.form, range, lookback_ms, |labels, increases| {
            let name = convention.application(labels, &self.jobs);
            let status = convention.status(labels);
            let own = hours.entry(name.to_owned()).or_default();
            let known_hours = own.len();

            // The computed counters of spans have samples in idle hours, depending on the range that is read.
            for increase in increases.iter().filter(|increase| !is_of_spans || increase.amount > 0.0) {
                let end_ms = end_of_hour(increase.time_ms);
                let hour = own.entry(end_ms).or_insert(HourlyRequests { is_of_spans, ..HourlyRequests::default() });
                hour.count += increase.amount;
                if increase.since_ms < end_ms - HOUR_MS {
                    hour.carried += increase.amount;
                }
                if status == 0 {
                    continue;
                }

                *hour.failed.get_or_insert(0.0) += if status >= 500 { increase.amount } else { 0.0 };
                if increase.amount > 0.0
                    && let Some(verdicts) = &mut verdicts
                {
                    verdicts.add_requests(name, increase.since_ms, increase.time_ms);
                }
            }
            context.hold(3 * (own.len() - known_hours) * size_of::<MeasuredHour>())
        })?;
        Ok(hours)
    }
}

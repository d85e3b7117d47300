//! Adds up the increases of counters for tiles and records, which need statuses and tasks beside the outcomes.
//!
//! An application has the requests of all its namespaces, as it has their lines. Each namespace is also counted alone,
//! under a name such as `shop/web`, so that its trouble cannot hide in that sum.

use crate::accounts::{choose_account, choose_requests};
use crate::conventions::SPAN_SOURCE;
use crate::counter_metrics::{CountedSeries, CounterMetric};
use crate::intervals::{MAX_SAMPLE_GAP_MS, MINUTE_MS, list_sampled_minutes};
use crate::job_names::qualify_name;
use crate::namespaces::list_colliding;
use crate::request_reader::RequestReader;
use crate::sources::{SourceHour, SourceKey};
use insights::{MeasuredRequests, RequestFigures};
use line_reading::RequestOutcome;
use model::TimeRange;
use querier::QueryError;
use std::collections::BTreeMap;

/// Records are saved as JSON, which has no infinity.
const MAX_MINUTE_REQUESTS: f32 = 1e12;

pub type CountedSources = BTreeMap<SourceKey, CountedSource>;

#[derive(Default)]
pub struct CountedSource {
    pub totals: SourceHour,
    /// By status and by whether they are tasks: the requests of each minute since the first, if it has a sample.
    minutes: BTreeMap<(u16, bool), Vec<Option<f32>>>,
    first_minute: i64,
    /// If it has one namespace of an application: the name of that.
    pub whole: Option<String>,
    /// Whether the same source has samples of another namespace at the same time.
    pub has_namesake: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub enum CountDetail {
    Totals,
    Minutes,
}

/// Counts the samples after the Unix second `since`, up to the reader's time.
pub fn count_sources(
    reader: &RequestReader<'_>,
    counters: &[CounterMetric],
    since: i64,
    detail: CountDetail,
) -> Result<CountedSources, QueryError> {
    let range = TimeRange::new(since * 1000 + 1, reader.metrics.now * 1000);
    let mut all = CountedSources::new();
    for counter in counters {
        let mut own = CountedSources::new();
        let mut sampled: BTreeMap<SourceKey, BTreeMap<String, TimeRange>> = BTreeMap::new();
        counter.visit_series(reader, range, MAX_SAMPLE_GAP_MS, |series| {
            if series.increases.is_empty() {
                return Ok(());
            }
            let mut added_bytes = own.entry(series.key.clone()).or_default().add(&series, range, detail);
            if !series.namespace.is_empty() {
                let part = own.entry(name_part(&series.key, &series.namespace)).or_default();
                part.whole.get_or_insert_with(|| series.key.application.clone());
                added_bytes += part.add(&series, range, detail);
            }

            let times = sampled.entry(series.key).or_default().entry(series.namespace).or_insert(TimeRange::EMPTY);
            for increase in &series.increases {
                times.include(increase.time_ms);
            }
            reader.metrics.context.hold(added_bytes)
        })?;

        for (key, namespaces) in &sampled {
            for namespace in list_colliding(namespaces) {
                own.entry(name_part(key, namespace)).and_modify(|part| part.has_namesake = true);
            }
        }

        // A target can be scraped in two forms, so the first one stays.
        for (key, source) in own {
            all.entry(key).or_insert(source);
        }
    }
    Ok(all)
}

fn name_part(key: &SourceKey, namespace: &str) -> SourceKey {
    SourceKey::new(&qualify_name(namespace, &key.application), &key.source)
}

/// Returns the requests of each application, as figures choose them.
pub fn list_figures(all: &CountedSources) -> Vec<(&str, RequestFigures)> {
    let mut figures = Vec::new();
    let sources = Vec::from_iter(all.iter().map(|(key, source)| (key, source.totals)));
    for own in sources.chunk_by(|(one, _), (other, _)| one.application == other.application) {
        let Some(chosen) = choose_requests(own.iter().copied(), |key| (key.rank(), key)) else { continue };
        let (_, key) = chosen.id;
        let mut totals = chosen.totals;
        if let Some(missed) = chosen.missed {
            totals.add_missed(&SourceHour::default(), missed.count);
        }
        let own_figures = RequestFigures {
            requests: Some(totals.requests.round() as u64),
            failed_requests: totals.failed.map(|count| count.round() as u64),
            p95_seconds: None,
            is_of_spans: key.source == SPAN_SOURCE,
            has_failures_of_proxy: key.is_in_front() || chosen.missed.is_some(),
        };
        figures.push((key.application.as_str(), own_figures));
    }
    figures
}

/// Returns the preferred source of each application. Its routes count even while a proxy sees more failures.
pub fn choose_sources(all: &CountedSources) -> Vec<(&SourceKey, &CountedSource)> {
    let mut sources = Vec::from_iter(all);
    sources.sort_by_cached_key(|(key, _)| (&key.application, key.rank()));
    let by_application = sources.chunk_by(|(one, _), (other, _)| one.application == other.application);
    by_application.filter_map(|own| choose_account(own.iter().map(|source| (*source, &source.1.totals)))).collect()
}

impl CountedSource {
    /// Returns the bytes by which it has grown.
    fn add(&mut self, series: &CountedSeries, range: TimeRange, detail: CountDetail) -> usize {
        self.add_totals(series);
        if detail == CountDetail::Minutes { self.add_minutes(series, range) } else { 0 }
    }

    fn add_totals(&mut self, series: &CountedSeries) {
        let amount: f64 = series.increases.iter().map(|increase| increase.amount).sum();
        self.totals.requests += amount;
        self.totals.is_untrusted |= series.increases.iter().any(|increase| increase.is_doubtful);
        if let Some(outcome) = series.outcome() {
            *self.totals.failed.get_or_insert(0.0) += if outcome == RequestOutcome::Failed { amount } else { 0.0 };
        }
    }

    /// Returns the bytes by which it has grown.
    fn add_minutes(&mut self, series: &CountedSeries, range: TimeRange) -> usize {
        self.first_minute = (range.min - 1).div_euclid(MINUTE_MS);
        let count = ((range.max - 1).div_euclid(MINUTE_MS) - self.first_minute + 1) as usize;
        let minutes = self.minutes.entry((series.status, series.is_task)).or_default();
        let added_bytes = (count - minutes.len()) * size_of::<MeasuredRequests>();
        minutes.resize(count, None);

        // After a longer gap, the time of the requests is unknown.
        for increase in series.increases.iter().filter(|one| one.time_ms - one.since_ms <= MAX_SAMPLE_GAP_MS) {
            let sampled = list_sampled_minutes(increase.since_ms, increase.time_ms);
            let share = increase.amount as f32 / sampled.clone().count() as f32;
            for minute in sampled.filter(|minute| *minute >= self.first_minute) {
                *minutes[(minute - self.first_minute) as usize].get_or_insert(0.0) += share;
            }
        }
        added_bytes
    }

    pub fn has_only_tasks(&self) -> bool {
        self.minutes.keys().all(|(_, is_task)| *is_task)
    }

    /// Each is dated to the last second of its minute, or to the Unix second `now`.
    pub fn list_requests(&self, only_tasks: bool, now: i64) -> Vec<MeasuredRequests> {
        let mut all = Vec::new();
        for (&(status, _), minutes) in self.minutes.iter().filter(|((_, is_task), _)| *is_task || !only_tasks) {
            for (minute, count) in (self.first_minute..).zip(minutes) {
                if let Some(count) = count {
                    let time = now.min(minute * 60 + 59);
                    all.push(MeasuredRequests { time, status, count: count.min(MAX_MINUTE_REQUESTS) });
                }
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::increases::CounterIncrease;

    #[test]
    fn the_minutes_add_up_to_the_totals() {
        let increase = |since: i64, time: i64, amount| CounterIncrease {
            since_ms: since * 1000,
            time_ms: time * 1000,
            amount,
            is_doubtful: false,
        };
        let increases = vec![increase(600, 615, 2.0), increase(615, 660, 3.0), increase(660, 770, 8.0)];
        let namespace = String::new();
        let series = CountedSeries { key: SourceKey::default(), namespace, status: 503, is_task: false, increases };
        let mut source = CountedSource::default();
        source.add_totals(&series);
        source.add_minutes(&series, TimeRange::new(600_001, 775_000));

        let minutes = Vec::from_iter(source.list_requests(false, 775).iter().map(|one| (one.time, one.count)));
        assert_eq!(minutes, [(659, 5.0), (719, 4.0), (775, 4.0)]);
        assert_eq!((source.totals.requests, source.totals.failed), (13.0, Some(13.0)));
        assert!(source.list_requests(true, 775).is_empty());
    }
}

//! The one reader of request counters, which includes those of spans. Figures, pages and tiles all use it.

use crate::applications::RequestReader;
use crate::conventions::{REQUEST_CONVENTIONS, RequestConvention, RequestReporter};
use crate::hourly::HOUR_MS;
use crate::increases::{CounterForm, CounterIncrease, read_increases};
use crate::probe_requests::{ProbeBytes, ProbeRequests, ToldProbes};
use crate::sources::SourceKey;
use crate::traefik;
use line_reading::RequestOutcome;
use model::{Labels, Matcher, MemoryReservation, TimeRange};
use querier::{QueryError, parse_selector};
use std::collections::BTreeMap;

pub struct CounterMetric {
    pub convention: &'static RequestConvention,
    pub name: String,
    pub form: CounterForm,
}

/// Some increases of one series.
#[derive(Clone, Default)]
pub struct CountedSeries {
    pub key: SourceKey,
    /// See [`RequestConvention::namespace`].
    pub namespace: String,
    /// 0 if it is unknown.
    pub status: u16,
    pub is_task: bool,
    pub increases: Vec<CounterIncrease>,
}

/// Lists all that Ouro knows, the preferred first.
pub fn list_request_counters() -> Vec<CounterMetric> {
    let mut counters = Vec::new();
    for convention in &REQUEST_CONVENTIONS {
        counters.push(CounterMetric { convention, name: convention.metric("count"), form: CounterForm::Floats });
        if let Some(name) = convention.native_metric() {
            counters.push(CounterMetric { convention, name: name.to_owned(), form: CounterForm::Histograms });
        }
    }
    counters
}

/// Returns those that may have samples since a Unix second.
pub fn find_request_counters(reader: &RequestReader<'_>, since: i64) -> Result<Vec<CounterMetric>, QueryError> {
    let mut counters = list_request_counters();
    // The metrics of spans are computed, and not looked up.
    let stored = counters.iter().filter(|counter| !counter.convention.is_of_spans());
    let existing = reader.metrics.find_existing(stored.map(|counter| counter.name.clone()), since)?;
    counters.retain(|counter| counter.convention.is_of_spans() || existing.contains(counter.name.as_str()));
    Ok(counters)
}

impl CounterMetric {
    /// Passes on the requests of visitors at the samples within `range`. A series can come twice. Returns what the
    /// counter of sizes has of the probes that are left out.
    pub fn visit_series(
        &self,
        reader: &RequestReader<'_>,
        range: TimeRange,
        lookback_ms: i64,
        mut visit: impl FnMut(CountedSeries) -> Result<(), QueryError>,
    ) -> Result<ProbeBytes, QueryError> {
        // Spans tell their probes themselves, and a counter of sizes does not show whether it has them.
        let memory = MemoryReservation::new(&reader.metrics.context.memory);
        let mut probes = ProbeRequests::default();
        if !self.convention.is_of_spans() && self.convention.size_metric != Some(self.name.as_str()) {
            probes = ProbeRequests::read(reader, range, &memory)?;
        }
        let mut visit_visitors = |mut series: CountedSeries| {
            probes.take_from(&mut series);
            visit(series)
        };

        let mut told: BTreeMap<String, ToldProbes> = BTreeMap::new();
        if self.convention.is_of_traefik() {
            traefik::visit_requests(self, reader, range, lookback_ms, visit_visitors)?;
        } else {
            let note_checks = |labels: &Labels| {
                let own = ToldProbes::of_checks(labels);
                let known = told.entry(self.convention.application(labels, &reader.jobs).to_owned()).or_insert(own);
                *known = own.max(*known);
            };
            self.read_with_checks(reader, range, lookback_ms, note_checks, |_, series| visit_visitors(series))?;
        }
        let probe_bytes = probes.sum_bytes(&told);
        for series in probes.give_back(&told) {
            visit(series)?;
        }
        Ok(probe_bytes)
    }

    /// Like [`Self::visit_series`], but takes the counter as it is, and also passes on its labels.
    pub fn read_series(
        &self,
        reader: &RequestReader<'_>,
        range: TimeRange,
        lookback_ms: i64,
        visit: impl FnMut(&Labels, CountedSeries) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        self.read_with_checks(reader, range, lookback_ms, |_| {}, visit)
    }

    /// Also passes on the labels of each series that has only health checks.
    fn read_with_checks(
        &self,
        reader: &RequestReader<'_>,
        range: TimeRange,
        lookback_ms: i64,
        mut note_checks: impl FnMut(&Labels),
        mut visit: impl FnMut(&Labels, CountedSeries) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let convention = self.convention;
        // The series of checks are read too. They show that the series of a target's first visitor is new.
        let mut matchers = parse_selector(&convention.selector_of_metric(&self.name))?;
        // A proxy is one target, so the series of its other sites show that too.
        if convention.reporter == RequestReporter::Application {
            matchers.extend(reader.wanted_jobs.clone());
        }
        let visitors = parse_selector(&convention.selector_of_visitors())?;
        let is_of_spans = convention.is_of_spans();
        let lookback_ms = if is_of_spans { lookback_ms.min(HOUR_MS) } else { lookback_ms };

        read_increases(reader.metrics.context, &matchers, self.form, range, lookback_ms, |labels, increases| {
            let has_visitors = Matcher::all_match(&visitors, labels);
            if !has_visitors {
                note_checks(labels);
            }
            let increases = if has_visitors {
                // The computed counters of spans have samples in idle hours, depending on the range that is read.
                Vec::from_iter(increases.iter().copied().filter(|increase| !is_of_spans || increase.amount > 0.0))
            } else if convention.refines_another() {
                // An hour without any increase would be taken from the other metric, with its checks.
                Vec::from_iter(increases.iter().map(|increase| CounterIncrease { amount: 0.0, ..*increase }))
            } else {
                return Ok(());
            };

            let key = SourceKey::new(convention.application(labels, &reader.jobs), convention.source());
            let status = convention.status(labels);
            let namespace = convention.namespace(labels, &reader.jobs).to_owned();
            visit(labels, CountedSeries { key, namespace, status, is_task: convention.is_task(labels), increases })
        })
    }
}

impl CountedSeries {
    pub fn outcome(&self) -> Option<RequestOutcome> {
        if self.status == 0 { None } else { Some(RequestOutcome::of_status(self.status)) }
    }
}

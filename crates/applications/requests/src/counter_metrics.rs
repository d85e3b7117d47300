//! The one reader of request counters, which includes those of spans. Figures, pages and tiles all use it.

use crate::conventions::{REQUEST_CONVENTIONS, RequestConvention, RequestReporter};
use crate::increases::{CounterForm, CounterIncrease, read_increases};
use crate::intervals::HOUR_MS;
use crate::request_reader::RequestReader;
use crate::sources::SourceKey;
use line_reading::RequestOutcome;
use model::{Labels, Matcher, TimeRange};
use querier::{QueryError, parse_selector};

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
    pub fn read_with_checks(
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

//! Finds and stores the answers of past periods in the result cache.

use super::{ClosedSource, RangeQuery, StepRange, values_between};
use crate::result_cache::{CachedPeriod, PeriodKey, QueryKey, ResultCache, SourceObjects};
use eval::value::{QueryAnswer, QueryValue, SeriesPoints};
use model::Matcher;
use std::sync::Arc;

/// The steps of a query within a period, and what their samples come from.
pub struct ClosedPeriod {
    pub steps: StepRange,
    key: PeriodKey,
    objects: SourceObjects,
}

/// The result cache as one query sees it.
pub struct PeriodCache<'q> {
    query: &'q RangeQuery<'q>,
    key: Arc<QueryKey>,
    selectors: Vec<&'q [Matcher]>,
    results: &'q ResultCache,
    past: &'q dyn ClosedSource,
}

impl<'q> PeriodCache<'q> {
    pub fn new(query: &'q RangeQuery<'q>, results: &'q ResultCache, past: &'q dyn ClosedSource) -> PeriodCache<'q> {
        PeriodCache { query, key: Arc::new(query.cache_key()), selectors: query.expr.selectors(), results, past }
    }

    /// Whether several periods of the query have produced annotations together.
    pub fn is_annotated(&self) -> bool {
        self.results.is_annotated(&self.key)
    }

    /// Returns `None` if the samples of the steps can still change. `start` is that of their period.
    pub fn close_period(&self, start: i64, steps: StepRange) -> Option<ClosedPeriod> {
        let objects = self.source_objects(steps)?;
        Some(ClosedPeriod { steps, key: PeriodKey { query: self.key.clone(), start }, objects })
    }

    fn source_objects(&self, (first, last): StepRange) -> Option<SourceObjects> {
        self.past.source_objects(&self.selectors, self.query.sample_range(first, last)?)
    }

    pub fn get(&self, period: &ClosedPeriod) -> Option<Arc<CachedPeriod>> {
        self.results.get(&period.key, |cached: &CachedPeriod| self.can_answer(cached, period.steps))
    }

    fn can_answer(&self, cached: &CachedPeriod, steps @ (first, last): StepRange) -> bool {
        let is_same = (cached.first, cached.last) == steps && cached.query_text == self.query.query_text;
        cached.first <= first
            && last <= cached.last
            // An annotation may belong to a step that is not in this query, and refers to a position in the query's text.
            && (is_same || cached.warnings.is_empty())
            && self.source_objects((cached.first, cached.last)).is_some_and(|objects| objects == cached.objects)
    }

    /// Caches the answers of some periods. An annotation cannot be assigned to one of several, so in that case
    /// nothing is cached, and the next query evaluates each period separately.
    pub fn insert(&self, periods: Vec<ClosedPeriod>, answer: &QueryAnswer) {
        let QueryValue::Matrix(all) = &answer.value else { return };
        if periods.len() > 1 && !answer.annotations.is_empty() {
            return self.results.mark_annotated(&self.key);
        }
        // A shard may have failed during the evaluation, or a delete request may have come.
        if periods.iter().any(|period| self.source_objects(period.steps).is_none()) {
            return;
        }
        for ClosedPeriod { steps: (first, last), key, objects } in periods {
            let cut = |series: &SeriesPoints| SeriesPoints {
                labels: series.labels.clone(),
                points: values_between(&series.points, first, last).to_vec(),
                histograms: values_between(&series.histograms, first, last).to_vec(),
            };
            let is_there = |series: &SeriesPoints| !series.points.is_empty() || !series.histograms.is_empty();
            let series = all.iter().map(cut).filter(is_there).collect();
            let warnings = answer.annotations.clone();
            let query_text = self.query.query_text.to_owned();
            self.results.insert(key, Arc::new(CachedPeriod { first, last, objects, series, warnings, query_text }));
        }
    }
}

impl RangeQuery<'_> {
    fn cache_key(&self) -> QueryKey {
        QueryKey {
            tenants: self.tenants.clone(),
            text: self.expr.to_string(),
            step: self.step,
            phase: self.start.rem_euclid(self.step),
            lookback: self.options.lookback.as_millis() as i64,
            experimental: self.options.experimental,
            delayed_name_removal: self.options.delayed_name_removal,
        }
    }
}

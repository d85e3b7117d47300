//! Evaluates a range query day by day and reuses days from the [`ResultCache`].
//!
//! A step depends only on the samples that [`promql::sample_range`] names. If all samples of a day are in objects, and these
//! are the same as when the day was cached, the answer is the same. Days are cut between steps, so steps keep their
//! times.

use crate::error::QueryError;
use crate::result_cache::{CachedDay, DayKey, QueryKey, ResultCache, SourceObjects};
use eval::EvalError;
use eval::source::SeriesSource;
use eval::value::{QueryAnnotations, QueryAnswer, QueryValue, SeriesPoints};
use model::{Labels, TimeRange};
use promql::{PromqlExpr, PromqlOptions, sample_range};
use std::collections::BTreeMap;
use std::sync::Arc;

const DAY_MS: i64 = 86_400_000;
/// With fewer steps per day, reading days separately costs more than it saves.
const MIN_STEPS_PER_DAY: i64 = 4;

/// Rows of which a part is closed.
pub trait ClosedSource: SeriesSource {
    /// Returns the names of the objects with all rows of a range and of the delete requests that hide some, or `None`
    /// if the range is not closed. Equal names mean equal rows.
    fn source_objects(&self, range: TimeRange) -> Option<SourceObjects>;
}

/// A range query. Times are Unix milliseconds.
pub struct RangeQuery<'q> {
    pub expr: &'q PromqlExpr,
    /// The query as the client wrote it.
    pub query_text: &'q str,
    pub tenants: String,
    pub start: i64,
    pub end: i64,
    pub step: i64,
    pub options: &'q PromqlOptions,
    pub now: i64,
}

/// An answer, and how many of its steps came from the cache.
#[derive(Debug)]
pub struct RangeAnswer {
    pub answer: QueryAnswer,
    pub cached_steps: u64,
}

impl RangeQuery<'_> {
    /// Evaluates the whole range without the cache.
    pub fn evaluate_uncached(&self, rows: &dyn SeriesSource) -> Result<RangeAnswer, QueryError> {
        let answer = promql::range(rows, self.expr, self.start, self.end, self.step, self.options)?;
        Ok(RangeAnswer { answer, cached_steps: 0 })
    }

    /// Uses cached days and closed ranges as far as possible. `close` returns the closed part of a range.
    pub fn evaluate_by_day<P: ClosedSource>(
        &self,
        rows: &dyn SeriesSource,
        results: &ResultCache,
        close: impl FnOnce(TimeRange) -> Result<Option<P>, QueryError>,
    ) -> Result<RangeAnswer, QueryError> {
        let days: Vec<(i64, i64)> = self.split_days().collect();
        let over = |(_, last): &&(i64, i64)| (last.div_euclid(DAY_MS) + 1) * DAY_MS <= self.now;
        let past = match days.iter().rfind(over) {
            Some((_, last)) if self.is_cacheable() => {
                self.sample_range(self.first_step_of_day(), *last).map_or(Ok(None), close)?
            }
            _ => None,
        };
        let Some(past) = past else { return self.evaluate_uncached(rows) };
        let query = Arc::new(self.cache_key());
        let separate_days = results.is_annotated(&query);
        let objects = |(first, last)| self.sample_range(first, last).and_then(|range| past.source_objects(range));
        let mut groups: Vec<DayGroup> = Vec::new();
        for day @ (first, last) in days {
            let Some(made_of) = objects(day) else {
                match groups.last_mut() {
                    Some(DayGroup::Uncached((_, end))) => *end = last,
                    _ => groups.push(DayGroup::Uncached(day)),
                }
                continue;
            };
            let key = DayKey { query: query.clone(), day: first.div_euclid(DAY_MS) };
            let holds = |part: &CachedDay| {
                let is_same = (part.first, part.last) == day && part.query_text == self.query_text;
                part.first <= first
                    && last <= part.last
                    // An annotation may belong to a step that is not in this query, and refers to a position in the
                    // query's text.
                    && (is_same || part.warnings.is_empty())
                    && objects((part.first, part.last)).is_some_and(|objects| objects == part.objects)
            };
            match (results.get(&key, holds), groups.last_mut()) {
                (Some(part), _) => groups.push(DayGroup::Cached(day, part)),
                (None, Some(DayGroup::Cacheable(days))) if !separate_days => days.push((day, key, made_of)),
                (None, _) => groups.push(DayGroup::Cacheable(vec![(day, key, made_of)])),
            }
        }
        let mut made = AnswerBuilder::new(self.options.max_memory);
        for group in groups {
            match group {
                DayGroup::Uncached(steps) => made.add_answer(self.evaluate(rows, steps, made.remaining_bytes())?)?,
                DayGroup::Cached(day @ (first, last), part) => {
                    made.cached_steps += ((last - first) / self.step + 1) as u64;
                    made.add_cached_day(&part, day)?;
                }
                DayGroup::Cacheable(days) => {
                    let (Some(((first, _), ..)), Some(((_, last), ..))) = (days.first(), days.last()) else { continue };
                    let answer = self.evaluate(&past, (*first, *last), made.remaining_bytes())?;
                    self.cache_days(results, days, &answer);
                    made.add_answer(answer)?;
                }
            }
        }
        Ok(made.finish())
    }

    /// Caches the answers of some days. An annotation cannot be assigned to one of several days, so in that case
    /// nothing is cached, and the next query evaluates each day separately.
    fn cache_days(&self, results: &ResultCache, days: Vec<(StepRange, DayKey, SourceObjects)>, answer: &QueryAnswer) {
        let QueryValue::Matrix(all) = &answer.value else { return };
        if let [(_, key, _), _, ..] = &days[..]
            && !answer.annotations.is_empty()
        {
            return results.mark_annotated(&key.query);
        }
        for ((first, last), key, objects) in days {
            let cut = |series: &SeriesPoints| SeriesPoints {
                labels: series.labels.clone(),
                points: values_between(&series.points, first, last).to_vec(),
                histograms: values_between(&series.histograms, first, last).to_vec(),
            };
            let is_there = |series: &SeriesPoints| !series.points.is_empty() || !series.histograms.is_empty();
            let series = all.iter().map(cut).filter(is_there).collect();
            let warnings = answer.annotations.clone();
            let query_text = self.query_text.to_owned();
            results.insert(key, Arc::new(CachedDay { first, last, objects, series, warnings, query_text }));
        }
    }

    /// Returns the first and last step of each day.
    fn split_days(&self) -> impl Iterator<Item = (i64, i64)> {
        let start = self.start;
        let end = self.end;
        let step = self.step;
        let mut next = Some(start).filter(|start| *start <= end);
        std::iter::from_fn(move || {
            let first = next?;
            let over = (first.div_euclid(DAY_MS) + 1).saturating_mul(DAY_MS).saturating_sub(1).min(end);
            let last = first + (over - first) / step * step;
            next = last.checked_add(step).filter(|time| *time <= end);
            Some((first, last))
        })
    }

    /// Returns the first step on the first day if the query had started with that day.
    fn first_step_of_day(&self) -> i64 {
        self.start - self.start.rem_euclid(DAY_MS) / self.step * self.step
    }

    /// Whether evaluating days separately is cheap: a day has several steps, and each looks at no more than a day of
    /// samples.
    fn is_cacheable(&self) -> bool {
        let around = self.sample_range(self.start, self.start).map(|range| range.max.saturating_sub(range.min));
        self.step <= DAY_MS / MIN_STEPS_PER_DAY && around.is_some_and(|around| around <= DAY_MS)
    }

    fn sample_range(&self, first: i64, last: i64) -> Option<TimeRange> {
        sample_range(self.expr, first, last, self.step, self.options)
    }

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

    fn evaluate(
        &self,
        rows: &dyn SeriesSource,
        (first, last): (i64, i64),
        max_memory: usize,
    ) -> Result<QueryAnswer, QueryError> {
        let options = PromqlOptions { max_memory, ..self.options.clone() };
        let limit = self.options.max_memory;
        promql::range(rows, self.expr, first, last, self.step, &options).map_err(|error| match error {
            EvalError::Memory { .. } => EvalError::Memory { limit }.into(),
            other => other.into(),
        })
    }
}

/// The first and the last step.
type StepRange = (i64, i64);

/// Consecutive days that are answered in the same way.
enum DayGroup {
    /// Days that may get new rows, or cannot be cached for another reason.
    Uncached(StepRange),
    /// Days to evaluate and cache. They are evaluated together, because their rows may be in the same objects, unless
    /// the query has annotations, which must be assigned to days.
    Cacheable(Vec<(StepRange, DayKey, SourceObjects)>),
    Cached(StepRange, Arc<CachedDay>),
}

/// Returns the values between two steps, inclusive.
fn values_between<T>(all: &[(i64, T)], first: i64, last: i64) -> &[(i64, T)] {
    &all[all.partition_point(|(time, _)| *time < first)..all.partition_point(|(time, _)| *time <= last)]
}

/// Collects an answer in the order of its steps.
struct AnswerBuilder {
    series: BTreeMap<Labels, SeriesPoints>,
    warnings: QueryAnnotations,
    cached_steps: u64,
    size_bytes: usize,
    limit_bytes: usize,
}

impl AnswerBuilder {
    fn new(limit_bytes: usize) -> AnswerBuilder {
        AnswerBuilder {
            series: BTreeMap::new(),
            warnings: QueryAnnotations::default(),
            cached_steps: 0,
            size_bytes: 0,
            limit_bytes,
        }
    }

    /// Returns how many bytes the remaining steps may take.
    fn remaining_bytes(&self) -> usize {
        self.limit_bytes.saturating_sub(self.size_bytes)
    }

    fn add_answer(&mut self, QueryAnswer { value, annotations }: QueryAnswer) -> Result<(), QueryError> {
        self.add_annotations(&annotations);
        let QueryValue::Matrix(series) = value else { return Ok(()) };
        series.into_iter().try_for_each(|series| {
            let labels = series.labels();
            self.extend_series(labels, series.points.into_iter(), series.histograms.into_iter())
        })
    }

    /// Adds the requested steps of a cached day.
    fn add_cached_day(&mut self, part: &CachedDay, (first, last): (i64, i64)) -> Result<(), QueryError> {
        self.add_annotations(&part.warnings);
        part.series.iter().try_for_each(|series| {
            let points = values_between(&series.points, first, last).iter().copied();
            self.extend_series(series.labels(), points, values_between(&series.histograms, first, last).iter().cloned())
        })
    }

    fn extend_series(
        &mut self,
        labels: Labels,
        points: impl Iterator<Item = (i64, f64)>,
        histograms: impl Iterator<Item = (i64, Arc<model::Histogram>)>,
    ) -> Result<(), QueryError> {
        let more = SeriesPoints { labels: None, points: points.collect(), histograms: histograms.collect() };
        if more.points.is_empty() && more.histograms.is_empty() {
            return Ok(());
        }
        self.size_bytes += more.size() + labels.packed().len();
        let whole = self.series.entry(labels).or_default();
        whole.points.extend(more.points);
        whole.histograms.extend(more.histograms);
        match self.size_bytes > self.limit_bytes {
            true => Err(EvalError::Memory { limit: self.limit_bytes }.into()),
            false => Ok(()),
        }
    }

    fn add_annotations(&mut self, more: &QueryAnnotations) {
        more.warnings.iter().for_each(|text| self.warnings.add_warning(text.clone()));
        more.infos.iter().for_each(|text| self.warnings.add_info(text.clone()));
    }

    fn finish(self) -> RangeAnswer {
        let named = |(labels, series)| SeriesPoints { labels: Some(labels), ..series };
        let series = self.series.into_iter().map(named).collect();
        RangeAnswer {
            answer: QueryAnswer { value: QueryValue::Matrix(series), annotations: self.warnings },
            cached_steps: self.cached_steps,
        }
    }
}

#[cfg(test)]
mod tests;

//! Evaluates a range query in periods of whole days, and reuses past ones from the [`ResultCache`].
//!
//! A step depends only on the samples that [`promql::sample_range()`] names. If all samples of a period are in objects,
//! and these are the same as when the period was cached, the answer is the same. Periods are cut between steps, so
//! steps keep their times.

use crate::error::QueryError;
use crate::result_cache::{CachedPeriod, PeriodKey, QueryKey, ResultCache, SourceObjects};
use eval::source::SeriesSource;
use eval::value::{QueryAnnotations, QueryAnswer, QueryValue, SeriesPoints};
use model::{Labels, Matcher, QueryMemory, TimeRange};
use promql::{PromqlExpr, PromqlOptions, sample_range};
use std::collections::BTreeMap;
use std::sync::Arc;

const DAY_MS: i64 = 86_400_000;
/// Up to this step, a period can be one day.
const MAX_DAILY_STEP_MS: i64 = DAY_MS / 4;
/// With longer steps, a period has at least this many, because each entry of the cache repeats the labels.
const MIN_STEPS_PER_LONG_PERIOD: i64 = 16;
const MAX_PERIOD_MS: i64 = 512 * DAY_MS;

/// Moves both ends of a range of more than a day back to multiples of the step, for `querier.align_steps`.
pub fn align_range(start: i64, end: i64, step: i64) -> (i64, i64) {
    let floor = |time: i64| time.saturating_sub(time.rem_euclid(step));
    if end.saturating_sub(start) > DAY_MS.max(step) { (floor(start), floor(end)) } else { (start, end) }
}

/// Rows of which a part is closed.
pub trait ClosedSource: SeriesSource {
    /// Returns the names of the objects with all selected rows of a range and of the delete requests that hide some,
    /// or `None` if the range is not closed. Equal names mean equal rows.
    fn source_objects(&self, selectors: &[&[Matcher]], range: TimeRange) -> Option<SourceObjects>;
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

    /// Uses cached periods and closed ranges as far as possible. `close` returns the closed part of a range.
    pub fn evaluate_by_period<P: ClosedSource>(
        &self,
        rows: &dyn SeriesSource,
        results: &ResultCache,
        close: impl FnOnce(TimeRange) -> Result<Option<P>, QueryError>,
    ) -> Result<RangeAnswer, QueryError> {
        let Some(period_ms) = self.period_ms() else { return self.evaluate_uncached(rows) };
        let period_start = |time: i64| time.saturating_sub(time.rem_euclid(period_ms));
        let today = self.now - self.now.rem_euclid(DAY_MS);
        let periods: Vec<StepRange> = self.split_periods(period_ms, today).collect();

        // The first period may be cached with earlier steps, whose objects are compared too.
        let earliest_step = self.start - (self.start - period_start(self.start)) / self.step * self.step;
        let last_past = periods.iter().rfind(|(_, last)| *last < today);
        let past = last_past.and_then(|(_, last)| self.sample_range(earliest_step, *last)).map_or(Ok(None), close)?;
        let Some(past) = past else { return self.evaluate_uncached(rows) };

        let query = Arc::new(self.cache_key());
        let separate_periods = results.is_annotated(&query);
        let selectors = self.expr.selectors();
        let objects =
            |(first, last)| self.sample_range(first, last).and_then(|range| past.source_objects(&selectors, range));
        let mut groups: Vec<PeriodGroup> = Vec::new();
        for period @ (first, last) in periods {
            let Some(made_of) = objects(period).filter(|_| last < today) else {
                match groups.last_mut() {
                    Some(PeriodGroup::Uncached((_, end))) => *end = last,
                    _ => groups.push(PeriodGroup::Uncached(period)),
                }
                continue;
            };
            let key = PeriodKey { query: query.clone(), start: period_start(first) };
            let holds = |part: &CachedPeriod| {
                let is_same = (part.first, part.last) == period && part.query_text == self.query_text;
                part.first <= first
                    && last <= part.last
                    // An annotation may belong to a step that is not in this query, and refers to a position in the
                    // query's text.
                    && (is_same || part.warnings.is_empty())
                    && objects((part.first, part.last)).is_some_and(|objects| objects == part.objects)
            };
            match (results.get(&key, holds), groups.last_mut()) {
                (Some(part), _) => groups.push(PeriodGroup::Cached(period, part)),
                (None, Some(PeriodGroup::Cacheable(periods))) if !separate_periods => {
                    periods.push((period, key, made_of))
                }
                (None, _) => groups.push(PeriodGroup::Cacheable(vec![(period, key, made_of)])),
            }
        }

        let mut made = AnswerBuilder::default();
        for group in groups {
            match group {
                PeriodGroup::Uncached(steps) => made.add_answer(self.evaluate(rows, steps)?),
                PeriodGroup::Cached(period @ (first, last), part) => {
                    made.cached_steps += ((last - first) / self.step + 1) as u64;
                    made.add_cached_period(&part, period, &self.options.memory)?;
                }
                PeriodGroup::Cacheable(periods) => {
                    let (Some(((first, _), ..)), Some(((_, last), ..))) = (periods.first(), periods.last()) else {
                        continue;
                    };
                    let answer = self.evaluate(&past, (*first, *last))?;
                    self.cache_periods(results, periods, &answer);
                    made.add_answer(answer);
                }
            }
        }
        Ok(made.finish())
    }

    /// Caches the answers of some periods. An annotation cannot be assigned to one of several, so in that case
    /// nothing is cached, and the next query evaluates each period separately.
    fn cache_periods(
        &self,
        results: &ResultCache,
        periods: Vec<(StepRange, PeriodKey, SourceObjects)>,
        answer: &QueryAnswer,
    ) {
        let QueryValue::Matrix(all) = &answer.value else { return };
        if let [(_, key, _), _, ..] = &periods[..]
            && !answer.annotations.is_empty()
        {
            return results.mark_annotated(&key.query);
        }
        for ((first, last), key, objects) in periods {
            let cut = |series: &SeriesPoints| SeriesPoints {
                labels: series.labels.clone(),
                points: values_between(&series.points, first, last).to_vec(),
                histograms: values_between(&series.histograms, first, last).to_vec(),
            };
            let is_there = |series: &SeriesPoints| !series.points.is_empty() || !series.histograms.is_empty();
            let series = all.iter().map(cut).filter(is_there).collect();
            let warnings = answer.annotations.clone();
            let query_text = self.query_text.to_owned();
            results.insert(key, Arc::new(CachedPeriod { first, last, objects, series, warnings, query_text }));
        }
    }

    /// Returns the first and last step of each period. The current one is cut where `today` begins.
    fn split_periods(&self, period_ms: i64, today: i64) -> impl Iterator<Item = StepRange> {
        let start = self.start;
        let end = self.end;
        let step = self.step;
        let mut next = Some(start).filter(|start| *start <= end);
        std::iter::from_fn(move || {
            let first = next?;
            let period_end = first.saturating_add(period_ms - 1 - first.rem_euclid(period_ms));
            let through = if first < today { period_end.min(today - 1).min(end) } else { end };
            let last = first + (through - first) / step * step;
            next = last.checked_add(step).filter(|time| *time <= end);
            Some((first, last))
        })
    }

    /// Returns the length of periods, or `None` if the query is not cached. A step looks at no more than one period of
    /// samples, so evaluating periods separately at most doubles the samples.
    fn period_ms(&self) -> Option<i64> {
        let samples = self.sample_range(self.start, self.start)?;
        let reach_ms = samples.max.saturating_sub(samples.min);
        // Today's steps alone would read much of what all steps read.
        if reach_ms > DAY_MS.max(self.end.saturating_sub(self.start) / 2) {
            return None;
        }

        let steps = if self.step <= MAX_DAILY_STEP_MS { 1 } else { MIN_STEPS_PER_LONG_PERIOD };
        let least = reach_ms.max(self.step.saturating_mul(steps).min(MAX_PERIOD_MS));
        // Powers of two, like the days of merged blocks.
        let lengths = std::iter::successors(Some(DAY_MS), |length| (*length < MAX_PERIOD_MS).then_some(length * 2));
        lengths.filter(|length| *length >= least).min()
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

    fn evaluate(&self, rows: &dyn SeriesSource, (first, last): StepRange) -> Result<QueryAnswer, QueryError> {
        Ok(promql::range(rows, self.expr, first, last, self.step, self.options)?)
    }
}

/// The first and the last step.
type StepRange = (i64, i64);

/// Consecutive periods that are answered in the same way.
enum PeriodGroup {
    /// Periods that may get new rows, or cannot be cached for another reason.
    Uncached(StepRange),
    /// Periods to evaluate and cache. They are evaluated together, as their rows may be in the same objects, unless
    /// the query has annotations, which must be assigned to periods.
    Cacheable(Vec<(StepRange, PeriodKey, SourceObjects)>),
    Cached(StepRange, Arc<CachedPeriod>),
}

/// Returns the values between two steps, inclusive.
fn values_between<T>(all: &[(i64, T)], first: i64, last: i64) -> &[(i64, T)] {
    &all[all.partition_point(|(time, _)| *time < first)..all.partition_point(|(time, _)| *time <= last)]
}

/// Collects an answer in the order of its steps.
#[derive(Default)]
struct AnswerBuilder {
    series: BTreeMap<Labels, SeriesPoints>,
    warnings: QueryAnnotations,
    cached_steps: u64,
}

impl AnswerBuilder {
    /// Adds evaluated steps, which the engine has left charged.
    fn add_answer(&mut self, QueryAnswer { value, annotations }: QueryAnswer) {
        self.add_annotations(&annotations);
        let QueryValue::Matrix(all) = value else { return };
        for series in all {
            self.extend_series(series.labels(), series);
        }
    }

    /// Adds the requested steps of a cached period, and charges them.
    fn add_cached_period(
        &mut self,
        part: &CachedPeriod,
        (first, last): StepRange,
        memory: &QueryMemory,
    ) -> Result<(), QueryError> {
        self.add_annotations(&part.warnings);
        for series in &part.series {
            let points = values_between(&series.points, first, last).to_vec();
            let histograms = values_between(&series.histograms, first, last).to_vec();
            let more = SeriesPoints { labels: None, points, histograms };

            // The labels are shared with the cache.
            memory.charge(more.size() as u64)?;
            self.extend_series(series.labels(), more);
        }
        Ok(())
    }

    fn extend_series(&mut self, labels: Labels, more: SeriesPoints) {
        if more.points.is_empty() && more.histograms.is_empty() {
            return;
        }
        let whole = self.series.entry(labels).or_default();
        whole.points.extend(more.points);
        whole.histograms.extend(more.histograms);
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

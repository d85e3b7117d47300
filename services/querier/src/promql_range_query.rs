//! Evaluates a range query in periods, and reuses past ones from the [`ResultCache`].
//!
//! A step depends only on the samples that [`promql::sample_range()`] names. If the objects and heads have the same
//! samples as when a period was cached, the answer is the same. Periods are whole days before today, and then get
//! shorter towards the end of the range. They are cut between steps, so steps keep their times.
//!
//! `period_plan` decides how each period is answered, `period_cache` finds and stores them, and this module runs the plan.

mod answer_builder;
mod period_cache;
mod period_plan;

use crate::error::QueryError;
use crate::result_cache::{ResultCache, SourceObjects};
use answer_builder::AnswerBuilder;
use eval::source::SeriesSource;
use eval::value::QueryAnswer;
use model::{Matcher, TimeRange};
use period_cache::PeriodCache;
use period_plan::PeriodGroup;
use promql::{PromqlExpr, PromqlOptions, sample_range};

const DAY_MS: i64 = 86_400_000;

/// Moves both ends of a range of more than a day back to multiples of the step, for `querier.align_steps`.
pub fn align_range(start: i64, end: i64, step: i64) -> (i64, i64) {
    let floor = |time: i64| time.saturating_sub(time.rem_euclid(step));
    if end.saturating_sub(start) > DAY_MS.max(step) { (floor(start), floor(end)) } else { (start, end) }
}

/// Rows of which a part is closed.
pub trait ClosedSource: SeriesSource {
    /// Returns names for the objects and heads with all selected rows of a range, and for the delete requests that hide
    /// some. Equal names mean equal rows. Returns `None` if there are no such names, or if rows are missing.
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
        let Some(periods) = self.find_periods() else { return self.evaluate_uncached(rows) };
        let Some(past) = close(periods.past_samples)? else { return self.evaluate_uncached(rows) };
        let cache = PeriodCache::new(self, results, &past);
        self.run_plan(periods.plan(&cache), rows, &past, &cache)
    }

    fn run_plan(
        &self,
        plan: Vec<PeriodGroup>,
        rows: &dyn SeriesSource,
        past: &dyn SeriesSource,
        cache: &PeriodCache<'_>,
    ) -> Result<RangeAnswer, QueryError> {
        let mut whole = AnswerBuilder::default();
        let mut cached_steps = 0;
        for group in plan {
            match group {
                PeriodGroup::Uncached(steps) => whole.add_answer(self.evaluate(rows, steps)?),
                PeriodGroup::Cached(steps @ (first, last), cached) => {
                    cached_steps += ((last - first) / self.step + 1) as u64;
                    whole.add_cached_period(&cached, steps, &self.options.memory)?;
                }
                PeriodGroup::Cacheable(periods) => {
                    let (Some(first), Some(last)) = (periods.first(), periods.last()) else { continue };
                    let answer = self.evaluate(past, (first.steps.0, last.steps.1))?;
                    cache.insert(periods, &answer);
                    whole.add_answer(answer);
                }
            }
        }
        Ok(RangeAnswer { answer: whole.finish(), cached_steps })
    }

    fn sample_range(&self, first: i64, last: i64) -> Option<TimeRange> {
        sample_range(self.expr, first, last, self.step, self.options)
    }

    fn evaluate(&self, rows: &dyn SeriesSource, (first, last): StepRange) -> Result<QueryAnswer, QueryError> {
        Ok(promql::range(rows, self.expr, first, last, self.step, self.options)?)
    }
}

/// The first and the last step.
type StepRange = (i64, i64);

/// Returns the values between two steps, inclusive.
fn values_between<T>(all: &[(i64, T)], first: i64, last: i64) -> &[(i64, T)] {
    &all[all.partition_point(|(time, _)| *time < first)..all.partition_point(|(time, _)| *time <= last)]
}

#[cfg(test)]
mod tests;

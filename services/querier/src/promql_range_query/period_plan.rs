//! Cuts a range query into periods, and decides how each is answered.

use super::period_cache::{ClosedPeriod, PeriodCache};
use super::{DAY_MS, RangeQuery, StepRange};
use crate::result_cache::CachedPeriod;
use model::TimeRange;
use std::sync::Arc;

/// Up to this step, a period can be one day.
const MAX_DAILY_STEP_MS: i64 = DAY_MS / 4;
/// With longer steps, a period has at least this many, because each entry of the cache repeats the labels.
const MIN_STEPS_PER_LONG_PERIOD: i64 = 16;
const MAX_PERIOD_MS: i64 = 512 * DAY_MS;

/// Consecutive periods that are answered in the same way.
pub enum PeriodGroup {
    /// Periods that may get new rows, or cannot be cached for another reason.
    Uncached(StepRange),
    /// Periods to evaluate and cache. They are evaluated together, as their rows may be in the same objects, unless
    /// the query has annotations, which must be assigned to periods.
    Cacheable(Vec<ClosedPeriod>),
    Cached(StepRange, Arc<CachedPeriod>),
}

/// The periods of a query, of which at least one is past.
pub struct QueryPeriods {
    all: Vec<StepRange>,
    length_ms: i64,
    today: i64,
    /// The samples on which the past periods depend.
    pub past_samples: TimeRange,
}

impl QueryPeriods {
    pub fn plan(&self, cache: &PeriodCache<'_>) -> Vec<PeriodGroup> {
        let keeps_periods_apart = cache.is_annotated();
        let mut groups = Vec::new();
        for &steps @ (first, last) in &self.all {
            let start = period_start(first, self.length_ms);
            let closed = if last < self.today { cache.close_period(start, steps) } else { None };
            let Some(period) = closed else {
                match groups.last_mut() {
                    Some(PeriodGroup::Uncached((_, end))) => *end = last,
                    _ => groups.push(PeriodGroup::Uncached(steps)),
                }
                continue;
            };
            match (cache.get(&period), groups.last_mut()) {
                (Some(cached), _) => groups.push(PeriodGroup::Cached(steps, cached)),
                (None, Some(PeriodGroup::Cacheable(periods))) if !keeps_periods_apart => periods.push(period),
                (None, _) => groups.push(PeriodGroup::Cacheable(vec![period])),
            }
        }
        groups
    }
}

fn period_start(time: i64, period_ms: i64) -> i64 {
    time.saturating_sub(time.rem_euclid(period_ms))
}

impl RangeQuery<'_> {
    /// Returns `None` if no period can be cached.
    pub(super) fn find_periods(&self) -> Option<QueryPeriods> {
        let length_ms = self.period_ms()?;
        let today = period_start(self.now, DAY_MS);
        let all: Vec<StepRange> = self.split_periods(length_ms, today).collect();

        // The first period may be cached with earlier steps, whose objects are compared too.
        let earliest_step = self.start - (self.start - period_start(self.start, length_ms)) / self.step * self.step;
        let (_, last_past_step) = all.iter().rfind(|(_, last)| *last < today)?;
        let past_samples = self.sample_range(earliest_step, *last_past_step)?;
        Some(QueryPeriods { all, length_ms, today, past_samples })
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
}

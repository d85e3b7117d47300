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
const MINUTE_MS: i64 = 60_000;
/// Each divides the one before. Today's steps get the longest period that is over.
const SHORT_PERIODS_MS: [i64; 4] = [240 * MINUTE_MS, 60 * MINUTE_MS, 15 * MINUTE_MS, 5 * MINUTE_MS];
/// A short period saves little if a step looks at more of them.
const MAX_REACHED_PERIODS: i64 = 4;
/// Most samples arrive within this time. A later one only makes its period miss the cache.
const DELIVERY_MS: i64 = MINUTE_MS;
/// Fewer steps of today take no longer than asking the heads for their counts.
const MIN_CACHED_STEPS_TODAY: i64 = 30;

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
    /// With the start of their period. `None` for those that are too new.
    all: Vec<(Option<i64>, StepRange)>,
    /// The samples on which the past periods depend.
    pub past_samples: TimeRange,
}

impl QueryPeriods {
    pub fn plan(&self, cache: &PeriodCache<'_>) -> Vec<PeriodGroup> {
        let keeps_periods_apart = cache.is_annotated();
        let mut groups = Vec::new();
        for &(start, steps @ (_, last)) in &self.all {
            let Some(period) = start.and_then(|start| cache.close_period(start, steps)) else {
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
        let mut all = Vec::new();
        let mut next = Some(self.start);
        while let Some(first) = next.filter(|first| *first <= self.end) {
            let period = self.find_period(first, length_ms);
            let through = period.map_or(self.end, |period| period.max.min(self.end));
            let last = first + (through - first) / self.step * self.step;
            all.push((period.map(|period| period.min), (first, last)));
            next = last.checked_add(self.step);
        }

        // The first period may be cached with earlier steps, whose objects are compared too.
        let first_start = all.first()?.0?;
        let earliest_step = self.start - (self.start - first_start) / self.step * self.step;
        let (_, (_, last_past_step)) = all.iter().rfind(|(start, _)| start.is_some())?;
        let past_samples = self.sample_range(earliest_step, *last_past_step)?;
        Some(QueryPeriods { all, past_samples })
    }

    /// Returns the period of a step, or `None` if it is too new. A long one is cut where today begins.
    fn find_period(&self, time: i64, long_period_ms: i64) -> Option<TimeRange> {
        let around = |length_ms: i64| {
            TimeRange::new(
                period_start(time, length_ms),
                time.saturating_add(length_ms - 1 - time.rem_euclid(length_ms)),
            )
        };
        let today = period_start(self.now, DAY_MS);
        if time < today {
            return Some(around(long_period_ms).intersect(TimeRange::new(i64::MIN, today - 1)));
        }

        // The next request of a client that does not align its steps has others.
        let last = self.end.min(self.now - DELIVERY_MS);
        if self.start % self.step != 0
            || last.saturating_sub(self.start.max(today)) / self.step < MIN_CACHED_STEPS_TODAY
        {
            return None;
        }
        let samples = self.sample_range(time, time)?;
        let least_ms = (samples.max.saturating_sub(samples.min) / MAX_REACHED_PERIODS).max(self.step);
        SHORT_PERIODS_MS.into_iter().filter(|length| *length >= least_ms).map(around).find(|period| period.max <= last)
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

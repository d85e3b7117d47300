//! The time cutoff of a query that wants only the newest or oldest rows. The consumer tightens it as rows arrive, and
//! readers skip what lies beyond it.

use crate::TimeRange;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

/// Shared by the consumer of rows and their readers. Cheap to clone.
#[derive(Debug, Clone)]
pub struct TimeCutoff {
    newest: bool,
    /// The last useful time: the earliest one if the newest rows are wanted, else the latest one.
    last: Arc<AtomicI64>,
}

/// Two cutoffs are equal if they share their state.
impl PartialEq for TimeCutoff {
    fn eq(&self, other: &TimeCutoff) -> bool {
        Arc::ptr_eq(&self.last, &other.last)
    }
}

impl TimeCutoff {
    /// Creates a cutoff that excludes nothing yet.
    pub fn new(newest: bool) -> TimeCutoff {
        TimeCutoff { newest, last: Arc::new(AtomicI64::new(if newest { i64::MIN } else { i64::MAX })) }
    }

    /// Whether the newest rows are wanted. Readers should then start with the newest rows.
    pub fn wants_newest(&self) -> bool {
        self.newest
    }

    /// Excludes rows at `time` and beyond it.
    pub fn tighten(&self, time: i64) {
        match self.newest {
            true => self.last.fetch_max(time.saturating_add(1), Relaxed),
            false => self.last.fetch_min(time.saturating_sub(1), Relaxed),
        };
    }

    /// Returns the part of `range` that is not excluded.
    pub fn clip(&self, range: TimeRange) -> TimeRange {
        let last = self.last.load(Relaxed);
        match self.newest {
            true => TimeRange::new(range.min.max(last), range.max),
            false => TimeRange::new(range.min, range.max.min(last)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cutoff_never_loosens() {
        let newest = TimeCutoff::new(true);
        let oldest = TimeCutoff::new(false);
        let range = TimeRange::new(10, 20);
        assert_eq!([newest.clip(range), oldest.clip(range)], [range; 2]);
        [14, 12].into_iter().for_each(|time| newest.tighten(time));
        [16, 18].into_iter().for_each(|time| oldest.tighten(time));
        assert_eq!([newest.clip(range), oldest.clip(range)], [TimeRange::new(15, 20), TimeRange::new(10, 15)]);
        newest.tighten(30);
        assert!(newest.clip(range).is_empty() && newest == newest.clone() && newest != oldest);
    }
}

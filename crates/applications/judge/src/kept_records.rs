//! The records that a querier has in memory: the latest of each tenant, and some of those that led to them.
//!
//! A time of the last hours is judged from the records of shortly before it. They go when the whole history is read
//! again, so they lack no late row that the latest have.

use crate::records::{KnownRecords, RecordCache, new_record_cache};
use model::TenantId;
use std::sync::Arc;

/// A tenant whose records are evicted has its history read again.
const LATEST_BYTES: u64 = 256 << 20;
const EARLIER_BYTES: u64 = 32 << 20;
const PERIOD_SECONDS: i64 = 1800;
/// They cover the longest time between two saves.
const PERIODS: i64 = 13;
pub const KEPT_SECONDS: i64 = PERIODS * PERIOD_SECONDS;

pub struct KeptRecords {
    latest: RecordCache<TenantId>,
    /// The first records of each period. Later periods take the same places in turn.
    earlier: RecordCache<(TenantId, i64)>,
}

impl KeptRecords {
    pub fn new() -> KeptRecords {
        KeptRecords { latest: new_record_cache(LATEST_BYTES), earlier: new_record_cache(EARLIER_BYTES) }
    }

    pub fn latest(&self, tenant: &TenantId) -> Option<Arc<KnownRecords>> {
        self.latest.get(tenant)
    }

    pub fn keep(&self, tenant: &TenantId, known: Arc<KnownRecords>) {
        let period = known.judged_second / PERIOD_SECONDS;
        let place = (tenant.clone(), period % PERIODS);
        let is_taken = self.earlier.peek(&place).is_some_and(|first| {
            first.history_read == known.history_read && first.judged_second / PERIOD_SECONDS == period
        });
        if !is_taken {
            self.earlier.insert(place, known.clone());
        }
        self.latest.insert(tenant.clone(), known);
    }

    /// Returns the newest records from which a Unix second can be judged.
    pub fn find(&self, tenant: &TenantId, now: i64) -> Option<Arc<KnownRecords>> {
        let latest = self.latest(tenant)?;
        if latest.records.settled_second() <= now {
            return Some(latest);
        }
        (0..PERIODS)
            .filter_map(|place| self.earlier.get(&(tenant.clone(), place)))
            .filter(|known| known.history_read == latest.history_read && known.judged_second <= now)
            .max_by_key(|known| known.judged_second)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use insights::{HealthInput, HealthNotes};
    use std::time::{Duration, Instant};

    const START: i64 = 1_800_000_000;

    #[test]
    fn a_past_time_gets_the_newest_records_before_it_that_led_to_the_latest() {
        let [tenant, other] = ["a", "b"].map(|name| TenantId::new(name).expect("a name"));
        let kept = KeptRecords::new();
        let judge = |minute: i64, history_read| {
            let now = START + 60 * minute;
            let mut known = KnownRecords::default();
            let input =
                HealthInput { summaries: &[], matchers: &[], measured: &Default::default(), processes: &[], now };
            known.records.judge(&input, START, &HealthNotes::default());
            known.judged_second = now;
            known.history_read = Some(history_read);
            kept.keep(&tenant, Arc::new(known));
        };
        let find = |minute: i64| Some((kept.find(&tenant, START + 60 * minute)?.judged_second - START) / 60);

        let first_read = Instant::now();
        (5..=100).for_each(|minute| judge(minute, first_read));
        assert_eq!([4, 5, 29, 30, 89, 90].map(find), [None, Some(5), Some(5), Some(30), Some(60), Some(100)]);
        assert!(kept.find(&other, START + 3600).is_none());

        (101..=130).for_each(|minute| judge(minute, first_read + Duration::from_secs(1)));
        assert_eq!([60, 100, 101, 119].map(find), [None, None, Some(101), Some(101)]);

        (131..=600).for_each(|minute| judge(minute, first_read + Duration::from_secs(1)));
        assert_eq!([239, 240, 589].map(find), [None, Some(240), Some(570)]);
    }
}

//! Why pushes and rows of each tenant were refused in the last hours. Kept in memory, in a bounded size.

use crate::admit::{ReadAccess, TenantAccess};
use model::clock::since_epoch;
use model::{TenantId, lock};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;
use std::time::SystemTime;

/// Refusals are counted for the current hour and this many before it.
pub const REFUSAL_HOURS: u64 = 6;
/// Above this number, the tenant with the oldest last refusal is forgotten.
const MAX_TENANTS: usize = 2000;
const MAX_EXAMPLE_BYTES: usize = 600;

/// The refusals of one tenant for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusalEntry {
    pub tenant: TenantId,
    pub reason: String,
    pub pushes: u64,
    /// 0 if the pushes were refused before their rows were read.
    pub rows: u64,
    /// Unix seconds.
    pub last_seen: u64,
    /// The error text of the last one.
    pub example: String,
}

#[derive(Debug, Default)]
pub struct RefusalLog(Mutex<HashMap<TenantId, BTreeMap<&'static str, ReasonHistory>>>);

#[derive(Debug, Default)]
struct ReasonHistory {
    /// Pushes and rows by the hour since 1970.
    hours: BTreeMap<u64, (u64, u64)>,
    last_seen: u64,
    example: String,
}

impl RefusalLog {
    /// Records one push. Whoever may read the tenant sees `example`.
    pub fn record(&self, tenant: &TenantId, reason: &'static str, rows: u64, example: &str, now: SystemTime) {
        let mut tenants = lock(&self.0);
        if tenants.len() >= MAX_TENANTS && !tenants.contains_key(tenant) {
            let oldest = tenants.iter().min_by_key(|(_, reasons)| reasons.values().map(|one| one.last_seen).max());
            if let Some(oldest) = oldest.map(|(tenant, _)| tenant.clone()) {
                tenants.remove(&oldest);
            }
        }
        let history = tenants.entry(tenant.clone()).or_default().entry(reason).or_default();
        history.last_seen = since_epoch(now).as_secs();
        example[..example.floor_char_boundary(MAX_EXAMPLE_BYTES)].clone_into(&mut history.example);
        history.hours.retain(|hour, _| *hour >= first_hour(now));
        let counts = history.hours.entry(history.last_seen / 3600).or_default();
        *counts = (counts.0 + 1, counts.1 + rows);
    }

    /// For a deleted tenant: the next one of its name must not see the examples.
    pub fn forget(&self, tenant: &TenantId) {
        lock(&self.0).remove(tenant);
    }

    /// The tenants that may have refusals, in no order.
    pub fn tenants(&self) -> Vec<TenantId> {
        lock(&self.0).keys().cloned().collect()
    }

    /// Returns a tenant's refusals by reason.
    pub fn list(&self, admitted: &TenantAccess<ReadAccess>, now: SystemTime) -> Vec<RefusalEntry> {
        let tenants = lock(&self.0);
        let entries = tenants.get(admitted.tenant()).into_iter().flatten().map(|(reason, history)| {
            let recent = history.hours.range(first_hour(now)..);
            let (pushes, rows) = recent.fold((0, 0), |sum, (_, counts)| (sum.0 + counts.0, sum.1 + counts.1));
            let tenant = admitted.tenant().clone();
            let example = history.example.clone();
            RefusalEntry { tenant, reason: (*reason).to_owned(), pushes, rows, last_seen: history.last_seen, example }
        });
        entries.filter(|entry| entry.pushes > 0).collect()
    }
}

fn first_hour(now: SystemTime) -> u64 {
    (since_epoch(now).as_secs() / 3600).saturating_sub(REFUSAL_HOURS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LimitTable, RequestCaller, admit_reads};
    use std::time::Duration;

    fn at(hour: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_hours(hour)
    }

    fn record(log: &RefusalLog, tenant: &str, example: &str, hour: u64) {
        log.record(&TenantId::new(tenant).expect("a name"), "line_too_long", 3, example, at(hour));
    }

    fn list(log: &RefusalLog, tenant: &str, hour: u64) -> Vec<(u64, u64, String)> {
        let admitted = admit_reads(&LimitTable::default(), &RequestCaller::trusted_for(tenant)).expect("admitted");
        log.list(&admitted[0], at(hour)).into_iter().map(|entry| (entry.pushes, entry.rows, entry.example)).collect()
    }

    #[test]
    fn refusals_of_the_last_hours_are_summed_by_tenant() {
        let log = RefusalLog::default();
        record(&log, "a", "first", 100);
        record(&log, "a", "second", 103);
        record(&log, "b", "other", 103);
        assert_eq!(list(&log, "a", 106), [(2, 6, "second".to_owned())]);
        assert_eq!(list(&log, "a", 107), [(1, 3, "second".to_owned())]);
        assert_eq!(list(&log, "a", 110), []);
    }

    #[test]
    fn tenants_and_examples_are_bounded() {
        let log = RefusalLog::default();
        record(&log, "oldest", "", 100);
        (0..MAX_TENANTS).for_each(|n| record(&log, &n.to_string(), &"é".repeat(1000), 101));
        assert_eq!(list(&log, "oldest", 101), []);
        assert_eq!(list(&log, "0", 101)[0].2.len(), MAX_EXAMPLE_BYTES);
    }
}

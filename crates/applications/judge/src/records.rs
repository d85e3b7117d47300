//! The records of a tenant's applications, what they rest on, and their caches.

use insights::{ErrorMark, TenantRecords};
use model::clock::unix_seconds;
use model::{Matcher, TenantId};
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use requests::{MeasuredApplications, SiteNames};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;
use tenancy::RetentionSettings;

/// A tenant whose records are evicted has its history read again.
pub const CACHE_BYTES: u64 = 256 << 20;
pub const PAST_CACHE_BYTES: u64 = 32 << 20;
const PAST_RECORD_SECONDS: u64 = 3600;
const LATE_READ_SECONDS: i64 = 600;
const USUAL_TENANTS: usize = 1000;

pub type RecordCache<Key> = Cache<Key, Arc<KnownRecords>, RecordWeighter>;

/// Several pages ask about the same past time, and none of the kept records reaches back to it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PastJudgment {
    pub tenant: TenantId,
    selector: String,
    /// The Unix second that is judged.
    now: i64,
    /// Records quote lines, which may expire. So each period of [`PAST_RECORD_SECONDS`] has its own.
    period: u64,
}

impl PastJudgment {
    pub fn new(tenant: &TenantId, matchers: &[Matcher], now: i64) -> PastJudgment {
        let selector = Vec::from_iter(matchers.iter().map(Matcher::to_string)).join(",");
        PastJudgment { tenant: tenant.clone(), selector, now, period: unix_seconds() / PAST_RECORD_SECONDS }
    }
}

/// A tenant's records, and what they rest on.
#[derive(Clone, Default)]
pub struct KnownRecords {
    pub records: TenantRecords,
    /// The tenant's lines before the settled minute, or `None` if the next input must be the whole history. If there
    /// are more later, some have arrived late.
    pub earlier_lines: Option<u64>,
    /// By application, the failed requests of metrics and spans in the last settled minutes. The backlog of one replica
    /// adds to them.
    pub settled_failures: Option<BTreeMap<String, u64>>,
    /// The Unix second at which the history was last read for the late failures of an application.
    pub late_reads: BTreeMap<String, i64>,
    pub marks: Vec<ErrorMark>,
    /// A longer one can show older lines again, and counts of lines do not reveal that.
    pub retention: RetentionSettings,
    pub sites: SiteNames,
    /// Only for a past time. No save renews such records, so they must notice samples and spans of any age.
    pub past_samples: Option<MeasuredTotals>,
    pub deletions: DeletionState,
    /// When the document that they continue was saved, in Unix milliseconds.
    pub saved_ms: Option<i64>,
    /// The Unix second of this querier's last attempt to save them.
    pub save_attempt: Option<i64>,
}

impl KnownRecords {
    /// Lists the applications that have more failures than their records.
    pub fn list_late_failures(&self, measured: &MeasuredApplications) -> Vec<String> {
        let Some(known) = &self.settled_failures else { return Vec::new() };
        let mut found = self.records.count_settled_failures(measured);
        found.retain(|name, count| Some(&*count) > known.get(name));
        found.into_keys().collect()
    }

    /// Whether late failures are worth the whole history. A replica that is always late would cost it in every round.
    pub fn needs_history(&self, measured: &MeasuredApplications, now: i64) -> bool {
        let is_due = |name: &String| self.late_reads.get(name).is_none_or(|read| now - read >= LATE_READ_SECONDS);
        self.list_late_failures(measured).iter().any(is_due)
    }

    pub fn note_late_reads(&mut self, names: &[String], now: i64) {
        self.late_reads.retain(|_, read| now - *read < LATE_READ_SECONDS);
        self.late_reads.extend(names.iter().map(|name| (name.clone(), now)));
    }
}

/// Changes when the history of any application gets further samples or spans.
#[derive(Clone, Copy, Default, PartialEq)]
pub struct MeasuredTotals {
    minutes: usize,
    attempts: f64,
}

impl MeasuredTotals {
    pub fn of(measured: &MeasuredApplications) -> MeasuredTotals {
        let mut totals = MeasuredTotals::default();
        for application in measured.values() {
            totals.minutes += application.heartbeats.len();
            for minute in application.requests.iter().chain(&application.tasks) {
                totals.attempts += f64::from(minute.count);
            }
            for duration in application.durations.values().flatten() {
                totals.attempts += f64::from(duration.count);
            }
        }
        totals
    }
}

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct DeletionState {
    /// When the newest delete request was made, in Unix milliseconds. Records from before it may tell of its rows.
    pub newest_ms: i64,
    /// A cancelled request brings rows back.
    pub requests: usize,
}

impl DeletionState {
    /// The clocks of members differ, so a later request need not have a later time.
    pub fn lacks_any_of(self, later: DeletionState) -> bool {
        self.newest_ms < later.newest_ms || self.requests < later.requests
    }
}

#[derive(Clone)]
pub struct RecordWeighter;

impl<Key> Weighter<Key, Arc<KnownRecords>> for RecordWeighter {
    fn weight(&self, _: &Key, known: &Arc<KnownRecords>) -> u64 {
        (size_of::<KnownRecords>() + known.records.memory_bytes() + known.sites.memory_bytes()) as u64
    }
}

pub fn new_record_cache<Key: Eq + Hash>(bytes: u64) -> RecordCache<Key> {
    // With more shards, the records of a large tenant would not fit into one.
    let options =
        OptionsBuilder::new().shards(1).estimated_items_capacity(USUAL_TENANTS).weight_capacity(bytes).build();
    let options = options.expect("valid constants");
    Cache::with_options(options, RecordWeighter, DefaultHashBuilder::default(), DefaultLifecycle::default())
}

//! Keeps the records of each tenant's applications: in memory for the next round, and now and then as a document.
//!
//! Any querier can continue from the document, since the rows after it are still there. Each save also makes every querier
//! read the whole history once. They then agree again, and have forgotten the text of lines that have expired.

use crate::application_judge::ApplicationJudge;
use crate::error::JudgeError;
use documents::{DocumentKind, DocumentOwner, DocumentView, SavedDocument};
use insights::{ErrorMark, TenantRecords};
use model::clock::unix_seconds;
use model::{Matcher, Signal, TenantId};
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use requests::{MeasuredApplications, SiteNames};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{RetentionSettings, TenantLimits};

const KIND: DocumentKind = DocumentKind::HealthRecords;
const DOCUMENT_ID: &str = "applications";
/// A tenant whose records are evicted has its history read again.
pub const CACHE_BYTES: u64 = 256 << 20;
pub const PAST_CACHE_BYTES: u64 = 32 << 20;
const PAST_RECORD_SECONDS: u64 = 3600;
const LATE_READ_SECONDS: i64 = 600;
const USUAL_TENANTS: usize = 1000;
const MAX_DECODED_BYTES: usize = 256 << 20;
/// Records are saved this many times within the shortest retention of lines, but within these bounds.
const SAVES_PER_RETENTION: u32 = 4;
const MIN_SAVE_INTERVAL: Duration = Duration::from_secs(15 * 60);
const MAX_SAVE_INTERVAL: Duration = Duration::from_secs(6 * 3600);

pub type RecordCache<Key> = Cache<Key, Arc<KnownRecords>, RecordWeighter>;

/// Several pages ask about the same past time, and none of the kept records reaches back to it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PastJudgment {
    tenant: TenantId,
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
    late_reads: BTreeMap<String, i64>,
    pub marks: Vec<ErrorMark>,
    /// A longer one can show older lines again, and counts of lines do not reveal that.
    pub retention: RetentionSettings,
    pub sites: SiteNames,
    /// Only for a past time. No save renews such records, so they must notice samples and spans of any age.
    pub past_samples: Option<MeasuredTotals>,
    deletions: DeletionState,
    /// When the document that they continue was saved, in Unix milliseconds.
    saved_ms: Option<i64>,
    /// The Unix second of this querier's last attempt to save them.
    save_attempt: Option<i64>,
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
struct DeletionState {
    /// When the newest delete request was made, in Unix milliseconds. Records from before it may tell of its rows.
    newest_ms: i64,
    /// A cancelled request brings rows back.
    requests: usize,
}

impl DeletionState {
    /// The clocks of members differ, so a later request need not have a later time.
    fn lacks_any_of(self, later: DeletionState) -> bool {
        self.newest_ms < later.newest_ms || self.requests < later.requests
    }
}

/// The body of the document, as JSON in Snappy's block format.
#[derive(Serialize, Deserialize)]
struct SavedRecords {
    deletions: DeletionState,
    records: TenantRecords,
    /// They are apart, because a querier of 0.4.0 reads no rows for them, and would take them for silent.
    #[serde(default)]
    sites: TenantRecords,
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

impl ApplicationJudge {
    /// Returns the records from which the Unix second `now` can be judged.
    ///
    /// # Errors
    /// The document cannot be read now. Without it, an old outage would look as if it were over.
    pub(crate) async fn load_records(
        &self,
        view: Option<&DocumentView>,
        tenant: &TenantId,
        now: i64,
    ) -> Result<KnownRecords, JudgeError> {
        let owner = DocumentOwner::tenant(tenant);
        let deletions = self.find_deletions(tenant);
        let cached = self.records.get(tenant);
        let cached = cached.filter(|known| known.records.settled_second() <= now && known.deletions == deletions);
        let Some(view) = view else { return cached.as_deref().cloned().ok_or(JudgeError::Late) };

        let entries = view.list(&owner, KIND);
        let saved_ms = entries.iter().find(|entry| entry.id == DOCUMENT_ID).map(|entry| entry.saved_ms);

        if let Some(known) = &cached
            && known.saved_ms == saved_ms
        {
            return Ok(KnownRecords::clone(known));
        }

        let mut known = KnownRecords { deletions, saved_ms, ..KnownRecords::default() };
        if saved_ms.is_some()
            && let Some(document) = view.read(&owner, KIND, DOCUMENT_ID).await?
        {
            match decode_records(&document) {
                Some(saved) if saved.deletions.lacks_any_of(deletions) => {}
                Some(saved) if saved.records.settled_second() > now => {}
                Some(saved) => {
                    known.records = saved.records;
                    known.records.add_sites(saved.sites);
                }
                None => tracing::warn!(%tenant, "damaged baselines of services; judging by the stored rows alone"),
            }
        }
        Ok(known)
    }

    pub(crate) fn find_past_records(&self, past: &PastJudgment) -> Option<KnownRecords> {
        let known = self.past_records.get(past)?;
        let is_current = known.deletions == self.find_deletions(&past.tenant)
            && known.retention == self.limits.tenant_limits(&past.tenant).retention;
        if is_current { Some(KnownRecords::clone(&known)) } else { None }
    }

    pub(crate) fn new_records(&self, tenant: &TenantId) -> KnownRecords {
        KnownRecords { deletions: self.find_deletions(tenant), ..KnownRecords::default() }
    }

    fn find_deletions(&self, tenant: &TenantId) -> DeletionState {
        let catalog = self.querier.last_catalog();
        let requests = catalog.deletes().tenant_requests(tenant);
        let newest_ms = requests.iter().map(|request| request.created).max().unwrap_or(0);
        DeletionState { newest_ms, requests: requests.len() }
    }

    /// Keeps the records for the next round, and saves them in the background if that is due.
    pub(crate) fn keep_records(
        &self,
        view: Option<&DocumentView>,
        tenant: &TenantId,
        limits: &TenantLimits,
        mut known: KnownRecords,
        now: i64,
    ) {
        let interval = choose_save_interval(limits).as_secs() as i64;
        // Younger records can be built again from the rows.
        let last_save = known.saved_ms.map(|saved_ms| saved_ms / 1000).or(known.records.first_second());
        let is_due = last_save.is_some_and(|second| now - second >= interval)
            && known.save_attempt.is_none_or(|second| now - second >= MIN_SAVE_INTERVAL.as_secs() as i64)
            && view.is_some();
        if is_due {
            known.save_attempt = Some(now);
        }

        let known = Arc::new(known);
        self.records.insert(tenant.clone(), known.clone());
        if is_due {
            tokio::spawn(self.clone().save_records(tenant.clone(), known));
        }
    }

    async fn save_records(self, tenant: TenantId, known: Arc<KnownRecords>) {
        let deletions = known.deletions;
        let encode = move || encode_records(&known);
        let Ok(document) = tokio::task::spawn_blocking(encode).await else { return };
        if self.find_deletions(&tenant) != deletions {
            return;
        }
        if let Err(error) = self.documents.set(&DocumentOwner::tenant(&tenant), KIND, DOCUMENT_ID, document).await {
            tracing::warn!(%tenant, %error, "failed to save the baselines of services; trying again in 15 minutes");
        }
    }
}

fn choose_save_interval(limits: &TenantLimits) -> Duration {
    let shorter = limits.retention.shorter.iter().map(|rule| rule.keep).filter(|keep| !keep.is_zero());
    let shortest = shorter.chain(limits.retention.period(Signal::Logs)).min().unwrap_or(Duration::MAX);
    (shortest / SAVES_PER_RETENTION).clamp(MIN_SAVE_INTERVAL, MAX_SAVE_INTERVAL)
}

/// Returns `None` without any record.
fn encode_records(known: &KnownRecords) -> Option<SavedDocument> {
    known.records.first_second()?;
    let mut records = known.records.clone();
    let saved = SavedRecords { deletions: known.deletions, sites: records.take_sites(), records };
    let json = serde_json::to_vec(&saved).expect("all keys are texts or numbers");
    Some(SavedDocument::new(encoding::snappy::compress(&json)))
}

fn decode_records(document: &SavedDocument) -> Option<SavedRecords> {
    serde_json::from_slice(&encoding::snappy::decompress(&document.body, MAX_DECODED_BYTES).ok()?).ok()
}

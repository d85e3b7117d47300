//! Keeps the records of each tenant's applications: in memory for the next round, and now and then as a document.
//!
//! Any querier can continue from the document, since the rows after it are still there. Each save also makes every querier
//! read the whole history once. They then agree again, and have forgotten the text of lines that have expired.

use crate::application_judge::ApplicationJudge;
use crate::error::JudgeError;
use crate::records::{DeletionState, KnownRecords, PastJudgment};
use documents::{DocumentKind, DocumentOwner, DocumentView, SavedDocument};
use insights::TenantRecords;
use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tenancy::TenantLimits;

const KIND: DocumentKind = DocumentKind::HealthRecords;
const DOCUMENT_ID: &str = "applications";
const MAX_DECODED_BYTES: usize = 256 << 20;
/// Records are saved this many times within the shortest retention of lines, but within these bounds.
const SAVES_PER_RETENTION: u32 = 4;
const MIN_SAVE_INTERVAL: Duration = Duration::from_secs(15 * 60);
const MAX_SAVE_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// The body of the document, as JSON in Snappy's block format.
#[derive(Serialize, Deserialize)]
struct SavedRecords {
    deletions: DeletionState,
    records: TenantRecords,
    /// They are apart, because a querier of 0.4.0 reads no rows for them, and would take them for silent.
    #[serde(default)]
    sites: TenantRecords,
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

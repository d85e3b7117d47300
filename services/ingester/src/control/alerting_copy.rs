//! The leader keeps saved rules, notification configurations and silences in the object store, so that they survive the
//! loss of all disks. A large copy is a base and one increment with all changes since, so that a change costs little.

use super::{ControlReplica, run_blocking};
use crate::error::IngesterError;
use control::alerting_store::{AlertingChange, AlertingStore};
use control::state::{ControlPart, ControlStateError, FeatureVersion};
use objects::{ObjectStorage, ObjectStorageError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const COPY_FOLDER: &str = "alerting";
const BASE_OBJECT: &str = "alerting/documents.json";
const INCREMENT_OBJECT: &str = "alerting/changes.json";
const COPY_INTERVAL: Duration = Duration::from_secs(2);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);
/// A smaller base is always written whole, as older releases expect it.
const MIN_BASE_BYTES: u64 = 256 << 10;
/// A new base is written when the increment exceeds this fraction of it.
const INCREMENT_DIVISOR: u64 = 16;
/// And after this long, because it may have the secrets of a deleted tenant.
const MAX_BASE_AGE: Duration = Duration::from_secs(600);

#[derive(Serialize, Deserialize)]
struct CopyIncrement {
    /// The increment is void if the base has another version.
    base_version: u64,
    changes: Vec<AlertingChange>,
}

/// What this leader has written.
pub(super) struct WrittenCopy {
    base: Arc<AlertingStore>,
    base_written_at: Instant,
    /// Of the base with its increment.
    version: u64,
}

impl WrittenCopy {
    fn has_increment(&self) -> bool {
        self.version != self.base.version()
    }

    fn is_base_too_old(&self) -> bool {
        self.has_increment() && self.base_written_at.elapsed() > MAX_BASE_AGE
    }

    /// Returns `None` if a new base is due.
    fn encode_increment(&self, current: &AlertingStore) -> Option<Vec<u8>> {
        if self.base.size_bytes() < MIN_BASE_BYTES || self.is_base_too_old() {
            return None;
        }
        // The base has secrets that are encrypted now, or have another key.
        if self.base.key_ids() != current.key_ids() {
            return None;
        }
        let changes = current.changes_since(&self.base).collect();
        let json = serde_json::to_vec(&CopyIncrement { base_version: self.base.version(), changes }).ok()?;
        (json.len() as u64 <= self.base.size_bytes() / INCREMENT_DIVISOR).then_some(json)
    }
}

impl ControlReplica {
    /// Writes the copy after changes, while this node leads.
    pub async fn copy_alerting(self, store: ObjectStorage) {
        let mut term = None;
        let mut written: Option<WrittenCopy> = None;
        loop {
            tokio::time::sleep(COPY_INTERVAL).await;
            if std::mem::replace(&mut term, self.leading_term()) != term {
                written = None;
            }
            let version = self.part::<AlertingStore>().version();
            let is_due = written.as_ref().map_or(version > 0, |copy| copy.version != version || copy.is_base_too_old());
            if term.is_none() || !is_due || self.confirm(CONFIRM_TIMEOUT).await.is_err() {
                continue;
            }
            // After a failure, it is unknown which base the store has.
            match self.write_alerting_copy(&store, written.take()).await {
                Ok(copy) => written = Some(copy),
                Err(error) => {
                    tracing::warn!(%error, "failed to copy rules and silences to the object store; will retry")
                }
            }
        }
    }

    pub(super) async fn write_alerting_copy(
        &self,
        store: &ObjectStorage,
        written: Option<WrittenCopy>,
    ) -> Result<WrittenCopy, IngesterError> {
        let current = self.part::<AlertingStore>();
        let version = current.version();
        let may_have_increment = written.as_ref().is_none_or(WrittenCopy::has_increment);
        if let Some(written) = written.filter(|_| self.feature_version() >= FeatureVersion::PAGED_RESTORE)
            && let Some(json) = written.encode_increment(&current)
        {
            store.put(INCREMENT_OBJECT, json.into()).await?;
            return Ok(WrittenCopy { version, ..written });
        }
        let base = current.clone();
        let json = run_blocking(move || serde_json::to_vec(&current)).await?.map_err(ControlStateError::from)?;
        store.put(BASE_OBJECT, json.into()).await?;
        if may_have_increment && has_object(store, INCREMENT_OBJECT).await? {
            store.delete(INCREMENT_OBJECT).await?;
        }
        Ok(WrittenCopy { base, base_written_at: Instant::now(), version })
    }
}

/// Returns `None` if the store has no copy.
pub(super) async fn read_alerting_copy(store: &ObjectStorage) -> Result<Option<AlertingStore>, IngesterError> {
    let Some(mut copy) = read_json::<AlertingStore>(store, BASE_OBJECT).await? else { return Ok(None) };
    if let Some(increment) = read_json::<CopyIncrement>(store, INCREMENT_OBJECT).await?
        && increment.base_version == copy.version()
    {
        increment.changes.into_iter().for_each(|change| copy.apply_change(change));
    }
    Ok(Some(copy))
}

async fn has_object(store: &ObjectStorage, name: &str) -> Result<bool, ObjectStorageError> {
    Ok(store.list(COPY_FOLDER).await?.iter().any(|object| object.name == name))
}

async fn read_json<T: DeserializeOwned>(store: &ObjectStorage, name: &str) -> Result<Option<T>, IngesterError> {
    if !has_object(store, name).await? {
        return Ok(None);
    }
    let damaged = |error| IngesterError::CatalogRebuild { why: format!("repair or delete {name}: {error}") };
    serde_json::from_slice(&store.get(name).await?).map(Some).map_err(damaged)
}

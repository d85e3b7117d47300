//! Reads and writes the ledger in the control group. Until all members can, it stays in the bucket.

use super::bucket_ledger::BucketLedger;
use super::ledger::RetentionLedger;
use crate::control_group::ControlGroup;
use crate::error::CompactorError;
use control::state::FeatureVersion;
use mesh::ShardDirectory;
use objects::ObjectStorage;
use std::sync::atomic::{AtomicBool, Ordering};

pub struct LedgerStore {
    control: ControlGroup,
    directory: ShardDirectory,
    in_bucket: BucketLedger,
    /// Whether a read has seen the cluster at the feature version. It reports a lower one while it has no leader.
    is_replicated: AtomicBool,
    is_bucket_cleared: AtomicBool,
}

impl LedgerStore {
    pub fn new(store: ObjectStorage, directory: ShardDirectory) -> LedgerStore {
        LedgerStore {
            control: ControlGroup::new(directory.control_link()),
            directory,
            in_bucket: BucketLedger::new(store),
            is_replicated: AtomicBool::new(false),
            is_bucket_cleared: AtomicBool::new(false),
        }
    }

    /// Returns `None` if the ledger is missing or damaged.
    pub async fn read(&self) -> Result<Option<RetentionLedger>, CompactorError> {
        let is_replicated = self.is_replicated.load(Ordering::Relaxed)
            || self.directory.feature_version().await >= FeatureVersion::REPLICATED_LEDGER;
        self.is_replicated.store(is_replicated, Ordering::Relaxed);

        if is_replicated && let Some(json) = self.control.read_ledger().await?.text() {
            let decoded = serde_json::from_str(json);
            return Ok(decoded.inspect_err(|error| tracing::warn!(%error, "unreadable retention ledger ignored")).ok());
        }
        self.in_bucket.read().await
    }

    /// Replaces the ledger that was just read.
    pub async fn write(&self, ledger: &RetentionLedger) -> Result<(), CompactorError> {
        if !self.is_replicated.load(Ordering::Relaxed) {
            return self.in_bucket.write(ledger, self.directory.feature_version().await).await;
        }
        self.control.write_ledger(serde_json::to_vec(ledger).unwrap_or_default()).await?;

        // An outdated ledger must not stand in for a lost one: it lacks the longer retentions that came after it.
        if !self.is_bucket_cleared.load(Ordering::Relaxed) {
            self.in_bucket.delete().await?;
            self.is_bucket_cleared.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

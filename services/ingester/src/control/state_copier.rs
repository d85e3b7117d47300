//! The leader copies what people have saved to the bucket, so that it survives the loss of all disks.
//!
//! Each part that is backed up gets [`integrity::part_copies`]. The catalog is copied after the changes that its segments
//! do not show: delete requests, imports and gaps.

use super::ControlReplica;
use super::alerting_copy::{retire_alerting_copy, write_alerting_copy};
use crate::error::IngesterError;
use control::alerting_store::AlertingStore;
use control::catalog::{Catalog, InstallationId};
use control::state::{AnyPart, ControlPart, ControlState, FeatureVersion};
use integrity::catalog_copies;
use integrity::part_copies::PartCopyWriter;
use model::lock;
use node::{ProcessFault, ProcessHealth};
use objects::ObjectStorage;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const COPY_INTERVAL: Duration = Duration::from_secs(2);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);
/// Changes that are not saved after this time are a fault. With `COPY_INTERVAL`, it stays below the promised 30 s.
const MAX_UNSAVED_TIME: Duration = Duration::from_secs(20);
/// How long a process that stops waits for the bucket.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct StateCopier {
    control: ControlReplica,
    store: ObjectStorage,
    /// Locked while copies are written, so that they follow each other.
    progress: Arc<tokio::sync::Mutex<CopyProgress>>,
    last_error: Arc<Mutex<Option<String>>>,
}

/// What the bucket is known to have. A new term, or a bucket that was adopted, begins with nothing.
#[derive(Default)]
struct CopyProgress {
    term: u64,
    installation: Option<InstallationId>,
    catalog_version: u64,
    /// By the tag of the part.
    writers: BTreeMap<u8, PartCopyWriter>,
    alerting_copy_version: u64,
    is_alerting_copy_retired: bool,
}

impl StateCopier {
    pub fn new(control: ControlReplica, store: ObjectStorage) -> StateCopier {
        StateCopier { control, store, progress: Arc::default(), last_error: Arc::default() }
    }

    /// Never returns.
    pub async fn run(self, health: ProcessHealth) {
        loop {
            node::sleep_aligned(COPY_INTERVAL).await;
            let mut saving = Box::pin(self.save_until_done());
            while timeout(MAX_UNSAVED_TIME, &mut saving).await.is_err() {
                let cause = lock(&self.last_error).clone();
                let cause = cause.unwrap_or_else(|| "the object store has not answered yet".to_owned());
                health.report(ProcessFault::UnsavedChanges, Some(cause));
            }
            health.report(ProcessFault::UnsavedChanges, None);
        }
    }

    /// For a process that stops, and may continue elsewhere without its disk.
    pub async fn save_before_stop(&self) {
        let error = match timeout(STOP_TIMEOUT, self.save_changes()).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {STOP_TIMEOUT:?}"),
        };
        tracing::warn!(error, "the last changes may not be in the object store; keep the data folder");
    }

    async fn save_until_done(&self) {
        loop {
            let error = self.save_changes().await.err().map(|error| error.to_string());
            lock(&self.last_error).clone_from(&error);
            let Some(error) = error else { return };
            tracing::debug!(error, "changes were not copied to the object store; will retry");
            sleep(COPY_INTERVAL).await;
        }
    }

    /// Writes all copies that are due. Does nothing unless this node leads a group that has started.
    pub async fn save_changes(&self) -> Result<(), IngesterError> {
        let mut progress = self.progress.lock().await;
        let Some(term) = self.control.leading_term().filter(|_| self.control.check_started().is_ok()) else {
            return Ok(());
        };
        let installation = self.control.catalog().installation().cloned();
        if (progress.term, &progress.installation) != (term, &installation) {
            *progress = CopyProgress { term, installation, ..CopyProgress::default() };
        }

        // Each is tried even if the other fails.
        let parts = match self.control.feature_version() >= FeatureVersion::PART_COPIES {
            true => self.save_parts(&mut progress).await,
            false => self.save_for_older_members(&mut progress).await,
        };
        self.save_catalog(&mut progress).await.and(parts)
    }

    async fn save_parts(&self, progress: &mut CopyProgress) -> Result<(), IngesterError> {
        let state = self.control.state();
        let used_parts = Vec::from_iter(copied_parts(&state).filter(|part| part.version() > 0));
        let mut saved = Ok(());
        for part in &used_parts {
            saved = saved.and(self.save_part(progress, part).await);
        }
        saved?;

        if !progress.is_alerting_copy_retired && !used_parts.is_empty() {
            retire_alerting_copy(&self.store).await?;
            progress.is_alerting_copy_retired = true;
        }
        Ok(())
    }

    async fn save_part(&self, progress: &mut CopyProgress, part: &AnyPart) -> Result<(), IngesterError> {
        let writer = match progress.writers.entry(part.info.tag) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(PartCopyWriter::open(&self.store, part.info, progress.term).await?),
        };
        if writer.is_write_due(part) {
            self.confirm_leadership(progress.term).await?;
            writer.write(&self.store, part.clone()).await?;
        }
        Ok(())
    }

    async fn save_for_older_members(&self, progress: &mut CopyProgress) -> Result<(), IngesterError> {
        let part = self.control.part::<AlertingStore>();
        let version = part.version();
        if version != progress.alerting_copy_version {
            self.confirm_leadership(progress.term).await?;
            write_alerting_copy(&self.store, part).await?;
            progress.alerting_copy_version = version;
        }
        Ok(())
    }

    async fn save_catalog(&self, progress: &mut CopyProgress) -> Result<(), IngesterError> {
        let catalog = self.control.catalog();
        let needed_version = catalog.deletes().changed_version();
        if needed_version <= progress.catalog_version {
            return Ok(());
        }

        // The janitor and earlier leaders write copies too.
        if !catalog_copies::is_saved_twice(&self.store, needed_version).await? {
            self.confirm_leadership(progress.term).await?;
            catalog_copies::save_copy_twice(&self.store, &catalog).await?;
        }
        progress.catalog_version = needed_version;
        Ok(())
    }

    async fn confirm_leadership(&self, term: u64) -> Result<(), IngesterError> {
        self.control.confirm(CONFIRM_TIMEOUT).await?;
        if self.control.leading_term() == Some(term) { Ok(()) } else { Err(IngesterError::TermEnded { term }) }
    }
}

/// The parts that have [`integrity::part_copies`].
pub(super) fn copied_parts(state: &ControlState) -> impl Iterator<Item = &AnyPart> {
    state.parts().iter().filter(|part| part.info.is_backed_up && part.info.tag != Catalog::TAG)
}

//! The leader copies what people have saved to the bucket, so that it survives the loss of all disks.
//!
//! Each part that is backed up gets [`integrity::part_copies`]. The catalog is copied after the changes that its segments
//! do not show: delete requests, imports and gaps.
//!
//! The leader reads the copies of the parts back after each maintenance of the bucket, which checks that of the catalog.

use super::ControlReplica;
use super::alerting_copy::retire_alerting_copy;
use crate::error::IngesterError;
use control::catalog::{Catalog, HistoryId, InstallationId};
use control::retention::StoredLedger;
use control::state::{AnyPart, ControlPart, ControlState};
use integrity::ownership::OwnerMarker;
use integrity::part_copies::{PartCopyWriter, read_part_copy};
use integrity::{IntegrityError, catalog_copies};
use model::lock;
use node::{ProcessFault, ProcessHealth};
use objects::ObjectStorage;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const COPY_INTERVAL: Duration = Duration::from_secs(2);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);
/// Changes that are not saved after this time are a fault. With `COPY_INTERVAL`, it stays below the promised 30 s.
const MAX_UNSAVED_TIME: Duration = Duration::from_secs(20);
/// How long the acknowledgement of a save waits for its copy.
const MAX_COPY_WAIT: Duration = Duration::from_secs(1);
/// How long a process that stops waits for the bucket.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The copies are read back after this time even if no compactor runs.
const MAX_UNVERIFIED_TIME: Duration = Duration::from_hours(1);

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct StateCopier {
    control: ControlReplica,
    store: ObjectStorage,
    /// Locked while copies are written, so that they follow each other.
    progress: Arc<tokio::sync::Mutex<CopyProgress>>,
    last_error: Arc<Mutex<Option<String>>>,
}

/// What the bucket is known to have. A new term or history, or a bucket that was adopted, begins with nothing.
#[derive(Default)]
struct CopyProgress {
    term: u64,
    installation: Option<InstallationId>,
    history: HistoryId,
    catalog_version: u64,
    /// By the tag of the part.
    writers: BTreeMap<u8, PartCopyWriter>,
    is_alerting_copy_retired: bool,
}

/// Counts the commits that wait for their copy.
#[derive(Default)]
pub(super) struct CopyRequests {
    made: u64,
    served: u64,
    /// Whether one has waited in vain for the current round. Further ones then do not wait.
    is_overdue: bool,
}

impl ControlReplica {
    /// Has the committed changes copied now, and waits for that unless the bucket is slow or away.
    pub(super) async fn wait_for_copy(&self) {
        let requests = &self.shared.copy_requests;
        requests.send_modify(|requests| requests.made += 1);
        let number = requests.borrow().made;
        let mut changes = requests.subscribe();
        let copied = changes.wait_for(|requests| requests.served >= number || requests.is_overdue);
        if timeout(MAX_COPY_WAIT, copied).await.is_err() {
            requests.send_modify(|requests| requests.is_overdue = requests.served < number);
        }
    }
}

impl StateCopier {
    pub fn new(control: ControlReplica, store: ObjectStorage) -> StateCopier {
        StateCopier { control, store, progress: Arc::default(), last_error: Arc::default() }
    }

    /// Never returns.
    pub async fn run(self, health: ProcessHealth) {
        let mut verified_at = Instant::now();
        let mut verified_maintenance = 0;
        let mut requests = self.control.shared.copy_requests.subscribe();
        loop {
            tokio::select! {
                biased;
                _ = requests.wait_for(|requests| requests.made > requests.served) => {}
                () = node::sleep_aligned(COPY_INTERVAL) => {}
            }
            let served = requests.borrow().made;
            let mut saving = Box::pin(self.save_until_done());
            while timeout(MAX_UNSAVED_TIME, &mut saving).await.is_err() {
                let cause = lock(&self.last_error).clone();
                let cause = cause.unwrap_or_else(|| "the object store has not answered yet".to_owned());
                health.report(ProcessFault::UnsavedChanges, Some(cause));
            }
            health.report(ProcessFault::UnsavedChanges, None);
            self.control.shared.copy_requests.send_modify(|requests| {
                requests.served = served;
                requests.is_overdue = false;
            });

            let maintenance = self.control.part::<StoredLedger>().version();
            if maintenance != verified_maintenance || verified_at.elapsed() > MAX_UNVERIFIED_TIME {
                verified_maintenance = maintenance;
                verified_at = Instant::now();
                if let Err(error) = self.verify_copies().await {
                    tracing::warn!(%error, "cannot check the copies in the object store, retrying after compactor.interval");
                }
            }
        }
    }

    /// Makes the next round write the copies again that the bucket has lost or damaged.
    async fn verify_copies(&self) -> Result<(), IngesterError> {
        let mut progress = self.progress.lock().await;
        if self.control.leading_term() != Some(progress.term) {
            return Ok(());
        }
        // A start reads that object too.
        progress.is_alerting_copy_retired = false;

        let catalog = self.control.confirmed_catalog().await?;
        for (tag, writer) in &mut progress.writers {
            if !writer.verify(&self.store, |history| catalog.has_history(history)).await? {
                let part = self.control.find_part(*tag)?.info.name;
                tracing::warn!(part, "a copy in the object store is lost or damaged; writing it again");
            }
        }
        Ok(())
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
        let history = self.control.catalog().history();
        if (progress.term, &progress.installation, progress.history) != (term, &installation, history) {
            *progress = CopyProgress { term, installation, history, ..CopyProgress::default() };
        }

        // Each is tried even if the other fails.
        let parts = self.save_parts(&mut progress).await;
        self.save_catalog(&mut progress).await.and(parts)
    }

    async fn save_parts(&self, progress: &mut CopyProgress) -> Result<(), IngesterError> {
        let state = self.control.state();
        let mut saved = Ok(());
        for part in copied_parts(&state) {
            let result = self.save_part(progress, part).await;
            // A part that was never used has no changes that could be lost.
            if part.version() > 0 {
                saved = saved.and(result);
            }
        }
        saved?;

        if !progress.is_alerting_copy_retired && copied_parts(&state).any(|part| part.version() > 0) {
            retire_alerting_copy(&self.store).await?;
            progress.is_alerting_copy_retired = true;
        }
        Ok(())
    }

    async fn save_part(&self, progress: &mut CopyProgress, kind: &AnyPart) -> Result<(), IngesterError> {
        let writer = match progress.writers.entry(kind.info.tag) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(self.open_writer(kind, progress.term).await?),
        };
        let part = self.control.find_part(kind.info.tag)?;
        if part.version() > 0 && writer.is_write_due(&part) {
            self.confirm_leadership(progress.term).await?;
            writer.write(&self.store, part).await?;
        }
        Ok(())
    }

    /// The first write replaces the copy in the bucket. That copy is the newer one if the disks were rolled back, and may
    /// have revoked tokens, so it is taken over before.
    async fn open_writer(&self, kind: &AnyPart, term: u64) -> Result<PartCopyWriter, IngesterError> {
        let catalog = self.control.catalog();
        let mut writer = PartCopyWriter::open(&self.store, kind.info, catalog.history().tag_term(term)).await?;
        if writer.newest_history().is_none() {
            return Ok(writer);
        }
        self.store.check_owner().await?;

        // After a takeover, a copy of an unknown history is the one that this group has started from.
        if matches!(OwnerMarker::read(&self.store).await?, OwnerMarker::Claimed(claim) if !claim.is_takeover) {
            let confirmed = self.control.confirmed_catalog().await?;
            writer.set_foreign_aside(&self.store, |history| confirmed.has_history(history)).await?;
        }

        // Any released installation may have written a copy without an id.
        let is_own = |history| history != HistoryId::UNNAMED && catalog.has_history(history);
        if !writer.newest_history().is_some_and(is_own) {
            return Ok(writer);
        }
        match read_part_copy(&self.store, kind).await {
            Ok(Some(copy)) => {
                self.confirm_leadership(term).await?;
                self.control.catch_up_with_copy(&self.control.find_part(kind.info.tag)?, &copy).await?;
            }
            Ok(None) | Err(IntegrityError::DamagedPartCopy { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(writer)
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

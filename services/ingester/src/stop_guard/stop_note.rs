//! The object `control/stopped.json`. It says that the cluster has stopped with all rows in the bucket, so that
//! ingesters with empty disks lose nothing if they continue from there.
//!
//! Backups leave the object out.

use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::ingester::Ingester;
use control::catalog::Catalog;
use integrity::backup::{BackupError, ControlSnapshot};
use integrity::catalog_copies::save_copy;
use model::{GroupId, ShardId};
use objects::{ObjectStorage, ObjectStorageError};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use transport::v1::StopPhase;

const NOTE_OBJECT: &str = "control/stopped.json";
const LEADERSHIP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub(crate) struct StopNote {
    /// The setting `cluster.name`.
    pub cluster: String,
    /// Below feature version 8, the bucket has no other copy of the hashes of tokens.
    pub parts: ControlSnapshot,
    /// The last log index that is in segments, by shard.
    flushed: Vec<(GroupId, u64)>,
}

impl StopNote {
    /// Also writes a current copy of the catalog.
    pub async fn write(control: &ControlReplica, cluster: &str, store: &ObjectStorage) -> Result<(), IngesterError> {
        let parts = control.take_snapshot().await?.without_catalog();
        let catalog = control.catalog();
        save_copy(store, &catalog).await?;
        let table = control.table().borrow().clone();
        let flushed = table.groups().map(|(group, _)| (group, flushed_through(&catalog, group))).collect();
        let note = StopNote { cluster: cluster.to_owned(), parts, flushed };
        Ok(store.put(NOTE_OBJECT, serde_json::to_vec(&note).map_err(BackupError::from)?.into()).await?)
    }

    /// Ignores a note after which rows were flushed, as by a version that does not remove it. Lists the bucket.
    pub async fn read_if_current(store: &ObjectStorage) -> Result<Option<StopNote>, IngesterError> {
        let Some(json) = store.get_if_exists(NOTE_OBJECT).await? else { return Ok(None) };
        let damaged = |error| IngesterError::CatalogRebuild { why: format!("repair or delete {NOTE_OBJECT}: {error}") };
        let note: StopNote = serde_json::from_slice(&json).map_err(damaged)?;
        let catalog = node::poll_blocking(integrity::rebuild_catalog(store)).await?.catalog;
        let is_current = note.flushed.iter().all(|(group, through)| flushed_through(&catalog, *group) == *through);
        Ok(is_current.then_some(note))
    }

    async fn remove(store: &ObjectStorage) -> Result<(), ObjectStorageError> {
        match store.size(NOTE_OBJECT).await {
            Ok(_) => store.delete(NOTE_OBJECT).await,
            Err(ObjectStorageError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

fn flushed_through(catalog: &Catalog, group: GroupId) -> u64 {
    ShardId::from_group(group).map_or(0, |shard| catalog.shard(shard).through)
}

/// The note is wrong as soon as the cluster runs again, so each new leader of the control group removes it.
pub(crate) async fn remove_notes_while_running(ingester: Ingester) {
    let control = ingester.control();
    let store = ingester.bucket_claims().store();
    let mut done_in_term = None;
    loop {
        node::sleep_aligned(LEADERSHIP_CHECK_INTERVAL).await;
        let term = control.leading_term();
        if term.is_none() || term == done_in_term || control.is_new() || ingester.stop_phase() >= StopPhase::Closed {
            continue;
        }
        match StopNote::remove(&store).await {
            Ok(()) => done_in_term = term,
            Err(error) => tracing::debug!(%error, "the note of the last stop was not removed; will retry"),
        }
    }
}

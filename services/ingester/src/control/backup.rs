//! The control group's part in backups: a snapshot for `ouro backup`, and the restore into a new group.

use super::alerting_copy::read_alerting_copy;
use super::{ControlReplica, check_cluster_reply, run_blocking};
use crate::error::IngesterError;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use control::catalog::Catalog;
use control::state::{AnyPart, ClusterCommand, ControlPart, ControlStateError, FeatureVersion, encode_restore_entry};
use http_server::{GET, RouteTable};
use integrity::backup::{BackupError, ControlSnapshot, restored_part_object};
use objects::ObjectStorage;
use std::time::Duration;

/// How long a snapshot waits for a majority to confirm this node's copy.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

impl ControlReplica {
    /// `GET /snapshot`: the parts that are backed up, with every change that was committed before the request.
    pub fn snapshot_router(&self) -> Router {
        RouteTable::new(self.clone()).route("/snapshot", GET, serve_snapshot).into_router()
    }

    pub(crate) async fn take_snapshot(&self) -> Result<ControlSnapshot, IngesterError> {
        self.confirm(CONFIRM_TIMEOUT).await?;
        let state = self.state();
        Ok(run_blocking(move || ControlSnapshot::new(&state)).await??)
    }

    pub(super) async fn encode_snapshot(&self) -> Result<Vec<u8>, IngesterError> {
        let snapshot = self.take_snapshot().await?;
        Ok(run_blocking(move || serde_json::to_vec(&snapshot)).await?.map_err(BackupError::from)?)
    }
}

async fn serve_snapshot(State(control): State<ControlReplica>) -> Result<Vec<u8>, (StatusCode, String)> {
    let snapshot = control.encode_snapshot().await;
    snapshot.map_err(|error| (StatusCode::SERVICE_UNAVAILABLE, format!("cannot read the control group: {error}\n")))
}

/// Fills a new control group that this node leads. Each step can be interrupted at any point and repeated, also by
/// another leader: only what the group still lacks is committed.
#[derive(Clone, Copy)]
pub(crate) struct StateRestore<'a> {
    pub control: &'a ControlReplica,
    /// The highest version that all running members support.
    pub supported: FeatureVersion,
}

impl StateRestore<'_> {
    /// Takes over what `ouro restore` has left in the store, or else the copy of saved rules and silences.
    pub async fn restore_saved_parts(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        let now = model::clock::unix_millis() as u64;
        let state = self.control.state();
        for kind in state.parts().iter().filter(|part| part.info.is_backed_up && part.info.tag != Catalog::TAG) {
            let name = restored_part_object(kind.info.name);
            let Some(json) = store.get_if_exists(&name).await? else { continue };
            let damaged = |error| IngesterError::CatalogRebuild { why: format!("repair or delete {name}: {error}") };
            let kind = kind.clone();
            self.restore_part(run_blocking(move || kind.decode_backup(&json, now)).await?.map_err(damaged)?).await?;
            // A later rebuild of the catalog must not bring back tokens that were revoked in between.
            store.delete(&name).await?;
        }
        match read_alerting_copy(store).await? {
            Some(copy) => self.restore_part(AnyPart::new(copy.restored(now))).await,
            None => Ok(()),
        }
    }

    /// The last step: the group is no longer new afterwards.
    pub async fn restore_catalog(&self, catalog: Catalog) -> Result<(), IngesterError> {
        self.restore_part(AnyPart::new(catalog.restored_into(&self.control.catalog()))).await
    }

    /// Does nothing if the part is restored already.
    async fn restore_part(&self, wanted: AnyPart) -> Result<(), IngesterError> {
        let tag = wanted.info.tag;
        let current = self.control.state().find_part(tag).cloned().ok_or(ControlStateError::UnknownCommand)?;
        if current.version() > 0 || wanted.version() == 0 {
            return Ok(());
        }
        self.raise_feature_version().await?;
        for page in wanted.pages_since(&current) {
            check_cluster_reply(&self.control.commit_entry(encode_restore_entry(tag, &page?).into()).await?)?;
            fail::fail_point!("restore::after_page");
        }
        tracing::info!(part = wanted.info.name, size = %model::ByteSize(wanted.size_bytes()), "restored");
        Ok(())
    }

    async fn raise_feature_version(&self) -> Result<(), IngesterError> {
        if self.control.feature_version() < self.supported {
            self.control.commit_to_cluster(&ClusterCommand::RaiseVersion { version: self.supported }).await?;
        }
        if self.control.feature_version() < FeatureVersion::PAGED_RESTORE {
            let why = "members of an older release are running; upgrade or stop those that `ouro ring` names";
            return Err(IngesterError::CatalogRebuild { why: why.to_owned() });
        }
        Ok(())
    }
}

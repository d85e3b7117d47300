//! Rule groups, notification configurations and silences. The leader keeps a copy in the object store, so they survive
//! the loss of all disks and are part of every backup.

use super::ControlReplica;
use crate::error::IngesterError;
use crate::ingester::Ingester;
use alerting_store::AlertingStore;
use control_state::ControlPart;
use objects::ObjectStorage;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::Instant;
use tonic::{Request, Response, Status};
use transport::v1::alerting_server::Alerting;
use transport::v1::{CommitReply, CommitRequest, FetchAlertingReply, FetchAlertingRequest};

const COPY_FOLDER: &str = "alerting";
const COPY_OBJECT: &str = "alerting/documents.json";
const COPY_INTERVAL: Duration = Duration::from_secs(2);
const RESTORE_BYTES_PER_ENTRY: usize = 256 << 10;
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);

impl ControlReplica {
    fn alerting(&self) -> Arc<AlertingStore> {
        self.part()
    }

    async fn confirmed_alerting(&self) -> Result<Arc<AlertingStore>, IngesterError> {
        self.group()?.read_index(Instant::now() + CONFIRM_TIMEOUT).await.map_err(IngesterError::Control)?;
        Ok(self.alerting())
    }

    /// Writes the copy after changes, while this node leads.
    pub async fn copy_alerting(self, store: ObjectStorage) {
        let mut copied_version = 0;
        loop {
            tokio::time::sleep(COPY_INTERVAL).await;
            if self.leading_term().is_some()
                && self.check_restored().is_ok()
                && self.alerting().version != copied_version
                && let Ok(alerting) = self.confirmed_alerting().await
            {
                match store.put(COPY_OBJECT, serde_json::to_vec(&alerting).unwrap_or_default().into()).await {
                    Ok(()) => copied_version = alerting.version,
                    Err(error) => {
                        tracing::warn!(%error, "failed to copy rules and silences to the object store; will retry")
                    }
                }
            }
        }
    }

    /// Loads the copy, if there is one, into a new control group.
    pub async fn restore_alerting(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        if !store.list(COPY_FOLDER).await?.iter().any(|object| object.name == COPY_OBJECT) {
            return Ok(());
        }
        let damaged = |error| IngesterError::CatalogRebuild { why: format!("repair or delete {COPY_OBJECT}: {error}") };
        let copy = serde_json::from_slice(&store.get(COPY_OBJECT).await?).map_err(damaged)?;
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        while let Some(command) = self.alerting().next_restore_command(&copy, RESTORE_BYTES_PER_ENTRY, now) {
            self.commit_command(AlertingStore::TAG, command.encode().into(), false).await?;
        }
        Ok(())
    }

    /// A change before the restore would prevent it, and a copy would lack documents. Placement begins after the restore.
    fn check_restored(&self) -> Result<(), Status> {
        match self.table().borrow().version() {
            0 => Err(Status::unavailable("the cluster is starting")),
            _ => Ok(()),
        }
    }
}

#[tonic::async_trait]
impl Alerting for Ingester {
    async fn commit(&self, request: Request<CommitRequest>) -> Result<Response<CommitReply>, Status> {
        self.control().check_restored()?;
        let CommitRequest { command, forwarded } = request.into_inner();
        let reply =
            self.control().commit_command(AlertingStore::TAG, command, !forwarded).await.map_err(|e| e.status())?;
        Ok(Response::new(CommitReply { reply }))
    }

    async fn fetch(&self, request: Request<FetchAlertingRequest>) -> Result<Response<FetchAlertingReply>, Status> {
        self.control().check_restored()?;
        let alerting = self.control().confirmed_alerting().await.map_err(|e| e.status())?;
        let update = serde_json::to_vec(&alerting.update_since(request.into_inner().known)).unwrap_or_default();
        Ok(Response::new(FetchAlertingReply { update: update.into() }))
    }
}

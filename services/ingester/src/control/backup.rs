//! The control group's part in backups: a snapshot for `ouro backup`, and the credentials that `ouro restore` left.

use super::ControlReplica;
use crate::error::IngesterError;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{BoxError, Router};
use backup::{ControlSnapshot, RESTORED_CREDENTIALS};
use control_state::ControlPart;
use credentials::{CredentialCommand, CredentialKind, CredentialReply, CredentialState};
use objects::{ObjectStorage, ObjectStorageError};
use std::time::Duration;
use tokio::time::Instant;

/// How long a snapshot waits for a majority to confirm this node's copy.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

impl ControlReplica {
    /// `GET /snapshot`: the catalog and the credentials, with every change that was committed before the request.
    pub fn snapshot_router(&self) -> Router {
        Router::new().route("/snapshot", get(serve_snapshot)).with_state(self.clone())
    }

    async fn encode_snapshot(&self) -> Result<Vec<u8>, BoxError> {
        self.group()?.read_index(Instant::now() + CONFIRM_TIMEOUT).await?;
        let state = self.shared.lock().state.clone();
        let encode = move || -> Result<Vec<u8>, BoxError> {
            let credentials = serde_json::to_vec(&lasting_credentials(state.part::<CredentialState>()))?;
            Ok(serde_json::to_vec(&ControlSnapshot::new(state.part::<catalog::Catalog>(), &credentials)?)?)
        };
        tokio::task::spawn_blocking(encode).await?
    }

    /// Takes over the credentials of a restored backup, if there is one. This node must lead a new control group.
    pub(crate) async fn adopt_restored_backup(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        self.restore_credentials(store).await.map_err(|error| IngesterError::CatalogRebuild { why: error.to_string() })
    }

    async fn restore_credentials(&self, store: &ObjectStorage) -> Result<(), BoxError> {
        let commands: Vec<CredentialCommand> = match store.get(RESTORED_CREDENTIALS).await {
            Err(ObjectStorageError::NotFound { .. }) => return Ok(()),
            json => serde_json::from_slice(&json?)?,
        };
        for command in &commands {
            let reply = self.commit_command(CredentialState::TAG, command.encode().into(), false).await?;
            serde_json::from_slice::<CredentialReply>(&reply)??;
        }
        // A later rebuild of the catalog must not bring back tokens that were revoked in between.
        store.delete(RESTORED_CREDENTIALS).await?;
        tracing::info!(count = commands.len(), "tokens and groups restored from a backup");
        Ok(())
    }
}

async fn serve_snapshot(State(control): State<ControlReplica>) -> Result<Vec<u8>, (StatusCode, String)> {
    let snapshot = control.encode_snapshot().await;
    snapshot.map_err(|error| (StatusCode::SERVICE_UNAVAILABLE, format!("cannot read the control group: {error}\n")))
}

/// The commands that create all tokens and groups again. Sessions and sign-in links are left out.
fn lasting_credentials(state: &CredentialState) -> Vec<CredentialCommand> {
    let tokens = state.records.values().filter(|record| record.kind == CredentialKind::Token);
    let tokens = tokens.map(|record| CredentialCommand::Create { record: Box::new(record.clone()), proof: None });
    let groups = state.groups.clone().into_iter();
    tokens.chain(groups.map(|(name, mapping)| CredentialCommand::SetGroup { name, mapping: Some(mapping) })).collect()
}

//! The snapshot of the control group for `ouro backup`.

use super::{ControlReplica, run_blocking};
use crate::error::IngesterError;
use axum::Router;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use control::catalog::{BackupMark, CatalogCommand};
use http_server::{GET, RouteTable};
use integrity::backup::{BackupError, ControlSnapshot};
use serde::Deserialize;
use std::time::Duration;

/// How long a snapshot waits for a majority to confirm this node's copy.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
struct SnapshotParams {
    /// Added to the catalog first.
    mark: Option<BackupMark>,
}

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

async fn serve_snapshot(
    State(control): State<ControlReplica>,
    Query(params): Query<SnapshotParams>,
) -> Result<Vec<u8>, (StatusCode, String)> {
    let unavailable = |error| (StatusCode::SERVICE_UNAVAILABLE, format!("cannot read the control group: {error}\n"));
    if let Some(mark) = params.mark {
        control.commit_catalog(&CatalogCommand::MarkBackup { mark }).await.map_err(unavailable)?;
    }
    control.encode_snapshot().await.map_err(unavailable)
}

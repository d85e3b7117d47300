//! Tokens, sessions and groups, for the members that check requests.

use super::ControlReplica;
use crate::error::IngesterError;
use crate::ingester::Ingester;
use bytes::Bytes;
use control_state::ControlPart;
use credentials::{CredentialCommand, CredentialState};
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Request, Response, Status};
use transport::v1::credentials_server::Credentials;
use transport::v1::{CommitReply, CommitRequest, FetchCredentialsReply, FetchCredentialsRequest, RecordUseRequest};

/// How long a fetch waits for a majority to confirm this node's copy.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

impl ControlReplica {
    async fn fetch_credentials(&self, known: u64) -> Result<FetchCredentialsReply, IngesterError> {
        let is_current = self.group()?.read_index(Instant::now() + CONFIRM_TIMEOUT).await.is_ok();
        let own = self.part::<CredentialState>();
        // A node that lags must not bring revoked tokens back. A lower version that is confirmed is that of a new
        // control group, after `ouro catalog rebuild --lost`.
        let replaces = own.version > known || (is_current && own.version < known);
        Ok(FetchCredentialsReply { state: if replaces { own.encode().into() } else { Bytes::new() }, is_current })
    }
}

#[tonic::async_trait]
impl Credentials for Ingester {
    async fn commit(&self, request: Request<CommitRequest>) -> Result<Response<CommitReply>, Status> {
        let CommitRequest { command, forwarded } = request.into_inner();
        let reply =
            self.control().commit_command(CredentialState::TAG, command, !forwarded).await.map_err(|e| e.status())?;
        Ok(Response::new(CommitReply { reply }))
    }

    async fn record_use(&self, request: Request<RecordUseRequest>) -> Result<Response<CommitReply>, Status> {
        let RecordUseRequest { ids, now } = request.into_inner();
        let command = CredentialCommand::RecordUse { ids, now }.encode().into();
        Credentials::commit(self, Request::new(CommitRequest { command, forwarded: false })).await
    }

    async fn fetch(
        &self,
        request: Request<FetchCredentialsRequest>,
    ) -> Result<Response<FetchCredentialsReply>, Status> {
        self.control().fetch_credentials(request.into_inner().known).await.map(Response::new).map_err(|e| e.status())
    }
}

//! The calls of members that do not know the service `ControlPlane`: one set for each part. `mesh::access` checks roles.

use super::{CATALOG_CONFIRM_TIMEOUT, CONFIRM_TIMEOUT, ControlReplica, deletes, initial_signals, run_blocking};
use bytes::Bytes;
use control::alerting_store::AlertingStore;
use control::catalog::Catalog;
use control::credentials::{CredentialCommand, CredentialState};
use control::ha_tracker::{ElectionChanges, ReplicaElections};
use control::placement::PlacementTable;
use control::rule_leases::RuleLeases;
use control::state::ControlPart;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Request, Response, Result};
use transport::v1::alerting_server::Alerting;
use transport::v1::control_server::Control;
use transport::v1::credentials_server::Credentials;
use transport::v1::elections_server::Elections;
use transport::v1::rules_server::Rules;
use transport::v1::{self, CommitReply, CommitRequest};

/// How long a request for a newer placement or newer elections waits for them.
const MAX_CHANGE_WAIT: Duration = Duration::from_secs(10);
const ALERTING_CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);

impl ControlReplica {
    async fn commit_request<P: ControlPart>(&self, request: CommitRequest) -> Result<Response<CommitReply>> {
        let reply = self.commit_for_member(P::TAG, request.command, request.forwarded).await?;
        Ok(Response::new(CommitReply { reply }))
    }

    async fn wait_for_newer<P: ControlPart>(&self, known: u64) -> Arc<P> {
        let _ = timeout(MAX_CHANGE_WAIT, self.wait_for_version(P::TAG, known.saturating_add(1))).await;
        self.part()
    }
}

#[tonic::async_trait]
impl Control for ControlReplica {
    async fn delete(&self, request: Request<v1::DeleteRequest>) -> Result<Response<v1::DeleteReply>> {
        deletes::commit_delete(self, request.into_inner()).await.map(Response::new)
    }

    async fn remove_tenant(
        &self,
        request: Request<v1::RemoveTenantRequest>,
    ) -> Result<Response<v1::RemoveTenantReply>> {
        deletes::remove_tenant(self, &request.into_inner().tenant).await?;
        Ok(Response::new(v1::RemoveTenantReply {}))
    }

    async fn catalog(&self, request: Request<v1::CatalogRequest>) -> Result<Response<v1::CatalogReply>> {
        let encode: fn(&Catalog) -> Vec<u8> = if initial_signals::gets_whole_catalog(&request) {
            Catalog::encode
        } else {
            initial_signals::encode_catalog
        };
        let v1::CatalogRequest { at_least, known, confirmed } = request.into_inner();
        if confirmed {
            self.confirm(CATALOG_CONFIRM_TIMEOUT).await?;
        }
        let catalog = self.catalog_at_least(at_least).await;
        let version = catalog.version();
        let json = match version == known {
            true => Vec::new(),
            false => run_blocking(move || encode(&catalog)).await?,
        };
        Ok(Response::new(v1::CatalogReply { version, catalog: json.into() }))
    }

    async fn propose(&self, request: Request<v1::ProposeRequest>) -> Result<Response<v1::ProposeReply>> {
        let v1::ProposeRequest { command, forwarded } = request.into_inner();
        Ok(Response::new(v1::ProposeReply { reply: self.commit_for_member(Catalog::TAG, command, forwarded).await? }))
    }

    async fn placement(&self, request: Request<v1::PlacementRequest>) -> Result<Response<v1::PlacementReply>> {
        let known = request.get_ref().known;
        let knows_all_signals = initial_signals::knows_all_signals(&request);
        let table = self.wait_for_newer::<PlacementTable>(known).await;
        let version = table.version();
        let json = match knows_all_signals {
            _ if version == known => Bytes::new(),
            true => table.encode().into(),
            false => initial_signals::encode_placement(&table).into(),
        };
        Ok(Response::new(v1::PlacementReply { version, table: json }))
    }
}

#[tonic::async_trait]
impl Rules for ControlReplica {
    async fn commit(&self, request: Request<CommitRequest>) -> Result<Response<CommitReply>> {
        self.commit_request::<RuleLeases>(request.into_inner()).await
    }
}

#[tonic::async_trait]
impl Elections for ControlReplica {
    async fn elect(&self, request: Request<v1::ElectRequest>) -> Result<Response<v1::ElectReply>> {
        let v1::ElectRequest { command, forwarded } = request.into_inner();
        let reply = self.commit_for_member(ReplicaElections::TAG, command, forwarded).await?;
        Ok(Response::new(v1::ElectReply { reply }))
    }

    async fn elected(&self, request: Request<v1::ElectedRequest>) -> Result<Response<v1::ElectedReply>> {
        let known = request.into_inner().known;
        let elections = self.wait_for_newer::<ReplicaElections>(known).await;
        let changes = match elections.version() >= known {
            true => elections.elected_since(known),
            false => ElectionChanges { version: known, ..ElectionChanges::default() },
        };
        Ok(Response::new(v1::ElectedReply { changes: serde_json::to_vec(&changes).unwrap_or_default().into() }))
    }
}

#[tonic::async_trait]
impl Credentials for ControlReplica {
    async fn commit(&self, request: Request<CommitRequest>) -> Result<Response<CommitReply>> {
        self.commit_request::<CredentialState>(request.into_inner()).await
    }

    async fn record_use(&self, request: Request<v1::RecordUseRequest>) -> Result<Response<CommitReply>> {
        let v1::RecordUseRequest { ids, now } = request.into_inner();
        let command = CredentialCommand::RecordUse { ids, now }.encode().into();
        self.commit_request::<CredentialState>(CommitRequest { command, forwarded: false }).await
    }

    async fn fetch(
        &self,
        request: Request<v1::FetchCredentialsRequest>,
    ) -> Result<Response<v1::FetchCredentialsReply>> {
        let known = request.into_inner().known;
        let is_current = self.confirm(CONFIRM_TIMEOUT).await.is_ok();
        let own = self.part::<CredentialState>();
        // A node that lags must not bring revoked tokens back. A lower version that is confirmed is that of a new
        // control group, after `ouro catalog rebuild --lost`.
        let replaces = own.version > known || (is_current && own.version < known);
        let state = if replaces { own.encode().into() } else { Bytes::new() };
        Ok(Response::new(v1::FetchCredentialsReply { state, is_current }))
    }
}

#[tonic::async_trait]
impl Alerting for ControlReplica {
    async fn commit(&self, request: Request<CommitRequest>) -> Result<Response<CommitReply>> {
        self.commit_request::<AlertingStore>(request.into_inner()).await
    }

    async fn fetch(&self, request: Request<v1::FetchAlertingRequest>) -> Result<Response<v1::FetchAlertingReply>> {
        self.confirm(ALERTING_CONFIRM_TIMEOUT).await?;
        let update = self.part::<AlertingStore>().update_since(request.into_inner().known);
        Ok(Response::new(v1::FetchAlertingReply { update: serde_json::to_vec(&update).unwrap_or_default().into() }))
    }
}

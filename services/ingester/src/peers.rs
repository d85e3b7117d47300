//! Calls to the other ingesters.

use crate::error::IngesterError;
use alerting_store::AlertingStore;
use bytes::Bytes;
use catalog::{Catalog, InstallationId};
use control_state::{ControlPart, encode_entry};
use credentials::CredentialState;
use futures::future::join_all;
use ha_tracker::ReplicaElections;
use mesh::Mesh;
use model::{Role, ShardId};
use rand::seq::IndexedRandom;
use rule_leases::RuleLeases;
use std::time::Duration;
use tokio::time::timeout;
use transport::link::MAX_MESSAGE_BYTES;
use transport::v1::alerting_client::AlertingClient;
use transport::v1::credentials_client::CredentialsClient;
use transport::v1::{CatalogRequest, CommitRequest, ElectRequest, FlushRequest, ForwardRequest, ProposeRequest};
use transport::v1::{control_client::ControlClient, elections_client::ElectionsClient};
use transport::v1::{ingest_client::IngestClient, rules_client::RulesClient};
use transport::{ServiceLink, rows};

/// How long another ingester may take to answer.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub struct IngesterPeers {
    mesh: Option<Mesh>,
}

impl IngesterPeers {
    /// For an ingester that runs alone.
    pub fn none() -> IngesterPeers {
        IngesterPeers { mesh: None }
    }

    pub fn with_mesh(mesh: Mesh) -> IngesterPeers {
        IngesterPeers { mesh: Some(mesh) }
    }

    fn link(&self, node: u64) -> Result<ServiceLink, IngesterError> {
        self.mesh.as_ref().and_then(|mesh| mesh.link_to(node)).ok_or(IngesterError::UnknownPeer { node })
    }

    /// Forwards a command for the part with this tag to the leader of the control group.
    pub async fn forward_command(&self, node: u64, tag: u8, command: Bytes) -> Result<Bytes, IngesterError> {
        let link = self.link(node)?;
        let forwarded = true;
        // Older leaders have a call for each of their parts, and none for all.
        Ok(match tag {
            Catalog::TAG => {
                await_reply(node, ControlClient::new(link).propose(ProposeRequest { command, forwarded })).await?.reply
            }
            RuleLeases::TAG => {
                await_reply(node, RulesClient::new(link).commit(CommitRequest { command, forwarded })).await?.reply
            }
            ReplicaElections::TAG => {
                await_reply(node, ElectionsClient::new(link).elect(ElectRequest { command, forwarded })).await?.reply
            }
            CredentialState::TAG => {
                await_reply(node, CredentialsClient::new(link).commit(CommitRequest { command, forwarded }))
                    .await?
                    .reply
            }
            AlertingStore::TAG => {
                await_reply(node, AlertingClient::new(link).commit(CommitRequest { command, forwarded })).await?.reply
            }
            _ => {
                let request = ForwardRequest { entry: encode_entry(tag, &command).into() };
                await_reply(node, ControlClient::new(link).forward(request)).await?.reply
            }
        })
    }

    /// Reads the catalog from a random ingester.
    pub async fn fetch_catalog(&self) -> Result<Catalog, IngesterError> {
        let node = self.other_ingesters().choose(&mut rand::rng()).copied();
        self.fetch_catalog_from(node.ok_or(IngesterError::NoIngester)?).await
    }

    /// Returns the id of the installation if any other ingester knows it.
    pub async fn find_installation(&self) -> Option<InstallationId> {
        let ask = async |node| self.fetch_catalog_from(node).await.ok()?.installation().cloned();
        join_all(self.other_ingesters().into_iter().map(ask)).await.into_iter().flatten().next()
    }

    fn other_ingesters(&self) -> Vec<u64> {
        let Some(mesh) = &self.mesh else { return Vec::new() };
        let members = mesh.members().borrow().clone();
        members.with_role(Role::Ingester).map(|member| member.id).filter(|id| *id != mesh.me().id).collect()
    }

    async fn fetch_catalog_from(&self, node: u64) -> Result<Catalog, IngesterError> {
        let mut client = ControlClient::new(self.link(node)?).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let request = CatalogRequest { at_least: 0, known: u64::MAX, confirmed: true };
        Ok(Catalog::decode(&await_reply(node, client.catalog(request)).await?.catalog)?)
    }

    /// Asks the leader of a shard to flush it soon, without waiting for it.
    pub async fn request_flush(&self, node: u64, shard: ShardId) -> Result<(), IngesterError> {
        let request = FlushRequest { wait: false, shard: Some(rows::encode_shard(shard)) };
        await_reply(node, IngestClient::new(self.link(node)?).flush(request)).await.map(drop)
    }
}

async fn await_reply<T>(
    node: u64,
    call: impl Future<Output = tonic::Result<tonic::Response<T>>>,
) -> Result<T, IngesterError> {
    let why = match timeout(COMMIT_TIMEOUT, call).await {
        Ok(Ok(reply)) => return Ok(reply.into_inner()),
        Ok(Err(status)) => status.message().to_owned(),
        Err(_) => format!("it did not answer within {COMMIT_TIMEOUT:?}"),
    };
    Err(IngesterError::PeerFailed { node, why })
}

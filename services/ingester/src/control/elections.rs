//! The elections of HA replicas, for distributors.

use super::ControlReplica;
use crate::ingester::Ingester;
use control_state::ControlPart;
use ha_tracker::{ElectionChanges, ReplicaElections};
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Request, Response, Status};
use transport::v1::elections_server::Elections;
use transport::v1::{ElectReply, ElectRequest, ElectedReply, ElectedRequest};

/// How long a request waits for changes if there are none.
const MAX_CHANGES_WAIT: Duration = Duration::from_secs(10);

impl ControlReplica {
    /// Waits for changes after version `known`, and returns none after `WAIT`. Also waits if the distributor knows a
    /// newer version than this node.
    async fn wait_for_elections(&self, known: u64) -> ElectionChanges {
        let mut versions = self.shared.elections_version.subscribe();
        let _ = timeout(MAX_CHANGES_WAIT, versions.wait_for(|now| *now > known)).await;
        let elections = self.part::<ReplicaElections>();
        match elections.version() >= known {
            true => elections.changes_since(known),
            false => ElectionChanges { version: known, ..ElectionChanges::default() },
        }
    }
}

#[tonic::async_trait]
impl Elections for Ingester {
    async fn elect(&self, request: Request<ElectRequest>) -> Result<Response<ElectReply>, Status> {
        let ElectRequest { command, forwarded } = request.into_inner();
        let reply =
            self.control().commit_command(ReplicaElections::TAG, command, !forwarded).await.map_err(|e| e.status())?;
        Ok(Response::new(ElectReply { reply }))
    }

    async fn elected(&self, request: Request<ElectedRequest>) -> Result<Response<ElectedReply>, Status> {
        let changes = self.control().wait_for_elections(request.into_inner().known).await;
        Ok(Response::new(ElectedReply { changes: serde_json::to_vec(&changes).unwrap_or_default().into() }))
    }
}

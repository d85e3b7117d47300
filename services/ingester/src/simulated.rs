//! An ingester of a simulated cluster: the production code, with a mesh and a Raft host that the simulation provides.

use crate::error::IngesterError;
use crate::ingester::Ingester;
use crate::join::JoiningNode;
use crate::node_id;
use crate::settings::IngesterSettings;
use consensus::{RaftGroup, RaftHost};
use control::placement::PlacementCommand;
use control::retention::StoredLedger;
use control::state::ControlPart;
use futures::future::join_all;
use mesh::Mesh;
use model::{ShardCounts, ShardId, Signal, TenantId};
use node::ProcessNode;
use objects::ObjectStorage;
use signals::SignalRegistry;
use std::path::Path;
use std::sync::Arc;
use tenancy::LimitTable;
use tonic::service::Routes;
use transport::status::{self, RetryAdvice};

/// Returns the Raft id; see the `node_id` module.
pub async fn node_id(
    folder: &Path,
    cluster: &str,
    member: &str,
    settings: &IngesterSettings,
    store: &ObjectStorage,
    drawn: u64,
) -> Result<consensus::NodeId, IngesterError> {
    node_id::node_id(folder, cluster, member, &settings.placement.control, store, || drawn).await
}

/// Starts to keep the shards that are placed on this node. Returns the gRPC services for other members.
pub fn join(
    (host, me): (RaftHost, consensus::NodeId),
    mesh: &Mesh,
    settings: &IngesterSettings,
    signals: SignalRegistry,
    shards: ShardCounts,
    store: ObjectStorage,
    node: &ProcessNode,
) -> Result<(Ingester, Routes), IngesterError> {
    let joining_node =
        JoiningNode { host, me, mesh: mesh.clone(), settings, signals, shards, recovery_ledger: Default::default() };
    Ingester::start(joining_node, Arc::new(LimitTable::default()), store, node)
}

/// Flushes all shards that this node leads. Ignores those that have another leader by now.
pub async fn flush(ingester: &Ingester) -> Result<(), IngesterError> {
    let led = groups(ingester).into_iter().filter(|(_, serves)| *serves);
    let shards = led.filter_map(|(group, _)| ShardId::from_group(group.id()));
    let flushed = join_all(shards.map(|shard| ingester.flush_shard(shard, true))).await.into_iter();
    let is_on_other_node =
        |error: &IngesterError| matches!(status::retry_advice(&error.status()), RetryAdvice::OtherNode(_));
    flushed.filter(|flushed| !flushed.as_ref().is_err_and(is_on_other_node)).collect()
}

/// Begins a planned transfer of leadership. Does nothing if this node does not lead, or the successor does not answer.
pub async fn begin_transfer(ingester: Ingester, group: RaftGroup, successor: consensus::NodeId) {
    let _ = crate::groups::begin_transfer(&ingester, &group, successor).await;
}

/// Asks for a number of shards, as the leader of a shard does when it has measured the tenant's load.
pub async fn spread_tenant(ingester: Ingester, tenant: TenantId, signal: Signal, to: u32) {
    let from = ingester.control().table().borrow().shards_by_load(&tenant, signal);
    let _ = ingester.control().commit_spread(&PlacementCommand::Spread { tenant, signal, from, to }).await;
}

/// The open groups. The flag is true if this node leads the group and has replayed its log.
pub fn groups(ingester: &Ingester) -> Vec<(RaftGroup, bool)> {
    ingester.groups()
}

/// How often a janitor has stored the retention ledger, as far as this ingester knows.
pub fn ledger_version(ingester: &Ingester) -> u64 {
    ingester.control().state().part::<StoredLedger>().version()
}

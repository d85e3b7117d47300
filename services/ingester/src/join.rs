//! An ingester in a cluster: it joins, keeps the shards that are placed on it, and transfers leadership before it
//! leaves.

use crate::bucket_owner::BucketClaims;
use crate::catch_up;
use crate::cluster_identity::ClusterIdentity;
use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::groups::GroupsService;
use crate::ingester::{Ingester, OpenedLog};
use crate::mesh_transport::{self, MeshTransport};
use crate::node_id;
use crate::peers::IngesterPeers;
use crate::placement_loop::PlacementLoop;
use crate::recovery::{self, RecoveryLedger};
use crate::settings::IngesterSettings;
use crate::stop_guard::{self, StopGuard};
use crate::sync_watcher;
use consensus::{RaftGroup, RaftHost};
use mesh::Mesh;
use model::{Role, ShardCounts};
use node::ProcessNode;
use objects::ObjectStorage;
use signals::SignalRegistry;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tenancy::LimitTable;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::service::Routes;
use transport::v1::groups_server::GroupsServer;
use transport::v1::raft_server::RaftServer;

/// How long a leaving node may take to transfer leadership.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(25);
/// How much of that time successors have to build their heads.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(20);
/// How often it checks whether it still leads groups.
const DRAIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long it continues to serve after that, to redirect requests that are on their way.
const REDIRECT_TIME: Duration = Duration::from_millis(500);

/// The options with which an ingester joins a cluster.
pub struct ClusterJoinOptions<'a> {
    pub data: &'a Path,
    pub settings: &'a IngesterSettings,
    pub signals: SignalRegistry,
    /// The minimum number of shards.
    pub shards: ShardCounts,
    pub cluster: &'a cluster::ClusterSettings,
    pub tls: &'a identity::TlsSettings,
}

/// An ingester whose log is open and that is about to join.
pub(crate) struct JoiningNode<'a> {
    pub host: RaftHost,
    pub me: consensus::NodeId,
    pub mesh: Mesh,
    pub settings: &'a IngesterSettings,
    pub signals: SignalRegistry,
    /// The minimum number of shards.
    pub shards: ShardCounts,
    pub recovery_ledger: RecoveryLedger,
}

impl Ingester {
    /// Opens the log under `data`, joins the cluster and starts to keep the shards that are placed on this node.
    pub async fn join(
        options: ClusterJoinOptions<'_>,
        limits: Arc<LimitTable>,
        store: ObjectStorage,
        node: &ProcessNode,
    ) -> Result<(Ingester, Mesh), IngesterError> {
        let folder = options.data.join("raft");
        let ClusterJoinOptions { settings, signals, shards, cluster, tls, .. } = options;
        let member = cluster.member_name().map_err(mesh::MeshError::from)?;
        let names = &settings.placement.control;
        let recovery_ledger = RecoveryLedger::open(&folder)?;
        node.health().set_unready_reason(Some(node_id::WAITING_FOR_STORE.to_owned()));
        node_id::wait_for_free_bucket(&folder, &member, names, &store, node.health()).await;
        let me = node_id::node_id(&folder, &cluster.name, &member, names, &store, rand::random).await?;
        node.health().set_unready_reason(None);
        let joining = Mesh::open(cluster, tls, Role::Ingester, me.0).await?;
        let mesh = joining.mesh().clone();
        let (transport, unreached) = MeshTransport::new(me, mesh.clone());
        let open_failed = |cause| IngesterError::OpenLog { folder: folder.clone(), cause: Box::new(cause) };
        let host = RaftHost::open(&folder, me, settings.consensus.clone(), Arc::new(transport));
        let host = host.map_err(|error| open_failed(IngesterError::RaftHost(error)))?;
        node.spawn_until_stop("ingester: peers not reached", mesh_transport::report_unreached(host.clone(), unreached));
        let joining_node = JoiningNode { host, me, mesh, settings, signals, shards, recovery_ledger };
        let (ingester, services) = Ingester::start(joining_node, limits, store, node).map_err(open_failed)?;
        let for_queriers = ingester.control().snapshot_router().merge(ingester.bucket_claims().router());
        let mesh = joining.serve(services, for_queriers, node);

        let identity = ClusterIdentity::new(cluster, &settings.placement);
        let data = options.data.to_owned();
        identity.warn_of_other_origin(&data, &member, me);
        let record_identity = move || identity.record(&data);
        catch_up::stay_unready_until_caught_up(mesh.clone(), ingester.control().clone(), node, record_identity);
        ingester.guard_stops_and_recoveries(&mesh, settings, node);
        Ok((ingester, mesh))
    }

    fn guard_stops_and_recoveries(&self, mesh: &Mesh, settings: &IngesterSettings, node: &ProcessNode) {
        let guard = StopGuard::new(self.clone(), mesh.clone(), node.health().clone(), settings);
        node.spawn_before_stop("ingester: stop guard", guard.wait_until_dispensable());
        node.spawn_until_stop("ingester: stop note", stop_guard::remove_notes_while_running(self.clone()));
        let resume = recovery::resume_after_clean_stop(self.clone(), mesh.clone(), settings.placement.control.clone());
        node.spawn_until_stop("ingester: resume", resume);
        let exchange = recovery::follow_recoveries(self.clone(), mesh.clone(), node.clone());
        node.spawn_until_stop("ingester: recoveries", exchange);
        node.spawn_until_stop("ingester: catalog repair", recovery::resume_catalog_repair(self.clone()));
    }

    /// Opens the groups on this node's disk and starts to follow the placement. Returns the gRPC services for other
    /// members: the groups are open before the node announces itself.
    pub(crate) fn start(
        joining_node: JoiningNode<'_>,
        limits: Arc<LimitTable>,
        store: ObjectStorage,
        node: &ProcessNode,
    ) -> Result<(Ingester, Routes), IngesterError> {
        let JoiningNode { host, me, mesh, settings, signals, shards, recovery_ledger } = joining_node;
        let names = settings.placement.control.iter();
        let first: Vec<consensus::NodeId> = names.map(|name| node_id::initial_id(mesh.cluster(), name)).collect();
        let voters = if first.contains(&me) { first } else { Vec::new() };
        let peers = IngesterPeers::with_mesh(mesh.clone());
        let control = ControlReplica::open(&host, &voters, peers.clone(), control::new_state(), settings.control_size)?;
        let claims = BucketClaims::start(store, &control, peers.clone(), node);
        let opened = OpenedLog { host, me, control: control.clone(), peers, recovery_ledger };
        let (supervisor, ingester) = Ingester::assemble(opened, settings, signals.clone(), limits, claims, node);
        supervisor.open_placed(&control.table().borrow().clone())?;
        node.spawn("ingester: placement", supervisor.run(control.table(), node.stop_signal()));
        let placement = PlacementLoop::new(&ingester, mesh.clone(), settings.placement.clone(), signals, shards);
        let services = member_services(&ingester, &mesh, settings, placement.watch_leaderless_shards(), node);
        node.spawn_until_stop("ingester: guests", ingester.guests().clone().run());
        node.spawn_until_stop("ingester: loads of tenants", ingester.loads().clone().run());
        node.spawn_until_stop("ingester: steering", placement.run());
        node.spawn_until_stop("ingester: standby heads", ingester.standby_heads().run());
        node.spawn("ingester: log pressure", ingester.clone().watch_pressure(node.clone()));
        Ok((ingester, services))
    }

    /// The groups that this node leads.
    fn led_groups(&self) -> Vec<RaftGroup> {
        let led = |group: &RaftGroup| group.status().leader == Some(self.me());
        self.groups().into_iter().map(|(group, _)| group).filter(led).collect()
    }

    /// Transfers leadership of all groups while still serving, then leaves the cluster. The log stays open.
    pub async fn leave(&self, mesh: &Mesh) {
        mesh.set_draining(true).await;
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        let prepare_deadline = Instant::now() + PREPARE_TIMEOUT;
        while Instant::now() < deadline {
            let led = self.led_groups();
            // If no other ingester stays, there is nobody to transfer leadership to.
            if led.is_empty() || !has_remaining_peers(mesh) {
                sleep(REDIRECT_TIME).await;
                break;
            }
            tracing::info!(groups = led.len(), "transferring leadership");
            let transfers = led.into_iter().map(|group| transfer_leadership(self, group, mesh, prepare_deadline));
            let handed = futures::future::join_all(transfers);
            // Failed transfers are tried again.
            let _ = timeout_at(deadline, handed).await;
            sleep(DRAIN_CHECK_INTERVAL).await;
        }
        let left = self.led_groups().len();
        if left > 0 && has_remaining_peers(mesh) {
            tracing::warn!(
                groups = left,
                "some groups still led here; others elect a leader when this ingester is gone"
            );
        }
        mesh.leave().await;
    }
}

fn has_remaining_peers(mesh: &Mesh) -> bool {
    let members = mesh.members().borrow().clone();
    members.with_role(Role::Ingester).any(|member| member.id != mesh.me().id && !member.draining)
}

/// Transfers leadership to the standby, or else to the follower with the longest log. Does nothing if all are leaving.
async fn transfer_leadership(ingester: &Ingester, group: RaftGroup, mesh: &Mesh, prepare_deadline: Instant) {
    let members = mesh.members().borrow().clone();
    let stays = |node: consensus::NodeId| members.by_id(node.0).is_some_and(|member| !member.draining);
    let followers = group.progress().into_iter().filter(|p| p.is_voter && p.is_active && stays(p.node));
    let Some(successor) = followers.max_by_key(|progress| progress.matched) else { return };

    let transferred = match ingester.handover(&group) {
        Some(handover) => {
            handover.transfer(handover.find_standby().await.unwrap_or(successor.node), prepare_deadline).await
        }
        None => group.transfer_leadership(successor.node).await,
    };
    if let Err(error) = transferred {
        tracing::debug!(group = %group.id(), %error, "leadership transfer failed");
    }
}

fn member_services(
    ingester: &Ingester,
    mesh: &Mesh,
    settings: &IngesterSettings,
    leaderless_shards: watch::Receiver<Vec<u64>>,
    node: &ProcessNode,
) -> Routes {
    let settings = settings.placement.clone();
    let syncs = sync_watcher::watch_syncs(ingester.host(), node);
    let groups = GroupsService { ingester: ingester.clone(), mesh: mesh.clone(), settings, leaderless_shards, syncs };
    let raft = mesh_transport::RaftReceiver {
        host: ingester.host(),
        mesh: mesh.clone(),
        recovery_ledger: ingester.recovery_ledger().clone(),
    };
    ingester
        .services()
        .add_service(GroupsServer::new(groups))
        .add_service(RaftServer::new(raft).max_decoding_message_size(mesh_transport::MAX_RAFT_MESSAGE_BYTES))
}

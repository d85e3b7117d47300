//! Reports the state of this node's groups, and changes the members of those that it leads.

use crate::drain;
use crate::error::{IngesterError, bad_request};
use crate::ingester::Ingester;
use crate::recovery;
use crate::settings::PlacementSettings;
use crate::tenant_loads::LoadReport;
use consensus::{NodeId, RaftGroup};
use mesh::Mesh;
use model::{GroupId, Reason, ShardId, TenantId};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::{Request, Response, Status};
use transport::v1::groups_server::Groups;
use transport::v1::{
    CatchUpReply, CatchUpRequest, Change, ChangeReply, ChangeRequest, DrainReply, DrainRequest, ForceLeaderReply,
    ForceLeaderRequest, GroupStatus, GroupsReply, GroupsRequest, ListGuestReply, ListGuestRequest, MemberProgress,
    RecordRecoveryReply, RecoveryRecord, StandbyReply, StandbyRequest, SyncReport,
};
use transport::{rows, status};

/// How long a change may take to be committed.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The state of a group as this node sees it. `serves`: this node leads it and has replayed its log.
fn group_status(ingester: &Ingester, group: &RaftGroup, serves: bool) -> GroupStatus {
    let LoadReport { total, spread_tenants } = match ShardId::from_group(group.id()) {
        Some(shard) if serves => ingester.loads().report(shard),
        _ => LoadReport::default(),
    };
    let now = group.status();
    let progress = group.progress();
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
    GroupStatus {
        group: group.id().0,
        leader: now.leader.map_or(0, |node| node.0),
        term: now.term,
        voters: ids(&now.voters),
        learners: ids(&now.learners),
        first: now.first,
        last: now.last,
        committed: now.committed,
        applied: now.applied,
        last_term: now.last_term,
        serves,
        is_standby: group.is_standby(),
        load: total,
        tenant_loads: spread_tenants,
        is_damaged: group.damage().is_pending(),
        progress: progress
            .iter()
            .map(|p| MemberProgress { node: p.node.0, matched: p.matched, active: p.is_active })
            .collect(),
    }
}

/// Does not wait for a successor that has to build a head, because the placement loop has other steps to take.
pub(crate) async fn begin_transfer(
    ingester: &Ingester,
    group: &RaftGroup,
    successor: NodeId,
) -> Result<(), consensus::ConsensusError> {
    let Some(handover) = ingester.handover(group).filter(|handover| handover.needs_preparation(successor)) else {
        return group.transfer_leadership(successor).await;
    };
    handover.request_transfer(successor);
    Ok(())
}

pub struct GroupsService {
    pub ingester: Ingester,
    pub mesh: Mesh,
    pub settings: PlacementSettings,
    /// From the placement loop.
    pub leaderless_shards: watch::Receiver<Vec<u64>>,
    pub syncs: watch::Receiver<SyncReport>,
}

/// Lets the caller try again until its deadline while the control group elects a leader.
fn retry_without_control(error: IngesterError) -> Status {
    match error {
        IngesterError::Control(_) | IngesterError::UnknownPeer { .. } | IngesterError::PeerFailed { .. } => {
            status::redirect_to(status::grpc_status(Reason::Unavailable, error.to_string()), None)
        }
        _ => error.status(),
    }
}

#[tonic::async_trait]
impl Groups for GroupsService {
    async fn status(&self, request: Request<GroupsRequest>) -> Result<Response<GroupsReply>, Status> {
        let only = request.into_inner().group;
        let groups = self.ingester.groups().into_iter().filter(|(group, _)| only == 0 || group.id().0 == only);
        let groups = groups.map(|(group, serves)| group_status(&self.ingester, &group, serves)).collect();
        Ok(Response::new(GroupsReply {
            node: self.ingester.me().0,
            time_ms: Some(model::clock::unix_millis()),
            groups,
            evicts_replicas: Some(self.ingester.evicts_replicas()),
            control_voters: self.settings.control.clone(),
            feature_version: self.ingester.control().feature_version().0,
            stop_phase: self.ingester.announced_stop_phase().into(),
            recovery: Some(self.ingester.recovery_ledger().record()),
            leaderless_shards: self.leaderless_shards.borrow().clone(),
            saved_shards: self.ingester.control().saved_shards(),
            syncs: Some(*self.syncs.borrow()),
        }))
    }

    async fn record_recovery(&self, request: Request<RecoveryRecord>) -> Result<Response<RecordRecoveryReply>, Status> {
        self.ingester.recovery_ledger().store_record(request.into_inner())?;
        Ok(Response::new(RecordRecoveryReply {}))
    }

    async fn force_leader(&self, request: Request<ForceLeaderRequest>) -> Result<Response<ForceLeaderReply>, Status> {
        let ForceLeaderRequest { group, term, check_only } = request.into_inner();
        recovery::check_migrated(self.ingester.control())?;
        // Their replicas look lost from here, but may still have a leader.
        if !self.mesh.members().borrow().unsupported().is_empty() {
            let why = "members of a release before 0.4.0 run; stop all members, and then start the new ones".to_owned();
            return Err(IngesterError::RecoveryRefused { why }.into());
        }
        recovery::check_object_store(&self.ingester, GroupId(group)).await?;
        if !check_only {
            recovery::force_leader(&self.ingester, &self.mesh, GroupId(group), term).await?;
        }
        Ok(Response::new(ForceLeaderReply {}))
    }

    async fn standby(&self, request: Request<StandbyRequest>) -> Result<Response<StandbyReply>, Status> {
        let reply = self.ingester.standby_heads().answer(request.into_inner()).await;
        reply.map(Response::new).map_err(Status::from)
    }

    async fn list_guest(&self, request: Request<ListGuestRequest>) -> Result<Response<ListGuestReply>, Status> {
        let request = request.into_inner();
        let shard = rows::decode_shard(request.shard).map_err(bad_request)?;
        let tenant = TenantId::new(&request.tenant).map_err(bad_request)?;
        self.ingester.guests().list_guest(shard, &tenant).await.map_err(retry_without_control)?;
        Ok(Response::new(ListGuestReply {}))
    }

    async fn catch_up(&self, request: Request<CatchUpRequest>) -> Result<Response<CatchUpReply>, Status> {
        let shard = rows::decode_shard(request.into_inner().shard).map_err(bad_request)?;
        self.ingester.guests().catch_up(shard).await.map_err(retry_without_control)?;
        Ok(Response::new(CatchUpReply {}))
    }

    async fn drain(&self, request: Request<DrainRequest>) -> Result<Response<DrainReply>, Status> {
        let GroupsService { ingester, mesh, settings, .. } = self;
        let mut warnings = Vec::new();
        match request.into_inner().draining {
            Some(true) if !ingester.evicts_replicas() => {
                warnings
                    .extend(drain::check_other_ingesters(mesh, settings).await.map_err(Status::failed_precondition)?);
                drain::set_draining(ingester, mesh, true).await;
            }
            Some(false) if ingester.evicts_replicas() => drain::set_draining(ingester, mesh, false).await,
            _ => {}
        }
        let groups = drain::remaining_groups(ingester).await?;
        Ok(Response::new(DrainReply { draining: ingester.evicts_replicas(), groups, warnings }))
    }

    async fn change(&self, request: Request<ChangeRequest>) -> Result<Response<ChangeReply>, Status> {
        let request = request.into_inner();
        let group = self.ingester.group(GroupId(request.group))?;
        let node = NodeId(request.node);
        let changing = async {
            match request.change() {
                Change::Learn => group.add_learner(node).await,
                Change::Promote => group.promote_learner(node).await,
                Change::Remove => group.remove_member(node).await,
                Change::Transfer => begin_transfer(&self.ingester, &group, node).await,
                Change::Unspecified => Err(consensus::ConsensusError::MemberChange {
                    group: group.id(),
                    why: "the request does not name a change".to_owned(),
                }),
            }
        };
        let late = || format!("group {} did not commit the change within {CHANGE_TIMEOUT:?}", group.id());
        match timeout(CHANGE_TIMEOUT, changing).await {
            Ok(Ok(())) => Ok(Response::new(ChangeReply {})),
            Ok(Err(error)) => Err(status::grpc_status(error.reason(), error.to_string())),
            Err(_) => Err(status::grpc_status(Reason::Timeout, late())),
        }
    }
}

//! The state of the whole cluster: members, shards, leaders, replication lag and moves.

use crate::group_reports::GroupReports;
use crate::mesh::Mesh;
use cluster::ClusterMember;
use cluster::MemberList;
use control::placement::{DiskHealth, PlacementTable};
use control::state::FeatureVersion;
use model::{GroupId, ShardCounts, Signal, TenantId};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use transport::v1::GroupStatus;

#[derive(Debug, Clone, Serialize)]
pub struct ClusterOverview {
    pub cluster: String,
    /// Live members, and recently lost ones.
    pub members: Arc<MemberList>,
    /// Shards that writers use.
    pub shards: ShardCounts,
    /// The tenants whose load asks for more than one shard.
    pub spread: Vec<SpreadTenant>,
    /// Version of the placement.
    pub version: u64,
    pub groups: Vec<GroupOverview>,
    /// Ingesters that did not report their status.
    pub silent: Vec<String>,
    /// The feature version of the control group.
    pub feature_version: u32,
    /// Members that support a lower feature version than another one.
    pub outdated: Vec<String>,
    /// Ingesters that are too slow to lead, with the milliseconds that a sync takes.
    pub slow_disks: BTreeMap<String, u64>,
}

/// The Raft group of a shard, or the control group.
#[derive(Debug, Clone, Serialize)]
pub struct GroupOverview {
    /// For example `logs-3`, or `control`.
    pub name: String,
    /// The member that leads the group and serves requests, if known.
    pub leader: Option<String>,
    pub term: u64,
    pub replicas: Vec<ReplicaOverview>,
    /// Entries in the leader's log that are not flushed yet.
    pub entries: u64,
    /// Whether the group is moving to other members.
    pub moving: bool,
    /// Whether it has a leader, or enough running voters to elect one.
    pub has_majority: bool,
}

#[derive(Debug, Clone, Serialize)]
pub struct SpreadTenant {
    pub tenant: TenantId,
    pub signal: Signal,
    pub shards: u32,
}

#[derive(Debug, Clone, Serialize)]
pub struct ReplicaOverview {
    pub member: String,
    /// Whether it is a voter; otherwise it is a learner.
    pub voter: bool,
    /// Number of entries that it lacks, if the leader reported it.
    pub lag: Option<u64>,
    /// Whether the leader heard from it recently. Without a leader, whether it answered this request.
    pub active: bool,
}

/// Collects the status of all ingesters.
pub async fn collect_overview(mesh: &Mesh, table: &PlacementTable) -> ClusterOverview {
    let members = mesh.members().borrow().clone();
    let reports = GroupReports::fetch(mesh, None).await;
    let leaders = reports.leader_statuses();
    let known: BTreeSet<GroupId> =
        table.groups().map(|(id, _)| id).chain(leaders.keys().copied()).chain([GroupId::CONTROL]).collect();
    let name = |node: u64| member_name(&members, table, node);
    let describe = |id| describe_group(id, leaders.get(&id).copied(), &reports, table, name);
    let groups = known.into_iter().map(describe).collect();
    let outdated = outdated_members(&members);
    let slow = reports.judge_disks().into_iter().filter(|(_, (health, _))| *health == DiskHealth::Slow);
    let slow_disks = slow.map(|(node, (_, times))| (name(node), times.usual_ms)).collect();
    let spread =
        table.spread_tenants().map(|(tenant, signal, shards)| SpreadTenant { tenant: tenant.clone(), signal, shards });

    ClusterOverview {
        cluster: mesh.cluster().to_owned(),
        members,
        shards: table.writable(),
        spread: spread.collect(),
        version: table.version(),
        groups,
        feature_version: reports.replies.iter().map(|(_, reply)| reply.feature_version).max().unwrap_or(0),
        outdated,
        slow_disks,
        silent: reports.silent,
    }
}

fn outdated_members(members: &MemberList) -> Vec<String> {
    let supported = |member: &Arc<ClusterMember>| FeatureVersion::from_announcement(&member.version);
    let newest = members.iter().map(supported).max();
    members.iter().filter(|member| Some(supported(member)) < newest).map(|member| member.name.clone()).collect()
}

fn describe_group(
    id: GroupId,
    leader_status: Option<&GroupStatus>,
    reports: &GroupReports,
    table: &PlacementTable,
    name: impl Fn(u64) -> String,
) -> GroupOverview {
    let label = id.to_string();
    let placed = table.group(id).map(|placed| placed.nodes.as_slice()).unwrap_or_default();
    let Some(status) = leader_status.filter(|status| status.serves) else {
        let replica = |node: &u64| {
            let active = reports.status_on(*node, id).is_some();
            ReplicaOverview { member: name(*node), voter: true, lag: None, active }
        };
        let voters = reports.newest_replica(id).map_or(placed, |(_, newest)| &newest.voters);
        let replicas = voters.iter().map(replica).collect();
        let has_majority = reports.has_majority(id);
        return GroupOverview { name: label, leader: None, term: 0, replicas, entries: 0, moving: false, has_majority };
    };
    let replica = |node: u64, voter: bool| {
        let progress = status.progress.iter().find(|p| p.node == node);
        let leads = node == status.leader;
        let lag = progress.map(|p| status.last.saturating_sub(p.matched)).or(leads.then_some(0));
        ReplicaOverview { member: name(node), voter, lag, active: leads || progress.is_some_and(|p| p.active) }
    };
    let voters = status.voters.iter().map(|node| replica(*node, true));
    let mut replicas: Vec<ReplicaOverview> =
        voters.chain(status.learners.iter().map(|node| replica(*node, false))).collect();
    replicas.sort_by(|a, b| a.member.cmp(&b.member));
    let entries = (status.last + 1).saturating_sub(status.first);
    // Members of the control group without a vote remain learners.
    let moving = id != GroupId::CONTROL && (!status.learners.is_empty() || placed.len() != status.voters.len());
    let leader = Some(name(status.leader));
    GroupOverview { name: label, leader, term: status.term, replicas, entries, moving, has_majority: true }
}

/// The name of a member, also if it is down.
fn member_name(members: &MemberList, table: &PlacementTable, node: u64) -> String {
    let live = members.by_id(node).map(|member| member.name.clone());
    live.or_else(|| table.node(node).map(|known| format!("{} (away)", known.name))).unwrap_or_else(|| node.to_string())
}

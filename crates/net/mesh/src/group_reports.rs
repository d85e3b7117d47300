//! What the live ingesters report about their Raft groups.

use crate::mesh::Mesh;
use cluster::ClusterMember;
use control::placement::{DiskHealth, SyncTimes};
use futures::future::join_all;
use model::{CompactCollect, GroupId, Role};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use transport::ServiceLink;
use transport::v1::groups_client::GroupsClient;
use transport::v1::{GroupStatus, GroupsReply, GroupsRequest, SyncReport};

/// How long an ingester may take to report its groups.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct GroupReports {
    pub replies: Vec<(Arc<ClusterMember>, GroupsReply)>,
    /// The sorted names of live ingesters that did not answer.
    pub silent: Vec<String>,
}

impl GroupReports {
    /// Asks all live ingesters about one group, or about all.
    pub async fn fetch(mesh: &Mesh, only: Option<GroupId>) -> GroupReports {
        let ingesters: Vec<_> = mesh.members().borrow().with_role(Role::Ingester).cloned().collect();
        let replies = join_all(ingesters.iter().map(|member| fetch_report(mesh.link(member), only))).await;
        let mut reports = GroupReports::default();
        for (member, reply) in ingesters.into_iter().zip(replies) {
            match reply {
                Some(reply) => reports.replies.push((member, reply)),
                None => reports.silent.push(member.name.clone()),
            }
        }
        reports
    }

    /// The status of each group as the leader of its newest term reports it.
    pub fn leader_statuses(&self) -> BTreeMap<GroupId, &GroupStatus> {
        let mut newest = BTreeMap::<GroupId, &GroupStatus>::new();
        for (member, reply) in &self.replies {
            for status in reply.groups.iter().filter(|status| status.leader == member.id) {
                if newest.get(&GroupId(status.group)).is_none_or(|other| other.term < status.term) {
                    newest.insert(GroupId(status.group), status);
                }
            }
        }
        newest
    }

    /// The disks of the ingesters that measure their syncs, by node.
    pub fn judge_disks(&self) -> BTreeMap<u64, (DiskHealth, SyncTimes)> {
        let measured = self.replies.iter().filter_map(|(member, reply)| {
            let SyncReport { latest_ms, usual_ms, worst_ms } = reply.syncs?;
            Some((member.id, SyncTimes { latest_ms, usual_ms, worst_ms }))
        });
        let all: Vec<SyncTimes> = measured.clone().map(|(_, times)| times).collect();
        measured.map(|(node, times)| (node, (times.judge(&all), times))).compact_collect()
    }

    /// The status of a group as one node reports it.
    pub fn status_on(&self, node: u64, group: GroupId) -> Option<&GroupStatus> {
        let (_, reply) = self.replies.iter().find(|(member, _)| member.id == node)?;
        reply.groups.iter().find(|status| status.group == group.0)
    }
}

/// Asks one ingester about one group, or about all. `None` if it does not answer in time.
pub async fn fetch_report(link: ServiceLink, only: Option<GroupId>) -> Option<GroupsReply> {
    let request = GroupsRequest { group: only.map_or(0, |group| group.0) };
    Some(timeout(REPORT_TIMEOUT, GroupsClient::new(link).status(request)).await.ok()?.ok()?.into_inner())
}

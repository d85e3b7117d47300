//! What the live ingesters report about their Raft groups.

use crate::mesh::Mesh;
use cluster::ClusterMember;
use control::placement::{DiskHealth, SyncTimes};
use futures::future::join_all;
use model::{GroupId, Role};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use transport::ServiceLink;
use transport::v1::groups_client::GroupsClient;
use transport::v1::{GroupStatus, GroupsReply, GroupsRequest, SyncReport};

/// How long an ingester may take to report its groups.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// With their default settings, gossip and Raft notice a lost ingester in about half of this time.
const MAX_SETTLE_WAIT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(200);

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
            // An ingester with a new disk is a new node. It answers at the old one's address before gossip reports it.
            match reply.filter(|reply| reply.node == member.id) {
                Some(reply) => reports.replies.push((member, reply)),
                None => reports.silent.push(member.name.clone()),
            }
        }
        reports
    }

    /// Like [`GroupReports::fetch`], but waits some seconds while an ingester is silent or a leader is outnumbered.
    pub async fn fetch_settled(mesh: &Mesh, only: Option<GroupId>) -> GroupReports {
        let deadline = Instant::now() + MAX_SETTLE_WAIT;
        loop {
            let reports = GroupReports::fetch(mesh, only).await;
            let is_settled = reports.silent.is_empty() && reports.find_outnumbered_leader().is_none();
            if is_settled || Instant::now() >= deadline {
                return reports;
            }
            sleep(RETRY_DELAY).await;
        }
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
        measured.map(|(node, times)| (node, (times.judge(&all), times))).collect()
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;
    use tonic::body::Body;

    /// A cluster of the ingester with id 1. For `stale_for`, node 2 answers at its address.
    fn cluster_with_stale_address(stale_for: Duration) -> Mesh {
        let stale_until = Instant::now() + stale_for;
        let serve = move |_: http::Request<Body>| async move {
            let node = if Instant::now() < stale_until { 2 } else { 1 };
            // A gRPC frame with a `GroupsReply` that has only its first field.
            let frame = vec![0, 0, 0, 0, 2, 8, node];
            Ok::<_, Infallible>(http_server::grpc::respond(frame).map(Body::new))
        };
        let me = ClusterMember {
            id: 1,
            name: "ingester-1".to_owned(),
            role: Role::Ingester,
            zone: "a".to_owned(),
            address: "a:1".to_owned(),
            version: String::new(),
            incarnation: 0,
            draining: false,
        };

        let link = move |_: &str| transport::link::in_memory(tower::service_fn(serve));
        Mesh::simulated(&Default::default(), me, (Duration::ZERO, 1), link).expect("a valid member").0
    }

    #[tokio::test(start_paused = true)]
    async fn the_reply_of_another_node_does_not_count() {
        let reports = GroupReports::fetch(&cluster_with_stale_address(RETRY_DELAY), None).await;
        assert!(reports.replies.is_empty());
        assert_eq!(reports.silent, ["ingester-1"]);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_ingesters_are_awaited_for_a_limited_time() {
        for (stale_for, expected) in [(MAX_SETTLE_WAIT / 2, &[1][..]), (MAX_SETTLE_WAIT * 2, &[])] {
            let reports = GroupReports::fetch_settled(&cluster_with_stale_address(stale_for), None).await;
            assert_eq!(Vec::from_iter(reports.replies.iter().map(|(_, reply)| reply.node)), expected);
        }
    }
}

//! Keeps a started ingester unready until its replicas have caught up, so that a rolling restart can stop the next one.
//!
//! Members find each other and elect leaders whether they are ready or not, so a cold start does not wait for itself.
//! Readiness is not withdrawn later: the loss of one ingester must not make the others unready.

use crate::control::ControlReplica;
use control::placement::PlacementTable;
use mesh::{GroupReports, Mesh};
use model::GroupId;
use node::ProcessNode;
use std::collections::BTreeMap;
use std::time::Duration;
use transport::v1::GroupStatus;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub fn stay_unready_until_caught_up(
    mesh: Mesh,
    control: ControlReplica,
    node: &ProcessNode,
    before_ready: impl FnOnce() + Send + 'static,
) {
    let health = node.health().clone();
    health.set_unready_reason(Some("replicas are catching up".to_owned()));
    node.spawn_until_stop("ingester: catching up", async move {
        let mut targets = CatchUpTargets { me: mesh.me().id, indexes: BTreeMap::new() };
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if let Err(error) = control.feature_version().check_floor()
                && !control.is_new()
            {
                health.set_unready_reason(Some(error.to_string()));
                continue;
            }
            let reports = GroupReports::fetch(&mesh, None).await;
            // Read after the reports, so that it is at least as new as the control group's index in them.
            let table = control.table().borrow().clone();
            let behind = targets.find_groups_behind(&mesh.me().name, &table, &reports);
            if behind.is_empty() {
                break;
            }
            health.set_unready_reason(Some(format!("replicas are catching up: {}", behind.join(", "))));
        }
        before_ready();
        tracing::info!("all replicas have caught up");
        health.set_unready_reason(None);
    });
}

struct CatchUpTargets {
    me: u64,
    /// What each group had committed at its leader's first report. Unlike a limit on the lag, this suits any load.
    indexes: BTreeMap<GroupId, u64>,
}

impl CatchUpTargets {
    fn find_groups_behind(&mut self, name: &str, table: &PlacementTable, reports: &GroupReports) -> Vec<String> {
        // After the loss of a disk, groups still list the previous node of this name.
        let own_ids: Vec<u64> = table.nodes().filter(|(_, known)| known.name == name).map(|(id, _)| id).collect();
        let shards = table.groups().filter(|(_, placed)| placed.nodes.iter().any(|node| own_ids.contains(node)));
        let leaders = reports.leader_statuses();
        let mut behind = Vec::new();
        for group in std::iter::once(GroupId::CONTROL).chain(shards.map(|(group, _)| group)) {
            match (leaders.get(&group).filter(|leader| leader.serves), reports.status_on(self.me, group)) {
                (None, _) => behind.push(format!("{group} (no leader)")),
                (Some(leader), Some(own)) if self.has_caught_up(own, leader, &own_ids) => {}
                _ => behind.push(group.to_string()),
            }
        }
        behind
    }

    fn has_caught_up(&mut self, own: &GroupStatus, leader: &GroupStatus, own_ids: &[u64]) -> bool {
        let group = GroupId(own.group);
        let target = *self.indexes.entry(group).or_insert(leader.committed);
        // Followers of shards only keep the log.
        let reached = if group == GroupId::CONTROL { own.applied } else { own.committed };
        let has_lost_voter = leader.voters.iter().any(|node| *node != self.me && own_ids.contains(node));
        own.leader == leader.leader && reached >= target && !has_lost_voter
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(leader: u64, committed: u64) -> GroupStatus {
        GroupStatus { group: 7, leader, committed, voters: vec![1, 2, 3], ..Default::default() }
    }

    #[test]
    fn a_replica_must_reach_the_first_reported_index() {
        let mut targets = CatchUpTargets { me: 1, indexes: BTreeMap::new() };
        assert!(!targets.has_caught_up(&status(2, 99), &status(2, 100), &[1]));
        assert!(!targets.has_caught_up(&status(0, 100), &status(2, 100), &[1]), "the leader has not reached it");
        assert!(!targets.has_caught_up(&status(2, 100), &status(2, 100), &[1, 3]), "its lost disk is still a voter");
        assert!(targets.has_caught_up(&status(2, 100), &status(2, 500), &[1]));
    }
}

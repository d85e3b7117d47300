//! Finds the Raft groups that cannot elect a leader, because most of their voters are absent.

use crate::group_reports::GroupReports;
use cluster::ClusterMember;
use model::GroupId;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use transport::v1::GroupStatus;

impl GroupReports {
    /// The replicas of a group that have received any of its log.
    pub fn replicas_of(&self, group: GroupId) -> impl Iterator<Item = (&ClusterMember, &GroupStatus)> {
        self.replies.iter().filter_map(move |(member, reply)| {
            let status = reply.groups.iter().find(|status| status.group == group.0 && !status.voters.is_empty())?;
            Some((&**member, status))
        })
    }

    /// The replica that would win an election. It has every committed entry that any of the others has.
    pub fn newest_replica(&self, group: GroupId) -> Option<(&ClusterMember, &GroupStatus)> {
        self.replicas_of(group).max_by_key(|(member, status)| (status.last_term, status.last, Reverse(member.id)))
    }

    /// Whether the group has a leader, or enough running, undamaged voters to elect one.
    pub fn has_majority(&self, group: GroupId) -> bool {
        let Some((_, newest)) = self.newest_replica(group) else { return false };
        let running =
            self.replicas_of(group).filter(|(member, status)| newest.voters.contains(&member.id) && !status.is_damaged);
        2 * running.count() > newest.voters.len()
            || self.replicas_of(group).any(|(member, status)| status.leader == member.id)
    }

    /// Finds a group whose leader has no majority among the reporting ingesters. Unless the others are alive and only
    /// unreachable from here, it steps down within two election timeouts.
    pub fn find_outnumbered_leader(&self) -> Option<(&ClusterMember, GroupId)> {
        let is_running = |node: &&u64| self.replies.iter().any(|(member, _)| member.id == **node);
        self.replies.iter().find_map(|(member, reply)| {
            let mut led = reply.groups.iter().filter(|status| status.leader == member.id);
            let status =
                led.find(|status| 2 * status.voters.iter().filter(is_running).count() <= status.voters.len())?;
            Some((&**member, GroupId(status.group)))
        })
    }

    /// The control group, and all groups that are open on any ingester.
    pub fn reported_groups(&self) -> BTreeSet<GroupId> {
        let statuses = self.replies.iter().flat_map(|(_, reply)| &reply.groups);
        statuses.map(|status| GroupId(status.group)).chain([GroupId::CONTROL]).collect()
    }

    /// Reports for tests, from ingesters that are named after their ids.
    #[doc(hidden)]
    pub fn from_replies(replies: impl IntoIterator<Item = transport::v1::GroupsReply>) -> GroupReports {
        let member = |id: u64| ClusterMember {
            id,
            name: format!("ingester-{id}"),
            role: model::Role::Ingester,
            zone: String::new(),
            address: String::new(),
            version: String::new(),
            incarnation: 0,
            draining: false,
        };
        let replies = replies.into_iter().map(|reply| (member(reply.node).into(), reply)).collect();
        GroupReports { replies, silent: Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::v1::GroupsReply;

    /// Each replica is its node, the term and index of its last entry, and the voters that it knows.
    fn reports(replicas: &[(u64, u64, u64, &[u64])]) -> GroupReports {
        GroupReports::from_replies(replicas.iter().map(|&(node, last_term, last, voters)| {
            let status = GroupStatus { group: 7, last_term, last, voters: voters.to_vec(), ..Default::default() };
            GroupsReply { node, groups: vec![status], ..Default::default() }
        }))
    }

    #[test]
    fn a_damaged_replica_is_no_part_of_a_majority() {
        let mut reports = reports(&[(1, 2, 9, &[1, 2, 3]), (2, 2, 8, &[1, 2, 3])]);
        reports.replies[0].1.groups[0].is_damaged = true;
        assert!(!reports.has_majority(GroupId(7)));
    }

    #[test]
    fn the_newest_log_decides_who_votes() {
        let all: &[u64] = &[1, 2, 3];
        for (replicas, newest, has_majority) in [
            (&[(1, 2, 9, all), (2, 2, 8, all)][..], Some(1), true),
            (&[(1, 2, 9, all)], Some(1), false),
            // A learner, and an ingester that has not received the log yet.
            (&[(1, 2, 9, all), (4, 2, 10, all), (2, 0, 0, &[])], Some(4), false),
            // The longer log has entries that were never committed, and misses a change of members.
            (&[(1, 2, 50, all), (2, 3, 9, &[2, 4, 5])], Some(2), false),
            (&[(1, 0, 0, &[])], None, false),
        ] {
            let reports = reports(replicas);
            assert_eq!(reports.newest_replica(GroupId(7)).map(|(member, _)| member.id), newest, "{replicas:?}");
            assert_eq!(reports.has_majority(GroupId(7)), has_majority, "{replicas:?}");
        }
    }
}

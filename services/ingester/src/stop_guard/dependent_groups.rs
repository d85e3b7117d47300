//! Decides whether a group needs the vote of an ingester that wants to stop. No I/O.

use cluster::ClusterMember;
use mesh::GroupReports;
use model::GroupId;
use std::sync::Arc;
use transport::v1::{GroupStatus, GroupsReply, StopPhase};

type IngesterReport = (Arc<ClusterMember>, GroupsReply);

pub fn is_running((_, reply): &IngesterReport) -> bool {
    reply.stop_phase() == StopPhase::Running
}

/// A group as an ingester sees it that wants to stop.
pub struct StopOutlook<'a> {
    pub me: u64,
    pub reports: &'a GroupReports,
    /// Live ingesters that did not report. They may hold a majority up, but cannot be relied on.
    pub silent: &'a [u64],
    pub group: GroupId,
    /// The number of voters by the settings.
    pub wanted_voters: usize,
}

impl StopOutlook<'_> {
    /// Whether the group would lose its majority without this node, and waiting can change that.
    pub fn is_dependent(&self) -> bool {
        if self.silent.contains(&self.me) {
            return true;
        }
        let leader = self.reports.leader_statuses().get(&self.group).copied();
        let Some(status) = leader.or_else(|| Some(self.reports.newest_replica(self.group)?.1)) else { return false };
        let voters = &status.voters;
        let others = || voters.iter().copied().filter(|node| *node != self.me);
        let staying = others().filter(|node| self.stays(*node) && self.keeps_up(*node, leader)).count();
        if !voters.contains(&self.me) || 2 * staying > voters.len() {
            return false;
        }
        let has_majority_now =
            self.reports.has_majority(self.group) || voters.iter().any(|node| self.silent.contains(node));
        let may_return = staying < others().count();
        let may_move = voters.len() > self.wanted_voters || self.takers().any(|node| !voters.contains(&node));
        has_majority_now && (may_return || may_move)
    }

    /// The ingesters that can take replicas.
    fn takers(&self) -> impl Iterator<Item = u64> {
        let running = self.reports.replies.iter().filter(|report| is_running(report));
        running.filter(|(_, reply)| !reply.evicts_replicas()).map(|(member, _)| member.id)
    }

    /// If enough ingesters remain, all that wait move their replicas. Otherwise they take turns: one leaves, and the
    /// others wait for its return.
    fn stays(&self, node: u64) -> bool {
        match self.reports.replies.iter().find(|(member, _)| member.id == node).map(|(_, reply)| reply.stop_phase()) {
            Some(StopPhase::Running) => true,
            Some(StopPhase::Waiting) => self.takers().count() < self.wanted_voters,
            _ => false,
        }
    }

    fn keeps_up(&self, node: u64, leader: Option<&GroupStatus>) -> bool {
        let is_heard = |leader: &GroupStatus| {
            leader.leader == node || leader.progress.iter().any(|progress| progress.node == node && progress.active)
        };
        self.reports.replicas_of(self.group).any(|(member, _)| member.id == node) && leader.is_none_or(is_heard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::v1::MemberProgress;

    const GROUP: GroupId = GroupId(7);

    /// One letter for each ingester from 1 on: `r` runs, `w` waits, `l` is leaving, `-` is absent, `s` is silent, and `c`
    /// runs but is cut off from the leader. The first `voters` of them vote. Ingester 1 leads, and wants to stop.
    fn is_dependent(states: &str, voters: usize, wanted_voters: usize) -> bool {
        let nodes = || (1..).zip(states.chars());
        let progress = |(node, state)| MemberProgress { node, matched: 0, active: !"-c".contains(state) };
        let voter_ids: Vec<u64> = (1..=voters as u64).collect();
        let has_majority = 2 * states.chars().take(voters).filter(|state| *state != '-').count() > voters;
        let status = GroupStatus {
            group: GROUP.0,
            leader: has_majority.into(),
            voters: voter_ids.clone(),
            progress: nodes().skip(1).map(progress).collect(),
            ..Default::default()
        };
        let reply = |(node, state): (u64, char)| {
            let phase = match state {
                'w' => StopPhase::Waiting,
                'l' => StopPhase::Leaving,
                _ => StopPhase::Running,
            };
            let groups = voter_ids.contains(&node).then(|| status.clone()).into_iter().collect();
            GroupsReply { node, groups, stop_phase: phase.into(), ..Default::default() }
        };
        let reports = GroupReports::from_replies(nodes().filter(|(_, state)| !"-s".contains(*state)).map(reply));
        let silent: Vec<u64> = nodes().filter(|(_, state)| *state == 's').map(|(node, _)| node).collect();
        StopOutlook { me: 1, reports: &reports, silent: &silent, group: GROUP, wanted_voters }.is_dependent()
    }

    #[test]
    fn an_ingester_stays_while_that_keeps_a_majority() {
        for (states, voters, wanted_voters, expected, why) in [
            ("wrr", 3, 3, false, "an ordinary restart"),
            ("wr-", 3, 3, true, "another voter is down"),
            ("wrl", 3, 3, true, "another voter has decided to leave"),
            ("wrs", 3, 3, true, "another voter does not answer"),
            ("wss", 3, 3, true, "nothing is known"),
            ("wrc", 3, 3, true, "another voter does not follow"),
            ("wwr", 3, 3, false, "nobody can take over, so the two take turns"),
            ("wwrrr", 3, 3, true, "both move their replicas"),
            ("w--rr", 3, 3, false, "the majority is lost anyway"),
            ("wrrr-", 5, 5, false, "three of five remain"),
            ("wr", 1, 1, true, "the only replica can move"),
            ("wr", 2, 1, true, "the only replica is moving"),
            ("wr", 2, 2, false, "every restart ends the majority, and nothing can change that"),
        ] {
            assert_eq!(is_dependent(states, voters, wanted_voters), expected, "{states}: {why}");
        }
    }
}

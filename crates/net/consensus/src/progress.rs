//! The replication progress of a group's members, as its leader knows it.

use crate::state_machine::NodeId;
use std::time::Duration;
use tokio::time::Instant;

/// A member other than the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerProgress {
    pub node: NodeId,
    pub is_voter: bool,
    /// The last index of the leader's log that is known to be on this member's disk. Compare with
    /// [`crate::GroupStatus::last`].
    pub matched: u64,
    /// The leader heard from it within an election timeout.
    pub is_active: bool,
    /// The leader is sending it a snapshot.
    pub is_receiving_snapshot: bool,
}

/// Progress with the time of the last message, from which `is_active` is computed when it is read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ObservedProgress {
    pub progress: FollowerProgress,
    pub last_heard: Option<Instant>,
}

impl ObservedProgress {
    pub(crate) fn to_progress(self, election_timeout: Duration) -> FollowerProgress {
        FollowerProgress {
            is_active: self.last_heard.is_some_and(|at| at.elapsed() <= election_timeout),
            ..self.progress
        }
    }
}

/// The live voter with the longest log; the lowest id if several are equal.
pub(crate) fn best_successor(all: &[FollowerProgress]) -> Option<NodeId> {
    let fit = all.iter().filter(|progress| progress.is_voter && progress.is_active && !progress.is_receiving_snapshot);
    fit.max_by_key(|progress| (progress.matched, std::cmp::Reverse(progress.node))).map(|progress| progress.node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_follower_is_alive_has_a_vote_and_most_of_the_log() {
        let member = |node, matched| FollowerProgress {
            node: NodeId(node),
            is_voter: true,
            matched,
            is_active: true,
            is_receiving_snapshot: false,
        };
        for (members, expected) in [
            (vec![], None),
            (vec![member(2, 5), member(3, 9), member(4, 7)], Some(3)),
            (vec![member(3, 9), member(2, 9)], Some(2)),
            (vec![FollowerProgress { is_active: false, ..member(2, 9) }, member(3, 1)], Some(3)),
            (vec![FollowerProgress { is_voter: false, ..member(2, 9) }, member(3, 1)], Some(3)),
            (vec![FollowerProgress { is_receiving_snapshot: true, ..member(2, 9) }], None),
        ] {
            assert_eq!(best_successor(&members), expected.map(NodeId), "{members:?}");
        }
    }
}

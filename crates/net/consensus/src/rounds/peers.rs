//! Limits the bytes of entries in flight to each peer, over all groups.

use crate::replica::{MAX_IN_FLIGHT_MESSAGES, RaftReplica};
use model::GroupId;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct PeerLimiter {
    limit: u64,
    /// Peers over the limit. Each group may have one message in flight to them.
    limited: BTreeSet<u64>,
}

impl PeerLimiter {
    pub(crate) fn new(limit: u64) -> PeerLimiter {
        PeerLimiter { limit, limited: BTreeSet::new() }
    }

    /// Restricts peers over the limit, and releases those that are down to half of it.
    pub(crate) fn update(&mut self, replicas: &mut BTreeMap<GroupId, RaftReplica>) {
        let mut totals: BTreeMap<u64, u64> = self.limited.iter().map(|peer| (*peer, 0)).collect();
        for (peer, bytes) in replicas.values().flat_map(|replica| replica.in_flight_bytes()) {
            *totals.entry(peer).or_default() += bytes;
        }
        for (peer, bytes) in totals {
            let limited = self.limited.contains(&peer);
            if !limited && bytes > self.limit {
                self.limited.insert(peer);
                replicas.values_mut().for_each(|replica| replica.set_peer_window(peer, 1));
            } else if limited && bytes <= self.limit / 2 {
                self.limited.remove(&peer);
                replicas.values_mut().for_each(|replica| replica.set_peer_window(peer, MAX_IN_FLIGHT_MESSAGES));
            }
        }
    }

    /// Applies the restrictions to groups that this node has come to lead since.
    pub(crate) fn reapply(&self, replicas: &mut BTreeMap<GroupId, RaftReplica>) {
        for peer in &self.limited {
            replicas.values_mut().for_each(|replica| replica.set_peer_window(*peer, 1));
        }
    }
}

//! Which ingesters can read log entries with payloads in Zstandard.
//!
//! A version that cannot would skip such entries when it becomes leader. So a leader logs them only if every member of
//! the group has announced that it reads them. An ingester announces that at the start of each Raft stream, so the
//! announcement belongs to the running process, and a downgrade takes it back.

use consensus::{NodeId, RaftGroup};
use model::lock;
use std::collections::HashSet;
use std::sync::Mutex;
use tonic::metadata::{MetadataMap, MetadataValue};

const ANNOUNCEMENT_KEY: &str = "ouro-reads-zstd";

pub struct ZstdReaders(Mutex<HashSet<NodeId>>);

impl ZstdReaders {
    pub fn new(me: NodeId) -> ZstdReaders {
        ZstdReaders(Mutex::new(HashSet::from([me])))
    }

    /// Adds this node's announcement to the metadata of a Raft stream.
    pub fn announce(metadata: &mut MetadataMap) {
        metadata.insert(ANNOUNCEMENT_KEY, MetadataValue::from_static("1"));
    }

    /// Records what the metadata of a peer's Raft stream announces.
    pub fn record_stream(&self, peer: NodeId, metadata: &MetadataMap) {
        match metadata.contains_key(ANNOUNCEMENT_KEY) {
            true => lock(&self.0).insert(peer),
            false => lock(&self.0).remove(&peer),
        };
    }

    pub fn contains(&self, node: NodeId) -> bool {
        lock(&self.0).contains(&node)
    }

    /// Whether all voters and learners of the group read Zstandard.
    pub fn contains_members(&self, group: &RaftGroup) -> bool {
        let status = group.status();
        status.voters.iter().chain(status.learners.iter()).all(|node| self.contains(*node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_stream_of_a_peer_counts() {
        let readers = ZstdReaders::new(NodeId(1));
        assert!(readers.contains(NodeId(1)) && !readers.contains(NodeId(2)));
        let mut announced = MetadataMap::new();
        ZstdReaders::announce(&mut announced);
        for (metadata, reads) in [(&announced, true), (&MetadataMap::new(), false), (&announced, true)] {
            readers.record_stream(NodeId(2), metadata);
            assert_eq!(readers.contains(NodeId(2)), reads);
        }
    }
}

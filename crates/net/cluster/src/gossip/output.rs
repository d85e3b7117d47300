//! The results of a gossip step.

use crate::member::ClusterMember;
use bytes::Bytes;
use std::sync::Arc;

/// The actions that a step requires. The caller removes those that it has done; the next step appends.
#[derive(Debug, Default)]
pub struct GossipOutput {
    /// Packets to send, with their addresses. Loss is harmless.
    pub packets: Vec<(String, Bytes)>,
    /// Changes of the member list, in order.
    pub changes: Vec<MembershipChange>,
    /// The seeds should be resolved and passed to `Gossip::announce`.
    pub announce: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MembershipChange {
    /// A member joined or returned.
    Up(Arc<ClusterMember>),
    /// A member was lost, or left if it is draining.
    Down(Arc<ClusterMember>),
    /// A member changed its state or restarted.
    Replaced { old: Arc<ClusterMember>, new: Arc<ClusterMember> },
    /// A member of an unsupported version has sent a packet.
    Unsupported(Arc<ClusterMember>),
    /// A lost or unsupported member is no longer remembered.
    Forgotten(Arc<ClusterMember>),
    /// This process renewed its claim, because others considered it lost or had an outdated claim for its name.
    Renewed(Arc<ClusterMember>),
    /// Another live process has the same name and a higher incarnation. This process is not a member until the other
    /// one is gone.
    Conflict { rival: Arc<ClusterMember> },
    /// This process has left the cluster.
    Left,
}

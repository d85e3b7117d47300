//! Cluster membership by gossip.
//!
//! A process uses [`Membership`], which consists of a handle, a task and a stream of outgoing packets. It contains
//! [`Gossip`], a state machine without its own clock, sockets or randomness, so simulations can run thousands of them.
//! The protocol is SWIM (Das et al., 2002) with suspicion, as implemented by `foca`, plus an exchange of complete
//! member lists that `foca` lacks.
//!
//! # Cost
//!
//! A member sends one probe and about one answer per `probe_interval`, and one comparison per `compare`. With 100
//! members and default settings these are about 210 small packets per second in the whole cluster, or 2.1 per member
//! regardless of the cluster's size. After a change, each member sends up to 15 additional packets per second for about
//! a second. A packet has at most 1,400 bytes; one with a member list has space for about 20 members.

mod codec;
mod counters;
mod error;
mod gossip;
mod member;
mod member_identity;
mod member_list;
mod membership;
mod packet;
mod settings;

pub use counters::{MembershipCounters, RejectedPackets};
pub use error::MembershipError;
pub use gossip::{Gossip, GossipOutput, MembershipChange};
pub use member::{ADDRESS_LIMIT, ClusterMember, NAME_LIMIT, VERSION_LIMIT, ZONE_LIMIT};
pub use member_list::{LostMember, MemberConflict, MemberList};
pub use membership::{Membership, MembershipDriver, OutgoingPackets, resolve_seeds};
pub use packet::PACKET_LIMIT;
pub use settings::{ClusterSettings, GossipSettings};

//! The Raft host of a node: many replicated logs in one journal, with one sync per round for all of them.
//!
//! A [`RaftHost`] owns the journal and the thread that runs rounds. A round takes what was queued (proposals, messages,
//! reads, the tick), steps the affected groups, writes everything that must be durable as one journal round, and only
//! then answers. Committed entries go to a few apply threads, which pass them to each group's [`StateMachine`] in log
//! order. A [`RaftGroup`] is a handle on one log. A [`RaftTransport`] carries batches of messages, as opaque bytes, to
//! other nodes.
//!
//! In a cluster most replicas are followers. With [`FollowerMode::KeepLog`] a machine is fed entries only while its
//! node leads, beginning with the newest snapshot. [`RaftGroup::propose_truncation`] truncates the log of every member,
//! [`RaftGroup::progress`] and [`RaftGroup::best_follower`] help to place replicas and leaders, and
//! [`RaftHost::remove_group`] removes a group from a node.
//!
//! Replicas repair each other's damaged files. A [`LogSalvage`] saves what is left of a log that has no other copy.
//!
//! ARCHITECTURE.md describes a round, the bounds on memory, and the effects of crashes and full disks.

mod apply;
mod byte_charge;
mod entry_mark;
mod error;
mod fetch_worker;
mod group;
mod group_slot;
mod host;
mod inbox;
mod logger;
mod message_batch;
mod node_file;
mod outbox;
mod pending_reads;
mod progress;
mod raft_protobuf;
mod recovery;
mod removal;
mod repair;
mod replica;
mod replica_log;
mod replica_state;
mod rounds;
mod salvage;
mod settings;
mod shared;
mod snapshot;
mod snapshot_worker;
mod state_machine;
mod stats;
#[doc(hidden)]
pub mod stepper;
mod truncation;

pub use crate::settings::ConsensusSettings;
pub use byte_charge::{ByteCharge, ByteGauge};
pub use error::ConsensusError;
pub use group::{AppliedProposal, ForcedLeadership, RaftGroup};
pub use group_slot::GroupStatus;
pub use host::RaftHost;
pub use node_file::read_node_id;
pub use progress::FollowerProgress;
pub use repair::ReplicaDamage;
pub use salvage::{LogLoss, LogSalvage, SalvageOutcome};
pub use state_machine::{CommittedEntry, FollowerMode, NoPeers, NodeId, RaftTransport, StateMachine};
pub use stats::{ConsensusStats, JournalFill};

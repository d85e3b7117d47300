//! The interfaces of a host: the state machine of a group, and the transport to other nodes.

use crate::group::RaftGroup;
use crate::stats::JournalFill;
use bytes::Bytes;
use std::fmt;

/// A node's id in Raft. Never zero, and never reused for another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeId(pub u64);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A committed entry.
#[derive(Debug, Clone)]
pub struct CommittedEntry {
    /// Increases from entry to entry, but not always by one: Raft logs entries of its own.
    pub index: u64,
    pub term: u64,
    /// The proposed data.
    pub data: Bytes,
    /// The location of `data` in the journal, readable while this value is held. None for a truncation entry, whose
    /// record holds more than the data.
    pub handle: Option<journal::EntryHandle>,
}

/// When a machine is fed entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FollowerMode {
    /// Always, on every member.
    #[default]
    Apply,
    /// Only while this node leads. Followers keep the log but neither read nor decode it.
    ///
    /// When the node becomes leader, the machine gets `restore` with the newest snapshot, `apply` for every committed
    /// entry after it, and then `on_leadership(Some(term))`. Entries that are proposed meanwhile are logged and
    /// replicated at once, and applied and answered after the replay. When the node loses leadership, the machine gets
    /// `on_leadership(None)` and should drop its state: the next call, if any, is `restore`. Proposals that were
    /// committed and not applied yet fail with `LeadershipLost`.
    ///
    /// A standby ([`RaftGroup::set_standby`]) gets `restore` and `apply` while it follows. It gets
    /// `on_leadership(Some(term))` if it is elected, and `on_leadership(None)` if it must drop its state.
    KeepLog,
}

/// Consumes a group's log. Called by one of the host's apply threads. It may block, which delays the other groups of
/// that thread; proposals are refused if that lasts.
pub trait StateMachine: Send + 'static {
    /// Called once, when the group is opened.
    fn follower_mode(&self) -> FollowerMode {
        FollowerMode::Apply
    }

    /// The first call after `follower_mode`, with the group's handle.
    fn on_open(&mut self, group: &RaftGroup) {
        let _ = group;
    }

    /// Applies an entry, in log order. The returned bytes go to the proposer if it waits on this node. Entries without
    /// data are skipped.
    fn apply(&mut self, entry: CommittedEntry) -> Bytes;

    /// Replaces the state by that of a snapshot, which `truncate_log` or `propose_truncation` stored, or by the initial
    /// state if it is empty. The snapshot covers everything up to `index`. That may be later than the index it was
    /// stored with, if no entry in between has data.
    ///
    /// Called on the opening thread when the group is opened, before any `apply`, and when the leader had to send this
    /// node a snapshot. With [`FollowerMode::KeepLog`] it is called at the start of each replay.
    fn restore(&mut self, index: u64, snapshot: Bytes);

    /// Called with the term when this node has become leader and has applied everything that was committed before;
    /// called with None when it no longer leads. With [`FollowerMode::KeepLog`], None may come without a preceding
    /// term.
    fn on_leadership(&mut self, term: Option<u64>);
}

/// Sends messages to other nodes, which pass them to `RaftHost::receive`.
pub trait RaftTransport: Send + Sync + 'static {
    /// Must not block. Messages may be dropped, delayed, duplicated and reordered.
    fn send(&self, to: NodeId, messages: Bytes);

    /// Sets what accompanies the messages from now on, for `RaftHost::note_peer_fill`.
    fn announce_fill(&self, _fill: Option<JournalFill>) {}

    /// Whether there can be other nodes, from which damage could be repaired.
    fn has_peers(&self) -> bool {
        true
    }
}

/// For nodes whose groups have no other member.
#[derive(Debug, Clone, Copy)]
pub struct NoPeers;

impl RaftTransport for NoPeers {
    fn send(&self, _to: NodeId, _messages: Bytes) {}

    fn has_peers(&self) -> bool {
        false
    }
}

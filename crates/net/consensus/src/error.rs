//! The errors of replicated logs.

use crate::state_machine::NodeId;
use model::{ByteSize, GroupId, Reason};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, Clone, thiserror::Error)]
pub enum ConsensusError {
    #[error(transparent)]
    Settings(#[from] model::InvalidSetting),
    /// This node is not the leader. Nothing was logged; retry at `leader` if it is known.
    #[error("this node does not lead group {group}, {}", leader_text(*leader))]
    NotLeader { group: GroupId, me: NodeId, leader: Option<NodeId> },
    /// Too much is in flight. Nothing was logged; retry later.
    #[error("group {group} has {used} of {what}, the limit is {limit} ({setting})")]
    Busy { group: GroupId, what: &'static str, used: ByteSize, limit: ByteSize, setting: &'static str },
    /// Too many reads wait for a confirmation of the leader. Retry later.
    #[error("group {group} has {limit} waiting reads, which is the limit")]
    TooManyReads { group: GroupId, limit: usize },
    #[error("an entry of {bytes} is larger than {limit}, half a segment (ingester.consensus.journal.segment_size)")]
    TooLarge { bytes: ByteSize, limit: ByteSize },
    /// The journal has room for urgent entries only. Nothing was logged.
    #[error("{}", full_text(*used, *limit, *disk))]
    JournalFull { used: ByteSize, limit: ByteSize, disk: bool },
    /// The node lost leadership before the entry was committed. It may still be committed by the next leader.
    #[error("this node lost leadership of group {group} before the entry was committed; it may still be committed")]
    LeadershipLost { group: GroupId, me: NodeId },
    /// There is no leader, or too few members are reachable.
    #[error("group {group} did not answer within {waited:?}")]
    Timeout { group: GroupId, waited: Duration },
    /// The membership did not change.
    #[error("the members of group {group} cannot be changed: {why}")]
    MemberChange { group: GroupId, why: String },
    /// A snapshot can only cover entries that were applied.
    #[error("group {group} has applied up to {applied}, a snapshot at {through} is ahead of that")]
    NotApplied { group: GroupId, through: u64, applied: u64 },
    /// The log does not hold this entry, or it is not committed yet.
    #[error("group {group} has no committed entry {index}, its log holds {first} to {committed}")]
    NoEntry { group: GroupId, index: u64, first: u64, committed: u64 },
    #[error("group {group} is open already")]
    AlreadyOpen { group: GroupId },
    #[error("group {group} is being opened or removed; retry later")]
    Transitioning { group: GroupId },
    /// The group can only be opened again without voters, as a future member.
    #[error("group {group} was removed from this node")]
    Removed { group: GroupId },
    #[error("{} belongs to node {found}, this is node {me}", dir.display())]
    WrongNode { dir: PathBuf, found: NodeId, me: NodeId },
    /// The files of a group are damaged or inconsistent. The replica must not start from them.
    #[error("the log of group {group} cannot be opened: {why}")]
    Corrupt { group: GroupId, why: String },
    /// Files are damaged; the text names one. At the start, only a [`LogSalvage`](crate::LogSalvage) can go on.
    #[error("{0}")]
    JournalCorrupt(String),
    #[error("the node is stopping")]
    Stopping,
    /// The host or this group has failed permanently; the text is the cause.
    #[error("{0}")]
    Failed(String),
}

impl ConsensusError {
    pub fn reason(&self) -> Reason {
        match self {
            ConsensusError::Settings(_) => Reason::BadInput,
            ConsensusError::TooLarge { .. } => Reason::TooLarge,
            ConsensusError::NoEntry { .. } => Reason::NotFound,
            ConsensusError::Timeout { .. } => Reason::Timeout,
            ConsensusError::NotApplied { .. } | ConsensusError::AlreadyOpen { .. } | ConsensusError::Corrupt { .. } => {
                Reason::Internal
            }
            ConsensusError::MemberChange { .. } => Reason::Unprocessable,
            ConsensusError::NotLeader { .. }
            | ConsensusError::Busy { .. }
            | ConsensusError::TooManyReads { .. }
            | ConsensusError::JournalFull { .. }
            | ConsensusError::LeadershipLost { .. }
            | ConsensusError::Transitioning { .. }
            | ConsensusError::Removed { .. }
            | ConsensusError::WrongNode { .. }
            | ConsensusError::JournalCorrupt(_)
            | ConsensusError::Stopping
            | ConsensusError::Failed(_) => Reason::Unavailable,
        }
    }

    pub(crate) fn io(action: &str, path: &std::path::Path, error: &std::io::Error) -> ConsensusError {
        ConsensusError::Failed(format!("cannot {action} {}: {error}", path.display()))
    }
}

impl From<journal::JournalError> for ConsensusError {
    fn from(error: journal::JournalError) -> ConsensusError {
        match error {
            journal::JournalError::Full { used, limit, disk } => ConsensusError::JournalFull { used, limit, disk },
            journal::JournalError::Settings(invalid) => invalid.into(),
            journal::JournalError::Corrupt { .. } => ConsensusError::JournalCorrupt(error.to_string()),
            other => ConsensusError::Failed(other.to_string()),
        }
    }
}

fn leader_text(leader: Option<NodeId>) -> &'static str {
    if leader.is_some() { "another one does" } else { "and no leader is known" }
}

fn full_text(used: ByteSize, limit: ByteSize, disk: bool) -> String {
    match disk {
        true => format!("the disk of the journal is full: its segments take {used}; flushing frees space"),
        false => format!(
            "the journal takes {used}, the limit is {limit} (ingester.consensus.journal.max_size); flushing frees space"
        ),
    }
}

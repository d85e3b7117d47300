//! The errors of an ingester.

use model::{ByteSize, Reason, ShardId, Signal, TenantId};
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub enum IngesterError {
    /// Opening changed and dropped no row.
    #[error("the log in {} cannot be opened: {cause}{}", folder.display(), damage_advice(folder, cause))]
    OpenLog { folder: PathBuf, cause: Box<IngesterError> },
    #[error(transparent)]
    RaftHost(consensus::ConsensusError),
    #[error("the folder {} cannot be used: {error}", folder.display())]
    DataFolder { folder: PathBuf, error: std::io::Error },
    #[error("group {group} is not kept here")]
    UnknownGroup { group: model::GroupId },
    #[error("shard {shard} is not kept here")]
    ShardNotHere { shard: ShardId },
    #[error("shard {shard} is not led here, {}", if leader.is_some() { "another ingester leads it" } else { "and no leader is known" })]
    NotLeading { shard: ShardId, leader: Option<consensus::NodeId> },
    #[error("shard {shard}: {source}")]
    Consensus { shard: ShardId, source: consensus::ConsensusError },
    #[error("the control group: {0}")]
    Control(consensus::ConsensusError),
    #[error("the leader is not among the live ingesters")]
    UnknownPeer { node: u64 },
    #[error("the request to another ingester failed: {why}")]
    PeerFailed { node: u64, why: String },
    #[error("the tenant's home shard was not informed: {why}")]
    HomeNotInformed { why: String },
    #[error("the shards of tenant {tenant} cannot agree on its route: {why}")]
    RouteUnknown { tenant: TenantId, why: String },
    #[error("no ingester is reachable")]
    NoIngester,
    #[error("the cluster is starting")]
    Starting,
    #[error("the control group refused: {why}")]
    CommandRefused { why: String },
    #[error(transparent)]
    ControlState(#[from] control::state::ControlStateError),
    #[error(transparent)]
    Mesh(#[from] mesh::MeshError),
    #[error(
        "the {signal} of tenant {tenant} take {own} until they are flushed, and all heads {used}; the limit is {limit} \
         (ingester.memory.heads). Check the object store, send fewer streams or series, or raise the limit"
    )]
    HeadsFull { tenant: TenantId, signal: Signal, own: ByteSize, used: ByteSize, limit: ByteSize },
    #[error("batches in flight take {used}, the limit is {limit} (ingester.memory.in_flight)")]
    TooManyInFlight { used: ByteSize, limit: ByteSize },
    #[error(
        "batches of tenant {tenant} in flight would take over half of {limit} (ingester.memory.in_flight, \
         ingester.consensus.max_uncommitted)"
    )]
    TenantInFlight { tenant: TenantId, limit: ByteSize },
    #[error(
        "tenant {tenant} sends {signal} faster than they are encoded: {bytes} wait, the limit is {limit}. Add cores with \
         1 GiB each (memory.limit), or ingesters"
    )]
    TenantBacklog { tenant: TenantId, signal: Signal, bytes: ByteSize, limit: ByteSize },
    #[error(
        "tenant {tenant} sends {signal} faster than they are flushed: a journal of its shard takes {used}, the limit is \
         {limit} (ingester.consensus.journal.max_size, or its disk). Check the object store, or add disk space, cores \
         or ingesters"
    )]
    JournalShare { tenant: TenantId, signal: Signal, used: ByteSize, limit: ByteSize },
    #[error("shard {shard} has reached the limit of concurrent reads (ingester.reads)")]
    TooManyReads { shard: ShardId },
    #[error("the entry cannot be read: {0}")]
    MalformedEntry(#[from] encoding::error::DecodeError),
    #[error("an entry of {found} was sent to shard {shard}")]
    WrongSignal { shard: ShardId, found: Signal },
    #[error(transparent)]
    Signal(#[from] signals::SignalError),
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error(transparent)]
    Integrity(#[from] integrity::IntegrityError),
    #[error("cannot migrate the documents: {0:?}")]
    Documents(#[from] documents::DocumentError),
    #[error(transparent)]
    Backup(#[from] integrity::backup::BackupError),
    #[error("{store} belongs to {owner}; waiting {wait:?} to see whether that still runs")]
    OwnerUnknown { store: String, owner: String, wait: Duration },
    #[error(
        "{store} belongs to {owner}, which was seen running. Correct objects.url and restart. To replace that \
         installation instead, stop it first and start again"
    )]
    OwnerRunning { store: String, owner: String },
    #[error("the owner of the bucket has just changed")]
    OwnerChanged,
    #[error("the flush waits, because {why}")]
    BucketNotOwned { why: String },
    #[error("cannot rebuild the catalog from the object store: {why}")]
    CatalogRebuild { why: String },
    #[error("this ingester no longer leads the group in term {term}")]
    TermEnded { term: u64 },
    #[error("the catalog refused a segment of {shard}: {why}")]
    SegmentRefused { shard: ShardId, why: String },
    #[error("the snapshot of {0} cannot be read")]
    Snapshot(ShardId),
    #[error("log entry {index} of {shard} cannot be read back: {why}")]
    LogEntry { shard: ShardId, index: u64, why: String },
    #[error("shard {shard} has lost a journal entry, and waits until the catalog has recorded that")]
    LossNotRecorded { shard: ShardId },
    #[error("shard {shard} was not flushed within {waited:?}; the flush continues")]
    FlushLate { shard: ShardId, waited: std::time::Duration },
    #[error("the object store is unavailable, and the flush waits for it: {why}")]
    StoreUnavailable { why: String },
    #[error("shard {shard} was not flushed: {why}")]
    NotFlushed { shard: ShardId, why: String },
    #[error("the cluster is stopping")]
    ClusterStopping,
    #[error("cannot recover: {why}")]
    RecoveryRefused { why: String },
    #[error(
        "the cluster was recovered without this ingester, so its log is void. At the next start, it sets the log \
         aside and joins as a new ingester"
    )]
    GivenUp,
}

impl IngesterError {
    pub fn reason(&self) -> Reason {
        match self {
            IngesterError::Consensus { source, .. }
            | IngesterError::Control(source)
            | IngesterError::RaftHost(source) => source.reason(),
            IngesterError::ShardNotHere { .. }
            | IngesterError::NotLeading { .. }
            | IngesterError::UnknownGroup { .. }
            | IngesterError::UnknownPeer { .. }
            | IngesterError::PeerFailed { .. }
            | IngesterError::HomeNotInformed { .. }
            | IngesterError::RouteUnknown { .. }
            | IngesterError::TenantInFlight { .. }
            | IngesterError::TenantBacklog { .. }
            | IngesterError::JournalShare { .. }
            | IngesterError::HeadsFull { .. }
            | IngesterError::TooManyInFlight { .. }
            | IngesterError::LossNotRecorded { .. }
            | IngesterError::FlushLate { .. }
            | IngesterError::NotFlushed { .. }
            | IngesterError::ClusterStopping
            | IngesterError::RecoveryRefused { .. }
            | IngesterError::GivenUp
            | IngesterError::NoIngester
            | IngesterError::Starting
            | IngesterError::ControlState(_)
            | IngesterError::OwnerChanged
            | IngesterError::Integrity(_)
            | IngesterError::Documents(_)
            | IngesterError::Backup(_)
            | IngesterError::OwnerUnknown { .. }
            | IngesterError::OwnerRunning { .. }
            | IngesterError::BucketNotOwned { .. }
            | IngesterError::CatalogRebuild { .. }
            | IngesterError::TermEnded { .. }
            | IngesterError::StoreUnavailable { .. } => Reason::Unavailable,
            IngesterError::OpenLog { .. } | IngesterError::DataFolder { .. } | IngesterError::Mesh(_) => {
                Reason::Unavailable
            }
            // Not `Unavailable`, for which a querier would answer without this shard.
            IngesterError::TooManyReads { .. } => Reason::OverLimit,
            IngesterError::MalformedEntry(error) => error.reason(),
            IngesterError::WrongSignal { .. } => Reason::BadInput,
            IngesterError::Signal(error) => error.reason(),
            IngesterError::Store(error) => error.reason(),
            IngesterError::CommandRefused { .. }
            | IngesterError::SegmentRefused { .. }
            | IngesterError::Snapshot(_)
            | IngesterError::LogEntry { .. } => Reason::Internal,
        }
    }

    fn is_damaged_log(&self) -> bool {
        use consensus::ConsensusError::{Corrupt, JournalCorrupt};
        match self {
            IngesterError::Consensus { source, .. }
            | IngesterError::Control(source)
            | IngesterError::RaftHost(source) => {
                matches!(source, Corrupt { .. } | JournalCorrupt(_))
            }
            _ => false,
        }
    }

    /// The gRPC status for other services. If another node should be asked instead, the status says so and names it if
    /// known.
    pub fn status(&self) -> tonic::Status {
        let status = transport::status::grpc_status(self.reason(), self.to_string());
        match self {
            IngesterError::NotLeading { leader, .. }
            | IngesterError::Consensus { source: consensus::ConsensusError::NotLeader { leader, .. }, .. }
            | IngesterError::Control(consensus::ConsensusError::NotLeader { leader, .. }) => {
                transport::status::redirect_to(status, leader.map(|node| node.0))
            }
            IngesterError::ShardNotHere { .. }
            | IngesterError::Consensus {
                source:
                    consensus::ConsensusError::LeadershipLost { .. }
                    | consensus::ConsensusError::Stopping
                    | consensus::ConsensusError::Timeout { .. },
                ..
            } => transport::status::redirect_to(status, None),
            _ => status,
        }
    }
}

fn damage_advice(folder: &Path, cause: &IngesterError) -> String {
    let data = folder.parent().unwrap_or(folder).display();
    match cause.is_damaged_log() {
        true => format!(". To save all that is readable and see what is lost, run `ouro salvage --data {data}`"),
        false => String::new(),
    }
}

impl From<IngesterError> for tonic::Status {
    fn from(error: IngesterError) -> tonic::Status {
        error.status()
    }
}

/// The status for a malformed request.
pub(crate) fn bad_request(error: impl std::fmt::Display) -> tonic::Status {
    transport::status::grpc_status(Reason::BadInput, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use journal::JournalError;

    #[test]
    fn only_a_damaged_log_gets_advice() {
        let damaged = JournalError::Corrupt { segment: 7, offset: 0, what: "wrong checksum".into() };
        let locked = JournalError::Locked { dir: "corrupt".into() };
        for (error, has_advice) in [(damaged, true), (locked, false)] {
            let cause = Box::new(IngesterError::RaftHost(error.into()));
            let text = IngesterError::OpenLog { folder: "data/raft".into(), cause }.to_string();
            assert_eq!(text.ends_with("`ouro salvage --data data`"), has_advice, "{text}");
        }
    }
}

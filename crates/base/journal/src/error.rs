//! Errors of the journal.

use model::{ByteSize, GroupId, Reason};
use std::{io, path::PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error(transparent)]
    Settings(#[from] model::InvalidSetting),
    #[error("journal {} is in use by another process", dir.display())]
    Locked { dir: PathBuf },
    #[error("cannot {action} {}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    /// Synced bytes differ from what was written.
    #[error("journal file {segment} is corrupt at byte {offset}: {what}")]
    Corrupt { segment: u64, offset: u64, what: String },
    /// The journal exceeds `max_size`, or its disk is full (`disk`). Flush the groups that
    /// [`crate::Journal::oldest_groups`] returns. Urgent rounds are accepted while the reserve lasts.
    #[error("{}", full_text(*used, *limit, *disk))]
    Full { used: ByteSize, limit: ByteSize, disk: bool },
    /// A record does not fit in one journal file.
    #[error("a record of {bytes} does not fit in a journal file of {limit} (ingester.consensus.journal.segment_size)")]
    TooLarge { bytes: ByteSize, limit: ByteSize },
    /// The round would leave a gap in a log, or change compacted entries.
    #[error("index {index} does not continue the log of group {}, which holds {first} to {last}", group.0)]
    Index { group: GroupId, index: u64, first: u64, last: u64 },
    /// The entry does not exist: it is compacted or not yet written, or the group is unknown (then first is 1 and last
    /// 0).
    #[error("group {} has no entry {index}, its log holds {first} to {last}", group.0)]
    NotFound { group: GroupId, index: u64, first: u64, last: u64 },
    /// A write or sync failed earlier. The state on disk is unknown until the journal is opened again.
    #[error("the journal stopped after a failure: {text}")]
    Poisoned { text: String },
}

impl JournalError {
    pub fn reason(&self) -> Reason {
        match self {
            JournalError::Settings(_) => Reason::BadInput,
            JournalError::TooLarge { .. } => Reason::TooLarge,
            JournalError::NotFound { .. } => Reason::NotFound,
            JournalError::Full { .. }
            | JournalError::Locked { .. }
            | JournalError::Poisoned { .. }
            | JournalError::Io { .. } => Reason::Unavailable,
            JournalError::Corrupt { .. } | JournalError::Index { .. } => Reason::Internal,
        }
    }

    pub(crate) fn io_error(action: &'static str, path: &std::path::Path) -> impl FnOnce(io::Error) -> JournalError {
        let path = path.to_owned();
        move |source| JournalError::Io { action, path, source }
    }

    pub(crate) fn corrupt(segment: u32, offset: u64, what: impl Into<String>) -> JournalError {
        JournalError::Corrupt { segment: u64::from(segment), offset, what: what.into() }
    }
}

fn full_text(used: ByteSize, limit: ByteSize, disk: bool) -> String {
    let (what, why) = match disk {
        true => ("the disk of the journal is full", "below the limit of"),
        false => ("the journal is full", "the limit is"),
    };
    format!(
        "{what}: its files take {used}, {why} {limit} (ingester.consensus.journal.max_size); \
         flushing the oldest group frees space"
    )
}

/// Whether the error means that the disk or a disk quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

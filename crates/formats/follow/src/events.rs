//! What a follower reports.

use serde::{Deserialize, Serialize};

/// Identifies the text of a file within its log, also after it was copied or compressed. Later files have greater ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileId(pub(crate) u64);

#[derive(Debug, PartialEq, Eq)]
pub enum FollowEvent<'a> {
    /// The following text is of this file. The one before may go on later, even within a line.
    Switched(FileId),
    /// At most 64 KiB, which may begin and end within a line. Empty while a compressed file is skipped.
    Text(&'a [u8]),
    /// No more text is expected of this file, which need not be the current one. It goes on if it grows after all.
    FileEnded(FileId, FileEnd),
    /// There is nothing to read now.
    Idle,
}

/// How a file ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum FileEnd {
    /// It was read to its end, and has another name now.
    #[default]
    Renamed,
    /// It was read to its end, and has no name any more.
    Deleted,
    /// It was truncated, and its rest was read from a copy. The writer has not noticed, and may be within a line.
    Copied,
    /// Its end could not be read.
    Lost,
}

/// Text that will never be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowLoss {
    pub cause: LossCause,
    /// As far as they are known; there may have been more.
    pub bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossCause {
    /// A file was deleted while it was not open.
    Deleted,
    /// A file was truncated, and no copy has its end.
    Truncated,
    /// A deleted file was closed to free its space.
    GivenUp,
    /// A rotated file is damaged, protected, or compressed by an unknown method.
    Unreadable,
}

//! What the user of a set of logs decides.

use std::time::Duration;

#[derive(Debug, Clone, Copy)]
pub struct FollowOptions {
    pub kind: LogKind,
    /// A new log includes rotated files that do not match if they were written since then, in Unix nanoseconds.
    pub since: i64,
    /// How long a file is remembered that is not found, and may come back.
    pub max_absence: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogKind {
    /// The files of a pattern.
    Pattern,
    /// One file that the user has named. If it is deleted, it stays open until another takes its place.
    Named,
    /// A container runtime writes to one file at a time, and its folders do not come back.
    Container,
}

/// What the user's patterns say about a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathSelection {
    Matching,
    /// It is read only if it is a rotated file of a log.
    Other,
    /// It is read only to finish a file that was followed under another name.
    Excluded,
}

impl FollowOptions {
    pub const DEFAULT_MAX_ABSENCE: Duration = Duration::from_secs(24 * 3600);

    pub fn new(kind: LogKind, since: i64) -> FollowOptions {
        FollowOptions { kind, since, max_absence: FollowOptions::DEFAULT_MAX_ABSENCE }
    }
}

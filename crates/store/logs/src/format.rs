//! The versions of the format that this program writes.

use std::sync::Arc;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogFormat {
    /// Up to version 5, the columns of a page lie together. This is written only while a cluster has members that read
    /// nothing newer, and gets no dictionaries or keys.
    Pages,
    /// From version 6 on, the pages of a column lie together.
    Columns,
    /// From version 7 on, lines can be stored with the members of their JSON object sorted.
    #[default]
    SortedMembers,
}

/// Returns the newest format that all readers know now.
pub type FormatSource = Arc<dyn Fn() -> LogFormat + Send + Sync>;

impl LogFormat {
    pub(crate) const fn version(self) -> u8 {
        match self {
            LogFormat::Pages => 5,
            LogFormat::Columns => 6,
            LogFormat::SortedMembers => 7,
        }
    }

    pub(crate) fn of_version(version: u8) -> LogFormat {
        match version {
            ..=5 => LogFormat::Pages,
            6 => LogFormat::Columns,
            7.. => LogFormat::SortedMembers,
        }
    }

    pub(crate) fn has_columns(self) -> bool {
        self >= LogFormat::Columns
    }
}

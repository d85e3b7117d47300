//! The versions of the format that this program writes.

use std::sync::Arc;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Up to version 5, the columns of a page lie together. This is written only while a cluster has members that read
    /// nothing newer, and gets no dictionaries or keys.
    Pages,
    /// From version 6 on, the pages of a column lie together.
    #[default]
    Columns,
}

/// Returns the newest format that all readers know now.
pub type FormatSource = Arc<dyn Fn() -> LogFormat + Send + Sync>;

impl LogFormat {
    pub(crate) const fn version(self) -> u8 {
        match self {
            LogFormat::Pages => 5,
            LogFormat::Columns => 6,
        }
    }

    pub(crate) fn of_version(version: u8) -> LogFormat {
        if version < LogFormat::Columns.version() { LogFormat::Pages } else { LogFormat::Columns }
    }
}

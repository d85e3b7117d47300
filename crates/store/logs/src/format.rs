//! The versions of the format that this program reads. It writes only the newest.

/// From version 7 on, lines can be stored with the members of their JSON object sorted.
pub const FORMAT_VERSION: u8 = 7;
/// No release has written an earlier one.
pub const OLDEST_FORMAT_VERSION: u8 = 5;

/// How the row groups of a part are arranged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// In version 5, the columns of a page lie together.
    Pages,
    /// From version 6 on, the pages of a column lie together.
    Columns,
}

impl LogFormat {
    pub fn of_version(version: u8) -> LogFormat {
        if version == OLDEST_FORMAT_VERSION { LogFormat::Pages } else { LogFormat::Columns }
    }

    pub fn has_columns(self) -> bool {
        self == LogFormat::Columns
    }
}

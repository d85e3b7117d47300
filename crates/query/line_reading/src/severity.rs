//! How severe a line is, by its level.

use serde::{Deserialize, Serialize};
use wire::levels::LogLevel;

/// The most severe comes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LineSeverity {
    Error,
    Warning,
    #[default]
    Info,
    Debug,
}

impl LineSeverity {
    /// In the order of their discriminants.
    pub const ALL: [LineSeverity; 4] =
        [LineSeverity::Error, LineSeverity::Warning, LineSeverity::Info, LineSeverity::Debug];

    pub fn name(self) -> &'static str {
        ["error", "warning", "info", "debug"][self as usize]
    }
}

impl From<LogLevel> for LineSeverity {
    fn from(level: LogLevel) -> LineSeverity {
        match level {
            LogLevel::Trace | LogLevel::Debug => LineSeverity::Debug,
            LogLevel::Info => LineSeverity::Info,
            LogLevel::Warn => LineSeverity::Warning,
            LogLevel::Error | LogLevel::Critical | LogLevel::Fatal => LineSeverity::Error,
        }
    }
}

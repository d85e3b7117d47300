//! What reading a file has found to be wrong, doubtful or ignored.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FindingLevel {
    /// The key has no effect in the agent, or another one than before.
    Notice,
    /// The file works, but probably not as intended.
    Warning,
    /// The agent does not start.
    Error,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigFinding {
    pub level: FindingLevel,
    pub file: String,
    /// From 1.
    pub line: usize,
    /// Such as `scrape_configs[0].job_name`; empty for the whole file.
    pub key: String,
    pub text: String,
}

impl ConfigFinding {
    pub fn is_error(&self) -> bool {
        self.level == FindingLevel::Error
    }
}

impl fmt::Display for ConfigFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = match self.level {
            FindingLevel::Notice => "notice",
            FindingLevel::Warning => "warning",
            FindingLevel::Error => "error",
        };
        let separator = if self.key.is_empty() { "" } else { ": " };
        write!(f, "{}:{}: {level}: {}{separator}{}", self.file, self.line, self.key, self.text)
    }
}

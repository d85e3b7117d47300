//! A delete request and its progress.

use model::{Signal, TimeRange};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteRequest {
    /// The catalog version that accepted it. Unique.
    pub version: u64,
    pub signal: Signal,
    /// A selector in the signal's query language, for logs optionally with a pipeline. Empty for all rows of the
    /// tenant, which only operators may request.
    pub query: String,
    /// First and last time in the signal's unit.
    pub start: i64,
    pub end: i64,
    /// Unix milliseconds.
    pub created: i64,
    pub progress: DeleteProgress,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeleteProgress {
    /// Readers hide its rows.
    Received,
    /// Readers hide its rows, and some objects were rewritten without them.
    Begun,
    /// No head and no object has its rows since this catalog version.
    Processed(u64),
}

impl DeleteRequest {
    /// The request's id in the HTTP APIs.
    pub fn id(&self) -> String {
        format!("{:08x}", self.version)
    }

    /// Parses an id. Returns None if it is malformed.
    pub fn parse_id(id: &str) -> Option<u64> {
        let is_name = (8..=16).contains(&id.len()) && id.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        is_name.then(|| u64::from_str_radix(id, 16).ok()).flatten()
    }

    pub fn range(&self) -> TimeRange {
        TimeRange::new(self.start, self.end)
    }

    /// Whether it names all rows of the tenant up to a time.
    pub fn is_whole_tenant(&self) -> bool {
        self.query.is_empty() && self.start == i64::MIN
    }

    /// Whether objects may have been rewritten without its rows.
    pub(crate) fn has_removed_rows(&self) -> bool {
        self.progress != DeleteProgress::Received
    }

    /// Whether it is not processed yet.
    pub fn is_open(&self) -> bool {
        !matches!(self.progress, DeleteProgress::Processed(_))
    }
}

//! Which log lines a query reads.

use crate::scan_hints::ScanHints;
use model::{Matcher, PackedLabels, TimeRange};
use std::sync::Arc;

/// Rows of the streams that meet all matchers, within a time range.
#[derive(Debug, Clone)]
pub struct LineSelection {
    pub matchers: Vec<Matcher>,
    /// Nanoseconds, both ends included.
    pub range: TimeRange,
    /// Every wanted line contains all of these texts. Readers may also return rows that do not.
    pub contains: Vec<String>,
    /// Whether the texts of lines are needed. Without them, readers of segments may return empty lines.
    pub needs_lines: bool,
    pub hints: ScanHints,
    /// Set if the caller adds detected levels to pages, with the fields in which it looks for them. Batches of stored
    /// rows then have these levels too.
    pub level_fields: Option<Arc<[String]>>,
}

impl LineSelection {
    /// Selects every row of every stream.
    pub fn all() -> LineSelection {
        LineSelection {
            matchers: Vec::new(),
            range: TimeRange::ALL,
            contains: Vec::new(),
            needs_lines: true,
            hints: ScanHints::default(),
            level_fields: None,
        }
    }

    pub fn matches(&self, labels: PackedLabels<'_>) -> bool {
        Matcher::all_match(&self.matchers, labels)
    }
}

//! The text that a tool returns.

use crate::marking::{DATA_NOTICE, mark_text};

/// Lists end when the answer has this size. Only a few lines of bounded length follow them.
const MAX_LISTED_BYTES: usize = 12_000;
const MAX_WARNINGS: usize = 4;

/// All stored text in its lines must be marked.
pub struct ToolAnswer {
    text: String,
    pub has_warnings: bool,
}

impl ToolAnswer {
    pub fn new(heading: &str) -> ToolAnswer {
        ToolAnswer { text: format!("{DATA_NOTICE}\n{heading}"), has_warnings: false }
    }

    pub fn add_line(&mut self, line: &str) {
        self.text.push('\n');
        self.text.push_str(line);
    }

    /// Adds up to `limit` rows while they fit. Returns their number.
    pub fn add_rows(&mut self, rows: impl Iterator<Item = String>, limit: usize) -> usize {
        let mut shown = 0;
        for row in rows.take(limit) {
            if self.text.len() + row.len() > MAX_LISTED_BYTES {
                break;
            }
            self.add_line(&row);
            shown += 1;
        }
        shown
    }

    /// Adds rows, and says how many were left out. `rest` names them and says how to get them.
    pub fn add_list(&mut self, rows: impl ExactSizeIterator<Item = String>, limit: usize, rest: &str) {
        let total = rows.len();
        let shown = self.add_rows(rows, limit);
        self.add_left_out(total - shown, rest);
    }

    pub fn add_left_out(&mut self, count: usize, rest: &str) {
        if count > 0 {
            self.add_line(&format!("Left out: {count} {rest}."));
        }
    }

    /// Warnings can quote labels, so they are marked too.
    pub fn add_warnings(&mut self, warnings: &[String]) {
        self.has_warnings |= !warnings.is_empty();
        for warning in warnings.iter().take(MAX_WARNINGS) {
            self.add_line(&format!("Warning, the result may be incomplete: {}", mark_text(warning)));
        }
        self.add_left_out(warnings.len().saturating_sub(MAX_WARNINGS), "warnings, which the link shows");
    }

    pub fn finish(self, link: &str) -> String {
        format!("{}\nLink: {link}", self.text)
    }
}

//! Reads and checks the tables of cases of both query languages.
//!
//! ```text
//! # A comment.
//! keyword argument => a single line
//! keyword argument
//!   any number
//!   of lines
//! ```
//!
//! Some keywords set the data for the entries after them. With the others, the argument is a query, and the lines are
//! its result. In an argument, `↵` stands for a line break.

use std::path::Path;

pub struct TableEntry {
    /// The file and line.
    location: String,
    pub keyword: String,
    pub argument: String,
    pub lines: Vec<String>,
}

impl TableEntry {
    /// Describes how a result differs from the expected one. `error` expects a part of the message. The order of lines
    /// counts only for `ordered`.
    fn find_difference(&self, result: Result<Vec<String>, String>) -> Option<String> {
        let sorted = |lines: &[String]| {
            let mut lines = lines.to_vec();
            lines.sort();
            lines
        };
        let is_expected = match (self.keyword.as_str(), &result) {
            ("error", Err(message)) => message.contains(&self.lines[0]),
            ("error", Ok(_)) | (_, Err(_)) => false,
            ("ordered", Ok(lines)) => *lines == self.lines,
            (_, Ok(lines)) => sorted(lines) == sorted(&self.lines),
        };
        let actual = result.map_or_else(|message| format!("error: {message}"), |lines| lines.join("\n         "));
        let expected = self.lines.join("\n         ");
        (!is_expected).then(|| format!("{}: {}\n  got    {actual}\n  wanted {expected}", self.location, self.argument))
    }
}

fn read_table(path: &Path) -> Vec<TableEntry> {
    let text = std::fs::read_to_string(path).expect("a table");
    let mut entries: Vec<TableEntry> = Vec::new();
    for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        if let Some(indented) = line.strip_prefix("  ") {
            entries.last_mut().expect("a keyword before the first indented line").lines.push(indented.to_owned());
            continue;
        }
        let (head, single_line) = line.split_once(" => ").map_or((line, None), |(head, rest)| (head, Some(rest)));
        let (keyword, argument) = head.split_once(' ').unwrap_or((head, ""));
        entries.push(TableEntry {
            location: format!("{}:{}", path.display(), index + 1),
            keyword: keyword.to_owned(),
            argument: argument.replace('↵', "\n"),
            lines: single_line.into_iter().map(str::to_owned).collect(),
        });
    }
    entries
}

/// Runs the entries of the crate's `tests/tables/NAME.txt`, and reports all that fail. `run` returns `None` for an entry
/// that sets data.
#[track_caller]
pub fn check_table(name: &str, mut run: impl FnMut(&TableEntry) -> Option<Result<Vec<String>, String>>) {
    let entries = read_table(&Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/tables/{name}.txt")));
    assert!(!entries.is_empty(), "the table {name} is empty");
    let differences: Vec<String> = entries.iter().filter_map(|entry| entry.find_difference(run(entry)?)).collect();
    assert!(differences.is_empty(), "{} cases fail:\n{}", differences.len(), differences.join("\n"));
}

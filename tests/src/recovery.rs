//! Reports how long clusters took to recover from faults. Each test saves a file, and `format_table` prints all of
//! them.

use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use std::fmt::Write;
use std::path::{Path, PathBuf};

/// Older reports are left out, since they belong to an earlier run of the tests.
const MAX_REPORT_AGE_S: u64 = 3600;

/// The report of a test that succeeded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RecoveryReport {
    pub story: String,
    /// Unix seconds.
    pub at: u64,
    /// Acked rows, each of which was read back exactly once.
    pub rows: usize,
    pub pushes: RequestCounts,
    pub queries: RequestCounts,
    pub faults: Vec<FaultReport>,
}

/// The number of requests that succeeded, and that failed and were retried.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct RequestCounts {
    pub done: usize,
    pub failed: usize,
}

/// A fault, and how long it interrupted writes and queries.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FaultReport {
    pub what: String,
    /// The longest time in milliseconds between two consecutive acks of one sender.
    pub writes_ms: u64,
    /// The longest time in milliseconds between two consecutive complete answers of one reader.
    pub reads_ms: u64,
}

impl RecoveryReport {
    pub fn save(&self, folder: &Path) {
        std::fs::create_dir_all(folder).expect("a folder");
        let text = serde_json::to_string(self).expect("JSON");
        std::fs::write(report_path(folder, &self.story), text).expect("written");
    }

    /// Removes the earlier report of a test.
    pub fn remove(folder: &Path, story: &str) {
        // There is none if the test never succeeded.
        let _ = std::fs::remove_file(report_path(folder, story));
    }
}

fn report_path(folder: &Path, story: &str) -> PathBuf {
    folder.join(format!("{story}.json"))
}

/// Formats the recent reports in a folder as a table.
pub fn format_table(folder: &Path) -> String {
    let entries = std::fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok);
    let texts = entries.filter_map(|entry| std::fs::read_to_string(entry.path()).ok());
    let mut reports: Vec<RecoveryReport> = texts.filter_map(|text| serde_json::from_str(&text).ok()).collect();
    reports.retain(|report| report.at + MAX_REPORT_AGE_S > unix_seconds());
    reports.sort_by(|a, b| a.story.cmp(&b.story));
    let mut out = String::from(
        "Time to recover: longest pause between acks, longest pause between complete answers, and retried requests\n",
    );
    let mut row = |cells: [&str; 6]| {
        let [story, what, writes, reads, pushes, queries] = cells;
        let _ = writeln!(out, "{story:<26} {what:<52} {writes:>8} {reads:>8}  {pushes:>14} {queries:>15}");
    };
    row(["test", "fault", "writes", "reads", "pushes retried", "queries retried"]);
    for RecoveryReport { story, rows, pushes, queries, faults, .. } in &reports {
        let retried = |requests: &RequestCounts| format!("{} of {}", requests.failed, requests.done + requests.failed);
        for (n, FaultReport { what, writes_ms, reads_ms }) in faults.iter().enumerate() {
            let [pushes, queries] = if n == 0 { [retried(pushes), retried(queries)] } else { Default::default() };
            let story = if n == 0 { story.as_str() } else { "" };
            row([story, what, &format_seconds(*writes_ms), &format_seconds(*reads_ms), &pushes, &queries]);
        }
        row(["", &format!("{rows} acked rows were read back once"), "", "", "", ""]);
    }
    out
}

fn format_seconds(ms: u64) -> String {
    format!("{}.{:02} s", ms / 1000, ms % 1000 / 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_recent_reports() {
        let folder = tempfile::tempdir().expect("a folder");
        let fault = |what: &str, writes_ms| FaultReport { what: what.into(), writes_ms, reads_ms: 40 };
        let report = |story: &str, at| RecoveryReport {
            story: story.into(),
            at,
            rows: 7,
            pushes: RequestCounts { done: 8, failed: 2 },
            queries: RequestCounts::default(),
            faults: vec![fault("it stops", 1234), fault("it goes on", 5)],
        };
        report("new", unix_seconds()).save(folder.path());
        report("old", unix_seconds() - 2 * MAX_REPORT_AGE_S).save(folder.path());
        report("failed", unix_seconds()).save(folder.path());
        RecoveryReport::remove(folder.path(), "failed");
        let table = format_table(folder.path());
        for words in
            ["new ", "it stops", "1.23 s", "0.04 s", "2 of 10", "it goes on", "7 acked rows were read back once"]
        {
            assert!(table.contains(words), "{words:?} is not in\n{table}");
        }
        assert!(!table.contains("old") && !table.contains("failed"), "{table}");
    }
}

//! Judges one application as a ruler has it done: each round reads only what its record lacks.

use crate::{TimedLines, summarize};
use ouro_insights::{ErrorMark, HABIT_SECONDS, HealthInput, HealthNotes, HealthVerdict, TenantRecords};
use std::collections::BTreeMap;

pub struct JudgedLog {
    lines: TimedLines,
    records: Option<TenantRecords>,
    /// Older lines are gone.
    pub retention_seconds: i64,
    pub dismissed: Option<i64>,
    /// They must be about no line.
    pub marks: Vec<ErrorMark>,
}

impl JudgedLog {
    pub fn new(mut lines: TimedLines) -> JudgedLog {
        lines.sort_by_key(|(second, _)| *second);
        JudgedLog { lines, records: None, retention_seconds: HABIT_SECONDS, dismissed: None, marks: Vec::new() }
    }

    pub fn judge(&mut self, now: i64) -> Option<HealthVerdict> {
        self.judge_since(self.records.as_ref().map_or(now - HABIT_SECONDS, TenantRecords::input_start), now)
    }

    /// Does what a querier does after a restart: it reads the saved records, and all lines that are left.
    pub fn judge_after_restart(&mut self, now: i64) -> Option<HealthVerdict> {
        let saved = serde_json::to_string(&self.records).expect("records are JSON");
        self.records = serde_json::from_str(&saved).expect("saved records are readable");
        self.judge_since(now - HABIT_SECONDS, now)
    }

    pub fn saved_text(&self) -> String {
        serde_json::to_string(&self.records).expect("records are JSON")
    }

    fn judge_since(&mut self, since: i64, now: i64) -> Option<HealthVerdict> {
        let count_before = |end: i64| self.lines.partition_point(|(second, _)| *second < end);
        let lines = self.lines[count_before(since.max(now - self.retention_seconds))..count_before(now + 1)].to_vec();
        let summaries = &[summarize(&[("service_name", "app")], lines, 60)];

        let input = HealthInput { summaries, matchers: &[], measured: &BTreeMap::new(), processes: &[], now };
        let dismissals = BTreeMap::from_iter(self.dismissed.map(|second| ("app".to_owned(), second)));
        let notes = HealthNotes { dismissals, marks: &self.marks, ..HealthNotes::default() };
        self.records.get_or_insert_default().judge(&input, since, &notes).pop()
    }
}

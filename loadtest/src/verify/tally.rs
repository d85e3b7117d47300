//! Marks the rows that were found, and counts problems.

use crate::counters::ErrorCount;
use crate::state::{BodyOutcome, LaneRecord};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// The number of problems of each kind that are described.
const MAX_DESCRIBED: usize = 5;

/// The result of comparing the stored rows with what was sent.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct VerifyFindings {
    /// Acknowledged rows.
    pub acked: u64,
    /// Rows without a definite response. `maybe_found` counts those that are stored.
    pub maybe: u64,
    pub maybe_found: u64,
    /// Acknowledged rows that are not stored.
    pub missing: u64,
    /// Additional copies of rows.
    pub duplicate: u64,
    /// Rows that were never sent, were refused, or belong to another tenant.
    pub unexpected: u64,
    /// Rows whose text, value, time or labels differ from what was sent.
    pub changed: u64,
    /// Descriptions of the first problems of each kind.
    pub named: Vec<String>,
    /// Errors of reads that were retried.
    pub read_errors: BTreeMap<String, ErrorCount>,
}

impl VerifyFindings {
    pub fn is_clean(&self) -> bool {
        self.missing + self.duplicate + self.unexpected + self.changed == 0
    }

    pub fn merge(mut self, other: VerifyFindings) -> VerifyFindings {
        self.acked += other.acked;
        self.maybe += other.maybe;
        self.maybe_found += other.maybe_found;
        self.missing += other.missing;
        self.duplicate += other.duplicate;
        self.unexpected += other.unexpected;
        self.changed += other.changed;
        self.named.extend(other.named);
        self.named.truncate(4 * MAX_DESCRIBED);
        self
    }
}

impl fmt::Display for VerifyFindings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let VerifyFindings { acked, maybe, maybe_found, missing, duplicate, unexpected, changed, .. } = self;
        match self.is_clean() {
            true => writeln!(f, "verified: all {acked} acknowledged rows are there exactly once")?,
            false => writeln!(
                f,
                "NOT as sent: of {acked} acknowledged rows {missing} missing, {duplicate} duplicate, {unexpected} unexpected, {changed} changed"
            )?,
        }
        if *maybe > 0 {
            writeln!(f, "  of {maybe} rows without a definite answer {maybe_found} are there")?;
        }
        for (kind, error) in &self.read_errors {
            writeln!(f, "  read errors: {} × {kind}: {}", error.count, error.first)?;
        }
        self.named.iter().try_for_each(|text| writeln!(f, "  {text}"))
    }
}

/// The rows of one lane that were found so far.
pub struct RowTally<'a> {
    lane: &'a LaneRecord,
    tenant: &'a str,
    rows: u32,
    /// One bit for each row.
    seen: Vec<u64>,
    findings: VerifyFindings,
}

impl<'a> RowTally<'a> {
    /// Every body of the lane must have `rows` rows.
    pub fn new(lane: &'a LaneRecord, rows: u32, tenant: &'a str) -> RowTally<'a> {
        let bits = lane.bases.len() * rows as usize;
        RowTally { lane, tenant, rows, seen: vec![0; bits.div_ceil(64)], findings: VerifyFindings::default() }
    }

    /// Records a row that was found unchanged.
    pub fn record_found(&mut self, number: u32, row: u32) {
        let Some(outcome) = self.lane.outcomes.get(number as usize).filter(|_| row < self.rows) else {
            return self.record_unexpected(&format!("row {row} of body {number} was never sent"));
        };
        let bit = number as usize * self.rows as usize + row as usize;
        let word = bit / 64;
        let mask = 1u64 << (bit % 64);
        if *outcome == BodyOutcome::Refused {
            self.record_unexpected(&format!("row {row} of body {number} is there though the body was refused"));
        } else if self.seen[word] & mask != 0 {
            self.findings.duplicate += 1;
            self.describe_problem(self.findings.duplicate, &format!("duplicate: row {row} of body {number}"));
        }
        self.seen[word] |= mask;
    }

    pub fn record_unexpected(&mut self, text: &str) {
        self.findings.unexpected += 1;
        self.describe_problem(self.findings.unexpected, &format!("unexpected: {text}"));
    }

    /// Records a row that was found with a difference in `what`.
    pub fn record_changed(&mut self, number: u32, row: u32, what: &str, found: &str, sent: &str) {
        self.record_found(number, row);
        self.findings.changed += 1;
        let text = format!("changed: {what} of row {row} of body {number} is {found:?}, was sent as {sent:?}");
        self.describe_problem(self.findings.changed, &text);
    }

    /// Compares the target's own count of the lane's rows with the number that was read.
    pub fn record_count(&mut self, counted: u64, read: u64) {
        self.findings.duplicate += counted.saturating_sub(read);
        self.findings.missing += read.saturating_sub(counted);
        if counted != read {
            self.describe_problem(1, &format!("a query counts {counted} rows, but {read} were read"));
        }
    }

    pub fn finish(mut self) -> VerifyFindings {
        for (number, outcome) in self.lane.outcomes.iter().enumerate() {
            let start = number * self.rows as usize;
            let found =
                (start..start + self.rows as usize).filter(|bit| self.seen[bit / 64] & 1 << (bit % 64) != 0).count();
            let rows = u64::from(self.rows);
            let found = found as u64;
            match outcome {
                BodyOutcome::Acked => {
                    self.findings.acked += rows;
                    self.findings.missing += rows - found;
                    if found < rows {
                        let first = (0..self.rows).find(|row| {
                            let bit = start + *row as usize;
                            self.seen[bit / 64] & 1 << (bit % 64) == 0
                        });
                        let gone = rows - found;
                        let base = self.lane.bases[number];
                        let text = format!(
                            "missing: {gone} rows of body {number} at {base}, first row {}",
                            first.unwrap_or(0)
                        );
                        self.describe_problem(if self.findings.missing == gone { 1 } else { 2 }, &text);
                    }
                }
                BodyOutcome::Maybe => {
                    self.findings.maybe += rows;
                    self.findings.maybe_found += found;
                }
                BodyOutcome::Refused => {}
            }
        }
        self.findings
    }

    /// Records the description of a problem, if it is among the first of its kind.
    fn describe_problem(&mut self, nth: u64, text: &str) {
        if nth <= MAX_DESCRIBED as u64 && self.findings.named.len() < 4 * MAX_DESCRIBED {
            let RowTally { tenant, lane, .. } = self;
            self.findings.named.push(format!("{tenant}, lane {}: {text}", lane.lane));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_kinds_of_problems_are_counted() {
        let mut lane = LaneRecord::new(0, 3);
        lane.push(10, BodyOutcome::Acked);
        lane.push(20, BodyOutcome::Maybe);
        lane.push(30, BodyOutcome::Refused);
        let check = |found: &[(u32, u32)], want: [u64; 4]| {
            let mut tally = RowTally::new(&lane, 2, "load-0");
            found.iter().for_each(|(number, row)| tally.record_found(*number, *row));
            let findings = tally.finish();
            let counts = [findings.missing, findings.duplicate, findings.unexpected, findings.maybe_found];
            assert_eq!(counts, want, "{found:?}: {findings}");
            assert_eq!(findings.is_clean(), want[..3] == [0, 0, 0]);
            assert_eq!(findings.named.is_empty(), findings.is_clean());
        };
        check(&[(0, 0), (0, 1)], [0, 0, 0, 0]);
        check(&[(0, 0), (0, 1), (1, 1)], [0, 0, 0, 1]);
        check(&[(0, 1)], [1, 0, 0, 0]);
        check(&[], [2, 0, 0, 0]);
        check(&[(0, 0), (0, 1), (0, 1)], [0, 1, 0, 0]);
        check(&[(0, 0), (0, 1), (1, 0), (1, 0)], [0, 1, 0, 1]);
        check(&[(0, 0), (0, 1), (2, 0)], [0, 0, 1, 0]);
        check(&[(0, 0), (0, 1), (3, 0), (0, 2)], [0, 0, 2, 0]);
    }
}

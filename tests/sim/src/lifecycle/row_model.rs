//! Which rows a read must, may and must not return. Times are Unix milliseconds, and those named `_at` are true times.

use super::retention_model::{PolicyTimeline, RetentionPolicy, RowSource};
use model::{ShardId, Signal};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The time of what has not happened.
pub const NEVER: i64 = i64::MAX;
/// The lowest `compactor.segment_age` of a run.
pub const MIN_SEGMENT_AGE_MS: u64 = 1_000;

/// The position of a row in [`RowModel::rows`]. It is the text of a line, and the value of a sample.
pub type RowNumber = usize;

#[derive(Debug, Clone)]
pub struct ModelRow {
    pub source: RowSource,
    pub shard: ShardId,
    /// By the writer's clock.
    pub time: i64,
    pub sent_at: i64,
    pub acked_at: i64,
    /// A bit that is needed to read it was flipped.
    pub is_damaged: bool,
}

/// A delete request, from the moment at which it is sent.
pub struct ModelDelete {
    pub source: RowSource,
    pub times: RangeInclusive<i64>,
    pub sent_at: i64,
    /// Since when it is known to be in force. A cancellation makes that unknown again.
    pub accepted_at: i64,
    pub cancelled_at: i64,
}

pub struct ObservedRead {
    pub tenant: &'static str,
    pub signal: Signal,
    pub begun_at: i64,
    pub ended_at: i64,
    /// The querier's policy and time. A read without them shows which rows are still stored.
    pub retention: Option<(RetentionPolicy, i64)>,
    pub missing_shards: Vec<ShardId>,
    /// Whether it warns that rows of damaged objects are missing.
    pub reports_loss: bool,
    /// With their times.
    pub rows: Vec<(RowNumber, i64)>,
}

enum RowExpectation {
    Must,
    May,
    /// With the reason.
    MustNot(&'static str),
}

#[derive(Default)]
pub struct ReadVerdict {
    pub required_rows: u64,
    pub hidden_rows: u64,
    pub violations: Vec<String>,
}

pub struct RowModel {
    pub rows: Vec<ModelRow>,
    pub deletes: Vec<ModelDelete>,
    pub policies: PolicyTimeline,
    pub damaged_objects: BTreeSet<String>,
}

impl RowModel {
    pub fn new(policy: RetentionPolicy) -> RowModel {
        let policies = PolicyTimeline::new(policy);
        RowModel { rows: Vec::new(), deletes: Vec::new(), policies, damaged_objects: BTreeSet::new() }
    }

    pub fn check_read(&self, read: &ObservedRead) -> ReadVerdict {
        let is_selected = |row: &ModelRow| row.source.signal == read.signal && row.source.tenant == read.tenant;
        let mut verdict = ReadVerdict::default();
        let mut copies = vec![0; self.rows.len()];
        for (number, time) in &read.rows {
            match self.rows.get(*number) {
                Some(row) if is_selected(row) && row.time == *time => copies[*number] += 1,
                _ => verdict.violations.push(format!("{} never wrote row {number} with the time {time}", read.tenant)),
            }
        }

        for (number, row) in self.rows.iter().enumerate().filter(|(_, row)| is_selected(row)) {
            let mut report = |what: &str| verdict.violations.push(format!("row {number} {what}: {row:?}"));
            match (self.expect(row, read), copies[number]) {
                (_, 2..) if !self.may_be_stored_again(row) => report("was read more than once"),
                (RowExpectation::Must, 0) => report("must be readable, and was not read"),
                (RowExpectation::Must, _) => verdict.required_rows += 1,
                (RowExpectation::MustNot(_), 0) => verdict.hidden_rows += 1,
                (RowExpectation::MustNot(why), _) => report(&format!("{why}, and was read")),
                (RowExpectation::May, _) => {}
            }
        }
        verdict
    }

    /// A shard stores a retry again if its first copy was merged, and rows of its tenant and time may have been removed.
    /// The reads of a run are below the queries' removal of duplicates.
    fn may_be_stored_again(&self, row: &ModelRow) -> bool {
        let may_have_removed = |delete: &ModelDelete| {
            let is_of_tenant = delete.source.tenant == row.source.tenant && delete.source.signal == row.source.signal;
            is_of_tenant && delete.times.contains(&row.time) && delete.sent_at < row.acked_at
        };
        row.acked_at.abs_diff(row.sent_at) >= MIN_SEGMENT_AGE_MS
            && (self.deletes.iter().any(may_have_removed) || self.policies.has_had_shorter(row.source))
    }

    fn expect(&self, row: &ModelRow, read: &ObservedRead) -> RowExpectation {
        if read.retention.as_ref().is_some_and(|(policy, now)| policy.expiry(row.source, row.time) < *now) {
            return RowExpectation::MustNot("has expired");
        }
        let deletes =
            || self.deletes.iter().filter(|delete| delete.source == row.source && delete.times.contains(&row.time));
        // A row that arrives after a request has been processed stays.
        if deletes().any(|delete| row.acked_at < delete.sent_at && delete.accepted_at < read.begun_at) {
            return RowExpectation::MustNot("is deleted");
        }

        let is_required = row.acked_at < read.begun_at
            && !(row.is_damaged && read.reports_loss)
            && !read.missing_shards.contains(&row.shard)
            && deletes().all(|delete| delete.cancelled_at < read.begun_at)
            && read.ended_at <= self.policies.protected_until(row.source, row.time, row.sent_at);
        if is_required { RowExpectation::Must } else { RowExpectation::May }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: RowSource = RowSource { tenant: "blog", signal: Signal::Logs, app: "web" };
    const MUST: [bool; 3] = [false, true, false];
    const MAY: [bool; 3] = [true, true, false];
    const MUST_NOT: [bool; 3] = [true, false, false];

    /// Returns whether a read may have no, one and two copies of a row that is kept until 100.
    fn allowed_copies(change: impl Fn(&mut RowModel, &mut ObservedRead)) -> [bool; 3] {
        [0, 1, 2].map(|copies| {
            let mut policy = RetentionPolicy::default();
            policy.defaults.shorter.insert((SOURCE.signal, SOURCE.app), 100);
            let mut model = RowModel::new(policy);
            let shard = ShardId::new(SOURCE.signal, 0);
            model.rows.push(ModelRow { source: SOURCE, shard, time: 0, sent_at: 0, acked_at: 1, is_damaged: false });
            let mut read = ObservedRead {
                tenant: SOURCE.tenant,
                signal: SOURCE.signal,
                begun_at: 50,
                ended_at: 60,
                retention: None,
                missing_shards: Vec::new(),
                reports_loss: true,
                rows: vec![(0, 0); copies],
            };
            change(&mut model, &mut read);
            model.check_read(&read).violations.is_empty()
        })
    }

    #[test]
    fn rows_must_may_or_must_not_be_read() {
        assert_eq!(allowed_copies(|_, _| {}), MUST);
        assert_eq!(allowed_copies(|model, _| model.rows[0].acked_at = 55), MAY);
        assert_eq!(allowed_copies(|model, _| model.rows[0].acked_at = 1_000), [true; 3], "a late retry");
        assert_eq!(allowed_copies(|model, _| model.rows[0].is_damaged = true), MAY);
        let damage_silently = |model: &mut RowModel, read: &mut ObservedRead| {
            model.rows[0].is_damaged = true;
            read.reports_loss = false;
        };
        assert_eq!(allowed_copies(damage_silently), MUST);
        assert_eq!(allowed_copies(|_, read| read.ended_at = 101), MAY);
        assert_eq!(allowed_copies(|_, read| read.tenant = "shop"), MUST_NOT);
        assert_eq!(
            allowed_copies(|model, read| read.retention = Some((model.policies.current.clone(), 101))),
            MUST_NOT
        );

        for (accepted_at, cancelled_at, wanted) in [(NEVER, NEVER, MAY), (20, NEVER, MUST_NOT), (NEVER, 30, MUST)] {
            let delete = || ModelDelete { source: SOURCE, times: 0..=5, sent_at: 10, accepted_at, cancelled_at };
            assert_eq!(allowed_copies(|model, _| model.deletes.push(delete())), wanted);
        }
    }
}

//! The list of all sources, and the counts of lost rows.

use crate::status::source::{SourceReport, SourceStatus};
use model::{TenantId, lock};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

/// Above this many counts, the losses of further tenants are counted for the default tenant.
const MAX_LOSS_COUNTS: usize = 10_000;

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct StatusBoard(Arc<Mutex<BoardState>>);

#[derive(Debug, Default)]
struct BoardState {
    sources: Vec<Weak<Mutex<SourceReport>>>,
    losses: BTreeMap<(Option<TenantId>, &'static str), LossCount>,
    filtered_lines: u64,
}

/// What a tenant has lost for one reason since the start of the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LossCount {
    /// `None` for the default tenant.
    pub tenant: Option<TenantId>,
    pub reason: &'static str,
    /// How often something was lost.
    pub events: u64,
    /// Lines and samples, where their number is known.
    pub rows: u64,
    /// Bytes that were never split into rows.
    pub bytes: u64,
}

impl StatusBoard {
    /// Adds a source. `name` must not contain a secret.
    pub fn register(&self, kind: &'static str, job: &str, name: &str, tenant: Option<TenantId>) -> SourceStatus {
        let report = SourceReport { kind, job: job.into(), name: name.into(), tenant, ..SourceReport::default() };
        let status = SourceStatus(Arc::new(Mutex::new(report)));
        let sources = &mut lock(&self.0).sources;
        if sources.len() == sources.capacity() {
            sources.retain(|source| source.strong_count() > 0);
        }
        sources.push(Arc::downgrade(&status.0));
        status
    }

    /// Counts lines or samples that will never be stored. docs/reference/agent/delivery.md lists the reasons.
    pub fn count_lost_rows(&self, tenant: Option<&TenantId>, reason: &'static str, rows: u64) {
        self.count_loss(tenant, reason, rows, 0);
    }

    /// Counts a loss whose rows are unknown. `bytes` is 0 if its size is unknown too.
    pub fn count_lost_bytes(&self, tenant: Option<&TenantId>, reason: &'static str, bytes: u64) {
        self.count_loss(tenant, reason, 0, bytes);
    }

    /// Counts a line that was dropped on purpose, which is no loss.
    pub fn count_filtered_line(&self) {
        lock(&self.0).filtered_lines += 1;
    }

    pub fn filtered_lines(&self) -> u64 {
        lock(&self.0).filtered_lines
    }

    /// All sources, by kind, job and name.
    pub fn sources(&self) -> Vec<SourceReport> {
        let sources: Vec<_> = lock(&self.0).sources.iter().filter_map(Weak::upgrade).collect();
        let mut reports: Vec<_> = sources.into_iter().map(|source| SourceStatus(source).report()).collect();
        reports.sort_by(|a, b| (a.kind, &a.job, &a.name).cmp(&(b.kind, &b.job, &b.name)));
        reports
    }

    pub fn losses(&self) -> Vec<LossCount> {
        lock(&self.0).losses.values().cloned().collect()
    }

    fn count_loss(&self, tenant: Option<&TenantId>, reason: &'static str, rows: u64, bytes: u64) {
        let losses = &mut lock(&self.0).losses;
        let mut tenant = tenant.cloned();
        if losses.len() >= MAX_LOSS_COUNTS && !losses.contains_key(&(tenant.clone(), reason)) {
            tenant = None;
        }
        let count = losses.entry((tenant.clone(), reason));
        let count = count.or_insert(LossCount { tenant, reason, events: 0, rows: 0, bytes: 0 });
        count.events += 1;
        count.rows += rows;
        count.bytes += bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_listed_until_it_is_dropped() {
        let board = StatusBoard::default();
        let status = board.register("file", "app", "/a.log", None);
        status.record_error("é".repeat(1000));
        assert_eq!(board.sources()[0].current_error().map(|error| error.text.len()), Some(500));
        status.record_success(3);
        let report = &board.sources()[0];
        assert_eq!((report.rows, report.current_error(), report.last_error.is_some()), (3, None, true));
        drop(status);
        assert_eq!(board.sources(), []);
    }

    #[test]
    fn no_loss_is_forgotten_among_many_tenants() {
        let board = StatusBoard::default();
        for number in 0..MAX_LOSS_COUNTS + 50 {
            board.count_lost_rows(Some(&TenantId::new(&number.to_string()).unwrap()), "refused", 2);
        }
        let losses = board.losses();
        assert_eq!(losses.len(), MAX_LOSS_COUNTS + 1);
        assert_eq!(losses.iter().map(|count| count.rows).sum::<u64>(), 2 * (MAX_LOSS_COUNTS as u64 + 50));
    }
}

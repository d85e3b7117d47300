//! A task that this querier evaluates: for another querier, or as the hedge of a task that it has sent.

use crate::backends::QueryBackends;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::{TenantRows, TenantScope};
use eval::EvalError;
use eval::threads::SpareThreads;
use log_columns::ScanCounts;
use logql::LogqlOptions;
use model::{Signal, TenantId};
use promql::PromqlOptions;
use std::sync::Arc;
use tokio::runtime::Handle;
use transport::v1::{LogScanCounts, PeerTaskReply};

/// The limits of a task, and the way back to its caller.
pub struct ServedTask<'c> {
    pub backends: Arc<QueryBackends>,
    pub runtime: Handle,
    pub tenant: TenantId,
    pub budget: Arc<ReadBudget>,
    pub spare_threads: Arc<SpareThreads>,
    /// May block.
    pub send_reply: &'c (dyn Fn(PeerTaskReply) -> Result<(), EvalError> + Sync),
}

impl ServedTask<'_> {
    /// Gives access to the objects that the task names. The caller has applied the tenant's limits and retention.
    pub fn tenant_rows(&self, signal: Signal) -> TenantRows {
        let scope = TenantScope {
            backends: self.backends.clone(),
            tenant: self.tenant.clone(),
            limits: Arc::default(),
            now_ms: 0,
            budget: self.budget.clone(),
            partial: Arc::new(PartialResponse::new(true)),
            runtime: self.runtime.clone(),
            has_other_tenants: false,
        };
        TenantRows::new(scope, signal)
    }

    pub fn logql_options(&self) -> LogqlOptions {
        LogqlOptions {
            memory: self.budget.account().clone(),
            is_cancelled: self.budget.cancellation(),
            spare_threads: self.spare_threads.clone(),
            ..LogqlOptions::default()
        }
    }

    pub fn promql_options(&self) -> PromqlOptions {
        PromqlOptions {
            memory: self.budget.account().clone(),
            is_cancelled: self.budget.cancellation(),
            spare_threads: self.spare_threads.clone(),
            ..PromqlOptions::default()
        }
    }

    /// Sends a message of the partial result. Blocks.
    pub fn send_partial(&self, message: Vec<u8>) -> Result<(), EvalError> {
        (self.send_reply)(PeerTaskReply { partial: message.into(), ..PeerTaskReply::default() })
    }

    /// Sends what the task has evaluated and read. Blocks.
    pub fn send_costs(&self, counters: &ReadCounters) -> Result<(), EvalError> {
        let tally = self.budget.tally();
        (self.send_reply)(PeerTaskReply {
            pages: counters.pages(),
            lines: counters.lines(),
            bytes: counters.bytes(),
            read: self.budget.read(),
            requests: tally.requests(),
            fetched: tally.bytes(),
            cached: tally.cached_bytes(),
            ..PeerTaskReply::default()
        })
    }

    /// Sends what the task's scans of stored lines have skipped and read. Blocks.
    pub fn send_scan_counts(&self, counts: ScanCounts) -> Result<(), EvalError> {
        (self.send_reply)(PeerTaskReply { scan_counts: Some(encode_scan_counts(counts)), ..PeerTaskReply::default() })
    }
}

fn encode_scan_counts(counts: ScanCounts) -> LogScanCounts {
    LogScanCounts {
        objects_skipped: counts.objects_skipped,
        groups_skipped: counts.groups_skipped,
        groups_read: counts.groups_read,
        rows_skipped: counts.rows_skipped,
        rows_counted: counts.rows_counted,
        rows_read: counts.rows_read,
        lines_built: counts.lines_built,
        bytes_decoded: counts.bytes_decoded,
    }
}

pub fn decode_scan_counts(counts: LogScanCounts) -> ScanCounts {
    ScanCounts {
        objects_skipped: counts.objects_skipped,
        groups_skipped: counts.groups_skipped,
        groups_read: counts.groups_read,
        rows_skipped: counts.rows_skipped,
        rows_counted: counts.rows_counted,
        rows_read: counts.rows_read,
        lines_built: counts.lines_built,
        bytes_decoded: counts.bytes_decoded,
    }
}

//! What a running query can use.

use crate::error::QueryError;
use crate::federation::FederatedRows;
use crate::log_reader::LogReader;
use crate::metric_rows::series_reader::SeriesReader;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::trace_rows::TraceRows;
use log_columns::ScanStats;
use model::clock::unix_nanos;
use model::{QueryMemory, TenantId};
use std::sync::Arc;
use tenancy::TenantLimits;

/// Evaluates a parsed query on the read pool. It runs again if an object cannot be read.
pub type QueryWork<T> = Arc<dyn Fn(&QueryContext) -> Result<T, QueryError> + Send + Sync>;

/// The rows and limits of a query's tenants, and a check for cancellation.
pub struct QueryContext {
    pub logs: FederatedRows<LogReader>,
    pub metrics: FederatedRows<SeriesReader>,
    pub traces: TraceRows,
    pub tenants: Vec<TenantId>,
    pub budget: Arc<ReadBudget>,
    pub counters: Arc<ReadCounters>,
    /// What scans of stored lines in this process skipped and read.
    pub scan_stats: Arc<ScanStats>,
    pub limits: Arc<TenantLimits>,
    pub cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Lends another thread if one is idle.
    pub spare_threads: Arc<eval::threads::SpareThreads>,
    /// The account of the request, which `budget` charges too.
    pub memory: Arc<QueryMemory>,
}

impl QueryContext {
    pub fn logql_options(&self) -> logql::LogqlOptions {
        logql::LogqlOptions {
            memory: self.memory.clone(),
            is_cancelled: self.cancelled.clone(),
            spare_threads: self.spare_threads.clone(),
            scan_stats: self.scan_stats.clone(),
            now: unix_nanos(),
            ..logql::LogqlOptions::default()
        }
    }

    /// Charges memory for the answer. It is released when the answer has been sent.
    pub fn reserve_answer(&self, bytes: usize) -> Result<(), QueryError> {
        Ok(self.memory.charge(bytes as u64)?)
    }

    /// Returns the names of all tenants in the format of `X-Scope-OrgID`.
    pub fn tenant_names(&self) -> String {
        self.tenants.iter().map(TenantId::as_str).collect::<Vec<_>>().join("|")
    }

    /// Returns the number of requests to the object store so far, the bytes read by them, and the bytes read from
    /// caches.
    pub fn object_read_counts(&self) -> [u64; 3] {
        let tally = self.budget.tally();
        [tally.requests(), tally.bytes(), tally.cached_bytes()]
    }
}

//! What a running query can use.

use crate::error::QueryError;
use crate::execution::answer_size::json_bytes;
use crate::federation::FederatedRows;
use crate::log_reader::LogReader;
use crate::log_rows::summaries::{CountedSummaries, summarize_and_count_logs, summarize_logs};
use crate::log_rows::summary_request::SummaryRequest;
use crate::metric_rows::series_reader::SeriesReader;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::signal_reader::SignalReader;
use crate::trace_rows::TraceRows;
use eval::duration_histogram::DurationHistogram;
use eval::source::{LogSource, SeriesSource};
use insights::LogSummary;
use log_columns::ScanStats;
use model::clock::unix_nanos;
use model::{Labels, Matcher, QueryMemory, TenantId, TimeRange};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use stored_traces::{TracePart, TraceSource};
use tenancy::TenantLimits;

/// Evaluates a parsed query on the read pool. It runs again if an object cannot be read.
pub type QueryWork<T> = Arc<dyn Fn(&QueryContext) -> Result<T, QueryError> + Send + Sync>;

/// Summaries, and the Unix second since which they have all selected lines. They may have other lines too.
type TenantSummaries = (Vec<Arc<LogSummary>>, i64);

/// The rows and limits of a query's tenants, and a check for cancellation.
pub struct QueryContext {
    pub(crate) logs: FederatedRows<LogReader>,
    pub(crate) metrics: FederatedRows<SeriesReader>,
    pub(crate) traces: TraceRows,
    pub tenants: Vec<TenantId>,
    pub(crate) budget: Arc<ReadBudget>,
    pub(crate) counters: Arc<ReadCounters>,
    /// What scans of stored lines in this process skipped and read.
    pub(crate) scan_stats: Arc<ScanStats>,
    pub limits: Arc<TenantLimits>,
    pub(crate) cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Lends another thread if one is idle.
    pub(crate) spare_threads: Arc<eval::threads::SpareThreads>,
    /// The account of the request, which `budget` charges too.
    pub memory: Arc<QueryMemory>,
}

impl QueryContext {
    pub fn lines(&self) -> impl LogSource + use<> {
        self.logs.lines()
    }

    pub fn series(&self) -> &dyn SeriesSource {
        &self.metrics
    }

    /// Returns the series without those that are computed from spans.
    pub fn stored_series(&self) -> impl SeriesSource + use<> {
        self.metrics.without_span_series()
    }

    pub fn spans(&self) -> &dyn TraceSource {
        &self.traces
    }

    /// Returns the names of the matching metrics that may have samples within a range of Unix milliseconds.
    pub fn list_metric_names(&self, matcher: Matcher, range: TimeRange) -> Result<Vec<Box<str>>, QueryError> {
        self.metrics.label_values("__name__", &[vec![matcher]], range)
    }

    /// Returns, by service, the durations of the spans by which a computed counter increases within a range of Unix
    /// milliseconds.
    pub fn measure_span_durations(
        &self,
        counter: &[Matcher],
        range: TimeRange,
    ) -> Result<BTreeMap<String, DurationHistogram>, QueryError> {
        let mut all: BTreeMap<String, DurationHistogram> = BTreeMap::new();
        for families in self.metrics.map_tenants(range, |reader| reader.span_families(counter, range))? {
            for family in families.iter() {
                self.check_budget()?;
                family.add_durations(all.entry(family.service().to_owned()).or_default());
            }
        }
        self.hold(all.values().map(DurationHistogram::heap_bytes).sum())?;
        Ok(all)
    }

    /// Returns the matching streams that have lines within a range of Unix nanoseconds.
    pub fn list_streams(&self, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Labels>, QueryError> {
        Ok(Vec::from_iter(self.logs.series(matchers, range)?))
    }

    /// Returns the summaries of each of `tenants`, and charges them.
    pub fn summarize_lines(&self, request: &SummaryRequest) -> Result<Vec<TenantSummaries>, QueryError> {
        let range = request.minutes_since(request.history_start);
        self.logs.map_tenants(range, |reader| summarize_logs(reader.rows(), request, &*self.spare_threads))
    }

    /// Returns the summaries of the first tenant, and counts its lines since the Unix second `counted_since`.
    pub fn summarize_and_count_lines(
        &self,
        request: &SummaryRequest,
        counted_since: i64,
    ) -> Result<CountedSummaries, QueryError> {
        let read =
            |reader: &LogReader| summarize_and_count_logs(reader.rows(), request, counted_since, &*self.spare_threads);
        Ok(self.logs.map_tenants(request.minutes_since(counted_since), read)?.swap_remove(0))
    }

    /// Returns whether figures from these spans need the weights of sampling. If some lack them, the answer is partial.
    pub fn check_sampling(&self, parts: &[Arc<TracePart>], starts: TimeRange) -> Result<bool, QueryError> {
        Ok(self.traces.check_sampling(parts, starts)?)
    }

    /// Fails if the query is cancelled, or has read more than it may.
    pub fn check_budget(&self) -> Result<(), QueryError> {
        self.budget.check()
    }

    /// Charges memory until the query ends.
    pub fn hold(&self, bytes: usize) -> Result<(), QueryError> {
        self.budget.hold(bytes)
    }

    /// Charges a report and its JSON until the answer has been sent.
    pub fn reserve_report(&self, report: &impl Serialize) -> Result<(), QueryError> {
        self.reserve_answer(2 * json_bytes(report)?)
    }

    /// Returns evaluation options from the tenant's limits and a request's lookback in milliseconds.
    pub fn promql_options(&self, text: &str, lookback: Option<i64>) -> promql::PromqlOptions {
        let limits = &self.limits;
        let mut options = promql::PromqlOptions {
            experimental: limits.promql_experimental,
            delayed_name_removal: limits.delayed_name_removal,
            memory: self.memory.clone(),
            is_cancelled: self.cancelled.clone(),
            query_text: Some(text.into()),
            spare_threads: self.spare_threads.clone(),
            ..promql::PromqlOptions::default()
        };
        if let Some(lookback) = lookback.filter(|lookback| *lookback > 0) {
            options.lookback = Duration::from_millis(lookback as u64);
        }
        options
    }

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
    pub(crate) fn reserve_answer(&self, bytes: usize) -> Result<(), QueryError> {
        Ok(self.memory.charge(bytes as u64)?)
    }

    /// Returns the names of all tenants in the format of `X-Scope-OrgID`.
    pub(crate) fn tenant_names(&self) -> String {
        self.tenants.iter().map(TenantId::as_str).collect::<Vec<_>>().join("|")
    }

    /// Returns the number of requests to the object store so far, the bytes read by them, and the bytes read from
    /// caches.
    pub(crate) fn object_read_counts(&self) -> [u64; 3] {
        let tally = self.budget.tally();
        [tally.requests(), tally.bytes(), tally.cached_bytes()]
    }
}

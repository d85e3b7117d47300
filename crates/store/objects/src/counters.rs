//! Counts requests to the store, per process by operation and outcome, and per query.

use object_store::Error;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use telemetry::Exposition;
use tokio::time::Instant;

/// The kinds of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageOperation {
    Put,
    /// Starts, completes or aborts a multipart upload.
    Upload,
    Part,
    Get,
    Read,
    Head,
    List,
    Delete,
}

const OPERATIONS: [StorageOperation; 8] = [
    StorageOperation::Put,
    StorageOperation::Upload,
    StorageOperation::Part,
    StorageOperation::Get,
    StorageOperation::Read,
    StorageOperation::Head,
    StorageOperation::List,
    StorageOperation::Delete,
];

impl StorageOperation {
    pub fn name(self) -> &'static str {
        match self {
            StorageOperation::Put => "put",
            StorageOperation::Upload => "upload",
            StorageOperation::Part => "part",
            StorageOperation::Get => "get",
            StorageOperation::Read => "read",
            StorageOperation::Head => "head",
            StorageOperation::List => "list",
            StorageOperation::Delete => "delete",
        }
    }
}

/// The outcomes of requests. `left` means that the request was abandoned, because it took too long or a hedged request
/// was faster.
const OUTCOMES: [&str; 4] = ["done", "missing", "failed", "left"];
const DONE: usize = 0;
const MISSING: usize = 1;
const FAILED: usize = 2;
const ABANDONED: usize = 3;

#[derive(Default)]
struct OperationCounters {
    ended: [AtomicU64; OUTCOMES.len()],
    micros: AtomicU64,
    bytes: AtomicU64,
}

/// Counters start with the process.
#[derive(Default)]
pub struct StorageCounters {
    counts: [OperationCounters; OPERATIONS.len()],
    pub retries: AtomicU64,
    pub refused_retries: AtomicU64,
    pub hedges: AtomicU64,
    pub hedges_won: AtomicU64,
}

/// A running request. Dropping it counts it as abandoned.
#[must_use]
pub struct CountedRequest<'m> {
    counts: &'m OperationCounters,
    started: Instant,
    outcome: usize,
}

impl StorageCounters {
    pub fn start_request(&self, operation: StorageOperation) -> CountedRequest<'_> {
        CountedRequest { counts: &self.counts[operation as usize], started: Instant::now(), outcome: ABANDONED }
    }

    pub fn unanswered(&self) -> u64 {
        let of_operation =
            |counts: &OperationCounters| counts.ended[FAILED].load(Relaxed) + counts.ended[ABANDONED].load(Relaxed);
        self.counts.iter().map(of_operation).sum()
    }

    pub fn write(&self, out: &mut Exposition) {
        for operation in OPERATIONS {
            let counts = &self.counts[operation as usize];
            let name = operation.name();
            for (outcome, count) in OUTCOMES.iter().zip(&counts.ended) {
                let help = "Requests to the object store.";
                let labels = [("operation", name), ("outcome", *outcome)];
                out.counter("ouro_object_store_requests_total", help, &labels, count.load(Relaxed));
            }
            let seconds = counts.micros.load(Relaxed) as f64 / 1e6;
            let help = "Total duration of requests to the object store.";
            out.float_counter("ouro_object_store_request_seconds_total", help, &[("operation", name)], seconds);
            let help = "Bytes read and written by requests to the object store.";
            let bytes = counts.bytes.load(Relaxed);
            out.counter("ouro_object_store_bytes_total", help, &[("operation", name)], bytes);
        }
        for (name, help, count) in [
            ("ouro_object_store_retries_total", "Requests retried after a failure.", &self.retries),
            (
                "ouro_object_store_retries_skipped_total",
                "Failures without a retry, because too many requests fail.",
                &self.refused_retries,
            ),
            ("ouro_object_store_hedges_total", "Slow reads for which a second request was sent.", &self.hedges),
            ("ouro_object_store_hedges_won_total", "Hedged reads whose second request was faster.", &self.hedges_won),
        ] {
            out.counter(name, help, &[], count.load(Relaxed));
        }
    }
}

impl CountedRequest<'_> {
    /// Counts the result and the transferred bytes.
    pub fn finish<T>(mut self, answer: &Result<T, Error>, bytes: impl FnOnce(&T) -> usize) {
        match answer {
            Ok(answer) => self.done(bytes(answer)),
            Err(Error::NotFound { .. }) => self.outcome = MISSING,
            Err(_) => self.outcome = FAILED,
        }
    }

    pub fn done(mut self, bytes: usize) {
        self.counts.bytes.fetch_add(bytes as u64, Relaxed);
        self.outcome = DONE;
    }

    pub fn failed(mut self, is_missing: bool) {
        self.outcome = if is_missing { MISSING } else { FAILED };
    }
}

impl Drop for CountedRequest<'_> {
    fn drop(&mut self) {
        self.counts.ended[self.outcome].fetch_add(1, Relaxed);
        self.counts.micros.fetch_add(self.started.elapsed().as_micros() as u64, Relaxed);
    }
}

/// The cost of the reads for one query.
#[derive(Debug, Default)]
pub struct ReadCosts {
    requests: AtomicU64,
    bytes: AtomicU64,
    needed: AtomicU64,
}

impl ReadCosts {
    /// Requests to the object store, including retries.
    pub fn requests(&self) -> u64 {
        self.requests.load(Relaxed)
    }

    /// Bytes read from the object store.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Bytes read from caches.
    pub fn cached_bytes(&self) -> u64 {
        self.needed.load(Relaxed).saturating_sub(self.bytes())
    }

    pub(crate) fn add_request(&self) {
        self.requests.fetch_add(1, Relaxed);
    }

    pub(crate) fn add_bytes(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Relaxed);
    }

    /// Adds bytes that the query needs, from a cache or the store.
    pub fn add_needed(&self, bytes: u64) {
        self.needed.fetch_add(bytes, Relaxed);
    }

    /// Adds requests that another querier made for needed bytes.
    pub fn add_fetched(&self, requests: u64, bytes: u64) {
        self.requests.fetch_add(requests, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
    }

    /// Adds the cost of work that another querier did.
    pub fn add_remote(&self, requests: u64, bytes: u64, cached: u64) {
        self.add_fetched(requests, bytes);
        self.add_needed(bytes + cached);
    }
}

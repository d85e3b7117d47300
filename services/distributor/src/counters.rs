//! The distributor's own counters.

use crate::discard::DiscardCounters;
use crate::tenant_counters::TenantPushCounters;
use model::{PerSignal, Signal, TenantId};
use std::sync::atomic::{AtomicU64, Ordering};
use telemetry::{Exposition, TenantMetrics};

/// Counters since the start of the process.
#[derive(Debug, Default)]
pub struct DistributorCounters {
    /// Pushes that were stored completely. This and the next five fields count each push once, by its outcome.
    pub pushes_stored: AtomicU64,
    /// Pushes with refused rows (400). The rest was stored.
    pub pushes_partial: AtomicU64,
    /// Pushes of replicas that are not elected (202).
    pub pushes_deduplicated: AtomicU64,
    /// Invalid pushes: 4xx other than 429.
    pub pushes_refused: AtomicU64,
    /// Pushes over the ingestion rate (429).
    pub pushes_limited: AtomicU64,
    /// Pushes that failed for a reason on the server's side (5xx).
    pub pushes_failed: AtomicU64,
    pub(crate) rows_stored: StoredRowCounters,
    /// Truncated lines.
    pub lines_truncated: AtomicU64,
    /// Truncated texts and byte strings in spans.
    pub span_values_truncated: AtomicU64,
    /// Rows of all signals that a distributor or a shard's leader refused.
    pub rows_refused: AtomicU64,
    /// Bytes of bodies as received.
    pub bytes_received: AtomicU64,
    /// Bytes of bodies after decompression.
    pub bytes_inflated: AtomicU64,
    /// Entries sent to shard leaders.
    pub appends: AtomicU64,
    /// Batches in those entries.
    pub batches: AtomicU64,
    /// Label sets that were checked because they were not in the cache.
    pub labels_checked: AtomicU64,
    /// Discarded rows by reason.
    pub discarded: DiscardCounters,
    /// Reports of accepted bytes that another distributor did not get.
    pub rate_reports_failed: AtomicU64,
    pub(crate) by_tenant: TenantMetrics<TenantPushCounters>,
}

impl DistributorCounters {
    /// Ouro's own tenant starts at zero, so the counters of stored rows by tenant exist before the first push.
    pub(crate) fn at_start() -> DistributorCounters {
        let counters = DistributorCounters::default();
        for signal in Signal::INITIAL {
            counters.by_tenant.update(TenantId::ouro().as_str(), |own| own.count_stored(signal, 0, 0));
        }
        counters
    }

    /// Takes the number of matches of each rule.
    pub(crate) fn count_redactions(&self, tenant: &TenantId, match_counts: &[u64]) {
        for (rule, count) in match_counts.iter().enumerate() {
            self.by_tenant.update(tenant.as_str(), |own| *own.redaction_matches.entry(rule).or_default() += count);
        }
    }

    pub(crate) fn write_metrics(&self, out: &mut Exposition) {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        for (outcome, pushes) in [
            ("stored", &self.pushes_stored),
            ("partial", &self.pushes_partial),
            ("left", &self.pushes_deduplicated),
            ("refused", &self.pushes_refused),
            ("limited", &self.pushes_limited),
            ("failed", &self.pushes_failed),
        ] {
            out.counter("ouro_pushes_total", "Pushes by their outcome.", &[("outcome", outcome)], load(pushes));
        }
        self.rows_stored.write_metrics(out);
        for (name, help, counter) in [
            ("ouro_rows_refused_total", "Lines, samples and spans refused.", &self.rows_refused),
            ("ouro_lines_truncated_total", "Lines truncated (limits.line_truncate).", &self.lines_truncated),
            (
                "ouro_span_values_truncated_total",
                "Values in spans that were truncated (limits.traces.max_value_size).",
                &self.span_values_truncated,
            ),
            ("ouro_push_received_bytes_total", "Bytes of pushes as received.", &self.bytes_received),
            ("ouro_push_decompressed_bytes_total", "Bytes of pushes after decompression.", &self.bytes_inflated),
            (
                "ouro_rate_reports_failed_total",
                "Reports of used ingestion rates that another distributor did not get.",
                &self.rate_reports_failed,
            ),
            ("ouro_appends_total", "Entries sent to shard leaders.", &self.appends),
            ("ouro_batches_total", "Batches in the entries sent to shard leaders.", &self.batches),
            (
                "ouro_labels_checked_total",
                "Label sets that were checked because they were not cached.",
                &self.labels_checked,
            ),
        ] {
            out.counter(name, help, &[], load(counter));
        }
        self.discarded.write_metrics(out);
        self.by_tenant.snapshot().iter().for_each(|(tenant, counters)| counters.write_metrics(tenant, out));
    }
}

/// Stored rows by signal.
#[derive(Debug)]
pub(crate) struct StoredRowCounters(PerSignal<AtomicU64>);

impl Default for StoredRowCounters {
    fn default() -> StoredRowCounters {
        StoredRowCounters(Signal::all().map(|signal| (signal, AtomicU64::new(0))).collect())
    }
}

impl StoredRowCounters {
    pub fn add(&self, signal: Signal, rows: u64) {
        if let Some(counter) = self.0.get(signal) {
            add_to_counter(counter, rows);
        }
    }

    fn write_metrics(&self, out: &mut Exposition) {
        for (signal, counter) in self.0.iter() {
            let rows = counter.load(Ordering::Relaxed);
            if rows > 0 || signal.is_initial() {
                out.counter(
                    "ouro_rows_stored_total",
                    "Lines, samples and spans stored.",
                    &[("signal", signal.name())],
                    rows,
                );
            }
        }
    }
}

pub fn add_to_counter(counter: &AtomicU64, count: u64) {
    counter.fetch_add(count, Ordering::Relaxed);
}

//! Metrics of the compactor.

use crate::merger::MergeSummary;
use control::catalog::Catalog;
use model::{PerSignal, lock};
use serde::Serialize;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use telemetry::{Exposition, TenantMetrics};

const LAG_HELP: &str = "Age of the oldest unmerged segment if this compactor holds the janitor lease, otherwise 0.";

/// Counters since the start of the process, and gauges.
#[derive(Debug, Default)]
pub struct CompactorCounters {
    /// 1 while this compactor holds the janitor lease.
    pub leads: AtomicU64,
    /// The number of objects in the catalog at the last maintenance.
    pub segments_now: AtomicU64,
    pub blocks_now: AtomicU64,
    /// When the oldest segment was written, in Unix milliseconds. Zero if there are no segments.
    pub oldest_segment: AtomicU64,
    pub expired: AtomicU64,
    pub swept: AtomicU64,
    pub swept_bytes: AtomicU64,
    pub failures: AtomicU64,
    /// Damaged blocks that were rebuilt.
    pub rebuilt_blocks: AtomicU64,
    /// Merges with damaged blocks that cannot be rebuilt.
    pub damaged_merges: AtomicU64,
    pub scrubbed_bytes: AtomicU64,
    pub scrub_passes: AtomicU64,
    pub derived_builds: AtomicU64,
    pub damaged_derived: AtomicU64,
    pub derived_failures: AtomicU64,
    pub derived_merges: AtomicU64,
    pub unaffected_blocks: AtomicU64,
    pub repeated_lines: AtomicU64,
    pub unsettled_lines: AtomicU64,
    derived_bytes_now: AtomicU64,
    derived_now: AtomicU64,
    /// Bytes by tenant and signal, at the last maintenance.
    stored_bytes: Mutex<Vec<(String, PerSignal<u64>)>>,
    jobs: AtomicU64,
    inputs: AtomicU64,
    blocks: AtomicU64,
    rows: AtomicU64,
    raw_bytes: AtomicU64,
    bytes: AtomicU64,
}

/// Totals since the start of the process. Rows and bytes are those of the blocks that were written.
#[derive(Debug, Serialize)]
pub struct CompactorTotals {
    merges: u64,
    inputs: u64,
    blocks: u64,
    rows: u64,
    raw_bytes: u64,
    bytes: u64,
    expired: u64,
    swept: u64,
    swept_bytes: u64,
    failures: u64,
    #[serde(rename = "mended")]
    rebuilt_blocks: u64,
    derived_builds: u64,
    derived_merges: u64,
    damaged_derived: u64,
    unaffected_blocks: u64,
}

impl CompactorCounters {
    pub fn add_merge(&self, done: &MergeSummary) {
        let add = |count: &AtomicU64, more: u64| {
            count.fetch_add(more, Ordering::Relaxed);
        };
        add(&self.jobs, 1);
        add(&self.inputs, done.inputs as u64);
        add(&self.blocks, done.blocks as u64);
        add(&self.rows, done.rows);
        add(&self.raw_bytes, done.raw_bytes);
        add(&self.bytes, done.bytes);
    }

    /// If there are too many tenants, the largest ones get their own series.
    pub(crate) fn set_stored_bytes(&self, catalog: &Catalog) {
        let mut tenants: Vec<_> = catalog.stored_usage().into_iter().collect();
        tenants.sort_by_key(|(_, usage)| usage.stored_bytes());
        let bounded = TenantMetrics::<PerSignal<u64>>::default();
        for (tenant, usage) in tenants.iter().rev() {
            bounded.update(tenant.as_str(), |bytes| {
                for (signal, usage) in usage.by_signal() {
                    *bytes.slot(signal).get_or_insert(0) += usage.stored_bytes;
                }
            });
        }
        *lock(&self.stored_bytes) = bounded.snapshot();
    }

    pub(crate) fn set_derived(&self, catalog: &Catalog) {
        self.derived_now.store(catalog.all_derived_objects().count() as u64, Ordering::Relaxed);
        self.derived_bytes_now.store(catalog.all_derived_objects().map(|entry| entry.bytes).sum(), Ordering::Relaxed);
    }

    fn write_stored_bytes(&self, out: &mut Exposition) {
        let help = "Bytes in segments and blocks. Only the holder of the janitor lease reports them.";
        for (tenant, by_signal) in lock(&self.stored_bytes).iter() {
            for (signal, bytes) in by_signal.iter() {
                let labels = [("tenant", tenant.as_str()), ("signal", signal.name())];
                out.gauge("ouro_tenant_stored_bytes", help, &labels, *bytes as f64);
            }
        }
    }

    /// Whether this compactor holds the janitor lease.
    pub fn leads(&self) -> bool {
        self.leads.load(Ordering::Relaxed) == 1
    }

    /// Returns the totals since the start of the process.
    pub fn totals(&self) -> CompactorTotals {
        let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
        CompactorTotals {
            merges: load(&self.jobs),
            inputs: load(&self.inputs),
            blocks: load(&self.blocks),
            rows: load(&self.rows),
            raw_bytes: load(&self.raw_bytes),
            bytes: load(&self.bytes),
            expired: load(&self.expired),
            swept: load(&self.swept),
            swept_bytes: load(&self.swept_bytes),
            failures: load(&self.failures),
            rebuilt_blocks: load(&self.rebuilt_blocks),
            derived_builds: load(&self.derived_builds),
            derived_merges: load(&self.derived_merges),
            damaged_derived: load(&self.damaged_derived),
            unaffected_blocks: load(&self.unaffected_blocks),
        }
    }

    fn merge_lag(&self, now: SystemTime) -> Duration {
        let oldest = self.oldest_segment.load(Ordering::Relaxed);
        if oldest == 0 || self.leads.load(Ordering::Relaxed) == 0 {
            return Duration::ZERO;
        }
        now.duration_since(UNIX_EPOCH + Duration::from_millis(oldest)).unwrap_or_default()
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        if self.leads() {
            self.write_stored_bytes(out);
        }
        let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
        out.gauge(
            "ouro_compactor_janitor_lease_held",
            "1 while this compactor holds the janitor lease.",
            &[],
            load(&self.leads) as f64,
        );
        out.gauge("ouro_compactor_lag_seconds", LAG_HELP, &[], self.merge_lag(SystemTime::now()).as_secs_f64());
        for (kind, count) in [("segment", &self.segments_now), ("block", &self.blocks_now)] {
            let help = "Segments and blocks in the catalog at the last maintenance.";
            out.gauge("ouro_compactor_objects", help, &[("kind", kind)], load(count) as f64);
        }
        let help = "Merges with damaged blocks that cannot be rebuilt.";
        out.gauge("ouro_compactor_damaged_merges", help, &[], load(&self.damaged_merges) as f64);
        let help = "Bytes of derived objects in the catalog at the last maintenance.";
        out.gauge("ouro_compactor_derived_bytes", help, &[], load(&self.derived_bytes_now) as f64);
        let help = "Derived objects in the catalog at the last maintenance.";
        out.gauge("ouro_compactor_derived_objects", help, &[], load(&self.derived_now) as f64);
        let help = "Flushed lines that wait to be compared with earlier ones. Until then, queries compare them.";
        out.gauge("ouro_compactor_unsettled_lines", help, &[], load(&self.unsettled_lines) as f64);

        for (name, help, count) in [
            ("ouro_compactor_jobs_total", "Merges completed.", &self.jobs),
            ("ouro_compactor_inputs_total", "Segments and blocks merged.", &self.inputs),
            ("ouro_compactor_blocks_total", "Blocks written by merges.", &self.blocks),
            ("ouro_compactor_rows_total", "Rows in blocks written by merges.", &self.rows),
            (
                "ouro_compactor_raw_bytes_total",
                "Bytes of blocks written by merges, before compression.",
                &self.raw_bytes,
            ),
            ("ouro_compactor_bytes_total", "Bytes of blocks written by merges.", &self.bytes),
            ("ouro_compactor_failures_total", "Merges and maintenance runs that failed.", &self.failures),
            ("ouro_compactor_repaired_blocks_total", "Blocks rebuilt because they were damaged.", &self.rebuilt_blocks),
            (
                "ouro_compactor_expired_objects_total",
                "Segments and blocks removed because of retention.",
                &self.expired,
            ),
            ("ouro_compactor_scrubbed_bytes_total", "Bytes that the background check has read.", &self.scrubbed_bytes),
            ("ouro_compactor_scrub_passes_total", "Background checks of all objects completed.", &self.scrub_passes),
            ("ouro_compactor_deleted_orphans_total", "Unreferenced objects deleted.", &self.swept),
            ("ouro_compactor_deleted_orphan_bytes_total", "Bytes of unreferenced objects deleted.", &self.swept_bytes),
            ("ouro_compactor_derived_builds_total", "Derived objects built for new sources.", &self.derived_builds),
            (
                "ouro_compactor_derived_damaged_total",
                "Derived objects removed because they were damaged or lost.",
                &self.damaged_derived,
            ),
            (
                "ouro_compactor_derived_failures_total",
                "Derived objects that could not be written.",
                &self.derived_failures,
            ),
            (
                "ouro_compactor_derived_merges_total",
                "Derived objects written from other derived objects.",
                &self.derived_merges,
            ),
            (
                "ouro_compactor_repeated_lines_total",
                "Stored lines that were found to repeat earlier ones.",
                &self.repeated_lines,
            ),
            (
                "ouro_compactor_unaffected_blocks_total",
                "Blocks that had no rows of a delete request, and were not rewritten.",
                &self.unaffected_blocks,
            ),
        ] {
            out.counter(name, help, &[], load(count));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lease_holder_reports_a_lag() {
        let now = UNIX_EPOCH + Duration::from_secs(100);
        for (leads, oldest, lag) in [(1, 40_000, 60), (0, 40_000, 0), (1, 0, 0), (1, 200_000, 0)] {
            let counts = CompactorCounters {
                leads: leads.into(),
                oldest_segment: oldest.into(),
                ..CompactorCounters::default()
            };
            assert_eq!(counts.merge_lag(now), Duration::from_secs(lag), "{leads} {oldest}");
        }
    }
}

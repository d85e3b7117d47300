//! Counts the parts of queries that run on other members.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use telemetry::Exposition;

/// Counters since the start of the process.
#[derive(Debug, Default)]
pub struct PushdownCounters {
    pub sent: AtomicU64,
    pub failed: AtomicU64,
    pub dropped: AtomicU64,
    pub hedged: AtomicU64,
    pub answered: AtomicU64,
    pub evaluated_in_heads: AtomicU64,
}

impl PushdownCounters {
    pub fn write_metrics(&self, out: &mut Exposition) {
        for (name, help, count) in [
            ("ouro_querier_peer_tasks_sent_total", "Parts of queries that were sent to other queriers.", &self.sent),
            (
                "ouro_querier_peer_tasks_failed_total",
                "Parts of queries that other queriers did not evaluate.",
                &self.failed,
            ),
            (
                "ouro_querier_peer_tasks_dropped_total",
                "Parts of queries whose results were not used, because one querier had to evaluate all of them.",
                &self.dropped,
            ),
            (
                "ouro_querier_peer_tasks_hedged_total",
                "Parts of queries that were started here too, because another querier was late or failed.",
                &self.hedged,
            ),
            (
                "ouro_querier_peer_tasks_served_total",
                "Parts of queries that were evaluated for other queriers.",
                &self.answered,
            ),
            (
                "ouro_querier_head_pushdowns_total",
                "Parts of queries that shard leaders evaluated.",
                &self.evaluated_in_heads,
            ),
        ] {
            out.counter(name, help, &[], count.load(Relaxed));
        }
    }
}

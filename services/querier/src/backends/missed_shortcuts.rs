//! Counts the work that summaries, cached results and records would otherwise have saved.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use telemetry::Exposition;

/// Counters since the start of the process.
#[derive(Debug, Default)]
pub struct MissedShortcuts {
    pub unchecked_summaries: AtomicU64,
    pub filtered_groups: AtomicU64,
    pub history_reads: AtomicU64,
}

impl MissedShortcuts {
    pub fn write_metrics(&self, out: &mut Exposition) {
        for (name, help, count) in [
            (
                "ouro_querier_unchecked_summaries_total",
                "Summaries that went unused, because a query had no time to check whether any of their rows is deleted.",
                &self.unchecked_summaries,
            ),
            (
                "ouro_querier_filtered_row_groups_total",
                "Row groups that were read without their summary or cached result, because a delete request or a retention may hide rows.",
                &self.filtered_groups,
            ),
            (
                "ouro_querier_history_reads_total",
                "Judgments of health that read ten days, because no records could be continued.",
                &self.history_reads,
            ),
        ] {
            out.counter(name, help, &[], count.load(Relaxed));
        }
    }
}

//! Reports a full or failed journal as a fault of the process.

use crate::admission::TenantAdmission;
use consensus::RaftHost;
use model::ByteSize;
use node::{ProcessFault, ProcessHealth};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The journal counts as full for this long after it had no room. Flushes free it again and again, and a scrape between
/// two refusals should still see the fault.
const FULL_HOLD_TIME: Duration = Duration::from_secs(60);

pub async fn watch_journal(host: RaftHost, admission: Arc<TenantAdmission>, limit: ByteSize, health: ProcessHealth) {
    let mut full_count = 0;
    let mut last_full = Instant::now();
    loop {
        node::sleep_aligned(CHECK_INTERVAL).await;
        health.report(ProcessFault::JournalFailed, host.failure());
        host.measure_journal_capacity();
        let stats = host.stats();
        let refusals = stats.journal_full_count + admission.count_journal_refusals();
        if refusals > full_count {
            (full_count, last_full) = (refusals, Instant::now());
            let used = stats.journal_bytes;
            let free = host.disk_space().map_or(0, |disk| disk.free_bytes);
            let cause = format!(
                "within the last minute, it or that of a follower had no room for the pushes of a tenant. Now its disk \
                 has {} free, and it takes {} of at most {limit} (ingester.consensus.journal.max_size)",
                ByteSize(free),
                ByteSize(used)
            );
            health.report(ProcessFault::JournalFull, Some(cause));
        } else if last_full.elapsed() >= FULL_HOLD_TIME {
            health.report(ProcessFault::JournalFull, None);
        }
    }
}

//! Measures how long the syncs of this node's journal take. The placement loop compares that with other ingesters.

use consensus::{ConsensusStats, RaftHost};
use control::placement::{SyncHistory, SyncTimes};
use node::ProcessNode;
use std::time::Duration;
use tokio::sync::watch;
use transport::v1::SyncReport;

/// Writing at this rate is not counted, so that a busy ingester does not seem slow beside idle ones.
const EXPECTED_BYTES_PER_MS: u64 = 50_000;

pub fn watch_syncs(host: RaftHost, node: &ProcessNode) -> watch::Receiver<SyncReport> {
    let (sender, reports) = watch::channel(SyncReport::default());
    node.spawn_until_stop("ingester: syncs", async move {
        let mut history = SyncHistory::default();
        let mut before = host.stats();
        loop {
            node::sleep_aligned(Duration::from_secs(1)).await;
            let now = host.stats();
            let SyncTimes { latest_ms, usual_ms, worst_ms } = history.record_second(mean_sync_ms(&before, &now));
            sender.send_replace(SyncReport { latest_ms, usual_ms, worst_ms });
            before = now;
        }
    });
    reports
}

/// `None` if nothing was written.
fn mean_sync_ms(before: &ConsensusStats, now: &ConsensusStats) -> Option<u64> {
    let total_ms = (now.write_time - before.write_time).as_millis() as u64;
    let transfer_ms = (now.entry_bytes - before.entry_bytes) / EXPECTED_BYTES_PER_MS;
    total_ms.saturating_sub(transfer_ms).checked_div(now.rounds - before.rounds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_writes_are_not_slow_syncs() {
        let before = ConsensusStats::default();
        for (rounds, entry_bytes, expected) in [(0, 0, None), (2, 1000, Some(500)), (2, 100 << 20, Some(0))] {
            let now = ConsensusStats { rounds, entry_bytes, write_time: Duration::from_secs(1), ..before };
            assert_eq!(mean_sync_ms(&before, &now), expected);
        }
    }
}

//! Waits for this node to lead a group.

use consensus::{ConsensusError, RaftGroup};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// How often a group that has no leader yet is checked for failure.
const FAILURE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until this node leads a group and has replayed its log, however long that takes. Returns an error if the group
/// has failed, for example because its files are damaged.
pub async fn wait_for_leadership(group: &RaftGroup, led: &watch::Sender<Option<u64>>) -> Result<(), ConsensusError> {
    let mut led = led.subscribe();
    loop {
        // The sender lives as long as the group does.
        if timeout(FAILURE_CHECK_INTERVAL, led.wait_for(Option::is_some)).await.is_ok() {
            return Ok(());
        }
        // A failed group returns an error at once. One that is still replaying its log times out.
        if let Err(
            error @ (ConsensusError::Failed(_)
            | ConsensusError::Corrupt { .. }
            | ConsensusError::JournalCorrupt(_)
            | ConsensusError::Stopping),
        ) = group.read_index(Instant::now() + FAILURE_CHECK_INTERVAL).await
        {
            return Err(error);
        }
    }
}

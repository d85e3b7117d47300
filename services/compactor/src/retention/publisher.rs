//! Copies the ledger's rules to the control group. Distributors read them there, because they do not use the bucket.

use crate::control_group::ControlGroup;
use control::retention::RulesByTenant;
use outbound::backoff::RetryBackoff;
use std::time::Duration;
use tokio::sync::watch;

const FIRST_RETRY_PAUSE: Duration = Duration::from_millis(200);
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Publishes each value, until the sender is dropped.
pub async fn publish_rules(mut applied: watch::Receiver<Option<RulesByTenant>>, control: &ControlGroup) {
    let mut backoff = RetryBackoff::new(FIRST_RETRY_PAUSE, MAX_RETRY_PAUSE);
    loop {
        let rules = applied.borrow_and_update().clone();
        if let Some(rules) = rules
            && let Err(error) = control.publish_retention(&rules).await
        {
            // That is usual at a start.
            tracing::debug!(%error, "cannot publish the applied retention; will retry");
            tokio::time::sleep(backoff.next_pause()).await;
            continue;
        }

        backoff.reset();
        if applied.changed().await.is_err() {
            return;
        }
    }
}

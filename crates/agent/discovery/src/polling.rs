//! The loop of the discoveries that poll.

use crate::target_set::TargetPublisher;
use crate::timing::DiscoveryTiming;
use agent_core::config::ConfigValue;
use model::Labels;
use std::fmt::Display;
use std::time::Duration;

pub fn read_refresh_interval(section: &ConfigValue<'_>) -> Option<Duration> {
    let value = section.get("refresh_interval");
    let interval = value.duration()?;
    if interval.is_zero() {
        value.error("the interval must be above zero");
    }
    Some(interval)
}

/// Publishes the result of `fetch` at each interval. After a failure the last targets stay.
pub async fn poll_targets<F: Future<Output = Result<Vec<Labels>, impl Display>>>(
    publisher: TargetPublisher,
    name: &str,
    interval: Duration,
    timing: DiscoveryTiming,
    fetch: impl Fn() -> F,
) {
    let status = publisher.register_status(name);
    let mut backoff = timing.backoff();
    loop {
        let pause = match fetch().await {
            Ok(targets) => {
                status.record_success(0);
                publisher.publish(targets, true);
                backoff.reset();
                interval
            }
            Err(error) => {
                status.record_error(error);
                backoff.next_pause().min(interval)
            }
        };
        tokio::time::sleep(pause).await;
    }
}

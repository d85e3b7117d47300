//! Growing pauses between attempts, and the loop of the discoveries that poll.

use crate::target_set::TargetPublisher;
use crate::timing::DiscoveryTiming;
use agent_core::config::ConfigValue;
use model::Labels;
use std::fmt::Display;
use std::time::Duration;

pub struct RetryBackoff {
    timing: DiscoveryTiming,
    ceiling: Duration,
}

impl RetryBackoff {
    pub fn new(timing: DiscoveryTiming) -> RetryBackoff {
        RetryBackoff { timing, ceiling: timing.min_retry }
    }

    pub fn next_pause(&mut self) -> Duration {
        let pause = self.ceiling / 2 + random_part(self.ceiling / 2);
        self.ceiling = (self.ceiling * 2).min(self.timing.max_retry);
        pause
    }

    pub fn reset(&mut self) {
        self.ceiling = self.timing.min_retry;
    }
}

pub fn random_part(of: Duration) -> Duration {
    of.mul_f64(rand::random())
}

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
    let mut backoff = RetryBackoff::new(timing);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_maximum_and_differ_between_agents() {
        let mut backoff = RetryBackoff::new(DiscoveryTiming::default());
        for ceiling in [1, 2, 4, 8, 16, 30, 30].map(Duration::from_secs) {
            assert!((ceiling / 2..=ceiling).contains(&backoff.next_pause()));
        }
        assert_ne!(backoff.next_pause(), backoff.next_pause());
        backoff.reset();
        assert!(backoff.next_pause() <= Duration::from_secs(1));
    }
}

//! The intervals that no configuration file sets. Tests shorten them.

use outbound::backoff::RetryBackoff;
use std::time::Duration;

#[derive(Debug, Clone, Copy)]
pub struct DiscoveryTiming {
    /// The pause after a first failure. It doubles with each further one.
    pub min_retry: Duration,
    pub max_retry: Duration,
    /// The longest added pause before a list is repeated. All agents lose their watches at the same moment.
    pub relist_jitter: Duration,
    /// A watch without a byte for this long is opened again. The API server sends a bookmark each minute.
    pub max_watch_silence: Duration,
    /// How often a missing custom resource is looked for.
    pub missing_resource_retry: Duration,
    /// The shortest time between two updates of an `ObjectSet`.
    pub coalescing: Duration,
    /// How long a deleted object can still be found.
    pub deleted_retention: Duration,
    /// How often files and sockets are checked for changes.
    pub file_poll: Duration,
}

impl DiscoveryTiming {
    pub fn backoff(&self) -> RetryBackoff {
        RetryBackoff::new(self.min_retry, self.max_retry).with_jitter()
    }
}

impl Default for DiscoveryTiming {
    fn default() -> DiscoveryTiming {
        DiscoveryTiming {
            min_retry: Duration::from_secs(1),
            max_retry: Duration::from_secs(30),
            relist_jitter: Duration::from_secs(5),
            max_watch_silence: Duration::from_secs(100),
            missing_resource_retry: Duration::from_secs(60),
            coalescing: Duration::from_millis(100),
            deleted_retention: Duration::from_secs(120),
            file_poll: Duration::from_secs(1),
        }
    }
}

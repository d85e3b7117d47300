//! Finds the log streams of a tenant that are too busy for one shard.
//!
//! Queries must compare the lines of a stream that is in several shards. So a stream is spread only if it has a high
//! rate, and also a large share of its tenant's lines: many streams of one size are balanced by their hashes.

use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// All counts are halved after this time.
const HALF_LIFE: Duration = Duration::from_secs(10);
/// A stream reaches this count at once, or with 0.8 MiB a second.
const MIN_BUSY_BYTES: u64 = 16 << 20;
/// A busy stream has at least one part in this many of what an evenly loaded shard gets.
const SHARD_SHARE_DIVISOR: u64 = 2;
/// A busy stream stays so until it falls below both thresholds divided by this.
const CALM_DIVISOR: u64 = 4;
/// With more streams, the smaller half is forgotten.
const MAX_STREAMS: usize = 1024;

/// The recent bytes of one tenant's streams at this distributor.
#[derive(Debug)]
pub struct BusyStreams {
    streams: HashMap<u128, StreamLoad>,
    tenant_bytes: u64,
    last_halving: Instant,
}

#[derive(Debug, Default)]
struct StreamLoad {
    bytes: u64,
    is_busy: bool,
}

impl BusyStreams {
    pub fn new(now: Instant) -> BusyStreams {
        BusyStreams { streams: HashMap::new(), tenant_bytes: 0, last_halving: now }
    }

    /// Counts the keys and bytes of the streams of a push. Returns the busy keys, sorted.
    pub fn count_push(&mut self, streams: &[(u128, u64)], shards: u64, now: Instant) -> Vec<u128> {
        self.decay(now);
        self.tenant_bytes += streams.iter().map(|(_, bytes)| bytes).sum::<u64>();
        let threshold = MIN_BUSY_BYTES.max(self.tenant_bytes / shards / SHARD_SHARE_DIVISOR);

        let mut busy = Vec::new();
        for (key, bytes) in streams {
            if self.streams.len() > MAX_STREAMS {
                self.forget_smaller_half();
            }
            let load = self.streams.entry(*key).or_default();
            load.bytes += bytes;
            load.is_busy = load.bytes >= if load.is_busy { threshold / CALM_DIVISOR } else { threshold };
            if load.is_busy {
                busy.push(*key);
            }
        }
        busy.sort_unstable();
        busy
    }

    fn decay(&mut self, now: Instant) {
        let halvings = now.duration_since(self.last_halving).as_secs() / HALF_LIFE.as_secs();
        if halvings == 0 {
            return;
        }
        self.last_halving = now;
        let halvings = halvings.min(u64::from(u64::BITS - 1));
        self.tenant_bytes >>= halvings;
        for load in self.streams.values_mut() {
            load.bytes >>= halvings;
        }
    }

    fn forget_smaller_half(&mut self) {
        let mut sizes: Vec<u64> = self.streams.values().map(|load| load.bytes).collect();
        let median = *sizes.select_nth_unstable(MAX_STREAMS / 2).1;
        self.streams.retain(|_, load| load.bytes > median);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: u64 = 1 << 10;

    /// Pushes the same streams once a second to 4 shards. Returns the busy keys of the last push.
    fn push_for(busy: &mut BusyStreams, seconds: u64, streams: &[(u128, u64)]) -> Vec<u128> {
        let start = busy.last_halving;
        let pushes = (0..seconds).map(|second| busy.count_push(streams, 4, start + Duration::from_secs(second)));
        pushes.fold(Vec::new(), |_, keys| keys)
    }

    #[test]
    fn a_busy_stream_has_a_high_rate_and_a_large_share() {
        let many = |count: u128, bytes: u64| Vec::from_iter((10..10 + count).map(|key| (key, bytes)));
        for (streams, want) in [
            (vec![(1, 700 * KIB)], &[][..]),
            (vec![(2, 2000 * KIB), (1, 1000 * KIB), (3, KIB)], &[1, 2]),
            (many(20, 5000 * KIB), &[]),
            ([many(2000, KIB), vec![(1, 1000 * KIB)]].concat(), &[1]),
        ] {
            let mut busy = BusyStreams::new(Instant::now());
            assert_eq!(push_for(&mut busy, 60, &streams), want);
            assert!(busy.streams.len() <= MAX_STREAMS + 1);
        }
    }

    #[test]
    fn a_stream_returns_to_its_shard_only_far_below_the_threshold() {
        let mut busy = BusyStreams::new(Instant::now());
        for (bytes, is_busy) in [(2000 * KIB, true), (500 * KIB, true), (100 * KIB, false), (500 * KIB, false)] {
            assert_eq!(!push_for(&mut busy, 100, &[(1, bytes)]).is_empty(), is_busy, "{bytes}");
        }
    }
}

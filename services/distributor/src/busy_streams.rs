//! Finds the log streams of a tenant that are too busy for one shard.
//!
//! Queries must compare the lines of a stream that is in several shards, so only one with a high rate and a large share of
//! its tenant's lines is spread: many streams of one size are balanced by their hashes. A distributor that finds such a
//! stream announces it, and all distributors then spread it for the same time.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// All counts are halved after this time.
const HALF_LIFE: Duration = Duration::from_secs(10);
/// A stream reaches this count at once, or with 0.8 MiB a second.
const MIN_BUSY_BYTES: u64 = 16 << 20;
/// The same for a tenant that its load has spread. Each distributor may see only a small part of that load.
const MIN_BUSY_BYTES_OF_LARGE_TENANT: u64 = 1 << 20;
/// A busy stream has at least one part in this many of what an evenly loaded shard gets.
const SHARD_SHARE_DIVISOR: u64 = 8;
/// A busy stream stays so until it falls below both thresholds divided by this.
const CALM_DIVISOR: u64 = 4;
/// How long an announcement holds. Each beginning and end changes the tenant's route, which costs a flush.
const SPREAD_TIME: Duration = Duration::from_secs(300);
const RENEWAL_TIME: Duration = Duration::from_secs(10);
/// A tenant with one shard and a lower count is far from getting more, so its streams are not counted.
const MIN_WATCHED_BYTES: u64 = 256 << 10;
/// With more streams, the smaller half is forgotten.
const MAX_COUNTED_STREAMS: usize = 8192;

/// Has the recent bytes of one tenant's streams at this distributor.
#[derive(Debug)]
pub struct BusyStreams {
    counts: HashMap<u128, StreamCount>,
    tenant_bytes: u64,
    /// The number of shards at the last push.
    previous_shards: usize,
    last_halving: Instant,
    /// When any distributor has last announced each busy stream.
    announced: BTreeMap<u128, Instant>,
    /// The keys that the other distributors must hear of.
    unannounced: HashSet<u128>,
}

#[derive(Debug, Default)]
struct StreamCount {
    bytes: u64,
    is_busy: bool,
}

impl BusyStreams {
    pub fn new(now: Instant) -> BusyStreams {
        BusyStreams {
            counts: HashMap::new(),
            tenant_bytes: 0,
            previous_shards: 1,
            last_halving: now,
            announced: BTreeMap::new(),
            unannounced: HashSet::new(),
        }
    }

    /// Returns the keys of the streams to spread, in ascending order.
    pub fn list(&mut self, now: Instant) -> Vec<u128> {
        self.announced.retain(|_, announced| now - *announced < SPREAD_TIME);
        self.announced.keys().copied().collect()
    }

    pub fn has_announcements(&self) -> bool {
        !self.unannounced.is_empty()
    }

    /// Also forgets idle streams, which no push does for a tenant that has stopped.
    pub fn take_announcements(&mut self, now: Instant) -> HashSet<u128> {
        self.decay(now);
        std::mem::take(&mut self.unannounced)
    }

    /// Takes the busy streams of another distributor.
    pub fn record_announcements(&mut self, keys: HashSet<u128>, now: Instant) {
        self.announced.extend(keys.into_iter().map(|key| (key, now)));
    }

    /// Announces all busy streams again, for a distributor that has just started.
    pub fn repeat_announcements(&mut self, now: Instant) {
        for key in self.list(now) {
            self.announce(key, now);
        }
    }

    /// Counts the streams of a push, each with its key and its bytes. `follows_load` says why the tenant has `shards`.
    pub fn record_push(&mut self, streams: &[(u128, u64)], shards: usize, follows_load: bool, now: Instant) {
        self.decay(now);
        self.tenant_bytes += streams.iter().map(|(_, bytes)| bytes).sum::<u64>();
        let has_other_shards = shards != self.previous_shards;
        self.previous_shards = shards;
        if shards == 1 && self.tenant_bytes < MIN_WATCHED_BYTES {
            return;
        }
        for (key, bytes) in streams {
            if self.counts.len() > MAX_COUNTED_STREAMS {
                self.forget_smaller_half();
            }
            self.counts.entry(*key).or_default().bytes += bytes;
        }
        if shards == 1 {
            return;
        }

        // All streams are judged together when the shards change, so that the route changes only once.
        let judged: Vec<u128> = if has_other_shards {
            self.counts.keys().copied().collect()
        } else {
            streams.iter().map(|(key, _)| *key).collect()
        };
        let least = if follows_load { MIN_BUSY_BYTES_OF_LARGE_TENANT } else { MIN_BUSY_BYTES };
        let threshold = least.max(self.tenant_bytes / shards as u64 / SHARD_SHARE_DIVISOR);
        for key in judged {
            let Some(count) = self.counts.get_mut(&key) else { continue };
            count.is_busy = count.bytes >= if count.is_busy { threshold / CALM_DIVISOR } else { threshold };
            if count.is_busy && self.announced.get(&key).is_none_or(|announced| now - *announced >= RENEWAL_TIME) {
                self.announce(key, now);
            }
        }
    }

    fn announce(&mut self, key: u128, now: Instant) {
        self.announced.insert(key, now);
        // A single process has nobody to take them.
        if self.unannounced.len() < MAX_COUNTED_STREAMS {
            self.unannounced.insert(key);
        }
    }

    fn decay(&mut self, now: Instant) {
        let halvings = now.duration_since(self.last_halving).as_secs() / HALF_LIFE.as_secs();
        if halvings == 0 {
            return;
        }
        self.last_halving = now;
        let halvings = halvings.min(u64::from(u64::BITS - 1));
        self.tenant_bytes >>= halvings;

        let is_small = self.previous_shards == 1 && self.tenant_bytes < MIN_WATCHED_BYTES / CALM_DIVISOR;
        self.counts.retain(|_, count| {
            count.bytes >>= halvings;
            count.bytes > 0 && !is_small
        });
        self.counts.shrink_to(2 * self.counts.len());
        self.announced.retain(|_, announced| now - *announced < SPREAD_TIME);
    }

    fn forget_smaller_half(&mut self) {
        let mut sizes: Vec<u64> = self.counts.values().map(|count| count.bytes).collect();
        let median = *sizes.select_nth_unstable(MAX_COUNTED_STREAMS / 2).1;
        self.counts.retain(|_, count| count.bytes > median);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: u64 = 1 << 10;

    /// Pushes the same streams once a second. Returns the busy ones.
    fn push_for(busy: &mut BusyStreams, seconds: u64, shards: usize, streams: &[(u128, u64)]) -> Vec<u128> {
        let mut now = busy.last_halving;
        for _ in 0..seconds {
            busy.record_push(streams, shards, false, now);
            now += Duration::from_secs(1);
        }
        busy.list(now)
    }

    #[test]
    fn a_busy_stream_has_a_high_rate_and_a_large_share() {
        let many = |count: u128, bytes: u64| Vec::from_iter((10..10 + count).map(|key| (key, bytes)));
        for (streams, want) in [
            (vec![(1, 700 * KIB)], &[][..]),
            (vec![(1, 1000 * KIB), (2, 2000 * KIB), (3, KIB)], &[1, 2]),
            (many(200, 5000 * KIB), &[]),
            ([many(9000, KIB), vec![(1, 1000 * KIB)]].concat(), &[1]),
        ] {
            let mut busy = BusyStreams::new(Instant::now());
            assert_eq!(push_for(&mut busy, 40, 4, &streams), want);
            assert!(busy.counts.len() <= MAX_COUNTED_STREAMS + 1);
        }
    }

    #[test]
    fn a_stream_returns_to_its_shard_only_far_below_the_threshold() {
        let mut busy = BusyStreams::new(Instant::now());
        for (bytes, is_busy) in [(2000 * KIB, true), (500 * KIB, true), (100 * KIB, false), (500 * KIB, false)] {
            assert_eq!(!push_for(&mut busy, 400, 4, &[(1, bytes)]).is_empty(), is_busy, "{bytes}");
        }
    }

    #[test]
    fn all_busy_streams_are_found_when_the_shards_change() {
        let mut busy = BusyStreams::new(Instant::now());
        assert_eq!(push_for(&mut busy, 1, 1, &[(1, MIN_BUSY_BYTES), (2, MIN_BUSY_BYTES)]), [0; 0]);
        assert_eq!(push_for(&mut busy, 1, 4, &[(3, KIB)]), [1, 2]);
    }

    #[test]
    fn other_distributors_spread_an_announced_stream_for_the_same_time() {
        let now = Instant::now();
        let mut first = BusyStreams::new(now);
        assert_eq!(push_for(&mut first, 1, 4, &[(1, MIN_BUSY_BYTES), (2, KIB)]), [1]);
        assert_eq!(first.take_announcements(now), HashSet::from([1]));

        let later = now + SPREAD_TIME / 2;
        let mut second = BusyStreams::new(later);
        first.repeat_announcements(later);
        second.record_announcements(first.take_announcements(later), later);
        for mut busy in [first, second] {
            assert!(!busy.has_announcements());
            assert_eq!(busy.list(now + SPREAD_TIME), [1]);
            assert_eq!(busy.list(later + SPREAD_TIME), [0; 0]);
        }
    }

    #[test]
    fn the_streams_of_a_small_tenant_take_no_memory() {
        let mut busy = BusyStreams::new(Instant::now());
        for (bytes, remembered) in [(KIB, 0), (100 * KIB, 1), (KIB, 0)] {
            push_for(&mut busy, 100, 1, &[(1, bytes)]);
            assert_eq!(busy.counts.len(), remembered, "{bytes}");
        }

        push_for(&mut busy, 1, 4, &[(1, MIN_BUSY_BYTES)]);
        busy.take_announcements(busy.last_halving + 40 * HALF_LIFE);
        assert!(busy.counts.is_empty() && busy.announced.is_empty());
    }
}

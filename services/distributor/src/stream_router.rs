//! Chooses the shards for the log streams of a tenant.
//!
//! A stream goes to the shard of its labels, unless it is too busy for one. Queries must compare the lines of a stream
//! that is in several shards, so only one with a high rate and a large share of its tenant's lines is spread: many
//! streams of one size are balanced by their hashes. A distributor that finds such a stream announces it, and all
//! distributors then spread it for the same time.
//!
//! Lines with equal times keep their order only within a shard. A route depends on nothing but the labels and the time,
//! until the tenant's shards change or the stream becomes busy or calm. For these moments, the router remembers where
//! the first and the last time of each stream's previous push went.

use crate::log_split::{StreamRoute, find_time_shard};
use control::ring::series_shard;
use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;
use std::time::Duration;
use tokio::time::Instant;
use wire::batch::StreamHeader;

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
/// How long an announcement holds. The next follows after a third of that, so one may get lost.
const SPREAD_TIME: Duration = Duration::from_secs(30);
const RENEWAL_TIME: Duration = Duration::from_secs(SPREAD_TIME.as_secs() / 3);
/// A tenant with one shard and a lower count is far from getting more, so its streams are not remembered.
const MIN_WATCHED_BYTES: u64 = 256 << 10;
/// With more streams, the smaller half is forgotten.
const MAX_STREAMS: usize = 8192;

/// Has the recent bytes of one tenant's streams at this distributor.
#[derive(Debug)]
pub struct StreamRouter {
    streams: HashMap<u128, RecentStream>,
    tenant_bytes: u64,
    /// The number of shards at the last push.
    previous_shards: u64,
    last_halving: Instant,
    /// The keys of busy streams that the other distributors must hear of.
    unannounced: HashSet<u128>,
}

#[derive(Debug, Default)]
struct RecentStream {
    bytes: u64,
    /// By the bytes at this distributor.
    is_busy: bool,
    /// When any distributor has last announced it.
    announced: Option<Instant>,
    route: Option<StreamRoute>,
}

/// The shards that a tenant writes to.
pub struct TenantShards {
    /// Ascending, and not empty.
    pub indexes: Vec<u32>,
    pub follows_load: bool,
}

impl TenantShards {
    pub fn find_by_key(&self, key: u128) -> u32 {
        series_shard(key, &self.indexes).unwrap_or(0)
    }
}

/// The shard of a body of plain lines that shares no time with other bodies. Its first part chooses it.
pub type BodyShard = OnceLock<u32>;

impl StreamRouter {
    pub fn new(now: Instant) -> StreamRouter {
        StreamRouter {
            streams: HashMap::new(),
            tenant_bytes: 0,
            previous_shards: 1,
            last_halving: now,
            unannounced: HashSet::new(),
        }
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
        self.decay(now);
        for key in keys {
            if self.streams.len() > MAX_STREAMS {
                self.forget_smaller_half();
            }
            self.streams.entry(key).or_default().announced = Some(now);
        }
    }

    /// Counts the streams of a push with their bytes, and returns the route of each.
    pub fn route_push(
        &mut self,
        streams: &[(&StreamHeader, u64)],
        shards: &TenantShards,
        body_shard: Option<&BodyShard>,
        now: Instant,
    ) -> Vec<StreamRoute> {
        let count = shards.indexes.len() as u64;
        self.decay(now);
        self.previous_shards = count;
        self.tenant_bytes += streams.iter().map(|(_, bytes)| bytes).sum::<u64>();
        let is_watched = count > 1 || self.tenant_bytes >= MIN_WATCHED_BYTES || !self.streams.is_empty();
        let least = if shards.follows_load { MIN_BUSY_BYTES_OF_LARGE_TENANT } else { MIN_BUSY_BYTES };
        let threshold = least.max(self.tenant_bytes / count / SHARD_SHARE_DIVISOR);

        let mut routes = Vec::with_capacity(streams.len());
        for (header, bytes) in streams {
            if self.streams.len() > MAX_STREAMS {
                self.forget_smaller_half();
            }
            let mut unwatched = RecentStream::default();
            let stream = if is_watched { self.streams.entry(header.key).or_default() } else { &mut unwatched };
            stream.bytes += bytes;
            stream.is_busy = stream.bytes >= if stream.is_busy { threshold / CALM_DIVISOR } else { threshold };
            if stream.is_busy && count > 1 && !stream.is_announced_within(RENEWAL_TIME, now) {
                stream.announced = Some(now);
                // A single process has nobody to take them.
                if self.unannounced.len() < MAX_STREAMS {
                    self.unannounced.insert(header.key);
                }
            }
            let route = stream.choose_route(header, shards, body_shard, now);
            stream.route = Some(route);
            routes.push(route);
        }
        routes
    }

    fn decay(&mut self, now: Instant) {
        let halvings = now.duration_since(self.last_halving).as_secs() / HALF_LIFE.as_secs();
        if halvings == 0 {
            return;
        }
        self.last_halving = now;
        let halvings = halvings.min(u64::from(u64::BITS - 1));
        self.tenant_bytes >>= halvings;

        // The first push after the tenant has returned to one shard still needs the routes to the others.
        let is_small = self.previous_shards == 1 && self.tenant_bytes < MIN_WATCHED_BYTES / CALM_DIVISOR;
        self.streams.retain(|_, stream| {
            stream.bytes >>= halvings;
            (stream.bytes > 0 && !is_small) || stream.is_announced_within(SPREAD_TIME, now)
        });
        self.streams.shrink_to(2 * self.streams.len());
    }

    fn forget_smaller_half(&mut self) {
        let mut sizes: Vec<u64> = self.streams.values().map(|stream| stream.bytes).collect();
        let median = *sizes.select_nth_unstable(MAX_STREAMS / 2).1;
        self.streams.retain(|_, stream| stream.bytes > median);
    }
}

impl RecentStream {
    fn is_announced_within(&self, time: Duration, now: Instant) -> bool {
        self.announced.is_some_and(|announced| now - announced < time)
    }

    fn choose_route(
        &self,
        header: &StreamHeader,
        shards: &TenantShards,
        body_shard: Option<&BodyShard>,
        now: Instant,
    ) -> StreamRoute {
        let is_spread = shards.indexes.len() > 1 && self.is_announced_within(SPREAD_TIME, now);
        let own_shard = if is_spread { None } else { Some(shards.find_by_key(header.key)) };
        let find_shard = |time: i64| own_shard.unwrap_or_else(|| find_time_shard(time, &shards.indexes));
        let times = header.times;
        if let Some(body_shard) = body_shard {
            let shard = *body_shard.get_or_init(|| find_shard(times.min));
            return StreamRoute { ends: [(times.min, shard), (times.max, shard)], others: Some(shard) };
        }

        let route_end =
            |time: i64| (time, self.route.and_then(|route| route.find_end(time)).unwrap_or_else(|| find_shard(time)));
        StreamRoute { ends: [route_end(times.min), route_end(times.max)], others: own_shard }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TimeRange;

    const KIB: u64 = 1 << 10;

    /// Pushes the same streams once a second. Returns the keys that the last push spreads.
    fn push_for(router: &mut StreamRouter, seconds: u64, shards: u32, streams: &[(u128, u64)]) -> Vec<u128> {
        let start = router.last_halving;
        let shards = TenantShards { indexes: (0..shards).collect(), follows_load: false };
        let headers =
            Vec::from_iter(streams.iter().map(|(key, _)| StreamHeader { key: *key, rows: 1, times: TimeRange::ALL }));
        let sized = Vec::from_iter(headers.iter().zip(streams.iter().map(|(_, bytes)| *bytes)));
        let mut routes = Vec::new();
        for second in 0..seconds {
            routes = router.route_push(&sized, &shards, None, start + Duration::from_secs(second));
        }
        streams.iter().zip(routes).filter(|(_, route)| route.others.is_none()).map(|((key, _), _)| *key).collect()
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
            let mut router = StreamRouter::new(Instant::now());
            assert_eq!(push_for(&mut router, 40, 4, &streams), want);
            assert!(router.streams.len() <= MAX_STREAMS + 1);
        }
    }

    #[test]
    fn a_stream_returns_to_its_shard_only_far_below_the_threshold() {
        let mut router = StreamRouter::new(Instant::now());
        for (bytes, is_busy) in [(2000 * KIB, true), (500 * KIB, true), (100 * KIB, false), (500 * KIB, false)] {
            assert_eq!(!push_for(&mut router, 200, 4, &[(1, bytes)]).is_empty(), is_busy, "{bytes}");
        }
    }

    #[test]
    fn another_distributor_spreads_an_announced_stream_until_the_announcement_ends() {
        let now = Instant::now();
        let mut first = StreamRouter::new(now);
        let mut second = StreamRouter::new(now);
        assert_eq!(push_for(&mut first, 1, 4, &[(1, MIN_BUSY_BYTES), (2, KIB)]), [1]);
        second.record_announcements(first.take_announcements(now), now);
        assert_eq!(push_for(&mut second, 1, 4, &[(1, KIB), (2, KIB)]), [1]);
        assert!(!first.has_announcements() && !second.has_announcements());
        assert_eq!(push_for(&mut second, 31, 4, &[(1, KIB)]), [0; 0]);
    }

    #[test]
    fn the_streams_of_a_small_tenant_take_no_memory() {
        let mut router = StreamRouter::new(Instant::now());
        for (bytes, remembered) in [(KIB, 0), (100 * KIB, 1), (KIB, 0)] {
            push_for(&mut router, 100, 1, &[(1, bytes)]);
            assert_eq!(router.streams.len(), remembered, "{bytes}");
        }

        push_for(&mut router, 1, 4, &[(1, MIN_BUSY_BYTES)]);
        router.take_announcements(router.last_halving + 30 * HALF_LIFE);
        assert!(router.streams.is_empty());
    }
}

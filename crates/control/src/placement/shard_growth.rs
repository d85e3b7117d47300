//! Raises the number of shards with the number of ingesters, so that each can lead a shard of every signal.

use crate::placement::target_nodes::PlacementIngester;
use model::{ShardCounts, ShardId};
use std::time::{Duration, Instant};

/// Watches the number of ingesters. Shards are never removed, so only a number that has lasted counts.
#[derive(Debug)]
pub struct ShardGrowth {
    shards_per_ingester: u32,
    replicas: usize,
    settle: Duration,
    /// The number of ingesters, and since when all of them have been available.
    steady_since: Option<(usize, Instant)>,
    /// The shards of each signal for these ingesters. Zero until their number has lasted.
    shards: u32,
}

impl ShardGrowth {
    pub fn new(shards_per_ingester: u32, replicas: usize, settle: Duration) -> ShardGrowth {
        ShardGrowth { shards_per_ingester, replicas, settle, steady_since: None, shards: 0 }
    }

    /// Records the ingesters that exist at `now`.
    pub fn observe(&mut self, ingesters: &[PlacementIngester], now: Instant) {
        let staying = || ingesters.iter().filter(|ingester| !ingester.evicts_replicas);
        let count = staying().count();
        let since = self.steady_since.filter(|(known, _)| *known == count).map_or(now, |(_, since)| since);
        // Even if each ingester holds all shards, most of the work is that of their leaders.
        let may_grow = count >= self.replicas && staying().all(PlacementIngester::is_available);
        self.steady_since = may_grow.then_some((count, since));
        let has_lasted = may_grow && now - since >= self.settle;
        self.shards = if has_lasted { self.shards_per_ingester.saturating_mul(count as u32) } else { 0 };
    }

    /// Raises the count of each signal that has shards to what the ingesters need.
    pub fn raise(&self, counts: ShardCounts) -> ShardCounts {
        counts.signals().map(|signal| (signal, counts.count(signal).max(self.shards))).collect()
    }
}

/// Raises `counts` until they include all `shards`.
pub fn include_shards(counts: ShardCounts, shards: impl IntoIterator<Item = ShardId>) -> ShardCounts {
    let include = |counts: ShardCounts, shard: ShardId| {
        counts.with_count(shard.signal, counts.count(shard.signal).max(shard.index.saturating_add(1)))
    };
    shards.into_iter().fold(counts, include)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;

    const SETTLE: Duration = Duration::from_secs(30);

    fn counts(logs: u32, metrics: u32) -> ShardCounts {
        Signal::INITIAL.into_iter().zip([logs, metrics]).collect()
    }

    /// One letter for each ingester: `u` is up, `a` is away, `s` stops, `d` is drained.
    fn ingesters(states: &str) -> Vec<PlacementIngester> {
        let ingester = |(id, state): (u64, char)| PlacementIngester {
            id,
            name: id.to_string(),
            zone: String::new(),
            alive: state != 'a',
            draining: "sd".contains(state),
            evicts_replicas: state == 'd',
            disk: Default::default(),
        };
        (1..).zip(states.chars()).map(ingester).collect()
    }

    /// Observes `states` one settling time apart, in a cluster that is configured with 1 and 6 shards.
    #[track_caller]
    fn check(shards_per_ingester: u32, states: &[&str], wanted: ShardCounts) {
        let mut growth = ShardGrowth::new(shards_per_ingester, 3, SETTLE);
        let begun = Instant::now();
        for (turn, states) in (0..).zip(states) {
            growth.observe(&ingesters(states), begun + turn * SETTLE);
        }
        assert_eq!(growth.raise(counts(1, 6)), wanted);
    }

    #[test]
    fn shards_follow_a_number_of_ingesters_that_has_lasted() {
        check(1, &["uuuuu", "uuuuu"], counts(5, 6));
        check(2, &["uuuuu", "uuuuu"], counts(10, 10));
        check(1, &["uuuud", "uuuud"], counts(4, 6));
        check(0, &["uuuuu", "uuuuu"], counts(1, 6));
        check(1, &["uuu", "uuu"], counts(3, 6));
        check(1, &["uu", "uu"], counts(1, 6));
        check(1, &["uuuu", "uuuuu"], counts(1, 6));
        check(1, &["uuuuu", "uuuus"], counts(1, 6));
        check(1, &["uuuuu", "uuuua", "uuuuu"], counts(1, 6));
    }

    #[test]
    fn counts_include_the_highest_shard() {
        let shards = [ShardId::new(Signal::Logs, 11), ShardId::new(Signal::Metrics, 0)];
        assert_eq!(include_shards(counts(4, 4), shards), counts(12, 4));
    }
}

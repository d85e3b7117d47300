//! Where the logs of shards ended during a backlog.
//!
//! Queries keep their permits while they wait for the encoders, so others queue behind them. Those need only the rows
//! from before their arrival. If they waited for all rows from before their permit, the waits would add up.

use model::{ShardId, lock};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// At least ten minutes. An older query takes the oldest position.
const MAX_POSITIONS: usize = 600;

/// For each shard, when its leader was asked, and the log index that it had then applied.
#[derive(Default)]
pub struct PositionHistory(Mutex<BTreeMap<ShardId, VecDeque<(Instant, u64)>>>);

impl PositionHistory {
    pub fn record(&self, shard: ShardId, asked: Instant, applied: u64) {
        let mut shards = lock(&self.0);
        let positions = shards.entry(shard).or_default();
        if positions.back().is_none_or(|(last, _)| asked >= *last + MIN_INTERVAL) {
            positions.push_back((asked, applied));
        }
        if positions.len() > MAX_POSITIONS {
            positions.pop_front();
        }
    }

    /// Returns a log index that includes all rows which were acknowledged before `time`.
    pub fn find_end(&self, shard: ShardId, time: Instant) -> Option<u64> {
        lock(&self.0).get(&shard)?.iter().find(|(asked, _)| *asked >= time).map(|(_, applied)| *applied)
    }
}

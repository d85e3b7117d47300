//! Says which shard gets which rows of a tenant.
//!
//! Under one route, the lines of one stream and time have one shard, and so keep their order. The shards' leaders keep it
//! across a change of the route (`ingester::route_changes`).

use control::ring::series_shard;
use model::ShardId;
use std::sync::OnceLock;
use transport::{rows, v1};
use wire::batch::{ShardBatch, StreamHeader};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

/// The shard of a body of plain lines that shares no time with other bodies. Its first part chooses it.
pub type BodyShard = OnceLock<u32>;

/// For one signal.
pub struct TenantRoute {
    /// Ascending, and not empty.
    pub shards: Vec<u32>,
    /// The keys of the log streams that use all shards. Ascending.
    pub busy_streams: Vec<u128>,
}

/// The rows of a push for one shard.
#[derive(Debug, Clone)]
pub struct RoutedBatch {
    pub shard: ShardId,
    pub batch: ShardBatch,
    /// The id of the route that the shard must have taken. Zero if any shard can store these rows at any time.
    pub route: u64,
}

impl TenantRoute {
    /// Equal in all distributors that have this route. Never zero.
    pub fn id(&self) -> u64 {
        let mut hash = Xxh3::new();
        for key in self.shards.iter().map(|index| u128::from(*index)).chain(self.busy_streams.iter().copied()) {
            hash.update(&key.to_le_bytes());
        }
        hash.digest().max(1)
    }

    /// Returns the request by which the batch's shard takes this route.
    pub fn encode_change(&self, routed: &RoutedBatch) -> v1::RouteChange {
        v1::RouteChange {
            shard: Some(rows::encode_shard(routed.shard)),
            tenant: routed.batch.header.tenant.to_string(),
            route: self.id(),
            shard_count: self.shards.len() as u32,
            position: self.shards.partition_point(|index| *index < routed.shard.index) as u32,
        }
    }

    pub fn find_by_key(&self, key: u128) -> u32 {
        series_shard(key, &self.shards).unwrap_or(0)
    }

    /// For a line of a busy stream. One that is sent again meets its copy, whatever push it comes in.
    pub fn find_by_time(&self, time: i64) -> u32 {
        self.find_by_key(xxh3_128(&time.to_le_bytes()))
    }

    /// Returns the shard for all lines of a stream, or `None` if each goes by its time.
    pub fn find_stream_shard(&self, stream: &StreamHeader, body_shard: Option<&BodyShard>) -> Option<u32> {
        let is_busy = self.busy_streams.binary_search(&stream.key).is_ok();
        let own_shard = if is_busy { None } else { Some(self.find_by_key(stream.key)) };
        let Some(body_shard) = body_shard else { return own_shard };
        Some(*body_shard.get_or_init(|| own_shard.unwrap_or_else(|| self.find_by_time(stream.times.min))))
    }
}

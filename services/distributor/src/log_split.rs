//! Divides a push of logs among shards, by the routes of its streams.

use crate::checked_push::CheckedPush;
use control::ring::series_shard;
use encoding::error::DecodeError;
use model::TimeRange;
use std::collections::BTreeMap;
use wire::batch::StreamHeader;
use wire::loki::{LokiPushBuilder, PushStream, streams};
use xxhash_rust::xxh3::xxh3_128;

/// The field number and the length before a stream in a push.
const MAX_STREAM_PREFIX_BYTES: usize = 6;

/// The shards for the lines of one stream in one push.
#[derive(Debug, Clone, Copy)]
pub struct StreamRoute {
    /// The first and the last time, each with its shard.
    pub ends: [(i64, u32); 2],
    /// The shard of the other lines. With `None`, each goes to the shard of its time.
    pub others: Option<u32>,
}

impl StreamRoute {
    /// Returns the shard, if all lines have the same.
    pub fn only_shard(&self) -> Option<u32> {
        self.others.filter(|others| self.ends.iter().all(|(_, shard)| shard == others))
    }

    pub fn find_end(&self, time: i64) -> Option<u32> {
        self.ends.iter().find(|(end, _)| *end == time).map(|(_, shard)| *shard)
    }
}

/// Lines with equal times stay together, and a line that is sent again meets its copy, whatever push it comes in.
pub fn find_time_shard(time: i64, shards: &[u32]) -> u32 {
    series_shard(xxh3_128(&time.to_le_bytes()), shards).unwrap_or(0)
}

/// The lines of a push for one shard.
#[derive(Default)]
pub struct ShardLines {
    pub body: LokiPushBuilder,
    pub streams: Vec<StreamHeader>,
}

/// Returns the parts by shard. `routes` has one for each stream.
pub fn split_logs(
    push: &CheckedPush,
    shards: &[u32],
    routes: &[StreamRoute],
) -> Result<BTreeMap<u32, ShardLines>, DecodeError> {
    let streams = streams(&push.body).collect::<Result<Vec<_>, _>>()?;
    let mut sizes = BTreeMap::<u32, usize>::new();
    for (stream, route) in streams.iter().zip(routes) {
        if let Some(shard) = route.only_shard() {
            *sizes.entry(shard).or_default() += MAX_STREAM_PREFIX_BYTES + stream.message().len();
        }
    }
    let mut parts = BTreeMap::new();
    for (shard, size) in sizes {
        parts.insert(shard, ShardLines { body: LokiPushBuilder::with_capacity(size), streams: Vec::new() });
    }

    for ((stream, header), route) in streams.iter().zip(&push.streams).zip(routes) {
        if let Some(shard) = route.only_shard() {
            let part = parts.entry(shard).or_default();
            part.body.copy_stream(stream);
            part.streams.push(*header);
        } else {
            spread_stream(stream, header.key, route, shards, &mut parts)?;
        }
    }
    Ok(parts)
}

fn spread_stream(
    stream: &PushStream<'_>,
    key: u128,
    route: &StreamRoute,
    shards: &[u32],
    parts: &mut BTreeMap<u32, ShardLines>,
) -> Result<(), DecodeError> {
    let mut headers = BTreeMap::new();
    for entry in stream.entries() {
        let entry = entry?;
        let shard = route.find_end(entry.time).or(route.others).unwrap_or_else(|| find_time_shard(entry.time, shards));
        let body = &mut parts.entry(shard).or_default().body;
        let header = headers.entry(shard).or_insert(StreamHeader { key, rows: 0, times: TimeRange::EMPTY });
        if header.rows == 0 {
            body.begin_stream(stream.labels);
        }
        body.copy_entry(&entry);
        header.rows += 1;
        header.times.include(entry.time);
    }

    for (shard, header) in headers {
        parts.entry(shard).or_default().streams.push(header);
    }
    Ok(())
}

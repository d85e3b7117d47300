//! Divides a push of logs among shards.
//!
//! A stream goes to the shard of its labels. A line of a busy stream goes to the shard of its time instead. Lines with
//! equal times thus keep their order, and a line that is sent again meets its copy, whatever push it comes in.

use crate::checked_push::CheckedPush;
use control::ring::series_shard;
use encoding::error::DecodeError;
use model::TimeRange;
use wire::batch::StreamHeader;
use wire::loki::{LokiPushBuilder, PushStream, streams};
use xxhash_rust::xxh3::xxh3_128;

/// The field number and the length before a stream in a push.
const MAX_STREAM_PREFIX_BYTES: usize = 6;

/// The lines of a push for one shard.
pub struct ShardLines {
    pub shard: u32,
    pub body: LokiPushBuilder,
    pub streams: Vec<StreamHeader>,
}

/// Returns the parts for those of `shards` that get any stream. `shards` must not be empty, and `busy` is sorted.
pub fn split_logs(push: &CheckedPush, shards: &[u32], busy: &[u128]) -> Result<Vec<ShardLines>, DecodeError> {
    let positions: Vec<u32> = (0..shards.len() as u32).collect();
    let position_of = |key: u128| series_shard(key, &positions).unwrap_or(0) as usize;
    let is_busy = |header: &StreamHeader| busy.binary_search(&header.key).is_ok();
    let streams = streams(&push.body).collect::<Result<Vec<_>, _>>()?;

    let mut sizes = vec![0; shards.len()];
    for (stream, header) in streams.iter().zip(&push.streams) {
        if !is_busy(header) {
            sizes[position_of(header.key)] += MAX_STREAM_PREFIX_BYTES + stream.message().len();
        }
    }
    let mut parts = Vec::new();
    for (shard, size) in shards.iter().zip(sizes) {
        parts.push(ShardLines { shard: *shard, body: LokiPushBuilder::with_capacity(size), streams: Vec::new() });
    }

    for (stream, header) in streams.iter().zip(&push.streams) {
        if is_busy(header) {
            spread_stream(stream, header.key, &mut parts, position_of)?;
        } else {
            let part = &mut parts[position_of(header.key)];
            part.body.copy_stream(stream);
            part.streams.push(*header);
        }
    }
    parts.retain(|part| !part.streams.is_empty());
    Ok(parts)
}

fn spread_stream(
    stream: &PushStream<'_>,
    key: u128,
    parts: &mut [ShardLines],
    position_of: impl Fn(u128) -> usize,
) -> Result<(), DecodeError> {
    let mut headers = vec![StreamHeader { key, rows: 0, times: TimeRange::EMPTY }; parts.len()];
    for entry in stream.entries() {
        let entry = entry?;
        let position = position_of(xxh3_128(&entry.time.to_le_bytes()));
        let header = &mut headers[position];
        if header.rows == 0 {
            parts[position].body.begin_stream(stream.labels);
        }
        parts[position].body.copy_entry(&entry);
        header.rows += 1;
        header.times.include(entry.time);
    }

    for (part, header) in parts.iter_mut().zip(headers) {
        if header.rows > 0 {
            part.streams.push(header);
        }
    }
    Ok(())
}

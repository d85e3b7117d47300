//! Divides a checked push into batches for shards.

use crate::checked_push::CheckedPush;
use crate::error::PushError;
use crate::shard_queues::ShardQueues;
use crate::translate::translation_error;
use bytes::Bytes;
use model::labels::batch_id;
use model::{ShardId, Signal, TimeRange};
use spans::TraceId;
use tenancy::{TenantAccess, WriteAccess};
use wire::batch::{BatchHeader, BodyFormat, ShardBatch, StreamHeader};
use wire::loki::{LokiPushBuilder, streams};
use wire::payload::{self, PayloadCompression};
use wire::prometheus::{RemoteWriteVersion, split_request};

/// The field number and the length before a stream in a push.
const MAX_STREAM_PREFIX_BYTES: usize = 6;

/// Builds the batches of one push.
pub struct BatchBuilder<'a> {
    pub admitted: &'a TenantAccess<WriteAccess>,
    /// The setting. A shard may accept only snappy.
    pub compression: PayloadCompression,
    pub queues: &'a ShardQueues,
}

impl BatchBuilder<'_> {
    /// Makes one batch for each of `shards` that has rows of the push. If all rows belong to one shard and none was
    /// refused, a batch in snappy contains the body exactly as received.
    pub fn build_batches(
        &self,
        shards: &[u32],
        mut checked: CheckedPush,
    ) -> Result<Vec<(ShardId, ShardBatch)>, PushError> {
        let format = checked.format;
        let first = *shards.first().ok_or(PushError::Internal("the tenant has no shards"))?;
        let shard_of = |key: &u128| control::ring::series_shard(*key, shards).unwrap_or(first);
        if format.signal() == Signal::Traces && shards.len() > 1 {
            return self.build_span_batches(&checked, |trace| shard_of(&(u128::from(trace.stable_hash()) << 64)));
        }
        let stream_keys = checked.streams.iter().map(|stream| stream.key);
        let keys: Vec<u128> = stream_keys.chain(checked.series.iter().map(|series| series.key)).collect();
        let whole = shards.len() == 1 || keys.windows(2).all(|two| shard_of(&two[0]) == shard_of(&two[1]));
        if whole {
            let shard = ShardId::new(format.signal(), keys.first().map_or(first, shard_of));
            let contents = (checked.rows, checked.times, std::mem::take(&mut checked.streams));
            return Ok(vec![(shard, self.build_batch(shard, format, &checked.body, checked.payload, contents)?)]);
        }
        let part_of: Vec<usize> =
            keys.iter().map(shard_of).map(|own| shards.iter().position(|shard| *shard == own).unwrap_or(0)).collect();
        let mut batches = Vec::new();
        for (part, body) in split_body(&checked, shards.len(), &part_of)?.into_iter().enumerate() {
            let (used, rows, times, streams) = part_header(&checked, &part_of, part);
            // The metadata of remote write 1.0 is in the first part.
            if used || (part == 0 && format == BodyFormat::PromV1 && !body.is_empty()) {
                let shard = ShardId::new(format.signal(), shards[part]);
                batches.push((shard, self.build_batch(shard, format, &body, None, (rows, times, streams))?));
            }
        }
        Ok(batches)
    }

    fn build_span_batches(
        &self,
        checked: &CheckedPush,
        shard_of: impl Fn(TraceId) -> u32,
    ) -> Result<Vec<(ShardId, ShardBatch)>, PushError> {
        let max_bytes = self.admitted.limits().max_push_inflated.as_usize();
        let parts = spans::requests::split_request(&checked.body, max_bytes, shard_of)
            .map_err(|error| translation_error(error, self.admitted))?;
        let batches = parts.into_iter().map(|part| {
            let shard = ShardId::new(Signal::Traces, part.shard);
            let received = checked.payload.clone().filter(|_| part.spans == checked.rows);
            let contents = (part.spans, part.starts, Vec::new());
            Ok((shard, self.build_batch(shard, checked.format, &part.body, received, contents)?))
        });
        batches.collect()
    }

    /// `received` is the body as the agent compressed it, if it is unchanged.
    fn build_batch(
        &self,
        shard: ShardId,
        format: BodyFormat,
        body: &[u8],
        received: Option<Bytes>,
        (rows, times, streams): (u32, TimeRange, Vec<StreamHeader>),
    ) -> Result<ShardBatch, PushError> {
        let tenant = self.admitted.tenant().clone();
        let body_len =
            u32::try_from(body.len()).map_err(|_| PushError::Internal("a body of over 4 GiB cannot be stored"))?;
        let wants_zstd = self.compression == PayloadCompression::Zstd;
        let payload = match wants_zstd && self.queues.accepts_zstd(shard) {
            true => payload::compress(body, PayloadCompression::Zstd),
            false => received.clone().unwrap_or_else(|| payload::compress(body, PayloadCompression::Snappy)),
        };
        // A retry must have the same id, also if the shard has begun or ceased to accept Zstandard.
        let id = batch_id(tenant.as_str(), received.as_deref().unwrap_or(if wants_zstd { body } else { &payload }));
        Ok(ShardBatch { header: BatchHeader { id, tenant, format, rows, body_len, times, streams }, payload })
    }
}

/// `part_of` has the part of each stream or series.
fn split_body(checked: &CheckedPush, parts: usize, part_of: &[usize]) -> Result<Vec<Vec<u8>>, PushError> {
    let version = match checked.format {
        BodyFormat::LokiPush => return split_streams(&checked.body, parts, part_of),
        BodyFormat::PromV1 => RemoteWriteVersion::V1,
        BodyFormat::PromV2 => RemoteWriteVersion::V2,
        BodyFormat::Opaque(_) => return Err(PushError::Internal("a body of this format cannot be split")),
    };
    Ok(split_request(&checked.body, version, parts, |at| part_of.get(at).copied().unwrap_or(0)))
}

fn split_streams(body: &[u8], parts: usize, part_of: &[usize]) -> Result<Vec<Vec<u8>>, PushError> {
    let streams = streams(body).collect::<Result<Vec<_>, _>>().map_err(PushError::Body)?;
    let mut sizes = vec![0; parts];
    for (stream, part) in streams.iter().zip(part_of) {
        sizes[*part] += MAX_STREAM_PREFIX_BYTES + stream.message().len();
    }
    let mut builders: Vec<LokiPushBuilder> = sizes.into_iter().map(LokiPushBuilder::with_capacity).collect();
    for (stream, part) in streams.iter().zip(part_of) {
        builders[*part].copy_stream(stream);
    }
    Ok(builders.into_iter().map(LokiPushBuilder::finish).collect())
}

/// Returns whether a part has any streams or series, with its rows, times and streams.
fn part_header(checked: &CheckedPush, part_of: &[usize], part: usize) -> (bool, u32, TimeRange, Vec<StreamHeader>) {
    let mine = |at: &usize| part_of[*at] == part;
    let mut rows = 0u32;
    let mut times = TimeRange::EMPTY;
    let mut add = |more: u32, range: TimeRange| {
        rows = rows.saturating_add(more);
        times = times.union(range);
    };
    let here: Vec<usize> = (0..part_of.len()).filter(mine).collect();
    let mut streams = Vec::new();
    for at in &here {
        if let Some(stream) = checked.streams.get(*at) {
            add(stream.rows, stream.times);
            streams.push(*stream);
        } else if let Some(series) = checked.series.get(*at) {
            add(series.rows, series.times);
        }
    }
    (!here.is_empty(), rows, times, streams)
}

//! Divides a checked push into batches for shards.

use crate::checked_push::CheckedPush;
use crate::error::PushError;
use crate::log_split::{ShardLines, split_logs};
use crate::routed_batch::{BodyShard, find_stream_shard};
use crate::shard_queues::ShardQueues;
use crate::translate::translation_error;
use bytes::Bytes;
use control::tenant_route::TenantRoute;
use model::labels::batch_id;
use model::{ShardId, Signal, TimeRange};
use spans::TraceId;
use tenancy::{TenantAccess, WriteAccess, key_position};
use wire::batch::{BatchHeader, BodyFormat, ShardBatch, StreamHeader};
use wire::payload::{self, PayloadCompression};
use wire::prometheus::{RemoteWriteVersion, split_request};

/// For this many bytes of lines, Zstandard takes no longer than snappy, and leaves half as much to send and to log.
const MIN_BULK_BYTES: usize = 256 << 10;

/// Builds the batches of one push.
pub struct BatchBuilder<'a> {
    pub admitted: &'a TenantAccess<WriteAccess>,
    pub queues: &'a ShardQueues,
}

impl BatchBuilder<'_> {
    /// Makes one batch for each shard of `route` that has rows of the push. If all rows belong to one shard and none was
    /// refused, a batch in snappy contains the body exactly as received.
    pub fn build_batches(
        &self,
        route: &TenantRoute,
        body_shard: Option<&BodyShard>,
        mut checked: CheckedPush,
    ) -> Result<Vec<(ShardId, ShardBatch)>, PushError> {
        let format = checked.format;
        if format.signal() == Signal::Traces && route.shards.len() > 1 {
            let whole = spans::requests::first_of_whole_traces(&checked.body);
            let shard_of = |trace: TraceId| route.find_by_key(u128::from(whole.unwrap_or(trace).stable_hash()) << 64);
            return self.build_span_batches(&checked, shard_of);
        }

        let of_series = checked.series.iter().map(|series| Some(route.find_by_key(series.key)));
        let stream_shards =
            Vec::from_iter(checked.streams.iter().map(|stream| find_stream_shard(route, stream, body_shard)));
        let mut targets = stream_shards.iter().copied().chain(of_series);
        let first = targets.next().unwrap_or(Some(route.find_by_key(0)));
        if let Some(index) = first
            && targets.all(|target| target == first)
        {
            let shard = ShardId::new(format.signal(), index);
            let contents = (checked.rows, checked.times, std::mem::take(&mut checked.streams));
            return Ok(vec![(shard, self.build_batch(shard, format, &checked.body, checked.payload, contents)?)]);
        }

        match format {
            BodyFormat::LokiPush => self.build_log_batches(&checked, route, &stream_shards),
            _ => self.build_series_batches(&checked, &route.shards),
        }
    }

    fn build_series_batches(
        &self,
        checked: &CheckedPush,
        shards: &[u32],
    ) -> Result<Vec<(ShardId, ShardBatch)>, PushError> {
        let format = checked.format;
        let part_of = Vec::from_iter(checked.series.iter().map(|series| key_position(series.key, shards.len())));
        let mut batches = Vec::new();
        for (part, body) in split_series(checked, shards.len(), &part_of)?.into_iter().enumerate() {
            let (used, rows, times) = part_header(checked, &part_of, part);
            // The metadata of remote write 1.0 is in the first part.
            if used || (part == 0 && format == BodyFormat::PromV1 && !body.is_empty()) {
                let shard = ShardId::new(format.signal(), shards[part]);
                batches.push((shard, self.build_batch(shard, format, &body, None, (rows, times, Vec::new()))?));
            }
        }
        Ok(batches)
    }

    fn build_log_batches(
        &self,
        checked: &CheckedPush,
        route: &TenantRoute,
        stream_shards: &[Option<u32>],
    ) -> Result<Vec<(ShardId, ShardBatch)>, PushError> {
        let mut batches = Vec::new();
        for (shard, ShardLines { body, streams }) in
            split_logs(checked, route, stream_shards).map_err(PushError::Body)?
        {
            let shard = ShardId::new(checked.format.signal(), shard);
            let rows = streams.iter().map(|stream| stream.rows).sum();
            let times = streams.iter().fold(TimeRange::EMPTY, |times, stream| times.union(stream.times));
            let batch = self.build_batch(shard, checked.format, &body.finish(), None, (rows, times, streams))?;
            batches.push((shard, batch));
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
        let is_bulk = format == BodyFormat::LokiPush && received.is_none() && body.len() >= MIN_BULK_BYTES;
        let wants_zstd = self.queues.compression(is_bulk) == PayloadCompression::Zstd;
        let payload = match wants_zstd && self.queues.accepts_zstd(shard, is_bulk) {
            true => payload::compress(body, PayloadCompression::Zstd),
            false => received.clone().unwrap_or_else(|| payload::compress(body, PayloadCompression::Snappy)),
        };
        // A retry must have the same id, also if the shard has begun or ceased to accept Zstandard.
        let id = batch_id(tenant.as_str(), received.as_deref().unwrap_or(if wants_zstd { body } else { &payload }));
        Ok(ShardBatch { header: BatchHeader { id, tenant, format, rows, body_len, times, streams }, payload })
    }
}

/// `part_of` has the part of each series.
fn split_series(checked: &CheckedPush, parts: usize, part_of: &[usize]) -> Result<Vec<Vec<u8>>, PushError> {
    let version = match checked.format {
        BodyFormat::PromV1 => RemoteWriteVersion::V1,
        BodyFormat::PromV2 => RemoteWriteVersion::V2,
        _ => return Err(PushError::Internal("a body of this format cannot be split by series")),
    };
    Ok(split_request(&checked.body, version, parts, |at| part_of.get(at).copied().unwrap_or(0)))
}

/// Returns whether a part has any series, with its rows and times.
fn part_header(checked: &CheckedPush, part_of: &[usize], part: usize) -> (bool, u32, TimeRange) {
    let mut rows = 0u32;
    let mut times = TimeRange::EMPTY;
    for (series, own_part) in checked.series.iter().zip(part_of) {
        if *own_part == part {
            rows = rows.saturating_add(series.rows);
            times = times.union(series.times);
        }
    }
    (part_of.contains(&part), rows, times)
}

//! Reads byte ranges of segments and blocks from memory, from the disk cache, from another querier's cache, or from the
//! object store. Parts of heads are read from memory, or from the leader that has them.
//!
//! Objects are read in aligned subranges, so that adjacent reads need one request. Sequential reads are detected and
//! the next subranges are prefetched. A column of a row group is read exactly, so the subranges at its ends are shorter.
//!
//! The ring over the live queriers assigns each object to one querier, which caches its subranges. Other queriers
//! request them there, so each is read from the object store only once. If that querier is late or fails, or queriers
//! disagree about the ring, the object store is read directly, at the cost of a request.

pub mod cached_object;
mod disk_cache;
mod read_latency;
mod readahead;
mod subrange_key;

use crate::error::QueryError;
use crate::object_cache::head_parts::{HeadPartClient, HeadPartName};
use crate::object_cache::object_alias::{is_alias, stored_name};
use crate::object_cache::peer_queriers::PeerQueriers;
use crate::settings::QuerierSettings;
use bytes::{Bytes, BytesMut};
use control::catalog::ObjectName;
use disk_cache::SubrangeDiskCache;
use futures::future::try_join_all;
use model::Reason;
use objects::{ObjectStorage, ReadCosts};
use quick_cache::Weighter;
use quick_cache::sync::{Cache, GuardResult};
use read_latency::StoreLatency;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use subrange_key::{SUBRANGE_BYTES, SubrangeKey};
use telemetry::{Exposition, child_span};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use tonic::{Request, Response, Status};
use tracing::Instrument;
use transport::v1::ranges_client::RangesClient;
use transport::v1::{RangeReply, RangeRequest};
use transport::{ServiceLink, status};

/// Longer ranges are read directly from the object store and not cached.
const MAX_CACHED_READ_BYTES: u64 = 8 << 20;
/// The bytes that a message has besides the data.
const MESSAGE_OVERHEAD_BYTES: usize = 1 << 10;
/// The deadline of a read from another querier.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of concurrent reads for other queriers.
const MAX_PEER_READS: usize = 64;

/// Where subranges that are not cached come from.
#[derive(Clone)]
enum RangeOrigin {
    Store,
    /// The querier that caches the object, or else the store.
    Peer,
    Head(Arc<HeadPartClient>, HeadPartName),
}

/// Cheap to clone.
#[derive(Clone)]
pub struct SubrangeCache {
    state: Arc<SubrangeCacheState>,
}

struct SubrangeCacheState {
    store: ObjectStorage,
    cache: Cache<SubrangeKey, Bytes, SubrangeWeighter>,
    disk: Option<SubrangeDiskCache>,
    peers: Arc<PeerQueriers>,
    runtime: Handle,
    peer_read_permits: Semaphore,
    /// One for each byte that may be on its way into the cache before a query needs it.
    prefetch_permits: Semaphore,
    store_latency: StoreLatency,
    counters: SubrangeCounters,
}

#[derive(Clone)]
struct SubrangeWeighter;

impl Weighter<SubrangeKey, Bytes> for SubrangeWeighter {
    fn weight(&self, key: &SubrangeKey, data: &Bytes) -> u64 {
        (key.object.len() + data.len() + 64) as u64
    }
}

/// Counters since the start of the process.
#[derive(Default)]
struct SubrangeCounters {
    requested: AtomicU64,
    store_reads: AtomicU64,
    peer_reads: AtomicU64,
    peer_failures: AtomicU64,
    hedged_reads: AtomicU64,
    served_to_peers: AtomicU64,
    store_bytes: AtomicU64,
}

impl SubrangeCache {
    /// Must be called within the Tokio runtime.
    pub fn new(store: ObjectStorage, settings: &QuerierSettings, peers: Arc<PeerQueriers>) -> SubrangeCache {
        let bytes = settings.cache.0;
        let cache = Cache::with_weighter((bytes / SUBRANGE_BYTES) as usize + 1, bytes, SubrangeWeighter);
        let disk = SubrangeDiskCache::open(&settings.disk_cache, store.is_local());
        let peer_read_permits = Semaphore::new(MAX_PEER_READS);
        let prefetch_permits = Semaphore::new((bytes / 2).clamp(MAX_CACHED_READ_BYTES, u32::MAX.into()) as usize);
        let counters = SubrangeCounters::default();
        let runtime = Handle::current();
        SubrangeCache {
            state: Arc::new(SubrangeCacheState {
                store,
                cache,
                disk,
                peers,
                runtime,
                peer_read_permits,
                prefetch_permits,
                store_latency: StoreLatency::default(),
                counters,
            }),
        }
    }

    /// Whether objects are files on this machine.
    pub fn is_local(&self) -> bool {
        self.state.store.is_local()
    }

    /// Drops from memory and disk the subranges of other objects than those for which `keeps` is true. Blocks.
    pub fn retain_objects(&self, keeps: impl Fn(&str) -> bool) {
        self.state.cache.retain(|key, _| keeps(&key.object));
        if let Some(disk) = &self.state.disk {
            disk.retain_objects(&keeps);
        }
    }

    /// Returns the subranges of a range of at most [`MAX_CACHED_READ_BYTES`].
    async fn read_subranges(
        &self,
        object: &Arc<str>,
        range: Range<u64>,
        origin: &RangeOrigin,
        tally: &ReadCosts,
    ) -> Result<Vec<Bytes>, objects::ObjectStorageError> {
        let inner = &self.state;
        inner.counters.requested.fetch_add(1, Relaxed);
        let keys = SubrangeKey::covering(object, range);
        let mut all: Vec<Option<Bytes>> = vec![None; keys.len()];
        let mut wanted = Vec::new();
        for (at, key) in keys.iter().enumerate() {
            match inner.cache.get_value_or_guard(key, Some(Duration::ZERO)) {
                GuardResult::Value(data) => all[at] = Some(data),
                GuardResult::Guard(guard) => wanted.push((at, guard)),
                // Another task reads it now.
                GuardResult::Timeout => {}
            }
        }
        // Parts of heads and aliases do not live long enough for the disk.
        let disk = inner.disk.as_ref().filter(|_| !matches!(origin, RangeOrigin::Head(..)) && !is_alias(object));
        if let Some(disk) = disk.filter(|_| !wanted.is_empty()) {
            let found = disk.get_all(wanted.iter().map(|(at, _)| keys[*at].clone()).collect()).await;
            let mut rest = Vec::with_capacity(wanted.len());
            for ((at, guard), found) in wanted.into_iter().zip(found) {
                match found {
                    Some(data) => {
                        // The entry may have been evicted meanwhile.
                        let _ = guard.insert(data.clone());
                        all[at] = Some(data);
                    }
                    None => rest.push((at, guard)),
                }
            }
            wanted = rest;
        }
        // Adjacent missing subranges are read with one request.
        let runs = wanted.chunk_by(|(at, _), (next, _)| at + 1 == *next).map(|run| run[0].0..run[run.len() - 1].0 + 1);
        let read = async |run: Range<usize>| {
            let range = keys[run.start].start..keys[run.end - 1].end;
            let data = self.read_missing(object, range.clone(), origin, tally).await?;
            Ok::<_, objects::ObjectStorageError>((run, range.start, data))
        };
        let runs = try_join_all(runs.map(read)).await?;
        for (at, guard) in wanted {
            let Some((_, start, data)) = runs.iter().find(|(run, ..)| run.contains(&at)) else { continue };
            let within = (keys[at].start - start) as usize..(keys[at].end - start) as usize;
            // Copy the subrange, because a slice would keep the whole buffer in memory.
            let data = if within.len() == data.len() { data.clone() } else { Bytes::copy_from_slice(&data[within]) };
            let _ = guard.insert(data.clone());
            all[at] = Some(data);
        }
        let each = all.into_iter().zip(&keys).map(async |(data, key)| match data {
            Some(data) => Ok(data),
            None => inner.cache.get_or_insert_async(key, self.read_missing(object, key.range(), origin, tally)).await,
        });
        let all = try_join_all(each).await?;
        if let Some(disk) = disk.filter(|_| matches!(origin, RangeOrigin::Store) || inner.peers.owner(object).is_none())
        {
            keys.iter().zip(&all).for_each(|(key, data)| disk.record_access(key, data));
        }
        Ok(all)
    }

    /// Reads the last bytes of an object if this querier caches it. Errors are ignored: the query that needs the bytes
    /// reports them.
    pub async fn prefetch_end(&self, object: &str, size: u64, len: u64) {
        // After a restart, the disk has most of these ends.
        if let Some(disk) = &self.state.disk {
            disk.wait_until_checked().await;
        }
        if self.state.peers.ring_owner(object).is_none() {
            let range = size.saturating_sub(len) / SUBRANGE_BYTES * SUBRANGE_BYTES..size;
            let _ = self.read_subranges(&object.into(), range, &RangeOrigin::Store, &ReadCosts::default()).await;
        }
    }

    /// Reads a range that is not cached here.
    async fn read_missing(
        &self,
        object: &str,
        range: Range<u64>,
        origin: &RangeOrigin,
        tally: &ReadCosts,
    ) -> Result<Bytes, objects::ObjectStorageError> {
        let inner = &self.state;
        let peer = match origin {
            RangeOrigin::Store => None,
            RangeOrigin::Peer => inner.peers.ring_owner(object),
            RangeOrigin::Head(client, part) => return client.read(part, range).await,
        };
        let Some((peer, link)) = peer else { return self.read_from_store(object, range, tally).await };

        let from_peer = async {
            let answer = read_from_peer(link, object, range.clone(), tally).await;
            if let Err(why) = &answer {
                tracing::debug!(peer, object, why, "peer read failed, reading the object store");
                inner.counters.peer_failures.fetch_add(1, Relaxed);
                inner.peers.avoid(&peer);
            } else {
                inner.counters.peer_reads.fetch_add(1, Relaxed);
            }
            answer.ok()
        };
        let from_store = async {
            inner.counters.hedged_reads.fetch_add(1, Relaxed);
            self.read_from_store(object, range.clone(), tally).await
        };
        if inner.peers.is_avoided(&peer) {
            return Box::pin(from_store).await;
        }

        let delay = inner.store_latency.hedge_delay(range.end.saturating_sub(range.start));
        // Boxed, so that the futures of reads from the cache stay small.
        Box::pin(inner.peers.hedge(&peer, from_peer, delay, from_store)).await
    }

    async fn read_from_store(
        &self,
        object: &str,
        range: Range<u64>,
        tally: &ReadCosts,
    ) -> Result<Bytes, objects::ObjectStorageError> {
        let counts = &self.state.counters;
        counts.store_reads.fetch_add(1, Relaxed);
        counts.store_bytes.fetch_add(range.end.saturating_sub(range.start), Relaxed);
        let span = child_span!("read object", object, ?range);

        let started = Instant::now();
        let data = self.state.store.get_range_counted(stored_name(object), range, tally).instrument(span).await?;
        self.state.store_latency.record(started.elapsed());
        Ok(data)
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let SubrangeCounters {
            requested: asked,
            store_reads,
            peer_reads,
            peer_failures,
            hedged_reads,
            served_to_peers,
            store_bytes,
        } = &self.state.counters;
        for (name, help, count) in [
            ("ouro_querier_ranges_total", "Byte ranges of segments and blocks that queries requested.", asked),
            ("ouro_querier_store_reads_total", "Reads from the object store for queries.", store_reads),
            ("ouro_querier_store_read_bytes_total", "Bytes read from the object store for queries.", store_bytes),
            ("ouro_querier_peer_reads_total", "Byte ranges read from other queriers.", peer_reads),
            ("ouro_querier_peer_failures_total", "Reads from other queriers that failed.", peer_failures),
            (
                "ouro_querier_peer_reads_hedged_total",
                "Reads that went to the object store because another querier was slow or failed.",
                hedged_reads,
            ),
            ("ouro_querier_ranges_served_total", "Byte ranges served to other queriers.", served_to_peers),
        ] {
            out.counter(name, help, &[], count.load(Relaxed));
        }
        let bytes = self.state.cache.weight() as f64;
        out.gauge("ouro_querier_cache_bytes", "Bytes of segments and blocks cached in memory.", &[], bytes);
        let limit = self.state.cache.capacity() as f64;
        out.gauge("ouro_querier_cache_limit_bytes", "Size limit of the cache in memory (querier.cache).", &[], limit);
        self.state.disk.iter().for_each(|disk| disk.write_metrics(out));
    }
}

/// Concatenates buffers.
fn concat_bytes(parts: Vec<Bytes>) -> Bytes {
    match <[Bytes; 1]>::try_from(parts) {
        Ok([only]) => only,
        Err(parts) => {
            let mut all = BytesMut::with_capacity(parts.iter().map(Bytes::len).sum());
            parts.iter().for_each(|part| all.extend_from_slice(part));
            all.freeze()
        }
    }
}

async fn read_from_peer(
    link: ServiceLink,
    object: &str,
    range: Range<u64>,
    tally: &ReadCosts,
) -> Result<Bytes, String> {
    let len = range.end - range.start;
    let mut client =
        RangesClient::new(link).max_decoding_message_size(MAX_CACHED_READ_BYTES as usize + MESSAGE_OVERHEAD_BYTES);
    let request = RangeRequest { object: object.to_owned(), start: range.start, end: range.end };
    let answered = timeout(PEER_TIMEOUT, client.read(request)).await;
    let reply = answered.map_err(|_| format!("no answer within {PEER_TIMEOUT:?}"))?;
    let RangeReply { data, requests, fetched } = reply.map_err(|status| status.message().to_owned())?.into_inner();
    tally.add_fetched(requests, fetched);
    if data.len() as u64 == len { Ok(data) } else { Err(format!("{} bytes instead of {len}", data.len())) }
}

#[tonic::async_trait]
impl transport::v1::ranges_server::Ranges for SubrangeCache {
    async fn read(&self, request: Request<RangeRequest>) -> Result<Response<RangeReply>, Status> {
        let RangeRequest { object, start, end } = request.into_inner();
        if ObjectName::parse(&object).is_none() {
            return Err(status::grpc_status(
                Reason::BadInput,
                format!("{object:?} is not the name of a segment or block"),
            ));
        }
        if end < start || end - start > MAX_CACHED_READ_BYTES {
            let text = format!(
                "the range {start}..{end} is not valid, its length must be between 0 and {MAX_CACHED_READ_BYTES} bytes"
            );
            return Err(status::grpc_status(Reason::BadInput, text));
        }
        // The semaphore is never closed.
        let _permit = self.state.peer_read_permits.acquire().await;
        self.state.counters.served_to_peers.fetch_add(1, Relaxed);
        let tally = ReadCosts::default();
        let data = self.read_subranges(&object.into(), start..end, &RangeOrigin::Store, &tally).await;
        let data = concat_bytes(data.map_err(QueryError::from).map_err(|e| status::grpc_status(e.reason, e.text))?);
        Ok(Response::new(RangeReply { data, requests: tally.requests(), fetched: tally.bytes() }))
    }
}

#[cfg(test)]
mod tests;

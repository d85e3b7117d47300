//! The streams that a run has used last. With them, a line costs neither a new label set nor a hash.

use super::source_identity::SourceIdentity;
use super::stream_rules::{FinalStream, build_stream, fit_metadata};
use crate::entry::StageEntry;
use crate::field_map::FieldMap;
use crate::pipeline::StagePipeline;
use crate::sink::LineSink;
use agent_core::context::{DistinctTimes, LogStream};
use model::TenantId;
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use wire::lines::InputOffset;

const MAX_CACHED_STREAMS: usize = 16;
/// A stream is not cached if its changes and metadata are larger.
const MAX_CACHED_BYTES: usize = 4 << 10;
/// How long a decision of the cap on label values holds. Asking again keeps the values from expiring.
const CAP_DECISION_LIFETIME: Duration = Duration::from_secs(10);
const MAX_TENANTS: usize = 1000;

#[derive(Debug)]
pub(super) struct RecentStreams {
    pub identity: SourceIdentity,
    /// Only objects in buckets have one.
    pub offset: Option<InputOffset>,
    /// Newest first.
    streams: VecDeque<CachedStream>,
    tenants: Vec<Option<TenantId>>,
}

#[derive(Debug)]
struct CachedStream {
    source: LogStream,
    label_changes: FieldMap,
    result: FinalStream,
    /// `None` if no other source writes to the stream.
    source_hash: Option<u64>,
    /// `None` if the cap had no say.
    expiry: Option<Instant>,
}

impl RecentStreams {
    pub fn new(identity: SourceIdentity) -> RecentStreams {
        RecentStreams { identity, offset: None, streams: VecDeque::new(), tenants: Vec::new() }
    }

    pub fn tenants(&self) -> &[Option<TenantId>] {
        &self.tenants
    }

    /// Gives the sink a line that has passed all stages.
    pub fn write(
        &mut self,
        pipeline: &StagePipeline,
        entry: &StageEntry,
        times: &mut DistinctTimes,
        sink: &mut dyn LineSink,
    ) {
        let offset = self.offset;
        let mut stored_time = |source_hash| assign_time(pipeline, entry, times, offset, source_hash);
        let is_wanted =
            |cached: &CachedStream| cached.label_changes == entry.label_changes && entry.has_source(&cached.source);
        if let Some(index) = self.streams.iter().position(is_wanted) {
            let cached = &self.streams[index];
            if cached.expiry.is_none_or(|expiry| Instant::now() < expiry) {
                return write_line(&cached.result, entry, stored_time(cached.source_hash), sink);
            }
            self.streams.remove(index);
        }

        let now = Instant::now();
        let result = build_stream(pipeline, entry, now);
        self.record_tenant(&result.stream.tenant);
        let source_hash = self.identity.hash_if_shared(&entry.source.labels, &result.stream.labels);
        write_line(&result, entry, stored_time(source_hash), sink);
        if entry.label_changes.bytes() + result.metadata.bytes() <= MAX_CACHED_BYTES {
            let expiry = result.depends_on_cap.then(|| now + CAP_DECISION_LIFETIME);
            let label_changes = entry.label_changes.clone();
            self.streams.truncate(MAX_CACHED_STREAMS - 1);
            self.streams.push_front(CachedStream {
                source: entry.source.clone(),
                label_changes,
                result,
                source_hash,
                expiry,
            });
        }
    }

    fn record_tenant(&mut self, tenant: &Option<TenantId>) {
        if !self.tenants.contains(tenant) {
            if self.tenants.len() >= MAX_TENANTS {
                self.tenants.remove(0);
            }
            self.tenants.push(tenant.clone());
        }
    }
}

fn assign_time(
    pipeline: &StagePipeline,
    entry: &StageEntry,
    times: &mut DistinctTimes,
    offset: Option<InputOffset>,
    source_hash: Option<u64>,
) -> i64 {
    if let Some(offset) = offset {
        // Another job that writes to the stream may have an object with the same key.
        return times.assign_with_offset(entry.time, offset.map_hash(|hash| hash ^ source_hash.unwrap_or(0)));
    }
    let time = times.assign(entry.time);
    source_hash.map_or(time, |hash| pipeline.offsets.assign(hash, entry.time, time, &entry.line))
}

fn write_line(result: &FinalStream, entry: &StageEntry, time: i64, sink: &mut dyn LineSink) {
    if entry.metadata.bytes() + result.metadata.bytes() == 0 {
        return sink.push_line(&result.stream, time, &entry.line, &[]);
    }
    let pairs = entry.metadata.pairs().chain(result.metadata.pairs());
    let mut metadata: Vec<_> = pairs.filter(|(_, value)| !value.is_empty()).collect();
    fit_metadata(&mut metadata);
    sink.push_line(&result.stream, time, &entry.line, &metadata);
}

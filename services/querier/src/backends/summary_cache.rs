//! The summaries that a querier keeps, within `querier.summaries`.

use control::catalog::DerivedEntry;
use insights::{COARSE_RESOLUTION_SECONDS, LogSummary};
use model::{ByteSize, Labels, TenantId};
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use stored_logs::rollup::ROLLUP_KIND;

const USUAL_ENTRY_BYTES: u64 = 512 << 10;
/// An estimate for a key and its place in the cache.
const KEY_BYTES: usize = 256;

pub type SummaryCache = Cache<SummaryKey, CachedSummary, SummaryWeighter>;

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SummaryKey {
    pub tenant: TenantId,
    pub object: Arc<str>,
    pub place: SummaryPlace,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum SummaryPlace {
    /// A row group of an object or head part, and the seconds by which its lines are counted.
    RowGroup {
        group: usize,
        resolution: i64,
        /// The rows that are left out.
        repeats: Vec<Range<u64>>,
    },
    RollupFrame {
        offset: u64,
    },
}

#[derive(Clone)]
pub enum CachedSummary {
    Decoded(Arc<LogSummary>),
    /// For small parts, which store no summary. Decoded, theirs take about 50 bytes a line, and those of a thousand small
    /// tenants would evict each other in every round of health.
    Encoded {
        columns: Arc<[Vec<u8>]>,
        streams: Arc<[Labels]>,
    },
}

impl CachedSummary {
    pub fn encode(summary: &LogSummary) -> CachedSummary {
        let mut columns = summary.encode();
        for column in &mut columns {
            column.shrink_to_fit();
        }
        CachedSummary::Encoded { columns: columns.into(), streams: summary.stream_labels().cloned().collect() }
    }

    pub fn decode(self) -> Option<Arc<LogSummary>> {
        match self {
            CachedSummary::Decoded(summary) => Some(summary),
            CachedSummary::Encoded { columns, streams } => LogSummary::decode(&columns, streams.to_vec()).map(Arc::new),
        }
    }

    fn memory_bytes(&self) -> usize {
        match self {
            CachedSummary::Decoded(summary) => summary.memory_bytes(),
            CachedSummary::Encoded { columns, streams } => {
                let labels = streams.iter().map(|labels| size_of_val(labels) + labels.packed().len());
                columns.iter().map(|column| size_of_val(column) + column.len()).chain(labels).sum()
            }
        }
    }
}

#[derive(Clone)]
pub struct SummaryWeighter;

impl Weighter<SummaryKey, CachedSummary> for SummaryWeighter {
    fn weight(&self, key: &SummaryKey, summary: &CachedSummary) -> u64 {
        let repeat_bytes =
            if let SummaryPlace::RowGroup { repeats, .. } = &key.place { size_of_val(&repeats[..]) } else { 0 };
        (KEY_BYTES + repeat_bytes + summary.memory_bytes()) as u64
    }
}

pub fn new_summary_cache(size: ByteSize) -> SummaryCache {
    // An entry must fit into a shard, and that of a row group with thousands of streams is large.
    let entries = (size.0 / USUAL_ENTRY_BYTES).max(1) as usize;
    let options = OptionsBuilder::new().shards(1).estimated_items_capacity(entries).weight_capacity(size.0).build();
    let options = options.expect("all options are set");
    Cache::with_options(options, SummaryWeighter, DefaultHashBuilder::default(), DefaultLifecycle::default())
}

/// Drops the summaries of row groups that new rollups replace. Rounds of health read each object before it has one, so
/// these would fill the cache. A rollup has no counts by the second, and includes repeats.
pub fn forget_rolled_up_groups<'e>(cache: &SummaryCache, new_objects: impl Iterator<Item = &'e DerivedEntry>) {
    let mut sources = HashSet::new();
    for rollup in new_objects.filter(|entry| entry.kind == ROLLUP_KIND) {
        sources.extend(rollup.sources.iter().map(|name| (&rollup.tenant, name.as_str())));
    }
    cache.retain(|key, _| {
        let is_replaced =
            matches!(&key.place, SummaryPlace::RowGroup { resolution: COARSE_RESOLUTION_SECONDS, repeats, .. } if repeats.is_empty());
        !is_replaced || !sources.contains(&(&key.tenant, &*key.object))
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;

    #[test]
    fn a_summary_may_take_most_of_the_cache() {
        let cache = new_summary_cache(ByteSize::mib(128));
        let key =
            SummaryKey { tenant: TenantId::ouro(), object: "a".into(), place: SummaryPlace::RollupFrame { offset: 0 } };
        cache.insert(
            key.clone(),
            CachedSummary::Encoded { columns: [vec![0; 100 << 20]].into(), streams: Arc::default() },
        );
        assert!(cache.contains_key(&key));
    }

    #[test]
    fn a_rollup_replaces_only_the_summaries_by_the_minute_of_its_own_sources() {
        for (kind, tenant, object, resolution, stays) in [
            (ROLLUP_KIND, "large", "first", COARSE_RESOLUTION_SECONDS, false),
            (ROLLUP_KIND, "large", "first", 1, true),
            (ROLLUP_KIND, "large", "second", COARSE_RESOLUTION_SECONDS, true),
            (ROLLUP_KIND, "small", "first", COARSE_RESOLUTION_SECONDS, true),
            (logs::LOG_INDEX_KIND, "large", "first", COARSE_RESOLUTION_SECONDS, true),
        ] {
            let cache = new_summary_cache(ByteSize::mib(1));
            let place = SummaryPlace::RowGroup { group: 0, resolution, repeats: Vec::new() };
            let key = SummaryKey { tenant: TenantId::new(tenant).expect("a tenant"), object: object.into(), place };
            cache.insert(key.clone(), CachedSummary::Encoded { columns: Arc::default(), streams: Arc::default() });
            let entry = DerivedEntry {
                name: "derived".into(),
                tenant: TenantId::new("large").expect("a tenant"),
                signal: Signal::Logs,
                kind: kind.into(),
                level: 0,
                bytes: 1,
                checksum: 0,
                min: 0,
                max: 0,
                sources: vec!["first".into()],
            };

            forget_rolled_up_groups(&cache, [&entry].into_iter());
            assert_eq!(cache.contains_key(&key), stays, "{kind} {tenant} {object} {resolution}");
        }
    }
}

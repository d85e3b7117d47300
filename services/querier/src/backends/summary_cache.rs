//! The summaries that a querier keeps, within `querier.summaries`.

use insights::LogSummary;
use model::{ByteSize, Labels, TenantId};
use quick_cache::{Weighter, sync::Cache};
use std::sync::Arc;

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
    fn weight(&self, _: &SummaryKey, summary: &CachedSummary) -> u64 {
        (KEY_BYTES + summary.memory_bytes()) as u64
    }
}

pub fn new_summary_cache(size: ByteSize) -> SummaryCache {
    Cache::with_weighter((size.0 / USUAL_ENTRY_BYTES).max(1) as usize, size.0, SummaryWeighter)
}

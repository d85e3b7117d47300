//! The summaries that a querier keeps, within `querier.summaries`.

use insights::LogSummary;
use model::{ByteSize, TenantId};
use quick_cache::{Weighter, sync::Cache};
use std::sync::Arc;

const USUAL_ENTRY_BYTES: u64 = 512 << 10;
/// An estimate for a key and its place in the cache.
const KEY_BYTES: usize = 256;

pub type SummaryCache = Cache<SummaryKey, Arc<LogSummary>, SummaryWeighter>;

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
pub struct SummaryWeighter;

impl Weighter<SummaryKey, Arc<LogSummary>> for SummaryWeighter {
    fn weight(&self, _: &SummaryKey, summary: &Arc<LogSummary>) -> u64 {
        (KEY_BYTES + summary.memory_bytes()) as u64
    }
}

pub fn new_summary_cache(size: ByteSize) -> SummaryCache {
    Cache::with_weighter((size.0 / USUAL_ENTRY_BYTES).max(1) as usize, size.0, SummaryWeighter)
}

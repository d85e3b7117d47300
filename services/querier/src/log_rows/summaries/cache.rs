//! The summaries that a querier keeps, within `querier.summaries`.

use insights::LogSummary;
use model::{ByteSize, TenantId};
use quick_cache::{Weighter, sync::Cache};
use std::sync::Arc;

const USUAL_ENTRY_BYTES: u64 = 512 << 10;
/// An estimate for a key and its place in the cache.
const KEY_BYTES: usize = 256;

pub type SummaryCache = Cache<(TenantId, SummarizedRows), CachedSummaries, SummaryWeighter>;

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum SummarizedRows {
    RowGroup { object: Arc<str>, group: usize, resolution: i64 },
}

#[derive(Clone)]
pub struct CachedSummaries {
    pub summaries: Vec<Arc<LogSummary>>,
}

#[derive(Clone)]
pub struct SummaryWeighter;

impl Weighter<(TenantId, SummarizedRows), CachedSummaries> for SummaryWeighter {
    fn weight(&self, _: &(TenantId, SummarizedRows), cached: &CachedSummaries) -> u64 {
        cached.summaries.iter().fold(KEY_BYTES, |bytes, summary| bytes + summary.memory_bytes()) as u64
    }
}

pub fn new_summary_cache(size: ByteSize) -> SummaryCache {
    Cache::with_weighter((size.0 / USUAL_ENTRY_BYTES).max(1) as usize, size.0, SummaryWeighter)
}

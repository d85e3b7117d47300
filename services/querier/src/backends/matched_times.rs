//! What delete requests and retentions were found to match in objects and row groups.

use model::{TenantId, TimeRange};
use quick_cache::sync::Cache;
use std::sync::Arc;

/// An entry takes about 100 bytes.
const CACHED_CHECKS: usize = 1 << 16;

pub type MatchedTimesCache = Cache<MatchedTimesKey, MatchedTimes>;

/// The times of the rows that a selector matches, whatever its range. A retention's range moves with the clock.
#[derive(Clone, Copy)]
pub struct MatchedTimes {
    pub times: TimeRange,
    /// The search ends at the first hidden row.
    pub is_complete: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct MatchedTimesKey {
    pub tenant: TenantId,
    pub object: Arc<str>,
    /// `None` stands for all.
    pub group: Option<usize>,
    /// A selector can name a person, so its text is not kept.
    pub selector_hash: u128,
}

pub fn new_matched_times_cache() -> MatchedTimesCache {
    Cache::new(CACHED_CHECKS)
}

//! What `ouro catalog reclaim` and a compactor exchange.

use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};

/// The gaps of the catalog.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ReclaimPlan {
    pub reclaimable: Vec<ReclaimableRows>,
    /// The number of gaps that have no object, or one with a damaged directory.
    pub other_gaps: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ReclaimableRows {
    pub tenant: TenantId,
    pub signal: Signal,
    pub objects: u64,
    /// The rows lie between these times, in Unix milliseconds.
    pub min_ms: i64,
    pub max_ms: i64,
}

/// The work of one request.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ReclaimStep {
    pub closed_gaps: u64,
    /// One message for each gap that stays open.
    pub failures: Vec<String>,
    /// The parameter `after` of the next request, if one is needed.
    pub continue_after: Option<String>,
}

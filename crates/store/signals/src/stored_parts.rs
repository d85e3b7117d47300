//! The types for merging and describing a tenant's parts of segments and blocks.

use block::PartSections;
use control::deletes::DeleteRequest;
pub use control::retention::SamplingRule;
use model::{TenantId, TimeRange};
use std::ops::Range;
use std::sync::Arc;
use tenancy::TenantLimits;

/// Takes a key, and the ascending times of some rows with that key. Rows with the same key and time are copies of each
/// other. The key is a hash, which identifies the series if the signal has series.
pub type RowKeyVisitor<'a> = &'a mut dyn FnMut(u64, &[i64]);

/// Which of a tenant's rows a merge keeps, and how it divides them.
pub struct MergeRequest<'a> {
    pub tenant: &'a TenantId,
    pub limits: &'a TenantLimits,
    /// Rows outside of it have expired.
    pub range: TimeRange,
    /// The rows that these select are left out. An empty selector selects all rows in the request's range.
    pub deletes: &'a [Arc<DeleteRequest>],
    /// For each input, the positions of the lines that are stored elsewhere too. Empty unless all inputs are settled.
    pub repeats: &'a [Arc<[Range<u64>]>],
    /// The size of one part before encoding.
    pub part_bytes: u64,
    /// The number of rows in the inputs, if `range` and `deletes` remove none of them.
    pub expected_rows: Option<u64>,
    /// Set if the signal's [`SamplingRule`] is to be applied. It has the tenant's parts of all other objects within the
    /// rule's `reach`.
    pub sampling_neighbours: Option<&'a [Arc<dyn PartSections>]>,
}

/// What `ouro inspect` shows of a part.
pub struct PartContents {
    /// The number of streams or series.
    pub series: u64,
    /// Bytes by kind of content. A kind may be listed several times.
    pub sizes: Vec<(String, u64)>,
}

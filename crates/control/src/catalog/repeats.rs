//! Which lines of an object repeat earlier ones.
//!
//! A tenant's objects are ordered by arrival and then by name. A line is a *repeat* if an earlier object or row group
//! has it too. A part is *settled* while the catalog knows its repeats.

use crate::catalog::entry::is_zero;
use crate::catalog::usage::DuplicateUsage;
use model::TenantId;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// A query compares fewer lines within milliseconds. Settling them would cost requests for each tenant of each flush.
pub const MIN_SETTLED_ROWS: u64 = 10_000;
/// Bounds what one part adds to the catalog, to about 20 kB. A CDN's repeated file has a range for each second.
const MAX_STORED_RANGES: usize = 2048;
const PART_JSON_BYTES: usize = 90;
const RANGE_JSON_BYTES: usize = 10;

/// The repeats of a tenant's part.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartRepeats {
    /// The catalog version that recorded them.
    pub(super) version: u64,
    rows: u64,
    /// Their size before encoding. Zero in records of older versions.
    #[serde(skip_serializing_if = "is_zero")]
    raw_bytes: u64,
    /// For each range of positions, its distance from the one before, and its length. Empty if they are too many.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ranges: Vec<[u64; 2]>,
}

/// The result of comparing some parts of a tenant with all earlier ones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FoundRepeats {
    pub tenant: TenantId,
    /// See [`crate::catalog::Catalog::comparison_id`].
    pub comparison: u64,
    pub parts: Vec<(String, PartRepeats)>,
}

impl PartRepeats {
    /// The ranges must ascend. The format of logs defines their positions.
    pub fn new(positions: &[Range<u64>]) -> PartRepeats {
        let rows = positions.iter().map(|range| range.end - range.start).sum();
        let mut ranges = Vec::new();
        if positions.len() <= MAX_STORED_RANGES {
            let mut end = 0;
            for range in positions {
                ranges.push([range.start - end, range.end - range.start]);
                end = range.end;
            }
        }
        PartRepeats { version: 0, rows, raw_bytes: 0, ranges }
    }

    pub fn with_raw_bytes(self, raw_bytes: u64) -> PartRepeats {
        PartRepeats { raw_bytes, ..self }
    }

    pub fn usage(&self) -> DuplicateUsage {
        DuplicateUsage { rows: self.rows, raw_bytes: self.raw_bytes }
    }

    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns `None` if they were too scattered to be stored. A reader must then compare the part again.
    pub fn positions(&self) -> Option<Arc<[Range<u64>]>> {
        if self.ranges.is_empty() {
            return (self.rows == 0).then(Arc::default);
        }
        let mut positions = Vec::with_capacity(self.ranges.len());
        let mut end = 0u64;
        for [distance, length] in &self.ranges {
            let start = end.checked_add(*distance)?;
            end = start.checked_add(*length)?;
            positions.push(start..end);
        }
        Some(positions.into())
    }

    pub(super) fn json_bytes(&self) -> usize {
        PART_JSON_BYTES + self.ranges.len() * RANGE_JSON_BYTES
    }
}

//! How objects are divided into subranges.

use std::ops::Range;
use std::sync::Arc;

/// The size of a subrange. Objects are cut at multiples of it.
pub const SUBRANGE_BYTES: u64 = 128 << 10;

/// A subrange of an object, which is the unit of caching.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SubrangeKey {
    pub object: Arc<str>,
    pub start: u64,
    pub end: u64,
}

impl SubrangeKey {
    pub fn range(&self) -> Range<u64> {
        self.start..self.end
    }

    /// Returns the subranges that cover a range.
    pub fn covering(object: &Arc<str>, range: Range<u64>) -> Vec<SubrangeKey> {
        let starts =
            std::iter::successors(Some(range.start), |start| Some((start / SUBRANGE_BYTES + 1) * SUBRANGE_BYTES));
        let key = |start: u64| SubrangeKey {
            object: object.clone(),
            start,
            end: ((start / SUBRANGE_BYTES + 1) * SUBRANGE_BYTES).min(range.end),
        };
        starts.take_while(|start| *start < range.end).map(key).collect()
    }
}

//! The objects that a search has not begun to read. They are divided by what the catalog says, so that only the querier
//! that searches an object opens it.

use crate::log_rows::group_share::GroupShare;
use crate::log_rows::ordered_pages::PendingObject;
use crate::object_cache::object_alias::stored_name;
use crate::rows::tenant_rows::TenantRows;
use control::catalog::{Catalog, ObjectName};
use model::TimeRange;
use std::collections::VecDeque;

const TYPICAL_GROUP_ROWS: u64 = 1 << 16;
/// Opening this many objects is worth a task for another querier, however few rows they have.
const OBJECTS_PER_PEER: u64 = 64;

/// In the order of the query. The width of an object's share is its estimated number of rows.
pub struct SearchQueue {
    objects: VecDeque<PendingObject>,
    wants_newest: bool,
    row_count: u64,
}

/// What one querier searches at a time.
#[derive(Clone)]
pub struct SearchBatch {
    pub objects: Vec<PendingObject>,
    pub row_count: u64,
    pub times: TimeRange,
}

impl SearchQueue {
    pub fn new(
        mut objects: VecDeque<PendingObject>,
        wants_newest: bool,
        rows: &TenantRows,
        catalog: &Catalog,
    ) -> SearchQueue {
        objects.iter_mut().for_each(|object| estimate_share(object, rows, catalog));
        let row_count = objects.iter().map(|object| object.share.width()).sum();
        SearchQueue { objects, wants_newest, row_count }
    }

    pub fn row_count(&self) -> u64 {
        self.row_count
    }

    /// Whether only this querier can read the next object.
    pub fn is_next_local(&self) -> bool {
        self.objects.front().is_some_and(|object| !is_stored(object))
    }

    pub fn retain_within(&mut self, range: TimeRange) {
        self.objects.retain(|object| object.times.overlaps(range));
        self.row_count = self.objects.iter().map(|object| object.share.width()).sum();
    }

    /// Removes about `max_rows` rows. Returns `None` if there are none.
    pub fn take_batch(&mut self, max_rows: u64, is_for_peer: bool) -> Option<SearchBatch> {
        let mut batch = SearchBatch { objects: Vec::new(), row_count: 0, times: TimeRange::EMPTY };
        while batch.row_count < max_rows
            && let Some(at) = self.objects.iter().position(|object| !is_for_peer || is_stored(object))
        {
            let object = &mut self.objects[at];
            let width = if is_stored(object) { max_rows - batch.row_count } else { u64::MAX };
            let share = object.share.split_off(width, self.wants_newest);
            batch.objects.push(PendingObject { share, ..object.clone() });
            batch.row_count += share.width();
            batch.times = batch.times.union(object.times);

            if object.share.width() == 0 {
                self.objects.remove(at);
            }
        }
        self.row_count -= batch.row_count;
        (batch.row_count > 0).then_some(batch)
    }
}

/// Selects all of an object, with its estimated number of rows as the width of the share.
pub fn estimate_share(object: &mut PendingObject, rows: &TenantRows, catalog: &Catalog) {
    let name = stored_name(&object.name);
    let in_segment = || Some(catalog.segment(name)?.tenant(&rows.tenant)?.rows);
    // The catalog does not list the parts of heads, which have one row group.
    let stored = catalog.block(name).map(|block| block.rows).or_else(in_segment).unwrap_or(TYPICAL_GROUP_ROWS);
    let in_groups = object.groups.as_ref().map_or(stored, |groups| groups.len() as u64 * TYPICAL_GROUP_ROWS);

    let total = stored.min(in_groups).max(rows.backends.splits.rows_per_peer.div_ceil(OBJECTS_PER_PEER));
    object.share = GroupShare { start: 0, end: total, total };
}

/// False for parts of heads, and for what is left of damaged objects.
pub fn is_stored(object: &PendingObject) -> bool {
    ObjectName::parse(&object.name).is_some()
}

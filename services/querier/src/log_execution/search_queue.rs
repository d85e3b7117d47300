//! The objects that a search has not begun to read. They are divided by what the catalog says, so that only the querier
//! that searches an object opens it.

use crate::log_plan::search_order::ScopedObject;
use crate::log_rows::group_share::GroupShare;
use crate::log_rows::pending_object::is_stored;
use model::TimeRange;
use std::collections::VecDeque;

/// In the order of the query. The width of an object's share is its estimated number of rows.
pub struct SearchQueue {
    objects: VecDeque<ScopedObject>,
    wants_newest: bool,
    row_count: u64,
}

/// What one querier searches at a time.
#[derive(Clone)]
pub struct SearchBatch {
    pub objects: Vec<ScopedObject>,
    pub row_count: u64,
    pub times: TimeRange,
}

impl SearchQueue {
    pub fn new(mut objects: VecDeque<ScopedObject>, wants_newest: bool) -> SearchQueue {
        for ScopedObject { scope, object } in &mut objects {
            let total = scope.estimate_rows(object);
            object.share = GroupShare { start: 0, end: total, total };
        }
        SearchQueue { row_count: count_rows(&objects), objects, wants_newest }
    }

    pub fn row_count(&self) -> u64 {
        self.row_count
    }

    /// Whether only this querier can read the next object.
    pub fn is_next_local(&self) -> bool {
        self.objects.front().is_some_and(|next| !is_stored(&next.object.name))
    }

    pub fn retain_within(&mut self, range: TimeRange) {
        self.objects.retain(|object| object.may_have_lines(range));
        self.row_count = count_rows(&self.objects);
    }

    /// Removes about `max_rows` rows. Returns `None` if there are none.
    pub fn take_own_batch(&mut self, max_rows: u64) -> Option<SearchBatch> {
        self.take_batch(max_rows, |_| true)
    }

    /// Like [`Self::take_own_batch`], for a request to another querier. That has stored objects of one tenant.
    pub fn take_peer_batch(&mut self, max_rows: u64) -> Option<SearchBatch> {
        let scope = self.objects.iter().find(|next| is_stored(&next.object.name))?.scope.clone();
        self.take_batch(max_rows, |next| next.scope.has_same_tenant(&scope) && is_stored(&next.object.name))
    }

    fn take_batch(&mut self, max_rows: u64, accepts: impl Fn(&ScopedObject) -> bool) -> Option<SearchBatch> {
        let mut batch = SearchBatch { objects: Vec::new(), row_count: 0, times: TimeRange::EMPTY };
        let mut position = 0;
        while batch.row_count < max_rows
            && let Some(next) = self.objects.get_mut(position)
        {
            if !accepts(next) {
                position += 1;
                continue;
            }

            let width = if is_stored(&next.object.name) { max_rows - batch.row_count } else { u64::MAX };
            let mut taken = next.clone();
            taken.object.share = next.object.share.split_off(width, self.wants_newest);
            batch.row_count += taken.object.share.width();
            batch.times = batch.times.union(taken.object.times);
            batch.objects.push(taken);

            if next.object.share.width() == 0 {
                self.objects.remove(position);
            }
        }
        self.row_count -= batch.row_count;
        Some(batch).filter(|batch| batch.row_count > 0)
    }
}

fn count_rows(objects: &VecDeque<ScopedObject>) -> u64 {
    objects.iter().map(|next| next.object.share.width()).sum()
}

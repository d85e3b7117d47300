//! Finds out whether a delete request or a shorter retention hides any row of an object or of a row group.
//!
//! Its streams only show that it may. Stored rows never change, so one look at them is enough, and is cached.

use crate::backends::matched_times::{MatchedTimes, MatchedTimesKey};
use crate::error::QueryError;
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::rows::tenant_rows::TenantRows;
use control::deletes::DeleteRequest;
use delete_filter::{HiddenRowFinder, HiddenRows};
use eval::source::RowBatch;
use logs::{LineSelection, RowGroupRange};
use model::{TimeGrid, TimeRange};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use stored_logs::row_batches::produce_rows;
use xxhash_rust::xxh3::xxh3_128;

/// What one query reads for this. Further rows count as hidden, until later queries have looked at them.
const MAX_CHECKED_ROWS: u64 = 20_000_000;
/// Each object costs requests to the store, so one query opens no more than this.
const MAX_CHECKED_OBJECTS: u32 = 256;

/// The checks of one query. They block.
pub struct HiddenRowCheck<'q> {
    rows: &'q TenantRows,
    pub hidden: &'q HiddenRows,
    checked_rows: u64,
    checked_objects: u32,
}

impl<'q> HiddenRowCheck<'q> {
    pub fn new(rows: &'q TenantRows, hidden: &'q HiddenRows) -> HiddenRowCheck<'q> {
        HiddenRowCheck { rows, hidden, checked_rows: 0, checked_objects: 0 }
    }

    /// Returns false only if no row within `times` is hidden. `group` is `None` for the whole object.
    pub fn may_hide(&mut self, object: &str, group: Option<usize>, times: TimeRange) -> bool {
        for request in self.hidden.requests().iter().filter(|request| request.range().overlaps(times)) {
            let selector_hash = xxh3_128(request.query.as_bytes());
            let key = MatchedTimesKey { tenant: self.rows.tenant.clone(), object: object.into(), group, selector_hash };
            let cache = &self.rows.backends.matched_times;
            let mut matched =
                cache.get(&key).filter(|matched| matched.is_complete || hides_any(request, matched.times));
            // Whoever reads the rows instead meets the same error, and reports it.
            if matched.is_none()
                && let Ok(Some(found)) = self.find_matched_times(&key, request)
            {
                cache.insert(key, found);
                matched = Some(found);
            }
            if matched.is_none_or(|matched| hides_any(request, matched.times)) {
                return true;
            }
        }
        false
    }

    /// Returns `None` if this query has read enough.
    fn find_matched_times(
        &mut self,
        key: &MatchedTimesKey,
        request: &DeleteRequest,
    ) -> Result<Option<MatchedTimes>, QueryError> {
        if self.checked_objects == MAX_CHECKED_OBJECTS {
            self.rows.backends.missed_shortcuts.unchecked_summaries.fetch_add(1, Relaxed);
            return Ok(None);
        }
        self.checked_objects += 1;

        let at_any_time = DeleteRequest { start: i64::MIN, end: i64::MAX, ..request.clone() };
        let Ok(selected) = HiddenRows::from_requests([&at_any_time]) else { return Ok(None) };
        let matchers = selected.overlapping_selections(&[]).flat_map(|(matchers, _)| matchers).cloned().collect();
        let selection = LineSelection { matchers, ..LineSelection::all() };

        let mut found = select_row_groups(self.rows.opener(), &[key.object.to_string()], &selection)?.pop();
        if let Some(group) = key.group {
            found = found.and_then(|range| range.intersect_groups(group..group + 1));
        }
        let Some(range) = found else { return Ok(Some(MatchedTimes { times: TimeRange::EMPTY, is_complete: true })) };
        if self.checked_rows + range.row_count() > MAX_CHECKED_ROWS {
            self.checked_objects = MAX_CHECKED_OBJECTS;
            self.rows.backends.missed_shortcuts.unchecked_summaries.fetch_add(1, Relaxed);
            return Ok(None);
        }
        self.checked_rows += range.row_count();

        let range = RowGroupRange { reader: range.reader.without_repeats(Arc::default()), ..range };
        let mut finder = HiddenRowFinder::new(Arc::new(selected));
        let mut matched = TimeRange::EMPTY;
        let mut is_unknown = false;
        let flow = produce_rows(range.pages(&selection).with_time_grid(TimeGrid::ALL), &mut |batch| {
            let times = find_times(&mut finder, batch).filter(|_| self.rows.budget.check().is_ok());
            is_unknown = times.is_none();
            matched = matched.union(times.unwrap_or(TimeRange::ALL));
            if hides_any(request, matched) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        Ok(match flow {
            Ok(flow) if !is_unknown => Some(MatchedTimes { times: matched, is_complete: flow.is_continue() }),
            _ => None,
        })
    }
}

fn hides_any(request: &DeleteRequest, matched: TimeRange) -> bool {
    !matched.intersect(request.range()).is_empty()
}

/// Returns `None` if the rows cannot be read.
fn find_times(finder: &mut HiddenRowFinder, batch: RowBatch<'_>) -> Option<TimeRange> {
    let RowBatch::Stored(rows) = batch else { return None };
    let mut times = TimeRange::EMPTY;
    for row in finder.find_rows(rows).ok()? {
        times.include(rows.times()[row as usize]);
    }
    Some(times)
}

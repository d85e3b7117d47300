//! Records the end of the query with which a tail starts: the log positions, and the rows that it read. Merges can
//! later put these rows into objects together with new ones.

use crate::log_rows::seen_rows::SeenRows;
use crate::rows::retention_filter::RetentionFilter;
use eval::source::PageIter;
use model::{LogPage, ShardId, TimeRange, lock};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

#[derive(Default)]
pub struct TailStart(Mutex<TailStartState>);

#[derive(Default)]
struct TailStartState {
    log_positions: BTreeMap<ShardId, u64>,
    seen_rows: SeenRows,
    limit: Option<usize>,
}

impl TailStart {
    /// Sets the log positions up to which the query has the rows.
    pub fn set_positions(&self, positions: BTreeMap<ShardId, u64>) {
        lock(&self.0).log_positions = positions;
    }

    /// Records all rows of `pages`. The query needs only the newest `limit` rows of each head and object.
    pub fn record_pages<'a>(self: &Arc<TailStart>, pages: PageIter<'a>, limit: Option<usize>) -> PageIter<'a> {
        let start = self.clone();
        lock(&start.0).limit = limit;
        Box::new(pages.inspect(move |page| {
            if let Ok(page) = page {
                start.record_page(page);
            }
        }))
    }

    fn record_page(&self, page: &LogPage) {
        let mut state = lock(&self.0);
        state.seen_rows.record(page);
        state.seen_rows.commit();
    }

    /// Returns what a query for the newest rows since `start` recorded.
    pub fn finish(&self, start: i64, retention: &RetentionFilter) -> (BTreeMap<ShardId, u64>, SeenRows) {
        let TailStartState { log_positions, seen_rows: mut seen, limit } = std::mem::take(&mut *lock(&self.0));
        if let Some(limit) = limit {
            seen.keep_newest(limit);
        }
        seen.forget_before(retention.clip(TimeRange::new(start, i64::MAX)).min);
        (log_positions, seen)
    }
}

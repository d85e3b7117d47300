//! Leaves resent lines out of the summaries of segments. Merges have removed those of blocks.
//!
//! Heads, and large parts that are about to be settled, keep theirs: each round of health would compare them again. So
//! does the history, which only shows what is usual.

use crate::error::QueryError;
use crate::log_rows::query_comparison::drop_repeats;
use crate::log_rows::summary_history::SummarizedGroup;
use crate::log_rows::summary_request::SummaryRequest;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::repeats::MIN_SETTLED_ROWS;
use logs::RepeatedRows;
use model::TimeRange;
use std::collections::HashMap;
use std::sync::Arc;

pub struct SegmentRepeats {
    catalog: Arc<Catalog>,
    /// The time in which lines are counted.
    times: TimeRange,
    /// The segments of that time, with their repeats if the catalog knows them.
    segments: HashMap<String, Option<RepeatedRows>>,
}

impl SegmentRepeats {
    /// The snapshot must still have all its objects.
    pub fn find(rows: &TenantRows, snapshot: &RowSnapshot, request: &SummaryRequest) -> SegmentRepeats {
        let times = request.minutes_since(request.interval.start);
        let mut counted = Vec::from_iter(snapshot.objects.iter().map(String::as_str));
        counted.retain(|name| snapshot.object_times(name, &rows.tenant).overlaps(times));
        let mut settled = snapshot.catalog.usable_repeats(&rows.tenant, times, &counted.iter().copied().collect());

        counted.retain(|name| snapshot.catalog.segment(name).is_some());
        let segments = counted.into_iter().map(|name| (name.to_owned(), settled.remove(name))).collect();
        SegmentRepeats { catalog: snapshot.catalog.clone(), times, segments }
    }

    pub fn are_known_in(&self, object: &str) -> bool {
        matches!(self.segments.get(object), Some(Some(positions)) if !positions.is_empty())
    }

    /// Blocks.
    pub fn leave_out(&self, rows: &TenantRows, groups: &mut [SummarizedGroup]) -> Result<(), QueryError> {
        let mut compared = Vec::new();
        let mut blocks = Vec::new();
        for SummarizedGroup { rows: group, .. } in groups {
            match self.segments.get(&*group.name) {
                Some(Some(positions)) => {
                    group.reader = group.reader.without_repeats(positions.clone());
                    compared.push(group);
                }
                Some(None) if group.reader.rows() < MIN_SETTLED_ROWS => compared.push(group),
                None if self.catalog.block(&group.name).is_some() => blocks.push(group.clone()),
                _ => {}
            }
        }

        let mut ranges = Vec::from_iter(compared.iter().map(|group| (**group).clone()));
        drop_repeats(rows, &blocks, &mut ranges, self.times)?;
        for (group, range) in compared.into_iter().zip(ranges) {
            *group = range;
        }
        Ok(())
    }
}

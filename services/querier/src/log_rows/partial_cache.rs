//! Decides which row groups a LogQL metric query reads, and for which it reuses cached partial results.
//!
//! A partial result covers 1, 2, 4 or 8 row groups of an object, starting at a multiple of that number. It has their
//! rows within whole intervals of the query's time grid. A later query can use it if it needs no other intervals of
//! these row groups, which holds while the start of a dashboard moves across them.

use crate::log_rows::row_group_ranges::RowGroupRange;
use crate::result_cache::{CachedPartial, PartialKey, PartialQueryKey, ResultCache};
use eval::source::PartialSpec;
use model::{TenantId, TimeGrid, TimeRange};
use std::ops::Range;
use std::sync::Arc;
use tenancy::DiscoverySettings;

/// With more row groups in a partial result, a refresh merges fewer of them, but threads share the work less evenly.
const MAX_GROUPS_PER_PARTIAL: usize = 8;

/// Merging this many bytes of a partial result takes about as long as reading a row.
const PARTIAL_BYTES_PER_ROW: u64 = 16;

/// The selected rows of some row groups within a time range.
pub struct RowGroupScan {
    pub row_groups: RowGroupRange,
    pub range: TimeRange,
    pub time_grid: TimeGrid,
}

/// What a thread passes to the engine next.
pub enum ScanStep {
    Read(RowGroupScan),
    /// Reads rows, and caches the partial result that the engine computes from them.
    Record(RowGroupScan, PartialSlot),
    /// See [`PartialEvent::Reuse`].
    Reuse {
        partial: Arc<CachedPartial>,
        within: TimeRange,
    },
}

impl ScanStep {
    /// Estimates the work in rows.
    pub fn cost(&self) -> u64 {
        match self {
            ScanStep::Read(scan) | ScanStep::Record(scan, _) => scan.row_groups.row_count(),
            ScanStep::Reuse { partial, .. } => partial.encoded.len() as u64 / PARTIAL_BYTES_PER_ROW,
        }
    }
}

/// The partial results of one range aggregation and tenant.
#[derive(Clone)]
pub struct PartialCache {
    results: Arc<ResultCache>,
    query: Arc<PartialQueryKey>,
    spec: PartialSpec,
}

/// The place for a partial result that is not cached yet.
pub struct PartialSlot {
    results: Arc<ResultCache>,
    key: PartialKey,
    covered: TimeRange,
}

impl PartialSlot {
    pub fn fill(&self, encoded: Vec<u8>) {
        self.results.insert_partial(self.key.clone(), CachedPartial { covered: self.covered, encoded: encoded.into() });
    }
}

/// Row groups that have one partial result.
struct GroupSpan {
    /// May include row groups without rows for this query.
    groups: Range<usize>,
    /// The times of the selected streams in them.
    times: TimeRange,
    cached: Option<Arc<CachedPartial>>,
}

impl PartialCache {
    /// `discover` is set if lines get detected levels.
    pub fn new(
        results: Arc<ResultCache>,
        tenant: &TenantId,
        spec: &PartialSpec,
        discover: Option<&DiscoverySettings>,
    ) -> PartialCache {
        let level_fields = discover.filter(|discover| discover.levels).map(|discover| discover.level_fields.clone());
        let query = PartialQueryKey { tenant: tenant.clone(), aggregation: spec.key.clone(), level_fields };
        PartialCache { results, query: Arc::new(query), spec: spec.clone() }
    }

    /// Returns the steps that pass all rows of `group_ranges` within a range, in the order of row groups. `ways` threads will
    /// share them.
    pub fn plan(&self, group_ranges: &[RowGroupRange], range: TimeRange, ways: usize) -> Vec<ScanStep> {
        let groups: usize = group_ranges.iter().map(|group_range| group_range.groups().len()).sum();
        let max_groups = groups / (2 * ways);
        let mut steps = Vec::new();
        for group_range in group_ranges {
            let first = group_range.groups().start / MAX_GROUPS_PER_PARTIAL * MAX_GROUPS_PER_PARTIAL;
            for start in (first..group_range.groups().end).step_by(MAX_GROUPS_PER_PARTIAL) {
                let groups = start..start + MAX_GROUPS_PER_PARTIAL;
                let times: Vec<TimeRange> =
                    groups.map(|group| group_range.reader.stream_times(&group_range.selected_streams, group)).collect();
                for span in self.find_spans(group_range, start, &times, range, max_groups) {
                    self.add_steps(group_range, span, range, &mut steps);
                }
            }
        }
        steps
    }

    /// Divides the row groups from `start` on, which have these `times`, into cached spans, and others of at most
    /// `max_groups`.
    fn find_spans(
        &self,
        group_range: &RowGroupRange,
        start: usize,
        times: &[TimeRange],
        range: TimeRange,
        max_groups: usize,
    ) -> Vec<GroupSpan> {
        let groups = start..start + times.len();
        let needed = || groups.clone().zip(times).filter(|(_, times)| !times.intersect(range).is_empty());
        if !needed().any(|(group, _)| group_range.groups().contains(&group)) {
            return Vec::new();
        }
        // Other row groups may be read by another querier, or as lines because they have duplicates.
        let is_own = needed().all(|(group, _)| group_range.groups().contains(&group));
        let all_times = times.iter().fold(TimeRange::EMPTY, |all, times| all.union(*times));
        let wanted = self.whole_intervals(all_times, range);
        let key = self.key(group_range, groups.clone());
        let cached = is_own.then(|| self.results.get_partial(&key, wanted)).flatten();
        let whole = GroupSpan { groups, times: all_times, cached };
        if whole.cached.is_some() || times.len() == 1 {
            return vec![whole];
        }
        let (left, right) = times.split_at(times.len() / 2);
        let mut parts = self.find_spans(group_range, start, left, range, max_groups);
        parts.extend(self.find_spans(group_range, start + left.len(), right, range, max_groups));
        let is_new = parts.iter().all(|part| part.cached.is_none());
        if is_own && is_new && times.len() <= max_groups { vec![whole] } else { parts }
    }

    fn add_steps(&self, group_range: &RowGroupRange, span: GroupSpan, range: TimeRange, steps: &mut Vec<ScanStep>) {
        let Some(row_groups) = group_range.intersect_groups(span.groups.clone()) else { return };
        let scan = |range, time_grid| RowGroupScan { row_groups: row_groups.clone(), range, time_grid };
        let covered = self.whole_intervals(span.times, range);
        if covered.intersect(span.times).is_empty() {
            return steps.push(ScanStep::Read(scan(range, TimeGrid::ALL)));
        }
        self.results.count_row_groups(row_groups.groups().len(), span.cached.is_some());
        steps.push(match span.cached {
            Some(partial) => ScanStep::Reuse { partial, within: covered },
            None => {
                let slot =
                    PartialSlot { results: self.results.clone(), key: self.key(group_range, span.groups), covered };
                ScanStep::Record(scan(covered, self.spec.time_grid), slot)
            }
        });
        if range.min < covered.min {
            steps.push(ScanStep::Read(scan(TimeRange::new(range.min, covered.min - 1), TimeGrid::ALL)));
        }
        if covered.max < range.max {
            steps.push(ScanStep::Read(scan(TimeRange::new(covered.max + 1, range.max), TimeGrid::ALL)));
        }
    }

    /// Returns the intervals in which all rows with these `times` are within `range`. An end is open if no rows lie
    /// beyond the range there.
    fn whole_intervals(&self, times: TimeRange, range: TimeRange) -> TimeRange {
        let grid = self.spec.intervals;
        let min = if range.min <= times.min { i64::MIN } else { grid.next_tick(range.min - 1).saturating_add(1) };
        let max = if times.max <= range.max { i64::MAX } else { grid.next_tick(range.max + 1) - grid.step };
        TimeRange::new(min, max)
    }

    fn key(&self, group_range: &RowGroupRange, groups: Range<usize>) -> PartialKey {
        PartialKey { query: self.query.clone(), object: group_range.name.clone(), groups }
    }
}

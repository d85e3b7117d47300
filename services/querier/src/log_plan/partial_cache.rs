//! Replaces row groups by their cached partial results, and marks those whose results are to be cached.
//!
//! A partial result covers 1, 2, 4 or 8 row groups of an object, starting at a multiple of that number. It has their
//! rows within whole intervals of the query's time grid. A later query can use it if it needs no other intervals of
//! these row groups, which holds while the start of a dashboard moves across them.

use crate::log_plan::scan_plan::{RowGroupScan, ScanPlan, ScanUnit, UnitScope, UnitSource};
use crate::result_cache::{CachedPartial, PartialKey, PartialQueryKey, ResultCache};
use eval::source::PartialSpec;
use model::{TimeGrid, TimeRange};
use std::ops::Range;
use std::sync::Arc;

/// With more row groups in a partial result, a refresh merges fewer of them, but threads share the work less evenly.
const MAX_GROUPS_PER_PARTIAL: usize = 8;

/// `ways` threads will share the units.
pub fn use_cached_results(plan: ScanPlan, ways: usize) -> ScanPlan {
    let count_groups = |unit: &ScanUnit| CacheableScan::new(unit).map_or(0, |own| own.scan.groups.groups().len());
    let max_groups = plan.units.iter().map(count_groups).sum::<usize>() / (2 * ways);
    plan.rewrite(|unit| match CacheableScan::new(&unit) {
        Some(scan) => scan.plan_units(max_groups),
        None => vec![unit],
    })
}

/// Row groups of which all selected rows count.
struct CacheableScan<'u> {
    scope: &'u UnitScope,
    scan: &'u RowGroupScan,
    spec: &'u PartialSpec,
    results: &'u ResultCache,
}

/// Row groups that have one partial result.
struct GroupSpan {
    /// May include row groups without rows for this query.
    key: PartialKey,
    /// The times of the selected streams in them.
    times: TimeRange,
    cached: Option<Arc<CachedPartial>>,
}

impl<'u> CacheableScan<'u> {
    fn new(ScanUnit { scope, source }: &'u ScanUnit) -> Option<CacheableScan<'u>> {
        let UnitSource::RowGroups(scan) = source else { return None };
        if scope.hidden.is_some() || scan.groups.has_repeats() {
            return None;
        }
        let results = scope.tenant.rows.backends.results.as_deref()?;
        Some(CacheableScan { scope, scan, spec: scope.tenant.partials.as_ref()?, results })
    }

    /// Returns units with the same rows, in the order of row groups. No new partial result has more than `max_groups`.
    fn plan_units(&self, max_groups: usize) -> Vec<ScanUnit> {
        let tenant = &self.scope.tenant;
        let query = Arc::new(PartialQueryKey {
            tenant: tenant.rows.tenant.clone(),
            aggregation: self.spec.key.clone(),
            added_labels: tenant.labeler.added().clone(),
        });
        let range = &self.scan.groups;

        let mut units = Vec::new();
        let first = range.groups().start / MAX_GROUPS_PER_PARTIAL * MAX_GROUPS_PER_PARTIAL;
        for start in (first..range.groups().end).step_by(MAX_GROUPS_PER_PARTIAL) {
            let key = PartialKey {
                query: query.clone(),
                object: range.name.clone(),
                groups: start..start + MAX_GROUPS_PER_PARTIAL,
            };
            let times_of = |group| range.reader.stream_times(&range.selected_streams, group);
            let times: Vec<TimeRange> = key.groups.clone().map(times_of).collect();
            for span in self.find_spans(key, &times, max_groups) {
                self.add_units(span, &mut units);
            }
        }
        units
    }

    /// Divides the row groups of `key`, which have these `times`, into cached spans, and others of at most `max_groups`.
    fn find_spans(&self, key: PartialKey, times: &[TimeRange], max_groups: usize) -> Vec<GroupSpan> {
        let own = self.scan.groups.groups();
        let needed = || key.groups.clone().zip(times).filter(|(_, at)| !at.intersect(self.scope.range).is_empty());
        if !needed().any(|(group, _)| own.contains(&group)) {
            return Vec::new();
        }
        // Other row groups may be read by another querier, or have rows that do not count.
        let is_own = needed().all(|(group, _)| own.contains(&group));
        let all_times = times.iter().fold(TimeRange::EMPTY, |all, times| all.union(*times));
        let cached = if is_own { self.results.get_partial(&key, self.whole_intervals(all_times)) } else { None };
        let whole = GroupSpan { key, times: all_times, cached };
        if whole.cached.is_some() || times.len() == 1 {
            return vec![whole];
        }

        let (left, right) = times.split_at(times.len() / 2);
        let Range { start, end } = whole.key.groups;
        let key_of = |groups| PartialKey { groups, ..whole.key.clone() };
        let mut parts = self.find_spans(key_of(start..start + left.len()), left, max_groups);
        parts.extend(self.find_spans(key_of(start + left.len()..end), right, max_groups));
        let is_new = parts.iter().all(|part| part.cached.is_none());
        if is_own && is_new && times.len() <= max_groups { vec![whole] } else { parts }
    }

    fn add_units(&self, span: GroupSpan, units: &mut Vec<ScanUnit>) {
        let Some(groups) = self.scan.groups.intersect_groups(span.key.groups.clone()) else { return };
        let group_count = groups.groups().len();
        let exact = RowGroupScan { groups, time_grid: TimeGrid::ALL, ..self.scan.clone() };
        let read = |range, scan| self.scope.with_range(range).unit(UnitSource::RowGroups(scan));

        let range = self.scope.range;
        let covered = self.whole_intervals(span.times);
        if covered.intersect(span.times).is_empty() {
            return units.push(read(range, exact));
        }

        self.results.count_row_groups(group_count, span.cached.is_some());
        units.push(match span.cached {
            Some(cached) => {
                let partial = cached.encoded.clone();
                self.scope.with_range(covered).unit(UnitSource::CachedResult { partial, group_count })
            }
            None => read(
                covered,
                RowGroupScan { time_grid: self.spec.time_grid, cache_key: Some(span.key), ..exact.clone() },
            ),
        });
        if range.min < covered.min {
            units.push(read(TimeRange::new(range.min, covered.min - 1), exact.clone()));
        }
        if covered.max < range.max {
            units.push(read(TimeRange::new(covered.max + 1, range.max), exact));
        }
    }

    /// Returns the intervals in which all rows with these `times` are within the unit's range. An end is open if no
    /// rows lie beyond the range there.
    fn whole_intervals(&self, times: TimeRange) -> TimeRange {
        let range = self.scope.range;
        let grid = self.spec.intervals;
        let min = if range.min <= times.min { i64::MIN } else { grid.next_tick(range.min - 1).saturating_add(1) };
        let max = if times.max <= range.max { i64::MAX } else { grid.next_tick(range.max + 1) - grid.step };
        TimeRange::new(min, max)
    }
}

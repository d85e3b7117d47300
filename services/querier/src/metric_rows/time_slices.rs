//! Divides a long time range into slices whose objects can be open at the same time.
//!
//! Slices follow from the catalog and the directories of objects, and not from what is cached. They decide only how
//! much a query holds at a time: each is read from a snapshot of its own.

use crate::error::QueryError;
use crate::metric_rows::object_series::IDENTITY_BYTES;
use crate::read_control::parallel_reads::{MAX_PARALLEL_ITEMS, map_in_parallel};
use crate::rows::tenant_rows::{TenantRows, stored_times};
use control::catalog::Catalog;
use model::labels::METRIC_NAME;
use model::{Matcher, TimeRange};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use transport::v1::SelectKind;

/// Shorter ranges are not divided, so their queries pay nothing for it.
const MIN_DIVIDED_MS: i64 = 3 * 3_600_000;
/// An object at the border of two slices is read twice. Most have a day or less, so with slices of this length that
/// costs little.
const LONG_SLICE_MS: i64 = 16 * 86_400_000;
/// A long slice ends at this size already.
const LONG_SLICE_BYTES: u64 = 16 << 20;
/// A slice may take one part in this many of the query's limit, because its size is an estimate.
const MEMORY_LIMIT_DIVISOR: u64 = 4;
/// What a series adds to an index, however well its labels compress: their value numbers and its identity.
const INDEX_BYTES_PER_SERIES: usize = 48;

/// Each thread of a query reads its own pages.
static MAX_THREADS: LazyLock<usize> = LazyLock::new(|| {
    std::thread::available_parallelism().map_or(1, usize::from).min(1 + eval::threads::MAX_EXTRA_THREADS)
});

/// Finds the slices of one query. Cheap to clone.
#[derive(Clone, Default)]
pub struct SlicePlanner {
    has_asked_heads: Arc<AtomicBool>,
}

/// A tenant whose objects count towards a slice.
pub struct SlicedTenant<'r> {
    rows: &'r TenantRows,
    matchers: &'r [Matcher],
    catalog: Arc<Catalog>,
}

struct SlicedObject<'t> {
    tenant: &'t SlicedTenant<'t>,
    name: &'t str,
    /// Its first time within the range.
    start: i64,
}

pub fn is_short(range: TimeRange) -> bool {
    range.max.saturating_sub(range.min) <= MIN_DIVIDED_MS
}

/// Returns the last time of the slice that begins with `range`. It holds the objects of all tenants. Blocks.
pub fn find_slice_end(tenants: &[SlicedTenant<'_>], range: TimeRange) -> Result<i64, QueryError> {
    let mut objects: Vec<_> = tenants.iter().flat_map(|tenant| list_objects(tenant, range)).collect();
    objects.sort_unstable_by_key(|object| (object.start, object.name));
    let [first, _, ..] = &objects[..] else { return Ok(range.max) };
    if objects.iter().any(is_named_partition) {
        return Ok(range.max);
    }

    let TenantRows { backends, budget, .. } = first.tenant.rows;
    let max_bytes = budget.limit() / MEMORY_LIMIT_DIVISOR;
    let needs_io =
        |object: &SlicedObject<'_>| !backends.object_readers.has_metrics(object.name, &object.tenant.rows.tenant);
    let mut slice_bytes = 0;
    // Ending before any of its objects does would only read the same objects again.
    let mut earliest_end = i64::MAX;
    for round in objects.chunks(MAX_PARALLEL_ITEMS) {
        let sizes = map_in_parallel(round, needs_io, |object| estimate_held_bytes(object.tenant.rows, object.name))?;
        for (&SlicedObject { tenant, name, start }, bytes) in round.iter().zip(sizes) {
            slice_bytes += bytes;
            let is_long = start.saturating_sub(first.start) >= LONG_SLICE_MS;
            let is_full = slice_bytes > max_bytes || is_long && slice_bytes > LONG_SLICE_BYTES;
            if is_full && earliest_end < start {
                return Ok(start - 1);
            }
            earliest_end = earliest_end.min(stored_times(&tenant.catalog, name, &tenant.rows.tenant).max);
        }
    }
    Ok(range.max)
}

impl SlicePlanner {
    /// Returns what [`find_slice_end`] needs of a tenant, or `None` if little of the range is retained. Blocks.
    pub fn prepare<'r>(
        &self,
        rows: &'r TenantRows,
        matchers: &'r [Matcher],
        range: TimeRange,
    ) -> Result<Option<SlicedTenant<'r>>, QueryError> {
        let range = rows.retention.clip(range);
        if is_short(range) || rows.partial.skips_objects {
            return Ok(None);
        }
        Ok(Some(SlicedTenant { rows, matchers, catalog: self.recent_catalog(rows, range)? }))
    }

    /// A backfill can add years between two refreshes of the catalog, so for long ranges the heads name its version.
    fn recent_catalog(&self, rows: &TenantRows, range: TimeRange) -> Result<Arc<Catalog>, QueryError> {
        if range.max.saturating_sub(range.min) > LONG_SLICE_MS && !self.has_asked_heads.swap(true, Relaxed) {
            return Ok(rows.snapshot(&rows.head_query(SelectKind::OldestTime, &[], TimeRange::EMPTY))?.catalog);
        }
        rows.runtime.block_on(rows.backends.catalog.at_least(0))
    }
}

/// A large count is read by partition. Slices would only add a state for each of its series.
fn is_named_partition(object: &SlicedObject<'_>) -> bool {
    let SlicedTenant { matchers, catalog, .. } = object.tenant;
    let cell = catalog.block(object.name).and_then(|block| block.counts.as_ref());
    let names_metric = |matcher: &Matcher| matcher.name == METRIC_NAME && matcher.values().is_some();
    cell.is_some_and(|cell| cell.partition.count > 1) && matchers.iter().any(names_metric)
}

/// Returns the objects with retained samples in a range.
fn list_objects<'t>(tenant: &'t SlicedTenant<'t>, range: TimeRange) -> Vec<SlicedObject<'t>> {
    let SlicedTenant { rows, matchers, catalog } = tenant;
    let range = rows.retention.clip(range);
    let segments = catalog.segments().filter(|segment| segment.shard.signal == rows.signal).filter_map(|segment| {
        let entry = segment.tenant(&rows.tenant)?;
        Some((TimeRange::new(entry.min, entry.max), segment.name.as_str()))
    });
    let blocks = catalog.tenant_blocks(&rows.tenant, rows.signal).iter().filter(|block| block.may_match(matchers));
    let blocks = blocks.map(|block| (TimeRange::new(block.min, block.max), block.name.as_str()));

    let overlapping = segments.chain(blocks).filter(|(times, _)| times.overlaps(range));
    overlapping.map(|(times, name)| SlicedObject { tenant, name, start: times.min.max(range.min) }).collect()
}

/// Estimates what a query holds of an object if all its series match.
fn estimate_held_bytes(rows: &TenantRows, name: &str) -> Result<u64, QueryError> {
    rows.budget.check()?;
    let reader = match rows.backends.object_readers.metrics(name, &rows.tenant, &rows.budget) {
        Ok(Some(reader)) => reader,
        Err(error) if error.unreadable_object().is_none() => return Err(error),
        // The selection decides what becomes of an unreadable object.
        Ok(None) | Err(_) => return Ok(0),
    };
    let series = reader.series_count() as usize;
    let index_bytes = reader.estimated_index_bytes() + series * (INDEX_BYTES_PER_SERIES + IDENTITY_BYTES);
    Ok((index_bytes + series.min(*MAX_THREADS) * reader.read_memory_bytes()) as u64)
}

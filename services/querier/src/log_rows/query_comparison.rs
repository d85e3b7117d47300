//! Finds the repeats of row groups that no compactor has settled yet, within the limits of a query.

use crate::error::QueryError;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantRows;
use logs::RowGroupRange;
use logs::repeats::{ComparisonControl, MAX_COMPARISON_BYTES, find_repeats};
use model::TimeRange;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// Decoded times take one part in so many of the query's memory.
const WORKING_MEMORY_DIVISOR: u64 = 8;

struct QueryComparison<'a> {
    rows: &'a TenantRows,
    /// Tenants share segments, and the cache of distinct runs.
    tenant_key: u64,
    charge: MemoryCharge,
}

/// Returns how much memory a query may use for decoded times.
pub fn working_bytes(rows: &TenantRows) -> usize {
    MAX_COMPARISON_BYTES.min((rows.budget.limit() / WORKING_MEMORY_DIVISOR) as usize)
}

/// Settles the readers of all ranges, so that these have each row once, and none that `others` have. Blocks.
///
/// Settled rows stay, even if they are later ones: a rollup may have counted them.
pub fn drop_repeats(
    rows: &TenantRows,
    others: &[RowGroupRange],
    ranges: &mut [RowGroupRange],
    times: TimeRange,
) -> Result<(), QueryError> {
    let (settled, unsettled): (Vec<_>, Vec<_>) = ranges.iter_mut().partition(|groups| groups.reader.is_settled());
    if unsettled.is_empty() {
        return Ok(());
    }

    let mut all = others.to_vec();
    for groups in &mut all {
        groups.reader = groups.reader.without_repeats(Default::default());
    }
    all.extend(settled.iter().chain(&unsettled).map(|groups| RowGroupRange::clone(groups)));

    let tenant_key = BuildHasherDefault::<DefaultHasher>::new().hash_one(&rows.tenant);
    let mut control = QueryComparison { rows, tenant_key, charge: rows.budget.charge() };
    let found = find_repeats(&all, times, &mut control)?.split_off(all.len() - unsettled.len());
    for (groups, repeats) in unsettled.into_iter().zip(found) {
        groups.reader = groups.reader.without_repeats(repeats);
    }
    Ok(())
}

impl ComparisonControl for QueryComparison<'_> {
    type Error = QueryError;

    fn working_bytes(&self) -> usize {
        working_bytes(self.rows)
    }

    fn charge(&mut self, bytes: usize) -> Result<(), QueryError> {
        self.charge.resize(bytes)
    }

    fn check(&self) -> Result<(), QueryError> {
        self.rows.budget.check()
    }

    fn is_distinct(&self, key: u64) -> bool {
        self.rows.backends.object_readers.disjoint_runs.get(&(key ^ self.tenant_key)).is_some()
    }

    fn remember_distinct(&self, key: u64) {
        self.rows.backends.object_readers.disjoint_runs.insert(key ^ self.tenant_key, ());
    }
}

//! Selects the parts to settle. These are pure functions of the catalog and the settings.

use crate::settings::CompactorSettings;
use control::catalog::counts::CountSource;
use control::catalog::{Catalog, CompactionLease};
use model::{Signal, TenantId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

/// A query compares fewer lines within milliseconds. Settling them would cost requests for each tenant of each flush.
const MIN_SETTLED_ROWS: u64 = 10_000;
/// The parts of a job share the reading of their neighbours. A job should end within seconds, as rollups wait for it.
const MAX_JOB_PARTS: usize = 32;
const MAX_JOB_ROWS: u64 = 16 << 20;

/// Some parts of a tenant.
pub struct ComparisonJob {
    pub tenant: TenantId,
    pub names: Vec<String>,
}

#[derive(Default)]
struct StoredLineSize {
    bytes: u64,
    largest_part_rows: u64,
}

/// Returns the parts that are worth settling: all large ones, and all of tenants who get rollups. They are sorted by
/// tenant, and then the newest first.
pub fn list_unsettled<'c>(catalog: &'c Catalog, settings: &CompactorSettings) -> Vec<CountSource<'c>> {
    let segments = catalog.segments().filter(|segment| segment.shard.signal == Signal::Logs);
    let parts = segments.flat_map(|segment| &segment.tenants).map(|part| (&part.tenant, part.rows, part.size.bytes));
    let blocks = catalog.blocks().filter(|block| block.signal == Signal::Logs);
    let mut sizes: BTreeMap<&TenantId, StoredLineSize> = BTreeMap::new();
    for (tenant, rows, bytes) in parts.chain(blocks.map(|block| (&block.tenant, block.rows, block.bytes))) {
        let size = sizes.entry(tenant).or_default();
        size.bytes += bytes;
        size.largest_part_rows = size.largest_part_rows.max(rows);
    }

    let mut unsettled = Vec::new();
    for (tenant, size) in sizes {
        let min_rows = if (1..=size.bytes).contains(&settings.derive_bytes.0) { 1 } else { MIN_SETTLED_ROWS };
        if size.largest_part_rows >= min_rows {
            let all = catalog.count_sources(tenant, Signal::Logs);
            unsettled.extend(all.filter(|part| part.rows >= min_rows && catalog.repeats(tenant, part.name).is_none()));
        }
    }
    unsettled.sort_by_key(|part| (part.tenant, Reverse(part.arrival)));
    unsettled
}

impl ComparisonJob {
    /// Returns a job for each tenant, with the first of its parts. `skipped` has inputs of leases. A part waits while one
    /// of the `damaged` parts may have its lines.
    pub fn plan(
        unsettled: &[CountSource<'_>],
        skipped: &HashSet<String>,
        damaged: &[CountSource<'_>],
    ) -> Vec<ComparisonJob> {
        let mut jobs = Vec::new();
        for parts in unsettled.chunk_by(|a, b| a.tenant == b.tenant) {
            let mut names = Vec::new();
            let mut rows = 0;
            for part in parts {
                let is_blocked = damaged.iter().any(|other| other.rows > 0 && other.may_have_first_copies(part));
                if is_blocked || skipped.contains(&lease_input(part.tenant, part.name)) {
                    continue;
                }
                names.push(part.name.to_owned());
                rows += part.rows;
                if rows >= MAX_JOB_ROWS || names.len() == MAX_JOB_PARTS {
                    break;
                }
            }
            if !names.is_empty() {
                jobs.push(ComparisonJob { tenant: parts[0].tenant.clone(), names });
            }
        }
        jobs
    }

    pub fn lease_inputs(&self) -> Vec<String> {
        self.names.iter().map(|name| lease_input(&self.tenant, name)).collect()
    }
}

/// The lease only spares other compactors the same work.
fn lease_input(tenant: &TenantId, object: &str) -> String {
    CompactionLease::derived_input(tenant, "repeats", object)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, segment_entry};
    use model::ByteSize;

    #[test]
    fn small_parts_and_those_behind_damage_wait() {
        let catalog = catalog_with((0..4).map(|after| {
            let mut segment = segment_entry(Signal::Logs, 0, after, 0);
            segment.name = after.to_string();
            segment.tenants[0].rows = MIN_SETTLED_ROWS - after % 2;
            segment.tenants[0].size.bytes = 10;
            segment
        }));
        for (derive_bytes, damaged, expected) in [(0, "", "20"), (41, "", "20"), (40, "", "3210"), (40, "2", "10")] {
            let settings = CompactorSettings { derive_bytes: ByteSize(derive_bytes), ..CompactorSettings::default() };
            let unsettled = list_unsettled(&catalog, &settings);
            let jobs = ComparisonJob::plan(&unsettled, &HashSet::new(), &Vec::from_iter(catalog.lines_in(damaged)));
            assert_eq!(jobs[0].names.concat(), expected);
        }
    }
}

//! Selects the parts to settle. These are pure functions of the catalog and the settings.

use crate::settings::CompactorSettings;
use control::catalog::counts::CountSource;
use control::catalog::repeats::MIN_SETTLED_ROWS;
use control::catalog::{Catalog, CompactionLease};
use model::TenantId;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

/// The parts of a job share the reading of their neighbours. A job should end within seconds, as rollups wait for it.
const MAX_JOB_PARTS: usize = 32;
const MAX_JOB_ROWS: u64 = 16 << 20;

/// Some parts of a tenant.
pub struct ComparisonJob {
    pub tenant: TenantId,
    pub names: Vec<String>,
}

/// Returns the parts that are worth settling: all large ones, all of tenants who get rollups, and the segments of
/// tenants with recorded repeats. They are sorted by tenant, and then the newest first.
pub fn list_unsettled<'c>(catalog: &'c Catalog, settings: &CompactorSettings) -> Vec<CountSource<'c>> {
    let in_segments = catalog
        .segments()
        .flat_map(|segment| catalog.lines_in(&segment.name).zip(segment.tenants.iter().map(|part| part.size.bytes)));
    let in_blocks = catalog.blocks().flat_map(|block| catalog.lines_in(&block.name).zip([block.bytes]));
    let mut stored_bytes: HashMap<&TenantId, u64> = HashMap::new();
    let mut repeating_tenants = HashSet::new();
    let mut unsettled = Vec::new();
    for (part, bytes) in in_segments.chain(in_blocks) {
        *stored_bytes.entry(part.tenant).or_default() += bytes;
        if part.rows == 0 || part.times.is_empty() {
            continue;
        }
        match catalog.repeats(part.tenant, part.name) {
            None => unsettled.push(part),
            Some(repeats) if repeats.rows() > 0 => {
                repeating_tenants.insert(part.tenant);
            }
            Some(_) => {}
        }
    }

    let gets_rollups = |tenant: &TenantId| (1..=stored_bytes[tenant]).contains(&settings.derive_bytes.0);
    unsettled.retain(|part| {
        if part.rows >= MIN_SETTLED_ROWS || gets_rollups(part.tenant) {
            return true;
        }
        // A merge drops recorded repeats only if all its inputs are settled.
        catalog.segment(part.name).is_some() && repeating_tenants.contains(part.tenant)
    });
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
    use crate::test_catalogs::{apply_command, catalog_with, segment_entry};
    use control::catalog::CatalogCommand;
    use control::catalog::repeats::{FoundRepeats, PartRepeats};
    use model::{ByteSize, Signal};

    #[test]
    fn small_parts_and_those_behind_damage_wait() {
        let catalog = catalog_with((0..4).map(|after| {
            let mut segment = segment_entry(Signal::Logs, 0, after, 0);
            segment.name = after.to_string();
            segment.tenants[0].rows = MIN_SETTLED_ROWS - after % 2;
            segment.tenants[0].size.bytes = 10;
            segment.tenants[0].min = 10 * after as i64;
            segment.tenants[0].max = 10 * after as i64 + 10;
            segment
        }));
        for (derive_bytes, damaged, expected) in [(0, "", "20"), (41, "", "20"), (40, "", "3210"), (40, "2", "10")] {
            let settings = CompactorSettings { derive_bytes: ByteSize(derive_bytes), ..CompactorSettings::default() };
            let unsettled = list_unsettled(&catalog, &settings);
            let jobs = ComparisonJob::plan(&unsettled, &HashSet::new(), &Vec::from_iter(catalog.lines_in(damaged)));
            assert_eq!(jobs[0].names.concat(), expected);
        }
    }

    #[test]
    fn small_parts_are_settled_while_their_tenant_has_repeats() {
        let mut catalog =
            catalog_with((0..).zip([(0, 100), (95, 200), (96, 900), (890, 1000)]).map(|(after, times)| {
                let mut segment = segment_entry(Signal::Logs, 0, after, 0);
                segment.name = after.to_string();
                (segment.tenants[0].min, segment.tenants[0].max) = times;
                segment
            }));
        let list = |catalog: &Catalog| {
            String::from_iter(list_unsettled(catalog, &CompactorSettings::default()).iter().map(|part| part.name))
        };
        assert_eq!(list(&catalog), "");

        let tenant = TenantId::new("a").expect("a name");
        let comparison = catalog.comparison_id(&tenant, &["2".into()]);
        let parts = vec![("2".into(), PartRepeats::new(&[0..1, 2..3]))];
        let found = FoundRepeats { tenant, comparison, parts };
        apply_command(&mut catalog, &CatalogCommand::RecordRepeats { found });
        assert_eq!(list(&catalog), "310");
    }
}

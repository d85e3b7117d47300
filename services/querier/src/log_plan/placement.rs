//! Divides a plan between queriers and between threads. Rows are evaluated one by one, so any of them can read any unit.

use crate::error::QueryError;
use crate::log_plan::opening::open_objects;
use crate::log_plan::partial_cache::use_cached_results;
use crate::log_plan::scan_plan::{RowGroupScan, ScanPlan, ScanUnit, UnitScope, UnitSource};
use crate::log_rows::pending_object::is_stored;
use model::Reason;
use stored_logs::task_envelope::TaskEnvelope;
use transport::ServiceLink;

/// Merging this many bytes of a partial result takes about as long as reading a row.
const PARTIAL_BYTES_PER_ROW: u64 = 16;

/// The units that another querier evaluates.
pub struct PeerShare {
    pub peer: String,
    pub link: ServiceLink,
    pub plan: ScanPlan,
}

/// Returns the units that stay here, and those for other queriers.
pub fn share_with_peers(plan: ScanPlan, rows_per_peer: u64) -> (ScanPlan, Vec<PeerShare>) {
    let Some(backends) = plan.any_rows().map(|rows| rows.backends.clone()) else { return (plan, Vec::new()) };
    let mut peers = backends.peers.available();
    if peers.is_empty() {
        return (plan, Vec::new());
    }

    let total: u64 = plan.units.iter().filter(|unit| has_only_stored_rows(unit)).map(estimate_work).sum();
    peers.truncate((total / rows_per_peer).saturating_sub(1) as usize);

    // The querier to which the ring assigns an object may have it in its cache.
    let preferred_way = |unit: &ScanUnit| {
        let UnitSource::RowGroups(scan) = &unit.source else { return None };
        let Some((owner, _)) = backends.peers.owner(&scan.groups.name) else { return Some(0) };
        peers.iter().position(|(peer, _)| *peer == owner).map(|peer| 1 + peer)
    };
    let mut division = PlanDivision::new(1 + peers.len(), total);
    for unit in plan.units {
        if has_only_stored_rows(&unit) {
            let preferred = preferred_way(&unit);
            division.assign(unit, preferred);
        } else {
            division.parts[0].units.push(unit);
        }
    }

    let local = division.parts.remove(0);
    let shares = peers.into_iter().zip(division.parts).map(|((peer, link), plan)| PeerShare { peer, link, plan });
    (local, shares.collect())
}

/// Returns the plans of up to `ways` threads. One after the other, they have the rows in the order of `plan`. Blocks.
pub fn divide_between_threads(mut plan: ScanPlan, ways: usize) -> Result<Vec<ScanPlan>, QueryError> {
    let Some(rows) = plan.any_rows() else { return Ok(Vec::new()) };
    let rows_per_thread = rows.backends.splits.rows_per_thread;
    let total_work = |plan: &ScanPlan| plan.units.iter().map(estimate_work).sum::<u64>();
    let useful_ways = |work: u64| ((work / rows_per_thread) as usize).clamp(1, ways.max(1));

    // So few whole slices would not keep all threads busy.
    if (1..2 * ways).contains(&plan.object_sets().count()) {
        plan = open_objects(plan)?;
    }
    let uncached_ways = useful_ways(total_work(&plan));
    let plan = use_cached_results(plan, uncached_ways);

    let total = total_work(&plan);
    let mut division = PlanDivision::new(useful_ways(total), total);
    for unit in plan.units {
        division.assign(unit, None);
    }
    Ok(division.parts.into_iter().filter(|part| !part.units.is_empty()).collect())
}

/// Returns what another querier must do to the rows of a scope.
pub fn task_envelope(scope: &UnitScope) -> Result<TaskEnvelope, QueryError> {
    let mut envelope = TaskEnvelope { added: scope.tenant.labeler.added().clone(), ..TaskEnvelope::default() };
    if let Some(hidden) = &scope.hidden {
        envelope.hiding_requests = serde_json::to_vec(hidden.requests())
            .map_err(|error| QueryError::new(Reason::Internal, format!("cannot encode delete requests: {error}")))?;
    }
    Ok(envelope)
}

fn has_only_stored_rows(unit: &ScanUnit) -> bool {
    match &unit.source {
        UnitSource::Objects(set) => set.is_stored(),
        UnitSource::RowGroups(scan) => !scan.groups.has_repeats() && is_stored(&scan.groups.name),
        UnitSource::HeadLines(_)
        | UnitSource::HeadResults(_)
        | UnitSource::RollupSums(_)
        | UnitSource::CachedResult { .. } => false,
    }
}

/// In rows. Heads have few lines outside of row groups, and rollups few sums.
fn estimate_work(unit: &ScanUnit) -> u64 {
    match &unit.source {
        UnitSource::Objects(set) => unit.scope.estimate_set_rows(set),
        UnitSource::RowGroups(scan) => scan.groups.row_count(),
        UnitSource::CachedResult { partial, .. } => partial.len() as u64 / PARTIAL_BYTES_PER_ROW,
        UnitSource::HeadLines(_) | UnitSource::HeadResults(_) | UnitSource::RollupSums(_) => 0,
    }
}

struct PlanDivision {
    parts: Vec<ScanPlan>,
    loads: WayLoads,
}

impl PlanDivision {
    fn new(ways: usize, total_work: u64) -> PlanDivision {
        PlanDivision { parts: (0..ways).map(|_| ScanPlan::default()).collect(), loads: WayLoads::new(ways, total_work) }
    }

    fn assign(&mut self, unit: ScanUnit, preferred: Option<usize>) {
        match &unit.source {
            _ if self.parts.len() == 1 => self.parts[0].units.push(unit),
            // A partial result needs all its row groups.
            UnitSource::RowGroups(scan) if scan.cache_key.is_none() => {
                for (way, groups) in scan.groups.split_by(&self.loads.assign(&scan.groups.group_rows, preferred)) {
                    let part = UnitSource::RowGroups(RowGroupScan { groups, ..scan.clone() });
                    self.parts[way].units.push(unit.scope.unit(part));
                }
            }
            _ => {
                let ways = self.loads.assign(&[estimate_work(&unit)], preferred);
                self.parts[ways[0]].units.push(unit);
            }
        }
    }
}

/// The work that each thread or querier has got so far.
struct WayLoads {
    loads: Vec<u64>,
    total: u64,
    assigned: u64,
}

impl WayLoads {
    fn new(ways: usize, total: u64) -> WayLoads {
        WayLoads { loads: vec![0; ways], total, assigned: 0 }
    }

    /// Returns a way for each of some consecutive pieces of work. Without a preference, each way gets the next even
    /// share. A preferred way gets up to a quarter more, and the least loaded one then takes its place.
    fn assign(&mut self, pieces: &[u64], mut preferred: Option<usize>) -> Vec<usize> {
        let mut ways = Vec::with_capacity(pieces.len());
        for &work in pieces {
            if preferred.is_some_and(|way| !self.has_room(way, work)) {
                preferred = (0..self.loads.len()).min_by_key(|way| self.loads[*way]);
            }
            let way = preferred.unwrap_or_else(|| self.way_at(self.assigned + work / 2));
            self.loads[way] += work;
            self.assigned += work;
            ways.push(way);
        }
        ways
    }

    /// Half of a piece must fit. Otherwise one way could get two row groups and another none.
    fn has_room(&self, way: usize, work: u64) -> bool {
        self.loads[way] == 0 || self.loads[way] + work / 2 < self.total / self.loads.len() as u64 * 5 / 4
    }

    /// Returns the way whose even share has a position within all work.
    fn way_at(&self, position: u64) -> usize {
        (u128::from(position) * self.loads.len() as u128 / (u128::from(self.total) + 1)) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn assign(units: &[(&[u64], Option<usize>)], ways: usize) -> Vec<Vec<usize>> {
        let mut loads = WayLoads::new(ways, units.iter().flat_map(|(pieces, _)| *pieces).sum());
        units.iter().map(|(pieces, preferred)| loads.assign(pieces, *preferred)).collect()
    }

    #[test]
    fn without_preferences_shares_are_consecutive() {
        assert_eq!(assign(&[(&[5, 5], None), (&[5], None), (&[5, 0, 5], None)], 2), [&[0, 0][..], &[0], &[1, 1, 1]]);
        assert_eq!(assign(&[(&[10; 6], None), (&[0], None)], 3), [&[0, 0, 1, 1, 2, 2][..], &[2]]);
    }

    #[test]
    fn work_goes_to_the_preferred_way_while_it_has_room() {
        assert_eq!(assign(&[(&[5], Some(0)), (&[5], Some(1)), (&[5; 3], Some(1))], 2), [&[0][..], &[1], &[1, 1, 0]]);
        // A way that is preferred for all work does not get all of it.
        assert_eq!(assign(&[(&[36], Some(0)), (&[28], Some(0))], 2), [[0], [1]]);
        assert_eq!(assign(&[(&[38, 26], Some(0))], 2), [[0, 1]]);
    }

    proptest! {
        #[test]
        fn no_way_gets_much_more_than_its_share(
            all in prop::collection::vec(prop::collection::vec(0..100u64, 1..8), 0..12),
            ways in 1..6usize,
            preferred in prop::option::of(0..6usize),
        ) {
            let units: Vec<_> = all.iter().map(|pieces| (&pieces[..], preferred.map(|way| way % ways))).collect();
            let assigned = assign(&units, ways).concat();
            prop_assert!(preferred.is_some() || assigned.is_sorted());

            let mut loads = vec![0; ways];
            for (way, work) in assigned.into_iter().zip(all.concat()) {
                loads[way] += work;
            }
            let share = loads.iter().sum::<u64>() / ways as u64;
            prop_assert!(loads.iter().all(|load| *load <= share * 5 / 4 + 100), "{:?}", loads);
        }
    }
}

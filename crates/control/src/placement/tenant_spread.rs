//! Lets the number of a tenant's shards follow its load. Loads are bytes of uncompressed batches per second.
//!
//! The leader of any of its shards raises the number as soon as it measures too much. Only the placement loop sees the
//! load of all shards, so it lowers the number.

use crate::placement::table::{PlacementCommand, PlacementTable};
use model::{Signal, TenantId};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// What each shard gets after a change. That is a hundredth of a core, but fills a segment before its age flushes it,
/// so more shards do not mean more objects.
const TARGET_LOAD: u64 = 1 << 20;
/// A tenant gets more shards above this load of one of them.
pub const MAX_SHARD_LOAD: u64 = 2 * TARGET_LOAD;
/// It gets fewer below this mean load.
const MIN_SHARD_LOAD: u64 = TARGET_LOAD / 4;
/// One fast upload must not make a tenant's queries ask every ingester of a large cluster.
const MAX_GROWTH_FACTOR: u64 = 16;

/// Returns the command for a tenant that has this load in one of its shards, if it needs more of them.
pub fn plan_more_shards(
    table: &PlacementTable,
    tenant: &TenantId,
    signal: Signal,
    load: u64,
) -> Option<PlacementCommand> {
    if load <= MAX_SHARD_LOAD {
        return None;
    }
    let from = table.shards_by_load(tenant, signal);
    let wanted = u64::from(from) * load.div_ceil(TARGET_LOAD).min(MAX_GROWTH_FACTOR);
    let to = limit_shards(table, signal, wanted);
    (to > from).then(|| PlacementCommand::Spread { tenant: tenant.clone(), signal, from, to })
}

/// More shards than ingesters would add entries to the logs, and no capacity.
fn limit_shards(table: &PlacementTable, signal: Signal, wanted: u64) -> u32 {
    let useful = table.writable().count(signal).min(table.nodes().count() as u32);
    wanted.min(useful.into()).max(1) as u32
}

/// Watches the tenants that have more shards than they need.
#[derive(Debug)]
pub struct SpreadDecline {
    /// A change moves streams and series, so only a decline that has lasted this long counts.
    calm_time: Duration,
    calm: BTreeMap<(TenantId, Signal), CalmPeriod>,
}

#[derive(Debug)]
struct CalmPeriod {
    since: Instant,
    shards: u32,
    peak_load: u64,
}

impl SpreadDecline {
    pub fn new(calm_time: Duration) -> SpreadDecline {
        SpreadDecline { calm_time, calm: BTreeMap::new() }
    }

    /// Forgets what it has seen, because there is a gap in the observations.
    pub fn reset(&mut self) {
        self.calm.clear();
    }

    /// Records the loads of tenants in all their shards together. Returns the commands that are due.
    pub fn observe(
        &mut self,
        table: &PlacementTable,
        loads: &BTreeMap<(TenantId, Signal), u64>,
        now: Instant,
    ) -> Vec<PlacementCommand> {
        let mut previous = std::mem::take(&mut self.calm);
        let mut commands = Vec::new();
        for (tenant, signal, shards) in table.spread_tenants() {
            let key = (tenant.clone(), signal);
            let load = loads.get(&key).copied().unwrap_or(0);
            let useful = limit_shards(table, signal, shards.into());
            let is_light = load < u64::from(shards) * MIN_SHARD_LOAD;
            if !is_light && useful == shards {
                continue;
            }

            let ongoing = previous.remove(&key).filter(|period| period.shards == shards);
            let mut period = ongoing.unwrap_or(CalmPeriod { since: now, shards, peak_load: 0 });
            period.peak_load = period.peak_load.max(load);
            if now - period.since >= self.calm_time {
                let to = limit_shards(table, signal, period.peak_load.div_ceil(TARGET_LOAD)).min(useful);
                commands.push(PlacementCommand::Spread { tenant: tenant.clone(), signal, from: shards, to });
            } else {
                self.calm.insert(key, period);
            }
        }
        commands
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ShardCounts;

    const KIB: u64 = 1 << 10;
    const MIB: u64 = 1 << 20;
    const CALM_TIME: Duration = Duration::from_secs(600);

    fn new_table(ingesters: u64, shards: u32, by_load: u32) -> PlacementTable {
        let mut table = PlacementTable::default();
        let shards = ShardCounts::default().with_count(Signal::Logs, shards);
        let spread =
            PlacementCommand::Spread { tenant: TenantId::anonymous(), signal: Signal::Logs, from: 1, to: by_load };
        let nodes =
            (0..ingesters).map(|node| PlacementCommand::RecordNode { node, name: node.to_string(), zone: "a".into() });
        for command in nodes.chain([PlacementCommand::Read { shards }, PlacementCommand::Write { shards }, spread]) {
            table.apply(&command.encode());
        }
        table
    }

    fn count_shards(table: &PlacementTable) -> u32 {
        table.shards_by_load(&TenantId::anonymous(), Signal::Logs)
    }

    #[test]
    fn a_high_load_gets_shards_up_to_the_number_of_ingesters() {
        for (ingesters, shards, before, load, want) in [
            (9, 9, 1, 2 * MIB, 1),
            (9, 9, 1, 2 * MIB + 1, 3),
            (9, 9, 2, 4 * MIB, 8),
            (9, 9, 1, 100 * MIB, 9),
            (3, 4, 1, 100 * MIB, 3),
            (9, 2, 1, 100 * MIB, 2),
            (1, 4, 1, 100 * MIB, 1),
            (3, 9, 9, 100 * MIB, 9),
            (100, 100, 1, u64::MAX, 16),
        ] {
            let mut table = new_table(ingesters, shards, before);
            if let Some(command) = plan_more_shards(&table, &TenantId::anonymous(), Signal::Logs, load) {
                table.apply(&command.encode());
            }
            assert_eq!(count_shards(&table), want, "{ingesters} ingesters, {shards} shards, from {before} with {load}");
        }
    }

    #[test]
    fn shards_fall_only_after_a_decline_that_has_lasted() {
        // The loads are half of the calm time apart.
        for (ingesters, loads, want) in [
            (9, &[0, 0][..], 9),
            (9, &[0, 0, 0], 1),
            (9, &[2 * MIB, 0, 100 * KIB], 2),
            (9, &[0, 3 * MIB, 0, 0], 9),
            (9, &[3 * MIB; 9], 9),
            (9, &[2 * MIB; 9], 2),
            (9, &[2 * MIB, 0, 0, 0, 0, 0], 1),
            (3, &[90 * MIB; 9], 3),
        ] {
            let mut table = new_table(ingesters, 9, 9);
            let mut decline = SpreadDecline::new(CALM_TIME);
            let begun = Instant::now();
            for (turn, load) in (0..).zip(loads) {
                let loads = BTreeMap::from([((TenantId::anonymous(), Signal::Logs), *load)]);
                for command in decline.observe(&table, &loads, begun + turn * CALM_TIME / 2) {
                    table.apply(&command.encode());
                }
            }
            assert_eq!(count_shards(&table), want, "{ingesters} ingesters, {loads:?}");
        }
    }
}

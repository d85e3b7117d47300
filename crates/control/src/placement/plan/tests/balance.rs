//! Tests that replicas and leaders become even, with few moves.

use super::*;
use crate::ring::{HashRing, RingMember};
use model::ShardCounts;

fn ingester_in_zones(number: usize, zones: usize) -> PlacementIngester {
    PlacementIngester { zone: format!("z-{}", number % zones), ..ingester(number as u64 + 1, number) }
}

fn both_signals(shards: u32) -> Vec<GroupId> {
    let counts: ShardCounts = Signal::INITIAL.into_iter().map(|signal| (signal, shards)).collect();
    counts.all_shards().map(|shard| shard.group()).collect()
}

/// A cluster as earlier releases placed it, by the ring alone.
fn placed_by_ring(ingesters: usize, zones: usize, shards: u32) -> SimulatedGroups {
    let ingesters: Vec<PlacementIngester> = (0..ingesters).map(|number| ingester_in_zones(number, zones)).collect();
    let ring = HashRing::new(ingesters.iter().map(|i| RingMember { name: i.name.clone(), zone: i.zone.clone() }));
    let place = |group: GroupId| {
        let names = ring.replicas(group.to_string().as_bytes(), REPLICAS);
        (group, ingesters.iter().filter(|i| names.contains(&i.name.as_str())).map(|i| i.id).collect())
    };
    let placed = both_signals(shards).into_iter().map(place).collect();
    SimulatedGroups::with_placement(ingesters, placed)
}

impl SimulatedGroups {
    /// Settles, and returns how many logs were copied for that.
    fn settle(&mut self) -> usize {
        self.copies = 0;
        self.run_until_settled();
        self.check_settled();
        self.copies
    }

    fn count_replicas(&self, node: u64, signal: Signal) -> usize {
        self.shards(signal).filter(|(_, found)| found.voters.contains(&node)).count()
    }

    fn set_load(&mut self, group: GroupId, load: u64) {
        self.groups.get_mut(&group).expect("is placed").load = load;
    }

    fn highest_load(&self) -> u64 {
        let load = |node: u64| self.groups.values().filter(|found| found.leader == node).map(|found| found.load).sum();
        self.ingesters.iter().map(|ingester| load(ingester.id)).max().unwrap_or(0)
    }

    /// The distinct numbers of replicas and leaderships that ingesters have of a signal.
    fn distinct_loads(&self) -> BTreeSet<(usize, usize)> {
        let load = |node: u64, signal: Signal| {
            (self.count_replicas(node, signal), self.shards(signal).filter(|(_, found)| found.leader == node).count())
        };
        self.ingesters.iter().flat_map(|i| Signal::INITIAL.map(|signal| load(i.id, signal))).collect()
    }
}

#[test]
fn one_shard_per_ingester_is_spread_exactly() {
    for zones in [1, 2, 3, 4, 6] {
        let mut world = placed_by_ring(12, zones, 12);
        assert!(world.distinct_loads().len() > 1);
        world.settle();
        assert_eq!(world.distinct_loads(), [(3, 1)].into(), "{zones} zones");
        assert_eq!(world.round(), 0);
    }
}

#[test]
fn new_shards_go_to_the_ingesters_with_the_least_load() {
    let mut world = placed_by_ring(12, 3, 4);
    world.settle();
    let new: Vec<GroupId> = both_signals(12).into_iter().filter(|id| world.table.group(*id).is_none()).collect();
    let mut placed = select_first_voters(&world.table, &world.ingesters, &new, REPLICAS);
    placed.extend(world.table.groups().map(|(id, old)| (id, old.nodes.clone())));
    assert_eq!(SimulatedGroups::with_placement(world.ingesters, placed).settle(), 0);
}

#[test]
fn no_replica_moves_between_three_ingesters() {
    for zones in 1..=3 {
        assert_eq!(placed_by_ring(3, zones, 4).settle(), 0);
    }
}

#[test]
fn only_the_replicas_of_an_added_or_drained_ingester_move() {
    for zones in [1, 3] {
        let mut world = placed_by_ring(12, zones, 24);
        world.settle();
        let held = |world: &SimulatedGroups, node| Signal::INITIAL.map(|s| world.count_replicas(node, s)).iter().sum();
        world.ingesters.push(ingester_in_zones(12, zones));
        let copies = world.settle();
        assert!(copies >= 8, "{zones} zones");
        assert_eq!(copies, held(&world, 13), "{zones} zones");
        let drained: usize = held(&world, 5);
        world.ingesters[4].evicts_replicas = true;
        let copies = world.settle();
        assert!((drained..=drained + 2).contains(&copies), "{copies} copies for {drained} replicas in {zones} zones");
    }
}

#[test]
fn load_is_not_balanced_while_an_ingester_is_away() {
    let mut world = placed_by_ring(12, 3, 12);
    world.ingesters[7].alive = false;
    world.run_until_settled();
    assert_eq!(world.copies, 0);
}

#[test]
fn a_zone_that_returns_gets_its_replicas_back() {
    let mut world = placed_by_ring(12, 3, 12);
    world.settle();
    let all = world.ingesters.clone();
    world.ingesters.retain(|ingester| ingester.zone != "z-2");
    world.settle();
    world.ingesters = all;
    world.settle();
    assert_eq!(world.distinct_loads(), [(3, 1)].into());
}

#[test]
fn a_vote_in_the_control_group_stays_in_its_zone() {
    let mut world = placed_by_ring(12, 3, 1);
    world.ingesters[0].evicts_replicas = true;
    world.settle();
    let voters = world.ingesters.iter().filter(|i| world.groups[&GroupId::CONTROL].voters.contains(&i.id));
    assert_eq!(voters.map(|voter| &voter.zone).collect::<BTreeSet<_>>().len(), 3);
}

#[test]
fn several_ingesters_join_the_control_group_in_one_round() {
    let mut world = placed_by_ring(20, 3, 1);
    world.round();
    assert_eq!(world.groups[&GroupId::CONTROL].learners.len(), MAX_NEW_CONTROL_LEARNERS);
}

/// Whether these groups can all have different leaders, by trying every choice.
fn can_lead_one_each(groups: &[&GroupReplicas], taken: &mut Vec<u64>) -> bool {
    let Some((first, rest)) = groups.split_first() else { return true };
    for voter in &first.voters {
        if !taken.contains(voter) {
            taken.push(*voter);
            if can_lead_one_each(rest, taken) {
                return true;
            }
            taken.pop();
        }
    }
    false
}

#[test]
fn busy_shards_get_ingesters_of_their_own() {
    const BUSY: u64 = 10 << 20;
    for (ingesters, shards) in [(3, 4), (3, 9), (9, 9), (9, 18)] {
        // Whichever shards of a signal are busy, and if each signal has half of them.
        for (first, signals) in [(0, 1), (1, 1), (0, 2), (2, 2)] {
            let mut world = placed_by_ring(ingesters, 3, shards);
            world.settle();
            for number in 0..ingesters as u32 {
                let signal = Signal::INITIAL[(number % signals) as usize];
                world.set_load(
                    ShardId::new(signal, (first + number / signals) % shards).group(),
                    BUSY + u64::from(number),
                );
            }
            world.run_until_settled();
            let busy = Vec::from_iter(world.groups.values().filter(|found| found.load > 0));
            let is_possible = can_lead_one_each(&busy, &mut Vec::new());
            assert_eq!(world.highest_load() < 2 * BUSY, is_possible, "{ingesters} ingesters, {shards} shards");
            assert!(is_possible || ingesters > 3);
        }
    }
}

#[test]
fn light_loads_move_no_leader() {
    let mut world = placed_by_ring(3, 3, 6);
    world.settle();
    for found in world.groups.values_mut().filter(|found| found.leader == 1) {
        found.load = 300 << 10;
    }
    assert_eq!(world.round(), 0);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn transfers_end_with_any_loads(
        ingesters in 3usize..10, loads in prop::collection::vec((0u64..1000, 0u32..16), 24),
    ) {
        let mut world = placed_by_ring(ingesters, 3, 12);
        for (group, (load, shift)) in both_signals(12).into_iter().zip(loads) {
            world.set_load(group, load << shift);
        }
        world.run_until_settled();
        prop_assert_eq!(world.round(), 0);
    }

    #[test]
    fn moves_end_with_any_zones(
        start in 3usize..10, zones in 1usize..6, shards in 1u32..14, added in prop::collection::vec(0usize..6, 0..6),
    ) {
        let mut world = placed_by_ring(start, zones, shards);
        for (number, zone) in (start..).zip(added) {
            world.rounds(3);
            world.ingesters.push(PlacementIngester { zone: format!("z-{zone}"), ..ingester_in_zones(number, 1) });
        }
        world.settle();
        for signal in Signal::INITIAL {
            for one in &world.ingesters {
                let in_zone = world.ingesters.iter().filter(|other| other.zone == one.zone);
                let least = in_zone.map(|other| world.count_replicas(other.id, signal)).min().expect("one is in it");
                prop_assert!(world.count_replicas(one.id, signal) <= least + 1);
            }
        }
    }
}

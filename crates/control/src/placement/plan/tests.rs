//! Tests plans against simulated groups that execute the steps, while ingesters are added, stop, and lose their disks.

mod balance;
mod slow_disks;

use super::*;
use crate::placement::table::{PlacementCommand, PlacementReply};
use crate::placement::target_nodes::select_first_voters;
use model::{ShardId, Signal};
use proptest::prelude::*;
use std::collections::BTreeSet;

const REPLICAS: usize = 3;

fn rules() -> PlacementRules {
    PlacementRules {
        replicas: REPLICAS,
        max_moves: 2,
        max_lag: 10,
        control_voters: vec!["i-0".into(), "i-1".into(), "i-2".into()],
    }
}

fn ingester(id: u64, name: usize) -> PlacementIngester {
    PlacementIngester {
        id,
        name: format!("i-{name}"),
        zone: format!("z-{}", name % 3),
        alive: true,
        draining: false,
        evicts_replicas: false,
        disk: Default::default(),
    }
}

fn group(index: u32) -> GroupId {
    ShardId::new(Signal::Logs, index).group()
}

struct SimulatedGroups {
    table: PlacementTable,
    ingesters: Vec<PlacementIngester>,
    groups: BTreeMap<GroupId, GroupReplicas>,
    /// Learners that are catching up, with the remaining number of rounds.
    catching_up: BTreeMap<(GroupId, u64), u32>,
    max_moving: usize,
    /// How often the log of a shard was copied.
    copies: usize,
}

impl SimulatedGroups {
    fn new(ingesters: usize, shards: u32) -> SimulatedGroups {
        let ingesters: Vec<PlacementIngester> = (0..ingesters).map(|n| ingester(n as u64 + 1, n)).collect();
        let ids: Vec<GroupId> = (0..shards).map(group).collect();
        let placed = select_first_voters(&PlacementTable::default(), &ingesters, &ids, REPLICAS);
        SimulatedGroups::with_placement(ingesters, placed)
    }

    fn with_placement(ingesters: Vec<PlacementIngester>, placed: Vec<(GroupId, Vec<u64>)>) -> SimulatedGroups {
        let mut table = PlacementTable::default();
        table.apply(&PlacementCommand::Place { groups: placed.clone(), after: Vec::new() }.encode());
        let begin = |voters: Vec<u64>| GroupReplicas {
            leader: voters[0],
            term: 1,
            voters,
            learners: Vec::new(),
            progress: Vec::new(),
            standbys: Vec::new(),
            load: 0,
        };
        let mut groups: BTreeMap<GroupId, GroupReplicas> = placed.into_iter().map(|(id, v)| (id, begin(v))).collect();
        groups.insert(GroupId::CONTROL, begin(vec![1, 2, 3]));
        SimulatedGroups { table, ingesters, groups, catching_up: BTreeMap::new(), max_moving: 0, copies: 0 }
    }

    fn is_alive(&self, node: u64) -> bool {
        self.ingesters.iter().any(|i| i.id == node && i.alive)
    }

    /// Elects leaders where necessary and updates the progress that they report.
    fn elect_leaders(&mut self) {
        let alive: Vec<u64> = self.ingesters.iter().filter(|i| i.alive).map(|i| i.id).collect();
        self.catching_up.values_mut().for_each(|left| *left = left.saturating_sub(1));
        for (id, found) in &mut self.groups {
            if !alive.contains(&found.leader) {
                found.leader = found.voters.iter().find(|v| alive.contains(v)).copied().unwrap_or(found.leader);
                found.term += 1;
            }
            let others = found.voters.iter().chain(&found.learners).filter(|node| **node != found.leader);
            let lag = |node| if self.catching_up.get(&(*id, node)).is_some_and(|left| *left > 0) { 1000 } else { 0 };
            found.progress = others
                .map(|node| MemberProgress { node: *node, lag: lag(*node), active: alive.contains(node) })
                .collect();
        }
    }

    fn has_quorum(&self, found: &GroupReplicas) -> bool {
        2 * found.voters.iter().filter(|v| self.is_alive(**v)).count() > found.voters.len()
    }

    fn rounds(&mut self, count: u32) {
        for _ in 0..count {
            self.round();
        }
    }

    fn round(&mut self) -> usize {
        self.elect_leaders();
        let answering: BTreeMap<GroupId, GroupReplicas> =
            self.groups.iter().filter(|(_, f)| self.has_quorum(f)).map(|(id, f)| (*id, f.clone())).collect();
        let steps = plan_steps(&self.table, &self.ingesters, &answering, &rules());
        let count = steps.len();
        for step in steps {
            self.execute_step(step);
        }
        let moving = |(id, f): (&GroupId, &GroupReplicas)| *id != GroupId::CONTROL && !f.learners.is_empty();
        self.max_moving = self.max_moving.max(self.groups.iter().filter(|entry| moving(*entry)).count());
        count
    }

    fn execute_step(&mut self, step: PlacementStep) {
        let safe = |world: &SimulatedGroups, id: GroupId| {
            let found = &world.groups[&id];
            assert!(world.has_quorum(found), "{step:?} leaves {found:?} without a majority");
        };
        match step.clone() {
            PlacementStep::Join { group, node } => self.write(PlacementCommand::Join { group, node }),
            PlacementStep::Leave { group, node } => {
                let found = &self.groups[&group];
                assert!(!found.voters.contains(&node) && !found.learners.contains(&node), "{step:?}: a member leaves");
                self.write(PlacementCommand::Leave { group, node });
            }
            PlacementStep::Learn { group, node, leader } => {
                let placed = self.table.group(group).is_none_or(|placed| placed.nodes.contains(&node));
                assert!(placed, "{step:?}: the table does not list the node for the group");
                let found = self.group_led_by(group, leader);
                assert!(!found.voters.contains(&node) && !found.learners.contains(&node), "{step:?}");
                found.learners.push(node);
                self.catching_up.insert((group, node), 3);
                self.copies += usize::from(group != GroupId::CONTROL);
            }
            PlacementStep::Promote { group, node, leader } => {
                assert_eq!(self.catching_up.remove(&(group, node)), Some(0), "{step:?}: it has not caught up");
                let found = self.group_led_by(group, leader);
                found.learners.retain(|other| *other != node);
                found.voters.push(node);
                safe(self, group);
            }
            PlacementStep::Remove { group, node, leader } => {
                let found = self.group_led_by(group, leader);
                assert_ne!(node, leader, "{step:?}: leaders hand over first");
                let before = found.voters.len();
                found.voters.retain(|other| *other != node);
                found.learners.retain(|other| *other != node);
                assert!(found.voters.len() >= before.min(REPLICAS), "{step:?}: too few are left in {found:?}");
                safe(self, group);
            }
            PlacementStep::Transfer { group, node, leader } => {
                assert!(self.is_alive(node), "{step:?}");
                let found = self.group_led_by(group, leader);
                assert!(found.voters.contains(&node), "{step:?}");
                found.leader = node;
            }
        }
    }

    fn group_led_by(&mut self, group: GroupId, leader: u64) -> &mut GroupReplicas {
        let found = self.groups.get_mut(&group).expect("a known group");
        assert_eq!(found.leader, leader, "sent to a node that is not the leader");
        found
    }

    fn write(&mut self, command: PlacementCommand) {
        let reply = self.table.apply(&command.encode());
        assert!(matches!(reply, PlacementReply::Done { .. }), "{command:?}: {reply:?}");
    }

    fn run_until_settled(&mut self) {
        for _ in 0..2000 {
            // A learner that is catching up needs no step.
            if self.round() == 0 && self.catching_up.values().all(|left| *left == 0) {
                return;
            }
        }
        panic!("the plan never ends");
    }

    /// Checks that every shard has its replicas in as many zones as possible, and that leadership is balanced.
    fn check_settled(&self) {
        let staying = || self.ingesters.iter().filter(|i| !i.evicts_replicas);
        let zones: BTreeSet<&String> = staying().map(|i| &i.zone).collect();
        for (id, placed) in self.table.groups() {
            let found = &self.groups[&id];
            let mut voters = found.voters.clone();
            voters.sort_unstable();
            assert_eq!((&voters, voters.len(), found.learners.len()), (&placed.nodes, REPLICAS, 0), "{id:?}");
            let holders: Vec<&PlacementIngester> = staying().filter(|i| voters.contains(&i.id)).collect();
            let used: BTreeSet<&String> = holders.iter().map(|i| &i.zone).collect();
            assert_eq!((holders.len(), used.len()), (REPLICAS, zones.len().min(REPLICAS)), "{id:?}");
        }
        let control = &self.groups[&GroupId::CONTROL];
        let members = control.voters.len() + control.learners.len();
        assert_eq!(members, self.ingesters.iter().filter(|i| i.alive).count(), "{control:?}");
        for (id, found) in self.shards(Signal::Logs) {
            let leads = |node: &u64| self.shards(Signal::Logs).filter(|(_, other)| other.leader == *node).count();
            let least = found.voters.iter().map(leads).min().expect("it has voters");
            assert!(leads(&found.leader) <= least + 1, "{id:?} is led by one that leads much more");
        }
    }

    fn shards(&self, signal: Signal) -> impl Iterator<Item = (&GroupId, &GroupReplicas)> {
        self.groups.iter().filter(move |(id, _)| ShardId::from_group(**id).is_some_and(|shard| shard.signal == signal))
    }
}

#[test]
fn a_balanced_cluster_needs_no_steps() {
    let mut world = SimulatedGroups::new(3, 8);
    world.run_until_settled();
    world.check_settled();
    assert_eq!(world.round(), 0);
}

#[test]
fn growth_moves_a_few_at_a_time() {
    let mut world = SimulatedGroups::new(3, 24);
    world.ingesters.extend([ingester(4, 3), ingester(5, 4)]);
    world.run_until_settled();
    world.check_settled();
    assert!((1..=rules().max_moves).contains(&world.max_moving), "{} moved at once", world.max_moving);
    // Shrink one node at a time: two at once could be the majority of a group.
    for left in [4, 3] {
        world.ingesters.truncate(left);
        world.run_until_settled();
        world.check_settled();
    }
}

#[test]
fn drained_ingesters_hold_nothing_until_the_drain_is_undone() {
    for drained in [&[1][..], &[5], &[1, 2], &[2, 5]] {
        let mut world = SimulatedGroups::new(5, 12);
        for is_draining in [false, true, false] {
            for ingester in world.ingesters.iter_mut().filter(|i| drained.contains(&i.id)) {
                (ingester.draining, ingester.evicts_replicas) = (is_draining, is_draining);
            }
            world.run_until_settled();
            world.check_settled();
            let votes = world.groups.values().any(|group| group.voters.iter().any(|node| drained.contains(node)));
            assert_eq!(votes, !is_draining, "{drained:?}");
        }
    }
}

#[test]
fn replicas_stay_if_no_ingester_can_take_them() {
    let mut world = SimulatedGroups::new(3, 4);
    for at in 0..3 {
        world.ingesters[at].evicts_replicas = true;
        world.run_until_settled();
        assert!(world.groups.values().all(|group| group.voters.len() == REPLICAS));
    }
}

#[test]
fn steps_are_described_with_names() {
    let mut table = PlacementTable::default();
    for node in [0, 1] {
        table.apply(&PlacementCommand::RecordNode { node, name: format!("i-{node}"), zone: "a".into() }.encode());
    }
    let transfer = |group| PlacementStep::Transfer { group, leader: 0, node: 1 }.describe(&table);
    assert_eq!(transfer(group(2)), "shard logs-2: leader i-0 → i-1");
    assert_eq!(transfer(GroupId::CONTROL), "control group: leader i-0 → i-1");
}

#[test]
fn a_lost_disk_is_filled_again() {
    let mut world = SimulatedGroups::new(3, 8);
    world.ingesters[1].alive = false;
    world.ingesters.push(ingester(77, 1));
    world.run_until_settled();
    world.ingesters.remove(1);
    world.run_until_settled();
    world.check_settled();
    assert!(world.groups.values().all(|found| found.voters.contains(&77) && !found.voters.contains(&2)));
}

#[test]
fn a_short_outage_moves_nothing() {
    let mut world = SimulatedGroups::new(3, 8);
    world.run_until_settled();
    world.ingesters[2].alive = false;
    let before: Vec<_> = world.groups.values().map(|found| found.voters.clone()).collect();
    world.run_until_settled();
    assert_eq!(world.groups.values().map(|found| found.voters.clone()).collect::<Vec<_>>(), before);
}

#[test]
fn groups_never_lose_their_majority() {
    let mut world = SimulatedGroups::new(3, 4);
    world.ingesters.remove(2);
    world.run_until_settled();
    assert!(world.groups.values().all(|found| found.voters.len() == REPLICAS), "none replaces the one that is gone");
    world.ingesters[1].alive = false;
    assert_eq!(world.round(), 0, "no group answers");
}

#[derive(Debug, Clone)]
enum IngesterEvent {
    Grow,
    /// An ingester stops and returns after this many rounds, with or without its disk.
    Away(usize, u32, bool),
    /// An ingester is removed permanently.
    Shrink(usize),
    Drain(usize),
    Rounds(u32),
}

fn event() -> impl Strategy<Value = IngesterEvent> {
    prop_oneof![
        2 => Just(IngesterEvent::Grow),
        3 => (0usize..16, 1u32..20, any::<bool>()).prop_map(|(at, rounds, wiped)| IngesterEvent::Away(at, rounds, wiped)),
        1 => (0usize..16).prop_map(IngesterEvent::Shrink),
        1 => (0usize..16).prop_map(IngesterEvent::Drain),
        4 => (1u32..30).prop_map(IngesterEvent::Rounds),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 80, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn random_events_keep_majorities_and_converge(
        start in 3usize..7, shards in 1u32..20, events in prop::collection::vec(event(), 0..25),
    ) {
        let mut world = SimulatedGroups::new(start, shards);
        let mut next_id = 100;
        let mut next_name = start;
        for event in events {
            // One failure at a time: each event waits until the previous one is repaired.
            match event {
                IngesterEvent::Grow => {
                    world.ingesters.push(ingester(next_id, next_name));
                    (next_id, next_name) = (next_id + 1, next_name + 1);
                }
                IngesterEvent::Away(at, rounds, wiped) => {
                    world.run_until_settled();
                    let at = at % world.ingesters.len();
                    world.ingesters[at].alive = false;
                    world.rounds(rounds);
                    if wiped {
                        let name = world.ingesters[at].name[2..].parse().expect("a number");
                        world.ingesters.push(ingester(next_id, name));
                        next_id += 1;
                        world.run_until_settled();
                        world.ingesters.remove(at);
                    } else {
                        world.ingesters[at].alive = true;
                    }
                }
                IngesterEvent::Shrink(at) if world.ingesters.len() > 3 => {
                    world.run_until_settled();
                    let at = 3 + at % (world.ingesters.len() - 3);
                    world.ingesters.remove(at);
                    world.run_until_settled();
                }
                IngesterEvent::Shrink(_) => {}
                IngesterEvent::Drain(at) => {
                    let at = at % world.ingesters.len();
                    world.ingesters[at].draining = true;
                    world.rounds(5);
                    world.ingesters[at].draining = false;
                }
                IngesterEvent::Rounds(rounds) => world.rounds(rounds),
            }
        }
        world.run_until_settled();
        world.check_settled();
    }
}

//! Scenarios with a single failure.

use crate::simulation::simulator::{GossipNetwork, GossipSimulator};
use crate::simulation::summary;
use ouro_cluster::{ClusterMember, ClusterSettings};
use std::collections::HashSet;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// A cluster in which all members have joined. The first two are the seeds.
fn start_cluster(seed: u64, count: usize) -> GossipSimulator {
    let mut world = GossipSimulator::new(seed, ClusterSettings::default());
    for host in 0..count {
        world.add_host("ouro", &[0, 1]);
        let member = world.new_process(&format!("m-{host}"), host);
        world.start(host, member);
    }
    world.run_until_agreement("ouro", 10 * SECOND).expect("all join");
    world.run(20 * SECOND);
    world
}

/// Runs a scenario with several seeds and prints the times to agreement.
fn run_scenario(name: &str, bound: Duration, story: impl Fn(&mut GossipSimulator)) {
    let times = (0..20).map(|seed| {
        let mut world = start_cluster(seed, 10);
        story(&mut world);
        world.run_until_agreement("ouro", bound).unwrap_or_else(|text| panic!("{name}, seed {seed}: {text}"))
    });
    summary(name, times.collect());
}

fn me(world: &GossipSimulator, host: usize) -> ClusterMember {
    world.hosts[host].gossip.as_ref().expect("it runs").me().clone()
}

#[test]
fn a_lost_member_is_noticed_in_seconds() {
    run_scenario("a lost member", 12 * SECOND, |world| world.stop(5));
}

#[test]
fn idle_members_wake_for_probes_only_and_together() {
    let mut world = start_cluster(1, 10);
    let mut wakeups = HashSet::new();
    let step = SECOND / 100;
    for _ in 0..6000 {
        wakeups.extend(world.hosts.iter().filter_map(|host| host.gossip.as_ref()?.deadline()));
        world.run(step);
    }
    // All share a probe and its timeout each second. Each compares lists 6 times and looks for seeds twice.
    assert!(wakeups.len() <= 2 * 61 + 10 * (8 + 3), "{}", wakeups.len());
}

#[test]
fn a_member_that_leaves_is_gone_at_once() {
    run_scenario("a leaving member", SECOND, |world| {
        world.step(5, |gossip, now, out| gossip.leave(now, out));
        world.stop(5);
    });
}

#[test]
fn a_newcomer_is_known_at_once() {
    run_scenario("a newcomer", SECOND, |world| {
        let host = world.add_host("ouro", &[0, 1]);
        let member = world.new_process("new", host);
        world.start(host, member);
    });
}

#[test]
fn draining_is_known_at_once() {
    run_scenario("draining", SECOND, |world| world.step(5, |gossip, now, out| gossip.set_draining(now, true, out)));
}

#[test]
fn a_restarted_member_replaces_its_old_entry() {
    run_scenario("a restart", SECOND, |world| {
        let member = ClusterMember { id: me(world, 5).id, ..world.new_process("m-5", 5) };
        world.start(5, member);
    });
}

#[test]
fn a_wiped_member_replaces_its_old_entry() {
    run_scenario("a restart with a new id", SECOND, |world| {
        let member = world.new_process("m-5", 5);
        world.start(5, member);
    });
}

#[test]
fn a_renamed_member_replaces_its_old_entry() {
    run_scenario("a restart under a new name", SECOND, |world| {
        let member = world.new_process("other", 5);
        world.start(5, member);
    });
}

#[test]
fn a_name_may_move_to_another_address() {
    run_scenario("a restart at a new address", SECOND, |world| {
        let host = world.add_host("ouro", &[0, 1]);
        world.stop(5);
        let member = world.new_process("m-5", host);
        world.start(host, member);
    });
}

#[test]
fn a_clock_that_went_back_does_not_keep_a_member_out() {
    run_scenario("a restart in the past", 2 * SECOND, |world| {
        let member = world.new_process("m-5", 5);
        world.start(5, ClusterMember { incarnation: member.incarnation - 3_600_000, ..member });
    });
    // At another address, the member has to wait until its old entry is detected as lost.
    run_scenario("a restart in the past elsewhere", 30 * SECOND, |world| {
        let host = world.add_host("ouro", &[0, 1]);
        world.stop(5);
        let member = world.new_process("m-5", host);
        world.start(host, ClusterMember { incarnation: member.incarnation - 3_600_000, ..member });
    });
}

#[test]
fn a_paused_member_comes_back_by_itself() {
    run_scenario("a pause of 30 s", 5 * SECOND, |world| {
        world.pause(5);
        world.run(30 * SECOND);
        assert!(world.members(3).by_name("m-5").is_none());
        world.resume(5);
    });
}

#[test]
fn partitions_reunite() {
    let cut = |world: &mut GossipSimulator, time: Duration| {
        let left: HashSet<usize> = (0..5).collect();
        let right: HashSet<usize> = (5..10).collect();
        world.network.cuts = vec![(left.clone(), right.clone()), (right, left)];
        world.run(time);
        assert_eq!((world.members(0).len(), world.members(9).len()), (5, 5));
        world.network.cuts.clear();
    };
    run_scenario("halves after a minute", 40 * SECOND, |world| cut(world, 60 * SECOND));
    run_scenario("halves that have forgotten each other", 40 * SECOND, |world| {
        cut(world, 400 * SECOND);
    });
}

#[test]
fn the_later_process_owns_a_name_until_it_stops() {
    for seed in 0..20 {
        let mut world = start_cluster(seed, 6);
        let host = world.add_host("ouro", &[0, 1]);
        let rival = world.new_process("m-4", host);
        world.start(host, rival.clone());
        world.run(5 * SECOND);
        for other in 0..=6 {
            let members = world.members(other);
            let listed = members.by_name("m-4").map(|member| member.id);
            assert_eq!((members.len(), listed), (6, Some(rival.id)), "seed {seed}, host {other}");
            let conflicts: Vec<_> = members.conflicts().iter().map(|conflict| conflict.shared_property()).collect();
            assert_eq!(conflicts.is_empty(), other != 4, "seed {seed}, host {other}: {conflicts:?}");
        }
        assert_eq!(world.conflicts, 1, "seed {seed}");
        world.run(60 * SECOND);
        assert_eq!((world.conflicts, world.renewals), (1, 0), "seed {seed}");
        world.step(4, |gossip, now, out| gossip.set_draining(now, true, out));
        world.stop(host);
        world.run_until_agreement("ouro", 30 * SECOND).unwrap_or_else(|text| panic!("seed {seed}: {text}"));
        assert!(me(&world, 4).draining, "seed {seed}");
    }
}

#[test]
fn a_conflict_of_two_alone_is_found_too() {
    let mut world = GossipSimulator::new(1, ClusterSettings::default());
    for host in 0..2 {
        world.add_host("ouro", &[0, 1]);
        let member = world.new_process("same", host);
        world.start(host, member);
        world.run(SECOND);
    }
    world.run(10 * SECOND);
    assert_eq!((world.members(0).len(), world.members(1).len(), world.conflicts), (1, 1, 1));
    assert_eq!(world.members(0).by_name("same").map(|member| member.id), Some(me(&world, 1).id));
}

#[test]
fn clusters_with_different_names_never_merge() {
    let mut world = GossipSimulator::new(1, ClusterSettings::default());
    for host in 0..10 {
        // The seeds of each cluster include members of the other one.
        world.add_host(["left", "right"][host % 2], &[0, 1, 2, 3]);
        let member = world.new_process(&format!("m-{host}"), host);
        world.start(host, member);
    }
    for turn in 0..5 {
        world.run(30 * SECOND);
        for cluster in ["left", "right"] {
            world.check_agreement(cluster).unwrap_or_else(|text| panic!("{cluster}: {text}"));
        }
        // A member of each cluster takes over the address of one of the other.
        let a = 4 + turn % 3 * 2;
        let b = 5 + turn % 2 * 2;
        let at_a = world.new_process(&format!("m-{b}"), a);
        let at_b = world.new_process(&format!("m-{a}"), b);
        world.swap_clusters(a, b);
        world.start(a, at_a);
        world.start(b, at_b);
    }
    let foreign: u64 = world.hosts.iter().flat_map(|host| &host.gossip).map(|gossip| gossip.refused().foreign).sum();
    assert!(foreign > 100, "only {foreign} foreign packets came");
}

#[test]
fn packet_loss_alone_loses_no_member() {
    for seed in 0..5 {
        let mut world = start_cluster(seed, 10);
        world.network = GossipNetwork { loss: 0.05, doubles: 0.05, ..GossipNetwork::calm() };
        for _ in 0..600 {
            world.run(SECOND);
            world.check_agreement("ouro").unwrap_or_else(|text| panic!("seed {seed}: {text}"));
        }
        assert_eq!(world.renewals, 0, "seed {seed}");
    }
}

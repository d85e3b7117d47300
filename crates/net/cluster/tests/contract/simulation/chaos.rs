//! Random scenarios: two minutes of failures, after which the network heals and all members must agree.

use crate::simulation::simulator::{GossipNetwork, GossipSimulator};
use crate::simulation::summary;
use ouro_cluster::ClusterSettings;
use rand::RngExt;
use rand::seq::SliceRandom;
use std::collections::HashSet;
use std::time::Duration;

const SEEDS: u64 = 300;
/// Time to agreement after the network has healed. A partitioned cluster reunites through its seeds, every 30 s, or
/// through lost members.
const MAX_AGREEMENT_TIME: Duration = Duration::from_secs(60);
/// How long the agreement must last.
const MIN_STABLE_TIME: Duration = Duration::from_secs(15);

fn run(seed: u64) -> Result<Duration, String> {
    let mut settings = ClusterSettings::default();
    if seed.is_multiple_of(3) {
        // Partitions then last longer than lost members are remembered.
        settings.gossip.remember_down = Duration::from_secs(30);
    }
    let mut world = GossipSimulator::new(seed, settings);
    let count = world.rng.random_range(5..=12);
    let spare = 3;
    let all: Vec<usize> = (0..count + spare).collect();
    // Either three addresses, or a name that resolves to all.
    let seeds = if seed.is_multiple_of(2) { &all[..3] } else { &all };
    for host in 0..count + spare {
        world.add_host("ouro", seeds);
        if host < count {
            let member = world.new_process(&format!("m-{host}"), host);
            world.start(host, member);
        }
    }
    world.network = GossipNetwork::bad(&mut world.rng);
    let end = world.now + Duration::from_secs(120);
    let mut named = count;
    while world.now < end {
        inject_failure(&mut world, count + spare, &mut named);
        let wait = world.rng.random_range(100..6_000);
        world.run(Duration::from_millis(wait));
    }
    world.network = GossipNetwork { loss: 0.01, ..GossipNetwork::calm() };
    for host in 0..world.hosts.len() {
        world.resume(host);
    }
    if seeds.iter().all(|seed| world.hosts[*seed].gossip.is_none()) {
        // A process that has never met a member needs at least one running seed.
        let member = world.new_process("seed", 0);
        world.start(0, member);
    }
    // An earlier suspicion may still take effect, so the last time without agreement counts.
    let healed = world.now;
    let mut time = Ok(Duration::ZERO);
    while world.now < healed + MAX_AGREEMENT_TIME + MIN_STABLE_TIME {
        world.run(Duration::from_millis(500));
        if world.now > healed + MAX_AGREEMENT_TIME / 2 {
            world.network = GossipNetwork::calm();
        }
        match world.check_agreement("ouro") {
            Ok(()) if time.is_err() => time = Ok(world.now - healed),
            Ok(()) => {}
            Err(text) => time = Err(text),
        }
        if time.as_ref().map_or(world.now > healed + MAX_AGREEMENT_TIME, |time| *time > MAX_AGREEMENT_TIME) {
            return time.and_then(|time| Err(format!("agreement took {time:?}")));
        }
    }
    time
}

/// Starts or ends a random failure.
fn inject_failure(world: &mut GossipSimulator, hosts: usize, named: &mut usize) {
    let live = world.live();
    let host = world.rng.random_range(0..hosts);
    let running = world.hosts[host].gossip.as_ref().map(|gossip| gossip.me().clone());
    match (world.rng.random_range(0..12), running) {
        (0, Some(_)) if live.len() > 3 => world.stop(host),
        // Restart under the same name, with the same id or, after a disk loss, a new one. Sometimes the clock went
        // back.
        (1 | 2, Some(old)) => {
            let mut member = world.new_process(&old.name, host);
            if world.rng.random_bool(0.5) {
                member.id = old.id;
            }
            if world.rng.random_bool(0.3) {
                member.incarnation -= 100_000;
            }
            world.start(host, member);
        }
        // Another process at a previously used address.
        (3, _) => {
            let member = world.new_process(&format!("m-{named}"), host);
            *named += 1;
            world.start(host, member);
        }
        // The same name at another address.
        (4, Some(old)) => {
            let free = (0..hosts).find(|host| world.hosts[*host].gossip.is_none());
            if let Some(free) = free {
                let member = world.new_process(&old.name, free);
                world.stop(host);
                world.start(free, member);
            }
        }
        (5, Some(_)) => world.pause(host),
        (6, Some(_)) => world.resume(host),
        (7, Some(old)) => world.step(host, |gossip, now, out| gossip.set_draining(now, !old.draining, out)),
        (8, _) => {
            let mut all: Vec<usize> = (0..hosts).collect();
            all.shuffle(&mut world.rng);
            let cut = world.rng.random_range(1..hosts);
            let left: HashSet<usize> = all[..cut].iter().copied().collect();
            let right: HashSet<usize> = all[cut..].iter().copied().collect();
            if world.rng.random_bool(0.6) {
                world.network.cuts.push((right.clone(), left.clone()));
            }
            world.network.cuts.push((left, right));
        }
        (9, _) => world.network.cuts.clear(),
        (10, Some(_)) if live.len() > 3 => {
            world.step(host, |gossip, now, out| gossip.leave(now, out));
            world.stop(host);
        }
        _ => {
            let cuts = std::mem::take(&mut world.network.cuts);
            world.network = GossipNetwork { cuts, ..GossipNetwork::bad(&mut world.rng) };
        }
    }
}

#[test]
fn all_agree_after_chaos() {
    let one = std::env::var("OURO_SEED").ok().map(|seed| seed.parse().expect("OURO_SEED is a number"));
    let seeds = one.map_or(0..SEEDS, |seed: u64| seed..seed + 1);
    let mut times = Vec::new();
    for seed in seeds {
        match run(seed) {
            Ok(time) => times.push(time),
            Err(text) => panic!("seed {seed}: {text}\nrepeat it: OURO_SEED={seed} cargo test -p ouro-cluster chaos"),
        }
    }
    summary("agreement after chaos", times);
}

//! The conditions that a large cluster must reach by itself. Each returns what is still wrong.

use crate::simulation::Simulation;
use anyhow::{Result, bail};
use control::placement::PlacementTable;
use model::{GroupId, Role, Signal};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The shards of one signal on an ingester.
#[derive(Default)]
pub struct HeldShards {
    pub replicas: usize,
    pub leaders: usize,
}

/// Waits until `find_problem` finds none, and prints the time since `begun`.
pub async fn wait_until_none(
    sim: &Simulation,
    begun: Instant,
    goal: &str,
    find_problem: fn(&Simulation) -> Option<String>,
) -> Result<()> {
    while let Some(problem) = find_problem(sim) {
        if begun.elapsed() > CONVERGENCE_TIMEOUT {
            bail!("{goal}: not within {CONVERGENCE_TIMEOUT:?}: {problem}");
        }
        sleep(POLL_INTERVAL).await;
    }
    println!("{goal} after {} s", begun.elapsed().as_secs());
    Ok(())
}

/// Every ingester must know exactly the running ones.
pub fn find_disagreement(sim: &Simulation) -> Option<String> {
    let processes = sim.processes();
    let running: BTreeSet<u64> = processes.iter().map(|process| process.id.0).collect();
    processes.iter().find_map(|process| {
        let members = process.mesh.members().borrow().clone();
        let known: BTreeSet<u64> = members.with_role(Role::Ingester).map(|member| member.id).collect();
        (known != running).then(|| format!("{} knows {} ingesters of {}", process.name, known.len(), running.len()))
    })
}

pub fn find_leaderless_shard(sim: &Simulation) -> Option<String> {
    let leaders = sim.serving_leaders();
    let table = sim.processes().first()?.ingester.control().table().borrow().clone();
    table.groups().find(|(group, _)| !leaders.contains_key(group)).map(|(group, _)| format!("{group} has no leader"))
}

/// The cluster must be healthy, have a shard of each signal for each ingester, and spread them evenly.
pub fn find_imbalance(sim: &Simulation) -> Option<String> {
    let Some(table) = current_table(sim) else { return Some("the control group has no leader".to_owned()) };
    let uneven = || Signal::INITIAL.into_iter().find_map(|signal| find_uneven_ingester(sim, &table, signal));
    sim.find_problem().or_else(|| find_control_problem(sim, &table)).or_else(uneven)
}

pub fn current_table(sim: &Simulation) -> Option<Arc<PlacementTable>> {
    Some(sim.control_leader()?.ingester.control().table().borrow().clone())
}

/// The control group must consist of the running ingesters, with its voters in all of their zones.
fn find_control_problem(sim: &Simulation, table: &PlacementTable) -> Option<String> {
    let Some(control) = sim.serving_leaders().remove(&GroupId::CONTROL) else {
        return Some("the control group does not serve".to_owned());
    };
    let status = control.status();
    let running: BTreeSet<u64> = sim.processes().iter().map(|process| process.id.0).collect();
    let members: BTreeSet<u64> = status.voters.iter().chain(status.learners.iter()).map(|node| node.0).collect();
    if members != running || table.nodes().count() != running.len() {
        return Some(format!("the control group has {} members for {} ingesters", members.len(), running.len()));
    }
    let zones: BTreeSet<&String> = table.nodes().map(|(_, known)| &known.zone).collect();
    let voting = status.voters.iter().filter_map(|node| table.node(node.0)).map(|known| &known.zone);
    let is_spread = status.voters.len() == 3 && voting.collect::<BTreeSet<_>>() == zones;
    (!is_spread).then(|| format!("the control group has the voters {:?}", status.voters))
}

/// Replicas may differ by one within a zone, and leaderships by one among all ingesters.
fn find_uneven_ingester(sim: &Simulation, table: &PlacementTable, signal: Signal) -> Option<String> {
    let held = count_held_shards(sim, table, signal);
    let shards = table.writable().count(signal) as usize;
    if shards < held.len() {
        return Some(format!("{} ingesters have only {shards} shards of {signal}", held.len()));
    }
    let fewest_leaders = held.values().map(|shards| shards.leaders).min()?;
    table.nodes().find_map(|(node, known)| {
        let in_zone = table.nodes().filter(|(_, other)| other.zone == known.zone);
        let fewest_replicas = in_zone.map(|(other, _)| held[&other].replicas).min()?;
        let HeldShards { replicas, leaders } = held[&node];
        let is_uneven = replicas > fewest_replicas + 1 || leaders > fewest_leaders + 1;
        is_uneven.then(|| format!("{} holds {replicas} shards of {signal}, and leads {leaders}", known.name))
    })
}

/// Returns the shards of each ingester in the table.
pub fn count_held_shards(sim: &Simulation, table: &PlacementTable, signal: Signal) -> BTreeMap<u64, HeldShards> {
    let leaders = sim.serving_leaders();
    let mut held: BTreeMap<u64, HeldShards> = table.nodes().map(|(node, _)| (node, HeldShards::default())).collect();
    for group in table.writable().shards(signal).filter_map(|shard| leaders.get(&shard.group())) {
        let status = group.status();
        for voter in status.voters.iter() {
            let shards = held.entry(voter.0).or_default();
            shards.replicas += 1;
            shards.leaders += usize::from(status.leader == Some(*voter));
        }
    }
    held
}

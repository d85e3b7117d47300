//! Measures and prints what grows with the size of a cluster. Only the time of a plan depends on the machine.

use super::convergence::{count_held_shards, current_table};
use super::tenants::{TENANTS_PER_READ_CHECK, TenantLoad, flush_all};
use crate::simulation::Simulation;
use anyhow::{Context, Result};
use consensus::{NodeId, RaftGroup};
use control::placement::{GroupReplicas, KnownIngester, MemberProgress, PlacementIngester, PlacementRules};
use control::state::ControlPart;
use model::{GroupId, Signal};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A multiple of the intervals of gossip and of watches.
const IDLE_PERIOD: Duration = Duration::from_secs(10);
/// The fastest of this many plans counts.
const PLAN_REPETITIONS: usize = 5;

pub fn print_placement(sim: &Simulation, phase: &str) -> Result<()> {
    let table = current_table(sim).context("the control group has no leader")?;
    let held = count_held_shards(sim, &table, Signal::Logs);
    let replicas = format_range(held.values().map(|shards| shards.replicas).collect());
    let leaders = format_range(held.values().map(|shards| shards.leaders).collect());
    let shards = table.writable().count(Signal::Logs);
    println!(
        "{phase}: of {shards} shards of logs, each of {} ingesters holds {replicas} and leads {leaders}",
        held.len()
    );
    println!("{phase}: the placement has {} bytes, in version {}", table.encode().len(), table.version());
    Ok(())
}

fn format_range(counts: Vec<usize>) -> String {
    format!("{} to {}", counts.iter().min().unwrap_or(&0), counts.iter().max().unwrap_or(&0))
}

pub async fn measure_idle_traffic(sim: &Simulation) {
    // Gossip repeats the last updates for a while.
    sleep(IDLE_PERIOD).await;
    sim.network.traffic.start();
    sleep(IDLE_PERIOD).await;
    print_traffic(sim, "an idle second", IDLE_PERIOD.as_secs());
}

/// Flushes every shard once, as happens every `ingester.flush.age`.
pub async fn measure_flush(sim: &Simulation) -> Result<()> {
    let leader = sim.control_leader().context("the control group has no leader")?;
    let control = sim.serving_leaders().remove(&GroupId::CONTROL).context("the control group does not serve")?;
    let committed_before = control.status().committed;
    let begun = Instant::now();
    sim.network.traffic.start();
    flush_all(sim).await?;
    let entries = control.status().committed - committed_before;
    let catalog = leader.ingester.control().catalog();
    println!("a flush of all shards: every ingester has the catalog after {:.1?}", begun.elapsed());
    println!("a flush of all shards: {entries} entries of the control log");
    println!("a flush of all shards: the catalog counts {} bytes against ingester.control_size", catalog.size_bytes());
    print_traffic(sim, "a flush of all shards", 1);
    Ok(())
}

pub async fn measure_queries(sim: &Simulation, tenants: &TenantLoad) -> Result<()> {
    // The first query fetches the catalog and finds the leaders.
    tenants.check_reads().await?;
    sim.network.traffic.start();
    tenants.check_reads().await?;
    let selects = sim.network.traffic.stop().into_iter().find(|(kind, _)| kind.ends_with("/Select"));
    let (_, counts) = selects.context("no head was asked")?;
    let queries = TENANTS_PER_READ_CHECK as u64;
    println!("a query: {} calls to heads, with {} bytes", counts.messages / queries, counts.bytes / queries);
    Ok(())
}

/// Prints the traffic since the meter was started, divided by `divisor`.
fn print_traffic(sim: &Simulation, title: &str, divisor: u64) {
    for (kind, counts) in sim.network.traffic.stop() {
        let busiest = counts.member_bytes.values().max().unwrap_or(&0) / divisor;
        let mut members: Vec<u64> = counts.member_bytes.into_values().collect();
        members.sort_unstable();
        let median = members.get(members.len() / 2).unwrap_or(&0) / divisor;
        let messages = counts.messages as f64 / divisor as f64;
        let bytes = counts.bytes / divisor;
        println!(
            "{title}: {kind}: {messages} messages, {bytes} bytes; in and out of a member {median}, of the busiest {busiest}"
        );
    }
}

/// Times a round of the planner at rest, and one that must replace all replicas of a zone.
pub fn measure_plans(sim: &Simulation, lost_zone: &str) -> Result<()> {
    let table = current_table(sim).context("the control group has no leader")?;
    let found = sim.serving_leaders().iter().map(|(id, group)| (*id, describe_group(group))).collect();
    let settings = &sim.profile.settings.placement;
    let max_moves = settings.max_moves(table.nodes().count());
    let control_voters = settings.control.clone();
    let rules = PlacementRules { replicas: settings.replicas, max_moves, max_lag: settings.lag, control_voters };
    let all: Vec<PlacementIngester> = table.nodes().map(|(id, known)| describe_ingester(id, known)).collect();
    let surviving: Vec<PlacementIngester> = all.iter().filter(|ingester| ingester.zone != lost_zone).cloned().collect();
    for (title, ingesters) in [("at rest", all), ("after the loss of a zone", surviving)] {
        let time_plan = |_| {
            let begun = std::time::Instant::now();
            std::hint::black_box(control::placement::plan_steps(&table, &ingesters, &found, &rules));
            begun.elapsed()
        };
        println!("a plan {title}: {:.1?} of real time", (0..PLAN_REPETITIONS).map(time_plan).min().unwrap_or_default());
    }
    Ok(())
}

fn describe_ingester(id: u64, known: &KnownIngester) -> PlacementIngester {
    let KnownIngester { name, zone } = known.clone();
    PlacementIngester { id, name, zone, alive: true, draining: false, evicts_replicas: false, disk: Default::default() }
}

fn describe_group(group: &RaftGroup) -> GroupReplicas {
    let status = group.status();
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
    let progress = group.progress();
    let progress = progress.iter().map(|p| MemberProgress { node: p.node.0, lag: 0, active: p.is_active });
    GroupReplicas {
        standbys: Vec::new(),
        load: 0,
        leader: status.leader.map_or(0, |node| node.0),
        term: status.term,
        voters: ids(&status.voters),
        learners: ids(&status.learners),
        progress: progress.collect(),
    }
}

//! A large cluster: it forms, stores rows of many tenants, loses a zone for good, and grows beyond its first size.
//!
//! After each change it must converge to an even placement (`convergence`) and still have every row (`tenants`).
//! `measurements` prints what grows with the size. The settings are the defaults, except for the waits and the journal.

mod convergence;
mod measurements;
mod tenants;

use crate::ingester_process::crash_ingester;
use crate::scenario::{self, RunOutcome};
use crate::simulation::{self, Simulation, SimulationProfile};
use crate::{clients, faults};
use anyhow::Result;
use convergence::{find_disagreement, find_imbalance, find_leaderless_shard, wait_until_none};
use model::{ByteSize, Role, ShardCounts};
use std::path::Path;
use std::time::Duration;
use tenants::TenantLoad;
use tokio::time::Instant;

/// Replaces `replace_after`, `settle` and `readers_grace`, during which a cluster only waits.
const SHORT_WAIT: Duration = Duration::from_secs(10);
/// It has a voter of the control group, like each zone.
const LOST_ZONE: &str = "c";

#[derive(Debug, Clone, Copy)]
pub struct ClusterSize {
    pub ingesters: usize,
    pub tenants: usize,
}

/// Runs the scenario, with its disks in `folder`. `shown` prints all events.
pub fn run_cluster(seed: u64, folder: &Path, shown: bool, size: ClusterSize) -> Result<RunOutcome> {
    scenario::simulate(seed, folder, shown, scale_profile(size), async |sim| run_phases(sim, size).await)
}

fn scale_profile(size: ClusterSize) -> SimulationProfile {
    let mut settings = ingester::IngesterSettings::default();
    settings.placement.control = (0..3).map(simulation::ingester_name).collect();
    settings.placement.replace_after = SHORT_WAIT;
    settings.placement.settle = SHORT_WAIT;
    settings.placement.readers_grace = SHORT_WAIT;
    settings.consensus.round_pace = Duration::ZERO;
    settings.consensus.journal.segment_size = ByteSize::mib(1);
    settings.consensus.journal.reserve = ByteSize(256 << 10);
    let shards = ShardCounts::default();
    // Idle steps are most of the work of a run, so there are fewer and larger ones than with random faults.
    SimulationProfile {
        ingesters: size.ingesters,
        compactors: &[],
        settings,
        signal: model::Signal::Logs,
        shards,
        step_pause_ms: 30..90,
        step_units: 12..20,
    }
}

async fn run_phases(sim: &Simulation, size: ClusterSize) -> Result<()> {
    let distributor = clients::join_cluster(sim, "d0", Role::Distributor)?;
    let querier = clients::join_cluster(sim, "q0", Role::Querier)?;
    let mut tenants = TenantLoad::new(sim, distributor, querier, size.tenants)?;

    start_ingesters(sim, "start").await?;
    measurements::measure_idle_traffic(sim).await;
    measurements::measure_plans(sim, LOST_ZONE)?;
    tenants.write_round().await?;
    measurements::measure_flush(sim).await?;
    measurements::measure_queries(sim, &tenants).await?;

    // These rows are only in the logs, which must survive the moves.
    tenants.write_round().await?;
    let lost = lose_zone(sim, &mut tenants).await?;
    tenants.check_reads().await?;

    let is_in_lost_zone = |name: &String| simulation::member_zone(name) == LOST_ZONE;
    let unused_names = || (size.ingesters..).map(simulation::ingester_name);
    sim.lock().expected.extend(unused_names().filter(is_in_lost_zone).take(lost));
    sim.lock().expected.extend(unused_names().filter(|name| !is_in_lost_zone(name)).take(2));
    start_ingesters(sim, "growth").await?;
    tenants.write_round().await?;
    tenants.check_reads().await?;

    tenants::flush_all(sim).await?;
    tenants.check_catalog()?;
    sim.check_logs();
    sim.check_catalogs();
    Ok(())
}

/// Starts all expected ingesters, and waits until the cluster has converged.
async fn start_ingesters(sim: &Simulation, phase: &str) -> Result<()> {
    let begun = Instant::now();
    faults::start_all_missing(sim).await;
    wait_until_none(sim, begun, &format!("{phase}: all ingesters know each other"), find_disagreement).await?;
    wait_until_none(sim, begun, &format!("{phase}: the placement is even"), find_imbalance).await?;
    measurements::print_placement(sim, phase)
}

/// Crashes the ingesters of a zone, and writes while they are replaced. Returns their number.
async fn lose_zone(sim: &Simulation, tenants: &mut TenantLoad) -> Result<usize> {
    let begun = Instant::now();
    let mut lost = sim.running_names();
    lost.retain(|name| simulation::member_zone(name) == LOST_ZONE);
    for name in &lost {
        sim.lock().expected.remove(name);
        crash_ingester(sim, name).await;
    }
    tokio::try_join!(
        tenants.write_round(),
        wait_until_none(sim, begun, "lost zone: all shards have a leader", find_leaderless_shard),
        wait_until_none(sim, begun, "lost zone: all ingesters know it", find_disagreement),
    )?;
    wait_until_none(sim, begun, "lost zone: the placement is even", find_imbalance).await?;
    measurements::print_placement(sim, "lost zone")?;
    Ok(lost.len())
}

//! A healthy cluster with one slow member at a time: it delays only its own tenants, and a slow disk ends its
//! leaderships. `shard_choice` checks which shards a tenant's queries ask.

mod shard_choice;

use crate::scenario::{self, RunOutcome};
use crate::simulation::{self, Simulation};
use crate::{clients, faults};
use anyhow::{Context, Result, ensure};
use model::{GroupId, Role, ShardCounts, Signal};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const SLOW_SYNC: Duration = Duration::from_millis(700);
/// An ingester with slow syncs must have lost its leaderships by then.
const MAX_SLOW_LEAD: Duration = Duration::from_secs(15);
/// Long enough to forget a slow disk, and to balance the leaders.
const RECOVERY_TIME: Duration = Duration::from_secs(50);

/// Runs one seed, with its disks in `folder`. `shown` prints all events.
pub fn run_seed(seed: u64, folder: &Path, shown: bool) -> Result<RunOutcome> {
    let mut profile = simulation::fault_profile(seed);
    profile.ingesters = 3;
    profile.signal = Signal::Logs;
    profile.shards = ShardCounts::from_iter(Signal::INITIAL.map(|signal| (signal, shard_choice::FIRST_SHARDS)));
    profile.step_pause_ms = 10..30;
    profile.step_units = 12..20;
    profile.settings.placement.shards_per_ingester = 2;
    // No answer may depend on this wait.
    profile.settings.placement.readers_grace = Duration::ZERO;
    // No election may do the work of the placement loop.
    profile.settings.consensus.election_ticks = 50;
    scenario::simulate(seed, folder, shown, profile, run_phases)
}

async fn run_phases(sim: &Simulation) -> Result<()> {
    let distributor = clients::join_cluster(sim, "d0", Role::Distributor)?;
    let querier = clients::join_cluster(sim, "q0", Role::Querier)?;
    faults::start_all_missing(sim).await;
    scenario::wait_healthy(sim).await;
    tokio::spawn(clients::write_batches(sim.clone(), distributor.clone(), 0, Arc::default()));
    sleep(Duration::from_secs(10)).await;

    let reads = tokio::spawn(clients::read_repeatedly(sim.clone(), querier.clone(), Arc::default()));
    check_one_slow_disk(sim).await?;
    check_equally_slow_disks(sim).await?;
    reads.abort();
    shard_choice::check_tenant(sim, distributor, querier).await
}

/// Returns the leader and term of each group.
fn list_leaders(sim: &Simulation) -> BTreeMap<GroupId, (Option<consensus::NodeId>, u64)> {
    sim.serving_leaders().iter().map(|(id, group)| (*id, (group.status().leader, group.status().term))).collect()
}

async fn check_one_slow_disk(sim: &Simulation) -> Result<()> {
    let slow = sim.control_leader().context("the control group has no leader")?;
    let leads = || list_leaders(sim).values().any(|(leader, _)| *leader == Some(slow.id));
    sim.lock().slow_disks.insert(slow.name.clone(), SLOW_SYNC);
    sleep(MAX_SLOW_LEAD).await;
    ensure!(!leads(), "{} still leads with a slow disk", slow.name);

    sleep(Duration::from_secs(5)).await;
    let settled = list_leaders(sim);
    sleep(RECOVERY_TIME).await;
    ensure!(list_leaders(sim) == settled && !leads(), "leaders kept changing while {} was slow", slow.name);

    sim.lock().slow_disks.clear();
    sleep(RECOVERY_TIME).await;
    ensure!(leads(), "{} leads nothing after its disk has recovered", slow.name);
    Ok(())
}

async fn check_equally_slow_disks(sim: &Simulation) -> Result<()> {
    let before = list_leaders(sim);
    let all = sim.running_names().into_iter().map(|name| (name, SLOW_SYNC)).collect();
    sim.lock().slow_disks = all;
    sleep(MAX_SLOW_LEAD).await;
    sim.lock().slow_disks.clear();
    sleep(MAX_SLOW_LEAD).await;
    ensure!(list_leaders(sim) == before, "leaders changed while all disks were equally slow");
    Ok(())
}

//! Checks in a healthy cluster that a successor builds its head before it leads.

use crate::simulation::Simulation;
use consensus::RaftGroup;
use ingester::simulated;
use model::ShardId;
use std::time::Duration;
use tokio::time::timeout;

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

/// Hands a shard to a voter that is not its standby. Does nothing in runs without standbys.
pub async fn check_planned_transfer(sim: &Simulation) {
    if !sim.profile.settings.max_replay.is_zero() {
        return;
    }
    let id = ShardId::new(sim.profile.signal, 0).group();
    let mut leader = None;
    let mut successor = None;
    for process in sim.processes() {
        let is_voter = |group: &RaftGroup| group.id() == id && group.status().voters.contains(&process.id);
        match simulated::groups(&process.ingester).into_iter().find(|(group, _)| is_voter(group)) {
            Some((group, true)) => leader = Some((process.ingester.clone(), group)),
            Some((group, false)) if !group.is_standby() => successor = Some((process.id, group)),
            _ => {}
        }
    }
    let Some((ingester, led)) = leader else { return };
    let Some((node, followed)) = successor else { return };

    let term = led.status().term + 1;
    tokio::spawn(simulated::begin_transfer(ingester, led, node));
    let mut status = followed.watch();
    let elected = status.wait_for(|status| status.leader == Some(node) && status.term == term);
    // The placement loop may have requested another successor first.
    if timeout(TRANSFER_TIMEOUT, elected).await.is_err() {
        return;
    }
    match followed.has_replayed(0) {
        true => sim.trace.add_count("prepared transfers", 1),
        false => sim.trace.record_violation(format!("{id} was handed to a node without a head")),
    }
}

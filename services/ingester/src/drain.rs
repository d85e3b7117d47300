//! Drains this ingester. It only sets a flag in its group reports; the placement loop then moves the replicas.
//!
//! The flag is not stored. An ingester that was removed and is started again later takes replicas like a new one.

use crate::error::IngesterError;
use crate::ingester::Ingester;
use crate::settings::PlacementSettings;
use mesh::{GroupReports, Mesh};
use model::GroupId;

/// Fails with the reason if the other ingesters cannot take over. Returns a warning if they have too few zones.
pub(crate) async fn check_other_ingesters(mesh: &Mesh, settings: &PlacementSettings) -> Result<Option<String>, String> {
    let me = mesh.me();
    let GroupReports { replies, silent } = GroupReports::fetch(mesh, Some(GroupId::CONTROL)).await;
    // For ingesters that are slow to answer, gossip tells whether they stay.
    let members = mesh.members().borrow().clone();
    let slow = silent.iter().filter_map(|name| members.by_name(name));
    let mut zones: Vec<String> =
        slow.filter(|member| !member.draining && member.id != me.id).map(|member| member.zone.clone()).collect();
    for (member, reply) in replies {
        if !reply.evicts_replicas() && member.id != me.id {
            zones.push(member.zone.clone());
        }
    }
    for (needed, key) in [(settings.replicas, "replicas"), (settings.control.len(), "control")] {
        if zones.len() < needed {
            return Err(format!(
                "{} ingesters would remain, and {needed} are needed (ingester.placement.{key}); add one first. A \
                 restart needs no drain",
                zones.len()
            ));
        }
    }
    zones.sort_unstable();
    zones.dedup();
    Ok((!zones.contains(&me.zone) && zones.len() < settings.replicas)
        .then(|| format!("no ingester remains in zone {}, so shards will have several replicas in one zone", me.zone)))
}

pub async fn set_draining(ingester: &Ingester, mesh: &Mesh, is_draining: bool) {
    ingester.set_evicts_replicas(is_draining);
    mesh.set_draining(is_draining).await;
    match is_draining {
        true => tracing::info!("drain started; replicas move to other ingesters"),
        false => tracing::info!("drain undone; replicas move back"),
    }
}

/// The shards that are placed on this node, and the control group until it confirms that this node has no vote.
pub async fn remaining_groups(ingester: &Ingester) -> Result<Vec<u64>, IngesterError> {
    let me = ingester.me();
    let control = ingester.control().group()?;
    let is_current = ingester.control().confirmed_table().await.is_some();
    let may_vote = !is_current || control.status().voters.contains(&me);
    let table = ingester.control().table().borrow().clone();
    let shards = table.groups().filter(|(_, placed)| placed.nodes.contains(&me.0)).map(|(group, _)| group.0);
    Ok(may_vote.then_some(GroupId::CONTROL.0).into_iter().chain(shards).collect())
}

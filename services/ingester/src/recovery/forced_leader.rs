//! Makes this node the leader of a group without a majority, and fits its log to the object store.

use super::plan::{check_settled, needs_recovery};
use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::ingester::Ingester;
use crate::stop_guard::StopNote;
use consensus::{ConsensusError, ForcedLeadership, NodeId, RaftGroup};
use control::catalog::{CatalogCommand, CatalogReply};
use control::placement::{PlacementCommand, PlacementTable};
use control::state::{ControlPart, FeatureVersion};
use integrity::catalog_copies::read_newest_copy;
use mesh::{GroupReports, Mesh};
use model::{GroupId, ShardId};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const REPAIR_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Fails for data that was never migrated. No member gets its placement, so the plan would hide what shards lose.
pub(crate) fn check_migrated(control: &ControlReplica) -> Result<(), IngesterError> {
    if control.is_new() || control.feature_version() >= FeatureVersion::MIGRATING {
        return Ok(());
    }
    let why = "the data is of a release before 0.4.0; recover with that release, and upgrade afterwards";
    Err(IngesterError::RecoveryRefused { why: why.to_owned() })
}

/// Fails if the object store is unavailable, or if it has gone on without this node's replica of the control group.
/// That catalog would name objects that were deleted since, and the compactor would delete those that replaced them.
pub(crate) async fn check_object_store(ingester: &Ingester, group: GroupId) -> Result<(), IngesterError> {
    let store = ingester.bucket_claims().store();
    store.probe().await.map_err(|why| IngesterError::RecoveryRefused { why: why.to_string() })?;
    let status = ingester.control().group()?.status();
    if group != GroupId::CONTROL || status.last == 0 {
        return Ok(());
    }
    // An entry raises the version by one at most.
    let own = ingester.control().catalog().version() + status.last.saturating_sub(status.applied);
    let stored = read_newest_copy(&store, drop).await?.map_or(0, |copy| copy.version());
    if stored <= own {
        return Ok(());
    }
    Err(IngesterError::RecoveryRefused {
        why: format!(
            "the remaining ingesters have version {own} of the catalog, and the object store has version {stored}. To \
             continue from the object store, start them with empty disks and recover again"
        ),
    })
}

/// Returns when the group has a leader. Waits for that without a limit.
pub(crate) async fn force_leader(
    ingester: &Ingester,
    mesh: &Mesh,
    id: GroupId,
    term: u64,
) -> Result<(), IngesterError> {
    if !is_still_stuck(ingester, mesh, id).await? {
        return Ok(());
    }
    let used_through = match ShardId::from_group(id) {
        Some(shard) => prepare_shard(ingester, shard).await?,
        None => prepare_control_group(ingester).await.map(|()| 0)?,
    };
    if !is_still_stuck(ingester, mesh, id).await? {
        return Ok(());
    }
    let survivors = ingester.recovery_ledger().record().survivors.into_iter().map(NodeId).collect();
    let elected = force_election(&ingester.group(id)?, ForcedLeadership { term, survivors, used_through }).await;
    elected.map_err(IngesterError::RaftHost)?;
    tracing::warn!(group = %id, "recovered; this ingester is the only voter until others have caught up");
    repair_catalog(ingester).await
}

/// The plan may be outdated, and a second leader would split the group.
async fn is_still_stuck(ingester: &Ingester, mesh: &Mesh, group: GroupId) -> Result<bool, IngesterError> {
    let table = match group {
        GroupId::CONTROL => Default::default(),
        _ => wait_for_table(ingester).await,
    };
    let reports = GroupReports::fetch_settled(mesh, Some(group)).await;
    check_settled(&reports)?;
    Ok(needs_recovery(&reports, &table, group))
}

/// An ingester that has just started with an empty disk has no copy of the control group yet.
async fn wait_for_table(ingester: &Ingester) -> Arc<PlacementTable> {
    loop {
        match ingester.control().confirmed_table().await {
            Some(table) => return table,
            None => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Opens the shard here if it is not, and returns the last log index that the catalog has rows of.
async fn prepare_shard(ingester: &Ingester, shard: ShardId) -> Result<u64, IngesterError> {
    let control = ingester.control();
    // The lost leader may have uploaded rows that this replica lacks. New rows must not get their indexes.
    add_later_segments(ingester).await?;
    let join = PlacementCommand::Join { group: shard.group(), node: ingester.me().0 };
    control.commit_command(PlacementTable::TAG, join.encode().into(), true).await?;
    while ingester.group(shard.group()).is_err() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(control.confirmed_catalog().await?.shard(shard).through)
}

async fn prepare_control_group(ingester: &Ingester) -> Result<(), IngesterError> {
    if ingester.control().group()?.status().last > 0 {
        return set_needs_repair(ingester, true);
    }
    // The placement loop fills a new control group from the object store.
    let store = ingester.bucket_claims().unguarded_store();
    if let Some(note) = StopNote::read_if_current(store).await? {
        integrity::backup::stage_parts(&note.parts, store).await?;
    }
    Ok(())
}

/// Completes a repair that a restart or an error has interrupted.
pub(crate) async fn resume_catalog_repair(ingester: Ingester) {
    loop {
        sleep(REPAIR_RETRY_DELAY).await;
        if let Err(error) = repair_catalog(&ingester).await {
            tracing::warn!(%error, "cannot take the last changes before the recovery from the object store; will retry");
        }
    }
}

/// Takes from the object store what a lost majority, or lost entries, had committed: tokens may have been revoked, and
/// shards have dropped the rows of segments.
pub(crate) async fn repair_catalog(ingester: &Ingester) -> Result<(), IngesterError> {
    if ingester.recovery_ledger().needs_catalog_repair() {
        let store = ingester.bucket_claims().store();
        ingester.control().catch_up_with_copies(&store).await?;
        add_later_segments(ingester).await?;
        ingester.control().record_fork(&store, ingester.control().catalog().history()).await?;
        set_needs_repair(ingester, false)?;
    }
    Ok(())
}

fn set_needs_repair(ingester: &Ingester, is_needed: bool) -> Result<(), IngesterError> {
    ingester.recovery_ledger().set_needs_catalog_repair(is_needed)?;
    ingester.control().set_awaits_repair(is_needed);
    Ok(())
}

/// A conflict means that another ingester has added the rows meanwhile.
async fn add_later_segments(ingester: &Ingester) -> Result<(), IngesterError> {
    let control = ingester.control();
    let store = ingester.bucket_claims().store();
    let catalog = control.confirmed_catalog().await?;
    for command in integrity::find_later_segments(&store, &catalog).await? {
        let CatalogReply::Refused { mut why } = control.commit_catalog(&command).await? else { continue };
        if let CatalogCommand::OpenGap { gap } = &command {
            why = format!("{} {}, and {why}; put it back", gap.name, gap.cause());
        }
        return Err(IngesterError::CatalogRebuild { why });
    }
    Ok(())
}

async fn force_election(group: &RaftGroup, forced: ForcedLeadership) -> Result<(), ConsensusError> {
    let old_term = forced.term.max(group.status().term);
    let mut status = group.watch();
    group.force_leadership(forced).await?;
    let elected = status.wait_for(|status| status.term > old_term && status.leader.is_some()).await;
    elected.map(drop).map_err(|_| ConsensusError::Stopping)
}

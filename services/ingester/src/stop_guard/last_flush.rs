//! When all ingesters stop, they first move everything to the object store, so that their disks can be deleted.
//!
//! All of them refuse writes. Then the leader of the control group flushes the shards and writes the `stop_note`, while
//! the others keep the majorities up.

use super::stop_note::StopNote;
use crate::api::flush_shards;
use crate::error::IngesterError;
use crate::ingester::Ingester;
use mesh::{GroupReports, Mesh, ShardDirectory};
use model::{GroupId, ShardId};
use transport::v1::StopPhase;

/// Takes the next step. Returns whether the flush is over, with or without success.
pub async fn advance(ingester: &Ingester, mesh: &Mesh, reports: &GroupReports) -> bool {
    ingester.set_stop_phase(StopPhase::Closed);
    let is_done_by_another = reports.replies.iter().any(|(_, reply)| reply.stop_phase() == StopPhase::Flushed);
    if !is_done_by_another && reports.silent.is_empty() && !reports.has_majority(GroupId::CONTROL) {
        tracing::info!("no last flush, because most ingesters have stopped; recent rows stay on the disks");
    } else if !is_done_by_another {
        if ingester.control().leading_term().is_none() || !are_all_closed(reports) {
            return false;
        }
        match flush_and_note(ingester, mesh, reports).await {
            Ok(false) => return false,
            Ok(true) => tracing::info!("all ingesters stop; all rows are in the object store"),
            Err(error) => tracing::error!(%error, "the last flush failed; keep the disks of the ingesters"),
        }
    }
    ingester.set_stop_phase(StopPhase::Flushed);
    true
}

fn are_all_closed(reports: &GroupReports) -> bool {
    reports.silent.is_empty() && reports.replies.iter().all(|(_, reply)| reply.stop_phase() == StopPhase::Closed)
}

/// Returns false if any shard has logged an entry meanwhile. Ingesters accept writes again while another one runs, so
/// only a flush that finds nothing to do proves that no row is left.
async fn flush_and_note(ingester: &Ingester, mesh: &Mesh, before: &GroupReports) -> Result<bool, IngesterError> {
    flush_cluster(ingester, mesh, before).await?;
    let after = GroupReports::fetch(mesh, None).await;
    if !are_all_closed(&after) || log_ends(before) != log_ends(&after) {
        return Ok(false);
    }
    ingester.save_changes().await?;
    StopNote::write(ingester.control(), mesh.cluster(), &ingester.bucket_claims().store()).await.map(|()| true)
}

fn log_ends(reports: &GroupReports) -> Vec<(GroupId, u64)> {
    let shards = reports.leader_statuses().into_iter().filter(|(group, _)| *group != GroupId::CONTROL);
    shards.map(|(group, status)| (group, status.last)).collect()
}

async fn flush_cluster(ingester: &Ingester, mesh: &Mesh, reports: &GroupReports) -> Result<(), IngesterError> {
    let table = ingester.control().table().borrow().clone();
    let shards = table.groups().filter_map(|(group, _)| ShardId::from_group(group));
    let (mut pending, stuck): (Vec<_>, Vec<_>) = shards.partition(|shard| reports.has_majority(shard.group()));
    let directory = ShardDirectory::for_placement(mesh.clone(), table.clone());
    // Large heads take longer than one request waits.
    while !pending.is_empty() {
        let failed = flush_shards(&directory, pending.clone(), true).await;
        if let Some((shard, why)) = failed.first().filter(|_| failed.len() == pending.len()) {
            return Err(IngesterError::NotFlushed { shard: *shard, why: why.clone() });
        }
        pending = failed.into_iter().map(|(shard, _)| shard).collect();
    }
    let why = "most of its replicas are absent".to_owned();
    stuck.first().map_or(Ok(()), |&shard| Err(IngesterError::NotFlushed { shard, why }))
}

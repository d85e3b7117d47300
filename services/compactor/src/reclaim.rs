//! Takes the objects of gaps into the catalog, or gives them up, when an operator says so.
//!
//! An object does not say what it has replaced, or which delete requests came after it. So all of them are listed like
//! imports. Queries and merges drop the rows that then repeat, but deleted rows can return.

use crate::backfill::{BackfillError, acquire_lease, encode_imported, imported_entry, read_current_catalog, read_part};
use crate::compactor::Compactor;
use crate::error::CompactorError;
use crate::gaps;
use crate::merger::BlockMerger;
use axum::extract::{Query, State};
use axum::{Extension, Json};
use block::{BlockError, BlockMeta, ContainerMeta, SegmentReader};
use control::catalog::usage::DAY_MS;
use control::catalog::{
    BlockEntry, Catalog, CatalogCommand, CatalogGap, CatalogReply, GapKind, HistoryCommand, RowPlace,
};
use integrity::reclaim_messages::{ReclaimPlan, ReclaimStep, ReclaimableRows};
use node::WorkKind;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use tenancy::RequestCaller;
use tokio::time::Instant;

/// A request begins no further object after this time, so that it ends before proxies give up.
const MAX_STEP_TIME: Duration = Duration::from_secs(10);

/// A misspelt parameter must not bring back rows that were to be given up.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReclaimParams {
    #[serde(default)]
    discard: bool,
    #[serde(default)]
    after: String,
}

/// `GET /compactor/reclaim`. Lists the bucket, because the janitor may not have seen the last objects yet.
pub async fn show_plan(State(compactor): State<Compactor>) -> Result<Json<ReclaimPlan>, BackfillError> {
    let merger = &compactor.merger;
    merger.store.check_owner().await.map_err(CompactorError::from)?;
    let listed = integrity::list_stored_objects(&merger.store).await;
    let listed = listed.map_err(|source| CompactorError::Check { name: "the bucket".into(), source })?;
    gaps::place_segments(merger, &read_current_catalog(merger).await?, &listed).await?;
    gaps::keep_unknown_objects(merger, &read_current_catalog(merger).await?, &listed).await?;
    Ok(Json(summarize_gaps(&read_current_catalog(merger).await?)))
}

/// `POST /compactor/reclaim`. Each gap closes in one command, so an interrupted request can be repeated.
pub async fn close_gaps(
    State(compactor): State<Compactor>,
    Extension(caller): Extension<RequestCaller>,
    Query(ReclaimParams { discard, after }): Query<ReclaimParams>,
) -> Result<Json<ReclaimStep>, BackfillError> {
    let merger = &compactor.merger;
    merger.store.check_owner().await.map_err(CompactorError::from)?;
    let event = if discard { "gaps given up" } else { "objects reclaimed" };
    telemetry::audit(event, caller.name(), format_args!("all gaps after {after:?}"));

    let deadline = Instant::now() + MAX_STEP_TIME;
    let catalog = read_current_catalog(merger).await?;
    let mut missing = Vec::from_iter(catalog.gaps().map(|gap| &**gap));
    missing.retain(|gap| matches!(gap.kind, GapKind::MissingSegments(_)));
    let mut chosen = Vec::from_iter(catalog.gaps());
    chosen.retain(|gap| gap.name > after && (discard || (gap.can_be_filled() && gap.entries().is_none())));

    let mut step = ReclaimStep::default();
    for gap in chosen {
        let lease = acquire_lease(merger).await?;
        // The log indexes of another installation say nothing about these segments.
        let missing = if catalog.has_history_of(&gap.name) { &mut missing } else { &mut Vec::new() };
        let closed = match discard {
            true => lease.run_while_held(commit(merger, lease.epoch, vec![gap.name.clone()], Vec::new())).await,
            false => lease.run_while_held(reclaim_object(merger, lease.epoch, &gap.name, missing)).await,
        };
        match closed {
            Ok(()) => step.closed_gaps += 1,
            Err(error) => step.failures.push(format!("{}: {error}", gap.name)),
        }
        if Instant::now() >= deadline {
            step.continue_after = Some(gap.name.clone());
            break;
        }
    }
    Ok(Json(step))
}

fn summarize_gaps(catalog: &Catalog) -> ReclaimPlan {
    let mut by_tenant = BTreeMap::new();
    for gap in catalog.gaps().filter(|gap| gap.can_be_filled()) {
        let signal = gap.signal();
        let [min_ms, max_ms] = [gap.min, gap.max].map(|time| time / signal.units_per_milli());
        for tenant in gap.tenants().unwrap_or_default() {
            let first = ReclaimableRows { tenant: tenant.clone(), signal, objects: 0, min_ms, max_ms };
            let rows = by_tenant.entry((tenant, signal)).or_insert(first);
            rows.objects += 1;
            rows.min_ms = rows.min_ms.min(min_ms);
            rows.max_ms = rows.max_ms.max(max_ms);
        }
    }
    let other_gaps = catalog.gaps().filter(|gap| !gap.can_be_filled() || gap.tenants().is_none()).count() as u64;
    ReclaimPlan { reclaimable: by_tenant.into_values().collect(), other_gaps }
}

/// A block is listed where it lies. It also closes the gaps in `missing` that its merge accounts for.
async fn reclaim_object(
    merger: &BlockMerger,
    epoch: u64,
    name: &str,
    missing: &mut Vec<&CatalogGap>,
) -> Result<(), CompactorError> {
    let object = merger.store.object(name);
    let reader = merger.compute.run(WorkKind::Compactions, move || SegmentReader::open_correcting(object)).await?;
    let directory = reader.directory().clone();
    let mut gaps = vec![name.to_owned()];
    let (ContainerMeta::Block(meta), [part]) = (&directory.meta, &directory.parts[..]) else {
        return commit(merger, epoch, gaps, split_segment(merger, epoch, reader).await?).await;
    };

    let block = imported_entry(name.to_owned(), merger.store.size(name).await?, meta, part, place_of_block(meta));
    gaps.extend(missing.iter().filter(|gap| was_merged_by(gap, meta)).map(|gap| gap.name.clone()));
    commit(merger, epoch, gaps, vec![block]).await?;
    missing.retain(|gap| !was_merged_by(gap, meta));
    Ok(())
}

/// Uploads a block for each tenant. The segment itself has no place, because its log indexes are another history's.
async fn split_segment(
    merger: &BlockMerger,
    epoch: u64,
    reader: SegmentReader,
) -> Result<Vec<BlockEntry>, CompactorError> {
    let signal = reader.directory().meta.signal();
    let read_parts = move || -> Result<Vec<_>, BlockError> {
        reader.directory().parts.iter().filter(|entry| entry.rows > 0).map(|entry| read_part(&reader, entry)).collect()
    };

    let mut blocks = Vec::new();
    for part in merger.compute.run(WorkKind::Compactions, read_parts).await? {
        let day = day_of(part.times.max / signal.units_per_milli());
        let (block, data) = encode_imported(signal, part, day, epoch, blocks.len() as u32);
        merger.store.put_body(&block.name, data).await?;
        blocks.push(block);
    }
    Ok(blocks)
}

fn place_of_block(meta: &BlockMeta) -> RowPlace {
    if integrity::is_block_of_counts(meta) {
        return RowPlace::of_reclaimed_counts(meta.epoch);
    }
    RowPlace::of_import(meta.signal, day_of(meta.created), meta.epoch)
}

/// Segments are merged in order, so those up to a block's last log index were deleted and not lost.
fn was_merged_by(gap: &CatalogGap, meta: &BlockMeta) -> bool {
    let Some(entries) = gap.entries().filter(|entries| entries.shard.signal == meta.signal) else { return false };
    meta.flushed.iter().any(|&(index, through)| index == entries.shard.index && entries.through <= through)
}

fn day_of(unix_ms: i64) -> u32 {
    u32::try_from(unix_ms / DAY_MS).unwrap_or(0)
}

async fn commit(
    merger: &BlockMerger,
    epoch: u64,
    gaps: Vec<String>,
    blocks: Vec<BlockEntry>,
) -> Result<(), CompactorError> {
    let command = HistoryCommand::Reclaim { epoch, gaps, blocks };
    match merger.control.propose(&CatalogCommand::History { command }).await? {
        CatalogReply::Done { .. } => Ok(()),
        CatalogReply::Gone { .. } => Err(CompactorError::Refused("the gaps have changed meanwhile".to_owned())),
        CatalogReply::Refused { why } => Err(CompactorError::Refused(why)),
        _ => Err(CompactorError::LeaseLost { epoch }),
    }
}

//! The differences between two catalogs. A flush is one segment, the position of its shard, and its tenants' usage.

use super::repeats::RepeatsChange;
use super::{BackupMark, Catalog};
use crate::catalog::compaction_lease::{CompactionLease, MergeLeases};
use crate::catalog::counts::TenantCounts;
use crate::catalog::entry::{BlockEntry, DerivedEntry, SegmentEntry, ShardEntry};
use crate::catalog::gap::CatalogGap;
use crate::catalog::history::HistoryEnd;
use crate::catalog::installation_id::InstallationId;
use crate::catalog::merge_records::MergeRecord;
use crate::catalog::usage::IntakeChange;
use crate::deletes::DeleteRequests;
use crate::state::collections::{list_changes, map_changes, set_in_list, set_in_map, value_change};
use model::{ShardId, TenantId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CatalogChange {
    Segment(Arc<SegmentEntry>),
    SegmentRemoved(Arc<str>),
    Block(Arc<BlockEntry>),
    BlockRemoved(Arc<str>),
    Derived(String, Option<Arc<DerivedEntry>>),
    Gap(String, Option<Arc<CatalogGap>>),
    Shard(ShardId, ShardEntry),
    /// Also carries the counts of a tenant, and the marks of backups. A member of 0.4.0 would refuse a further variant.
    MaintenanceLease {
        #[serde(flatten)]
        lease: CompactionLease,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        counts: Option<(TenantId, Option<Arc<TenantCounts>>)>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        backup_marks: Option<Arc<Vec<BackupMark>>>,
    },
    MergeLeases(MergeLeases),
    Deletes(Arc<DeleteRequests>),
    MergeRecord(u64, Option<Arc<MergeRecord>>),
    Intake(IntakeChange),
    Installation(Option<InstallationId>),
    EndedHistories(Arc<Vec<HistoryEnd>>),
    Discarded(String, Option<u64>),
    Repeats(RepeatsChange),
    Version(u64),
}

pub(super) fn find_changes<'a>(older: &'a Catalog, newer: &'a Catalog) -> impl Iterator<Item = CatalogChange> + 'a {
    let segments = map_changes(&older.segments, &newer.segments)
        .map(|(name, segment)| segment.map_or(CatalogChange::SegmentRemoved(name), CatalogChange::Segment));
    let blocks = (newer.blocks.changes_since(&older.blocks))
        .map(|(name, block)| block.map_or(CatalogChange::BlockRemoved(name), CatalogChange::Block));
    let derived = map_changes(&older.derived, &newer.derived).map(|(name, entry)| CatalogChange::Derived(name, entry));
    let gaps = map_changes(&older.gaps, &newer.gaps).map(|(name, gap)| CatalogChange::Gap(name, gap));
    let discarded =
        map_changes(&older.discarded, &newer.discarded).map(|(name, version)| CatalogChange::Discarded(name, version));
    let counts = map_changes(&older.counts, &newer.counts).map(|own| CatalogChange::MaintenanceLease {
        lease: newer.lease.clone(),
        counts: Some(own),
        backup_marks: None,
    });
    let shards = (newer.shards().filter(|shard| !older.shards.contains(shard)))
        .map(|(shard, entry)| CatalogChange::Shard(shard, entry));
    let merge_records = list_changes(&older.merge_records.0, &newer.merge_records.0, |record| &record.version)
        .map(|(version, record)| CatalogChange::MergeRecord(*version, record.cloned()));
    let intake = newer.intake.changes_since(&older.intake).map(CatalogChange::Intake);
    let has_same_deletes = Arc::ptr_eq(&older.deletes, &newer.deletes) || older.deletes == newer.deletes;
    let backup_marks = value_change(&older.backup_marks, &newer.backup_marks);
    let sends_lease = older.lease != newer.lease || backup_marks.is_some();
    let values = [
        sends_lease.then(|| CatalogChange::MaintenanceLease { lease: newer.lease.clone(), counts: None, backup_marks }),
        value_change(&older.merges, &newer.merges).map(CatalogChange::MergeLeases),
        (!has_same_deletes).then(|| CatalogChange::Deletes(newer.deletes.clone())),
        value_change(&older.installation, &newer.installation).map(CatalogChange::Installation),
        value_change(&older.ended_histories, &newer.ended_histories).map(CatalogChange::EndedHistories),
        value_change(&older.version, &newer.version).map(CatalogChange::Version),
    ];
    let repeats = newer.settled.changes_since(&older.settled).into_iter().map(CatalogChange::Repeats);
    let objects = segments.chain(blocks).chain(derived).chain(gaps).chain(discarded).chain(counts).chain(repeats);
    objects.chain(shards).chain(merge_records).chain(intake).chain(values.into_iter().flatten())
}

pub(super) fn apply_change(catalog: &mut Catalog, change: CatalogChange) {
    match change {
        CatalogChange::Segment(segment) => drop(catalog.segments.insert(segment.name.as_str().into(), segment)),
        CatalogChange::SegmentRemoved(name) => drop(catalog.segments.remove(&name)),
        CatalogChange::Block(block) => catalog.blocks.insert(block),
        CatalogChange::BlockRemoved(name) => catalog.blocks.remove(&name),
        CatalogChange::Derived(name, entry) => drop(set_in_map(&mut catalog.derived, name, entry)),
        CatalogChange::Gap(name, gap) => drop(set_in_map(&mut catalog.gaps, name, gap)),
        CatalogChange::Shard(shard, entry) => catalog.set_shard(shard, entry),
        CatalogChange::MaintenanceLease { lease, counts, backup_marks } => {
            catalog.lease = lease;
            if let Some(marks) = backup_marks {
                catalog.backup_marks = marks;
            }
            if let Some((tenant, own)) = counts {
                set_in_map(&mut catalog.counts, tenant, own);
            }
        }
        CatalogChange::MergeLeases(leases) => catalog.merges = leases,
        CatalogChange::Deletes(deletes) => catalog.deletes = deletes,
        CatalogChange::MergeRecord(version, record) => {
            set_in_list(&mut catalog.merge_records.0, |record| &record.version, &version, record);
        }
        CatalogChange::Intake(change) => catalog.intake.apply_change(change),
        CatalogChange::Installation(installation) => catalog.installation = installation,
        CatalogChange::EndedHistories(ended) => catalog.ended_histories = ended,
        CatalogChange::Discarded(name, version) => _ = set_in_map(&mut catalog.discarded, name, version),
        CatalogChange::Repeats(change) => catalog.settled.apply(change),
        CatalogChange::Version(version) => catalog.version = version,
    }
}

//! The catalog's state machine.

mod backup_marks;
mod changes;
mod counts;
mod derived;
mod duplicates;
mod gaps;
mod histories;
mod imports;
mod removed_rows;
mod repeats;

pub use backup_marks::BackupMark;
pub use changes::CatalogChange;

use crate::catalog::block_index::BlockIndex;
use crate::catalog::command::{CatalogCommand, CatalogReply};
use crate::catalog::compaction_lease::{CompactionLease, MergeLeases};
use crate::catalog::counts::{CountCommand, TenantCounts};
use crate::catalog::entry::{BlockEntry, DerivedEntry, SegmentEntry, ShardEntry};
use crate::catalog::gap::{CatalogGap, GapKind};
use crate::catalog::history::HistoryEnd;
use crate::catalog::installation_id::InstallationId;
use crate::catalog::merge_records::{MergeRecord, MergeRecords};
use crate::catalog::replacement;
use crate::catalog::usage::RecentIntake;
use crate::deletes::DeleteRequests;
use crate::state::collections::OrdMap;
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, ShardId, Signal, TenantId};
use repeats::{ObjectExchange, SettledParts};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The JSON of a segment without its tenants, and that of one tenant in it.
const SEGMENT_JSON_BYTES: usize = 300;
const TENANT_JSON_BYTES: usize = 150;
const GAP_JSON_BYTES: usize = 250;
const NAME_JSON_BYTES: usize = 80;
/// Leaves the lower half of an epoch as it is, because that orders imported blocks.
const EPOCHS_PER_FORK: u64 = 1 << 32;

/// All segments and blocks, the flush position of each shard, the leases, and the delete requests. Clones share the
/// entries.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Catalog {
    version: u64,
    shards: Vec<(ShardId, ShardEntry)>,
    segments: OrdMap<Arc<str>, Arc<SegmentEntry>>,
    #[serde(default)]
    blocks: BlockIndex,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    derived: OrdMap<String, Arc<DerivedEntry>>,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    gaps: OrdMap<String, Arc<CatalogGap>>,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    counts: OrdMap<TenantId, Arc<TenantCounts>>,
    #[serde(default, skip_serializing_if = "SettledParts::is_empty")]
    settled: SettledParts,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    backup_marks: Arc<Vec<BackupMark>>,
    /// The maintenance lease.
    #[serde(default)]
    lease: CompactionLease,
    #[serde(default)]
    merges: MergeLeases,
    #[serde(default)]
    deletes: Arc<DeleteRequests>,
    #[serde(default, rename = "origins")]
    merge_records: MergeRecords,
    #[serde(default)]
    pub(crate) intake: RecentIntake,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    installation: Option<InstallationId>,
    /// The histories that the current one continues, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ended_histories: Arc<Vec<HistoryEnd>>,
    /// Objects of other histories that may be deleted, with the version at which the catalog let them go.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    discarded: OrdMap<String, u64>,
}

#[derive(Debug, thiserror::Error)]
pub enum CatalogError {
    #[error("the catalog cannot be read: {0}")]
    Unreadable(#[from] serde_json::Error),
}

impl Catalog {
    pub fn version(&self) -> u64 {
        self.version
    }

    /// `None` before the first claim of a bucket, and in a replica that an older version has kept since.
    pub fn installation(&self) -> Option<&InstallationId> {
        self.installation.as_ref()
    }

    /// The flush position of a shard. Zero if it was never flushed.
    pub fn shard(&self, shard: ShardId) -> ShardEntry {
        self.shards.iter().find(|(id, _)| *id == shard).map_or(ShardEntry::default(), |(_, entry)| *entry)
    }

    pub fn segments(&self) -> impl Iterator<Item = &Arc<SegmentEntry>> {
        self.segments.values()
    }

    pub fn segment(&self, name: &str) -> Option<&Arc<SegmentEntry>> {
        self.segments.get(name)
    }

    pub fn blocks(&self) -> impl Iterator<Item = &Arc<BlockEntry>> {
        self.blocks.all()
    }

    /// Ordered by name. The blocks of other tenants do not slow this down.
    pub fn tenant_blocks(&self, tenant: &TenantId, signal: Signal) -> &[Arc<BlockEntry>] {
        self.blocks.of_tenant(tenant, signal)
    }

    /// The blocks of each tenant and signal that has any.
    pub fn blocks_by_tenant(&self) -> impl Iterator<Item = (&TenantId, Signal, &[Arc<BlockEntry>])> {
        self.blocks.groups()
    }

    /// The tenants that have rows in a segment or block.
    pub fn tenants(&self) -> BTreeSet<&TenantId> {
        let in_segments = self.segments().flat_map(|segment| &segment.tenants).map(|entry| &entry.tenant);
        in_segments.chain(self.blocks_by_tenant().map(|(tenant, ..)| tenant)).collect()
    }

    pub fn block(&self, name: &str) -> Option<&Arc<BlockEntry>> {
        self.blocks.get(name)
    }

    /// The size of an object in bytes.
    pub fn object_bytes(&self, name: &str) -> Option<u64> {
        self.segment(name)
            .map(|segment| segment.bytes)
            .or_else(|| self.block(name).map(|block| block.bytes))
            .or_else(|| self.derived_object(name).map(|entry| entry.bytes))
    }

    /// Whether the catalog has an object of this name.
    pub fn contains(&self, name: &str) -> bool {
        self.segments.contains_key(name) || self.block(name).is_some() || self.derived.contains_key(name)
    }

    /// The maintenance lease.
    pub fn maintenance_lease(&self) -> &CompactionLease {
        &self.lease
    }

    /// The leases of running merges.
    pub fn merge_leases(&self) -> &[CompactionLease] {
        &self.merges.held
    }

    /// Whether an object is being merged.
    pub fn is_being_merged(&self, name: &str) -> bool {
        self.merges.lease_on(name).is_some()
    }

    /// The highest epoch of any lease.
    pub fn epoch(&self) -> u64 {
        self.lease.epoch.max(self.merges.epoch)
    }

    /// Rises whenever the log forks. Log indexes and versions are comparable only between two forks.
    pub fn fork_count(&self) -> u64 {
        self.epoch() / EPOCHS_PER_FORK
    }

    /// Whether no merge, import or count can add objects under this epoch any more.
    pub fn has_lease_ended(&self, epoch: u64) -> bool {
        epoch <= self.epoch()
            && self.merges.held.iter().all(|lease| lease.epoch != epoch)
            && !self.is_count_write(epoch)
    }

    pub fn deletes(&self) -> &DeleteRequests {
        &self.deletes
    }

    /// The merges whose blocks were not read back yet.
    pub fn merge_records(&self) -> &[Arc<MergeRecord>] {
        &self.merge_records.0
    }

    /// All shards that were ever flushed.
    pub fn shards(&self) -> impl Iterator<Item = (ShardId, ShardEntry)> {
        self.shards.iter().copied()
    }

    /// Applies a command, encoded by [`CatalogCommand::encode`], to a catalog that is not replicated.
    pub fn apply(&mut self, command: &[u8]) -> CatalogReply {
        self.apply_at(command, FeatureVersion::SUPPORTED)
    }

    fn apply_at(&mut self, command: &[u8], features: FeatureVersion) -> CatalogReply {
        match serde_json::from_slice(command) {
            Ok(command) if features < first_version(&command) => {
                CatalogReply::Refused { why: format!("the cluster has feature version {features}") }
            }
            Ok(CatalogCommand::Add { segment }) => self.add(segment, features),
            Ok(CatalogCommand::Restore { .. }) if self.version > 0 => {
                CatalogReply::Refused { why: format!("the catalog has version {} already", self.version) }
            }
            Ok(CatalogCommand::Restore { catalog }) => {
                *self = catalog.restored_into(self);
                CatalogReply::Done { version: self.version }
            }
            Ok(CatalogCommand::Identify { installation }) => {
                self.installation = Some(installation);
                CatalogReply::Done { version: self.version }
            }
            Ok(
                CatalogCommand::Remove { epoch: Some(epoch), .. }
                | CatalogCommand::Delete { epoch: Some(epoch), .. }
                | CatalogCommand::Settle { epoch, .. }
                | CatalogCommand::CloseGaps { epoch, .. },
            ) if !self.lease.is_held_under(epoch) => CatalogReply::Fenced { epoch: self.lease.epoch },
            Ok(CatalogCommand::Replace { epoch, ref removed, .. }) if !self.may_replace(epoch, removed) => {
                CatalogReply::Fenced { epoch: self.epoch() }
            }
            Ok(CatalogCommand::Remove { mut names, .. }) => {
                names.retain(|name| self.merges.lease_on(name).is_none());
                if features >= FeatureVersion::EXACT_COUNTS {
                    for name in names.chunks(1) {
                        self.pass_on_receipts(name, &mut []);
                    }
                }
                if features >= FeatureVersion::RECOUNTS {
                    self.record_expired_objects(&names);
                }
                self.pass_on_repeats(&ObjectExchange { removed: &names, ..ObjectExchange::default() });
                self.report_expired_lines(&names, &[], &[]);
                self.remove(&names);
                self.increment_version()
            }
            Ok(CatalogCommand::Replace { without, .. }) if !self.deletes.are_open(&without) => CatalogReply::Withdrawn,
            Ok(CatalogCommand::Replace { removed, without, .. }) if !self.counts_allow_merge(&removed, &without) => {
                CatalogReply::Withdrawn
            }
            Ok(CatalogCommand::Replace { removed, settled, .. }) if !self.are_still_settled(&removed, &settled) => {
                CatalogReply::Withdrawn
            }
            Ok(CatalogCommand::Replace { epoch, removed, mut added, without, is_repair, settled }) => {
                match replacement::check_replacement(self, &removed, &added) {
                    Ok(()) => {
                        self.merges.release(epoch);
                        self.merge_records.record(self.version + 1, &removed, &added, is_repair);
                        self.pass_on_receipts(&removed, &mut added);
                        if features >= FeatureVersion::EXACT_COUNTS {
                            self.pass_on_count_marks(&removed, &mut added);
                            self.pass_on_damage(&removed, &added);
                        }
                        let exchange =
                            ObjectExchange { removed: &removed, added: &added, settled: &settled, is_repair };
                        let lossless = self.pass_on_repeats(&exchange);
                        if without.is_empty() {
                            self.report_expired_lines(&removed, &added, &lossless);
                        }
                        self.remove(&removed);
                        added.into_iter().for_each(|block| self.blocks.insert(Arc::new(block)));
                        if !without.is_empty() {
                            Arc::make_mut(&mut self.deletes).mark_begun(&without, self.version + 1);
                        }
                        self.increment_version()
                    }
                    Err(why) => CatalogReply::Refused { why },
                }
            }
            Ok(CatalogCommand::ReplaceDerived { epoch, removed, added }) => {
                self.replace_derived(epoch, &removed, added)
            }
            Ok(CatalogCommand::MarkUnaffected { epoch, blocks, requests }) => {
                self.mark_unaffected(epoch, &blocks, &requests)
            }
            Ok(CatalogCommand::Import { epoch, block }) => {
                let arrival = (features >= FeatureVersion::EXACT_COUNTS).then_some(self.version.cast_signed() + 1);
                self.import(epoch, BlockEntry { arrival, ..block })
            }
            Ok(CatalogCommand::Count { tenant, command }) => self.apply_count_command(&tenant, command, features),
            Ok(CatalogCommand::Fork) => {
                self.merges.epoch = self.epoch() + EPOCHS_PER_FORK;
                CatalogReply::Done { version: self.version }
            }
            Ok(CatalogCommand::History { command }) => self.apply_history_command(command),
            Ok(CatalogCommand::MarkBackup { mark }) => self.mark_backup(mark),
            Ok(CatalogCommand::RecordRepeats { found }) => self.record_repeats(found, features),
            Ok(CatalogCommand::RecordCopies { segment, copies }) => self.record_copies(&segment, &copies),
            Ok(CatalogCommand::RecordSeries { count, series }) => {
                self.intake.record_series(&count, series);
                self.increment_version()
            }
            Ok(CatalogCommand::OpenGap { gap }) => self.open_gap(gap),
            Ok(CatalogCommand::FillGap { segment }) => self.fill_gap(segment),
            Ok(CatalogCommand::CloseGaps { names, .. }) => {
                if features >= FeatureVersion::RECOUNTS {
                    self.record_closed_gaps(&names);
                }
                self.close_gaps(&names)
            }
            Ok(CatalogCommand::Settle { version, .. }) => {
                self.merge_records.confirm(version, |name| self.merges.lease_on(name).is_some());
                CatalogReply::Done { version: self.version }
            }
            Ok(CatalogCommand::Delete { command, .. }) => {
                if let crate::deletes::DeleteCommand::Finish { done } = &command {
                    done.iter().for_each(|(tenant, _)| self.merge_records.forget_tenant(tenant));
                }
                let is_cancel = matches!(command, crate::deletes::DeleteCommand::Cancel { .. });
                let earlier = self.deletes.clone();
                let before = earlier.changed_version();
                let deletes = Arc::make_mut(&mut self.deletes);
                let reply = match features >= FeatureVersion::TENANT_REMOVAL && command.is_for_whole_tenant() {
                    true => deletes.apply_without_limits(command, self.version + 1),
                    false => deletes.apply(command, self.version + 1),
                };
                if features >= FeatureVersion::UNLISTED_DELETES {
                    deletes.record_unlisted(&earlier);
                }
                if is_cancel {
                    self.report_cancelled_deletes(&earlier);
                }
                self.version = if self.deletes.changed_version() == before { self.version } else { self.version + 1 };
                CatalogReply::Delete { reply, version: self.version }
            }
            // Leases do not matter to readers, so the version stays the same.
            Ok(CatalogCommand::Lease(asked))
                if (features >= FeatureVersion::DERIVED_OBJECTS && asked.is_for_derived_object())
                    || (features >= FeatureVersion::IMPORTS && asked.is_for_import())
                    || asked.inputs.iter().all(|name| self.contains(name)) =>
            {
                CatalogReply::Lease { lease: self.request_lease(asked), version: self.version }
            }
            Ok(CatalogCommand::Lease(_)) => CatalogReply::Gone { version: self.version },
            Err(error) => CatalogReply::Refused { why: error.to_string() },
        }
    }

    /// Returns what the catalog of a new control group becomes if this one is restored into it.
    pub fn restored_into(self, new: &Catalog) -> Catalog {
        Catalog { version: self.version + 1, installation: new.installation.clone(), ..self }
    }

    /// For a store that has only the listed segments and blocks: forgets the inputs of merges, and all that was derived.
    pub fn forget_redundant_objects(&mut self) {
        self.merge_records = MergeRecords::default();
        self.derived.clear();
        self.settled = SettledParts::default();
        self.discarded.clear();
    }

    fn mark_unaffected(&mut self, epoch: u64, names: &[String], requests: &[u64]) -> CatalogReply {
        if !self.has_lease(epoch) {
            return CatalogReply::Fenced { epoch: self.epoch() };
        }

        for name in names {
            let Some(block) = self.block(name) else { continue };
            let open = self.deletes.tenant_requests(&block.tenant).iter().filter(|request| request.is_open());
            let is_absent = |version: &u64| requests.contains(version) || block.without.contains(version);
            let without = open.map(|request| request.version).filter(is_absent).collect();
            let marked = BlockEntry { without, ..BlockEntry::clone(block) };
            self.blocks.insert(Arc::new(marked));
        }
        self.increment_version()
    }

    fn has_lease(&self, epoch: u64) -> bool {
        self.lease.is_held_under(epoch) || self.merges.held.iter().any(|lease| lease.epoch == epoch)
    }

    fn set_shard(&mut self, shard: ShardId, next: ShardEntry) {
        match self.shards.iter_mut().find(|(id, _)| *id == shard) {
            Some((_, entry)) => *entry = next,
            None => self.shards.push((shard, next)),
        }
    }

    /// The holder of the maintenance lease may replace all objects that are not being merged.
    fn may_replace(&self, epoch: u64, names: &[String]) -> bool {
        match self.lease.is_held_under(epoch) {
            true => names.iter().all(|name| self.merges.lease_on(name).is_none()),
            false => self.merges.covers(epoch, names),
        }
    }

    fn request_lease(&mut self, asked: CompactionLease) -> CompactionLease {
        let next = self.epoch() + 1;
        if !asked.inputs.is_empty() {
            return self.merges.request(asked, next);
        }
        self.lease.request(asked, next);
        self.lease.clone()
    }

    fn increment_version(&mut self) -> CatalogReply {
        self.version += 1;
        CatalogReply::Done { version: self.version }
    }

    fn remove(&mut self, names: &[String]) {
        self.merge_records.forget_blocks(names);
        for name in names {
            let was_listed = self.contains(name);
            self.segments.remove(name.as_str());
            self.blocks.remove(name);
            if was_listed {
                self.discard_if_unknown(name);
            }
        }
    }

    fn add(&mut self, mut segment: SegmentEntry, features: FeatureVersion) -> CatalogReply {
        let entry = self.shard(segment.shard);
        if segment.after != entry.through || segment.through <= segment.after {
            return CatalogReply::Conflict { through: entry.through, version: entry.version };
        }
        self.version += 1;
        segment.order = self.version;
        let next = ShardEntry { through: segment.through, version: self.version };
        self.set_shard(segment.shard, next);
        self.intake.add_segment(&segment, features);
        self.insert_segment(segment);
        CatalogReply::Done { version: self.version }
    }

    fn insert_segment(&mut self, segment: SegmentEntry) {
        // If its history has ended since the upload, it may have been taken for an unknown object.
        self.gaps.remove(&segment.name);
        self.segments.insert(segment.name.as_str().into(), Arc::new(segment));
    }

    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> Result<Catalog, CatalogError> {
        Ok(serde_json::from_slice(bytes)?)
    }
}

/// Returns the version from which a command is known. A log is replayed under the versions that it had, and what was
/// refused then must be refused again.
fn first_version(command: &CatalogCommand) -> FeatureVersion {
    match command {
        CatalogCommand::ReplaceDerived { .. } | CatalogCommand::MarkUnaffected { .. } => {
            FeatureVersion::DERIVED_OBJECTS
        }
        CatalogCommand::Import { .. } => FeatureVersion::IMPORTS,
        CatalogCommand::OpenGap { gap: CatalogGap { kind: GapKind::LostEntries { .. }, .. } } => {
            FeatureVersion::LOST_ENTRIES
        }
        CatalogCommand::OpenGap { .. } | CatalogCommand::FillGap { .. } | CatalogCommand::CloseGaps { .. } => {
            FeatureVersion::CATALOG_GAPS
        }
        CatalogCommand::Count { command: CountCommand::ReportDamage { .. }, .. } => FeatureVersion::RECOUNTS,
        CatalogCommand::Count { command: CountCommand::BeginCountWrite { .. }, .. } => FeatureVersion::SPREAD_TENANTS,
        CatalogCommand::Count { .. } => FeatureVersion::EXACT_COUNTS,
        CatalogCommand::Fork => FeatureVersion::LOG_FORKS,
        CatalogCommand::History { .. } => FeatureVersion::HISTORY_IDS,
        CatalogCommand::MarkBackup { .. } => FeatureVersion::BACKUP_MARKS,
        CatalogCommand::RecordRepeats { .. } => FeatureVersion::SETTLED_REPEATS,
        CatalogCommand::RecordSeries { .. } | CatalogCommand::RecordCopies { .. } => FeatureVersion::SPREAD_TENANTS,
        _ => FeatureVersion::INITIAL,
    }
}

impl ControlPart for Catalog {
    const TAG: u8 = 1;
    const NAME: &str = "catalog";
    const READERS: &[Role] = &[Role::Ingester, Role::Querier, Role::Compactor];
    const IS_ESSENTIAL: bool = true;

    type Change = CatalogChange;

    fn may_commit(role: Role, command: &[u8]) -> bool {
        if role != Role::Querier {
            return role == Role::Compactor;
        }
        let Ok(CatalogCommand::Count { command, .. }) = serde_json::from_slice(command) else { return false };
        !matches!(command, CountCommand::BeginDelete { .. } | CountCommand::ReportDamage { is_given_up: true, .. })
    }

    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8> {
        self.apply_at(command, version).encode()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a Catalog) -> impl Iterator<Item = CatalogChange> + Send + 'a {
        changes::find_changes(older, self)
    }

    fn apply_change(&mut self, change: CatalogChange) {
        changes::apply_change(self, change);
    }

    /// Its rows are gone by then, through delete requests. Its usage stays, because it may not be billed yet.
    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.version += 1;
        self.remove_counts(tenant);
        Arc::make_mut(&mut self.deletes).drop_processed_selectors(tenant, self.version);
    }

    fn size_bytes(&self) -> u64 {
        let segments = self.segments().map(|segment| SEGMENT_JSON_BYTES + segment.tenants.len() * TENANT_JSON_BYTES);
        (segments.sum::<usize>() + self.gaps.len() * GAP_JSON_BYTES + self.discarded.len() * NAME_JSON_BYTES) as u64
            + self.blocks.size_bytes()
            + self.derived_json_bytes()
            + self.counts_json_bytes()
            + self.settled.size_bytes()
    }
}

#[cfg(test)]
mod tests;

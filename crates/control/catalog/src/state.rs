//! The catalog's state machine.

use crate::command::{CatalogCommand, CatalogReply};
use crate::compaction_lease::{CompactionLease, MergeLeases};
use crate::entry::{BlockEntry, SegmentEntry, ShardEntry};
use crate::installation_id::InstallationId;
use crate::merge_records::{MergeRecord, MergeRecords};
use crate::replacement;
use crate::usage::RecentIntake;
use control_state::{ControlPart, FeatureVersion};
use deletes::DeleteRequests;
use model::ShardId;
use model::TenantId;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

/// A small catalog thus has a short log, which does not keep journal files from being reused.
const SEGMENTS_PER_LOG_ENTRY: u64 = 16;

/// All segments and blocks, the flush position of each shard, the leases, and the delete requests. Clones share the
/// entries.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Catalog {
    version: u64,
    shards: Vec<(ShardId, ShardEntry)>,
    segments: BTreeMap<String, Arc<SegmentEntry>>,
    #[serde(default)]
    blocks: BTreeMap<String, Arc<BlockEntry>>,
    /// The maintenance lease.
    #[serde(default)]
    lease: CompactionLease,
    #[serde(default)]
    merges: MergeLeases,
    #[serde(default)]
    deletes: DeleteRequests,
    #[serde(default)]
    origins: MergeRecords,
    #[serde(default)]
    pub(crate) intake: RecentIntake,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    installation: Option<InstallationId>,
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
        self.blocks.values()
    }

    pub fn block(&self, name: &str) -> Option<&Arc<BlockEntry>> {
        self.blocks.get(name)
    }

    /// The size of an object in bytes.
    pub fn object_bytes(&self, name: &str) -> Option<u64> {
        self.segment(name).map(|segment| segment.bytes).or_else(|| self.block(name).map(|block| block.bytes))
    }

    /// Whether the catalog has an object of this name.
    pub fn contains(&self, name: &str) -> bool {
        self.segments.contains_key(name) || self.blocks.contains_key(name)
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

    pub fn deletes(&self) -> &DeleteRequests {
        &self.deletes
    }

    /// The merges whose blocks were not read back yet.
    pub fn merge_records(&self) -> &[MergeRecord] {
        &self.origins.0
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
            Ok(CatalogCommand::Add { segment }) => self.add(segment),
            Ok(CatalogCommand::Restore { .. }) if self.version > 0 => {
                CatalogReply::Refused { why: format!("the catalog has version {} already", self.version) }
            }
            Ok(CatalogCommand::Restore { catalog }) => {
                *self = Catalog { installation: self.installation.take(), ..*catalog };
                self.increment_version()
            }
            Ok(CatalogCommand::Identify { installation }) => {
                self.installation = Some(installation);
                CatalogReply::Done { version: self.version }
            }
            Ok(
                CatalogCommand::Remove { epoch: Some(epoch), .. }
                | CatalogCommand::Delete { epoch: Some(epoch), .. }
                | CatalogCommand::Settle { epoch, .. },
            ) if !self.lease.is_held_under(epoch) => CatalogReply::Fenced { epoch: self.lease.epoch },
            Ok(CatalogCommand::Replace { epoch, ref removed, .. }) if !self.may_replace(epoch, removed) => {
                CatalogReply::Fenced { epoch: self.epoch() }
            }
            Ok(CatalogCommand::Remove { mut names, .. }) => {
                names.retain(|name| self.merges.lease_on(name).is_none());
                self.remove(&names);
                self.increment_version()
            }
            Ok(CatalogCommand::Replace { without, .. }) if !self.deletes.are_open(&without) => CatalogReply::Withdrawn,
            Ok(CatalogCommand::Replace { epoch, removed, added, without, anew }) => {
                match replacement::check_replacement(self, &removed, &added) {
                    Ok(()) => {
                        self.merges.release(epoch);
                        self.origins.record(self.version + 1, &removed, &added, anew);
                        self.remove(&removed);
                        self.blocks.extend(added.into_iter().map(|block| (block.name.clone(), Arc::new(block))));
                        self.deletes.mark_begun(&without, self.version + 1);
                        self.increment_version()
                    }
                    Err(why) => CatalogReply::Refused { why },
                }
            }
            Ok(CatalogCommand::Settle { version, .. }) => {
                self.origins.confirm(version, |name| self.merges.lease_on(name).is_some());
                CatalogReply::Done { version: self.version }
            }
            Ok(CatalogCommand::Delete { command, .. }) => {
                if let deletes::DeleteCommand::Finish { done } = &command {
                    done.iter().for_each(|(tenant, _)| self.origins.forget_tenant(tenant));
                }
                let before = self.deletes.changed_version();
                let reply = match features >= FeatureVersion::TENANT_REMOVAL && command.is_for_whole_tenant() {
                    true => self.deletes.apply_without_limits(command, self.version + 1),
                    false => self.deletes.apply(command, self.version + 1),
                };
                self.version = if self.deletes.changed_version() == before { self.version } else { self.version + 1 };
                CatalogReply::Delete { reply, version: self.version }
            }
            // Leases do not matter to readers, so the version stays the same.
            Ok(CatalogCommand::Lease(asked)) if !asked.inputs.iter().all(|name| self.contains(name)) => {
                CatalogReply::Gone { version: self.version }
            }
            Ok(CatalogCommand::Lease(asked)) => {
                CatalogReply::Lease { lease: self.request_lease(asked), version: self.version }
            }
            Err(error) => CatalogReply::Refused { why: error.to_string() },
        }
    }

    /// Prepares a rebuilt catalog: releases all leases, makes later epochs higher than `epoch`, and lets shards
    /// continue after these log indexes.
    pub fn resume(&mut self, epoch: u64, logs: &[(ShardId, u64)]) {
        self.merges = MergeLeases { epoch: self.epoch().max(epoch), held: Vec::new() };
        self.lease = CompactionLease::default();
        for &(shard, through) in logs {
            let entry = ShardEntry { through: through.max(self.shard(shard).through), version: self.version };
            self.set_shard(shard, entry);
        }
    }

    /// For a store that has only the listed objects, so that no block can be merged again from its inputs.
    pub fn forget_merge_inputs(&mut self) {
        self.origins = MergeRecords::default();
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
        self.origins.forget_blocks(names);
        for name in names {
            self.segments.remove(name);
            self.blocks.remove(name);
        }
    }

    fn add(&mut self, mut segment: SegmentEntry) -> CatalogReply {
        let entry = self.shard(segment.shard);
        if segment.after != entry.through || segment.through <= segment.after {
            return CatalogReply::Taken { through: entry.through, version: entry.version };
        }
        self.version += 1;
        segment.order = self.version;
        let next = ShardEntry { through: segment.through, version: self.version };
        self.set_shard(segment.shard, next);
        self.intake.add_segment(&segment);
        self.segments.insert(segment.name.clone(), Arc::new(segment));
        CatalogReply::Done { version: self.version }
    }

    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> Result<Catalog, CatalogError> {
        Ok(serde_json::from_slice(bytes)?)
    }
}

impl ControlPart for Catalog {
    const TAG: u8 = 1;
    const NAME: &str = "catalog";

    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8> {
        self.apply_at(command, version).encode()
    }

    /// Its rows are gone by then, through delete requests. Its usage stays, because it may not be billed yet.
    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.version += 1;
        self.deletes.drop_processed_selectors(tenant, self.version);
    }

    fn snapshot_cost(&self) -> u64 {
        self.segments.len() as u64 / SEGMENTS_PER_LOG_ENTRY
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::TenantEntry;
    use model::{Signal, TenantId, TimeRange};

    fn segment(shard: u32, after: u64, through: u64) -> SegmentEntry {
        let tenant = TenantEntry { tenant: TenantId::anonymous(), rows: 1, min: 10, max: 20, size: Default::default() };
        SegmentEntry {
            name: format!("{shard}-{after}-{through}"),
            shard: ShardId::new(Signal::Logs, shard),
            level: 0,
            after,
            through,
            term: 1,
            created: 0,
            order: 0,
            rows: 1,
            raw_bytes: 1,
            bytes: 1,
            tenants: vec![tenant],
        }
    }

    fn add(catalog: &mut Catalog, shard: u32, after: u64, through: u64) -> CatalogReply {
        catalog.apply(&CatalogCommand::Add { segment: segment(shard, after, through) }.encode())
    }

    #[test]
    fn the_segments_of_a_shard_are_contiguous() {
        let mut catalog = Catalog::default();
        assert_eq!(add(&mut catalog, 0, 0, 5), CatalogReply::Done { version: 1 });
        assert_eq!(add(&mut catalog, 1, 0, 9), CatalogReply::Done { version: 2 });
        for (after, through) in [(0, 5), (0, 7), (6, 8), (4, 9), (5, 5)] {
            assert_eq!(add(&mut catalog, 0, after, through), CatalogReply::Taken { through: 5, version: 1 }, "{after}");
        }
        assert_eq!(add(&mut catalog, 0, 5, 8), CatalogReply::Done { version: 3 });
        assert_eq!(catalog.segments().count(), 3);
        assert_eq!(Catalog::decode(&catalog.encode()).expect("reads"), catalog);
    }

    #[test]
    fn a_removed_segment_cannot_be_added_again() {
        let mut catalog = Catalog::default();
        add(&mut catalog, 0, 0, 5);
        let names = vec!["0-0-5".into(), "unknown".into()];
        catalog.apply(&CatalogCommand::Remove { names, epoch: None }.encode());
        assert_eq!(catalog.segments().count(), 0);
        assert_eq!(add(&mut catalog, 0, 0, 5), CatalogReply::Taken { through: 5, version: 1 });
    }

    #[test]
    fn the_installation_changes_neither_with_a_restore_nor_the_version() {
        let [mut lost, mut new] = [1, 2].map(|id| {
            let mut catalog = Catalog::default();
            let identify = CatalogCommand::Identify { installation: InstallationId::new(id) };
            assert_eq!(catalog.apply(&identify.encode()), CatalogReply::Done { version: 0 });
            catalog
        });
        add(&mut lost, 0, 0, 5);
        new.apply(&CatalogCommand::Restore { catalog: Box::new(lost) }.encode());
        let new = Catalog::decode(&new.encode()).expect("reads");
        assert_eq!((new.installation(), new.segments().count()), (Some(&InstallationId::new(2)), 1));
    }

    #[test]
    fn segments_are_selected_by_tenant_and_time() {
        let segment = segment(0, 0, 1);
        let other = TenantId::new("other").expect("a name");
        assert!(segment.has_rows(&TenantId::anonymous(), TimeRange::new(20, 30)));
        assert!(!segment.has_rows(&TenantId::anonymous(), TimeRange::new(21, 30)));
        assert!(!segment.has_rows(&other, TimeRange::ALL));
    }

    #[test]
    fn malformed_commands_are_refused_and_change_nothing() {
        let mut catalog = Catalog::default();
        for command in [&b""[..], b"{}", b"{\"do\":\"explode\"}", b"{\"do\":\"replace\"}"] {
            assert!(matches!(catalog.apply(command), CatalogReply::Refused { .. }));
        }
        assert_eq!(catalog.version(), 0);
    }

    #[test]
    fn catalogs_and_commands_written_before_blocks_existed_are_read() {
        let old = r#"{"version":7,"shards":[[{"signal":"logs","index":0},{"through":5,"version":7}]],"segments":{"s":
            {"name":"s","shard":{"signal":"logs","index":0},"level":0,"after":0,"through":5,"term":1,"created":0,
             "rows":1,"raw_bytes":1,"bytes":1,"tenants":[{"tenant":"anonymous","rows":1,"min":10,"max":20}]}}}"#;
        let mut catalog = Catalog::decode(old.as_bytes()).expect("reads");
        assert_eq!((catalog.version(), catalog.segments().count(), catalog.blocks().count()), (7, 1, 0));
        let done = catalog.apply(br#"{"do":"remove","names":["s"]}"#);
        assert_eq!((done, catalog.segments().count()), (CatalogReply::Done { version: 8 }, 0));
    }
}

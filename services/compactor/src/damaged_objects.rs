//! Checks single objects, and remembers those that are damaged, missing or undecodable.

use crate::checked_object::CheckedObject;
use crate::error::CompactorError;
use block::{BlockError, SegmentReader, TenantPart};
use control::catalog::Catalog;
use integrity::carried_block::is_carried_block;
use integrity::loss_marker::is_loss_marker;
use integrity::{IntegrityError, PartCondition, PartFinding, SalvagedObject};
use model::{Reason, TenantId, lock};
use node::{ComputePools, WorkKind};
use objects::ObjectStorage;
use signals::SignalRegistry;
use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use telemetry::Exposition;
use tokio::time::Instant;

#[derive(Debug)]
pub struct DamagedObject {
    pub name: String,
    /// The parts as the catalog lists them.
    listed: Vec<PartFinding>,
    pub findings: Vec<PartFinding>,
    /// The hash of its bytes. `None` if it is missing.
    hash: Option<u64>,
    /// Since when all reads have had this hash.
    pub since: Instant,
}

impl DamagedObject {
    pub fn losses(&self) -> impl Iterator<Item = &PartFinding> {
        self.findings.iter().filter(|finding| finding.condition.lacks_rows())
    }

    pub fn undecodable_parts(&self) -> impl Iterator<Item = &PartFinding> {
        self.findings.iter().filter(|finding| finding.condition.has_undecodable_rows())
    }

    /// Whether only an upgrade can help.
    pub fn has_intact_bytes(&self) -> bool {
        self.findings.iter().all(|finding| finding.condition == PartCondition::Undecodable)
    }
}

/// The objects in which this compactor has found damage.
pub struct DamagedObjects {
    store: ObjectStorage,
    signals: SignalRegistry,
    compute: ComputePools,
    /// A folder for temporary files.
    scratch: PathBuf,
    known: Mutex<BTreeMap<String, Arc<DamagedObject>>>,
    /// The loss markers and carried blocks that were read.
    followed: Mutex<HashSet<String>>,
}

impl DamagedObjects {
    pub fn new(
        store: ObjectStorage,
        signals: SignalRegistry,
        compute: ComputePools,
        scratch: PathBuf,
    ) -> DamagedObjects {
        DamagedObjects { store, signals, compute, scratch, known: Mutex::default(), followed: Mutex::default() }
    }

    pub fn list(&self) -> Vec<Arc<DamagedObject>> {
        lock(&self.known).values().cloned().collect()
    }

    pub fn get(&self, name: &str) -> Option<Arc<DamagedObject>> {
        lock(&self.known).get(name).cloned()
    }

    pub fn names(&self) -> Vec<String> {
        lock(&self.known).keys().cloned().collect()
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        integrity::write_damage_metric(
            lock(&self.known).values().flat_map(|object| &object.findings),
            "compactor",
            out,
        );
    }

    /// Reads the loss markers and carried blocks that are new in a catalog, and forgets the objects that have left it.
    pub async fn follow_catalog(&self, catalog: &Catalog) -> Result<(), CompactorError> {
        let is_new =
            |name: &&String| (is_loss_marker(name) || is_carried_block(name)) && !lock(&self.followed).contains(*name);
        let names: Vec<&String> =
            node::run_blocking(|| catalog.blocks().map(|block| &block.name).filter(is_new).collect());
        for name in names {
            match self.check(catalog, name).await {
                Ok(_) => _ = lock(&self.followed).insert(name.clone()),
                Err(error) if is_loss_marker(name) => return Err(error),
                // One tenant's block must not stop all merges. One that meets it fails, and sets it aside.
                Err(error) => tracing::warn!(object = name, %error, "cannot check an object"),
            }
        }
        lock(&self.followed).retain(|name| catalog.contains(name));
        lock(&self.known).retain(|name, _| catalog.contains(name));
        Ok(())
    }

    /// Decodes a whole object, and records whether it is damaged. It is only if a second read returns the same bytes.
    pub async fn check(&self, catalog: &Catalog, name: &str) -> Result<bool, CompactorError> {
        let (data, hash) = self.read(name).await?;
        self.check_bytes(catalog, name, data, hash).await
    }

    /// Like `check`, but does not decode an unsuspected object that has the bytes that were written.
    pub async fn scrub(&self, catalog: &Catalog, name: &str) -> Result<bool, CompactorError> {
        let (data, hash) = self.read(name).await?;
        if self.get(name).is_none() && self.is_as_written(data.clone()).await {
            return Ok(false);
        }
        self.check_bytes(catalog, name, data, hash).await
    }

    async fn check_bytes(
        &self,
        catalog: &Catalog,
        name: &str,
        data: Option<CheckedObject>,
        hash: Option<u64>,
    ) -> Result<bool, CompactorError> {
        if lock(&self.known).get(name).is_some_and(|known| known.hash == hash) {
            return Ok(true);
        }
        if self.is_intact(name, data).await? {
            lock(&self.known).remove(name);
            return Ok(false);
        }

        let listed = PartFinding::list_parts(catalog, name);
        let mut findings = self.examine(name, listed.clone(), hash).await?.findings;
        if findings.iter().all(|finding| finding.condition == PartCondition::Intact) {
            // Readers do without some sections by themselves, such as summaries.
            findings.iter_mut().for_each(|finding| finding.condition = PartCondition::Repairable);
        }
        findings.retain(|finding| finding.condition != PartCondition::Intact);
        for finding in &findings {
            tracing::error!(tenant = %finding.tenant, signal = %finding.signal, %finding, "damaged object found");
        }

        let damaged = DamagedObject { name: name.to_owned(), listed, findings, hash, since: Instant::now() };
        lock(&self.known).insert(name.to_owned(), Arc::new(damaged));
        Ok(true)
    }

    /// Opens the readable rows of an object. Fails unless it still has the bytes that were checked.
    pub async fn open(&self, damaged: &DamagedObject) -> Result<SalvagedObject, CompactorError> {
        self.examine(&damaged.name, damaged.listed.clone(), damaged.hash).await
    }

    /// Returns a tenant's part as it is stored. Fails unless the object still has the bytes that were checked.
    pub async fn copy_part(&self, damaged: &DamagedObject, tenant: &TenantId) -> Result<TenantPart, CompactorError> {
        let changed = || CompactorError::UnstableRead { name: damaged.name.clone() };
        let (data, hash) = self.read(&damaged.name).await?;
        let object = data.filter(|_| hash == damaged.hash).ok_or_else(changed)?;
        node::run_blocking(|| SegmentReader::open_correcting(object)?.copy_part(tenant))?.ok_or_else(changed)
    }

    /// Examines a tenant's part of an object that has left the catalog, without recording it. Returns `None` if the object
    /// cannot be opened.
    pub async fn examine_unlisted(
        &self,
        name: &str,
        tenant: &TenantId,
    ) -> Result<Option<DamagedObject>, CompactorError> {
        let (Some(object), hash) = self.read(name).await? else { return Ok(None) };
        let reader = match node::run_blocking(|| SegmentReader::open_correcting(object)) {
            Ok(reader) => reader,
            Err(BlockError::Store(error)) => return Err(error.into()),
            Err(_) => return Ok(None),
        };
        let mut listed = PartFinding::list_stored_parts(reader.directory(), name);
        listed.retain(|part| part.tenant == *tenant);
        let findings = self.examine(name, listed.clone(), hash).await?.findings;
        Ok(Some(DamagedObject { name: name.to_owned(), listed, findings, hash, since: Instant::now() }))
    }

    /// Returns whether an object is intact, after one read and without recording it. It is decoded only if its writer
    /// has not vouched for its bytes.
    pub async fn verify(&self, name: &str) -> Result<bool, CompactorError> {
        let (data, _) = self.read(name).await?;
        Ok(self.is_as_written(data.clone()).await || self.is_intact(name, data).await?)
    }

    async fn is_as_written(&self, data: Option<CheckedObject>) -> bool {
        let Some(object) = data else { return false };
        self.compute.run(WorkKind::Compactions, move || integrity::is_as_written(object)).await
    }

    async fn is_intact(&self, name: &str, data: Option<CheckedObject>) -> Result<bool, CompactorError> {
        let Some(object) = data else { return Ok(false) };
        let name = name.to_owned();
        let signals = self.signals.clone();
        let own_name = name.clone();
        let verify = move || integrity::verify_object(object, Some(&own_name), &signals);
        match self.compute.run(WorkKind::Compactions, verify).await {
            Err(IntegrityError::UnknownSignal(error)) => Err(CompactorError::UnknownSignal(error)),
            // The file could not be read, which says nothing about its bytes.
            Err(source) if source.reason() == Reason::Unavailable => Err(CompactorError::Check { name, source }),
            verified => Ok(verified.is_ok()),
        }
    }

    async fn examine(
        &self,
        name: &str,
        listed: Vec<PartFinding>,
        expected_hash: Option<u64>,
    ) -> Result<SalvagedObject, CompactorError> {
        let (data, hash) = self.read(name).await?;
        if hash != expected_hash {
            return Err(CompactorError::UnstableRead { name: name.to_owned() });
        }
        // A wrong bucket, or a folder that is not mounted, lacks all objects.
        self.store.check_owner().await?;

        let Some(object) = data else { return Ok(SalvagedObject { reader: None, findings: listed }) };
        let signals = self.signals.clone();
        let examine = move || SalvagedObject::examine(object, listed, &signals);
        let examined = self.compute.run(WorkKind::Compactions, examine).await;
        examined.map_err(|source| CompactorError::Check { name: name.to_owned(), source })
    }

    /// Returns the bytes of an object and their hash, or neither if it is missing.
    async fn read(&self, name: &str) -> Result<(Option<CheckedObject>, Option<u64>), CompactorError> {
        let copy = CheckedObject::fetch(&self.store, name, &self.compute, &self.scratch).await?;
        let hash = copy.as_ref().map(|copy| copy.hash);
        Ok((copy, hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, segment_entry};
    use model::Signal;

    #[tokio::test]
    async fn no_rewrite_uses_other_bytes_than_those_that_were_checked() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&Default::default(), folder.path()).expect("opens");
        let segment = segment_entry(Signal::Logs, 0, 0, 0);
        let catalog = catalog_with([segment.clone()]);
        let damaged =
            DamagedObjects::new(store.clone(), SignalRegistry::default(), ComputePools::inline(), folder.path().into());
        for next_read in ["no longer missing", "other bytes"] {
            assert!(damaged.check(&catalog, &segment.name).await.expect("checked"));
            let found = damaged.list().remove(0);
            assert!(damaged.open(&found).await.is_ok());
            store.put(&segment.name, next_read.into()).await.expect("written");
            assert!(matches!(damaged.open(&found).await, Err(CompactorError::UnstableRead { .. })));
        }
    }
}

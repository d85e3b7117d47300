//! Checks single objects, and remembers those that are damaged or missing.

use crate::error::CompactorError;
use bytes::Bytes;
use control::catalog::Catalog;
use integrity::{IntegrityError, LoadedObject, PartCondition, PartFinding, SalvagedObject};
use model::lock;
use node::{ComputePools, WorkKind};
use objects::ObjectStorage;
use signals::SignalRegistry;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use telemetry::Exposition;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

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
}

/// The objects in which this compactor has found damage.
pub struct DamagedObjects {
    store: ObjectStorage,
    signals: SignalRegistry,
    compute: ComputePools,
    known: Mutex<BTreeMap<String, Arc<DamagedObject>>>,
}

impl DamagedObjects {
    pub fn new(store: ObjectStorage, signals: SignalRegistry, compute: ComputePools) -> DamagedObjects {
        DamagedObjects { store, signals, compute, known: Mutex::default() }
    }

    pub fn list(&self) -> Vec<Arc<DamagedObject>> {
        lock(&self.known).values().cloned().collect()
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

    /// Reads the loss markers that are new in a catalog, and forgets the objects that have left it.
    pub async fn follow_catalog(&self, catalog: &Catalog) -> Result<(), CompactorError> {
        let empty_blocks = catalog.blocks().filter(|block| block.rows == 0).map(|block| &block.name);
        let is_new =
            |name: &&String| integrity::loss_marker::is_loss_marker(name) && !lock(&self.known).contains_key(*name);
        let markers: Vec<&String> = empty_blocks.filter(is_new).collect();
        for name in markers {
            self.check(catalog, name).await?;
        }
        lock(&self.known).retain(|name, _| catalog.contains(name));
        Ok(())
    }

    /// Reads a whole object, and records whether it is damaged. It is only if a second read returns the same bytes.
    pub async fn check(&self, catalog: &Catalog, name: &str) -> Result<bool, CompactorError> {
        let (data, hash) = self.read(name).await?;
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

    /// Returns whether an object is intact, after one read and without recording it.
    pub async fn verify(&self, name: &str) -> Result<bool, CompactorError> {
        let (data, _) = self.read(name).await?;
        self.is_intact(name, data).await
    }

    async fn is_intact(&self, name: &str, data: Option<Bytes>) -> Result<bool, CompactorError> {
        let Some(data) = data else { return Ok(false) };
        let object = LoadedObject { name: name.to_owned(), data };
        let name = name.to_owned();
        let signals = self.signals.clone();
        let verify = move || integrity::verify_object(object, Some(&name), &signals);
        match self.compute.run(WorkKind::Compactions, verify).await {
            Err(IntegrityError::UnknownSignal(error)) => Err(CompactorError::UnknownSignal(error)),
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

        let Some(data) = data else { return Ok(SalvagedObject { reader: None, findings: listed }) };
        let object = LoadedObject { name: name.to_owned(), data };
        let signals = self.signals.clone();
        let examine = move || SalvagedObject::examine(object, listed, &signals);
        let examined = self.compute.run(WorkKind::Compactions, examine).await;
        examined.map_err(|source| CompactorError::Check { name: name.to_owned(), source })
    }

    /// Returns the bytes of an object and their hash, or neither if it is missing.
    async fn read(&self, name: &str) -> Result<(Option<Bytes>, Option<u64>), CompactorError> {
        let Some(data) = self.store.get_if_exists(name).await? else { return Ok((None, None)) };
        let hashed = data.clone();
        let hash = self.compute.run(WorkKind::Compactions, move || xxh3_64(&hashed)).await;
        Ok((Some(data), Some(hash)))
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
        let damaged = DamagedObjects::new(store.clone(), SignalRegistry::default(), ComputePools::inline());
        for next_read in ["no longer missing", "other bytes"] {
            assert!(damaged.check(&catalog, &segment.name).await.expect("checked"));
            let found = damaged.list().remove(0);
            assert!(damaged.open(&found).await.is_ok());
            store.put(&segment.name, next_read.into()).await.expect("written");
            assert!(matches!(damaged.open(&found).await, Err(CompactorError::UnstableRead { .. })));
        }
    }
}

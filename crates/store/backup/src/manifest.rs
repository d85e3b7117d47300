//! The contents of one backup.

use crate::error::BackupError;
use catalog::Catalog;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The parts of the control group's state that a new cluster takes over.
#[derive(Debug, Serialize, Deserialize)]
pub struct ControlSnapshot {
    catalog: Box<RawValue>,
    pub(crate) credentials: Box<RawValue>,
}

impl ControlSnapshot {
    /// `credentials` is JSON that only ingesters interpret.
    pub fn new(catalog: &Catalog, credentials: &[u8]) -> Result<ControlSnapshot, BackupError> {
        Ok(ControlSnapshot {
            catalog: serde_json::from_slice(&catalog.encode())?,
            credentials: serde_json::from_slice(credentials)?,
        })
    }

    pub fn catalog(&self) -> Result<Catalog, BackupError> {
        Ok(Catalog::decode(self.catalog.get().as_bytes())?)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct BackupManifest {
    /// The time of the snapshot in UTC. Ids sort by time.
    pub id: String,
    pub(crate) snapshot: ControlSnapshot,
    pub(crate) objects: Vec<ObjectCopy>,
    /// Objects that were not in the store when they were to be copied.
    pub missing: Vec<String>,
}

impl BackupManifest {
    pub fn object_count(&self) -> usize {
        self.objects.len()
    }

    pub fn total_bytes(&self) -> u64 {
        self.objects.iter().map(|copy| copy.bytes).sum()
    }
}

/// The copy of an object in the repository.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ObjectCopy {
    /// The name in the cluster's store.
    pub name: String,
    /// From the catalog; 0 for objects that it does not list. A cluster that was restored to an earlier state uses names
    /// again, but not with the same time.
    pub created: i64,
    pub bytes: u64,
    /// XXH3 of the contents.
    pub checksum: u64,
}

//! The contents of one backup.

use crate::backup::backup_id::parse_id;
use crate::backup::error::BackupError;
use control::catalog::{BackupMark, Catalog};
use control::state::{ControlPart, ControlState};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// The parts of the control group's state that a new cluster takes over, by name. Only ingesters interpret other parts
/// than the catalog.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ControlSnapshot(BTreeMap<String, Box<RawValue>>);

impl ControlSnapshot {
    pub fn new(state: &ControlState) -> Result<ControlSnapshot, BackupError> {
        let mut parts = BTreeMap::new();
        for part in state.active_parts().filter(|part| part.info.is_backed_up) {
            parts.insert(part.info.name.to_owned(), part.encode_backup()?);
        }
        Ok(ControlSnapshot(parts))
    }

    pub fn catalog(&self) -> Result<Catalog, BackupError> {
        Ok(Catalog::decode(self.catalog_json())?)
    }

    fn catalog_json(&self) -> &[u8] {
        self.0.get(Catalog::NAME).map_or("", |json| json.get()).as_bytes()
    }

    pub fn without_catalog(mut self) -> ControlSnapshot {
        self.0.remove(Catalog::NAME);
        self
    }

    /// The name and JSON of all parts but the catalog.
    pub(crate) fn other_parts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter(|(name, _)| *name != Catalog::NAME).map(|(name, json)| (name.as_str(), json.get()))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct BackupManifest {
    /// Sorts after the ids of all earlier backups. With correct clocks, it is the time of the snapshot in UTC.
    pub id: String,
    /// Unix seconds, by the clock of the backup's host. `None` for releases whose ids follow only that clock.
    pub started: Option<i64>,
    pub(crate) snapshot: ControlSnapshot,
    pub(crate) objects: Vec<ObjectCopy>,
    /// Objects that were not in the store when they were to be copied.
    pub missing: Vec<String>,
    /// `None` if the command or the cluster had an older release, or the catalog was empty.
    pub(crate) mark: Option<BackupMark>,
    /// How many rows the backup lacks of each object. Those of a loss marker count under the object that had them.
    #[serde(default)]
    pub(crate) lost_rows: BTreeMap<String, u64>,
    /// `None` for releases that neither examined what they copied nor wrote a spare manifest.
    pub(crate) scrub: Option<CopyScrubProgress>,
}

/// What a backup tells the next one about the check of the repository. The names are those in the repository.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct CopyScrubProgress {
    pub last_checked: String,
    /// Copies that could be neither verified nor mended. Every backup tries again.
    pub damaged: BTreeSet<String>,
}

impl BackupManifest {
    /// Whether the id is later than the start, because this backup or an earlier one had a wrong clock.
    pub fn has_advanced_id(&self) -> bool {
        self.started.zip(parse_id(&self.id)).is_some_and(|(started, id)| id.as_second() > started + 1)
    }

    pub fn catalog(&self) -> Result<Catalog, BackupError> {
        self.snapshot.catalog()
    }

    /// The mark of a catalog that is restored from this backup. A backup without one gets one from its contents.
    pub(crate) fn restored_mark(&self) -> BackupMark {
        self.mark.unwrap_or_else(|| BackupMark(xxh3_64(self.snapshot.catalog_json())))
    }

    pub fn object_count(&self) -> usize {
        self.objects.len()
    }

    pub fn total_bytes(&self) -> u64 {
        self.objects.iter().map(|copy| copy.bytes).sum()
    }
}

/// Replaces the creation time of an object that every backup reads again: a document, or an object that is damaged or
/// lies in a gap, because an operator may replace it.
pub(crate) const MAY_CHANGE: i64 = 0;

/// The copy of an object in the repository.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ObjectCopy {
    /// The name in the cluster's store.
    pub name: String,
    /// From the catalog, or [`MAY_CHANGE`]. A cluster that was restored to an earlier state uses names again, but not
    /// with the same time.
    pub created: i64,
    pub bytes: u64,
    /// XXH3 of the contents.
    pub checksum: u64,
}

impl ObjectCopy {
    pub fn new(name: &str, created: i64, data: &[u8]) -> ObjectCopy {
        ObjectCopy { name: name.to_owned(), created, bytes: data.len() as u64, checksum: xxh3_64(data) }
    }

    pub fn matches(&self, data: &[u8]) -> bool {
        xxh3_64(data) == self.checksum
    }
}

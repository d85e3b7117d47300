//! The file `raft/recovery.json`: the last recovery that this ingester knows of.

use crate::error::IngesterError;
use crate::node_id;
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use transport::v1::{GroupsReply, RecoveryRecord};
use xxhash_rust::xxh3::xxh3_64;

const LEDGER_FILE: &str = "recovery.json";
/// Replaces the extension of the folder of a log that was given up.
const SET_ASIDE_EXTENSION: &str = "given-up";

/// Cheap to clone. The default has no file, for simulations.
#[derive(Clone, Default)]
pub(crate) struct RecoveryLedger {
    folder: Option<Arc<Path>>,
    contents: Arc<RwLock<LedgerContents>>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct LedgerContents {
    /// When the log was created, in Unix milliseconds. Zero if an older version created it.
    created: u64,
    generation: u64,
    survivors: Vec<u64>,
    lost: Vec<u64>,
    /// The log beside this file must not be opened again.
    is_given_up: bool,
    /// This node has taken the control group over or salvaged it, and has not yet added the segments and changes
    /// that it lacks.
    needs_catalog_repair: bool,
    /// Of the other fields, as stored. Missing if an older version wrote the file.
    checksum: Option<u64>,
}

impl LedgerContents {
    fn compute_checksum(&self) -> u64 {
        let flags = [self.is_given_up, self.needs_catalog_repair].map(u64::from);
        let numbers = [&[self.created, self.generation][..], &flags, &self.survivors, &self.lost].concat();
        xxh3_64(&numbers.into_iter().flat_map(u64::to_le_bytes).collect::<Vec<u8>>())
    }
}

impl RecoveryLedger {
    /// Call it before the log in `folder` is opened. If a recovery has given that log up, it is set aside, and the
    /// ingester starts with an empty one.
    pub fn open(folder: &Path) -> Result<RecoveryLedger, IngesterError> {
        let mut contents = read_contents(folder).map_err(|error| folder_error(&folder.join(LEDGER_FILE), error))?;
        if contents.is_given_up {
            set_aside(folder).map_err(|error| folder_error(folder, error))?;
        }
        if !node_id::has_log(folder) {
            contents = LedgerContents { created: model::clock::unix_millis() as u64, ..LedgerContents::default() };
            write_durably(folder, &contents).map_err(|error| folder_error(folder, error))?;
        }
        Ok(RecoveryLedger { folder: Some(folder.into()), contents: Arc::new(RwLock::new(contents)) })
    }

    pub fn is_log_older_than(&self, record: &RecoveryRecord) -> bool {
        self.read().created < record.generation
    }

    pub fn record(&self) -> RecoveryRecord {
        let LedgerContents { generation, survivors, lost, .. } = self.read().clone();
        RecoveryRecord { generation, survivors, lost }
    }

    pub fn is_lost(&self, node: u64) -> bool {
        self.read().lost.contains(&node)
    }

    /// Whether an ingester that the placement does not know may join groups. One that knows of another last recovery
    /// may have a log that does not fit.
    pub fn admits(&self, reply: &GroupsReply) -> bool {
        let contents = self.read();
        let is_current = reply.recovery.as_ref().is_none_or(|record| record.generation == contents.generation);
        is_current && !contents.lost.contains(&reply.node)
    }

    /// Ignores a record that is older than the stored one.
    pub fn store_record(&self, record: RecoveryRecord) -> Result<(), IngesterError> {
        self.update(|contents| {
            if record.generation >= contents.generation {
                contents.generation = record.generation;
                contents.survivors = record.survivors;
                contents.lost = record.lost;
            }
        })
    }

    pub fn give_up(&self) -> Result<(), IngesterError> {
        self.update(|contents| contents.is_given_up = true)
    }

    pub fn needs_catalog_repair(&self) -> bool {
        self.read().needs_catalog_repair
    }

    pub fn set_needs_catalog_repair(&self, is_needed: bool) -> Result<(), IngesterError> {
        self.update(|contents| contents.needs_catalog_repair = is_needed)
    }

    fn read(&self) -> RwLockReadGuard<'_, LedgerContents> {
        self.contents.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Blocks on a sync of the disk, a few times in each recovery.
    fn update(&self, change: impl FnOnce(&mut LedgerContents)) -> Result<(), IngesterError> {
        let mut contents = self.contents.write().unwrap_or_else(PoisonError::into_inner);
        let mut changed = contents.clone();
        change(&mut changed);
        if let Some(folder) = &self.folder {
            write_durably(folder, &changed).map_err(|error| folder_error(folder, error))?;
        }
        *contents = changed;
        Ok(())
    }
}

/// Replaces a damaged file. The other ingesters tell this one of the last recovery again.
fn read_contents(folder: &Path) -> io::Result<LedgerContents> {
    let json = match fs::read(folder.join(LEDGER_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(LedgerContents::default()),
        json => json?,
    };
    let is_intact = |contents: &LedgerContents| contents.checksum.is_none_or(|sum| sum == contents.compute_checksum());
    if let Some(contents) = serde_json::from_slice(&json).ok().filter(is_intact) {
        return Ok(contents);
    }

    tracing::error!(file = LEDGER_FILE, "replacing a damaged file of the log");
    let contents = LedgerContents { needs_catalog_repair: true, ..LedgerContents::default() };
    write_durably(folder, &contents).map(|()| contents)
}

/// Replaces a log that was set aside earlier.
fn set_aside(folder: &Path) -> io::Result<()> {
    let aside = folder.with_extension(SET_ASIDE_EXTENSION);
    if aside.exists() {
        fs::remove_dir_all(&aside)?;
    }
    tracing::warn!(folder = %aside.display(), "the log was given up in a recovery and can be deleted; starting empty");
    fs::rename(folder, aside)
}

fn write_durably(folder: &Path, contents: &LedgerContents) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let path = folder.join(LEDGER_FILE);
    let stored = LedgerContents { checksum: Some(contents.compute_checksum()), ..contents.clone() };
    journal::replace_file(&path, &path.with_extension("tmp"), &serde_json::to_vec(&stored)?)
}

fn folder_error(folder: &Path, error: io::Error) -> IngesterError {
    IngesterError::DataFolder { folder: folder.to_owned(), error }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open_with_log(folder: &Path, id: &str) -> RecoveryLedger {
        let ledger = RecoveryLedger::open(folder).expect("opens");
        fs::write(folder.join("node"), id).expect("written");
        ledger
    }

    #[test]
    fn the_newest_record_survives_a_restart() {
        let data = tempfile::tempdir().expect("a folder");
        let record = |generation| RecoveryRecord { generation, survivors: vec![1], lost: vec![10 + generation] };
        let ledger = open_with_log(data.path(), "1");
        for generation in [2, 1] {
            ledger.store_record(record(generation)).expect("stored");
        }
        let reopened = RecoveryLedger::open(data.path()).expect("opens");
        assert_eq!(reopened.record(), record(2));
        assert!(!reopened.is_log_older_than(&record(2)));
        for (node, generation, expected) in
            [(5, Some(2), true), (5, None, true), (5, Some(1), false), (5, Some(3), false), (12, None, false)]
        {
            let reply = GroupsReply { node, recovery: generation.map(record), ..Default::default() };
            assert_eq!(reopened.admits(&reply), expected, "{reply:?}");
        }

        let path = data.path().join(LEDGER_FILE);
        let other_node = fs::read_to_string(&path).expect("read").replace("[12]", "[13]");
        for damaged in ["{", &other_node] {
            fs::write(&path, damaged).expect("written");
            assert_eq!(RecoveryLedger::open(data.path()).expect("opens").record(), RecoveryRecord::default());
        }
    }

    #[test]
    fn a_log_that_was_given_up_is_set_aside() {
        let data = tempfile::tempdir().expect("a folder");
        let folder = data.path().join("raft");
        for id in ["first", "second"] {
            open_with_log(&folder, id).give_up().expect("given up");
            RecoveryLedger::open(&folder).expect("opens");
            assert!(!node_id::has_log(&folder));
            assert_eq!(fs::read_to_string(data.path().join("raft.given-up/node")).expect("kept"), id);
        }
    }
}

//! Opens a journal: reads the indexes of its sealed files, and every record of the last file.

use crate::damage::synced_end::SyncedEnd;
use crate::error::JournalError;
use crate::faults::DiskFaults;
use crate::file_pool::FilePool;
use crate::file_recycler::FileRecycler;
use crate::group_log::GroupIndex;
use crate::index::JournalIndex;
use crate::journal::{ActiveFile, Journal};
use crate::journal_dir::JournalDir;
use crate::journal_file::JournalFile;
use crate::settings::JournalSettings;
use crate::{file_index, last_file};
use bytes::Bytes;
use model::GroupId;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

#[derive(Debug)]
pub struct OpenedJournal {
    pub journal: Journal,
    pub groups: BTreeMap<GroupId, GroupLog>,
}

/// The state of one group's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupLog {
    pub hard_state: Option<Bytes>,
    pub first: u64,
    /// Less than `first` when the log is empty.
    pub last: u64,
}

impl Journal {
    /// Opens or creates the journal in a directory, and locks the directory. Reads the indexes of the sealed files and
    /// scans the last one. An incomplete round at the end is removed and logged. Returns `Corrupt` if acknowledged
    /// bytes are invalid.
    pub fn open(dir: &Path, settings: JournalSettings) -> Result<OpenedJournal, JournalError> {
        Journal::open_with(dir, settings, Arc::default())
    }

    /// Like `open`, with injected disk faults.
    #[doc(hidden)]
    pub fn open_with(
        dir: &Path,
        settings: JournalSettings,
        faults: Arc<DiskFaults>,
    ) -> Result<OpenedJournal, JournalError> {
        settings.check()?;
        fs::create_dir_all(dir).map_err(JournalError::io_error("make", dir))?;
        let lock = lock_dir(dir)?;
        let disk = Arc::new(JournalDir::open(dir, settings.sync, faults)?);
        let found = list_files(dir)?;
        let mut index = JournalIndex::default();
        let active = load_files(&found.segments, &mut index, &disk)?;
        check_complete(&index)?;

        let pool = Arc::new(FilePool::new(Arc::clone(&disk), &settings));
        pool.live.store(index.segments.values().map(|segment| segment.capacity).sum(), Relaxed);
        pool.adopt(found.spares)?;
        let sweeper = match disk.is_simulated() {
            true => FileRecycler::inline(Arc::clone(&pool)),
            false => {
                FileRecycler::start(Arc::clone(&pool)).map_err(JournalError::io_error("start the sweeper of", dir))?
            }
        };
        let groups = list_groups(&index);
        let journal = Journal::new(settings, disk, pool, sweeper, index, active, lock);
        Ok(OpenedJournal { journal, groups })
    }
}

pub(crate) fn list_groups(index: &JournalIndex) -> BTreeMap<GroupId, GroupLog> {
    let describe = |log: &GroupIndex| GroupLog { hard_state: log.hard_state.clone(), first: log.first, last: log.last };
    index.logs.iter().map(|(group, log)| (*group, describe(log))).collect()
}

/// Number of attempts to lock the directory, and the pause between them.
const LOCK_TRIES: u32 = 100;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// Locks the directory for this process. Retries for a moment, because the previous owner may be about to exit, or a
/// child process may still hold the inherited lock between fork and exec.
pub(crate) fn lock_dir(dir: &Path) -> Result<File, JournalError> {
    let path = dir.join("lock");
    let file = File::options().create(true).truncate(false).write(true).open(&path);
    let file = file.map_err(JournalError::io_error("open", &path))?;
    for _ in 0..LOCK_TRIES {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(fs::TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
            Err(fs::TryLockError::Error(error)) => return Err(JournalError::io_error("lock", &path)(error)),
        }
    }
    Err(JournalError::Locked { dir: dir.to_owned() })
}

pub(crate) struct JournalListing {
    pub segments: BTreeMap<u32, PathBuf>,
    spares: Vec<PathBuf>,
}

pub(crate) fn list_files(dir: &Path) -> Result<JournalListing, JournalError> {
    let mut found = JournalListing { segments: BTreeMap::new(), spares: Vec::new() };
    for entry in fs::read_dir(dir).map_err(JournalError::io_error("list", dir))? {
        let entry = entry.map_err(JournalError::io_error("list", dir))?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if name.starts_with("spare-") {
            found.spares.push(entry.path());
        } else if let Some(number) = name.strip_suffix(".log").and_then(|number| number.parse().ok()) {
            found.segments.insert(number, entry.path());
        }
    }
    Ok(found)
}

/// Fills the index. Returns the last file unless it is sealed.
fn load_files(
    paths: &BTreeMap<u32, PathBuf>,
    index: &mut JournalIndex,
    disk: &JournalDir,
) -> Result<Option<ActiveFile>, JournalError> {
    let newest = paths.keys().next_back().copied();
    for (number, path) in paths {
        let segment = JournalFile::open(path, *number)?;
        match file_index::read_index(&segment)? {
            Some(groups) => file_index::apply_groups(index, *number, groups),
            None if Some(*number) == newest => {
                let end = last_file::replay(&segment, index)?;
                if end.torn > 0 {
                    tracing::warn!(
                        segment = number,
                        offset = end.offset,
                        bytes = end.torn,
                        "removed {} bytes of an unacknowledged round from the end of the journal",
                        end.torn
                    );
                }
                restore_length(&segment, disk)?;
                // The records may be in the page cache only, but the journal relies on them from now on.
                disk.sync_file(&segment.file).map_err(JournalError::io_error("sync", path))?;
                disk.note_synced(SyncedEnd { salt: segment.salt, offset: end.offset });
                let segment = Arc::new(segment);
                index.segments.insert(*number, Arc::clone(&segment));
                return Ok(Some(ActiveFile::resume(segment, end)));
            }
            None => {
                let what = "it is sealed, but its index is not valid";
                return Err(JournalError::corrupt(*number, segment.capacity, what));
            }
        }
        index.segments.insert(*number, Arc::new(segment));
    }
    Ok(None)
}

/// Restores the full length of a file that was cut. On a full disk this does not allocate the space.
fn restore_length(segment: &JournalFile, disk: &JournalDir) -> Result<(), JournalError> {
    if segment.len()? < segment.capacity && disk.extend(&segment.file, segment.capacity).is_err() {
        let _ = segment.file.set_len(segment.capacity);
    }
    Ok(())
}

fn check_complete(index: &JournalIndex) -> Result<(), JournalError> {
    match index.logs.iter().find(|(_, log)| !log.is_complete()) {
        None => Ok(()),
        Some((group, log)) => {
            let newest = index.segments.keys().next_back().copied().unwrap_or(0);
            let what = format!(
                "the log of group {} goes from {} to {}, but some of its entries are in no journal file",
                group.0, log.first, log.last
            );
            Err(JournalError::corrupt(newest, 0, what))
        }
    }
}

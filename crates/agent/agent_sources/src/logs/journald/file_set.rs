//! Merges the entries of all files of a job, while journald creates, renames and deletes them.

use super::fields::{FieldReader, JournaldEntry};
use super::file::JournaldFile;
use super::folders::{FolderListing, JournalFolder, ListedFile};
use super::follower::{EntryLoss, FileFollower};
use super::format::{EntryHeader, JournalFileError};
use super::positions::FilePositions;
use super::start::JournalStart;
use agent_core::context::LogWriter;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Instant;

/// Files that are unread or can still grow. journald keeps 100 files by default.
const MAX_OPEN_FILES: usize = 512;

/// What is saved for all files together.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct FileSetState {
    pub start: JournalStart,
    volatile_span: Option<BootSpan>,
}

/// The entries that were read from volatile files. Those of other files in this span are their copies.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct BootSpan {
    boot_id: u128,
    first_monotonic: u64,
    last_monotonic: u64,
}

pub struct JournalFileSet {
    pub state: FileSetState,
    folders: Vec<JournalFolder>,
    positions: FilePositions,
    /// Volatile files come first, so that an entry is taken before its copy.
    followers: Vec<FileFollower>,
    /// The ids of files that need not be opened again.
    finished: HashMap<ListedFile, u128>,
    fields: FieldReader,
    losses: Vec<(PathBuf, EntryLoss)>,
}

/// What a scan has found.
pub struct ScanReport {
    pub files: usize,
    pub failures: Vec<(PathBuf, JournalFileError)>,
    /// Files that were deleted before they were opened again and read to their end.
    pub lost_files: usize,
}

impl FileSetState {
    pub fn new(start: JournalStart) -> FileSetState {
        FileSetState { start, volatile_span: None }
    }

    fn add_volatile(&mut self, entry: &EntryHeader) {
        let span = self.volatile_span.filter(|span| span.boot_id == entry.boot_id);
        let first_monotonic = span.map_or(entry.monotonic, |span| span.first_monotonic);
        self.volatile_span =
            Some(BootSpan { boot_id: entry.boot_id, first_monotonic, last_monotonic: entry.monotonic });
    }

    fn is_copy(&self, entry: &EntryHeader) -> bool {
        let span = self.volatile_span.filter(|span| span.boot_id == entry.boot_id);
        span.is_some_and(|span| (span.first_monotonic..=span.last_monotonic).contains(&entry.monotonic))
    }
}

impl JournalFileSet {
    pub fn new(folders: Vec<JournalFolder>, state: FileSetState, positions: FilePositions) -> JournalFileSet {
        JournalFileSet {
            state,
            folders,
            positions,
            followers: Vec::new(),
            finished: HashMap::new(),
            fields: FieldReader::default(),
            losses: Vec::new(),
        }
    }

    /// Looks for new files and new entries.
    pub fn scan(&mut self) -> ScanReport {
        self.collect_progress();
        // They are opened once more, since a file also ends when another one is written over it.
        self.followers.retain(|follower| !follower.is_finished());
        let FolderListing { files, mut failures } = FolderListing::read(&self.folders);
        let was_finished = std::mem::take(&mut self.finished);
        for listed in &files {
            if let Some(file_id) = was_finished.get(listed) {
                self.finished.insert(listed.clone(), *file_id);
            } else if let Err(error) = self.follow_file(listed) {
                failures.push((listed.path.clone(), error));
            }
        }
        self.followers.sort_by_key(|follower| !follower.listed.is_volatile);
        let is_complete = !failures.iter().any(|(_, error)| error.is_transient());
        let file_ids = self.followers.iter().map(FileFollower::file_id).chain(self.finished.values().copied());
        let file_ids: HashSet<u128> = file_ids.collect();
        let lost_files = if is_complete { self.positions.retain_listed(&file_ids, Instant::now()) } else { 0 };
        for follower in &mut self.followers {
            failures.extend(follower.transient_error.take().map(|error| (follower.listed.path.clone(), error)));
            follower.refresh();
        }
        ScanReport { files: files.len(), failures, lost_files }
    }

    /// Returns the oldest unread entry among those that the last scan has found.
    pub fn next_entry(&mut self) -> Option<JournaldEntry> {
        loop {
            let headers = self.followers.iter().enumerate();
            let headers = headers.filter_map(|(index, follower)| Some((index, follower.next_header()?)));
            let (index, header) = headers.reduce(|old, new| if new.1.is_before(old.1) { new } else { old })?;
            if self.followers[index].listed.is_volatile {
                self.state.add_volatile(header);
            } else if self.state.is_copy(header) {
                self.followers[index].skip_entry();
                continue;
            }
            if let Some(entry) = self.followers[index].take_entry(&mut self.fields) {
                return Some(entry);
            }
        }
    }

    /// Puts the positions behind the entries so far into the commit. Returns whether any has changed.
    pub fn write_positions(&mut self, writer: &mut LogWriter) -> bool {
        self.collect_progress();
        self.positions.write_changes(writer)
    }

    pub fn take_losses(&mut self) -> Vec<(PathBuf, EntryLoss)> {
        self.collect_progress();
        std::mem::take(&mut self.losses)
    }

    fn collect_progress(&mut self) {
        for follower in &mut self.followers {
            self.positions.set(follower.file_id(), follower.position());
            self.losses.extend(follower.losses.drain(..).map(|loss| (follower.listed.path.clone(), loss)));
        }
    }

    fn follow_file(&mut self, listed: &ListedFile) -> Result<(), JournalFileError> {
        if let Some(follower) = self.followers.iter_mut().find(|follower| follower.listed.inode == listed.inode) {
            follower.listed.path.clone_from(&listed.path);
            return Ok(());
        }
        let Some(mut file) = open_listed(listed)? else { return Ok(()) };
        let header = file.header;
        let read_entries = match self.positions.get(header.file_id) {
            Some(position) => position.read_entries,
            None => file.partition_point(|entry| self.state.start.skips(header.seqnum_id, entry))?,
        };
        // A copy of a file has the same id.
        if self.followers.iter().any(|follower| follower.file_id() == header.file_id) {
            return Ok(());
        }
        let mut follower = FileFollower::new(listed.clone(), file, read_entries);
        follower.refresh();
        if follower.is_finished() && follower.losses.is_empty() {
            self.positions.set(header.file_id, follower.position());
            self.finished.insert(follower.listed, header.file_id);
        } else if self.followers.len() < MAX_OPEN_FILES {
            self.followers.push(follower);
        } else {
            return Err(io::Error::other(format!("waits, because {MAX_OPEN_FILES} other files are being read")).into());
        }
        Ok(())
    }
}

/// Returns `None` if the file was renamed or deleted after the listing.
fn open_listed(listed: &ListedFile) -> Result<Option<JournaldFile>, JournalFileError> {
    let file = match File::open(&listed.path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        result => result?,
    };
    let metadata = file.metadata()?;
    ((metadata.dev(), metadata.ino()) == listed.inode).then(|| JournaldFile::open(file)).transpose()
}

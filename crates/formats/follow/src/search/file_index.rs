//! Finds the known files of all logs by inode and by first line.

use crate::events::FileId;
use crate::file_mark::hash_first_line;
use crate::follower::LogFollower;
use crate::open_file::OpenFile;
use crate::position::FileRole;
use crate::rotation::ListedFile;
use crate::tracked_file::{FilePlace, TrackedFile};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A new file is compared with at most this many files of other logs. Thousands may have the same header.
const MAX_COMPARED_FILES: usize = 16;

/// The number of a log, and one of its files.
pub type FileKey = (usize, FileId);

/// Entries may be out of date, so each use checks the file.
#[derive(Default)]
pub struct FileIndex {
    by_inode: BTreeSet<(u64, FileKey)>,
    /// Of the files that were known at the start, the latest first.
    by_first_line: Vec<(u64, Reverse<i64>, FileKey)>,
}

impl FileIndex {
    pub fn new(logs: &[LogFollower]) -> FileIndex {
        let mut index = FileIndex::default();
        for (number, log) in logs.iter().enumerate().filter(|(_, log)| !log.is_paused) {
            for file in log.files.iter().filter(|file| file.state.role != FileRole::Empty) {
                index.add(number, file);
                index.by_first_line.push((
                    file.mark.first_line_hash,
                    Reverse(file.mark.modified),
                    (number, file.state.id),
                ));
            }
        }
        index.by_first_line.sort_unstable();
        index
    }

    pub fn add(&mut self, log: usize, file: &TrackedFile) {
        if file.state.role != FileRole::Empty {
            self.by_inode.insert((file.mark.identity.inode, (log, file.state.id)));
        }
    }

    /// For a file that was deleted before its text was known. It may have a copy under any name.
    pub fn add_text(&mut self, log: usize, file: &TrackedFile) {
        let entry = (file.mark.first_line_hash, Reverse(file.mark.modified), (log, file.state.id));
        self.by_first_line.insert(self.by_first_line.partition_point(|other| *other < entry), entry);
    }

    pub fn find_similar(&self, file: &OpenFile) -> Vec<FileKey> {
        let hash = hash_first_line(&file.head);
        let first = self.by_first_line.partition_point(|(other, ..)| *other < hash);
        let similar = self.by_first_line[first..].iter().take_while(|(other, ..)| *other == hash);
        similar.take(MAX_COMPARED_FILES).map(|(.., key)| *key).collect()
    }

    /// Returns whether a log has this file, by inode and text. If the file has moved, that log learns the new path.
    pub fn recognize(&self, logs: &mut [LogFollower], listed: &ListedFile) -> bool {
        let (_, inode) = listed.inode();
        let entries = self.by_inode.range((inode, FileKey::default())..).take_while(|(other, _)| *other == inode);
        let mut owners = Vec::new();
        for (_, (number, id)) in entries {
            let log = &mut logs[*number];
            if let Some(index) = log.index_of(*id).filter(|index| confirm_file(log, *index, listed)) {
                let file = &log.files[index];
                owners.push((file.mark.offset, !file.state.is_ended, *number, *id));
            }
        }

        // Positions of an earlier release or of another program can have a file twice.
        owners.sort();
        let is_known = owners.pop().is_some();
        for (.., number, id) in owners {
            logs[number].files.retain(|file| file.state.id != id);
            logs[number].is_changed = true;
        }
        is_known
    }
}

fn confirm_file(log: &mut LogFollower, index: usize, listed: &ListedFile) -> bool {
    let was_closed = log.files[index].handle.is_none();
    log.check_file(index);
    let file = &mut log.files[index];
    if was_closed && file.handle.take().is_some() {
        file.forget_stamp();
    }
    if !file.mark.has_inode_of(&listed.about) {
        return false;
    }
    if file.place == FilePlace::AtPath && (listed.path != log.path || file.path == log.path) {
        return true;
    }

    log.needs_search = true;
    // A file that cannot be compared now must not be read as a new one.
    file.move_to(&listed.path).unwrap_or(true)
}

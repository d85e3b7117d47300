//! Finds the files of a log on disk: known ones that have moved, and those that have come after them.
//!
//! A rotation may be under way. So a search lists the rotated files before and after it opens them, and has no effect
//! unless both lists agree. A file that it has not seen then gets its text later, and so has a later time.

use crate::copies::is_distinctive;
use crate::file_queue::{FileClaim, FileQueue, FileState, FollowLoss, LossCause, QueuedFile};
use crate::folder_cache::FolderCache;
use crate::open_file::{FollowError, OpenFile, modified_nanos};
use crate::position::FileMark;
use crate::rotation::{RotatedFile, list_rotated};
use model::clock::unix_nanos;
use rustix::io::Errno;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// How much older than its original a copy may look. Some programs keep whole seconds only.
const COPY_TIME_SLACK_NANOS: i64 = 2_000_000_000;
/// How long a truncation may take to follow its copy, which logrotate syncs first.
const MAX_COPY_AGE_NANOS: i64 = 60_000_000_000;

/// Tells whether another follower has a file. Each file is then read once, even if it moves between their paths.
pub type OtherClaims<'a> = &'a dyn Fn(&OpenFile) -> Option<FileClaim>;

/// Why a search has to be repeated.
pub enum SearchError {
    RotationUnderWay,
    Failed(FollowError),
}

impl From<io::Error> for SearchError {
    fn from(error: io::Error) -> SearchError {
        SearchError::Failed(error.into())
    }
}

pub struct FileSearch<'a> {
    pub path: &'a Path,
    pub queue: &'a mut FileQueue,
    pub folders: &'a FolderCache,
    pub others: OtherClaims<'a>,
}

/// The files that have come after the known ones.
#[derive(Default)]
struct LaterFiles {
    files: Vec<QueuedFile>,
    losses: Vec<FollowLoss>,
    /// The earliest time of those for which there is no room.
    left_since: Option<i64>,
}

impl FileSearch<'_> {
    /// Brings the queue up to date. `live` is the file at the path, and `next` one that was there after the known ones.
    /// Returns whether all files are known now.
    pub fn run(mut self, live: Option<OpenFile>, next: Option<OpenFile>) -> Result<bool, SearchError> {
        let live = live.filter(|live| !live.head.is_empty());
        // The usual case after a restart needs no list: no file comes after the live one.
        if let Some(live) = &live
            && self.queue.files.len() == 1
            && matches!(self.queue.files[0].state, FileState::Closed)
            && self.queue.files[0].mark.is_same_as(live)
            && self.is_unchanged(Some(live))?
        {
            self.reopen(0, live.try_clone()?);
            return Ok(true);
        }
        if let Some(next) = next.filter(|next| self.first_unread_offset(next) == Some(0)) {
            self.queue.files.push_back(QueuedFile::new(next, 0));
        }
        let rotated = &list_rotated(self.path, self.folders);
        let missing = self.find_known_files(live.as_ref(), rotated)?;
        let later = self.find_later_files(live.as_ref(), rotated)?;
        let places =
            |files: &[RotatedFile]| files.iter().map(|file| (file.path.clone(), file.inode)).collect::<Vec<_>>();
        if places(rotated) != places(&list_rotated(self.path, self.folders)) || !self.is_unchanged(live.as_ref())? {
            return Err(SearchError::RotationUnderWay);
        }
        missing.into_iter().for_each(|index| self.report_missing(index));
        self.queue.losses.extend(later.losses);
        self.queue.files.extend(later.files);
        let new_live = live.as_ref().filter(|live| self.queue.claim_on(live).is_none());
        let live_since = new_live.filter(|_| !self.queue.make_room(1)).map(|live| modified_nanos(&live.about));
        if let Some(left_since) = later.left_since.into_iter().chain(live_since).min() {
            self.queue.advance_since(left_since);
            return Ok(false);
        }
        self.queue.advance_since(rotated.iter().map(|file| file.modified).max().unwrap_or(i64::MIN));
        live.map_or(Ok(true), |live| self.add_live_file(live, rotated))
    }

    /// Returns whether the live file has not been truncated, or else is still empty.
    fn is_unchanged(&self, live: Option<&OpenFile>) -> io::Result<bool> {
        match live {
            Some(live) => FileMark::of(live).is_intact(&live.file),
            None => Ok(OpenFile::open_live(self.path).ok().is_none_or(|live| live.head.is_empty())),
        }
    }

    /// Opens the files of the queue that are closed or truncated. Returns the indexes of those that are not found.
    fn find_known_files(
        &mut self,
        live: Option<&OpenFile>,
        rotated: &[RotatedFile],
    ) -> Result<Vec<usize>, SearchError> {
        let mut missing = Vec::new();
        for index in 0..self.queue.files.len() {
            if self.queue.files[index].needs_search() {
                match self.find_known_file(index, live, rotated)? {
                    Some(file) => self.reopen(index, file),
                    None => missing.push(index),
                }
            }
        }
        Ok(missing)
    }

    fn find_known_file(
        &self,
        index: usize,
        live: Option<&OpenFile>,
        rotated: &[RotatedFile],
    ) -> Result<Option<OpenFile>, SearchError> {
        let known = &self.queue.files[index];
        let mark = &known.mark;
        let is_closed = matches!(known.state, FileState::Closed);
        let renamed = rotated.iter().filter(|file| is_closed && file.inode == mark.identity.inode);
        if let Some(file) = open_first(renamed, |file| mark.is_contained_in(file))? {
            return Ok(Some(file));
        }
        let has_text = mark.identity.head_len > 0;
        let has_live_inode = live.is_some_and(|live| mark.has_inode_of(&live.about));
        // With another inode, it was restored from a backup or is on another device.
        let is_here = |live: &&OpenFile| has_live_inode || has_text && self.queue.claim_on(live).is_none();
        if let Some(live) = live.filter(is_here).filter(|live| is_closed && mark.is_contained_in(live)) {
            return Ok(Some(live.try_clone()?));
        }
        let since = mark.modified.saturating_sub(COPY_TIME_SLACK_NANOS);
        let recent = rotated.iter().filter(|file| has_text && file.modified >= since);
        let is_other = |file: &OpenFile| {
            let mut others = self.queue.files.iter().map(|queued| &queued.mark).chain(&self.queue.finished);
            others.any(|other| other.identity != mark.identity && other.is_same_as(file))
        };
        match open_first(recent, |file| mark.is_contained_in(file) && !is_other(file))? {
            None if matches!(known.state, FileState::Truncated) || self.is_at_path(mark) => {
                // Earlier files can be shorter and begin alike, as all do that begin with a hole.
                let earlier = self.queue.files.range(..index).map(|queued| &queued.mark).chain(&self.queue.finished);
                let since =
                    earlier.map(|mark| mark.modified).fold(mark.modified.saturating_sub(MAX_COPY_AGE_NANOS), i64::max);
                let later = rotated.iter().filter(|file| has_text && file.modified >= since);
                open_first(later, |file| mark.has_early_copy_in(file) && !is_other(file))
            }
            found => Ok(found),
        }
    }

    fn is_at_path(&self, mark: &FileMark) -> bool {
        std::fs::metadata(self.path).is_ok_and(|about| mark.has_inode_of(&about))
    }

    fn reopen(&mut self, index: usize, file: OpenFile) {
        let known = &self.queue.files[index];
        let is_copy = known.is_copy || file.path != self.path && self.is_at_path(&known.mark);
        let mut found = QueuedFile { is_copy, ..QueuedFile::new(file, known.mark.offset) };
        let cut_bytes = known.mark.length.saturating_sub(found.mark.length.max(known.mark.offset));
        found.is_cut = cut_bytes > 0 && !found.is_compressed;
        if found.is_cut {
            self.queue.losses.push(FollowLoss { cause: LossCause::Truncated, bytes: cut_bytes });
        }
        self.queue.since.get_or_insert(found.mark.modified.saturating_add(1));
        self.queue.files[index] = found;
    }

    fn report_missing(&mut self, index: usize) {
        let mark = &self.queue.files[index].mark;
        let is_at_path = self.is_at_path(mark);
        let file = &mut self.queue.files[index];
        let cause = match file.state {
            FileState::GivenUp => LossCause::GivenUp,
            FileState::Closed if !is_at_path => LossCause::Deleted,
            _ => LossCause::Truncated,
        };
        // A file that is merely not found may be under another followed path, or come back with its file system.
        if cause != LossCause::Deleted {
            file.mark.forget_inode();
        }
        self.queue.losses.push(file.lose(cause));
        self.queue.since.get_or_insert_with(unix_nanos);
    }

    fn find_later_files(
        &mut self,
        live: Option<&OpenFile>,
        rotated: &[RotatedFile],
    ) -> Result<LaterFiles, SearchError> {
        let since = self.queue.since.unwrap_or(i64::MAX);
        let is_known =
            |file: &RotatedFile| self.queue.files.iter().any(|known| known.mark.identity.inode == file.inode);
        let has_doubtful_names = rotated.iter().any(|file| file.is_doubtful && is_known(file));
        let is_recent = |file: &&RotatedFile| file.modified >= since && (has_doubtful_names || !file.is_doubtful);
        let recent: Vec<&RotatedFile> = rotated.iter().filter(is_recent).collect();
        let mut later = LaterFiles::default();
        for (index, listed) in recent.iter().enumerate() {
            let Some(file) = open_listed(listed)? else {
                // With the same time, it is probably a known file that was compressed.
                later
                    .losses
                    .extend((listed.modified > since).then_some(FollowLoss { cause: LossCause::Unreadable, bytes: 0 }));
                continue;
            };
            let is_live = live.is_some_and(|live| live.about.ino() == listed.inode);
            let Some(offset) = self.first_unread_offset(&file).filter(|_| !is_live) else { continue };
            if let Some(live) = live.filter(|_| index + 1 == recent.len())
                && is_copy_of_live(&file, live)?
            {
                continue;
            }
            if !self.queue.make_room(later.files.len() + 1) {
                later.left_since = recent[index..].iter().map(|file| file.modified).min();
                break;
            }
            later.files.push(QueuedFile::new(file, offset));
        }
        Ok(later)
    }

    /// A finished file has unread text if a slow writer has added to it.
    fn first_unread_offset(&self, file: &OpenFile) -> Option<u64> {
        match self.queue.claim_on(file) {
            Some(FileClaim::ReadUpTo(offset)) if !file.is_compressed && offset < file.about.len() => Some(offset),
            Some(_) => None,
            None => (!file.head.is_empty() && (self.others)(file).is_none()).then_some(0),
        }
    }

    /// Returns false if it has to wait for another follower.
    fn add_live_file(&mut self, live: OpenFile, rotated: &[RotatedFile]) -> Result<bool, SearchError> {
        let offset = match self.queue.claim_on(&live) {
            Some(FileClaim::Reading) => return Ok(true),
            Some(FileClaim::ReadUpTo(offset)) => offset,
            None if self.replaces_last_file(&live, rotated)? => {
                self.reopen(self.queue.files.len() - 1, live);
                return Ok(true);
            }
            None => match (self.others)(&live) {
                Some(FileClaim::Reading) => return Ok(false),
                Some(FileClaim::ReadUpTo(offset)) => offset,
                None => first_data_offset(&live),
            },
        };
        self.queue.files.push_back(QueuedFile::new(live, offset));
        Ok(true)
    }

    /// Returns whether an editor or `rsync` has put a copy in the place of the last file.
    fn replaces_last_file(&self, live: &OpenFile, rotated: &[RotatedFile]) -> Result<bool, SearchError> {
        let Some(last) = self.queue.files.back().filter(|last| last.deleted_bytes().is_some()) else {
            return Ok(false);
        };
        Ok(last.mark.is_contained_in(live)
            && is_distinctive(&live.head[..last.mark.identity.head_len], true)
            && open_first(rotated.last(), |file| last.mark.is_contained_in(file))?.is_none())
    }
}

/// Returns `None` if the file is unreadable for good.
fn open_listed(listed: &RotatedFile) -> Result<Option<OpenFile>, SearchError> {
    match OpenFile::open_rotated(&listed.path) {
        Ok(file) if file.about.ino() == listed.inode => Ok(Some(file)),
        Ok(_) => Err(SearchError::RotationUnderWay),
        Err(FollowError::Io(error)) if error.kind() == ErrorKind::NotFound => Err(SearchError::RotationUnderWay),
        Err(FollowError::Io(error)) if is_out_of_resources(&error) => Err(error.into()),
        Err(_) => Ok(None),
    }
}

fn is_out_of_resources(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}

fn open_first<'a>(
    listed: impl IntoIterator<Item = &'a RotatedFile>,
    is_wanted: impl Fn(&OpenFile) -> bool,
) -> Result<Option<OpenFile>, SearchError> {
    for file in listed {
        if let Some(file) = open_listed(file)?.filter(&is_wanted) {
            return Ok(Some(file));
        }
    }
    Ok(None)
}

/// Returns whether `file` is a copy of the live file, which is about to be truncated.
fn is_copy_of_live(file: &OpenFile, live: &OpenFile) -> Result<bool, SearchError> {
    if !FileMark::of(file).is_contained_in(live) {
        return Ok(false);
    }
    let is_new = unix_nanos().abs_diff(modified_nanos(&file.about)) < COPY_TIME_SLACK_NANOS as u64;
    match is_distinctive(&file.head, true) {
        // Equal lines prove nothing. If it is a copy, the truncation follows soon.
        false if is_new => Err(SearchError::RotationUnderWay),
        is_copy => Ok(is_copy),
    }
}

/// A writer without `O_APPEND` continues at its old offset after a truncation, which leaves a hole.
fn first_data_offset(live: &OpenFile) -> u64 {
    if live.head.first() != Some(&0) {
        return 0;
    }
    rustix::fs::seek(&live.file, rustix::fs::SeekFrom::Data(0)).unwrap_or(0)
}

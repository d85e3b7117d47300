//! One file of a log. It is tracked for as long as it exists, because any file can grow or come back.

use crate::events::{FileEnd, FileId, FollowLoss, LossCause};
use crate::file_mark::FileMark;
use crate::open_file::{OpenFile, hash_end, is_not_found, open_handle, read_text, tail_range};
use crate::path_stamp::PathStamp;
use crate::position::{FileRole, FileState};
use std::fs::{File, Metadata};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

pub struct TrackedFile {
    pub mark: FileMark,
    pub state: FileState,
    /// Where it was last seen.
    pub path: PathBuf,
    pub place: FilePlace,
    pub handle: Option<File>,
    /// Since when it has had nothing to read, or is missing.
    pub quiet_since: Option<Instant>,
    /// By the clock of its file system. Known only if it was open then.
    pub deleted_at: Option<SystemTime>,
    /// As long as the file has this stamp, the mark is up to date.
    stamp: Option<PathStamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FilePlace {
    AtPath,
    /// It is open, and has an unknown name.
    Moved,
    /// It is open, and has no name.
    Deleted,
    /// The next search has to find it or a copy, or else it is lost by this cause.
    Sought(LossCause),
    Missing,
}

pub enum TextChange {
    Unchanged,
    /// It may have grown.
    Written,
    /// Its inode has another text now, which is this file.
    Replaced(Box<TrackedFile>),
}

impl TrackedFile {
    pub fn new(mark: FileMark, state: FileState, path: PathBuf) -> TrackedFile {
        let place = if state.is_lost { FilePlace::Missing } else { FilePlace::AtPath };
        TrackedFile { mark, state, path, place, handle: None, quiet_since: None, deleted_at: None, stamp: None }
    }

    pub fn from_open(file: OpenFile, id: FileId, role: FileRole, offset: u64) -> TrackedFile {
        let mut mark = if role == FileRole::Empty { FileMark::without_text(&file.about) } else { FileMark::of(&file) };
        mark.offset = if file.has_more { offset } else { offset.min(mark.length) };
        let state = FileState {
            id,
            role,
            compressed_hash: file.compressed_hash,
            has_more: file.has_more,
            is_ended: role != FileRole::Original,
            ..FileState::default()
        };
        let is_deleted = file.about.nlink() == 0 && file.handle.is_some();
        let place = if is_deleted { FilePlace::Deleted } else { FilePlace::AtPath };
        let stamp = Some(PathStamp::new(&file.about)).filter(PathStamp::is_settled);
        TrackedFile { place, handle: file.handle, stamp, ..TrackedFile::new(mark, state, file.path) }
    }

    pub fn is_compressed(&self) -> bool {
        self.state.compressed_hash.is_some()
    }

    pub fn is_original(&self) -> bool {
        self.state.role == FileRole::Original
    }

    pub fn is_present(&self) -> bool {
        !self.is_sought() && self.place != FilePlace::Missing
    }

    pub fn is_sought(&self) -> bool {
        matches!(self.place, FilePlace::Sought(_))
    }

    /// Whether it is the file that a program writes to when it opens `log`.
    pub fn is_live(&self, log: &Path) -> bool {
        self.place == FilePlace::AtPath && self.path.as_os_str() == log.as_os_str() && !self.is_compressed()
    }

    pub fn has_unread_text(&self) -> bool {
        let is_wanted = self.is_original() && !(self.state.is_excluded && self.state.is_ended);
        is_wanted && self.place != FilePlace::Missing && (self.mark.unread_bytes() > 0 || self.state.has_more)
    }

    /// Brings the place and the mark up to date. It takes one system call if nothing has happened.
    pub fn check(&mut self) -> io::Result<TextChange> {
        let Some(about) = self.locate()? else { return Ok(TextChange::Unchanged) };
        let stamp = PathStamp::new(&about);
        if self.stamp == Some(stamp) {
            return Ok(TextChange::Unchanged);
        }
        let settled_stamp = Some(stamp).filter(PathStamp::is_settled);

        self.open()?;
        let Some(handle) = &self.handle else { return Ok(TextChange::Unchanged) };
        let is_intact = match self.state.compressed_hash {
            _ if self.state.role == FileRole::Empty => true,
            Some(hash) => hash == hash_end(handle, &about)?,
            None => self.mark.extend(handle, &about)?,
        };
        if is_intact {
            self.stamp = settled_stamp;
            return Ok(TextChange::Written);
        }

        let state = FileState { role: FileRole::Empty, is_ended: true, ..FileState::default() };
        let mut next = TrackedFile::new(FileMark::without_text(&about), state, self.path.clone());
        next.place = self.place;
        next.handle = self.handle.take();
        self.mark.forget_inode();
        self.seek(LossCause::Truncated);
        Ok(TextChange::Replaced(Box::new(next)))
    }

    /// Makes the next check open the file and compare its text.
    pub fn forget_stamp(&mut self) {
        self.stamp = None;
    }

    pub fn seek(&mut self, cause: LossCause) {
        if self.place == FilePlace::Deleted {
            self.mark.forget_inode();
        }
        self.place = FilePlace::Sought(cause);
        self.handle = None;
        self.quiet_since = None;
    }

    /// Gives the file up. Returns the loss, unless it was read and its writer had left it.
    pub fn lose(&mut self, cause: LossCause) -> Option<FollowLoss> {
        let bytes = self.mark.unread_bytes();
        let is_unfinished = !self.state.is_ended || bytes > 0 && !self.state.is_excluded;
        self.seek(cause);
        self.place = FilePlace::Missing;
        self.state.is_lost = true;
        self.state.end = FileEnd::Lost;
        (self.is_original() && is_unfinished).then_some(FollowLoss { cause, bytes })
    }

    /// Takes a path that has its inode, if that still has its text. Returns whether it has.
    pub fn move_to(&mut self, path: &Path) -> io::Result<bool> {
        if self.handle.is_none() {
            let state = FileState { is_lost: false, ..self.state };
            let mut probe = TrackedFile::new(self.mark.clone(), state, path.to_owned());
            probe.check()?;
            if !probe.is_present() {
                return Ok(false);
            }
            self.mark = probe.mark;
            self.stamp = None;
        }
        if std::mem::take(&mut self.state.is_lost) {
            self.state.end = FileEnd::Renamed;
        }
        self.state.is_away = false;
        self.quiet_since = None;
        self.place = FilePlace::AtPath;
        self.path = path.to_owned();
        Ok(true)
    }

    /// Continues in a file that has this one's text. Returns the unread bytes that it lacks.
    pub fn continue_in(&mut self, file: OpenFile) -> Option<FollowLoss> {
        let reached = if file.has_more { u64::MAX } else { file.length.max(self.mark.offset) };
        let bytes = self.mark.length.saturating_sub(reached);
        let cause = if let FilePlace::Sought(cause) = self.place { cause } else { LossCause::Deleted };
        let loss = (bytes > 0 && !self.state.is_lost).then_some(FollowLoss { cause, bytes });

        let mut next = TrackedFile::from_open(file, self.state.id, self.state.role, self.mark.offset);
        next.state.is_ended = self.state.is_ended;
        next.state.is_excluded = self.state.is_excluded;
        if bytes > 0 {
            next.state.end = FileEnd::Lost;
        } else if cause == LossCause::Truncated || self.state.end == FileEnd::Copied {
            next.state.end = FileEnd::Copied;
        }
        *self = next;
        loss
    }

    /// Returns whether all text of `file` is the start of this one's.
    pub fn starts_with(&self, file: &OpenFile) -> bool {
        if !self.mark.starts_like(file) {
            return false;
        }
        // If this file has just gone or was truncated, the next search needs the other one as its copy.
        let Ok(handle) = self.share_handle() else { return true };
        let has_tail =
            read_text(&handle, self.is_compressed(), tail_range(file.length)).is_ok_and(|tail| tail == file.tail);
        has_tail || !self.is_compressed() && !self.mark.is_intact(&handle).unwrap_or(true)
    }

    pub fn text_at(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        match &self.handle {
            Some(handle) => read_text(handle, self.is_compressed(), range),
            None => read_text(&self.share_handle()?, self.is_compressed(), range),
        }
    }

    /// Fails with `NotFound` if the file is closed and has left its path.
    pub fn share_handle(&self) -> io::Result<File> {
        if let Some(handle) = &self.handle {
            return handle.try_clone();
        }
        let handle = open_handle(&self.path)?;
        if self.mark.has_inode_of(&handle.metadata()?) { Ok(handle) } else { Err(io::ErrorKind::NotFound.into()) }
    }

    /// Asks Linux for the name of a file that has moved.
    pub fn find_new_path(&self) -> Option<PathBuf> {
        let handle = self.handle.as_ref().filter(|_| self.place == FilePlace::Moved)?;
        std::fs::read_link(format!("/proc/self/fd/{}", handle.as_raw_fd())).ok()
    }

    fn open(&mut self) -> io::Result<()> {
        if self.handle.is_none() {
            match self.share_handle() {
                Err(error) if is_not_found(&error) => self.seek(LossCause::Deleted),
                handle => self.handle = Some(handle?),
            }
        }
        Ok(())
    }

    fn locate(&mut self) -> io::Result<Option<Metadata>> {
        if !self.is_present() {
            return Ok(None);
        }
        if self.place == FilePlace::AtPath {
            match self.path.metadata() {
                Ok(about) if self.mark.has_inode_of(&about) => return Ok(Some(about)),
                Err(error) if !is_not_found(&error) && self.handle.is_none() => return Err(error),
                _ => {}
            }
        }

        // The descriptor of a file on NFS can be stale.
        let about = self.handle.as_ref().and_then(|handle| handle.metadata().ok());
        match &about {
            Some(about) if about.nlink() == 0 => {
                self.place = FilePlace::Deleted;
                self.deleted_at =
                    UNIX_EPOCH.checked_add(Duration::new(about.ctime() as u64, about.ctime_nsec() as u32));
            }
            Some(_) => self.place = FilePlace::Moved,
            None => self.seek(LossCause::Deleted),
        }
        Ok(about)
    }
}

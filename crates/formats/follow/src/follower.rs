//! Reads the files of one log in turn.

use crate::copies::is_distinctive;
use crate::file_queue::{FileClaim, FileEnd, FileQueue, FileState, FollowLoss, LossCause, QueuedFile};
use crate::file_reader::FileReader;
use crate::folder_cache::FolderCache;
use crate::log_file::FileIdentity;
use crate::open_file::{FollowError, OpenFile, modified_nanos};
use crate::path_stamp::PathStamp;
use crate::position::LogPosition;
use crate::rotation::has_rotated_name;
use crate::search::{FileSearch, OtherClaims, SearchError};
use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A renamed file is finished after this time without new text, if the new file has text.
const QUIET_TIME: Duration = Duration::from_millis(500);
/// The same if the new file is empty.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// Searches in one call that a rotation may disturb. The next call tries again.
const MAX_SEARCH_ATTEMPTS: usize = 3;

#[derive(Debug, PartialEq, Eq)]
pub enum FollowEvent<'a> {
    /// The following text is of the [`current_file`](LogFollower::current_file).
    FileStarted,
    /// At most 64 KiB, which may begin and end within a line. Empty while a compressed file is skipped.
    Text(&'a [u8]),
    /// May come without a start.
    FileEnded(FileEnd),
    /// There is nothing to read now.
    Idle,
}

/// What happens to an idle file that was renamed or deleted, while no other takes its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissingLogPolicy {
    /// It stays open, because its writer may go on.
    KeepReading,
    /// It ends after ten seconds.
    Finish,
}

#[derive(Debug, Clone, Copy)]
pub struct CurrentFile<'a> {
    /// Where it was found.
    pub path: &'a Path,
    pub identity: &'a FileIdentity,
    /// Of the next text.
    pub offset: u64,
}

/// Call [`look_ahead`](Self::look_ahead) often, also while no text is wanted: it opens new files, which then survive
/// their deletion. [`read`](Self::read) yields what it has found.
pub struct LogFollower {
    path: PathBuf,
    policy: MissingLogPolicy,
    folders: FolderCache,
    queue: FileQueue,
    reader: FileReader,
    /// The file at the path, at the last look.
    live: Option<Metadata>,
    /// The file at the path while it is empty.
    empty_file: Option<File>,
    /// As long as the path has this stamp, the queue is complete.
    known_stamp: Option<PathStamp>,
    is_started: bool,
    quiet_since: Option<Instant>,
}

impl LogFollower {
    /// Opens nothing yet.
    pub fn new(path: PathBuf, position: LogPosition, policy: MissingLogPolicy) -> LogFollower {
        LogFollower {
            path,
            policy,
            folders: FolderCache::default(),
            queue: FileQueue::new(position),
            reader: FileReader::default(),
            live: None,
            empty_file: None,
            known_stamp: None,
            is_started: false,
            quiet_since: None,
        }
    }

    /// For one of many followers.
    pub fn with_folders(self, folders: &FolderCache) -> LogFollower {
        LogFollower { folders: folders.clone(), ..self }
    }

    /// Notices new text, rotations and truncations. Returns whether the position may have changed.
    ///
    /// # Errors
    /// Fails if the log cannot be opened, except because it does not exist. Earlier files can still be read.
    pub fn look_ahead(&mut self, others: OtherClaims<'_>) -> Result<bool, FollowError> {
        self.live = std::fs::metadata(&self.path).ok();
        let stamp = PathStamp::new(&self.path, self.live.as_ref());
        if self.known_stamp == Some(stamp) {
            return Ok(false);
        }
        let is_settled = stamp.is_settled();
        self.known_stamp = None;
        if self.update_queue(others)? && is_settled {
            self.known_stamp = Some(stamp);
        }
        Ok(true)
    }

    /// Returns the next event of the files that `look_ahead` has found. Text is put into `buffer`.
    pub fn read<'b>(&mut self, buffer: &'b mut Vec<u8>, now: Instant) -> io::Result<FollowEvent<'b>> {
        let is_first_live = self.queue.files.front().is_some_and(|first| self.is_live(first));
        let Some(first) = self.queue.files.front_mut() else { return Ok(FollowEvent::Idle) };
        if matches!(first.state, FileState::Lost) {
            return Ok(self.finish_first());
        }
        if first.file().is_some() && !std::mem::replace(&mut self.is_started, true) {
            return Ok(FollowEvent::FileStarted);
        }
        if !is_first_live && first.mark.unread_bytes() == 0 {
            first.refresh()?;
        }
        match self.reader.read(first, buffer) {
            Ok(Some(count)) => {
                self.quiet_since = None;
                return Ok(FollowEvent::Text(&buffer[..count]));
            }
            Ok(None) => {}
            Err(_) if first.is_compressed => {
                self.queue.losses.push(first.lose(LossCause::Unreadable));
                return Ok(self.finish_first());
            }
            Err(error) => return Err(error),
        }
        if first.needs_search() && (!is_first_live || first.mark.unread_bytes() > 0) {
            self.known_stamp = None;
        }
        let may_end = first.file().is_some() && !is_first_live;
        Ok(if may_end && self.is_first_abandoned(now) { self.finish_first() } else { FollowEvent::Idle })
    }

    /// The position behind the events so far.
    pub fn position(&self) -> LogPosition {
        self.queue.position()
    }

    pub fn current_file(&self) -> Option<CurrentFile<'_>> {
        let QueuedFile { path, mark, .. } = self.queue.files.front()?;
        Some(CurrentFile { path, identity: &mark.identity, offset: mark.offset })
    }

    /// The first bytes of the current file's text. Call it right after `FileStarted`.
    pub fn read_head(&self) -> io::Result<Vec<u8>> {
        let Some(file) = self.queue.files.front().and_then(QueuedFile::file) else { return Ok(Vec::new()) };
        Ok(OpenFile::inspect(&self.path, file.try_clone()?)?.with_text_head()?.head)
    }

    /// Returns what was lost since the last call.
    pub fn take_losses(&mut self) -> Vec<FollowLoss> {
        std::mem::take(&mut self.queue.losses)
    }

    /// For the `look_ahead` of another follower.
    pub fn claim_on(&self, file: &OpenFile) -> Option<FileClaim> {
        // The copy for a truncation belongs to this log before it is needed.
        let is_copy = |last: &QueuedFile| {
            last.mark.identity.is_start_of(&file.head)
                && is_distinctive(&file.head[..last.mark.identity.head_len], true)
                && (last.mark.is_contained_in(file) || last.mark.has_early_copy_in(file))
        };
        let is_own_copy = || has_rotated_name(&self.path, &file.path) && self.queue.files.back().is_some_and(is_copy);
        self.queue.claim_on(file).or_else(|| is_own_copy().then_some(FileClaim::Reading))
    }

    /// Whether all text that is known has been read, and no file is about to end.
    pub fn is_caught_up(&self) -> bool {
        self.queue.files.iter().all(|file| self.is_live(file) && file.mark.unread_bytes() == 0)
    }

    /// Bytes that are known and not read yet. A compressed file counts only with its start.
    pub fn lag_bytes(&self) -> u64 {
        self.queue.files.iter().map(|file| file.mark.unread_bytes()).sum()
    }

    pub fn open_files(&self) -> usize {
        self.queue.files.iter().filter_map(QueuedFile::file).count() + usize::from(self.empty_file.is_some())
    }

    /// The space on disk that only this follower keeps from being freed.
    pub fn deleted_bytes(&self) -> u64 {
        self.queue.files.iter().filter(|file| !self.is_live(file)).filter_map(QueuedFile::deleted_bytes).sum()
    }

    /// Closes the files that can be opened again. The first stays open if it is compressed and partly read.
    pub fn close_files(&mut self) {
        self.empty_file = None;
        let is_inflating = self.is_started && self.queue.files.front().is_some_and(|first| first.is_compressed);
        for file in self.queue.files.iter_mut().skip(usize::from(is_inflating)) {
            if file.file().is_some() && file.deleted_bytes().is_none() {
                file.state = FileState::Closed;
            }
        }
    }

    /// Closes the oldest deleted file. Its rest is lost unless it has a copy. Returns false if there is none.
    pub fn give_up_deleted_file(&mut self) -> bool {
        let Some(index) = self.queue.files.iter().position(|file| file.deleted_bytes().is_some()) else { return false };
        let has_next = index + 1 < self.queue.files.len();
        let file = &mut self.queue.files[index];
        if has_next && !file.is_compressed && file.mark.unread_bytes() == 0 {
            // Nothing is lost: it has only waited for a late write.
            file.mark.forget_inode();
            file.state = FileState::Lost;
        } else {
            file.state = FileState::GivenUp;
        }
        if index == 0 {
            self.reader = FileReader::default();
        }
        self.known_stamp = None;
        true
    }

    fn is_live(&self, file: &QueuedFile) -> bool {
        let is_usable = matches!(file.state, FileState::Open(_) | FileState::Closed);
        is_usable && self.live.as_ref().is_some_and(|live| file.mark.has_inode_of(live))
    }

    /// Returns whether the queue is complete.
    fn update_queue(&mut self, others: OtherClaims<'_>) -> Result<bool, FollowError> {
        self.queue.files.iter_mut().try_for_each(QueuedFile::refresh)?;
        let is_complete = self.queue.files.back().is_some_and(|last| self.is_live(last));
        if let Some(live) = self.live.as_ref().filter(|_| is_complete)
            && !self.queue.files.iter().any(QueuedFile::needs_search)
        {
            self.queue.advance_since(modified_nanos(live));
            return Ok(true);
        }
        for _ in 0..MAX_SEARCH_ATTEMPTS {
            if let Some(is_complete) = self.search(others)? {
                return Ok(is_complete);
            }
            self.queue.files.iter_mut().try_for_each(QueuedFile::refresh)?;
        }
        Ok(false)
    }

    /// Returns `None` if a rotation has disturbed it.
    fn search(&mut self, others: OtherClaims<'_>) -> Result<Option<bool>, FollowError> {
        let (live, failure) = match OpenFile::open_live(&self.path) {
            Ok(live) => (Some(live), None),
            Err(FollowError::Io(error)) if error.kind() == ErrorKind::NotFound => (None, None),
            // A search would take the known file for lost, and read it again once it can be opened.
            Err(error @ FollowError::Io(_)) if self.may_know_live_file() => return Err(error),
            Err(error) => (None, Some(error)),
        };
        self.live =
            live.as_ref().map(|live| live.about.clone()).or_else(|| self.live.take().filter(|_| failure.is_some()));
        let empty_file = live.as_ref().filter(|live| live.head.is_empty()).and_then(|live| live.file.try_clone().ok());
        let formerly_empty = self.find_formerly_empty_file()?;
        let search = FileSearch { path: &self.path, queue: &mut self.queue, folders: &self.folders, others };
        let is_complete = match search.run(live, formerly_empty) {
            Ok(is_complete) => is_complete,
            Err(SearchError::RotationUnderWay) => return Ok(None),
            Err(SearchError::Failed(error)) => return Err(error),
        };
        self.empty_file = empty_file;
        failure.map_or(Ok(Some(is_complete)), Err)
    }

    fn may_know_live_file(&self) -> bool {
        self.live.as_ref().is_none_or(|live| self.queue.files.iter().any(|file| file.mark.has_inode_of(live)))
    }

    /// Returns the file that was empty at the last look, if it has got text and has left the path since.
    fn find_formerly_empty_file(&self) -> io::Result<Option<OpenFile>> {
        let Some(file) = &self.empty_file else { return Ok(None) };
        let file = OpenFile::inspect(&self.path, file.try_clone()?)?;
        let is_at_path = self.live.as_ref().is_some_and(|live| live.ino() == file.about.ino());
        Ok((!is_at_path && !file.head.is_empty() && !file.is_compressed).then_some(file))
    }

    /// Returns whether the writer has left the first file, which is read to its end and not at the path.
    fn is_first_abandoned(&mut self, now: Instant) -> bool {
        let quiet = now.saturating_duration_since(*self.quiet_since.get_or_insert(now));
        let files = &self.queue.files;
        match files.get(1) {
            _ if files[0].is_compressed || files[0].is_copy => true,
            Some(next) => quiet >= QUIET_TIME || !self.is_live(next),
            None => quiet >= IDLE_TIME && (self.live.is_some() || self.policy == MissingLogPolicy::Finish),
        }
    }

    fn finish_first(&mut self) -> FollowEvent<'static> {
        self.reader = FileReader::default();
        self.is_started = false;
        self.quiet_since = None;
        FollowEvent::FileEnded(self.queue.finish_first())
    }
}

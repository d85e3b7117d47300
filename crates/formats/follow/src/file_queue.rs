//! The files of one log that are still to be read, and the last ones that are finished.

use crate::open_file::OpenFile;
use crate::position::{FileMark, LogPosition};
use model::clock::unix_nanos;
use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// Further files stay on disk until there is room.
const MAX_QUEUED_FILES: usize = 128;
/// This many finished files are remembered whatever their time, because compressing a file may give it a new one.
const MIN_FINISHED_FILES: usize = 4;
const MAX_FINISHED_FILES: usize = 1024;

/// How a file ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileEnd {
    /// It was read to its end, and has another name now.
    Renamed,
    /// It was read to its end, and has no name any more.
    Deleted,
    /// It was truncated, and its rest was read from a copy. The writer has not noticed, and may be within a line.
    Copied,
    /// Its end could not be read.
    Lost,
}

/// Text that will never be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowLoss {
    pub cause: LossCause,
    /// As far as they are known; there may have been more.
    pub bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossCause {
    /// A file was deleted while it was not open.
    Deleted,
    /// A file was truncated, and no copy has its end.
    Truncated,
    /// A deleted file was closed to free its space.
    GivenUp,
    /// A rotated file is damaged, protected, or compressed by an unknown method.
    Unreadable,
}

/// What a follower has to do with a file that may be new to another. The greatest claim counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileClaim {
    /// It has read the text up to this offset, and reads no more.
    ReadUpTo(u64),
    Reading,
}

pub enum FileState {
    Open(File),
    /// It must be searched before it is read.
    Closed,
    /// Its inode has other text now. A copy must be searched.
    Truncated,
    /// It was deleted and then closed. A copy must be searched.
    GivenUp,
    Lost,
}

pub struct QueuedFile {
    pub mark: FileMark,
    pub state: FileState,
    /// Where it was found.
    pub path: PathBuf,
    pub is_compressed: bool,
    pub is_copy: bool,
    /// Whether it is a copy without some text that the original had.
    pub is_cut: bool,
}

pub struct FileQueue {
    pub files: VecDeque<QueuedFile>,
    pub finished: Vec<FileMark>,
    /// See [`LogPosition`].
    pub since: Option<i64>,
    pub losses: Vec<FollowLoss>,
}

impl QueuedFile {
    pub fn new(file: OpenFile, offset: u64) -> QueuedFile {
        let mut mark = FileMark::of(&file);
        mark.offset = if file.is_compressed { offset } else { offset.min(mark.length) };
        let OpenFile { path, file, is_compressed, .. } = file;
        QueuedFile { mark, state: FileState::Open(file), path, is_compressed, is_copy: false, is_cut: false }
    }

    pub fn file(&self) -> Option<&File> {
        match &self.state {
            FileState::Open(file) => Some(file),
            _ => None,
        }
    }

    pub fn needs_search(&self) -> bool {
        matches!(self.state, FileState::Closed | FileState::Truncated | FileState::GivenUp)
    }

    /// The space that the file takes on disk only because it is open.
    pub fn deleted_bytes(&self) -> Option<u64> {
        self.file()?.metadata().ok().filter(|about| about.nlink() == 0).map(|about| about.len())
    }

    /// Notices that the file has grown or was truncated.
    pub fn refresh(&mut self) -> io::Result<()> {
        if let FileState::Open(file) = &self.state
            && !self.is_compressed
            && !self.mark.extend(file, &file.metadata()?)?
        {
            self.state = FileState::Truncated;
        }
        Ok(())
    }

    pub fn lose(&mut self, cause: LossCause) -> FollowLoss {
        self.state = FileState::Lost;
        FollowLoss { cause, bytes: self.mark.unread_bytes() }
    }
}

impl FileQueue {
    pub fn new(position: LogPosition) -> FileQueue {
        let closed = |mark| QueuedFile {
            mark,
            state: FileState::Closed,
            path: PathBuf::new(),
            is_compressed: false,
            is_copy: false,
            is_cut: false,
        };
        let LogPosition { unfinished, finished, since } = position;
        FileQueue { files: unfinished.into_iter().map(closed).collect(), finished, since, losses: Vec::new() }
    }

    pub fn position(&self) -> LogPosition {
        let (lost, unfinished): (Vec<_>, Vec<_>) =
            self.files.iter().partition(|file| matches!(file.state, FileState::Lost));
        LogPosition {
            unfinished: unfinished.iter().map(|file| file.mark.clone()).collect(),
            finished: self.finished.iter().chain(lost.iter().map(|file| &file.mark)).cloned().collect(),
            since: self.since,
        }
    }

    pub fn claim_on(&self, file: &OpenFile) -> Option<FileClaim> {
        match self.files.iter().find(|queued| queued.mark.is_same_as(file)) {
            Some(QueuedFile { state: FileState::Lost, mark, .. }) => Some(FileClaim::ReadUpTo(mark.offset)),
            Some(_) => Some(FileClaim::Reading),
            None => {
                self.finished.iter().rfind(|mark| mark.is_same_as(file)).map(|mark| FileClaim::ReadUpTo(mark.offset))
            }
        }
    }

    /// Records that all files with an earlier time are known. A time in the future would hide later files.
    pub fn advance_since(&mut self, modified: i64) {
        self.since = Some(self.since.unwrap_or(i64::MIN).max(modified).min(unix_nanos()));
    }

    /// Removes the first file.
    pub fn finish_first(&mut self) -> FileEnd {
        let Some(mut file) = self.files.pop_front() else { return FileEnd::Lost };
        let is_deleted = file.deleted_bytes().is_some();
        let end = match file.file() {
            None => FileEnd::Lost,
            Some(_) if file.is_cut => FileEnd::Lost,
            Some(_) if file.is_copy => FileEnd::Copied,
            Some(_) if is_deleted => FileEnd::Deleted,
            Some(_) => FileEnd::Renamed,
        };
        if is_deleted {
            file.mark.forget_inode();
        }
        self.remember(file.mark);
        end
    }

    /// Makes room for newer files at the cost of deleted ones, of which no more would be known otherwise. Returns
    /// whether there is room.
    pub fn make_room(&mut self, count: usize) -> bool {
        while self.files.len() + count > MAX_QUEUED_FILES {
            let is_gone = |file: &QueuedFile| matches!(file.state, FileState::Lost) || file.deleted_bytes().is_some();
            let Some(index) = self.files.iter().skip(1).position(is_gone) else { return false };
            let Some(mut file) = self.files.remove(index + 1) else { return false };
            if file.file().is_some() {
                self.losses.push(file.lose(LossCause::GivenUp));
            }
            file.mark.forget_inode();
            self.remember(file.mark);
        }
        true
    }

    fn remember(&mut self, mark: FileMark) {
        let since = self.since.unwrap_or(i64::MIN).min(mark.modified);
        self.finished.push(mark);
        let mut later = self.finished.len();
        self.finished.retain(|mark| {
            later -= 1;
            later < MIN_FINISHED_FILES || mark.modified >= since && later < MAX_FINISHED_FILES
        });
    }
}

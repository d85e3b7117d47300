//! Reads the files of one log, the oldest first.

use crate::events::{FileEnd, FileId, FollowEvent, FollowLoss, LossCause};
use crate::file_reader::FileReader;
use crate::log_file::{FileIdentity, HEAD_BYTES};
use crate::open_file::{FollowError, MAX_COMPARED_BYTES};
use crate::options::{FollowOptions, LogKind};
use crate::path_stamp::PathStamp;
use crate::position::{FileNote, LogMarks, LogNotes, LogPosition};
use crate::rotation::folder_of;
use crate::tracked_file::{FilePlace, TrackedFile};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A renamed file ends after this time without new text, if a later file has text.
const QUIET_TIME: Duration = Duration::from_secs(3);
/// The same without such a file.
const IDLE_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy)]
pub struct CurrentFile<'a> {
    /// Where it was found.
    pub path: &'a Path,
    pub identity: &'a FileIdentity,
    /// Of the next text.
    pub offset: u64,
    /// When its known text was last written, in Unix nanoseconds.
    pub modified: i64,
}

/// Call [`look`](Self::look) often, also while no text is wanted. [`read`](Self::read) yields what it has found.
pub struct LogFollower {
    pub(crate) path: PathBuf,
    pub(crate) options: FollowOptions,
    /// By id.
    pub(crate) files: Vec<TrackedFile>,
    /// See [`LogMarks`] and [`LogNotes`].
    pub(crate) since: Option<i64>,
    pub(crate) lacks_old_files: bool,
    pub(crate) next_id: u64,
    pub(crate) needs_search: bool,
    pub(crate) is_paused: bool,
    pub(crate) is_changed: bool,
    pub(crate) losses: Vec<FollowLoss>,
    pub(crate) problem: Option<FollowError>,
    /// When the files that have ended were last checked.
    pub(crate) last_full_look: Option<Instant>,
    pub(crate) folder_stamp: Option<PathStamp>,
    current: Option<FileId>,
    /// For the current file, once that was announced.
    reader: Option<FileReader>,
}

impl LogFollower {
    /// Opens nothing yet.
    pub(crate) fn new(path: PathBuf, position: LogPosition, options: FollowOptions) -> LogFollower {
        let LogPosition { marks, notes } = position;
        let notes = notes.unwrap_or_else(|| marks.infer_notes());
        let restore = |(mark, note): (_, FileNote)| {
            TrackedFile::new(mark, note.state, note.path.map_or_else(|| path.clone(), PathBuf::from))
        };
        let mut files: Vec<_> =
            marks.finished.into_iter().chain(marks.unfinished).zip(notes.files).map(restore).collect();
        files.sort_by_key(|file| file.state.id);

        LogFollower {
            needs_search: notes.lacks_old_files || files.is_empty(),
            path,
            options,
            files,
            since: marks.since,
            lacks_old_files: notes.lacks_old_files,
            next_id: notes.next_id,
            is_paused: false,
            is_changed: false,
            losses: Vec::new(),
            problem: None,
            last_full_look: None,
            folder_stamp: None,
            current: notes.current,
            reader: None,
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the next event. Text is put into `buffer`.
    pub fn read<'b>(&mut self, buffer: &'b mut Vec<u8>, now: Instant) -> io::Result<FollowEvent<'b>> {
        if let Some(index) = self.current_index() {
            let current = &self.files[index];
            if current.has_unread_text() || self.reader.is_none() && current.is_present() {
                return self.read_file(index, buffer);
            }
        }

        for index in 0..self.files.len() {
            let file = &self.files[index];
            if file.has_unread_text() || file.is_sought() && !file.state.is_ended {
                return self.read_file(index, buffer);
            }
            if !file.state.is_ended && self.is_abandoned(index, now) {
                return Ok(self.end_file(index));
            }
        }
        Ok(FollowEvent::Idle)
    }

    /// The position behind the events so far.
    pub fn position(&self) -> LogPosition {
        let (finished, unfinished): (Vec<_>, Vec<_>) = self.files.iter().partition(|file| file.state.is_ended);
        let note = |file: &&TrackedFile| FileNote {
            path: (file.path != self.path).then(|| file.path.to_string_lossy().into_owned()),
            state: file.state,
        };
        let files = finished.iter().chain(&unfinished).map(note).collect();
        let notes =
            LogNotes { files, current: self.current, next_id: self.next_id, lacks_old_files: self.lacks_old_files };

        let marks_of = |files: &[&TrackedFile]| files.iter().map(|file| file.mark.clone()).collect();
        let marks = LogMarks { unfinished: marks_of(&unfinished), finished: marks_of(&finished), since: self.since };
        LogPosition { marks, notes: Some(notes) }
    }

    /// Returns whether the position may have changed since the last call.
    pub fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// Returns what was lost since the last call.
    pub fn take_losses(&mut self) -> Vec<FollowLoss> {
        std::mem::take(&mut self.losses)
    }

    /// Why a file could not be opened at the last search. Other files can still be read.
    pub fn problem(&self) -> Option<&FollowError> {
        self.problem.as_ref()
    }

    pub fn current_file(&self) -> Option<CurrentFile<'_>> {
        let TrackedFile { path, mark, .. } = &self.files[self.current_index()?];
        Some(CurrentFile { path, identity: &mark.identity, offset: mark.offset, modified: mark.modified })
    }

    /// The first bytes of the current file's text.
    pub fn read_head(&self) -> io::Result<Vec<u8>> {
        let Some(file) = self.current_index().map(|index| &self.files[index]) else { return Ok(Vec::new()) };
        file.text_at(0..file.mark.length.min(HEAD_BYTES as u64))
    }

    /// About the last `bytes` of the current file's known text, from an even offset on. Empty for a large compressed
    /// file.
    pub fn read_tail(&self, bytes: u64) -> io::Result<Vec<u8>> {
        let file = self.current_index().map(|index| &self.files[index]);
        let Some(file) = file.filter(|file| file.mark.length < MAX_COMPARED_BYTES || !file.is_compressed()) else {
            return Ok(Vec::new());
        };
        file.text_at((file.mark.length.saturating_sub(bytes) & !1)..file.mark.length)
    }

    /// A paused log only keeps its position.
    pub fn set_paused(&mut self, is_paused: bool) {
        if is_paused && !self.is_paused {
            *self = LogFollower::new(self.path.clone(), self.position(), self.options);
        }
        self.is_paused = is_paused;
    }

    /// Whether all text that is known has been read, and no file is about to end.
    pub fn is_caught_up(&self) -> bool {
        self.files.iter().all(|file| !file.has_unread_text() && (file.state.is_ended || file.is_live(&self.path)))
    }

    /// Whether all files have ended and are gone. Some may be remembered, in case they come back.
    pub fn is_gone(&self) -> bool {
        self.problem.is_none() && self.files.iter().all(|file| file.state.is_lost && file.state.is_ended)
    }

    /// Whether the position is of no more use.
    pub fn is_obsolete(&self) -> bool {
        self.files.is_empty() && !self.needs_search
    }

    /// Bytes that are known and not read yet. A large compressed file counts only with its start.
    pub fn lag_bytes(&self) -> u64 {
        self.files.iter().filter(|file| file.has_unread_text()).map(|file| file.mark.unread_bytes()).sum()
    }

    pub(crate) fn allocate_id(&mut self) -> FileId {
        self.next_id += 1;
        FileId(self.next_id - 1)
    }

    pub(crate) fn index_of(&self, id: FileId) -> Option<usize> {
        self.files.binary_search_by_key(&id, |file| file.state.id).ok()
    }

    pub(crate) fn insert_file(&mut self, file: TrackedFile) {
        // Most logs have one file, and there can be very many logs.
        self.files.reserve_exact(1);
        self.files.insert(self.files.partition_point(|other| other.state.id < file.state.id), file);
        self.is_changed = true;
    }

    /// For a file that is closed for good, or continues in another.
    pub(crate) fn reset_reader(&mut self, id: FileId) {
        if let Some(reader) = self.reader.as_mut().filter(|_| self.current == Some(id)) {
            *reader = FileReader::default();
        }
    }

    fn current_index(&self) -> Option<usize> {
        self.index_of(self.current?)
    }

    fn read_file<'b>(&mut self, index: usize, buffer: &'b mut Vec<u8>) -> io::Result<FollowEvent<'b>> {
        if self.files[index].handle.is_none() {
            self.files[index].forget_stamp();
            self.check_file(index);
        }
        let file = &mut self.files[index];
        if file.handle.is_none() {
            return Ok(FollowEvent::Idle);
        }

        let id = file.state.id;
        let Some(reader) = self.reader.as_mut().filter(|_| self.current == Some(id)) else {
            self.current = Some(id);
            self.reader = Some(FileReader::default());
            return Ok(FollowEvent::Switched(id));
        };

        self.is_changed = true;
        file.state.is_ended = false;
        file.quiet_since = None;
        // The reader of a named file counts its bytes.
        if self.options.kind != LogKind::Named {
            reader.skip_hole(file);
        }
        match reader.read(file, buffer) {
            Ok(Some(count)) => Ok(FollowEvent::Text(&buffer[..count])),
            Ok(None) => {
                file.forget_stamp();
                self.check_file(index);
                Ok(FollowEvent::Idle)
            }
            Err(_) if file.is_compressed() => {
                self.losses.push(FollowLoss { cause: LossCause::Unreadable, bytes: file.mark.unread_bytes() });
                file.mark.offset = file.mark.offset.max(file.mark.length);
                file.state.has_more = false;
                file.state.end = FileEnd::Lost;
                Ok(self.end_file(index))
            }
            Err(error) => Err(error),
        }
    }

    /// Returns whether the writer seems to have left a file that is read to its end.
    fn is_abandoned(&mut self, index: usize, now: Instant) -> bool {
        let has_next = self.files[index + 1..].iter().any(TrackedFile::is_original);
        let file = &mut self.files[index];
        if !file.is_present() || file.is_live(&self.path) {
            return file.state.is_lost;
        }
        if file.is_compressed() || file.state.end != FileEnd::Renamed {
            return true;
        }

        let quiet = now.saturating_duration_since(*file.quiet_since.get_or_insert(now));
        match self.options.kind {
            LogKind::Container if has_next => true,
            _ if has_next => quiet >= QUIET_TIME,
            _ if quiet < IDLE_TIME => false,
            LogKind::Named => self.path.exists(),
            _ => file.place == FilePlace::Deleted || folder_of(&self.path).exists(),
        }
    }

    fn end_file(&mut self, index: usize) -> FollowEvent<'static> {
        let file = &mut self.files[index];
        let id = file.state.id;
        let end = match std::mem::take(&mut file.state.end) {
            FileEnd::Renamed if file.place == FilePlace::Deleted => FileEnd::Deleted,
            end => end,
        };
        file.state.is_ended = true;
        self.is_changed = true;
        if self.current.take_if(|current| *current == id).is_some() {
            self.reader = None;
        }
        FollowEvent::FileEnded(id, end)
    }
}

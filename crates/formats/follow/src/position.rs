//! Where a follower is in a log. The order of fields and variants is part of the agent's format on disk.

use crate::events::{FileEnd, FileId};
use crate::file_mark::FileMark;
use crate::log_file::FileIdentity;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    pub marks: LogMarks,
    /// `None` in the position of an earlier release or another program.
    pub notes: Option<LogNotes>,
}

/// The part of a position that all releases read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogMarks {
    /// Oldest first.
    pub(crate) unfinished: Vec<FileMark>,
    pub(crate) finished: Vec<FileMark>,
    /// A file that was last modified before this time, in Unix nanoseconds, has not been at the log's path unnoticed.
    /// `None` stands for the time of the first unfinished file.
    pub(crate) since: Option<i64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogNotes {
    /// For the finished files, and then the unfinished ones.
    pub(crate) files: Vec<FileNote>,
    pub(crate) current: Option<FileId>,
    pub(crate) next_id: u64,
    /// Whether files before `since` were read and have no mark.
    pub(crate) lacks_old_files: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileNote {
    /// Where it was last seen; `None` for the path of the log.
    pub path: Option<String>,
    pub state: FileState,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileState {
    pub id: FileId,
    pub role: FileRole,
    /// As in [`OpenFile`](crate::open_file::OpenFile).
    pub compressed_hash: Option<u64>,
    pub has_more: bool,
    /// How it will end.
    pub end: FileEnd,
    pub is_ended: bool,
    /// Whether it is not found, and that was reported.
    pub is_lost: bool,
    /// Whether it went missing with its folder.
    pub is_away: bool,
    pub is_excluded: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileRole {
    /// Its text is read.
    #[default]
    Original,
    /// It is new or was truncated. Its first text decides what it is.
    Empty,
    /// Its text is the start of an original. It takes that one's place if necessary.
    Copy,
    /// A copy with a name that another log could have. If it gets text of its own, it is read from its start.
    PresumedCopy,
}

impl LogPosition {
    /// The start of a log, including the files that were rotated at or after `since`, in Unix nanoseconds.
    pub fn start(since: i64) -> LogPosition {
        LogPosition { marks: LogMarks { since: Some(since), ..LogMarks::default() }, notes: Some(LogNotes::default()) }
    }

    /// A position in a file that may have been rotated since.
    pub fn in_file(identity: FileIdentity, offset: u64) -> LogPosition {
        let unfinished = vec![FileMark::at_offset(identity, offset)];
        LogPosition { marks: LogMarks { unfinished, ..LogMarks::default() }, notes: None }
    }

    /// The file that was read last. A follower begins with it, if it is found.
    pub fn current_file(&self) -> Option<FileId> {
        self.notes.as_ref().map_or_else(|| self.marks.infer_notes().current, |notes| notes.current)
    }

    /// Goes back in a file of a follower's position, for text that was read and is not stored yet.
    pub fn rewind(&mut self, id: FileId, offset: u64) {
        let marks = self.marks.finished.iter_mut().chain(&mut self.marks.unfinished);
        let notes = self.notes.iter().flat_map(|notes| &notes.files);
        if let Some((mark, _)) = marks.zip(notes).find(|(_, note)| note.state.id == id) {
            mark.offset = mark.offset.min(offset);
        }
    }

    pub fn set_current_file(&mut self, id: FileId) {
        if let Some(notes) = &mut self.notes {
            notes.current = Some(id);
        }
    }
}

impl LogMarks {
    pub(crate) fn infer_notes(&self) -> LogNotes {
        let finished = self.finished.len() as u64;
        let next_id = finished + self.unfinished.len() as u64;
        let note = |number| FileNote {
            path: (number < finished).then(String::new),
            state: FileState { id: FileId(number), is_ended: number < finished, ..FileState::default() },
        };
        let current = (finished < next_id).then_some(FileId(finished));
        LogNotes { files: (0..next_id).map(note).collect(), current, next_id, lacks_old_files: true }
    }
}

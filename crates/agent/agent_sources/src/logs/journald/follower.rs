//! Reads one journal file from its position to its current end.

use super::fields::{FieldReader, JournaldEntry};
use super::file::JournaldFile;
use super::folders::ListedFile;
use super::format::{EntryHeader, JournalFileError};
use serde::{Deserialize, Serialize};

/// Entries are only appended to a file, so their number is a position that depends on no clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilePosition {
    pub read_entries: u64,
    /// Whether entries would be lost if the file were deleted now.
    pub expects_more: bool,
}

/// Entries that cannot be read.
#[derive(Debug)]
pub struct EntryLoss {
    pub entries: u64,
    /// `None` if journald has deleted the file.
    pub error: Option<JournalFileError>,
}

pub struct FileFollower {
    pub listed: ListedFile,
    file: JournaldFile,
    read_entries: u64,
    /// The entry at `read_entries`.
    next: Option<EntryHeader>,
    /// Whether no further entry will be written.
    is_closed: bool,
    /// Stops reading until the next refresh.
    pub transient_error: Option<JournalFileError>,
    pub losses: Vec<EntryLoss>,
}

impl FileFollower {
    pub fn new(listed: ListedFile, file: JournaldFile, read_entries: u64) -> FileFollower {
        FileFollower { listed, file, read_entries, next: None, is_closed: false, transient_error: None, losses: vec![] }
    }

    pub fn file_id(&self) -> u128 {
        self.file.header.file_id
    }

    pub fn position(&self) -> FilePosition {
        // The entries of a volatile file usually still exist as copies.
        let expects_more = !self.is_finished() && !self.listed.is_volatile;
        FilePosition { read_entries: self.read_entries, expects_more }
    }

    pub fn is_finished(&self) -> bool {
        self.is_closed && self.read_entries >= self.file.header.entries
    }

    pub fn next_header(&self) -> Option<&EntryHeader> {
        self.next.as_ref()
    }

    /// Looks for new entries.
    pub fn refresh(&mut self) {
        self.transient_error = None;
        // journald gives this suffix to a file that it found damaged or unclosed, and leaves its header as it is.
        let is_set_aside = self.listed.path.as_os_str().as_encoded_bytes().ends_with(b"~");
        let is_deleted = self.file.is_deleted();
        match self.file.refresh() {
            Ok(()) => self.is_closed = self.file.header.is_archived || is_set_aside || is_deleted,
            Err(error) => {
                self.is_closed = !error.is_transient();
                self.skip_rest(error);
            }
        }
        self.load_next();
    }

    /// Takes the entry of [`next_header`](Self::next_header). Returns `None` if it cannot be read.
    pub fn take_entry(&mut self, fields: &mut FieldReader) -> Option<JournaldEntry> {
        let header = self.next.take()?;
        let result = fields.read_entry(&self.file, &header);
        let entry = result.map_err(|error| self.skip_unreadable(1, error)).ok();
        self.read_entries += u64::from(entry.is_some());
        self.load_next();
        entry
    }

    /// Passes over the entry of [`next_header`](Self::next_header).
    pub fn skip_entry(&mut self) {
        self.read_entries += u64::from(self.next.take().is_some());
        self.load_next();
    }

    fn load_next(&mut self) {
        while self.next.is_none() && self.transient_error.is_none() && self.read_entries < self.file.header.entries {
            match self.file.locate_entry(self.read_entries).map(|offset| self.file.read_entry(offset)) {
                Ok(Ok(header)) => self.next = Some(header),
                Ok(Err(error)) => self.skip_unreadable(1, error),
                Err(error) => self.skip_rest(error),
            }
        }
    }

    fn skip_rest(&mut self, error: JournalFileError) {
        self.next = None;
        self.skip_unreadable(self.file.header.entries.saturating_sub(self.read_entries), error);
    }

    fn skip_unreadable(&mut self, entries: u64, error: JournalFileError) {
        if error.is_transient() {
            self.transient_error = Some(error);
            return;
        }
        self.read_entries += entries;
        // journald erases a file that it deletes for space, so that readers cannot keep the space in use.
        let error = (!self.file.is_deleted()).then_some(error);
        match self.losses.last_mut().filter(|last| last.error.is_some() == error.is_some()) {
            Some(last) => last.entries = last.entries.saturating_add(entries),
            None if entries > 0 => self.losses.push(EntryLoss { entries, error }),
            None => {}
        }
    }
}

/// Reads a whole file, and returns the number of its readable entries.
pub fn count_journal_entries(file: std::fs::File) -> usize {
    let Ok(file) = JournaldFile::open(file) else { return 0 };
    let listed = ListedFile { path: Default::default(), inode: (0, 0), is_volatile: false };
    let mut follower = FileFollower::new(listed, file, 0);
    let mut fields = FieldReader::default();
    follower.refresh();
    std::iter::from_fn(|| follower.next.is_some().then(|| follower.take_entry(&mut fields))).flatten().count()
}

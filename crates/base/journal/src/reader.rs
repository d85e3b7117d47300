//! Reads entries from any thread while the journal is in use.

use crate::entry_handle::{EntryHandle, StoredRecord};
use crate::error::JournalError;
use crate::index::JournalIndex;
use crate::record::RecordTag;
use bytes::Bytes;
use model::GroupId;
use std::sync::{Arc, RwLock, RwLockReadGuard};

/// An entry as it was appended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalEntry {
    pub index: u64,
    pub term: u64,
    pub kind: u8,
    pub payload: Bytes,
}

/// A cheap handle for reading a journal. It sees all acknowledged entries and remains valid after the journal is
/// closed.
#[derive(Clone)]
pub struct JournalReader {
    index: Arc<RwLock<JournalIndex>>,
}

impl JournalReader {
    pub(crate) fn new(index: Arc<RwLock<JournalIndex>>) -> JournalReader {
        JournalReader { index }
    }

    /// Reads and verifies an entry. Returns `NotFound` if the log does not have it, and `Corrupt` if its bytes differ
    /// from what was written.
    pub fn read(&self, group: GroupId, index: u64) -> Result<JournalEntry, JournalError> {
        let found = self.index().find_entry(group, index);
        let StoredRecord { file, place } = found.ok_or_else(|| {
            let (first, last) = self.index().bounds(group);
            JournalError::NotFound { group, index, first, last }
        })?;
        let (header, payload) = file.record(place)?;
        if (header.tag, header.group, header.index) != (RecordTag::Entry, group, index) {
            file.damage.lock().entry(place.offset).or_default();
            let what = format!("the record is not entry {index} of group {}", group.0);
            return Err(JournalError::corrupt(place.segment, u64::from(place.offset), what));
        }
        Ok(JournalEntry { index, term: header.term, kind: header.kind, payload })
    }

    /// The location of an entry; `None` if the log does not have it.
    pub fn locate(&self, group: GroupId, index: u64) -> Option<EntryHandle> {
        // Registered under the lock, so that a copy of the entry cannot miss the handle.
        let journal = self.index();
        journal.find_entry(group, index).map(EntryHandle::new)
    }

    pub fn term(&self, group: GroupId, index: u64) -> Option<u64> {
        self.index().term(group, index)
    }

    /// First and last index of the group's log. The last is smaller if the log is empty; (1, 0) if the group is
    /// unknown.
    pub fn bounds(&self, group: GroupId) -> (u64, u64) {
        self.index().bounds(group)
    }

    pub(crate) fn index(&self) -> RwLockReadGuard<'_, JournalIndex> {
        self.index.read().expect("nothing panics while it holds the index")
    }
}

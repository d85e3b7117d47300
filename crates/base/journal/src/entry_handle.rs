//! Handles that keep entries readable, and follow them when they are copied to another file.

use crate::error::JournalError;
use crate::group_log::RecordLocation;
use crate::journal_file::JournalFile;
use bytes::Bytes;
use model::lock;
use std::fmt;
use std::sync::{Arc, Mutex, Weak};

/// The location of an entry. It remains readable after the entry is compacted and after the journal is closed, because
/// the file is not reused while a handle exists.
#[derive(Clone)]
pub struct EntryHandle(Arc<Mutex<StoredRecord>>);

/// A record and the file that holds it.
#[derive(Clone)]
pub(crate) struct StoredRecord {
    pub file: Arc<JournalFile>,
    pub place: RecordLocation,
}

/// The handles that were created for the entries of one file.
#[derive(Default)]
pub(crate) struct FileHandles(Mutex<Vec<Weak<Mutex<StoredRecord>>>>);

impl EntryHandle {
    pub(crate) fn new(record: StoredRecord) -> EntryHandle {
        let file = Arc::clone(&record.file);
        let handle = EntryHandle(Arc::new(Mutex::new(record)));
        file.handles.register(&handle);
        handle
    }

    /// Reads the entry's payload. Blocks on the disk unless the page cache has it.
    pub fn read(&self) -> Result<Bytes, JournalError> {
        let StoredRecord { file, place } = lock(&self.0).clone();
        let record = file.record(place);
        if record.is_err() {
            file.damage.lock().entry(place.offset).or_default().is_needed = true;
        }
        Ok(record?.1)
    }

    /// The payload's length in bytes.
    pub fn len(&self) -> usize {
        lock(&self.0).place.len as usize
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl fmt::Debug for EntryHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RecordLocation { segment, offset, len } = lock(&self.0).place;
        write!(f, "EntryHandle({segment}@{offset}+{len})")
    }
}

impl FileHandles {
    fn register(&self, handle: &EntryHandle) {
        let mut handles = lock(&self.0);
        if handles.len() == handles.capacity() {
            handles.retain(|handle| handle.strong_count() > 0);
            // At least half of the list is free afterwards, so the search costs a constant time for each handle.
            let used = handles.len();
            handles.reserve(used);
        }
        handles.push(Arc::downgrade(&handle.0));
    }

    /// Points the handles of copied entries to their copies, so that they no longer keep this file open. `find_copy`
    /// takes an offset in this file.
    pub(crate) fn redirect(&self, find_copy: impl Fn(u32) -> Option<StoredRecord>) {
        let handles = std::mem::take(&mut *lock(&self.0));
        for handle in handles.iter().filter_map(Weak::upgrade).map(EntryHandle) {
            let offset = lock(&handle.0).place.offset;
            match find_copy(offset) {
                Some(copy) => {
                    copy.file.handles.register(&handle);
                    *lock(&handle.0) = copy;
                }
                None => self.register(&handle),
            }
        }
    }
}

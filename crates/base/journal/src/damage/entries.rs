//! The entries that could not be read. Every failed read leaves a mark, so the journal's owner learns of damage
//! whichever thread meets it.

use crate::entry_handle::StoredRecord;
use crate::error::JournalError;
use crate::reader::{JournalEntry, JournalReader};
use crate::record::{HEADER_BYTES, JournalRecordHeader};
use bytes::Bytes;
use model::{GroupId, lock};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

/// What is known about an entry that cannot be read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EntryDamage {
    /// The holder of an [`EntryHandle`](crate::EntryHandle) has failed to read it.
    pub is_needed: bool,
    /// See [`JournalReader::give_up`].
    pub is_lost: bool,
}

/// The bytes of a damaged entry. They are only good for describing a loss.
#[derive(Debug, Clone, Default)]
pub struct EntryRemains {
    /// `None` if the record's header is damaged.
    pub kind: Option<u8>,
    pub payload: Bytes,
}

/// The damaged records of one file, by offset.
#[derive(Default)]
pub(crate) struct DamageMarks(Mutex<BTreeMap<u32, EntryDamage>>);

impl DamageMarks {
    pub(crate) fn lock(&self) -> MutexGuard<'_, BTreeMap<u32, EntryDamage>> {
        lock(&self.0)
    }
}

impl JournalReader {
    /// The entries that a read has found damaged and that are still in their logs, by group and index.
    pub fn damaged_entries(&self) -> BTreeMap<GroupId, BTreeMap<u64, EntryDamage>> {
        let journal = self.index();
        let mut found: BTreeMap<GroupId, BTreeMap<u64, EntryDamage>> = BTreeMap::new();
        for (number, file) in &journal.segments {
            file.damage.lock().retain(|offset, damage| {
                let owner =
                    journal.logs.iter().find_map(|(group, log)| Some((*group, log.index_at(*number, *offset)?)));
                if let Some((group, index)) = owner {
                    found.entry(group).or_default().insert(index, *damage);
                }
                owner.is_some()
            });
        }
        found
    }

    /// Notes that no good copy of a damaged entry exists. This lasts until the journal is closed, and changes no file.
    pub fn give_up(&self, group: GroupId, index: u64) {
        if let Some(StoredRecord { file, place }) = self.index().find_entry(group, index) {
            file.damage.lock().entry(place.offset).and_modify(|damage| damage.is_lost = true);
        }
    }

    /// Like `read`, but an entry that was given up has an empty payload and kind 0.
    pub fn read_or_empty(&self, group: GroupId, index: u64) -> Result<JournalEntry, JournalError> {
        self.read(group, index).or_else(|error| {
            let record = self.index().find_entry(group, index);
            let damage = record.and_then(|record| record.file.damage.lock().get(&record.place.offset).copied());
            let term = self.term(group, index).filter(|_| damage.is_some_and(|damage| damage.is_lost));
            Ok(JournalEntry { index, term: term.ok_or(error)?, kind: 0, payload: Bytes::new() })
        })
    }

    /// Reads an entry without verifying it. The payload is empty if nothing can be read.
    pub fn read_remains(&self, group: GroupId, index: u64) -> EntryRemains {
        let Some(StoredRecord { file, place }) = self.index().find_entry(group, index) else {
            return EntryRemains::default();
        };
        let bytes = Bytes::from(file.read(place.offset.into(), HEADER_BYTES + place.len as usize).unwrap_or_default());
        let kind = JournalRecordHeader::decode_corrected(&bytes, file.salt).map(|header| header.kind);
        EntryRemains { kind, payload: bytes.slice(HEADER_BYTES.min(bytes.len())..) }
    }
}

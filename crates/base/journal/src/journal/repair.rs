//! Overwrites damaged entries with good copies.

use super::Journal;
use crate::entry_handle::StoredRecord;
use crate::error::JournalError;
use crate::reader::JournalEntry;
use crate::record::{HEADER_BYTES, JournalRecordHeader, RecordOp, RecordTag};
use model::GroupId;

impl Journal {
    /// Seals the active file if a read has found damage in it. Other records may be damaged too, and the index
    /// replaces them. Never call it between `reserve_room` and its round.
    pub fn seal_damaged_file(&mut self) -> Result<(), JournalError> {
        self.check_poison()?;
        match &self.active {
            Some(active) if !active.segment.damage.lock().is_empty() => self.start_new_file(0, false),
            _ => Ok(()),
        }
    }

    /// Writes a copy over a damaged entry, durably and in place, so that its handles read it again. Returns false if
    /// the entry is not damaged, if the copy is of another entry, or if the file must be sealed first.
    pub fn restore_entry(&mut self, group: GroupId, copy: JournalEntry) -> Result<bool, JournalError> {
        self.check_poison()?;
        let JournalEntry { index, term, kind, payload } = copy;
        let Some(StoredRecord { file, place }) = self.reader.index().find_entry(group, index) else { return Ok(false) };
        let is_same_entry = self.term(group, index) == Some(term) && payload.len() == place.len as usize;
        if !is_same_entry || !file.damage.lock().contains_key(&place.offset) {
            return Ok(false);
        }

        // Only the stored header knows the record's round, which does not matter in a sealed file.
        let op = RecordOp { tag: RecordTag::Entry, kind, group, index, term, payload };
        let stored = file.read(place.offset.into(), HEADER_BYTES).unwrap_or_default();
        let header = match JournalRecordHeader::decode_corrected(&stored, file.salt) {
            Some(old) if (old.tag, old.group, old.index, old.term) == (op.tag, group, index, term) => old,
            _ if self.active.is_some() && place.segment == self.newest => return Ok(false),
            _ => JournalRecordHeader::for_op(&op, file.salt, place.offset, 0, true),
        };
        if header.payload_sum != file.salt.checksum(&op.payload) {
            return Ok(false);
        }

        let record = [&header.encode(file.salt)[..], &op.payload[..]].concat();
        file.write(&self.disk, &record, place.offset.into()).map_err(JournalError::io_error("repair", &file.path))?;
        self.disk.sync_file(&file.file).map_err(|error| self.poison("sync", &error))?;
        file.damage.lock().remove(&place.offset);
        Ok(true)
    }
}

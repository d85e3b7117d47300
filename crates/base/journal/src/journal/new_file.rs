//! Starts new files: takes a spare one, seals the active one, and writes the head of the next.

use super::{ActiveFile, Journal, START_COST, usable_bytes};
use crate::damage::synced_end::SyncedEnd;
use crate::error::{JournalError, is_full};
use crate::file_index::{self, TRAILER_BYTES};
use crate::file_pool::SpareFile;
use crate::journal_file::{FILE_HEADER_BYTES, JournalFile};
use crate::record::{FileSalt, JournalRecordHeader, RecordOp, RecordTag};
use bytes::Bytes;
use model::{ByteSize, GroupId};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

impl Journal {
    /// Allocates the files that a round of `total` bytes may need.
    pub(super) fn prepare(&mut self, total: u64, head: u64) -> Result<(), JournalError> {
        let each = usable_bytes(self.settings.file_bytes(), START_COST + 2 * head, false);
        if each == 0 {
            return Err(JournalError::TooLarge { bytes: ByteSize(total), limit: ByteSize(0) });
        }
        // Records are not split, so each file may remain up to half empty.
        let count = if total <= each { 1 } else { (2 * total).div_ceil(each) + 1 };
        if self.pool.live.load(Relaxed) + count * self.settings.file_bytes() > self.settings.max_size.0 {
            return Err(self.full_error(false));
        }
        self.pool.prepare(count).map_err(|error| self.no_space(error))
    }

    /// Seals the active file and starts a new one.
    pub(super) fn start_new_file(&mut self, needed: u64, urgent: bool) -> Result<(), JournalError> {
        let spare = self.take_spare(needed, urgent)?;
        let small = spare.size < self.settings.file_bytes();
        self.replace_active_file(spare, small)
    }

    /// Seals the active file and starts one of `size` bytes, which accepts all rounds that fit.
    pub(super) fn start_short_file(&mut self, size: u64) -> Result<(), JournalError> {
        let spare = self.pool.take_sized(size).map_err(|error| self.no_space(error))?;
        self.replace_active_file(spare, false)
    }

    fn replace_active_file(&mut self, spare: SpareFile, small: bool) -> Result<(), JournalError> {
        if let Some(active) = self.active.take()
            && let Err(error) = self.seal_file(&active)
        {
            self.pool.put_back(spare);
            self.active = Some(active);
            return Err(error);
        }
        self.begin_file(spare, small)
    }

    fn take_spare(&mut self, needed: u64, urgent: bool) -> Result<SpareFile, JournalError> {
        let within = self.pool.live.load(Relaxed) + self.settings.file_bytes() <= self.settings.max_size.0;
        // Leaves space for a few more rounds of this kind in a small file.
        let needed = needed + TRAILER_BYTES as u64 + needed / 8 + 1024;
        let spare = match (within, urgent) {
            (false, false) => return Err(self.full_error(false)),
            (false, true) => self.pool.take_urgent(needed),
            (true, false) => self.pool.take(),
            (true, true) => match self.pool.take() {
                Err(error) if is_full(&error) => self.pool.take_urgent(needed),
                other => other,
            },
        };
        spare.map_err(|error| self.no_space(error))
    }

    /// Nothing was written, so the journal can continue.
    fn no_space(&self, error: io::Error) -> JournalError {
        match is_full(&error) {
            true => self.full_error(true),
            false => JournalError::io_error("make a segment in", &self.disk.dir)(error),
        }
    }

    /// Any failure but a full disk stops the journal.
    fn write_error(&mut self, error: &io::Error) -> JournalError {
        if is_full(error) { self.full_error(true) } else { self.poison("write", error) }
    }

    fn seal_file(&mut self, active: &ActiveFile) -> Result<(), JournalError> {
        let segment = &active.segment;
        let index = file_index::encode(&self.reader.index(), Some(segment.number()));
        let trailer = file_index::encode_trailer(&index, active.end, segment.salt);
        let written = segment
            .write(&self.disk, &index, u64::from(active.end))
            .and_then(|()| segment.write(&self.disk, &trailer, segment.capacity - TRAILER_BYTES as u64));
        written.map_err(|error| self.write_error(&error))?;
        self.disk.sync_file(&segment.file).map_err(|error| self.poison("sync", &error))
    }

    /// Renames the file only when its head is durable, so a file with a `.log` name always has a valid head.
    fn begin_file(&mut self, spare: SpareFile, small: bool) -> Result<(), JournalError> {
        let Some(number) = self.newest.checked_add(1) else {
            return Err(self.poison("number a segment", &io::Error::other("out of numbers")));
        };
        // Random, so that no tenant can send bytes that look like a record.
        let mark = RandomState::new().build_hasher().finish() | 1;
        let path = JournalFile::path_of(&self.disk.dir, number);
        let salt = FileSalt { number, mark };
        let segment = JournalFile::new(spare.file, path, salt, spare.size, small);
        let state = Bytes::from(file_index::encode(&self.reader.index(), None));
        let head = RecordOp { payload: state, ..RecordOp::without_payload(RecordTag::Head, GroupId(0), 0) };
        let mut bytes = segment.header().to_vec();
        bytes.extend_from_slice(&JournalRecordHeader::for_op(&head, salt, FILE_HEADER_BYTES, 0, true).encode(salt));
        bytes.extend_from_slice(&head.payload);
        bytes.resize((u64::from(FILE_HEADER_BYTES) + head.size()) as usize, 0);
        segment.write(&self.disk, &bytes, 0).map_err(|error| self.write_error(&error))?;
        let synced = self.disk.sync_file(&segment.file);
        let named = synced.and_then(|()| self.disk.rename(&spare.path, &segment.path));
        named.map_err(|error| self.poison("begin a segment", &error))?;

        let end = bytes.len() as u32;
        self.disk.note_synced(SyncedEnd { salt, offset: end });
        let segment = Arc::new(segment);
        self.index().segments.insert(number, Arc::clone(&segment));
        self.pool.live.fetch_add(segment.capacity, Relaxed);
        self.active = Some(ActiveFile { segment, end, attempt: 1, entries: 0 });
        self.newest = number;
        self.counters.rolls += 1;
        // The previous file is no longer the newest, and may have no live entries.
        self.find_unused_files();
        Ok(())
    }
}

//! Reads the entries of one journal file by their index, also while journald appends to it.
//!
//! Nothing is mapped into memory. Mapped pages would count as the agent's, and a file that journald shrinks would end
//! the process with SIGBUS.

use super::format::{
    ARRAY_HEADER_BYTES, ARRAY_OBJECT, ENTRY_HEADER_BYTES, ENTRY_OBJECT, EntryHeader, FileHeader, HEADER_BYTES,
    JournalFileError, read_number,
};
use std::fs::File;
use std::os::unix::fs::{FileExt, MetadataExt};

/// Most objects are complete after a first read of this size.
const FIRST_READ_BYTES: usize = 512;
/// journald allows about 1,000 fields in an entry, which take 16 KiB.
const MAX_ENTRY_OBJECT_BYTES: usize = 32 << 10;
/// Each entry array is at least twice as large as the one before, so no valid file has this many.
const MAX_ARRAYS: usize = 128;

pub struct JournaldFile {
    file: File,
    pub header: FileHeader,
    /// The chain of entry arrays, as far as it has been followed.
    arrays: Vec<EntryArray>,
}

#[derive(Clone, Copy)]
struct EntryArray {
    offset: u64,
    first_index: u64,
    end_index: u64,
}

/// An object with its header, or the start of a large one.
pub struct JournalObject {
    pub bytes: Vec<u8>,
    pub flags: u8,
    pub size: u64,
}

impl JournaldFile {
    pub fn open(file: File) -> Result<JournaldFile, JournalFileError> {
        let header = FileHeader::parse(&read_up_to(&file, 0, HEADER_BYTES)?)?;
        Ok(JournaldFile { file, header, arrays: Vec::new() })
    }

    /// Reads the header again, which shows new entries.
    pub fn refresh(&mut self) -> Result<(), JournalFileError> {
        let header = FileHeader::parse(&read_up_to(&self.file, 0, HEADER_BYTES)?)?;
        if header.file_id != self.header.file_id {
            return Err(JournalFileError::NoJournal);
        }
        self.header = header;
        Ok(())
    }

    pub fn is_deleted(&self) -> bool {
        self.file.metadata().is_ok_and(|metadata| metadata.nlink() == 0)
    }

    /// Returns the offset of an entry. After a lasting error, no later entry can be found either.
    pub fn locate_entry(&mut self, index: u64) -> Result<u64, JournalFileError> {
        let array = self.find_array(index)?;
        let width = self.header.offset_bytes();
        let item_offset = array.offset + ARRAY_HEADER_BYTES as u64 + (index - array.first_index) * width as u64;
        match read_number(&read_up_to(&self.file, item_offset, width)?) {
            0 => Err(JournalFileError::Damaged(item_offset)),
            offset => Ok(offset),
        }
    }

    pub fn read_entry(&self, offset: u64) -> Result<EntryHeader, JournalFileError> {
        let object = self.read_object(offset, ENTRY_OBJECT, ENTRY_HEADER_BYTES, MAX_ENTRY_OBJECT_BYTES)?;
        Ok(EntryHeader::parse(&object.bytes, &self.header))
    }

    /// Returns the index of the first entry that is not `is_old`. journald starts a new file when the clock goes back,
    /// so the entries of a file are sorted. A damaged entry does not count as old.
    pub fn partition_point(&mut self, is_old: impl Fn(&EntryHeader) -> bool) -> Result<u64, JournalFileError> {
        let mut range = 0..self.header.entries;
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            match self.locate_entry(middle).and_then(|offset| self.read_entry(offset)) {
                Ok(entry) if is_old(&entry) => range.start = middle + 1,
                Err(error) if error.is_transient() => return Err(error),
                _ => range.end = middle,
            }
        }
        Ok(range.start)
    }

    /// Reads at least `min_bytes` and at most `max_bytes` of an object of the given type.
    pub fn read_object(
        &self,
        offset: u64,
        object_type: u8,
        min_bytes: usize,
        max_bytes: usize,
    ) -> Result<JournalObject, JournalFileError> {
        let mut bytes = read_up_to(&self.file, offset, FIRST_READ_BYTES.min(max_bytes))?;
        let size = bytes.get(8..16).map_or(0, read_number);
        let has_valid_size = size >= min_bytes as u64 && offset.checked_add(size).is_some();
        if bytes.first() != Some(&object_type) || !has_valid_size {
            return Err(JournalFileError::Damaged(offset));
        }
        let wanted_bytes = size.min(max_bytes as u64) as usize;
        if wanted_bytes > bytes.len() {
            bytes = read_up_to(&self.file, offset, wanted_bytes)?;
        }
        if wanted_bytes > bytes.len() {
            return Err(JournalFileError::Damaged(offset));
        }
        bytes.truncate(wanted_bytes);
        Ok(JournalObject { flags: bytes[1], bytes, size })
    }

    fn find_array(&mut self, index: u64) -> Result<EntryArray, JournalFileError> {
        loop {
            if let Some(array) = self.arrays.iter().find(|array| index < array.end_index) {
                return Ok(*array);
            }
            let (offset, first_index) = match self.arrays.last() {
                None => (self.header.first_array_offset, 0),
                Some(last) => (self.next_array_offset(last)?, last.end_index),
            };
            let item_bytes = self.read_array_header(offset)?.size - ARRAY_HEADER_BYTES as u64;
            let end_index = first_index.saturating_add(item_bytes / self.header.offset_bytes() as u64);
            self.arrays.push(EntryArray { offset, first_index, end_index });
        }
    }

    fn next_array_offset(&self, last: &EntryArray) -> Result<u64, JournalFileError> {
        let offset = read_number(&self.read_array_header(last.offset)?.bytes[16..24]);
        if offset <= last.offset || self.arrays.len() == MAX_ARRAYS {
            return Err(JournalFileError::Damaged(last.offset));
        }
        Ok(offset)
    }

    fn read_array_header(&self, offset: u64) -> Result<JournalObject, JournalFileError> {
        self.read_object(offset, ARRAY_OBJECT, ARRAY_HEADER_BYTES, ARRAY_HEADER_BYTES)
    }
}

/// Returns fewer bytes at the end of the file.
fn read_up_to(file: &File, offset: u64, length: usize) -> Result<Vec<u8>, JournalFileError> {
    // The system call refuses offsets above this.
    if offset.saturating_add(length as u64) > i64::MAX as u64 {
        return Err(JournalFileError::Damaged(offset));
    }
    let mut bytes = vec![0; length];
    let read_bytes = file.read_at(&mut bytes, offset)?;
    bytes.truncate(read_bytes);
    Ok(bytes)
}

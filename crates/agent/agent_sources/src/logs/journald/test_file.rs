//! Writes journal files for tests, without the hash tables, which the agent does not read. `tests/real` checks the
//! reader against the files of systemd itself.

use super::format::{ARRAY_OBJECT, DATA_OBJECT, ENTRY_OBJECT, SIGNATURE};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

const HEADER_BYTES: u64 = 256;
pub const SEQNUM_ID: u128 = 0xabc;

pub struct TestJournal {
    pub file: File,
    /// The object flags of further fields. They are compressed with LZ4 for 2, and with zstd for 4.
    pub compression: u8,
    pub boot_id: u128,
    is_compact: bool,
    end: u64,
    entries: u64,
    /// Where the offset of the next array goes.
    link_offset: u64,
    free_items: std::ops::Range<u64>,
}

impl TestJournal {
    pub fn create(path: &Path, file_id: u128, is_compact: bool) -> TestJournal {
        let mut header = [0; HEADER_BYTES as usize];
        header[..8].copy_from_slice(SIGNATURE);
        header[12] = if is_compact { 0x1e } else { 0x0e };
        header[16] = 1;
        header[24..40].copy_from_slice(&file_id.to_be_bytes());
        header[72..88].copy_from_slice(&SEQNUM_ID.to_be_bytes());
        let file = File::create(path).unwrap();
        file.write_all_at(&header, 0).unwrap();
        TestJournal {
            file,
            compression: 0,
            boot_id: 1,
            is_compact,
            end: HEADER_BYTES,
            entries: 0,
            link_offset: 176,
            free_items: 0..0,
        }
    }

    /// `sequence` is the sequence number and the monotonic time. Returns the offset of the entry.
    pub fn append(&mut self, sequence: u64, realtime: u64, fields: &[&str]) -> u64 {
        let mut body = [sequence, realtime, sequence].map(u64::to_le_bytes).concat();
        body.extend(self.boot_id.to_be_bytes());
        body.extend([0; 8]);
        for field in fields {
            let item = u128::from(self.append_field(field.as_bytes())).to_le_bytes();
            body.extend(&item[..if self.is_compact { 4 } else { 16 }]);
        }
        let offset = self.append_object(ENTRY_OBJECT, 0, &body);
        self.link_entry(offset);
        offset
    }

    pub fn archive(&self) {
        self.write(16, &[2]);
    }

    pub fn write(&self, offset: u64, bytes: &[u8]) {
        self.file.write_all_at(bytes, offset).unwrap();
    }

    fn append_field(&mut self, field: &[u8]) -> u64 {
        let payload = match self.compression {
            2 => [&(field.len() as u64).to_le_bytes()[..], &lz4_flex::block::compress(field)].concat(),
            4 => zstd::bulk::compress(field, 1).unwrap(),
            _ => field.to_vec(),
        };
        let links = vec![0; if self.is_compact { 56 } else { 48 }];
        self.append_object(DATA_OBJECT, self.compression, &[links, payload].concat())
    }

    fn link_entry(&mut self, offset: u64) {
        let width = if self.is_compact { 4 } else { 8 };
        if self.free_items.is_empty() {
            let item_bytes = width * (self.entries + 2);
            let array = self.append_object(ARRAY_OBJECT, 0, &vec![0; 8 + item_bytes as usize]);
            self.write(self.link_offset, &array.to_le_bytes());
            self.link_offset = array + 16;
            self.free_items = array + 24..array + 24 + item_bytes;
        }
        self.write(self.free_items.start, &offset.to_le_bytes()[..width as usize]);
        self.free_items.start += width;
        self.entries += 1;
        self.write(152, &self.entries.to_le_bytes());
    }

    fn append_object(&mut self, object_type: u8, flags: u8, body: &[u8]) -> u64 {
        let offset = self.end;
        let size = 16 + body.len() as u64;
        self.write(offset, &[&[object_type, flags, 0, 0, 0, 0, 0, 0], &size.to_le_bytes(), body].concat());
        self.end = (offset + size).next_multiple_of(8);
        offset
    }
}

//! A journal file: its header, and reading single records.

use crate::damage::entries::DamageMarks;
use crate::entry_handle::FileHandles;
use crate::error::JournalError;
use crate::group_log::RecordLocation;
use crate::journal_dir::JournalDir;
use crate::record::{FileSalt, HEADER_BYTES, JournalRecordHeader, u32_at, u64_at};
use bytes::Bytes;
use rustix::fs::SeekFrom;
use rustix::io::Errno;
use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};

/// The length of a journal file's header; records follow.
///
/// ```text
///  0 magic [8], 8 number u64, 16 mark u64, 24 capacity u64, 32 flags u32 (1: small, from the reserve), 36 crc32c u32
/// ```
pub(crate) const FILE_HEADER_BYTES: u32 = 64;
const MAGIC: &[u8; 8] = b"OUROSEG1";

pub(crate) struct JournalFile {
    pub salt: FileSalt,
    pub capacity: u64,
    /// Created for urgent rounds while there was no space for a full-size file. Other rounds do not use it.
    pub small: bool,
    pub file: File,
    pub path: PathBuf,
    pub handles: FileHandles,
    pub damage: DamageMarks,
}

impl JournalFile {
    pub(crate) fn new(file: File, path: PathBuf, salt: FileSalt, capacity: u64, small: bool) -> JournalFile {
        JournalFile {
            salt,
            capacity,
            small,
            file,
            path,
            handles: FileHandles::default(),
            damage: DamageMarks::default(),
        }
    }

    pub(crate) fn number(&self) -> u32 {
        self.salt.number
    }

    pub(crate) fn path_of(dir: &Path, number: u32) -> PathBuf {
        dir.join(format!("{number:010}.log"))
    }

    pub(crate) fn header(&self) -> [u8; FILE_HEADER_BYTES as usize] {
        let mut out = [0; FILE_HEADER_BYTES as usize];
        out[..8].copy_from_slice(MAGIC);
        out[8..16].copy_from_slice(&u64::from(self.salt.number).to_le_bytes());
        out[16..24].copy_from_slice(&self.salt.mark.to_le_bytes());
        out[24..32].copy_from_slice(&self.capacity.to_le_bytes());
        out[32..36].copy_from_slice(&u32::from(self.small).to_le_bytes());
        let sum = crc32c::crc32c(&out[..36]);
        out[36..40].copy_from_slice(&sum.to_le_bytes());
        out
    }

    /// Opens the file with this number in its name.
    pub(crate) fn open(path: &Path, number: u32) -> Result<JournalFile, JournalError> {
        let file = open_for_writing(path)?;
        let mut bytes = [0; FILE_HEADER_BYTES as usize];
        let read = read_at(&file, 0, FILE_HEADER_BYTES as usize).map_err(JournalError::io_error("read", path))?;
        bytes[..read.len()].copy_from_slice(&read);
        if bytes[..8] != *MAGIC || crc32c::crc32c(&bytes[..36]) != u32_at(&bytes, 36) {
            return Err(JournalError::corrupt(number, 0, "its header is not valid"));
        }
        if u64_at(&bytes, 8) != u64::from(number) {
            let what = format!("its header has the number {}", u64_at(&bytes, 8));
            return Err(JournalError::corrupt(number, 8, what));
        }
        let salt = FileSalt { number, mark: u64_at(&bytes, 16) };
        let capacity = u64_at(&bytes, 24);
        let small = u32_at(&bytes, 32) & 1 == 1;
        if capacity > u64::from(u32::MAX) {
            return Err(JournalError::corrupt(number, 24, format!("its header has a capacity of {capacity} bytes")));
        }
        Ok(JournalFile::new(file, path.to_owned(), salt, capacity, small))
    }

    /// Opens a file whose header is damaged. The caller must find its mark.
    pub(crate) fn open_without_header(path: &Path, number: u32) -> Result<JournalFile, JournalError> {
        let file = open_for_writing(path)?;
        let len = file.metadata().map_err(JournalError::io_error("open", path))?.len();
        Ok(JournalFile::new(file, path.to_owned(), FileSalt { number, mark: 0 }, len.min(u32::MAX.into()), false))
    }

    pub(crate) fn write(&self, disk: &JournalDir, bytes: &[u8], offset: u64) -> io::Result<()> {
        disk.write(&self.file, &mut [IoSlice::new(bytes)], offset)
    }

    /// The file's length; less than the capacity if the file was cut.
    pub(crate) fn len(&self) -> Result<u64, JournalError> {
        Ok(self.file.metadata().map_err(JournalError::io_error("open", &self.path))?.len())
    }

    /// Reads up to `len` bytes; fewer only at the end of the file.
    pub(crate) fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, JournalError> {
        read_at(&self.file, offset, len).map_err(JournalError::io_error("read", &self.path))
    }

    /// The parts of the file that were written. The rest is only preallocated and reads as zeros. Call this before
    /// reading the file, because read-ahead counts as written.
    pub(crate) fn written_ranges(&self) -> Vec<Range<u64>> {
        let mut parts = Vec::new();
        let mut at = 0;
        loop {
            let start = match rustix::fs::seek(&self.file, SeekFrom::Data(at)) {
                Ok(start) => start,
                Err(Errno::NXIO) => return parts,
                // The file system does not support this query.
                Err(_) => at,
            };
            let end = rustix::fs::seek(&self.file, SeekFrom::Hole(start)).unwrap_or(self.capacity);
            if end <= start {
                return parts;
            }
            parts.push(start..end);
            at = end;
        }
    }

    /// Reads and verifies the record at `place`. Marks it as damaged if that fails.
    pub(crate) fn record(&self, place: RecordLocation) -> Result<(JournalRecordHeader, Bytes), JournalError> {
        self.read_verified(place).inspect_err(|_| {
            self.damage.lock().entry(place.offset).or_default();
        })
    }

    fn read_verified(&self, place: RecordLocation) -> Result<(JournalRecordHeader, Bytes), JournalError> {
        let corrupt = |what: &str| JournalError::corrupt(self.number(), u64::from(place.offset), what);
        let bytes = Bytes::from(self.read(u64::from(place.offset), HEADER_BYTES + place.len as usize)?);
        let intact_header = JournalRecordHeader::decode(&bytes, self.salt);
        let header = intact_header.or_else(|| JournalRecordHeader::decode_corrected(&bytes, self.salt));
        let header = header.ok_or_else(|| corrupt("a record's header is not valid"))?;
        if header.len != place.len || bytes.len() != HEADER_BYTES + place.len as usize {
            return Err(corrupt("the length of a record differs from the index"));
        }

        let mut payload = bytes.slice(HEADER_BYTES..);
        let difference = self.salt.checksum(&payload) ^ header.payload_sum;
        if difference != 0 {
            let corrected = header.correct_payload(&payload, difference);
            payload = corrected.ok_or_else(|| corrupt("a record's payload does not match its checksum"))?.into();
        }
        if difference != 0 || intact_header.is_none() {
            // The journal's owner writes the correction.
            self.damage.lock().entry(place.offset).or_default();
        }
        Ok((header, payload))
    }
}

pub(crate) fn open_for_writing(path: &Path) -> Result<File, JournalError> {
    File::options().read(true).write(true).open(path).map_err(JournalError::io_error("open", path))
}

/// Reads without zeroing the buffer first.
fn read_at(file: &File, offset: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(len);
    while bytes.len() < len {
        let at = offset + bytes.len() as u64;
        match rustix::io::pread(file, rustix::buffer::spare_capacity(&mut bytes), at) {
            Ok(0) => break,
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    bytes.truncate(len);
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(change: impl Fn(&mut Vec<u8>), number: u32, expected: Option<&str>) {
        let dir = tempfile::tempdir().unwrap();
        let path = JournalFile::path_of(dir.path(), 7);
        let file = File::create_new(&path).unwrap();
        let salt = FileSalt { number: 7, mark: 99 };
        let segment = JournalFile::new(file, path.clone(), salt, 4096, true);
        let mut bytes = segment.header().to_vec();
        change(&mut bytes);
        std::fs::write(&path, bytes).unwrap();
        match (JournalFile::open(&path, number), expected) {
            (Ok(segment), None) => assert_eq!((segment.salt, segment.capacity, segment.small), (salt, 4096, true)),
            (Err(error), Some(expected)) => assert!(error.to_string().contains(expected), "{error}"),
            (other, _) => panic!("{:?}", other.map(|segment| segment.salt)),
        }
    }

    #[test]
    fn headers_are_verified() {
        check(|_| {}, 7, None);
        check(|bytes| bytes.clear(), 7, Some("journal file 7 is corrupt at byte 0: its header is not valid"));
        check(|bytes| bytes.truncate(39), 7, Some("its header is not valid"));
        check(|_| {}, 8, Some("journal file 8 is corrupt at byte 8: its header has the number 7"));
        for at in 0..40 {
            check(|bytes| bytes[at] ^= 4, 7, Some("its header is not valid"));
        }
    }
}

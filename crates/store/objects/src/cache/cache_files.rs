//! The files in a cache's folder.

use crate::cache::record::{self, HEADER_BYTES, RecordHeader};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const FILE_EXTENSION: &str = "ranges";
/// Fills the name of an erased record.
const ERASED_NAME_CHAR: &str = "\0";
/// Bytes read per record while scanning: a header and most names.
const SCAN_READ_BYTES: usize = 256;

pub fn file_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number:016}.{FILE_EXTENSION}"))
}

/// The numbers of all cache files, ascending. Ignores files with other names.
pub fn list_file_numbers(folder: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == FILE_EXTENSION) {
            numbers.extend(path.file_stem().and_then(|stem| stem.to_str()?.parse::<u64>().ok()));
        }
    }
    numbers.sort();
    Ok(numbers)
}

/// Creates a file for writing and reading.
pub fn create_file(folder: &Path, number: u64) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create_new(true).open(file_path(folder, number))
}

pub fn open_file(folder: &Path, number: u64) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open(file_path(folder, number))
}

/// Calls `found` with the name, range and offset of each record that is not erased. Stops at the first incomplete one,
/// and returns its offset.
pub fn scan_records(file: &File, mut found: impl FnMut(&str, Range<u64>, u64)) -> io::Result<u64> {
    let len = file.metadata()?.len();
    let mut at = 0;
    let mut bytes = vec![0; SCAN_READ_BYTES];
    while at + HEADER_BYTES as u64 <= len {
        let here = (len - at).min(SCAN_READ_BYTES as u64) as usize;
        file.read_exact_at(&mut bytes[..here], at)?;
        let Some(head) = RecordHeader::decode(&bytes[..here]).filter(|head| at + head.record_len() <= len) else {
            break;
        };
        let end = HEADER_BYTES + usize::from(head.name);
        if end > here {
            bytes.resize(end.max(bytes.len()), 0);
            file.read_exact_at(&mut bytes[..end], at)?;
        }
        let name = &bytes[HEADER_BYTES..end];
        let Some(name) = std::str::from_utf8(name).ok().filter(|_| head.matches_name(&bytes, name)) else { break };
        if !name.starts_with(ERASED_NAME_CHAR) {
            found(name, head.range(), at);
        }
        at += head.record_len();
    }
    Ok(at)
}

/// Overwrites records with zeros. Each is given as by [`scan_records`].
///
/// The names go last, so that a record whose data has survived a crash is found again. An erased record is valid to a
/// scan, which therefore reaches the records after it.
pub fn erase_records(file: &File, records: &[(String, Range<u64>, u64)]) -> io::Result<()> {
    let zeros = |range: &Range<u64>| vec![0; (range.end - range.start) as usize];
    for (name, range, offset) in records {
        file.write_all_at(&zeros(range), offset + (HEADER_BYTES + name.len()) as u64)?;
    }
    file.sync_data()?;

    for (name, range, offset) in records {
        let erased = record::encode_record(&ERASED_NAME_CHAR.repeat(name.len()), 0, &zeros(range));
        let erased = erased.ok_or_else(|| io::Error::other("a record is too long"))?;
        file.write_all_at(&erased[..HEADER_BYTES + name.len()], *offset)?;
    }
    Ok(())
}

//! The files in a cache's folder.

use crate::cache::record::{HEADER_BYTES, RecordHeader};
use model::CompactSort;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const FILE_EXTENSION: &str = "ranges";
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
    numbers.compact_sort();
    Ok(numbers)
}

/// Creates a file for writing and reading.
pub fn create_file(folder: &Path, number: u64) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create_new(true).open(file_path(folder, number))
}

/// Calls `found` with the name, range and offset of each record. Stops at the first incomplete one.
pub fn scan_records(file: &File, mut found: impl FnMut(&str, Range<u64>, u64)) -> io::Result<()> {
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
        found(name, head.range(), at);
        at += head.record_len();
    }
    Ok(())
}

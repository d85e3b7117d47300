//! The file `synced`: how far the newest journal file is known to be durable. It tells a damaged last round from an
//! incomplete one.
//!
//! ```text
//! 0 mark u64, 8 file number u32, 12 offset u32, 16 crc32c u32
//! ```
//! It is written after each sync and never synced itself, so it may be behind but never ahead.

use crate::record::{FileSalt, u32_at, u64_at};
use bytes::BufMut;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

const FILE_NAME: &str = "synced";
const CONTENT_BYTES: usize = 16;

#[derive(Debug, Clone, Copy)]
pub(crate) struct SyncedEnd {
    pub salt: FileSalt,
    pub offset: u32,
}

impl SyncedEnd {
    pub(crate) fn open_file(dir: &Path) -> io::Result<File> {
        File::options().create(true).truncate(false).write(true).open(dir.join(FILE_NAME))
    }

    /// Returns `None` if the file is missing or invalid.
    pub(crate) fn read(dir: &Path) -> Option<SyncedEnd> {
        let bytes = fs::read(dir.join(FILE_NAME)).ok()?;
        let (content, sum) = bytes.split_at_checked(CONTENT_BYTES)?;
        let salt = FileSalt { mark: u64_at(content, 0), number: u32_at(content, 8) };
        (sum == crc32c::crc32c(content).to_le_bytes()).then_some(SyncedEnd { salt, offset: u32_at(content, 12) })
    }

    pub(crate) fn write(self, file: &File) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(CONTENT_BYTES + 4);
        bytes.put_u64_le(self.salt.mark);
        bytes.put_u32_le(self.salt.number);
        bytes.put_u32_le(self.offset);
        bytes.put_u32_le(crc32c::crc32c(&bytes));
        file.write_all_at(&bytes, 0)
    }
}

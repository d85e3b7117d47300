//! Replaces small files beside the journal.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// After a crash, `path` has either its old content or `bytes`. `temporary` is a path in the same folder.
pub fn replace_file(path: &Path, temporary: &Path, bytes: &[u8]) -> io::Result<()> {
    File::create(temporary)
        .and_then(|mut file| file.write_all(bytes).and_then(|()| file.sync_all()))
        .and_then(|()| fs::rename(temporary, path))
        .inspect_err(|_| drop(fs::remove_file(temporary)))?;
    File::open(path.with_file_name("."))?.sync_all()
}

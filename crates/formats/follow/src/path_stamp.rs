//! Notices with one system call that nothing has happened to a log.

use crate::open_file::modified_nanos;
use crate::rotation::folder_of;
use model::clock::unix_nanos;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// File times move in steps of up to 10 ms. A change within this time of the last one may leave no trace.
const SETTLING_NANOS: u64 = 20_000_000;

/// Of the file at a path or, while there is none, of its folder.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PathStamp {
    inode: u64,
    length: u64,
    modified: i64,
}

impl PathStamp {
    pub fn new(path: &Path, live: Option<&Metadata>) -> PathStamp {
        let stamp =
            |about: &Metadata| PathStamp { inode: about.ino(), length: about.len(), modified: modified_nanos(about) };
        live.map(stamp).or_else(|| std::fs::metadata(folder_of(path)).as_ref().ok().map(stamp)).unwrap_or_default()
    }

    /// Returns whether each further change will give another stamp.
    pub fn is_settled(&self) -> bool {
        unix_nanos().abs_diff(self.modified) > SETTLING_NANOS
    }
}

//! Notices with one system call that nothing has happened to a file.

use crate::open_file::modified_nanos;
use model::clock::unix_nanos;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;

/// File times move in steps of up to 10 ms. A change within this time of the last one may leave no trace.
const SETTLING_NANOS: u64 = 20_000_000;

/// Of a file or a folder.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PathStamp {
    inode: u64,
    length: u64,
    modified: i64,
}

impl PathStamp {
    pub fn new(about: &Metadata) -> PathStamp {
        PathStamp { inode: about.ino(), length: about.len(), modified: modified_nanos(about) }
    }

    /// Returns whether each further change will give another stamp.
    pub fn is_settled(&self) -> bool {
        unix_nanos().abs_diff(self.modified) > SETTLING_NANOS
    }
}

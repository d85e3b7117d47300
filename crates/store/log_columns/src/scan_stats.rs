//! Counts what scans of stored rows read and skip.

use model::lock;
use std::ops::AddAssign;
use std::sync::Mutex;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScanCounts {
    /// Segments and blocks that a period index ruled out, so that they were not opened.
    pub objects_skipped: u64,
    /// Row groups that an index ruled out as a whole.
    pub groups_skipped: u64,
    pub groups_read: u64,
    /// Selected rows that the index ruled out.
    pub rows_skipped: u64,
    /// Rows that were taken from stored counts.
    pub rows_counted: u64,
    /// Rows whose columns were available to the query.
    pub rows_read: u64,
    /// Lines that were put together from their columns.
    pub lines_built: u64,
    /// Stored bytes of the pages of columns that were decoded.
    pub bytes_decoded: u64,
}

impl AddAssign for ScanCounts {
    fn add_assign(&mut self, other: ScanCounts) {
        self.objects_skipped += other.objects_skipped;
        self.groups_skipped += other.groups_skipped;
        self.groups_read += other.groups_read;
        self.rows_skipped += other.rows_skipped;
        self.rows_counted += other.rows_counted;
        self.rows_read += other.rows_read;
        self.lines_built += other.lines_built;
        self.bytes_decoded += other.bytes_decoded;
    }
}

/// The counts of one query, which its threads share.
#[derive(Debug, Default)]
pub struct ScanStats(Mutex<ScanCounts>);

impl ScanStats {
    pub fn record(&self, change: impl FnOnce(&mut ScanCounts)) {
        change(&mut lock(&self.0));
    }

    pub fn counts(&self) -> ScanCounts {
        *lock(&self.0)
    }
}

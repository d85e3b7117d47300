//! The size of a file system, and how much of it is free.

use std::{io, path::Path};

#[derive(Debug, Clone, Copy)]
pub struct DiskSpace {
    pub total_bytes: u64,
    /// Without the blocks that are reserved for root.
    pub free_bytes: u64,
}

impl DiskSpace {
    /// Measures the file system that contains `path`.
    pub fn measure(path: &Path) -> io::Result<DiskSpace> {
        let disk = rustix::fs::statvfs(path)?;
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        Ok(DiskSpace { total_bytes: bytes(disk.f_blocks), free_bytes: bytes(disk.f_bavail) })
    }
}

//! File operations in the directory of a journal.

use crate::damage::synced_end::SyncedEnd;
use crate::{error::JournalError, faults::DiskFaults};
use rustix::{fs::FallocateFlags, io::Errno};
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::{Arc, atomic::AtomicU64, atomic::Ordering::Relaxed};

/// Maximum number of buffers in one `pwritev` call (IOV_MAX).
const MAX_BUFFERS_PER_WRITE: usize = 1024;

pub(crate) struct JournalDir {
    pub dir: PathBuf,
    dir_file: File,
    /// `None` if the disk had no room for it.
    synced_end_file: Option<File>,
    sync: bool,
    syncs: AtomicU64,
    faults: Arc<DiskFaults>,
}

impl JournalDir {
    pub(crate) fn open(dir: &Path, sync: bool, faults: Arc<DiskFaults>) -> Result<JournalDir, JournalError> {
        let dir_file = File::open(dir).map_err(JournalError::io_error("open", dir))?;
        let synced_end_file = SyncedEnd::open_file(dir).ok();
        Ok(JournalDir { dir: dir.to_owned(), dir_file, synced_end_file, sync, syncs: AtomicU64::new(0), faults })
    }

    /// See [`DiskFaults::simulated`].
    pub(crate) fn is_simulated(&self) -> bool {
        self.faults.is_simulated()
    }

    pub(crate) fn syncs(&self) -> u64 {
        self.syncs.load(Relaxed)
    }

    /// Creates a file and allocates its space. On a file system without preallocation, only sets its length.
    pub(crate) fn allocate(&self, path: &Path, size: u64) -> io::Result<File> {
        self.faults.count_operation()?;
        self.faults.allocate(size)?;
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(true).open(path);
        let made = file.and_then(|file| self.extend(&file, size).map(|()| file));
        if made.is_err() {
            self.faults.release(size);
            // If this fails too, the next open removes the file.
            let _ = fs::remove_file(path);
        }
        made
    }

    /// Allocates the space of a file up to `size`.
    pub(crate) fn extend(&self, file: &File, size: u64) -> io::Result<()> {
        loop {
            return match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, size) {
                Err(Errno::INTR) => continue,
                Err(Errno::OPNOTSUPP | Errno::NOSYS) => file.set_len(size),
                other => other.map_err(io::Error::from),
            };
        }
    }

    /// Writes all buffers in sequence, starting at `offset`.
    pub(crate) fn write(&self, file: &File, mut slices: &mut [IoSlice<'_>], mut offset: u64) -> io::Result<()> {
        while !slices.is_empty() {
            let batch = &slices[..slices.len().min(MAX_BUFFERS_PER_WRITE)];
            let wanted = batch.iter().map(|slice| slice.len() as u64).sum();
            self.faults.record_write(file, offset, wanted)?;
            if let Err(error) = self.faults.count_operation() {
                Self::write_part(file, batch, wanted as usize / 2, offset)?;
                return Err(error);
            }
            let allowed = self.faults.write(wanted);
            let written = match allowed == wanted {
                true => rustix::io::pwritev(file, batch, offset),
                false => Self::write_part(file, batch, allowed as usize, offset).and(Err(Errno::NOSPC)),
            };
            match written {
                Err(Errno::INTR) => continue,
                Err(error) => return Err(error.into()),
                Ok(0) if wanted > 0 => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    offset += written as u64;
                    IoSlice::advance_slices(&mut slices, written);
                }
            }
        }
        Ok(())
    }

    /// Writes only the first bytes, like a disk that fills up during a write.
    fn write_part(file: &File, slices: &[IoSlice<'_>], bytes: usize, offset: u64) -> Result<usize, Errno> {
        let joined: Vec<u8> = slices.iter().flat_map(|slice| slice.iter().copied()).take(bytes).collect();
        rustix::io::pwrite(file, &joined, offset)
    }

    /// Makes the content of a file durable. Never retry after a failure: the kernel may have dropped the bytes.
    pub(crate) fn sync_file(&self, file: &File) -> io::Result<()> {
        self.syncs.fetch_add(1, Relaxed);
        self.faults.sync()?;
        if self.sync {
            file.sync_data()?;
        }
        self.faults.forget_writes(file)
    }

    pub(crate) fn note_synced(&self, end: SyncedEnd) {
        if let Some(file) = &self.synced_end_file {
            // After a failure the file has an earlier end, which is still true.
            let _ = end.write(file);
        }
    }

    /// Makes the file names in the directory durable.
    fn sync_dir(&self) -> io::Result<()> {
        self.faults.count_operation()?;
        match self.sync {
            true => self.dir_file.sync_all(),
            false => Ok(()),
        }
    }

    /// Renames a file and makes the new name durable.
    pub(crate) fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.count_operation()?;
        fs::rename(from, to)?;
        self.sync_dir()
    }

    /// Removes a file of `size` bytes. This can take up to 100 ms for a large file.
    pub(crate) fn remove(&self, path: &Path, size: u64) -> io::Result<()> {
        self.faults.count_operation()?;
        fs::remove_file(path)?;
        self.faults.release(size);
        Ok(())
    }
}

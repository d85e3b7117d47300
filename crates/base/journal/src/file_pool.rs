//! Empty journal files for reuse, and the disk space reserve.

use crate::error::{JournalError, is_full};
use crate::journal_dir::JournalDir;
use crate::journal_file::{JournalFile, open_for_writing};
use crate::settings::{JournalSettings, MIN_FILE_BYTES};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};

/// Maximum number of empty files, and their maximum share of all files.
const MAX_SPARES: u64 = 16;
const MAX_SPARES_DIVISOR: u64 = 8;
/// A small file takes this fraction of the reserve, so that a few of them fit.
const SMALL_FILE_DIVISOR: u64 = 4;

/// A preallocated file without valid content.
pub(crate) struct SpareFile {
    pub file: File,
    pub path: PathBuf,
    pub size: u64,
}

pub(crate) struct FilePool {
    disk: Arc<JournalDir>,
    segment: u64,
    reserve: u64,
    max: u64,
    keep: u64,
    /// Size of the files in use in bytes.
    pub live: AtomicU64,
    state: Mutex<FilePoolState>,
}

#[derive(Default)]
struct FilePoolState {
    spares: Vec<SpareFile>,
    /// Whether the reserve exists.
    reserved: bool,
    /// Set while little is written: unneeded files are removed instead of recycled.
    is_quiet: bool,
    /// Files up to this number are never recycled.
    retired_through: u32,
    serial: u64,
}

impl FilePoolState {
    fn wants_file(&self, number: u32) -> bool {
        !self.is_quiet && number > self.retired_through
    }
}

impl FilePool {
    pub(crate) fn new(disk: Arc<JournalDir>, settings: &JournalSettings) -> FilePool {
        let segment = settings.file_bytes();
        let max = settings.max_size.0;
        let keep = (max / segment / MAX_SPARES_DIVISOR).clamp(1, MAX_SPARES);
        let live = AtomicU64::new(0);
        let state = Mutex::new(FilePoolState::default());
        FilePool { disk, segment, reserve: settings.reserve.0, max, keep, live, state }
    }

    /// Takes over the files of an earlier run: empty files of the right size, and the reserve.
    pub(crate) fn adopt(&self, spares: Vec<PathBuf>) -> Result<(), JournalError> {
        let mut state = self.state();
        for path in spares {
            let file = open_for_writing(&path)?;
            let size = file.metadata().map_err(JournalError::io_error("open", &path))?.len();
            match size == self.segment && (state.spares.len() as u64) < self.keep {
                true => state.spares.push(SpareFile { file, path, size }),
                false => fs::remove_file(&path).map_err(JournalError::io_error("remove", &path))?,
            }
        }
        let path = self.reserve_path();
        let held = fs::metadata(&path).map_or(0, |meta| meta.len());
        state.reserved = held == self.reserve;
        if held > 0 && !state.reserved {
            fs::remove_file(&path).map_err(JournalError::io_error("remove", &path))?;
        }
        if !self.restore(&mut state) {
            tracing::warn!(bytes = self.reserve, "no disk space for the reserve of the journal");
        }
        Ok(())
    }

    /// Returns the number of empty files, their bytes, and whether the reserve exists.
    pub(crate) fn held(&self) -> (u64, u64, bool) {
        let state = self.state();
        (state.spares.len() as u64, state.spares.iter().map(|spare| spare.size).sum(), state.reserved)
    }

    /// Makes sure that `count` full-size empty files exist.
    pub(crate) fn prepare(&self, count: u64) -> io::Result<()> {
        let mut state = self.state();
        self.need_reserve(&mut state)?;
        while (state.spares.len() as u64) < count {
            let spare = self.allocate(&mut state, self.segment)?;
            state.spares.push(spare);
        }
        Ok(())
    }

    /// Returns a full-size file. Never uses the reserve.
    pub(crate) fn take(&self) -> io::Result<SpareFile> {
        let mut state = self.state();
        self.need_reserve(&mut state)?;
        match state.spares.pop() {
            Some(spare) => Ok(spare),
            None => self.allocate(&mut state, self.segment),
        }
    }

    /// Returns a new file of `size` bytes. Never uses the reserve.
    pub(crate) fn take_sized(&self, size: u64) -> io::Result<SpareFile> {
        let mut state = self.state();
        self.need_reserve(&mut state)?;
        self.allocate(&mut state, size)
    }

    /// Returns a file for urgent rounds with space for at least `bytes`. It is small, and taken from the reserve if
    /// necessary.
    pub(crate) fn take_urgent(&self, bytes: u64) -> io::Result<SpareFile> {
        let size = (self.reserve / SMALL_FILE_DIVISOR).max(MIN_FILE_BYTES).max(bytes).min(self.segment) & !7;
        let mut state = self.state();
        match self.allocate(&mut state, size) {
            Err(error) if is_full(&error) => {}
            other => return other,
        }
        if let Some(spare) = state.spares.pop() {
            return Ok(spare);
        }
        self.release(&mut state);
        self.allocate(&mut state, size)
    }

    /// Frees the reserve's disk space for an urgent write.
    pub(crate) fn release_reserve(&self) {
        self.release(&mut self.state());
    }

    /// Takes back a file that was not used.
    pub(crate) fn put_back(&self, spare: SpareFile) {
        match spare.size == self.segment {
            true => self.state().spares.push(spare),
            false => self.remove(&spare.path, spare.size),
        }
    }

    /// Empty files only save work while the log is busy, so a quiet pool removes them and keeps no new ones.
    pub(crate) fn set_quiet(&self, is_quiet: bool) {
        let mut state = self.state();
        state.is_quiet = is_quiet;
        let spares = if is_quiet { std::mem::take(&mut state.spares) } else { Vec::new() };
        drop(state);
        spares.iter().for_each(|spare| self.remove(&spare.path, spare.size));
    }

    /// Removes the empty files, which still have their old bytes, and recycles no file up to this number.
    pub(crate) fn retire_through(&self, number: u32) {
        let mut state = self.state();
        state.retired_through = number;
        let spares = std::mem::take(&mut state.spares);
        drop(state);
        spares.iter().for_each(|spare| self.remove(&spare.path, spare.size));
    }

    pub(crate) fn is_retired(&self, number: u32) -> bool {
        number <= self.state().retired_through
    }

    /// Recycles a file without live entries. Removes it instead if there are enough empty files, if the reserve is
    /// missing, or if a [`crate::EntryHandle`] still reads it.
    pub(crate) fn recycle_or_remove(&self, segment: Arc<JournalFile>) {
        match Arc::try_unwrap(segment) {
            Ok(segment) if self.is_reusable(&segment) => self.recycle(segment),
            Ok(segment) => self.remove(&segment.path, segment.capacity),
            Err(held) => self.remove(&held.path, held.capacity),
        }
        let mut state = self.state();
        if !state.reserved && self.restore(&mut state) {
            tracing::info!(bytes = self.reserve, "restored the disk space reserve of the journal");
        }
    }

    fn is_reusable(&self, segment: &JournalFile) -> bool {
        let state = self.state();
        let spares = state.spares.len() as u64;
        let room = self.live.load(Relaxed) + (spares + 1) * self.segment <= self.max;
        let is_wanted = state.wants_file(segment.number());
        segment.capacity == self.segment && state.reserved && is_wanted && spares < self.keep && room
    }

    /// The new name must be durable before the file is written. Otherwise a crash could restore the old name with the
    /// new content.
    fn recycle(&self, segment: JournalFile) {
        let path = self.next_path(&mut self.state());
        if let Err(error) = self.disk.rename(&segment.path, &path) {
            return tracing::warn!(%error, path = %segment.path.display(), "cannot recycle a journal file");
        }
        let mut state = self.state();
        // That may have changed during the rename.
        if !state.wants_file(segment.number()) {
            drop(state);
            return self.remove(&path, segment.capacity);
        }
        state.spares.push(SpareFile { file: segment.file, path, size: segment.capacity });
    }

    fn remove(&self, path: &Path, size: u64) {
        if let Err(error) = self.disk.remove(path, size) {
            tracing::warn!(%error, path = %path.display(), "cannot remove a journal file");
        }
    }

    fn allocate(&self, state: &mut FilePoolState, size: u64) -> io::Result<SpareFile> {
        let path = self.next_path(state);
        let file = self.disk.allocate(&path, size)?;
        Ok(SpareFile { file, path, size })
    }

    fn next_path(&self, state: &mut FilePoolState) -> PathBuf {
        loop {
            state.serial += 1;
            let path = self.disk.dir.join(format!("spare-{}", state.serial));
            if !path.exists() {
                return path;
            }
        }
    }

    fn need_reserve(&self, state: &mut FilePoolState) -> io::Result<()> {
        match self.restore(state) {
            true => Ok(()),
            false => Err(io::ErrorKind::StorageFull.into()),
        }
    }

    fn restore(&self, state: &mut FilePoolState) -> bool {
        if !state.reserved {
            state.reserved = self.reserve == 0 || self.disk.allocate(&self.reserve_path(), self.reserve).is_ok();
        }
        state.reserved
    }

    fn release(&self, state: &mut FilePoolState) {
        if state.reserved && self.reserve > 0 {
            tracing::warn!(bytes = self.reserve, "the disk is full: released the disk space reserve of the journal");
            self.remove(&self.reserve_path(), self.reserve);
            state.reserved = false;
        }
    }

    fn reserve_path(&self) -> PathBuf {
        self.disk.dir.join("reserve")
    }

    fn state(&self) -> MutexGuard<'_, FilePoolState> {
        model::lock(&self.state)
    }
}

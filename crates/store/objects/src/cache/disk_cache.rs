//! The cache: an index in memory of ranges in files, and their eviction.

use crate::cache::cache_files;
use crate::cache::record::{self, HEADER_BYTES, RecordHeader};
use bytes::Bytes;
use hashbrown::{HashMap, HashSet};
use model::lock;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// The number of files into which the limit is divided.
const FILE_COUNT: u64 = 32;
/// The bounds of a file's size in bytes.
const FILE_BYTES: Range<u64> = 1 << 20..512 << 20;

/// Reads and writes block. Safe to use from several threads.
pub struct DiskCache {
    folder: PathBuf,
    /// The size limit of all files in bytes.
    limit: u64,
    max_file_bytes: u64,
    /// Keeps the lock on the folder.
    _lock: File,
    /// Held while writing. `state` is locked only briefly, so that slow writes do not block readers.
    write_lock: Mutex<()>,
    state: Mutex<CacheState>,
}

#[derive(Default)]
struct CacheState {
    locations: HashMap<u128, CachedRecord>,
    /// Oldest first. Only the last file is written to, and only if this process created it.
    files: VecDeque<CacheFile>,
    bytes: u64,
    next: u64,
    /// Why the cache is disabled.
    disabled_reason: Option<String>,
}

#[derive(Clone, Copy)]
struct CachedRecord {
    file: u64,
    offset: u64,
}

struct CacheFile {
    number: u64,
    file: Arc<File>,
    len: u64,
    is_open: bool,
    /// The names in its records, also in those that `locations` no longer has.
    objects: HashSet<Box<str>>,
}

fn range_key(name: &str, range: &Range<u64>) -> u128 {
    xxh3_128_with_seed(name.as_bytes(), range.start ^ range.end.rotate_left(32))
}

impl DiskCache {
    /// Opens or creates a folder and builds the index from its files. Deletes the oldest files above the limit.
    ///
    /// # Errors
    /// The folder cannot be used, or another process uses it.
    pub fn open(folder: &Path, limit: u64) -> io::Result<DiskCache> {
        fs::create_dir_all(folder)?;
        let lock = File::create(folder.join("lock"))?;
        lock.try_lock().map_err(|error| io::Error::other(format!("another process has it: {error}")))?;
        let mut state = CacheState::default();
        for number in cache_files::list_file_numbers(folder)? {
            let file = cache_files::open_file(folder, number)?;
            let mut objects = HashSet::new();
            let len = cache_files::scan_records(&file, |name, range, offset| {
                state.locations.insert(range_key(name, &range), CachedRecord { file: number, offset });
                objects.insert(Box::from(name));
            })?;
            // Bytes behind a damaged record belong to no known object, so nothing would erase them.
            file.set_len(len)?;
            state.files.push_back(CacheFile { number, file: Arc::new(file), len, is_open: false, objects });
            (state.bytes, state.next) = (state.bytes + len, number + 1);
        }
        let max_file_bytes = (limit / FILE_COUNT).clamp(FILE_BYTES.start, FILE_BYTES.end).min(limit);
        let folder = folder.to_owned();
        let write_lock = Mutex::default();
        let state = Mutex::new(state);
        let cache = DiskCache { folder, limit, max_file_bytes, _lock: lock, write_lock, state };
        cache.evict_until_fits(0)?;
        Ok(cache)
    }

    /// Returns a cached range.
    pub fn get(&self, name: &str, range: Range<u64>) -> Option<Bytes> {
        let (place, file) = {
            let state = lock(&self.state);
            let place = *state.locations.get(&range_key(name, &range))?;
            let at = state.files.binary_search_by_key(&place.file, |file| file.number).ok()?;
            (place, state.files[at].file.clone())
        };
        let skip = HEADER_BYTES + name.len();
        let mut bytes = vec![0; skip + range.end.checked_sub(range.start)? as usize];
        let read = file.read_exact_at(&mut bytes, place.offset);
        let is_whole = read.is_ok()
            && RecordHeader::decode(&bytes).is_some_and(|head| {
                head.range() == range
                    && head.matches_name(&bytes, &bytes[HEADER_BYTES..skip])
                    && head.matches_data(&bytes[skip..])
            });
        if is_whole && bytes[HEADER_BYTES..skip] == *name.as_bytes() {
            return Some(Bytes::from(bytes).slice(skip..));
        }
        // The record is damaged, or another range has the same key.
        lock(&self.state).locations.remove(&range_key(name, &range));
        None
    }

    /// Whether the index has a range. Does not read the disk.
    pub fn contains(&self, name: &str, range: &Range<u64>) -> bool {
        lock(&self.state).locations.contains_key(&range_key(name, range))
    }

    /// Whether a cached range will be evicted soon: its file is in the oldest quarter. Write it again to keep it.
    pub fn is_evicted_soon(&self, name: &str, range: &Range<u64>) -> bool {
        let state = lock(&self.state);
        let oldest = state.files.get(state.files.len() / 4).map_or(0, |file| file.number);
        let is_full = state.bytes + 2 * self.max_file_bytes > self.limit;
        is_full && state.locations.get(&range_key(name, range)).is_some_and(|place| place.file < oldest)
    }

    /// Writes a range. Ranges that do not fit in a file are skipped.
    ///
    /// # Errors
    /// The disk failed. The cache drops everything and stays disabled. Only the first failure is returned.
    pub fn put(&self, name: &str, start: u64, data: &[u8]) -> io::Result<()> {
        let Some(record) =
            record::encode_record(name, start, data).filter(|record| record.len() as u64 <= self.max_file_bytes)
        else {
            return Ok(());
        };
        let _turn = lock(&self.write_lock);
        if self.disabled_reason().is_some() {
            return Ok(());
        }
        let place = self.append(name, &record).map_err(|error| io::Error::new(error.kind(), self.disable(&error)))?;
        lock(&self.state).locations.insert(range_key(name, &(start..start + data.len() as u64)), place);
        Ok(())
    }

    /// Removes from the disk all bytes of the objects for which `keeps` is false. Without such objects, it does no I/O.
    ///
    /// # Errors
    /// As for [`Self::put`].
    pub fn retain_objects(&self, keeps: &dyn Fn(&str) -> bool) -> io::Result<()> {
        let numbers: Vec<u64> = lock(&self.state).files.iter().map(|file| file.number).collect();
        for number in numbers {
            let _turn = lock(&self.write_lock);
            self.retain_in_file(number, keeps).map_err(|error| io::Error::new(error.kind(), self.disable(&error)))?;
        }
        Ok(())
    }

    /// The size of all files in bytes.
    pub fn bytes(&self) -> u64 {
        lock(&self.state).bytes
    }

    /// Why the cache is disabled. None if it works.
    pub fn disabled_reason(&self) -> Option<String> {
        lock(&self.state).disabled_reason.clone()
    }

    fn append(&self, name: &str, record: &[u8]) -> io::Result<CachedRecord> {
        let len = record.len() as u64;
        let has_room = |file: &CacheFile| file.is_open && file.len + len <= self.max_file_bytes;
        if !lock(&self.state).files.back().is_some_and(has_room) {
            self.evict_until_fits(self.max_file_bytes)?;
            let number = lock(&self.state).next;
            let file = Arc::new(cache_files::create_file(&self.folder, number)?);
            let mut state = lock(&self.state);
            state.next += 1;
            state.files.push_back(CacheFile { number, file, len: 0, is_open: true, objects: HashSet::new() });
        }
        let last = lock(&self.state).files.back().map(|last| (last.file.clone(), last.number, last.len));
        let Some((file, number, offset)) = last else { return Err(io::Error::other("there is no file")) };
        file.write_all_at(record, offset)?;
        let mut state = lock(&self.state);
        state.bytes += len;
        if let Some(last) = state.files.back_mut() {
            last.len += len;
            last.objects.insert(Box::from(name));
        }
        Ok(CachedRecord { file: number, offset })
    }

    /// Erases the records of unwanted objects in one file. Deletes the file if it has no others.
    fn retain_in_file(&self, number: u64, keeps: &dyn Fn(&str) -> bool) -> io::Result<()> {
        let mut state = lock(&self.state);
        let Some(cached) = state.files.iter_mut().find(|file| file.number == number) else { return Ok(()) };
        let count = cached.objects.len();
        cached.objects.retain(|name| keeps(name));
        if cached.objects.len() == count && count > 0 {
            return Ok(());
        }
        let file = cached.file.clone();
        let len = cached.len;
        let is_needed = !cached.objects.is_empty();
        drop(state);
        if !is_needed {
            return self.remove_file(number, len);
        }

        let mut unwanted = Vec::new();
        let scanned = cache_files::scan_records(&file, |name, range, offset| {
            if !keeps(name) {
                unwanted.push((name.to_owned(), range, offset));
            }
        })?;
        if scanned < len {
            // A damaged record hides those after it.
            return self.remove_file(number, len);
        }

        let mut state = lock(&self.state);
        for (name, range, _) in &unwanted {
            state.locations.remove(&range_key(name, range));
        }
        drop(state);
        cache_files::erase_records(&file, &unwanted)
    }

    fn remove_file(&self, number: u64, len: u64) -> io::Result<()> {
        let mut state = lock(&self.state);
        state.files.retain(|file| file.number != number);
        state.locations.retain(|_, place| place.file != number);
        state.bytes -= len;
        drop(state);
        fs::remove_file(cache_files::file_path(&self.folder, number))
    }

    /// Deletes the oldest files until `bytes` fit below the limit.
    fn evict_until_fits(&self, bytes: u64) -> io::Result<()> {
        let mut dropped = Vec::new();
        {
            let mut state = lock(&self.state);
            while state.bytes + bytes > self.limit
                && let Some(oldest) = state.files.pop_front()
            {
                state.bytes -= oldest.len;
                dropped.push(oldest.number);
            }
            if let Some(last) = dropped.last() {
                state.locations.retain(|_, place| place.file > *last);
            }
        }
        dropped.into_iter().try_for_each(|number| fs::remove_file(cache_files::file_path(&self.folder, number)))
    }

    /// Disables the cache and deletes its files. Returns the reason.
    fn disable(&self, error: &io::Error) -> String {
        let why = format!("{}: {error}", self.folder.display());
        let given_up = std::mem::replace(
            &mut *lock(&self.state),
            CacheState { disabled_reason: Some(why.clone()), ..CacheState::default() },
        );
        // Frees the disk for others. Files that cannot be deleted now are handled at the next start.
        for file in given_up.files {
            let _ = fs::remove_file(cache_files::file_path(&self.folder, file.number));
        }
        why
    }
}

//! The snapshot files: one small file for each group.
//!
//! ```text
//!  0 magic [8], 8 crc32c u32 of all that follows
//! 12 group u64, index u64, term u64, members (as in `state`), then the state machine's bytes
//! ```
//! A file gets its final name once it is complete and synced, so a malformed one is damaged and not left by a crash.

use crate::error::ConsensusError;
use crate::replica_state::{LogBase, get_base, put_base};
use crate::shared::lock;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::GroupId;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

const MAGIC: &[u8; 8] = b"OUROSNP1";
const HEADER_BYTES: usize = 12;
/// Snapshots up to this size stay in memory. A larger damaged one is replaced by the group's next truncation.
const MAX_REMEMBERED_BYTES: usize = 256 << 10;

/// A snapshot on disk.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct StoredSnapshot {
    pub base: LogBase,
    pub data: Bytes,
}

pub(crate) struct SnapshotDirectory {
    dir: PathBuf,
    serial: AtomicU64,
    /// Bytes of a reserve file, which is deleted when the disk is full, so that a log can still be truncated.
    reserve: u64,
    has_reserve: AtomicBool,
    /// The newest snapshot of each group, to repair its file.
    remembered: Mutex<BTreeMap<GroupId, StoredSnapshot>>,
    repairs: AtomicU64,
}

impl SnapshotDirectory {
    /// Opens or creates the directory, and deletes incomplete files that a crash left.
    pub(crate) fn open(dir: &Path, reserve: u64) -> Result<SnapshotDirectory, ConsensusError> {
        fs::create_dir_all(dir).map_err(|e| ConsensusError::io("make", dir, &e))?;
        for entry in fs::read_dir(dir).map_err(|e| ConsensusError::io("list", dir, &e))? {
            let path = entry.map_err(|e| ConsensusError::io("list", dir, &e))?.path();
            if path.extension().is_some_and(|extension| extension == "tmp") {
                fs::remove_file(&path).map_err(|e| ConsensusError::io("remove", &path, &e))?;
            }
        }
        let directory = SnapshotDirectory {
            dir: dir.to_owned(),
            serial: AtomicU64::new(0),
            reserve,
            has_reserve: AtomicBool::new(false),
            remembered: Mutex::default(),
            repairs: AtomicU64::new(0),
        };
        directory.allocate_reserve();
        Ok(directory)
    }

    /// Writes a snapshot durably. Keeps the group's older ones.
    pub(crate) fn write(&self, group: GroupId, base: &LogBase, data: &[u8]) -> Result<(), ConsensusError> {
        let path = self.path(group, base.index);
        let bytes = encode(group, base, data);
        let done = match self.write_file(&path, &bytes) {
            Err(error) if is_disk_full(&error) && self.has_reserve.swap(false, Relaxed) => {
                // The truncation that follows frees far more.
                tracing::warn!("disk full; snapshot reserve released");
                let _ = fs::remove_file(self.reserve_path());
                self.write_file(&path, &bytes)
            }
            done => done.inspect(|()| self.allocate_reserve()),
        };
        done.map_err(|error| ConsensusError::io("write", &path, &error))?;
        self.remember(group, base, data);
        Ok(())
    }

    fn write_file(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let temporary = self.dir.join(format!("{}.tmp", self.serial.fetch_add(1, Relaxed)));
        journal::replace_file(path, &temporary, bytes)
    }

    /// The newest snapshot of a group.
    pub(crate) fn newest(&self, group: GroupId) -> Result<Option<StoredSnapshot>, ConsensusError> {
        match self.indexes(group)?.pop() {
            None => Ok(None),
            Some(index) => self.read(group, index).map(Some),
        }
    }

    /// Reads a snapshot. Repairs its file if memory has a copy, or if only one bit has flipped.
    pub(crate) fn read(&self, group: GroupId, index: u64) -> Result<StoredSnapshot, ConsensusError> {
        let path = self.path(group, index);
        let stored = fs::read(&path).map(Bytes::from);
        let decode = |bytes: Bytes| decode(group, bytes).filter(|snapshot| snapshot.base.index == index);
        if let Some(snapshot) = stored.as_ref().ok().cloned().and_then(decode) {
            self.remember(group, &snapshot.base, &snapshot.data);
            return Ok(snapshot);
        }

        // Locked until the file is written, so that a removal cannot come in between.
        let remembered = lock(&self.remembered);
        let snapshot = match remembered.get(&group).filter(|copy| copy.base.index == index) {
            Some(copy) => copy.clone(),
            None => {
                let stored = stored.map_err(|error| ConsensusError::io("read", &path, &error))?;
                let why = format!("its snapshot {} is damaged", path.display());
                correct_file(&stored).and_then(decode).ok_or(ConsensusError::Corrupt { group, why })?
            }
        };
        match self.write_file(&path, &encode(group, &snapshot.base, &snapshot.data)) {
            Ok(()) => {
                tracing::warn!(%group, index, "repaired a damaged snapshot");
                self.repairs.fetch_add(1, Relaxed);
            }
            Err(error) => tracing::warn!(%group, index, %error, "cannot repair a damaged snapshot"),
        }
        Ok(snapshot)
    }

    fn remember(&self, group: GroupId, base: &LogBase, data: &[u8]) {
        let mut remembered = lock(&self.remembered);
        if data.len() <= MAX_REMEMBERED_BYTES && remembered.get(&group).is_none_or(|old| old.base.index < base.index) {
            remembered.insert(group, StoredSnapshot { base: base.clone(), data: Bytes::copy_from_slice(data) });
        }
    }

    /// Verifies and repairs the file of the group's snapshot in memory. Returns the bytes read.
    pub(crate) fn verify_remembered(&self, group: GroupId) -> usize {
        let index = lock(&self.remembered).get(&group).map(|snapshot| snapshot.base.index);
        index.and_then(|index| self.read(group, index).ok()).map_or(0, |snapshot| snapshot.data.len())
    }

    /// The number of files that were repaired.
    pub(crate) fn repairs(&self) -> u64 {
        self.repairs.load(Relaxed)
    }

    /// Deletes a group's snapshots before `index`. Files that cannot be deleted are tried again after the next
    /// snapshot.
    pub(crate) fn remove_before(&self, group: GroupId, index: u64) {
        let older = self.indexes(group).unwrap_or_default();
        for older in older.into_iter().filter(|older| *older < index) {
            if let Err(error) = self.remove(group, older) {
                tracing::warn!(%error, "cannot delete an old snapshot; will retry");
            }
        }
    }

    /// Deletes all snapshots of a group.
    pub(crate) fn remove_all(&self, group: GroupId) -> Result<(), ConsensusError> {
        for index in self.indexes(group)? {
            self.remove(group, index)?;
        }
        Ok(())
    }

    pub(crate) fn remove(&self, group: GroupId, index: u64) -> Result<(), ConsensusError> {
        let path = self.path(group, index);
        lock(&self.remembered).retain(|owner, snapshot| (*owner, snapshot.base.index) != (group, index));
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(ConsensusError::io("remove", &path, &error)),
            _ => Ok(()),
        }
    }

    /// The indexes of a group's snapshots, ascending.
    pub(crate) fn indexes(&self, group: GroupId) -> Result<Vec<u64>, ConsensusError> {
        Ok(self.list()?.into_iter().filter(|(owner, _)| *owner == group).map(|(_, index)| index).collect())
    }

    /// The group and index of all snapshots, ascending.
    pub(crate) fn list(&self) -> Result<Vec<(GroupId, u64)>, ConsensusError> {
        let parse = |name: &str| {
            let (group, index) = name.split_once('-')?;
            Some((GroupId(u64::from_str_radix(group, 16).ok()?), u64::from_str_radix(index, 16).ok()?))
        };
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.dir).map_err(|e| ConsensusError::io("list", &self.dir, &e))? {
            let name = entry.map_err(|e| ConsensusError::io("list", &self.dir, &e))?.file_name();
            found.extend(name.to_str().and_then(parse));
        }
        found.sort_unstable();
        Ok(found)
    }

    pub(crate) fn path(&self, group: GroupId, index: u64) -> PathBuf {
        self.dir.join(format!("{:016x}-{index:016x}", group.0))
    }

    pub(crate) fn path_on_disk(&self) -> &Path {
        &self.dir
    }

    fn reserve_path(&self) -> PathBuf {
        self.dir.join("reserve")
    }

    /// Writes the reserve file in full, so that its disk blocks are allocated.
    fn allocate_reserve(&self) {
        if self.reserve == 0 || self.has_reserve.load(Relaxed) {
            return;
        }
        let path = self.reserve_path();
        let held = fs::metadata(&path).is_ok_and(|meta| meta.len() == self.reserve);
        let made = held || fs::write(&path, vec![0xa5; self.reserve as usize]).is_ok();
        if !made {
            let _ = fs::remove_file(&path);
        }
        self.has_reserve.store(made, Relaxed);
    }
}

fn is_disk_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

fn encode(group: GroupId, base: &LogBase, data: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(HEADER_BYTES + 128 + data.len());
    out.put_slice(MAGIC);
    out.put_u32_le(0);
    out.put_u64_le(group.0);
    put_base(&mut out, base);
    out.put_slice(data);
    let sum = crc32c::crc32c(&out[HEADER_BYTES..]);
    out[8..HEADER_BYTES].copy_from_slice(&sum.to_le_bytes());
    out.freeze()
}

/// Returns the original of a file in which one bit has flipped.
fn correct_file(bytes: &[u8]) -> Option<Bytes> {
    let mut rest = bytes;
    let magic_difference = rest.try_get_u64_le().ok()? ^ u64::from_le_bytes(*MAGIC);
    let difference = rest.try_get_u32_le().ok()? ^ crc32c::crc32c(rest);
    let content = match magic_difference.count_ones() + difference.count_ones() {
        1 => rest.to_vec(),
        _ => journal::correct_flipped_bit(rest, difference)?,
    };
    Some([&MAGIC[..], &crc32c::crc32c(&content).to_le_bytes(), &content].concat().into())
}

fn decode(group: GroupId, bytes: Bytes) -> Option<StoredSnapshot> {
    let mut rest = bytes.strip_prefix(MAGIC)?;
    let sum = rest.try_get_u32_le().ok()?;
    if crc32c::crc32c(rest) != sum || rest.try_get_u64_le().ok()? != group.0 {
        return None;
    }
    let base = get_base(&mut rest)?;
    let data = bytes.slice(bytes.len() - rest.len()..);
    Some(StoredSnapshot { base, data })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base_at(index: u64) -> LogBase {
        LogBase { index, term: 3, ..LogBase::initial(vec![1, 2], 0) }
    }

    #[test]
    fn the_newest_one_is_read_and_older_ones_go() {
        let dir = tempfile::tempdir().expect("a directory");
        let files = SnapshotDirectory::open(dir.path(), 1000).expect("opens");
        let group = GroupId(5);
        let other = GroupId(55);
        assert_eq!(files.newest(group).expect("lists"), None);
        for index in [9, 300, 20] {
            files.write(group, &base_at(index), format!("state {index}").as_bytes()).expect("writes");
        }
        files.write(other, &base_at(7), b"").expect("writes");
        fs::write(dir.path().join("3.tmp"), "half").expect("writes");

        let files = SnapshotDirectory::open(dir.path(), 1000).expect("opens");
        let newest = files.newest(group).expect("reads").expect("is there");
        assert_eq!((newest.base, &newest.data[..]), (base_at(300), &b"state 300"[..]));
        files.remove_before(group, 300);
        assert_eq!(files.indexes(group).expect("lists"), [300]);
        assert_eq!(files.indexes(other).expect("lists"), [7]);
        files.remove_all(group).expect("removes");
        assert_eq!(files.newest(group).expect("lists"), None);
        assert_eq!(files.indexes(other).expect("lists"), [7]);
        assert!(!dir.path().join("3.tmp").exists());
    }

    #[test]
    fn any_damage_is_seen() {
        let group = GroupId(1);
        let good = encode(group, &base_at(4), b"data");
        assert!(decode(group, good.clone()).is_some() && decode(GroupId(2), good.clone()).is_none());
        for at in 0..good.len() {
            let mut bad = good.to_vec();
            bad[at] ^= 0x10;
            assert_eq!(decode(group, bad.into()), None, "byte {at}");
            assert_eq!(decode(group, good.slice(..at)), None, "cut at {at}");
        }
    }
}

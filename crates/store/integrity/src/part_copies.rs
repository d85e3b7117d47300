//! Copies of the parts of the control group in the bucket, such as tokens and saved rules. The catalog has its own.
//!
//! A copy is a base, and for a large part one increment with all changes since. Both are objects
//! `control/state/PART/SERIES-TERM-BASE-INCREMENT` with two lines: the XXH3 of the second, and a page of changes as
//! JSON. The base has the increment 0, and starts from the empty part.
//!
//! No name is written twice, and the highest one is the newest. A write of a former leader that arrives late has a lower
//! term, so it never hides a later state. The term includes the id of the history. A leader whose term is lower all the
//! same, as in a group that older releases have rebuilt, begins a new series.
//!
//! Older copies are deleted, and never stand in for a damaged one: they may have tokens that were revoked since.

use crate::catalog_copies::run_blocking;
use crate::error::IntegrityError;
use crate::foreign_copies::set_aside;
use crate::stored_directory::READS_OF_DAMAGE;
use control::catalog::HistoryId;
use control::state::{AnyPart, PartInfo};
use futures::TryStreamExt;
use objects::ObjectStorage;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

const COPIES_FOLDER: &str = "control/state";
/// A smaller part is always written whole.
const MIN_BASE_BYTES: u64 = 256 << 10;
/// A new base is written when the increment exceeds this fraction of it.
const INCREMENT_DIVISOR: u64 = 16;
/// A base that differs from the part is replaced after this time, because it may have the secrets of a deleted tenant.
const MAX_BASE_AGE: Duration = Duration::from_mins(10);

/// Ordered from oldest to newest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct CopyId {
    series: u64,
    term: u64,
    base: u64,
    increment: u64,
}

impl CopyId {
    fn name(self, part: PartInfo) -> String {
        let CopyId { series, term, base, increment } = self;
        format!("{}/{series:04x}-{term:08x}-{base:08x}-{increment:04x}", part_folder(part))
    }

    fn parse(file: &str) -> Option<CopyId> {
        let numbers: Option<Vec<u64>> = file.split('-').map(|hex| u64::from_str_radix(hex, 16).ok()).collect();
        let [series, term, base, increment] = numbers?[..] else { return None };
        Some(CopyId { series, term, base, increment })
    }

    fn base_id(self) -> CopyId {
        CopyId { increment: 0, ..self }
    }

    /// Returns the id of a later base, which the leader of `term` writes.
    fn next_base(self, term: u64) -> CopyId {
        CopyId { series: self.series + u64::from(term < self.term), term, base: self.base + 1, increment: 0 }
    }
}

/// Writes the copies of one part during one term.
pub struct PartCopyWriter {
    part: PartInfo,
    term: u64,
    /// The objects that the bucket has, and those that it may have because their write has failed.
    stored: BTreeSet<CopyId>,
    written: Option<WrittenCopy>,
}

struct WrittenCopy {
    base: AnyPart,
    base_written_at: Instant,
    /// The base with its increment.
    latest: AnyPart,
}

impl PartCopyWriter {
    /// Lists the copies of a part. The caller must confirm afterwards that it still leads in `term`.
    pub async fn open(store: &ObjectStorage, part: PartInfo, term: u64) -> Result<PartCopyWriter, IntegrityError> {
        Ok(PartCopyWriter { part, term, stored: list_copies(store, part).await?, written: None })
    }

    /// The history that has written the newest copy.
    pub fn newest_history(&self) -> Option<HistoryId> {
        self.stored.last().map(|id| HistoryId::of_number(id.term))
    }

    /// Sets the copies aside that it was opened with, unless `is_own` holds for their history. A write would delete them.
    pub async fn set_foreign_aside(
        &mut self,
        store: &ObjectStorage,
        is_own: impl Fn(HistoryId) -> bool,
    ) -> Result<(), IntegrityError> {
        let listed = std::mem::take(&mut self.stored);
        self.follow_listing(store, listed, is_own).await
    }

    /// Reads the last copy back. Returns false, and makes a write due, if it is lost, damaged or hidden by another one.
    /// Copies that have appeared are set aside unless `is_own` holds for their history.
    pub async fn verify(
        &mut self,
        store: &ObjectStorage,
        is_own: impl Fn(HistoryId) -> bool,
    ) -> Result<bool, IntegrityError> {
        let listed = list_copies(store, self.part).await?;
        let mut is_intact = true;
        if let (Some(_), Some(&newest)) = (&self.written, self.stored.last()) {
            is_intact = listed.last() == Some(&newest);
            for id in BTreeSet::from([newest.base_id(), newest]) {
                is_intact =
                    is_intact && listed.contains(&id) && read_checked(store, &id.name(self.part)).await?.is_some();
            }
        }
        if !is_intact {
            self.written = None;
        }

        self.follow_listing(store, listed, is_own).await?;
        Ok(is_intact)
    }

    async fn follow_listing(
        &mut self,
        store: &ObjectStorage,
        listed: BTreeSet<CopyId>,
        is_own: impl Fn(HistoryId) -> bool,
    ) -> Result<(), IntegrityError> {
        for id in listed {
            if self.stored.contains(&id) || is_own(HistoryId::of_number(id.term)) {
                self.stored.insert(id);
            } else {
                set_aside(store, &id.name(self.part)).await?;
            }
        }
        Ok(())
    }

    pub fn is_write_due(&self, part: &AnyPart) -> bool {
        let Some(written) = &self.written else { return true };
        let is_only_copy = self.stored.len() == 1 && written.base.version() == part.version();
        part.has_saved_changes(&written.latest) || (!is_only_copy && written.base_written_at.elapsed() > MAX_BASE_AGE)
    }

    /// Can be cancelled at any point. After that, or after an error, the next write is a base.
    pub async fn write(&mut self, store: &ObjectStorage, part: AnyPart) -> Result<(), IntegrityError> {
        let newest = self.stored.last().copied().unwrap_or_default();
        let (id, json, written) = match self.encode_increment(&part).await? {
            Some((json, written)) => (CopyId { increment: newest.increment + 1, ..newest }, json, written),
            None => {
                let json = encode_changes(&part, part.empty()).await?;
                let written = WrittenCopy { base: part.clone(), base_written_at: Instant::now(), latest: part.clone() };
                (newest.next_base(self.term), json, written)
            }
        };

        self.stored.insert(id);
        let checksum = checksum_line(&json);
        store.put(&id.name(part.info), [checksum.as_bytes(), &json].concat().into()).await?;
        self.written = Some(written);

        for old in self.stored.clone().into_iter().filter(|old| *old != id && *old != id.base_id()) {
            // The change is safe. The next write tries again.
            if store.delete(&old.name(part.info)).await.is_err() {
                break;
            }
            self.stored.remove(&old);
        }
        Ok(())
    }

    /// Returns `None` if a new base is due.
    async fn encode_increment(&mut self, part: &AnyPart) -> Result<Option<(Vec<u8>, WrittenCopy)>, IntegrityError> {
        let Some(written) = self.written.take() else { return Ok(None) };
        let base_bytes = written.base.size_bytes();
        let is_old = written.base_written_at.elapsed() > MAX_BASE_AGE;
        if base_bytes < MIN_BASE_BYTES || is_old || part.replaces_secrets(&written.base) {
            return Ok(None);
        }

        let json = encode_changes(part, written.base.clone()).await?;
        let is_small = json.len() as u64 <= base_bytes / INCREMENT_DIVISOR;
        if !is_small {
            return Ok(None);
        }
        Ok(Some((json, WrittenCopy { latest: part.clone(), ..written })))
    }
}

/// Returns the newest copy of the part with the type of `kind`, or `None` if the bucket has none.
///
/// # Errors
/// A request has failed, or the copy is damaged.
pub async fn read_part_copy(store: &ObjectStorage, kind: &AnyPart) -> Result<Option<AnyPart>, IntegrityError> {
    let stored = list_copies(store, kind.info).await?;
    let Some(&newest) = stored.last() else { return Ok(None) };

    let mut part = kind.empty();
    for id in BTreeSet::from([newest.base_id(), newest]) {
        let name = id.name(kind.info);
        let json = if stored.contains(&id) { read_checked(store, &name).await? } else { None };
        let Some(json) = json else {
            return Err(IntegrityError::DamagedPartCopy { name, folder: part_folder(kind.info) });
        };
        let applied = run_blocking(move || part.apply_page(&json).map(|()| part)).await?;
        part = applied.map_err(|error| IntegrityError::UnreadableCopy { name, why: error.to_string() })?;
    }
    Ok(Some(part))
}

/// Deletes the copies of all parts, which another installation has left.
pub async fn delete_part_copies(store: &ObjectStorage) -> Result<(), IntegrityError> {
    let mut deleted = store.delete_all(store.list(COPIES_FOLDER).await?);
    while deleted.try_next().await?.is_some() {}
    Ok(())
}

/// Returns the second line of an object, or `None` if it does not match the first.
async fn read_checked(store: &ObjectStorage, name: &str) -> Result<Option<bytes::Bytes>, IntegrityError> {
    for _ in 0..READS_OF_DAMAGE {
        let mut data = store.get(name).await?;
        let checksum = data.split_to(checksum_line(b"").len().min(data.len()));
        if checksum == checksum_line(&data) {
            return Ok(Some(data));
        }
    }
    Ok(None)
}

async fn encode_changes(part: &AnyPart, older: AnyPart) -> Result<Vec<u8>, IntegrityError> {
    let part = part.clone();
    Ok(run_blocking(move || part.encode_changes(&older)).await??)
}

fn checksum_line(json: &[u8]) -> String {
    format!("{:016x}\n", xxh3_64(json))
}

fn part_folder(part: PartInfo) -> String {
    format!("{COPIES_FOLDER}/{}", part.name)
}

async fn list_copies(store: &ObjectStorage, part: PartInfo) -> Result<BTreeSet<CopyId>, IntegrityError> {
    let folder = part_folder(part);
    let listed = store.list(&folder).await?;
    let files = listed.iter().filter_map(|object| object.name.strip_prefix(&folder)?.strip_prefix('/'));
    Ok(files.filter_map(CopyId::parse).collect())
}

#[cfg(test)]
mod tests;

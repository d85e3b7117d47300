//! The journal: appends rounds and releases files that no group needs.

mod append;
mod new_file;
mod reclaim;
mod repair;

use crate::error::JournalError;
use crate::file_index::{self, ENTRY_COST, GROUP_COST, TRAILER_BYTES};
use crate::file_pool::FilePool;
use crate::file_recycler::FileRecycler;
use crate::group_log::RecordLocation;
use crate::index::JournalIndex;
use crate::journal_dir::JournalDir;
use crate::journal_file::{FILE_HEADER_BYTES, JournalFile};
use crate::last_file::ReplayEnd;
use crate::reader::{JournalEntry, JournalReader};
use crate::record::{HEADER_BYTES, RecordOp, RecordTag};
use crate::round::JournalRound;
use crate::settings::JournalSettings;
use model::{ByteSize, GroupId};
use std::fmt;
use std::fs::File;
use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, RwLock, RwLockWriteGuard};

/// The end of each file is reserved for urgent rounds: at most this many bytes, and at most `1 / SLACK_PART` of the
/// file.
const MAX_SLACK: u64 = 64 << 10;
const SLACK_PART: u64 = 16;
/// Size of a file's header and of the header of its first record, rounded up.
const START_COST: u64 = FILE_HEADER_BYTES as u64 + HEADER_BYTES as u64 + 8;

/// Metrics of a journal. Counters start when it is opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JournalCounters {
    /// Files in use, and their bytes on disk.
    pub files: u64,
    pub bytes: u64,
    /// Empty files kept for reuse, and their bytes on disk.
    pub spares: u64,
    pub spare_bytes: u64,
    /// Syncs of files: one per round, and two more for each new file.
    pub syncs: u64,
    pub rounds: u64,
    pub records: u64,
    /// Bytes of records appended.
    pub written: u64,
    /// Files started.
    pub rolls: u64,
    pub groups: u64,
    /// Entries in all logs.
    pub entries: u64,
    /// Whether the disk space reserve exists.
    pub reserve: bool,
}

/// The owner's handle. Other threads read through a [`JournalReader`].
pub struct Journal {
    settings: JournalSettings,
    disk: Arc<JournalDir>,
    pool: Arc<FilePool>,
    sweeper: FileRecycler,
    index: Arc<RwLock<JournalIndex>>,
    reader: JournalReader,
    /// `None` before the first round, and if the last file was already sealed when the journal was opened.
    active: Option<ActiveFile>,
    newest: u32,
    /// Records that are applied in memory and will be written with the next round at the latest.
    pending: Vec<RecordOp>,
    /// The failure after which no more rounds are accepted.
    poison: Option<String>,
    scratch: Vec<u8>,
    counters: JournalCounters,
    /// `counters.written` after the last `reclaim_space`.
    written_at_reclaim: u64,
    /// The lock file, held until the journal is dropped.
    _lock: File,
}

/// The file to which rounds are appended.
pub(crate) struct ActiveFile {
    segment: Arc<JournalFile>,
    end: u32,
    attempt: u32,
    entries: u64,
}

impl ActiveFile {
    pub(crate) fn resume(segment: Arc<JournalFile>, end: ReplayEnd) -> ActiveFile {
        ActiveFile { segment, end: end.offset, attempt: end.attempt, entries: end.entries }
    }

    /// Bytes left for records and their index entries; `head` is the size of the index without entries.
    fn room(&self, head: u64, urgent: bool) -> u64 {
        let used = u64::from(self.end) + head + self.entries * ENTRY_COST;
        usable_bytes(self.segment.capacity, used, urgent)
    }
}

fn usable_bytes(capacity: u64, used: u64, urgent: bool) -> u64 {
    let slack = if urgent { 0 } else { MAX_SLACK.min(capacity / SLACK_PART) };
    capacity.saturating_sub(TRAILER_BYTES as u64 + slack + used)
}

impl Journal {
    pub(crate) fn new(
        settings: JournalSettings,
        disk: Arc<JournalDir>,
        pool: Arc<FilePool>,
        sweeper: FileRecycler,
        index: JournalIndex,
        active: Option<ActiveFile>,
        lock: File,
    ) -> Journal {
        let newest = index.segments.keys().next_back().copied().unwrap_or(0);
        let index = Arc::new(RwLock::new(index));
        let journal = Journal {
            settings,
            disk,
            pool,
            sweeper,
            reader: JournalReader::new(Arc::clone(&index)),
            index,
            active,
            newest,
            pending: Vec::new(),
            poison: None,
            scratch: Vec::new(),
            counters: JournalCounters::default(),
            written_at_reclaim: 0,
            _lock: lock,
        };
        journal.find_unused_files();
        journal.release_unused_files();
        journal
    }

    /// Writes all records of a round with one sync and returns when they are durable. An empty round does nothing.
    ///
    /// `Full`, `Index` and `TooLarge` leave the journal unchanged, and later rounds may succeed. After any other error
    /// the journal accepts no more rounds, and only opening it again shows whether this round was stored. After a
    /// crash, a round is present completely or not at all. A round larger than a file is an exception: its first
    /// records may be present.
    pub fn append(&mut self, round: JournalRound) -> Result<(), JournalError> {
        self.check_poison()?;
        if round.is_empty() {
            return Ok(());
        }
        self.reader.index().check(&round.ops)?;
        self.check_size_limit(round.urgent)?;
        self.commit(round.ops, round.urgent)
    }

    /// Checks whether a round with this many records and payload bytes would be accepted now, and allocates its space.
    /// After `Ok`, the next round of at most this size does not fail with `Full` on a file system with preallocation.
    pub fn reserve_room(&mut self, records: usize, bytes: u64) -> Result<(), JournalError> {
        self.prepare_room(records, bytes, false)
    }

    /// Like `reserve_room`, for an urgent round. May start a small file.
    pub fn reserve_urgent_room(&mut self, records: usize, bytes: u64) -> Result<(), JournalError> {
        self.prepare_room(records, bytes, true)
    }

    pub fn term(&self, group: GroupId, index: u64) -> Option<u64> {
        self.reader.term(group, index)
    }

    /// The first index of the group's log; 1 for an unknown group.
    pub fn first_index(&self, group: GroupId) -> u64 {
        self.reader.bounds(group).0
    }

    /// The last index of the group's log; less than the first one if the log is empty, 0 for an unknown group.
    pub fn last_index(&self, group: GroupId) -> u64 {
        self.reader.bounds(group).1
    }

    /// See [`JournalReader::read`].
    pub fn read(&self, group: GroupId, index: u64) -> Result<JournalEntry, JournalError> {
        self.reader.read(group, index)
    }

    pub fn reader(&self) -> JournalReader {
        self.reader.clone()
    }

    /// Releases entries up to `through`. If this leaves unneeded files, it is made durable immediately with one sync,
    /// and a thread recycles the files. Otherwise it is written with the next round.
    pub fn compact(&mut self, group: GroupId, through: u64) {
        let (first, last) = self.reader.bounds(group);
        let through = through.min(last);
        if through < first {
            return;
        }
        self.pending.retain(|op| op.group != group || op.tag != RecordTag::Compact);
        self.defer(RecordOp::without_payload(RecordTag::Compact, group, through));
    }

    /// Removes a group with its log and hard state.
    pub fn remove_group(&mut self, group: GroupId) {
        if self.reader.index().logs.contains_key(&group) {
            self.pending.retain(|op| op.group != group);
            self.defer(RecordOp::without_payload(RecordTag::Remove, group, 0));
            self.flush_pending();
        }
    }

    /// The groups that keep the oldest file with entries.
    pub fn oldest_groups(&self) -> Vec<GroupId> {
        self.reader.index().oldest_groups()
    }

    pub fn stats(&self) -> JournalCounters {
        let index = self.reader.index();
        let (spares, spare_bytes, reserve) = self.pool.held();
        JournalCounters {
            files: index.segments.len() as u64,
            bytes: self.pool.live.load(Relaxed),
            spares,
            spare_bytes,
            syncs: self.disk.syncs(),
            groups: index.logs.len() as u64,
            entries: index.entry_counts.total(),
            reserve,
            ..self.counters
        }
    }

    /// Waits until the released files are recycled or removed.
    #[doc(hidden)]
    pub fn wait_for_recycler(&self) {
        self.sweeper.wait_until_idle();
    }

    fn prepare_room(&mut self, records: usize, bytes: u64, urgent: bool) -> Result<(), JournalError> {
        self.check_poison()?;
        self.check_size_limit(urgent)?;

        let head = file_index::head_size(&self.reader.index());
        let records = (records + self.pending.len()) as u64;
        let needed = bytes + records * (HEADER_BYTES as u64 + 8 + ENTRY_COST + GROUP_COST);
        let fits = |active: &ActiveFile| (urgent || !active.segment.small) && active.room(head, urgent) >= needed;
        if self.active.as_ref().is_some_and(fits) {
            return Ok(());
        }
        match needed <= self.fresh_room(head, urgent) {
            true if urgent => self.start_new_file(needed + START_COST + 2 * head, true),
            true => self.prepare(needed, head),
            false => self.prepare(needed, head + records * GROUP_COST),
        }
    }

    /// Frees unused files, and then fails if the journal is too large for a round that is not urgent.
    fn check_size_limit(&mut self, urgent: bool) -> Result<(), JournalError> {
        if self.reader.index().has_unused(Some(self.newest)) {
            // An earlier attempt failed for lack of space.
            self.flush_pending();
        }
        if !urgent && self.pool.live.load(Relaxed) > self.settings.max_size.0 {
            return Err(self.full_error(false));
        }
        Ok(())
    }

    fn check_poison(&self) -> Result<(), JournalError> {
        match &self.poison {
            Some(text) => Err(JournalError::Poisoned { text: text.clone() }),
            None => Ok(()),
        }
    }

    fn poison(&mut self, action: &str, error: &io::Error) -> JournalError {
        let text = format!("cannot {action} in {}: {error}", self.disk.dir.display());
        tracing::error!("the journal stopped after a failure: {text}");
        self.poison = Some(text.clone());
        JournalError::Poisoned { text }
    }

    fn full_error(&self, disk: bool) -> JournalError {
        JournalError::Full { used: ByteSize(self.pool.live.load(Relaxed)), limit: self.settings.max_size, disk }
    }

    fn index(&self) -> RwLockWriteGuard<'_, JournalIndex> {
        self.index.write().expect("nothing panics while it holds the index")
    }

    /// Applies a record in memory now and writes it later.
    fn defer(&mut self, op: RecordOp) {
        self.index().apply(&op, RecordLocation { segment: 0, offset: 0, len: 0 });
        self.pending.push(op);
        if self.reader.index().has_unused(Some(self.newest)) {
            self.flush_pending();
        }
    }

    /// Writes pending compactions that free files. If this fails, the next round tries again.
    fn flush_pending(&mut self) {
        if self.poison.is_none()
            && let Err(error) = self.commit(Vec::new(), true)
        {
            tracing::warn!(%error, "cannot free journal files now");
        }
    }

    fn commit(&mut self, ops: Vec<RecordOp>, urgent: bool) -> Result<(), JournalError> {
        self.write_after_pending(ops, urgent)?;
        self.release_unused_files();
        Ok(())
    }

    /// Writes the pending records and `ops` as one round.
    fn write_after_pending(&mut self, ops: Vec<RecordOp>, urgent: bool) -> Result<(), JournalError> {
        let mut all = self.pending.clone();
        all.extend(ops);
        self.write(&all, urgent)?;
        self.pending.clear();
        Ok(())
    }

    /// Checks all files: some may have become unneeded without the removal of an entry.
    fn find_unused_files(&self) {
        let mut index = self.index();
        let JournalIndex { entry_counts, segments, .. } = &mut *index;
        entry_counts
            .unused
            .extend(segments.keys().filter(|segment| entry_counts.count(**segment) == 0).copied().collect::<Vec<_>>());
    }

    /// Hands unneeded files to the recycler. The records that make them unneeded are durable.
    fn release_unused_files(&self) {
        let idle = self.index().take_unused(Some(self.newest));
        for segment in idle {
            self.pool.live.fetch_sub(segment.capacity, Relaxed);
            self.sweeper.release_file(segment);
        }
    }
}

impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal").field("dir", &self.disk.dir).field("stats", &self.stats()).finish()
    }
}

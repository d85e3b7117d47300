//! Giving back space: short logs leave old files, and a quiet journal shrinks.

use crate::{A, B, fill, open, payload, small};
use model::{ByteSize, GroupId};
use ouro_journal::{Journal, JournalSettings, faults::DiskFaults};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const FILE_BYTES: u64 = 256 << 10;
const SHORT_FILE_BYTES: u64 = 16 << 10;
const IDLE_ENTRIES: u64 = 6;
const IDLE_ENTRY_BYTES: usize = 700;

fn settings() -> JournalSettings {
    JournalSettings { segment_size: ByteSize(FILE_BYTES), ..small() }
}

/// Writes four files, each with some of B's few entries, and compacts all but `kept` entries of A.
fn flush_beside_idle_group(dir: &Path, faults: Arc<DiskFaults>, kept: u64) -> Journal {
    let mut journal = Journal::open_with(dir, settings(), faults).unwrap().journal;
    for _ in 0..IDLE_ENTRIES {
        fill(&mut journal, A, 15, 10_000).unwrap();
        fill(&mut journal, B, 1, IDLE_ENTRY_BYTES).unwrap();
    }
    journal.compact(A, journal.last_index(A) - kept);
    assert_eq!(journal.stats().files, 4);
    journal
}

fn check_entries(journal: &Journal, group: GroupId, first: u64, last: u64, len: usize) {
    assert_eq!((journal.first_index(group), journal.last_index(group)), (first, last));
    for index in first..=last {
        assert_eq!(journal.read(group, index).unwrap().payload, payload(group, index, 1, len));
    }
}

fn folder_bytes(dir: &Path) -> u64 {
    let files = std::fs::read_dir(dir).unwrap().map(|file| file.unwrap());
    files.filter(|file| file.file_name() != "synced").map(|file| file.metadata().unwrap().len()).sum()
}

#[test]
fn files_are_freed_unless_a_long_log_needs_them() {
    // Entries of A that stay; the bytes in use while the journal is busy, and when it is quiet.
    for (kept, busy, quiet) in
        [(0, FILE_BYTES, SHORT_FILE_BYTES), (2, FILE_BYTES, FILE_BYTES), (30, 2 * FILE_BYTES, 2 * FILE_BYTES)]
    {
        let dir = tempfile::tempdir().unwrap();
        let mut journal = flush_beside_idle_group(dir.path(), Arc::default(), kept);
        journal.reclaim_space().unwrap();
        journal.wait_for_recycler();
        assert_eq!(journal.stats().bytes, busy, "{kept}");
        assert_eq!(folder_bytes(dir.path()), 4 * FILE_BYTES, "a busy journal recycles its files");

        journal.reclaim_space().unwrap();
        journal.wait_for_recycler();
        assert_eq!((journal.stats().bytes, folder_bytes(dir.path())), (quiet, quiet), "{kept}");

        let before = journal.stats();
        journal.reclaim_space().unwrap();
        assert_eq!(journal.stats(), before, "nothing is written unless it frees a file");
        drop(journal);
        let journal = open(dir.path(), settings());
        check_entries(&journal, A, 91 - kept, 90, 10_000);
        check_entries(&journal, B, 1, IDLE_ENTRIES, IDLE_ENTRY_BYTES);
    }
}

#[test]
fn a_short_file_takes_plain_rounds_and_is_followed_by_a_full_one() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = flush_beside_idle_group(dir.path(), Arc::default(), 0);
    journal.shrink().unwrap();
    journal.reserve_room(1, 100).unwrap();
    fill(&mut journal, A, 1, 100).unwrap();
    journal.wait_for_recycler();
    assert_eq!(folder_bytes(dir.path()), SHORT_FILE_BYTES);
    fill(&mut journal, A, 2, 10_000).unwrap();
    assert_eq!(journal.stats().bytes, SHORT_FILE_BYTES + FILE_BYTES);
}

#[test]
fn retired_files_leave_no_compacted_bytes() {
    // Entries of A before and after the secret, which is then in the active, a sealed or a recycled file.
    for (before, after, is_flushed) in [(0, 0, false), (20, 1, false), (20, 40, false), (20, 40, true), (49, 30, true)]
    {
        let dir = tempfile::tempdir().unwrap();
        let has_secret = |journal: &Journal| {
            journal.wait_for_recycler();
            let mut files = std::fs::read_dir(dir.path()).unwrap();
            files.any(|file| {
                String::from_utf8_lossy(&std::fs::read(file.unwrap().path()).unwrap()).contains("hush-hush")
            })
        };
        let mut journal = open(dir.path(), settings());
        fill(&mut journal, A, before, 10_000).unwrap();
        let mut round = ouro_journal::JournalRound::new();
        round.push_entry(B, 1, 1, 0, "hush-hush".into());
        journal.append(round).unwrap();
        fill(&mut journal, A, after, 10_000).unwrap();
        journal.compact(B, 1);
        journal.compact(A, if is_flushed { before + after } else { 0 });
        assert!(has_secret(&journal));

        journal.retire_files();
        fill(&mut journal, A, 1, 1000).unwrap();
        journal.reclaim_space().unwrap();
        fill(&mut journal, A, 1, 1000).unwrap();
        let last = before + after + 2;
        journal.compact(A, last - 1);
        assert!(!has_secret(&journal), "{before} {after}");
        drop(journal);
        assert_eq!(open(dir.path(), settings()).read(A, last).unwrap().payload, payload(A, last, 1, 1000));
    }
}

#[test]
fn handles_follow_copied_entries() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = flush_beside_idle_group(dir.path(), Arc::default(), 0);
    let reader = journal.reader();
    let handles: Vec<_> = (1..=IDLE_ENTRIES).map(|index| reader.locate(B, index).unwrap()).collect();
    // The first handle outlives its entry, which is not copied.
    journal.compact(B, 1);
    journal.reclaim_space().unwrap();
    journal.wait_for_recycler();
    assert_eq!(journal.stats().spares, 2, "only the first file is still open");
    fill(&mut journal, A, 70, 10_000).unwrap();
    journal.compact(A, journal.last_index(A));
    journal.reclaim_space().unwrap();
    journal.wait_for_recycler();
    assert_eq!(journal.stats().spares, 3, "handles also follow a second copy");
    for (index, handle) in (1..).zip(&handles) {
        assert_eq!(handle.read().unwrap(), payload(B, index, 1, IDLE_ENTRY_BYTES));
    }
}

#[test]
fn a_crash_at_any_step_loses_nothing() {
    // Of the sectors that were not synced, the crash takes back all, every second, or every ninth.
    for lost_every in [1, 2, 9] {
        for operations in 0.. {
            let dir = tempfile::tempdir().unwrap();
            let faults = Arc::new(DiskFaults::simulated());
            let mut journal = flush_beside_idle_group(dir.path(), Arc::clone(&faults), 0);
            faults.operations.store(operations, Relaxed);
            let result = journal.shrink();
            drop(journal);
            let mut sectors = 1..;
            faults.crash(|| sectors.next().is_some_and(|sector| sector % lost_every == 0)).unwrap();

            let mut journal = open(dir.path(), settings());
            check_entries(&journal, B, 1, IDLE_ENTRIES, IDLE_ENTRY_BYTES);
            assert_eq!(journal.last_index(A), 90);
            journal.compact(A, 90);
            journal.shrink().unwrap();
            drop(journal);
            assert_eq!(folder_bytes(dir.path()), SHORT_FILE_BYTES, "after {operations} operations");
            check_entries(&open(dir.path(), settings()), B, 1, IDLE_ENTRIES, IDLE_ENTRY_BYTES);
            if faults.operations.load(Relaxed) >= 0 {
                assert!(result.is_ok() && operations > 10, "{result:?} after {operations} operations");
                break;
            }
        }
    }
}

#[test]
fn a_full_disk_postpones_the_work() {
    let dir = tempfile::tempdir().unwrap();
    let faults = Arc::new(DiskFaults::default());
    let mut journal = flush_beside_idle_group(dir.path(), Arc::clone(&faults), 0);
    faults.space.store(0, Relaxed);
    journal.shrink().unwrap();
    check_entries(&journal, B, 1, IDLE_ENTRIES, IDLE_ENTRY_BYTES);
    faults.space.store(SHORT_FILE_BYTES as i64, Relaxed);
    journal.shrink().unwrap();
    assert_eq!(journal.stats().bytes, SHORT_FILE_BYTES);
}

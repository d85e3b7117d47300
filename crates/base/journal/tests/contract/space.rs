//! Full journals and full disks: rejected rounds, the reserve, and recovery.

use crate::{A, B, fill, open, payload, round, small};
use bytes::Bytes;
use model::ByteSize;
use ouro_journal::{Journal, JournalError, JournalRound, JournalSettings, faults::DiskFaults};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const FILE_BYTES: u64 = 64 << 10;

fn settings() -> JournalSettings {
    JournalSettings { segment_size: ByteSize(FILE_BYTES), reserve: ByteSize(FILE_BYTES), ..small() }
}

fn until_full(journal: &mut Journal) -> JournalError {
    loop {
        if let Err(error) = fill(journal, A, 1, 3000) {
            return error;
        }
    }
}

fn urgent_round(index: u64) -> JournalRound {
    let mut round = round(&[(B, index, 1, 40)]);
    round.urgent();
    round
}

#[test]
fn over_max_size_only_urgent_rounds_go_in() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(dir.path(), JournalSettings { max_size: ByteSize(4 * FILE_BYTES), ..settings() });
    let error = until_full(&mut journal);
    assert_eq!(
        error.to_string(),
        "the journal is full: its files take 256 KiB, the limit is 256 KiB (ingester.consensus.journal.max_size); \
         flushing the oldest group frees space"
    );
    assert_eq!(journal.stats().files, 4);
    assert!(matches!(journal.reserve_room(1, 3000), Err(JournalError::Full { disk: false, .. })));
    // Far more than the last file has space for.
    for index in 1..=2000 {
        journal.append(urgent_round(index)).unwrap();
    }
    assert!(matches!(fill(&mut journal, A, 1, 10), Err(JournalError::Full { disk: false, .. })));
    assert_eq!(journal.oldest_groups().first(), Some(&A));
    journal.compact(A, journal.last_index(A) - 10);
    journal.wait_for_recycler();
    journal.compact(B, 1990);
    journal.wait_for_recycler();
    journal.reserve_room(1, 3000).unwrap();
    fill(&mut journal, A, 10, 3000).unwrap();
    assert_eq!(journal.read(B, 2000).unwrap().payload, payload(B, 2000, 1, 40));
}

/// Fills a disk, frees space by a flush, and reads everything back.
fn fill_and_recover(dir: &Path, faults: Arc<DiskFaults>, sync: bool) {
    let settings = JournalSettings { sync, ..settings() };
    let mut journal = Journal::open_with(dir, settings.clone(), Arc::clone(&faults)).unwrap().journal;
    let error = until_full(&mut journal);
    assert!(matches!(error, JournalError::Full { disk: true, .. }), "{error}");
    assert!(error.to_string().starts_with("the disk of the journal is full: its files take"), "{error}");
    assert!(journal.stats().reserve);
    let last = journal.last_index(A);

    // The reserve has space for far more flush records than the last file.
    let mut markers = 0;
    while journal.stats().reserve || markers < 300 {
        markers += 1;
        if markers % 2 == 0 {
            journal.reserve_urgent_room(1, 40).unwrap();
        }
        journal.append(urgent_round(markers)).unwrap();
        assert!(markers < 5000, "the reserve was never needed");
    }
    // A large round must not use the rest of the reserve.
    assert!(matches!(fill(&mut journal, A, 1, 3000), Err(JournalError::Full { disk: true, .. })));
    assert!(matches!(journal.reserve_room(1, 3000), Err(JournalError::Full { .. })));
    assert_eq!(journal.last_index(A), last);

    drop(journal);
    let mut journal = Journal::open_with(dir, settings.clone(), Arc::clone(&faults)).unwrap().journal;
    assert_eq!((journal.last_index(A), journal.last_index(B)), (last, markers));
    journal.append(urgent_round(markers + 1)).unwrap();

    // After a flush, the reserve is restored first; then writes succeed again.
    journal.compact(A, last - 2);
    journal.wait_for_recycler();
    assert!(journal.stats().reserve);
    fill(&mut journal, A, 10, 3000).unwrap();
    drop(journal);
    let journal = Journal::open_with(dir, settings, faults).unwrap().journal;
    for index in last - 1..=last + 10 {
        assert_eq!(journal.read(A, index).unwrap().payload, payload(A, index, 1, 3000));
    }
}

#[test]
fn a_full_disk_can_still_shrink() {
    let dir = tempfile::tempdir().unwrap();
    let faults = Arc::new(DiskFaults::default());
    faults.space.store(8 * FILE_BYTES as i64 + 100, Relaxed);
    fill_and_recover(dir.path(), faults, false);
}

#[test]
#[ignore = "needs the right to mount: .ci/run full_disks"]
fn on_a_full_tmpfs_the_journal_can_still_shrink() {
    let dir = tempfile::tempdir().unwrap();
    let mount = Command::new("mount").args(["-t", "tmpfs", "-o", "size=600k", "tmpfs"]).arg(dir.path()).output();
    assert!(mount.as_ref().is_ok_and(|output| output.status.success()), "cannot mount a tmpfs: {mount:?}");
    let inner = dir.path().to_owned();
    let done = std::panic::catch_unwind(|| fill_and_recover(&inner, Arc::default(), true));
    Command::new("umount").arg(dir.path()).status().unwrap();
    done.unwrap();
}

#[test]
fn room_that_was_promised_is_there() {
    let dir = tempfile::tempdir().unwrap();
    let faults = Arc::new(DiskFaults::default());
    faults.space.store(6 * FILE_BYTES as i64, Relaxed);
    let mut journal = Journal::open_with(dir.path(), settings(), Arc::clone(&faults)).unwrap().journal;
    let mut rounds = 0;
    for records in (1..30).cycle() {
        let start = journal.last_index(A) + 1;
        let entries: Vec<_> = (start..start + records).map(|index| (A, index, index, 900)).collect();
        match journal.reserve_room(entries.len(), 900 * records) {
            Ok(()) => journal.append(round(&entries)).unwrap(),
            Err(JournalError::Full { disk: true, .. }) => break,
            Err(other) => panic!("{other}"),
        }
        rounds += 1;
    }
    assert!(rounds > 10);
    // A round larger than a file.
    journal.compact(A, journal.last_index(A));
    journal.wait_for_recycler();
    let start = journal.last_index(A) + 1;
    let entries: Vec<_> = (start..start + 60).map(|index| (A, index, 1, 900)).collect();
    journal.reserve_room(60, 60 * 900).unwrap();
    journal.append(round(&entries)).unwrap();
}

/// A disk without preallocation fills up during a write.
#[test]
fn an_urgent_write_that_fails_takes_the_reserve_and_fails_cleanly() {
    let dir = tempfile::tempdir().unwrap();
    let faults = Arc::new(DiskFaults::default());
    let mut journal = Journal::open_with(dir.path(), settings(), Arc::clone(&faults)).unwrap().journal;
    fill(&mut journal, B, 1, 40).unwrap();
    faults.writable.store(60, Relaxed);
    assert!(matches!(journal.append(urgent_round(2)), Err(JournalError::Full { disk: true, .. })));
    assert!(!journal.stats().reserve);
    faults.writable.store(i64::MAX / 2, Relaxed);
    journal.append(urgent_round(2)).unwrap();
    let mut state = JournalRound::new();
    state.set_hard_state(B, Bytes::from_static(b"x"));
    journal.append(state).unwrap();
    drop(journal);
    assert_eq!(open(dir.path(), settings()).read(B, 2).unwrap().payload, payload(B, 2, 1, 40));
}

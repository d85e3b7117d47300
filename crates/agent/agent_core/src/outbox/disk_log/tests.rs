//! The log keeps what waits, across restarts and cleaning, and no more than that.

use super::*;
use crate::outbox::body::{OutboxCommit, OverflowPolicy, QueueKey, RequestBody, RequestEncoding};
use crate::outbox::log_entry::decode_body;
use crate::outbox::queue_table::tests::queue_key;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use std::collections::VecDeque;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

const FILE_BYTES: u64 = 128 << 10;

fn open(folder: &Path) -> DiskLog {
    let folder = LogFolder { path: folder.into(), file_bytes: FILE_BYTES, faults: Arc::default() };
    DiskLog::open(&folder, &SharedState::new(ByteSize::mib(64)), None).unwrap().0
}

/// Opens the log again within the process.
fn reopen(log: DiskLog) -> (DiskLog, LostBodies) {
    let folder = log.folder.clone();
    let state = log.state.clone();
    DiskLog::open(&folder, &state, Some(&log.close())).unwrap()
}

fn save(log: &mut DiskLog, commit: OutboxCommit) {
    log.state.add_commit(commit, 0);
    log.save_commits(false).unwrap();
}

fn key(tenant: &str) -> QueueKey {
    queue_key(tenant, OverflowPolicy::PauseSource)
}

/// Queues a body that begins with `number`, and makes that the tenant's position.
fn push_to_memory(log: &DiskLog, tenant: &str, number: u8, len: usize) {
    let body =
        RequestBody { queue: key(tenant), encoding: RequestEncoding::Protobuf, rows: 1, bytes: vec![number; len] };
    log.state.add_commit(OutboxCommit { bodies: vec![body], positions: vec![(tenant.into(), Some(vec![number]))] }, 0);
    log.state.lock().queues.release_all();
}

fn push(log: &mut DiskLog, tenant: &str, number: u8, len: usize) {
    push_to_memory(log, tenant, number, len);
    log.save_commits(false).unwrap();
    assert!(log.clean(false).unwrap().is_empty());
}

fn finish_oldest(log: &DiskLog, tenant: &str) {
    let queues = &mut log.state.lock().queues;
    for id in queues.oldest_ids(&key(tenant), 0, 1) {
        queues.finish(&key(tenant), id);
    }
}

fn waiting(log: &DiskLog, tenant: &str) -> Vec<u8> {
    let queues = &log.state.lock().queues;
    let read = |id| {
        let location = queues.find(&key(tenant), id).unwrap().location.unwrap();
        decode_body(&log.journal.read(LOG, location.index).unwrap().payload).unwrap().1[0]
    };
    queues.oldest_ids(&key(tenant), 0, usize::MAX).into_iter().map(read).collect()
}

#[test]
fn a_stuck_queue_does_not_keep_the_files_of_a_busy_one() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(folder.path());
    push(&mut log, "idle", 9, 1);
    finish_oldest(&log, "idle");
    for number in 0..100 {
        push(&mut log, "stuck", number, 100);
        push(&mut log, "busy", number, 50_000);
        finish_oldest(&log, "busy");
        assert!(log.journal.stats().bytes <= 7 * FILE_BYTES, "{:?}", log.journal.stats());
    }
    drop(log);
    let log = open(folder.path());
    assert_eq!(waiting(&log, "stuck"), (0..100).collect::<Vec<u8>>());
    // The end of the last body was not recorded yet, so it is sent again.
    assert_eq!((waiting(&log, "busy"), waiting(&log, "idle")), (vec![99], vec![]));
    assert_eq!(log.state.lock().positions["idle"], [9]);
}

#[test]
fn the_positions_of_a_commit_may_be_larger_than_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let positions = (0..40).map(|number| (number.to_string(), Some(vec![number; 5000]))).collect();
    save(&mut open(folder.path()), OutboxCommit { bodies: Vec::new(), positions });
    assert_eq!(open(folder.path()).state.lock().positions.len(), 40);
}

#[test]
fn a_position_is_saved_only_behind_bodies_that_are_sent() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(folder.path());
    push_to_memory(&log, "a", 1, 1);
    push_to_memory(&log, "a", 2, 1);
    save_progress_after(&mut log, "a");
    // Later commits may be those of the same source.
    for number in 0..50 {
        push_to_memory(&log, "b", number, 1);
        save_progress_after(&mut log, "b");
    }
    assert_eq!(log.state.lock().unsaved_commits(), 1);
    drop(log);
    assert_eq!(open(folder.path()).saved.positions, BTreeMap::from([("a".into(), vec![1])]));
}

fn save_progress_after(log: &mut DiskLog, tenant: &str) {
    finish_oldest(log, tenant);
    log.save_progress().unwrap();
}

#[test]
fn a_log_that_was_deleted_gets_the_positions_again() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(folder.path());
    push(&mut log, "a", 1, 1);
    push_to_memory(&log, "b", 2, 1);
    std::fs::remove_dir_all(folder.path()).unwrap();
    let (mut log, lost) = reopen(log);
    assert_eq!(lost, [(Arc::new(key("a")), 1)]);
    log.save_commits(false).unwrap();
    drop(log);
    let log = open(folder.path());
    assert_eq!((waiting(&log, "b"), log.saved.positions.len()), (vec![2], 2));
}

#[derive(Debug, Clone)]
enum LogStep {
    Push(usize, usize),
    Finish(usize),
    Forget(usize),
    PushToMemory(usize),
    SaveProgress,
    /// The disk fails after this many operations.
    FailedSave(i64),
    Restart,
}

fn any_step() -> impl Strategy<Value = LogStep> {
    prop_oneof![
        8 => (0..3usize, 1..50_000usize).prop_map(|(tenant, len)| LogStep::Push(tenant, len)),
        8 => (0..2usize).prop_map(LogStep::Finish),
        1 => (0..3usize).prop_map(LogStep::Forget),
        4 => (0..3usize).prop_map(LogStep::PushToMemory),
        2 => Just(LogStep::SaveProgress),
        2 => (0..3i64).prop_map(LogStep::FailedSave),
        1 => Just(LogStep::Restart),
    ]
}

proptest! {
    #![proptest_config(Config { cases: 8, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn queues_and_positions_equal_a_model(steps in prop::collection::vec(any_step(), 200)) {
        let tenants = ["a", "b", "c"];
        let folder = tempfile::tempdir().unwrap();
        let mut log = open(folder.path());
        let mut queues = [const { VecDeque::new() }; 3];
        let mut positions = BTreeMap::new();
        for (number, step) in (0..).zip(steps) {
            match step {
                LogStep::Push(tenant, len) => {
                    // The last tenant is stuck, and has small bodies.
                    push(&mut log, tenants[tenant], number, if tenant == 2 { 1 + len / 100 } else { len });
                    queues[tenant].push_back(number);
                    positions.insert(tenants[tenant].to_owned(), vec![number]);
                }
                LogStep::Finish(tenant) => {
                    finish_oldest(&log, tenants[tenant]);
                    queues[tenant].pop_front();
                }
                LogStep::Forget(tenant) => {
                    let commit = OutboxCommit { bodies: Vec::new(), positions: vec![(tenants[tenant].into(), None)] };
                    save(&mut log, commit);
                    positions.remove(tenants[tenant]);
                }
                LogStep::PushToMemory(tenant) => {
                    push_to_memory(&log, tenants[tenant], number, 100);
                    queues[tenant].push_back(number);
                    positions.insert(tenants[tenant].to_owned(), vec![number]);
                }
                LogStep::SaveProgress => log.save_progress().unwrap(),
                LogStep::FailedSave(operations) => {
                    log.journal.wait_for_recycler();
                    let healthy = log.folder.faults.operations.swap(operations, Relaxed);
                    let _ = log.save_commits(false);
                    log.folder.faults.operations.store(healthy, Relaxed);
                    log = reopen(log).0;
                }
                LogStep::Restart => {
                    log.save_commits(false).unwrap();
                    drop(log);
                    log = open(folder.path());
                }
            }
            assert_eq!(log.state.lock().positions, positions);
        }
        log.save_commits(false).unwrap();
        for (tenant, queue) in tenants.into_iter().zip(queues) {
            prop_assert_eq!(waiting(&log, tenant), Vec::from(queue));
        }
    }
}

//! The log keeps what waits, across restarts and cleaning, and no more than that.

use super::*;
use crate::body::OverflowPolicy;
use crate::queue_table::tests::queue_key;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use std::collections::VecDeque;

const FILE_BYTES: u64 = 128 << 10;

fn open(folder: &Path) -> DiskLog {
    DiskLog::open(folder, ByteSize::mib(64), FILE_BYTES).unwrap()
}

fn key(tenant: &str) -> QueueKey {
    queue_key(tenant, OverflowPolicy::PauseSource)
}

/// Queues a body that begins with `number`, and makes that the tenant's position.
fn push(log: &mut DiskLog, tenant: &str, number: u8, len: usize) {
    let body =
        RequestBody { queue: key(tenant), encoding: RequestEncoding::Protobuf, rows: 1, bytes: vec![number; len] };
    log.append(&OutboxCommit { bodies: vec![body], positions: vec![(tenant.into(), Some(vec![number]))] }, 0).unwrap();
    assert!(log.clean(false).unwrap().is_empty());
}

fn finish_oldest(log: &DiskLog, tenant: &str) {
    let state = log.state();
    let queues = &mut state.lock().queues;
    for id in queues.oldest_ids(&key(tenant), 1) {
        queues.finish(&key(tenant), id);
    }
}

fn waiting(log: &DiskLog, tenant: &str) -> Vec<u8> {
    let state = log.state();
    let queues = &state.lock().queues;
    let read = |id| log.reader().read(queues.find(&key(tenant), id).unwrap().index).unwrap().1[0];
    queues.oldest_ids(&key(tenant), usize::MAX).into_iter().map(read).collect()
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
    assert_eq!(log.state().lock().positions["idle"], [9]);
}

#[test]
fn the_positions_of_a_commit_may_be_larger_than_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let positions = (0..40).map(|number| (number.to_string(), Some(vec![number; 5000]))).collect();
    open(folder.path()).append(&OutboxCommit { bodies: Vec::new(), positions }, 0).unwrap();
    assert_eq!(open(folder.path()).state().lock().positions.len(), 40);
}

#[derive(Debug, Clone)]
enum LogStep {
    Push(usize, usize),
    Finish(usize),
    Forget(usize),
    Restart,
}

fn any_step() -> impl Strategy<Value = LogStep> {
    prop_oneof![
        8 => (0..3usize, 1..50_000usize).prop_map(|(tenant, len)| LogStep::Push(tenant, len)),
        8 => (0..2usize).prop_map(LogStep::Finish),
        1 => (0..3usize).prop_map(LogStep::Forget),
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
                    log.append(&commit, 0).unwrap();
                    positions.remove(tenants[tenant]);
                }
                LogStep::Restart => {
                    log.append(&OutboxCommit::default(), 0).unwrap();
                    drop(log);
                    log = open(folder.path());
                }
            }
            assert_eq!(log.state().lock().positions, positions);
        }
        for (tenant, queue) in tenants.into_iter().zip(queues) {
            prop_assert_eq!(waiting(&log, tenant), Vec::from(queue));
        }
    }
}

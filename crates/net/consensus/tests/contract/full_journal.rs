//! Full journals, full disks, and disks that fail.

use crate::world::{self, GROUP, ME, SingleNode, open_recorded, propose, settings, wait_for_leadership, wait_until};
use bytes::Bytes;
use model::{ByteSize, GroupId};
use ouro_consensus::{ConsensusError, ConsensusSettings, RaftGroup};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

const ENTRY_BYTES: usize = 64 << 10;

fn small_journal() -> ConsensusSettings {
    let mut settings = settings();
    settings.journal.segment_size = ByteSize(512 << 10);
    settings.journal.max_size = ByteSize::mib(4);
    settings
}

/// Proposes plain entries until the journal is full. Returns their number and the error.
async fn fill_journal(group: &RaftGroup) -> (usize, ConsensusError) {
    for logged in 0..1000 {
        if let Err(error) = group.propose(Bytes::from(vec![logged as u8; ENTRY_BYTES])).await {
            return (logged, error);
        }
    }
    panic!("it never was full");
}

/// Flushes as an ingester does: by a truncation entry, or by a marker and a truncation of this node's log.
async fn flush_group(group: &RaftGroup, by_entry: bool) {
    if by_entry {
        let through = world::truncate_at_applied(group, "flushed").await.expect("goes through");
        wait_until("it is cut", || group.status().first > through).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
        return;
    }
    let marker = group.propose_urgent(Bytes::from_static(b"flushed")).await.expect("markers go through");
    group.truncate_log(marker.index, Bytes::from_static(b"flushed")).await.expect("is cut");
    tokio::time::sleep(Duration::from_millis(50)).await;
}

/// Fills the journal, restarts while it is full, frees space by flushes, and continues.
async fn check_full_journal(node: SingleNode, disk: bool) {
    for round in 0..3 {
        let host = node.open_host();
        let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
        let (idle, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
        wait_for_leadership(&group).await;
        wait_for_leadership(&idle).await;
        if round == 0 {
            propose(&idle, "holds the oldest segment").await;
        }
        let (logged, full) = fill_journal(&group).await;
        assert!(matches!(full, ConsensusError::JournalFull { disk: found, .. } if found == disk), "{full:?}");
        assert!(logged > 0, "nothing fitted in round {round}");
        host.shutdown().await;

        let host = node.open_host();
        let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
        let (idle, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
        wait_for_leadership(&group).await;
        wait_for_leadership(&idle).await;
        fill_journal(&group).await;
        let mut flushed = Vec::new();
        // Small entries may fit before large ones do, so a refused caller retries when no flush is requested.
        loop {
            while let Some(&pressed) = host.journal_pressure().first() {
                assert!(flushed.len() < 4, "flushing does not help: {flushed:?}");
                flush_group(if pressed == idle.id() { &idle } else { &group }, round % 2 == 1).await;
                flushed.push(pressed);
            }
            let Err(full) = group.propose(Bytes::from(vec![1; ENTRY_BYTES])).await else { break };
            assert!(!host.journal_pressure().is_empty(), "{full}, and nobody is asked to flush after {flushed:?}");
        }
        assert!(!flushed.is_empty(), "nobody was asked to flush");
        host.shutdown().await;
    }
}

#[tokio::test]
async fn all_groups_wait_for_space_when_the_reserve_is_used_up() {
    let mut settings = small_journal();
    settings.journal.max_size = ByteSize::mib(512);
    let node = SingleNode::new(settings);
    let host = node.open_host();
    let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&group).await;
    node.faults.space.store(1 << 20, Relaxed);
    fill_journal(&group).await;
    let marker = Bytes::from(vec![9; 4 << 10]);
    let mut markers = 0;
    let full = loop {
        match group.propose_urgent(marker.clone()).await {
            Ok(_) => markers += 1,
            Err(error) => break error,
        }
        assert!(markers < 1000, "it never was full");
    };
    assert!(markers > 5 && matches!(full, ConsensusError::JournalFull { .. }), "{full:?} after {markers} markers");
    host.shutdown().await;

    // Each start writes a little, until there is no room even for that.
    let mut turned_away = 0;
    for _ in 0..40 {
        let host = node.open_host();
        let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
        match group.read_index(Instant::now() + Duration::from_millis(200)).await {
            Ok(_) => {}
            // `Timeout` if the read was queued before the host found the journal full.
            Err(ConsensusError::JournalFull { .. } | ConsensusError::Timeout { .. }) => turned_away += 1,
            Err(error) => panic!("{error}"),
        }
        host.shutdown().await;
    }
    assert!(turned_away > 0, "it never was out of space");

    let host = node.open_host();
    let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    let refused = loop {
        match group.propose(Bytes::from_static(b"x")).await {
            // Proposed before the host found that there is no room for an election.
            Err(ConsensusError::NotLeader { .. }) => tokio::time::sleep(Duration::from_millis(5)).await,
            other => break other,
        }
    };
    assert!(matches!(refused, Err(ConsensusError::JournalFull { .. })), "{refused:?}");
    node.faults.space.fetch_add(8 << 20, Relaxed);
    wait_for_leadership(&group).await;
    wait_until("it is replayed", || recorder.count() > markers).await;
    flush_group(&group, false).await;
    propose(&group, "goes on").await;
    host.shutdown().await;
}

#[tokio::test]
async fn a_full_journal_takes_markers_and_shrinks() {
    check_full_journal(SingleNode::new(small_journal()), false).await;
}

#[tokio::test]
async fn a_full_disk_takes_markers_and_shrinks() {
    let mut settings = small_journal();
    settings.journal.max_size = ByteSize::mib(512);
    let node = SingleNode::new(settings);
    node.faults.space.store(3 << 20, Relaxed);
    check_full_journal(node, true).await;
}

#[tokio::test]
async fn a_disk_that_fails_ends_the_host_and_loses_nothing_acknowledged() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&group).await;
    propose(&group, "acknowledged").await;
    node.faults.fail_sync.store(true, Relaxed);
    let failed = group.propose(Bytes::from_static(b"not acknowledged")).await;
    assert!(matches!(&failed, Err(ConsensusError::Failed(why)) if why.contains("sync")), "{failed:?}");
    let later = group.propose(Bytes::from_static(b"later")).await;
    assert!(matches!(&later, Err(ConsensusError::Failed(why)) if why.contains("sync")), "{later:?}");
    let opened = open_recorded(&host, GroupId(8), &[ME]).map(drop);
    assert!(matches!(&opened, Err(ConsensusError::Failed(why)) if why.contains("sync")), "{opened:?}");
    drop(host);

    let host = node.open_host();
    let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&group).await;
    wait_until("it is replayed", || recorder.count() >= 1).await;
    assert_eq!(recorder.entries()[0], "acknowledged");
    propose(&group, "goes on").await;
}

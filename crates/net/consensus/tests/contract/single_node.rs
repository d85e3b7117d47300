//! A single node.

use crate::world::{
    GROUP, ME, SingleNode, deadline, numbered_entries, open_recorded, propose, settings, wait_for_leadership,
    wait_for_status, wait_until,
};
use bytes::Bytes;
use model::{ByteSize, GroupId};
use ouro_consensus::{ConsensusError, ConsensusSettings, NodeId};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

#[tokio::test]
async fn entries_are_acknowledged_applied_and_there_again_after_a_restart() {
    let node = SingleNode::new(settings());
    for (run, stop_well) in [(0, true), (1, false), (2, true)] {
        let host = node.open_host();
        let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
        let status = wait_for_leadership(&group).await;
        assert_eq!((&status.voters[..], status.first), (&[ME][..], 2));
        for text in numbered_entries(run * 10..run * 10 + 10) {
            let proposed = group.propose(text.clone()).await.expect("is logged");
            assert_eq!(proposed.reply, text);
            assert_eq!(group.read_entry(proposed.index).expect("reads"), text);
            assert!(group.applied() >= proposed.index);
        }
        assert_eq!(recorder.entries(), numbered_entries(0..run * 10 + 10));
        let led = { recorder.calls().applied_at_leadership.clone() };
        assert_eq!(led, [run * 10], "it leads once, after it has replayed");
        if stop_well {
            host.shutdown().await;
        } else {
            drop(host);
        }
        assert!(matches!(group.propose(Bytes::from_static(b"late")).await, Err(ConsensusError::Stopping)));
        assert!(matches!(group.read_index(deadline()).await, Err(ConsensusError::Stopping)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_groups_share_their_syncs() {
    const GROUPS: u64 = 64;
    const EACH: usize = 20;
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let mut groups = Vec::new();
    for id in 1..=GROUPS {
        groups.push(open_recorded(&host, GroupId(id), &[ME]).expect("opens"));
    }
    for (group, _) in &groups {
        wait_for_leadership(group).await;
    }
    let before = host.stats();
    let mut tasks = tokio::task::JoinSet::new();
    for text in numbered_entries(0..EACH) {
        for (group, _) in &groups {
            let group = group.clone();
            let text = text.clone();
            tasks.spawn(async move { propose(&group, text).await });
        }
    }
    tasks.join_all().await;
    // A round is counted after its answers are sent.
    let all = GROUPS * EACH as u64;
    let end = deadline();
    while host.stats().proposals - before.proposals < all && tokio::time::Instant::now() < end {
        tokio::task::yield_now().await;
    }
    let stats = host.stats();
    let proposals = stats.proposals - before.proposals;
    let syncs = stats.syncs - before.syncs;
    assert_eq!((proposals, stats.groups, stats.leading), (GROUPS * EACH as u64, GROUPS, GROUPS));
    assert!(syncs * 8 <= proposals, "{syncs} syncs for {proposals} proposals");
    for (_, recorder) in &groups {
        let mut entries = recorder.entries();
        entries.sort();
        let mut expected = numbered_entries(0..EACH);
        expected.sort();
        assert_eq!(entries, expected);
    }
    host.shutdown().await;
}

#[tokio::test]
async fn a_truncated_log_starts_from_its_snapshot() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&group).await;
    let mut indexes = Vec::new();
    for text in numbered_entries(0..10) {
        indexes.push(propose(&group, text).await);
    }
    let slice = group.locate_entry(indexes[2]).expect("is there");
    let beyond = group.truncate_log(indexes[9] + 5, Bytes::new()).await;
    assert!(matches!(beyond, Err(ConsensusError::NotApplied { .. })), "{beyond:?}");
    group.truncate_log(indexes[2], Bytes::from_static(b"after three")).await.expect("is cut");
    group.truncate_log(indexes[1], Bytes::from_static(b"older")).await.expect("there is nothing to do");
    assert_eq!(group.status().first, indexes[3]);
    assert!(group.locate_entry(indexes[2]).is_none() && group.locate_entry(indexes[3]).is_some());
    assert!(matches!(group.read_entry(indexes[2]), Err(ConsensusError::NoEntry { .. })));
    assert_eq!(slice.read().expect("stays readable while it is held"), "entry 2");
    drop(host);

    for expected in [10, 11] {
        let host = node.open_host();
        let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
        assert_eq!(recorder.calls().restored, [(indexes[2], Bytes::from_static(b"after three"))]);
        wait_for_leadership(&group).await;
        wait_until("it is replayed", || recorder.count() >= expected - 3).await;
        assert_eq!(recorder.entries(), numbered_entries(3..expected));
        assert_eq!(group.status().first, indexes[3]);
        propose(&group, format!("entry {expected}")).await;
        drop(host);
    }
}

#[tokio::test]
async fn a_log_truncated_at_its_end_continues() {
    let node = SingleNode::new(settings());
    let mut last = 0;
    for run in 0..3 {
        let host = node.open_host();
        let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
        wait_for_leadership(&group).await;
        assert_eq!(recorder.calls().restored.first().map(|(index, _)| *index), (run > 0).then_some(last));
        let index = propose(&group, "one more").await;
        assert!(index > last);
        last = index;
        group.truncate_log(last, Bytes::from(format!("run {run}"))).await.expect("is cut");
        host.shutdown().await;
    }
}

#[tokio::test]
async fn reads_wait_for_what_was_committed() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    // Queued before the node leads, and answered when it does.
    assert!(group.read_index(deadline()).await.expect("is answered") >= 1);
    recorder.is_paused.store(true, Relaxed);
    let proposing = tokio::spawn({
        let group = group.clone();
        async move { propose(&group, "held").await }
    });
    wait_for_status(&group, "is committed", |status| status.committed >= 3).await;
    let soon = tokio::time::Instant::now() + Duration::from_millis(50);
    let early = group.read_index(soon).await;
    assert!(matches!(early, Err(ConsensusError::Timeout { .. })), "{early:?}");
    recorder.is_paused.store(false, Relaxed);
    let index = group.read_index(deadline()).await.expect("is answered");
    assert!(index >= 3 && recorder.count() == 1);
    proposing.await.expect("is done");
    host.shutdown().await;
}

#[tokio::test]
async fn proposals_over_a_limit_are_refused_with_the_limit() {
    let limits = ConsensusSettings { max_uncommitted: ByteSize(100_000), apply_queue: ByteSize(50_000), ..settings() };
    let node = SingleNode::new(limits);
    let host = node.open_host();
    let (group, recorder) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&group).await;

    let large = group.propose(Bytes::from(vec![0; (1 << 20) + 1])).await;
    assert!(matches!(large, Err(ConsensusError::TooLarge { .. })), "{large:?}");

    recorder.is_paused.store(true, Relaxed);
    let mut tasks = tokio::task::JoinSet::new();
    let mut busy = None;
    for _ in 0..200 {
        let proposer = group.clone();
        let data = Bytes::from(vec![1; 10_000]);
        tasks.spawn(async move { proposer.propose(data).await.map(|p| p.index) });
        tokio::time::sleep(Duration::from_millis(2)).await;
        if let Some(Ok(Err(error))) = tasks.try_join_next() {
            busy = Some(error);
            break;
        }
    }
    let error = busy.expect("something is refused");
    assert!(matches!(error, ConsensusError::Busy { .. }), "{error:?}");
    let text = error.to_string();
    assert!(text.contains("consensus.") && text.contains("limit"), "{text}");
    let urgent = tokio::spawn({
        let group = group.clone();
        async move { group.propose_urgent(Bytes::from_static(b"urgent")).await }
    });
    recorder.is_paused.store(false, Relaxed);
    urgent.await.expect("runs").expect("urgent entries are let in");
    // Accepted proposals are applied, the others were refused.
    let logged = tasks.join_all().await.into_iter().filter(|result| result.is_ok()).count();
    assert_eq!(recorder.count(), logged + 1);
    propose(&group, "there is room again").await;
    host.shutdown().await;
}

#[tokio::test]
async fn a_panicking_machine_fails_only_its_group() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (bad, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    let (good, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
    wait_for_leadership(&bad).await;
    wait_for_leadership(&good).await;
    let failed = bad.propose(Bytes::from_static(b"panic")).await;
    assert!(matches!(&failed, Err(ConsensusError::Failed(why)) if why.contains("panicked")), "{failed:?}");
    assert!(matches!(bad.propose(Bytes::from_static(b"x")).await, Err(ConsensusError::Failed(_))));
    assert!(matches!(bad.read_index(deadline()).await, Err(ConsensusError::Failed(_))));
    propose(&good, "goes on").await;
    host.shutdown().await;
}

#[tokio::test]
async fn groups_with_inconsistent_files_are_not_opened() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    assert!(matches!(open_recorded(&host, GROUP, &[ME]), Err(ConsensusError::AlreadyOpen { .. })));
    wait_for_leadership(&group).await;
    assert!(node.try_open_host().is_err(), "the directory is in use");
    let index = propose(&group, "x").await;
    group.truncate_log(index, Bytes::new()).await.expect("is cut");
    host.shutdown().await;

    let other = ouro_consensus::RaftHost::open(
        node.dir.path(),
        NodeId(2),
        settings(),
        std::sync::Arc::new(ouro_consensus::NoPeers),
    );
    assert!(matches!(other, Err(ConsensusError::WrongNode { found: ME, .. })), "{:?}", other.map(drop));
    let bad = ConsensusSettings { heartbeat_ticks: 0, ..settings() };
    let bad = ouro_consensus::RaftHost::open(node.dir.path(), ME, bad, std::sync::Arc::new(ouro_consensus::NoPeers));
    assert!(matches!(bad, Err(ConsensusError::Settings { .. })), "{:?}", bad.map(drop));

    // A truncated log is useless without its snapshot.
    for file in std::fs::read_dir(node.dir.path().join("snapshots")).expect("lists") {
        std::fs::remove_file(file.expect("is there").path()).expect("removes");
    }
    let opened = node.try_open_host().map(drop);
    assert!(matches!(opened, Err(ConsensusError::JournalCorrupt(_))), "{opened:?}");
}

#[test]
fn settings_are_read_with_their_units() {
    let json = serde_json::to_string(&ConsensusSettings::default()).expect("writes");
    assert!(json.contains("\"100ms\"") && json.contains("MiB"), "{json}");
    assert_eq!(serde_json::from_str::<ConsensusSettings>(&json).expect("reads"), ConsensusSettings::default());
    let some: ConsensusSettings =
        serde_json::from_str(r#"{"tick": "50ms", "max_uncommitted": "1GiB"}"#).expect("reads");
    assert_eq!((some.tick, some.max_uncommitted), (Duration::from_millis(50), ByteSize::mib(1024)));
    assert!(serde_json::from_str::<ConsensusSettings>(r#"{"ticks": "50ms"}"#).is_err());
    assert!(ConsensusSettings::default().check().is_ok());
}

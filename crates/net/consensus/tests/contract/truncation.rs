//! Log truncation on every member, leaders and followers.

use crate::world::{
    GROUP, ME, RaftTestCluster, SingleNode, count_snapshots, open_recorded, open_recorded_as, propose, settings,
    truncate_at_applied, voters, wait_for_leadership, wait_until,
};
use bytes::Bytes;
use model::{ByteSize, GroupId};
use ouro_consensus::{ConsensusError, FollowerMode, NodeId};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const ENTRY_BYTES: usize = 128 << 10;
const LEARNER: NodeId = NodeId(4);

async fn check_all_members_truncate(follow: FollowerMode) {
    let mut cluster = RaftTestCluster::with_mode(settings(), follow);
    let leader = cluster.wait_for_leader().await;
    let group = cluster.group(leader).clone();
    cluster.start_node(LEARNER, &[]);
    group.add_learner(LEARNER).await.expect("is added");
    let nodes: Vec<NodeId> = voters().into_iter().chain([LEARNER]).collect();
    for round in 0..3 {
        let mut last = 0;
        for n in 0..80_u8 {
            last = propose(&group, vec![n; ENTRY_BYTES]).await;
        }
        for node in &nodes {
            wait_until("all have it", || cluster.group(*node).status().committed >= last).await;
            assert!(cluster.host(*node).stats().journal_segments >= 5);
        }
        let through = truncate_at_applied(&group, format!("round {round}")).await.expect("is logged");
        assert_eq!(through, last);
        for node in &nodes {
            // Only entries without data follow the snapshot's index, so nothing is left of the log.
            wait_until("it is cut", || {
                let status = cluster.group(*node).status();
                status.first > last && status.first == status.last + 1
            })
            .await;
            wait_until("the journal is small", || cluster.host(*node).stats().journal_segments <= 2).await;
            wait_until("one snapshot is there", || cluster.count_snapshots(*node) == 1).await;
        }
    }
    let applied = if follow == FollowerMode::Apply { 240 } else { 0 };
    for node in nodes.iter().filter(|node| **node != leader) {
        assert_eq!(cluster.recorder(*node).count(), applied, "node {node}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_that_apply_truncate_their_logs() {
    check_all_members_truncate(FollowerMode::Apply).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_that_keep_the_log_truncate_it() {
    check_all_members_truncate(FollowerMode::KeepLog).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_was_down_truncates_its_log_too() {
    let mut cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let leader = cluster.wait_for_leader().await;
    let group = cluster.group(leader).clone();
    let away = cluster.follower(leader);
    for from_log in [true, false] {
        propose(&group, "before").await;
        cluster.stop_node(away);
        propose(&group, "first").await;
        let through = group.applied();
        // While the leader's machine has not applied that far, its log is not truncated.
        cluster.recorder(leader).is_paused.store(from_log, Relaxed);
        let second = tokio::spawn({
            let group = group.clone();
            async move { propose(&group, "second").await }
        });
        wait_until("it is logged", || group.status().committed > through).await;
        let cutting = tokio::spawn({
            let group = group.clone();
            async move {
                group.propose_truncation(Bytes::from_static(b"flushed"), through, Bytes::from_static(b"cut")).await
            }
        });
        if !from_log {
            wait_until("the leader has cut", || group.status().first == through + 1).await;
        }
        cluster.start_node(away, &voters());
        wait_until("it has cut", || cluster.group(away).status().first == through + 1).await;
        if from_log {
            assert!(group.status().first <= through, "the leader has not");
            cluster.recorder(leader).is_paused.store(false, Relaxed);
        }
        second.await.expect("is logged");
        cutting.await.expect("runs").expect("is logged");
        assert_eq!(cluster.host(away).stats().snapshots_installed, u64::from(!from_log));
        wait_until("the leader has cut", || group.status().first == through + 1).await;
    }
    // The log and the snapshot lead to the same state.
    cluster.stop_node(leader);
    let other = voters().into_iter().find(|node| *node != leader && *node != away).expect("is there");
    cluster.wait_for_leader_among(|id| id != leader.0).await;
    cluster.start_node(leader, &voters());
    let mut left = Vec::new();
    for node in [away, other] {
        cluster.transfer_leadership(node).await;
        assert_eq!(cluster.wait_for_leader().await, node);
        let seen = cluster.recorder(node).calls();
        assert_eq!(seen.restored.last().map(|(_, data)| &data[..]), Some(&b"cut"[..]));
        left.push(seen.entries.iter().map(|(_, data)| data.clone()).collect::<Vec<_>>());
    }
    assert_eq!(left, [["second"], ["second"]]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_of_many_truncations_is_done() {
    let cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let leader = cluster.wait_for_leader().await;
    let group = cluster.group(leader).clone();
    let mut tasks = tokio::task::JoinSet::new();
    let mut last = 0;
    for n in 0..40 {
        last = propose(&group, format!("entry {n}")).await;
        let group = group.clone();
        let data = Bytes::from(format!("flushed {n}"));
        tasks.spawn(async move { group.propose_truncation(data, last, Bytes::from(format!("cut {last}"))).await });
    }
    assert!(tasks.join_all().await.iter().all(Result::is_ok));
    let end = propose(&group, "end").await;
    for node in voters() {
        wait_until("it is cut", || cluster.group(node).status().first > last).await;
        assert!(cluster.group(node).status().first <= end, "what no cut stands for stays");
    }
    cluster.transfer_leadership(cluster.follower(leader)).await;
    let leader = cluster.wait_for_leader().await;
    let restored = cluster.recorder(leader).calls().restored.clone();
    assert_eq!(restored.last().map(|(_, data)| data.clone()), Some(Bytes::from(format!("cut {last}"))));
    assert_eq!(cluster.recorder(leader).entries(), ["end"]);
}

#[tokio::test]
async fn a_pending_truncation_is_done_after_a_restart() {
    let mut node = SingleNode::new(settings());
    for follow in [FollowerMode::Apply, FollowerMode::KeepLog] {
        // Truncations start at ticks, and the first tick is far off.
        node.settings.tick = Duration::from_secs(20);
        let host = node.open_host();
        let (group, _) = open_recorded_as(&host, GROUP, &[ME], follow).expect("opens");
        wait_for_leadership(&group).await;
        propose(&group, "first").await;
        let through = group.applied();
        propose(&group, "second").await;
        let data = Bytes::from_static(b"flushed");
        group.propose_truncation(data, through, Bytes::from_static(b"cut")).await.expect("is logged");
        drop(host);

        node.settings = settings();
        let host = node.open_host();
        let (group, recorder) = open_recorded_as(&host, GROUP, &[ME], follow).expect("opens");
        assert!(group.status().first <= through, "it was not cut before");
        wait_for_leadership(&group).await;
        wait_until("it is cut", || group.status().first == through + 1).await;
        wait_until("one snapshot is there", || count_snapshots(node.dir.path()) == 1).await;
        propose(&group, "third").await;
        assert_eq!(recorder.entries().last().map(|data| &data[..]), Some(&b"third"[..]));
    }
}

#[tokio::test]
async fn invalid_truncations_are_refused() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (group, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&group).await;
    let last = propose(&group, "entry").await;
    let beyond = group.propose_truncation(Bytes::new(), last + 5, Bytes::new()).await;
    assert!(matches!(beyond, Err(ConsensusError::NotApplied { .. })), "{beyond:?}");
    let large = group.propose_truncation(Bytes::new(), last, Bytes::from(vec![0; 1 << 20])).await;
    assert!(matches!(large, Err(ConsensusError::TooLarge { .. })), "{large:?}");
    // A truncation that covers less than the snapshot has no effect.
    group.truncate_log(last, Bytes::from_static(b"newer")).await.expect("is cut");
    let old = group.propose_truncation(Bytes::from_static(b"flushed"), last - 1, Bytes::from_static(b"older")).await;
    let index = old.expect("is logged").index;
    let read = group.read_entry(index).expect("its data is there");
    assert_eq!(read, "flushed");
    propose(&group, "goes on").await;
    assert_eq!(group.status().first, last + 1);
}

#[tokio::test]
async fn elections_do_not_keep_journal_files() {
    let node = SingleNode::new(settings());
    let mut begins = Vec::new();
    for run in 0..30 {
        let follow = if run % 2 == 0 { FollowerMode::Apply } else { FollowerMode::KeepLog };
        let host = node.open_host();
        let (group, recorder) = open_recorded_as(&host, GROUP, &[ME], follow).expect("opens");
        wait_for_leadership(&group).await;
        match run {
            4 => {
                propose(&group, "data").await;
                truncate_at_applied(&group, recorder.snapshot(group.applied())).await.expect("is logged");
                wait_until("it is cut", || group.status().first == group.status().last + 1).await;
            }
            // There are more entries without data than may stay.
            15 | 29 => wait_until("it is cut", || group.status().first == group.status().last + 1).await,
            _ => {}
        }
        begins.push(group.status().first);
        if run == 29 {
            wait_until("it is restored", || recorder.count() == 1).await;
            assert_eq!(recorder.entries(), ["data"], "the snapshot is the same");
        }
        host.shutdown().await;
    }
    assert!(begins.is_sorted() && begins[0] == 2, "{begins:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_and_member_changes_do_not_keep_journal_files_on_followers() {
    for follow in [FollowerMode::Apply, FollowerMode::KeepLog] {
        let mut cluster = RaftTestCluster::with_mode(settings(), follow);
        cluster.wait_for_leader().await;
        cluster.start_node(LEARNER, &[]);
        for turn in 0..12 {
            cluster.transfer_leadership(voters()[turn % 2]).await;
            let leader = cluster.wait_for_leader().await;
            let group = cluster.group(leader);
            // An election may come in between.
            let _ = if turn % 2 == 0 { group.add_learner(LEARNER).await } else { group.remove_member(LEARNER).await };
        }
        for node in voters() {
            wait_until("it is cut", || cluster.group(node).status().first > 10).await;
        }
        let group = cluster.group(cluster.wait_for_leader().await).clone();
        let _ = group.add_learner(LEARNER).await;
        let last = propose(&group, "goes on").await;
        let all = [1, 2, 3, 4].map(NodeId);
        wait_until("all have it", || all.iter().all(|node| cluster.group(*node).status().committed >= last)).await;
    }
}

#[tokio::test]
async fn under_pressure_all_entries_without_data_are_truncated() {
    let mut settings = settings();
    settings.journal.segment_size = ByteSize(512 << 10);
    settings.journal.max_size = ByteSize::mib(4);
    let node = SingleNode::new(settings);
    for _ in 0..2 {
        let host = node.open_host();
        let (idle, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
        wait_for_leadership(&idle).await;
        host.shutdown().await;
    }
    let host = node.open_host();
    let (idle, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
    let (busy, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&idle).await;
    wait_for_leadership(&busy).await;
    let mut full = false;
    for n in 0..2000_u32 {
        full =
            matches!(busy.propose(Bytes::from(vec![n as u8; 64 << 10])).await, Err(ConsensusError::JournalFull { .. }));
        if full {
            break;
        }
    }
    assert!(full, "it never was full");
    wait_until("the idle one holds nothing", || idle.status().first == idle.status().last + 1).await;
    assert!(truncate_at_applied(&busy, "all of it").await.is_ok(), "there is always room for it");
    wait_until("there is room again", || host.stats().journal_segments <= 2).await;
    wait_until("there is no pressure", || host.journal_pressure().is_empty()).await;
    propose(&busy, "goes on").await;
}

#[tokio::test]
async fn under_pressure_a_truncation_entry_that_came_too_late_is_truncated() {
    let mut settings = settings();
    settings.journal.segment_size = ByteSize(512 << 10);
    settings.journal.max_size = ByteSize::mib(4);
    let node = SingleNode::new(settings);
    let host = node.open_host();
    let (idle, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
    let (busy, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&idle).await;
    wait_for_leadership(&busy).await;
    propose(&idle, "rows").await;
    let through = truncate_at_applied(&idle, "flushed").await.expect("is logged");
    let is_empty = || idle.status().first == idle.status().last + 1;
    wait_until("it is cut", is_empty).await;

    let again = idle
        .propose_truncation(Bytes::from_static(crate::world::FLUSH_PREFIX), through, Bytes::from_static(b"flushed"))
        .await;
    let index = again.expect("is logged").index;
    while busy.propose(Bytes::from(vec![1; 64 << 10])).await.is_ok() {}
    wait_until("the idle one holds nothing", || idle.status().first > index).await;
    wait_until("only the busy one must be flushed", || host.journal_pressure() == [GROUP]).await;
}

#[tokio::test]
async fn an_idle_group_keeps_no_journal_file() {
    let node = SingleNode::new(settings());
    let host = node.open_host();
    let (idle, _) = open_recorded(&host, GroupId(8), &[ME]).expect("opens");
    let (busy, _) = open_recorded(&host, GROUP, &[ME]).expect("opens");
    wait_for_leadership(&idle).await;
    wait_for_leadership(&busy).await;
    let kept = propose(&idle, "stays").await;
    for _ in 0..10 {
        propose(&busy, vec![7; 512 << 10]).await;
    }
    truncate_at_applied(&busy, "all of it").await.expect("truncates");
    let disk_bytes = || host.stats().journal_bytes + host.stats().journal_spare_bytes;
    wait_until("one short file is left", || disk_bytes() <= 128 << 10).await;
    assert_eq!(idle.read_entry(kept).expect("its log has it"), "stays");
}

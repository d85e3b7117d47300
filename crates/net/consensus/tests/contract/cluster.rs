//! Three nodes, and a network that loses messages.

use crate::world::{RaftTestCluster, TEST_TIMEOUT, deadline, propose, settings, voters, wait_until};
use bytes::Bytes;
use model::ByteSize;
use ouro_consensus::{ConsensusError, ConsensusSettings};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, timeout};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_is_elected_and_all_apply_the_same() {
    let cluster = RaftTestCluster::new(settings());
    let leader = cluster.wait_for_leader().await;
    for n in 0..50 {
        cluster.propose(format!("entry {n}")).await;
    }
    cluster.check_same_entries(50).await;
    let follower = cluster.group(cluster.follower(leader));
    let refused = follower.propose(Bytes::from_static(b"x")).await;
    assert!(matches!(refused, Err(ConsensusError::NotLeader { leader: Some(_), .. })), "{refused:?}");
    assert!(follower.read_index(deadline()).await.expect("is answered") >= 51, "followers read too");
    let stats = cluster.host(leader).stats();
    assert!(stats.batches_sent <= stats.messages_sent && stats.messages_dropped == 0, "{stats:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_knows_the_journals_of_its_live_followers() {
    let mut settings = settings();
    settings.journal.segment_size = ByteSize(512 << 10);
    let cluster = RaftTestCluster::new(settings);
    for _ in 0..8 {
        cluster.propose("x".repeat(256 << 10)).await;
    }
    let leader = cluster.wait_for_leader().await;
    let filled = || {
        let fills = cluster.group(leader).journal_fills().into_iter();
        Vec::from_iter(fills.filter(|(_, fill)| fill.used >= 2 << 20).map(|(node, _)| node))
    };
    wait_until("all three are known", || filled().len() == 3).await;

    let absent = cluster.follower(leader);
    cluster.partition(absent);
    wait_until("the absent follower does not count", || !filled().contains(&absent)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_of_many_entries_travel_together() {
    let cluster = RaftTestCluster::new(settings());
    let leader = cluster.wait_for_leader().await;
    let before = cluster.host(leader).stats();
    let mut tasks = tokio::task::JoinSet::new();
    for n in 0..500 {
        let group = cluster.group(leader).clone();
        tasks.spawn(async move { propose(&group, format!("entry {n}")).await });
    }
    tasks.join_all().await;
    let sent = cluster.host(leader).stats().batches_sent - before.batches_sent;
    assert!(sent < 500, "{sent} batches for 500 entries to two followers");
    wait_until("all have applied all", || voters().iter().all(|node| cluster.recorder(*node).count() == 500)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_cut_off_answers_nothing_and_loses_its_entries() {
    let cluster = RaftTestCluster::new(settings());
    let old = cluster.wait_for_leader().await;
    cluster.propose("before").await;
    cluster.check_same_entries(1).await;
    cluster.partition(old);
    let group = cluster.group(old).clone();
    let orphans: Vec<_> = (0..3)
        .map(|n| {
            let group = group.clone();
            tokio::spawn(async move { group.propose(Bytes::from(format!("orphan {n}"))).await })
        })
        .collect();
    let stale = group.read_index(Instant::now() + Duration::from_millis(100)).await;
    assert!(matches!(stale, Err(ConsensusError::Timeout { .. })), "{stale:?}");

    let new = cluster.wait_for_leader_among(|id| id != old.0).await;
    assert_ne!(new, old);
    let other = cluster.group(new).clone();
    for n in 0..5 {
        propose(&other, format!("after {n}")).await;
    }
    for orphan in orphans {
        let result = timeout(TEST_TIMEOUT, orphan).await.expect("ends").expect("runs");
        assert!(
            matches!(result, Err(ConsensusError::LeadershipLost { .. } | ConsensusError::NotLeader { .. })),
            "{result:?}"
        );
    }
    wait_until("it was told that it no longer leads", || {
        cluster.recorder(old).calls().leadership.last() == Some(&None)
    })
    .await;
    cluster.heal();
    cluster.check_same_entries(6).await;
    let entries = cluster.recorder(old).entries();
    assert!(entries.iter().all(|entry| !entry.starts_with(b"orphan")), "{entries:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflict_that_is_on_disk_is_overwritten_after_a_restart() {
    let mut cluster = RaftTestCluster::new(settings());
    let old = cluster.wait_for_leader().await;
    cluster.propose("before").await;
    cluster.check_same_entries(1).await;
    cluster.partition(old);
    let last = cluster.group(old).status().last;
    let orphan = tokio::spawn({
        let group = cluster.group(old).clone();
        async move { group.propose(Bytes::from_static(b"orphan")).await }
    });
    // The status changes once the round is written.
    wait_until("the orphan is on disk", || cluster.group(old).status().last > last).await;
    cluster.stop_node(old);
    drop(orphan);
    let new = cluster.wait_for_leader_among(|id| id != old.0).await;
    propose(cluster.group(new), "after").await;
    cluster.start_node(old, &voters());
    assert!(cluster.group(old).status().last > last, "the orphan is there after the restart");
    cluster.heal();
    cluster.propose("at last").await;
    cluster.check_same_entries(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_messages_only_cost_time() {
    let cluster = RaftTestCluster::new(settings());
    cluster.net.loss_interval.store(10, Relaxed);
    let mut logged = 0;
    while logged < 100 {
        let leader = cluster.wait_for_leader().await;
        let group = cluster.group(leader);
        match timeout(Duration::from_secs(5), group.propose(Bytes::from(format!("entry {logged}")))).await {
            Ok(Ok(_)) => logged += 1,
            Ok(Err(ConsensusError::NotLeader { .. } | ConsensusError::LeadershipLost { .. })) | Err(_) => {}
            Ok(Err(error)) => panic!("{error}"),
        }
    }
    cluster.net.loss_interval.store(0, Relaxed);
    let leader = cluster.wait_for_leader().await;
    let index = cluster.group(leader).read_index(deadline()).await.expect("is answered");
    wait_until("all have applied it", || voters().iter().all(|node| cluster.group(*node).applied() >= index)).await;
    // A proposal whose answer was lost may be logged twice.
    cluster.check_same_entries(100).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_stay_under_the_size_limit() {
    const ENTRY: usize = 128 << 10;
    let cluster = RaftTestCluster::new(settings());
    let leader = cluster.wait_for_leader().await;
    // A partitioned follower then has all entries to catch up with at once.
    let lags = cluster.follower(leader);
    cluster.partition(lags);
    let mut tasks = tokio::task::JoinSet::new();
    for n in 0..200_u8 {
        let group = cluster.group(leader).clone();
        tasks.spawn(async move { propose(&group, vec![n; ENTRY]).await });
    }
    let last = tasks.join_all().await.into_iter().max().expect("some");
    cluster.heal();
    wait_until("it caught up", || cluster.group(lags).applied() >= last).await;
    let largest = cluster.net.largest_batch.load(Relaxed);
    assert!(largest <= 4 << 20, "a batch had {largest} bytes");
}

async fn check_lagging_follower(settings: ConsensusSettings, entry: usize, count: usize, cut: bool) {
    let mut cluster = RaftTestCluster::new(settings);
    let leader = cluster.wait_for_leader().await;
    cluster.propose("first").await;
    cluster.check_same_entries(1).await;
    let lagging = cluster.follower(leader);
    cluster.stop_node(lagging);
    let mut through = 0;
    for n in 0..count {
        let index = cluster.propose(vec![n as u8; entry]).await;
        if n == count / 2 {
            through = index;
        }
    }
    if cut {
        for node in voters().into_iter().filter(|node| *node != lagging) {
            let group = cluster.group(node).clone();
            wait_until("it is applied", || group.applied() >= through).await;
            group.truncate_log(through, Bytes::from_static(b"half of it")).await.expect("is cut");
        }
    }
    cluster.start_node(lagging, &voters());
    let last = cluster.propose("last").await;
    wait_until("it caught up", || cluster.group(lagging).applied() >= last).await;
    let recorder = cluster.recorder(lagging);
    let restored = recorder.calls().restored.last().cloned();
    match cut {
        true => {
            assert_eq!(restored, Some((through, Bytes::from_static(b"half of it"))));
            assert_eq!(recorder.count(), count - count / 2);
            assert_eq!(cluster.host(lagging).stats().snapshots_installed, 1);
        }
        false => {
            assert_eq!(restored, None);
            assert_eq!(recorder.count(), count + 2);
        }
    }
    // The entries that it received are on its disk.
    cluster.stop_node(lagging);
    cluster.start_node(lagging, &voters());
    wait_until("it applied it again", || cluster.group(lagging).applied() >= last).await;
    assert_eq!(cluster.recorder(lagging).entries().last().map(|data| &data[..]), Some(&b"last"[..]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lags_is_fed_the_log() {
    check_lagging_follower(settings(), 100, 40, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lags_is_fed_from_the_journal_where_memory_does_not_hold_it() {
    let settings = ConsensusSettings { cache: ByteSize(64 << 10), max_inflight: ByteSize(512 << 10), ..settings() };
    check_lagging_follower(settings, 100 << 10, 120, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lags_behind_a_cut_is_fed_the_snapshot_and_the_log() {
    check_lagging_follower(settings(), 1000, 40, true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lead_is_handed_over() {
    let cluster = RaftTestCluster::new(settings());
    let leader = cluster.wait_for_leader().await;
    cluster.propose("x").await;
    let to = cluster.follower(leader);
    cluster.group(leader).transfer_leadership(to).await.expect("is handed over");
    assert_eq!(cluster.wait_for_leader().await, to);
    propose(cluster.group(to), "y").await;
    cluster.check_same_entries(2).await;
    let refused = cluster.group(leader).transfer_leadership(leader).await;
    assert!(matches!(refused, Err(ConsensusError::NotLeader { .. })), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_messages_are_dropped() {
    let cluster = RaftTestCluster::new(settings());
    let leader = cluster.wait_for_leader().await;
    let host = cluster.host(leader);
    let from = cluster.follower(leader);
    for bad in [&b""[..], b"\x01", b"\x01garbage that is no message at all", b"\x02", &[0xff; 300]] {
        host.receive(from, Bytes::copy_from_slice(bad));
    }
    wait_until("they were looked at", || host.stats().messages_dropped >= 4).await;
    cluster.propose("goes on").await;
}

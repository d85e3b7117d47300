//! Machines with `FollowerMode::KeepLog`, which see the log only while their node leads.

use crate::world::{
    GROUP, ME, RaftTestCluster, SingleNode, TEST_TIMEOUT, deadline, numbered_entries, open_recorded_as, propose,
    settings, truncate_at_applied, voters, wait_for_leadership, wait_until,
};
use bytes::Bytes;
use ouro_consensus::{ConsensusError, FollowerMode, NodeId};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, timeout};

fn other_voters(node: NodeId) -> impl Iterator<Item = NodeId> {
    voters().into_iter().filter(move |other| *other != node)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_keep_the_log_and_apply_nothing() {
    let cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let leader = cluster.wait_for_leader().await;
    let mut last = 0;
    for text in numbered_entries(0..50) {
        last = cluster.propose(text).await;
    }
    assert_eq!(cluster.recorder(leader).entries(), numbered_entries(0..50));
    for node in other_voters(leader) {
        wait_until("the follower has it", || cluster.group(node).status().committed >= last).await;
        wait_until("memory holds none of it", || cluster.host(node).stats().cache_bytes == 0).await;
        assert_eq!(cluster.group(node).read_entry(last).expect("its log has it"), "entry 49");
        assert_eq!(cluster.group(node).applied(), 1);
        let refused =
            timeout(TEST_TIMEOUT, cluster.group(node).read_index(deadline())).await.expect("is answered at once");
        assert!(
            matches!(refused, Err(ConsensusError::NotLeader { leader: Some(found), .. }) if found == leader),
            "{refused:?}"
        );
        let seen = cluster.recorder(node).calls();
        assert!(seen.entries.is_empty() && seen.restored.is_empty() && seen.leadership.is_empty(), "{seen:?}");
    }
    assert!(cluster.group(leader).read_index(deadline()).await.expect("the leader answers") >= last);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_causes_no_message_of_its_own() {
    const ENTRIES: u64 = 100;
    // Nothing happens at ticks, so the test starts the election and no heartbeat is counted.
    let settings = ouro_consensus::ConsensusSettings { tick: Duration::from_secs(3600), ..settings() };
    let cluster = RaftTestCluster::with_mode(settings, FollowerMode::KeepLog);
    cluster.group(ME).campaign();
    wait_for_leadership(cluster.group(ME)).await;
    for text in numbered_entries(0..ENTRIES as usize) {
        propose(cluster.group(ME), text).await;
    }
    let sent = cluster.host(ME).stats().messages_sent;
    assert!(sent < 2 * ENTRIES + 20, "{sent} messages to two followers");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_replays_exactly_the_entries_after_the_snapshot() {
    let mut cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let old = cluster.wait_for_leader().await;
    for text in numbered_entries(0..10) {
        cluster.propose(text).await;
    }
    // The entry in between keeps the log from being truncated after the truncation entry.
    let group = cluster.group(old).clone();
    let through = group.applied();
    cluster.propose("entry 10").await;
    group
        .propose_truncation(Bytes::from_static(b"flushed"), through, Bytes::from_static(b"ten"))
        .await
        .expect("is logged");
    for text in numbered_entries(11..20) {
        cluster.propose(text).await;
    }
    wait_until("all have cut", || voters().iter().all(|node| cluster.group(*node).status().first == through + 1)).await;
    cluster.stop_node(old);

    let new = cluster.wait_for_leader_among(|id| id != old.0).await;
    {
        let seen = cluster.recorder(new).calls();
        assert_eq!(seen.restored, [(through, Bytes::from_static(b"ten"))]);
        assert_eq!((seen.applied_at_leadership.as_slice(), seen.flushed.len()), (&[10][..], 1));
        assert!(matches!(seen.leadership[..], [Some(_)]), "{:?}", seen.leadership);
    }
    propose(cluster.group(new), "entry 20").await;
    assert_eq!(cluster.recorder(new).entries(), numbered_entries(10..21));
    cluster.start_node(old, &voters());
    let last = propose(cluster.group(new), "entry 21").await;
    wait_until("the old one has it", || cluster.group(old).status().committed >= last).await;
    assert!(cluster.recorder(old).calls().restored.is_empty(), "it only follows");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposals_during_a_replay_are_answered_after_it() {
    let cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let old = cluster.wait_for_leader().await;
    for text in numbered_entries(0..10) {
        cluster.propose(text).await;
    }
    let new = cluster.follower(old);
    let last = cluster.group(old).status().last;
    cluster.recorder(new).is_paused.store(true, Relaxed);
    cluster.group(old).transfer_leadership(new).await.expect("is handed over");
    let group = cluster.group(new).clone();
    let proposing = tokio::spawn({
        let group = group.clone();
        async move {
            for text in numbered_entries(10..12) {
                group.propose(text).await.expect("is logged");
            }
        }
    });
    // The first entry of the new term, and the first proposal.
    let third = other_voters(new).find(|node| *node != old).expect("is there");
    wait_until("others have it", || cluster.group(third).status().last >= last + 2).await;
    let early = group.read_index(Instant::now() + Duration::from_millis(50)).await;
    assert!(matches!(early, Err(ConsensusError::Timeout { .. })), "{early:?}");
    assert!(!proposing.is_finished() && cluster.recorder(new).calls().leadership.is_empty());
    cluster.recorder(new).is_paused.store(false, Relaxed);
    timeout(TEST_TIMEOUT, proposing).await.expect("ends").expect("is answered");
    assert_eq!(cluster.recorder(new).entries(), numbered_entries(0..12));
    assert_eq!(cluster.recorder(new).calls().applied_at_leadership, [10]);
    assert!(group.read_index(deadline()).await.is_ok());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replay_restarts_when_leadership_changes_meanwhile() {
    let cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let old = cluster.wait_for_leader().await;
    for text in numbered_entries(0..10) {
        cluster.propose(text).await;
    }
    let between = cluster.follower(old);
    let last = cluster.group(old).status().last;
    cluster.recorder(between).is_paused.store(true, Relaxed);
    cluster.group(old).transfer_leadership(between).await.expect("is handed over");
    let proposing = tokio::spawn({
        let group = cluster.group(between).clone();
        async move { group.propose(Bytes::from_static(b"entry 10")).await }
    });
    wait_until("others have it", || cluster.group(old).status().last >= last + 2).await;
    cluster.partition(between);
    let new = cluster.wait_for_leader_among(|id| id != between.0).await;
    wait_until("it knows that it leads no longer", || cluster.group(between).status().leader != Some(between)).await;
    let lost = timeout(TEST_TIMEOUT, proposing).await.expect("ends").expect("runs");
    assert!(matches!(lost, Err(ConsensusError::LeadershipLost { .. })), "{lost:?}");
    cluster.recorder(between).is_paused.store(false, Relaxed);
    wait_until("its machine knows", || cluster.recorder(between).calls().leadership == [None]).await;
    assert_eq!(cluster.recorder(new).entries(), numbered_entries(0..11), "what was lost to one is there all the same");
    cluster.heal();
    cluster.transfer_leadership(between).await;
    assert_eq!(cluster.wait_for_leader().await, between);
    assert_eq!(cluster.recorder(between).entries(), numbered_entries(0..11));
    assert_eq!(cluster.recorder(between).calls().restored.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_moves_back_and_forth() {
    let cluster = RaftTestCluster::with_mode(settings(), FollowerMode::KeepLog);
    let mut count = 0;
    for turn in 0..9 {
        cluster.transfer_leadership(voters()[turn % 2]).await;
        for text in numbered_entries(count..count + 5) {
            cluster.propose(text).await;
        }
        count += 5;
        let leader = cluster.wait_for_leader().await;
        wait_until("it has all", || cluster.recorder(leader).count() == count).await;
        assert_eq!(cluster.recorder(leader).entries(), numbered_entries(0..count));
        if turn % 3 == 2 {
            let snapshot = cluster.recorder(leader).snapshot(cluster.group(leader).applied());
            truncate_at_applied(cluster.group(leader), snapshot).await.expect("is logged");
        }
        for node in other_voters(leader) {
            wait_until("no other leads", || !matches!(cluster.recorder(node).calls().leadership.last(), Some(Some(_))))
                .await;
            assert_eq!(cluster.recorder(node).count(), 0);
        }
    }
}

#[tokio::test]
async fn a_single_node_replays_its_log_when_it_leads() {
    let node = SingleNode::new(settings());
    for run in 0..4 {
        let host = node.open_host();
        let (group, recorder) = open_recorded_as(&host, GROUP, &[ME], FollowerMode::KeepLog).expect("opens");
        wait_for_leadership(&group).await;
        propose(&group, format!("entry {run}")).await;
        assert_eq!(recorder.entries(), numbered_entries(0..run + 1));
        let told = { recorder.calls().leadership.clone() };
        assert!(matches!(told[..], [Some(_)]), "{told:?}");
        assert_eq!(recorder.calls().restored.len(), 1);
        assert!(group.read_index(deadline()).await.is_ok());
        if run == 1 {
            truncate_at_applied(&group, recorder.snapshot(group.applied())).await.expect("is logged");
        }
        match run % 2 {
            0 => drop(host),
            _ => host.shutdown().await,
        }
    }
}

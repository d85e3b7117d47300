//! Nodes that stop, are partitioned and lose messages for a while. Every acknowledged entry must be on all nodes, once
//! and in order.

use crate::world::{FLUSH_PREFIX, RaftTestCluster, deadline, settings, voters, wait_until};
use bytes::Bytes;
use ouro_consensus::{FollowerMode, NodeId, RaftGroup};
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::timeout;

/// The groups of the nodes that run.
type RunningGroups = Arc<Mutex<Vec<RaftGroup>>>;

async fn write_entries(writer: usize, running: RunningGroups, stop: Arc<AtomicBool>) -> Vec<Bytes> {
    let mut acknowledged = Vec::new();
    let mut serial = 0;
    while !stop.load(Relaxed) {
        let groups = running.lock().expect("sound").clone();
        for group in groups {
            let data = Bytes::from(format!("{writer}-{serial}"));
            serial += 1;
            // Entries are unique, so an unknown outcome does no harm.
            if let Ok(Ok(_)) = timeout(Duration::from_millis(500), group.propose(data.clone())).await {
                acknowledged.push(data);
            }
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    acknowledged
}

/// Checks that a read sees everything that was acknowledged before it started.
async fn check_reads(running: RunningGroups, stop: Arc<AtomicBool>) {
    while !stop.load(Relaxed) {
        let groups = running.lock().expect("sound").clone();
        let known = groups.iter().map(RaftGroup::applied).max().unwrap_or(0);
        for group in groups {
            let soon = tokio::time::Instant::now() + Duration::from_millis(200);
            if let Ok(index) = group.read_index(soon).await {
                assert!(index >= known, "a read at {index} missed {known}");
            }
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Truncates the logs of the other nodes.
async fn truncate_others(cluster: &RaftTestCluster, follow: FollowerMode, node: NodeId) {
    if follow == FollowerMode::KeepLog {
        let leader = timeout(Duration::from_secs(2), cluster.wait_for_leader_among(|id| id != node.0)).await;
        let Ok(leader) = leader else { return };
        let group = cluster.group(leader);
        let (through, snapshot) = cluster.recorder(leader).last_snapshot();
        let data = Bytes::from_static(FLUSH_PREFIX);
        let cutting = async {
            if group.propose_truncation(data, through, snapshot).await.is_ok() {
                wait_until("it is cut", || group.status().first > through).await;
            }
        };
        // Leadership may change meanwhile.
        let _ = timeout(Duration::from_secs(2), cutting).await;
        return;
    }
    for other in voters().into_iter().filter(|other| *other != node) {
        let through = cluster.group(other).applied();
        let snapshot = cluster.recorder(other).snapshot(through);
        cluster.group(other).truncate_log(through, snapshot).await.expect("is cut");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_lose_no_acknowledged_entry() {
    run_with_faults(FollowerMode::Apply, 42).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_lose_no_acknowledged_entry_with_keep_log() {
    run_with_faults(FollowerMode::KeepLog, 43).await;
}

async fn run_with_faults(follow: FollowerMode, seed: u8) {
    let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
    let mut cluster = RaftTestCluster::with_mode(settings(), follow);
    cluster.wait_for_leader().await;
    let running = RunningGroups::default();
    let stop = Arc::new(AtomicBool::new(false));
    let renew = |cluster: &RaftTestCluster| {
        let groups = cluster.nodes.values().map(|member| member.group.clone()).collect();
        *running.lock().expect("sound") = groups;
    };
    renew(&cluster);
    let writers: Vec<_> = (0..4).map(|n| tokio::spawn(write_entries(n, running.clone(), stop.clone()))).collect();
    let reader = tokio::spawn(check_reads(running.clone(), stop.clone()));
    let mut installed = 0;
    for turn in 0..16u64 {
        // Each node is a standby for two turns of three.
        voters().into_iter().for_each(|node| cluster.group(node).set_standby(!(turn + node.0).is_multiple_of(3)));
        let node = NodeId(1 + u64::from(rng.next_u32() % 3));
        match rng.next_u32() % 5 {
            0 => {
                installed += cluster.host(node).stats().snapshots_installed;
                cluster.stop_node(node);
                renew(&cluster);
                tokio::time::sleep(Duration::from_millis(300)).await;
                cluster.start_node(node, &voters());
                renew(&cluster);
            }
            1 => {
                cluster.partition(node);
                tokio::time::sleep(Duration::from_millis(600)).await;
                cluster.heal();
            }
            2 => {
                cluster.net.loss_interval.store(4, Relaxed);
                tokio::time::sleep(Duration::from_millis(400)).await;
                cluster.net.loss_interval.store(0, Relaxed);
            }
            3 => {
                // Partitioned long enough to need a snapshot: the others truncate their logs meanwhile.
                cluster.partition(node);
                tokio::time::sleep(Duration::from_millis(500)).await;
                truncate_others(&cluster, follow, node).await;
                cluster.heal();
            }
            _ => {
                let to = cluster.follower(node);
                let _ = timeout(Duration::from_millis(300), cluster.group(node).transfer_leadership(to)).await;
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    stop.store(true, Relaxed);
    reader.await.expect("reads are never stale");
    let mut acknowledged = Vec::new();
    for writer in writers {
        acknowledged.extend(writer.await.expect("runs"));
    }
    assert!(acknowledged.len() > 50, "only {} were acknowledged", acknowledged.len());

    // Once this entry is committed, all entries with unknown outcome are decided.
    while cluster.try_propose("end").await.is_err() {}
    let leader = cluster.wait_for_leader().await;
    let index = cluster.group(leader).read_index(deadline()).await.expect("is answered");
    installed += voters().iter().map(|node| cluster.host(*node).stats().snapshots_installed).sum::<u64>();
    assert!(installed > 0, "no snapshot was ever needed");
    let entries = cluster.recorder(leader).entries();
    match follow {
        FollowerMode::Apply => {
            wait_until("all have applied all", || voters().iter().all(|node| cluster.group(*node).applied() >= index))
                .await;
            cluster.check_same_entries(acknowledged.len()).await;
        }
        // With `KeepLog` each node sees the same entries once it leads.
        FollowerMode::KeepLog => {
            for node in voters() {
                cluster.transfer_leadership(node).await;
                assert_eq!(cluster.wait_for_leader().await, node);
                assert_eq!(cluster.recorder(node).entries(), entries, "node {node}");
            }
        }
    }
    let there: HashSet<_> = entries.iter().cloned().collect();
    let ends = entries.iter().filter(|entry| *entry == "end").count();
    assert_eq!(there.len() + ends, entries.len() + 1, "an entry is there twice");
    for entry in &acknowledged {
        assert!(there.contains(entry), "{entry:?} was acknowledged and is lost");
    }
}

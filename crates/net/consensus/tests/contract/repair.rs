//! Three replicas repair each other's files.

use crate::damage::{damage_text, long_entry};
use crate::world::{RaftTestCluster, TEST_TIMEOUT, settings, voters, wait_until};
use model::ByteSize;
use ouro_consensus::{FollowerMode, ForcedLeadership, NodeId};

const ENTRIES: usize = 6;
/// Damage that begins so far before a payload leaves its record without index and term.
const WITH_HEADER: usize = 40;
const MODES: [FollowerMode; 2] = [FollowerMode::Apply, FollowerMode::KeepLog];

/// Returns the cluster and the indexes of its entries, which all nodes but `absent` have.
async fn start_cluster(mode: FollowerMode, absent: Option<NodeId>) -> (RaftTestCluster, Vec<u64>) {
    let mut settings = settings();
    // Files of this size are never shrunk, so records stay where they are.
    settings.journal.segment_size = ByteSize(24 << 10);
    settings.journal.sync = false;
    settings.cache = ByteSize(0);
    let mut cluster = RaftTestCluster::with_mode(settings, mode);
    absent.into_iter().for_each(|node| cluster.partition(node));

    let mut indexes = Vec::new();
    for number in 0..ENTRIES {
        indexes.push(cluster.propose(long_entry(number)).await);
    }
    absent.into_iter().for_each(|node| cluster.stop_node(node));
    cluster.heal();
    let has_all = || cluster.nodes.values().all(|node| node.group.status().committed >= indexes[ENTRIES - 1]);
    wait_until("all have the entries", has_all).await;
    (cluster, indexes)
}

/// Each damage is a node, the number of an entry, and the damaged bytes before its payload.
async fn stop_and_damage(cluster: &mut RaftTestCluster, damages: &[(u64, usize, usize)]) {
    for node in cluster.nodes.keys().copied().map(NodeId).collect::<Vec<_>>() {
        cluster.host(node).shutdown().await;
        cluster.stop_node(node);
    }
    for (node, number, bytes_before) in damages {
        damage_text(cluster.dir(NodeId(*node)), &long_entry(*number), *bytes_before);
    }
}

fn start_nodes(cluster: &mut RaftTestCluster, nodes: &[u64]) {
    nodes.iter().for_each(|node| cluster.start_node(NodeId(*node), &voters()));
}

/// Checks that each node can lead with exactly these entries.
async fn check_every_replica(cluster: &RaftTestCluster, numbers: impl IntoIterator<Item = usize>) {
    let expected: Vec<String> = numbers.into_iter().map(long_entry).collect();
    for node in cluster.nodes.keys().copied().map(NodeId) {
        let lead_with_all = async {
            while cluster.wait_for_leader().await != node || cluster.recorder(node).entries() != expected {
                cluster.transfer_leadership(node).await;
                tokio::task::yield_now().await;
            }
        };
        let led = tokio::time::timeout(TEST_TIMEOUT, lead_with_all).await;
        assert!(led.is_ok(), "node {node} has {} entries", cluster.recorder(node).count());
    }
}

#[tokio::test]
async fn a_running_leader_steps_down_and_is_repaired() {
    for bytes_before in [0, WITH_HEADER] {
        let (cluster, indexes) = start_cluster(FollowerMode::KeepLog, None).await;
        let leader = cluster.wait_for_leader().await;
        let group = cluster.group(leader);
        let term = group.status().term;
        let handle = group.locate_entry(indexes[2]).expect("is there");

        damage_text(cluster.dir(leader), &long_entry(2), bytes_before);
        wait_until("the handle reads again", || handle.read().is_ok_and(|data| data == long_entry(2))).await;
        wait_until("another term begins", || group.status().term > term).await;
        check_every_replica(&cluster, 0..ENTRIES).await;
    }
}

#[tokio::test]
async fn damage_that_nobody_reads_is_repaired() {
    let (cluster, indexes) = start_cluster(FollowerMode::Apply, None).await;
    cluster.check_same_entries(ENTRIES).await;
    let node = cluster.follower(cluster.wait_for_leader().await);
    cluster.group(node).truncate_log(indexes[1], cluster.recorder(node).snapshot(indexes[1])).await.expect("is cut");

    // One is in the snapshot, and one in the log.
    damage_text(cluster.dir(node), &long_entry(0), 0);
    damage_text(cluster.dir(node), &long_entry(4), 0);
    wait_until("both are repaired", || cluster.host(node).stats().repairs == 2).await;
    assert_eq!(cluster.group(node).read_entry(indexes[4]).expect("reads"), long_entry(4));
}

#[tokio::test]
async fn one_good_copy_of_each_entry_is_enough() {
    let third = Some(NodeId(3));
    for (absent, damages) in [
        (None, &[(1, 1, 0), (2, 3, 0), (3, 5, 0)][..]),
        (None, &[(1, 1, WITH_HEADER), (2, 4, WITH_HEADER)]),
        (third, &[(1, 1, 0), (2, 5, 0)]),
        // The last good copy of the later entry is in a journal that was replaced.
        (third, &[(1, 1, WITH_HEADER), (2, 4, 0)]),
    ] {
        for mode in MODES {
            let (mut cluster, _) = start_cluster(mode, absent).await;
            stop_and_damage(&mut cluster, damages).await;
            start_nodes(&mut cluster, &[1, 2, 3]);
            check_every_replica(&cluster, 0..ENTRIES).await;
        }
    }
}

#[tokio::test]
async fn a_replica_does_not_vote_with_a_log_that_it_has_forgotten() {
    let (mut cluster, _) = start_cluster(FollowerMode::KeepLog, Some(NodeId(3))).await;
    stop_and_damage(&mut cluster, &[(1, 0, WITH_HEADER)]).await;
    start_nodes(&mut cluster, &[1, 3]);
    wait_until("node 3 has asked for votes", || cluster.host(NodeId(1)).stats().messages_received >= 3).await;
    assert!(cluster.nodes.values().all(|node| node.group.status().leader.is_none()));
    assert!(cluster.group(NodeId(1)).damage().is_pending());

    // It remembers that through a restart.
    stop_and_damage(&mut cluster, &[]).await;
    start_nodes(&mut cluster, &[1, 3, 2]);
    check_every_replica(&cluster, 0..ENTRIES).await;
}

#[tokio::test]
async fn a_damaged_replica_can_be_forced_to_lead() {
    for (bytes_before, expected) in [(0, &[0, 1, 3, 4, 5][..]), (WITH_HEADER, &[0, 1])] {
        let (mut cluster, _) = start_cluster(FollowerMode::KeepLog, None).await;
        stop_and_damage(&mut cluster, &[(1, 2, bytes_before)]).await;
        start_nodes(&mut cluster, &[1]);
        cluster.group(NodeId(1)).force_leadership(ForcedLeadership::default()).await.expect("is forced");
        check_every_replica(&cluster, expected.iter().copied()).await;
    }
}

#[tokio::test]
async fn an_entry_without_any_good_copy_costs_no_other() {
    for mode in MODES {
        let (mut cluster, _) = start_cluster(mode, Some(NodeId(3))).await;
        stop_and_damage(&mut cluster, &[(1, 2, 0), (2, 2, 0)]).await;
        start_nodes(&mut cluster, &[1, 2, 3]);
        check_every_replica(&cluster, [0, 1, 3, 4, 5]).await;
    }
}

#[tokio::test]
async fn snapshots_of_others_replace_a_damaged_entry_or_snapshot() {
    for truncated in [&[2, 3][..], &[1, 2, 3]] {
        let (mut cluster, indexes) = start_cluster(FollowerMode::Apply, None).await;
        cluster.check_same_entries(ENTRIES).await;
        for node in truncated.iter().copied().map(NodeId) {
            let snapshot = cluster.recorder(node).snapshot(indexes[3]);
            cluster.group(node).truncate_log(indexes[3], snapshot).await.expect("is cut");
        }
        stop_and_damage(&mut cluster, &[(1, 2, 0)]).await;
        start_nodes(&mut cluster, &[1, 2, 3]);
        check_every_replica(&cluster, 0..ENTRIES).await;
    }
}

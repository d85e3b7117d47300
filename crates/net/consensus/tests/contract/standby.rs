//! Followers with `FollowerMode::KeepLog` that apply the log before they lead.

use crate::world::{
    CallRecorder, GROUP, ME, RaftTestCluster, SingleNode, TestNetwork, deadline, open_recorded_as, open_with_recorder,
    propose, settings, truncate_at_applied, wait_for_leadership, wait_until,
};
use ouro_consensus::stepper::HostStepper;
use ouro_consensus::{ConsensusError, ConsensusSettings, FollowerMode, ForcedLeadership, NoPeers, NodeId, RaftHost};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const STANDBY: NodeId = NodeId(2);

/// `ME` leads, and the standby has applied the entry "a". No election starts by itself.
async fn start_cluster() -> RaftTestCluster {
    let settings = ConsensusSettings { election_ticks: 100_000, ..settings() };
    let cluster = RaftTestCluster::with_mode(settings, FollowerMode::KeepLog);
    cluster.group(ME).campaign();
    let index = cluster.propose("a").await;
    cluster.group(STANDBY).set_standby(true);
    wait_for_standby(&cluster, index).await;
    cluster
}

async fn wait_for_standby(cluster: &RaftTestCluster, index: u64) {
    wait_until("the standby has caught up", || cluster.group(STANDBY).has_replayed(index)).await;
}

async fn propose_and_truncate(cluster: &RaftTestCluster, data: &'static str) -> u64 {
    let index = cluster.propose(data).await;
    truncate_at_applied(cluster.group(ME), cluster.recorder(ME).snapshot(index)).await.expect("is logged");
    wait_until("the leader has truncated", || cluster.group(ME).status().first > index).await;
    index
}

#[tokio::test]
async fn a_standby_leads_without_another_replay() {
    let cluster = start_cluster().await;
    let index = propose_and_truncate(&cluster, "b").await;
    wait_until("the standby has truncated", || cluster.group(STANDBY).status().first > index).await;
    let read = cluster.group(STANDBY).read_index(deadline()).await;
    assert!(matches!(read, Err(ConsensusError::NotLeader { .. })), "{read:?}");

    cluster.propose("c").await;
    cluster.transfer_leadership(STANDBY).await;
    cluster.propose("d").await;
    assert_eq!(cluster.recorder(STANDBY).entries(), ["a", "b", "c", "d"]);
    assert_eq!(cluster.recorder(STANDBY).calls().restored.len(), 1);
    assert_eq!(cluster.recorder(STANDBY).calls().applied_at_leadership, [3]);
    assert!(!cluster.group(STANDBY).is_standby());
}

#[tokio::test]
async fn a_former_standby_drops_its_state() {
    let cluster = start_cluster().await;
    cluster.group(STANDBY).set_standby(false);
    wait_until("the state is dropped", || cluster.recorder(STANDBY).count() == 0).await;
    assert!(!cluster.group(STANDBY).has_replayed(0));

    cluster.transfer_leadership(STANDBY).await;
    cluster.propose("b").await;
    assert_eq!(cluster.recorder(STANDBY).entries(), ["a", "b"]);
}

#[tokio::test]
async fn a_standby_starts_again_from_a_received_snapshot() {
    let cluster = start_cluster().await;
    cluster.partition(STANDBY);
    propose_and_truncate(&cluster, "b").await;
    cluster.heal();

    wait_for_standby(&cluster, cluster.propose("c").await).await;
    assert_eq!(cluster.recorder(STANDBY).entries(), ["a", "b", "c"]);
}

#[tokio::test]
async fn a_stuck_standby_does_not_keep_the_log() {
    let cluster = start_cluster().await;
    cluster.recorder(STANDBY).is_paused.store(true, Relaxed);
    propose_and_truncate(&cluster, "b").await;
    let index = propose_and_truncate(&cluster, "c").await;
    wait_until("the standby has truncated", || cluster.group(STANDBY).status().first > index).await;

    cluster.recorder(STANDBY).is_paused.store(false, Relaxed);
    wait_for_standby(&cluster, cluster.propose("d").await).await;
    assert_eq!(cluster.recorder(STANDBY).entries(), ["a", "b", "c", "d"]);
}

#[tokio::test]
async fn a_replay_of_large_entries_takes_short_turns() {
    let node = SingleNode::new(ConsensusSettings { apply_threads: 1, ..settings() });
    let host = node.open_host();
    let (group, _) = open_recorded_as(&host, GROUP, &[ME], FollowerMode::KeepLog).expect("opens");
    wait_for_leadership(&group).await;
    for _ in 0..3 {
        propose(&group, vec![b'x'; 100_000]).await;
    }
    host.shutdown().await;

    let opened =
        RaftHost::open_stepped(node.dir.path(), ME, node.settings.clone(), Arc::new(NoPeers), node.faults.clone(), 1);
    let (host, mut stepper) = opened.expect("opens");
    let recorder = CallRecorder::default();
    open_with_recorder(&host, GROUP, &[ME], FollowerMode::KeepLog, &recorder).expect("opens");
    wait_until("the log is replayed", || {
        let before = recorder.count();
        stepper.run_round().expect("runs");
        stepper.run_apply_turn(0);
        assert!(recorder.count() <= before + 1);
        recorder.count() == 3
    })
    .await;
}

#[tokio::test]
async fn a_standby_is_restored_again_in_a_recovery() {
    let cluster = start_cluster().await;
    cluster.partition(STANDBY);
    cluster.group(STANDBY).force_leadership(ForcedLeadership::default()).await.expect("is forced");
    cluster.wait_for_leader_among(|node| node == STANDBY.0).await;
    assert_eq!(cluster.recorder(STANDBY).entries(), ["a"]);
    assert_eq!(cluster.recorder(STANDBY).calls().restored.len(), 2);
}

pub async fn run_ticks(steppers: &mut [HostStepper], ticks: usize) {
    for _ in 0..ticks {
        tokio::time::advance(settings().tick).await;
        for stepper in &mut *steppers {
            stepper.run_round().expect("runs");
        }
    }
}

/// Any other follower waits for 100 to 199 ticks.
#[tokio::test(start_paused = true)]
async fn a_standby_campaigns_as_soon_as_voters_accept_candidates() {
    for seed in 0..3 {
        let network = Arc::new(TestNetwork::default());
        let voters = [ME, STANDBY];
        let nodes = voters.map(|_| SingleNode::new(ConsensusSettings { election_ticks: 100, ..settings() }));
        let mut steppers = Vec::new();
        let [leader, standby] = [0, 1].map(|at: usize| {
            let (host, stepper) = network.add_stepped_host(voters[at], &nodes[at], seed);
            steppers.push(stepper);
            open_recorded_as(&host, GROUP, &voters, FollowerMode::KeepLog).expect("opens").0
        });
        run_ticks(&mut steppers, 2).await;
        leader.campaign();
        standby.set_standby(true);
        run_ticks(&mut steppers, 20).await;

        // The leader is suspended. A candidate knows no leader.
        run_ticks(&mut steppers[1..], 95).await;
        assert_eq!(standby.status().leader, Some(ME), "seed {seed}");
        run_ticks(&mut steppers[1..], 10).await;
        assert_eq!(standby.status().leader, None, "seed {seed}");
    }
}

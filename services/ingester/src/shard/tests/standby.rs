//! A shard on two nodes, of which the follower is asked for a head.

use super::*;
use crate::handover::serve_or_yield;
use crate::standby_heads::StandbyHeads;
use crate::standby_lease::STANDBY_LEASE;
use model::{ByteSize, GroupId};
use transport::v1::{StandbyReply, StandbyRequest};

const VOTERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

type RunningHosts = Arc<Mutex<HashMap<NodeId, RaftHost>>>;

struct DirectTransport(NodeId, RunningHosts);

impl consensus::RaftTransport for DirectTransport {
    fn send(&self, to: NodeId, messages: Bytes) {
        if let Some(host) = model::lock(&self.1).get(&to) {
            host.receive(self.0, messages);
        }
    }
}

struct ShardPair {
    leader: Arc<LocalShard>,
    follower: Arc<LocalShard>,
    heads: StandbyHeads,
    hosts: RunningHosts,
    _dirs: [tempfile::TempDir; 2],
}

impl ShardPair {
    async fn start() -> ShardPair {
        let dirs = VOTERS.map(|_| tempfile::tempdir().expect("a folder"));
        let hosts = RunningHosts::default();
        let tick = Duration::from_millis(10);
        let settings = consensus::ConsensusSettings { tick, election_ticks: 100_000, ..Default::default() };
        let [leader, follower] = VOTERS.map(|me| {
            let transport = Arc::new(DirectTransport(me, hosts.clone()));
            let host = RaftHost::open(dirs[me.0 as usize - 1].path(), me, settings.clone(), transport).expect("opens");
            model::lock(&hosts).insert(me, host.clone());
            open_replica(&host, me, &VOTERS, &FlushSettings::default())
        });
        group(&leader).campaign();
        wait_until(|| leader.is_serving()).await;

        let heads = StandbyHeads { shards: Arc::default(), limit: ByteSize::mib(4) };
        heads.shards.add(follower.clone());
        ShardPair { leader, follower, heads, hosts, _dirs: dirs }
    }

    async fn ask(&self, head_bytes: Option<u64>, is_successor: bool) -> StandbyReply {
        let request = StandbyRequest { group: self.leader.id.group().0, head_bytes, is_successor };
        self.heads.answer(request).await.expect("is answered")
    }

    /// Returns once the follower has the line in its head.
    async fn push_line(&self, n: u8) {
        let logged = group(&self.leader).propose(ShardLogEntry::encode_batches(&[one_line_batch(n)])).await;
        let index = logged.expect("logged").index;
        wait_until(|| group(&self.follower).has_replayed(index)).await;
    }

    async fn offer_follower(&self, is_ready: bool) -> bool {
        let reply = StandbyReply { is_standby: true, is_ready, spare_bytes: 0 };
        serve_or_yield(&self.leader, group(&self.leader), std::future::ready(Some((VOTERS[1], reply)))).await
    }

    async fn stop(self) {
        let hosts = std::mem::take(&mut *model::lock(&self.hosts));
        for host in hosts.into_values() {
            host.shutdown().await;
        }
    }
}

fn group(shard: &LocalShard) -> &RaftGroup {
    shard.group().expect("attached")
}

async fn wait_until(is_done: impl Fn() -> bool) {
    let begun = Instant::now();
    while !is_done() {
        assert!(begun.elapsed() < Duration::from_secs(60), "waited too long");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

#[tokio::test]
async fn a_standby_keeps_its_head_through_a_flush_and_a_transfer() {
    let pair = ShardPair::start().await;
    pair.ask(Some(0), false).await;
    pair.push_line(1).await;
    let head = pair.follower.head();

    let through = pair.leader.freeze_for_flush().await.expect("sound").expect("there are rows").through;
    pair.push_line(2).await;
    let entry = ShardLogEntry::Flushed { through, version: 1 }.encode();
    let snapshot = pair.leader.snapshot(FlushPosition { through, version: 1 });
    group(&pair.leader).propose_truncation(entry, through, snapshot).await.expect("logged");
    pair.push_line(1).await;
    assert!(pair.follower.view().is_err(), "a standby answers no query");
    assert_eq!(pair.heads.shards.serving_bytes(), 0);

    group(&pair.leader).transfer_leadership(VOTERS[1]).await.expect("is handed over");
    wait_until(|| pair.follower.is_serving()).await;
    assert!(Arc::ptr_eq(&head, &pair.follower.head()), "the head was rebuilt");
    let rest = pair.follower.freeze_for_flush().await.expect("sound").expect("there are rows");
    assert_eq!((rest.after, count_rows(&rest)), (through, 1));
    pair.stop().await;
}

#[tokio::test]
async fn a_standby_needs_spare_memory() {
    let mut pair = ShardPair::start().await;
    for group in [0, GroupId::CONTROL.0, u64::MAX] {
        assert!(pair.heads.answer(StandbyRequest { group, head_bytes: Some(0), is_successor: true }).await.is_err());
    }
    for (head_bytes, is_standby) in
        [(None, false), (Some(u64::MAX), false), (Some(4 << 20), false), (Some(1 << 20), true)]
    {
        assert_eq!(pair.ask(head_bytes, false).await.is_standby, is_standby, "{head_bytes:?}");
    }
    pair.push_line(1).await;
    assert!(pair.ask(None, false).await.is_ready);

    pair.heads.limit = ByteSize(1);
    pair.heads.expire_leases();
    wait_until(|| pair.follower.stats().rows == 0).await;
    pair.stop().await;
}

#[tokio::test]
async fn a_successor_needs_its_parts_and_a_lease_but_no_spare_memory() {
    let mut pair = ShardPair::start().await;
    pair.heads.limit = ByteSize(1);
    pair.ask(Some(1 << 20), true).await;
    pair.push_line(1).await;
    assert!(!pair.ask(None, true).await.is_ready);
    pair.follower.standby.finish_parts();
    assert!(pair.ask(None, true).await.is_ready);

    tokio::time::pause();
    pair.ask(Some(1 << 20), true).await;
    pair.heads.expire_leases();
    assert!(group(&pair.follower).is_standby());
    tokio::time::advance(STANDBY_LEASE).await;
    pair.heads.expire_leases();
    assert!(!group(&pair.follower).is_standby());
    pair.stop().await;
}

#[tokio::test]
async fn a_leader_yields_only_without_a_head_and_to_a_ready_standby() {
    let pair = ShardPair::start().await;
    pair.ask(Some(0), false).await;
    pair.push_line(1).await;
    assert!(pair.offer_follower(true).await);

    // As during a replay, Raft leads and the shard does not serve.
    pair.leader.change_leadership(None);
    assert!(!pair.offer_follower(false).await);
    assert_eq!(group(&pair.leader).status().leader, Some(VOTERS[0]));

    assert!(!pair.offer_follower(true).await);
    wait_until(|| pair.follower.is_serving()).await;
    assert_eq!(pair.follower.stats().rows, 1);
    pair.stop().await;
}

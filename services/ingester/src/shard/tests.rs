//! A shard on a single-node log, with flushes by another leader.

mod backlog;
mod deleted_rows;
mod head_memory;
mod lost_entries;
mod routes;
mod standby;

use super::*;
use consensus::{CommittedEntry, FollowerMode, NoPeers, NodeId, RaftHost, StateMachine};
use model::{Signal, TenantId};
use prost::Message;
use std::path::Path;
use wire::batch::{BatchHeader, ShardBatch};
use wire::loki::LokiPushBuilder;

struct TestShardMachine(Arc<LocalShard>);

impl StateMachine for TestShardMachine {
    fn follower_mode(&self) -> FollowerMode {
        FollowerMode::KeepLog
    }

    fn on_open(&mut self, group: &RaftGroup) {
        self.0.set_group(group.clone());
    }

    fn apply(&mut self, entry: CommittedEntry) -> Bytes {
        self.0.apply(entry).encode_to_vec().into()
    }

    fn restore(&mut self, index: u64, snapshot: Bytes) {
        self.0.restore(index, snapshot, FlushPosition::default());
    }

    fn on_leadership(&mut self, term: Option<u64>) {
        self.0.change_leadership(term);
    }
}

fn new_context(pool: model::ByteSize) -> HeadContext {
    HeadContext {
        limits: Arc::default(),
        pool: Arc::new(block::HeadPartPool::new(pool)),
        series_memory: signals::SeriesMemory::new(model::ByteSize::mib(1024)),
        wake_part_worker: Arc::new(|| ()),
    }
}

fn open_replica(host: &RaftHost, me: NodeId, voters: &[NodeId], flush: &FlushSettings) -> Arc<LocalShard> {
    let id = ShardId::new(Signal::Logs, 0);
    let signal = builtin_signals::default_registry().get(id.signal).expect("built in").clone();
    let context = new_context(model::ByteSize::mib(64));
    let shard = LocalShard::new(id, me, signal, &context, flush);
    host.open_group(id.group(), voters, Box::new(TestShardMachine(shard.clone()))).expect("a group");
    shard
}

async fn open_shard(dir: &Path, flush: &FlushSettings) -> (RaftHost, Arc<LocalShard>) {
    let me = NodeId(1);
    let host = RaftHost::open(dir, me, consensus::ConsensusSettings::default(), Arc::new(NoPeers)).expect("opens");
    let shard = open_replica(&host, me, &[me], flush);
    crate::leadership::wait_for_leadership(shard.group().expect("attached"), &shard.leading_term).await.expect("leads");
    (host, shard)
}

fn count_rows(frozen: &FrozenRows) -> u64 {
    frozen.rows.encode().expect("encodes").iter().map(|part| part.rows).sum()
}

/// A batch with one line.
fn one_line_batch(n: u8) -> ShardBatch {
    let labels = "{a=\"b\"}";
    let mut builder = LokiPushBuilder::new();
    builder.begin_stream(labels);
    builder.entry(i64::from(n), &format!("line {n}"), []);
    let body = builder.finish();
    let tenant = TenantId::new("t").expect("a tenant");
    let header = BatchHeader::of_loki_push(BatchId(n.into()), tenant, &body).expect("a push");
    ShardBatch { header, payload: encoding::snappy::compress(&body).into() }
}

/// A repeated batch is logged twice and stored once. That must stay so when another leader's flush forces this node to
/// rebuild its head, whether that flush ended before the first copy or between the two.
#[tokio::test]
async fn a_repeated_batch_is_stored_once_after_a_rebuild() {
    for (flushed_batches, rows) in [(1, 3), (2, 2)] {
        let dir = tempfile::tempdir().expect("a folder");
        let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
        let group = shard.group().expect("attached");
        let mut indexes = Vec::new();
        for n in [1, 2, 3, 2, 4] {
            let proposed = group.propose(ShardLogEntry::encode_batches(&[one_line_batch(n)])).await.expect("logged");
            indexes.push(proposed.index);
        }
        assert_eq!(shard.stats().rows, 4);
        let flushed = FlushPosition { through: indexes[flushed_batches - 1], version: 1 };
        let entry = ShardLogEntry::Flushed { through: flushed.through, version: 1 }.encode();
        group.propose_truncation(entry, flushed.through, shard.snapshot(flushed)).await.expect("logged");
        assert_eq!(shard.stats().rows, rows, "{flushed_batches} batches are flushed");
        host.shutdown().await;
    }
}

#[tokio::test]
async fn a_shard_lacks_a_tenant_only_while_it_serves_and_has_flushed_its_rows() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    let group = shard.group().expect("attached");
    let batch = one_line_batch(1);
    let tenant = batch.header.tenant.clone();
    assert!(shard.lacks_rows_of(&tenant));

    let through = group.propose(ShardLogEntry::encode_batches(&[batch])).await.expect("logged").index;
    assert!(!shard.lacks_rows_of(&tenant));
    shard.log_flushed(FlushPosition { through, version: 1 }, through).await.expect("logged");
    assert!(shard.lacks_rows_of(&tenant));

    shard.change_leadership(None);
    assert!(!shard.lacks_rows_of(&tenant));
    host.shutdown().await;
}

#[tokio::test]
async fn listed_guests_follow_the_log_and_survive_in_snapshots() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    let term = shard.leading_term.borrow().expect("leads");
    let [kept, dropped, late] = ["kept", "dropped", "late"].map(|name| TenantId::new(name).expect("a name"));
    for entry in [
        ShardLogEntry::GuestListed { term, tenant: kept.clone() },
        ShardLogEntry::GuestListed { term, tenant: dropped },
        ShardLogEntry::GuestListed { term: term - 1, tenant: late.clone() },
        ShardLogEntry::GuestsKept(vec![kept.clone(), late]),
    ] {
        shard.log_urgent(entry).await.expect("logged");
    }

    let snapshot = shard.snapshot(FlushPosition::default());
    assert!((1..snapshot.len()).all(|len| shard_snapshot::decode_snapshot(snapshot.slice(..len)).is_none()));
    shard.restore(0, snapshot, FlushPosition::default());
    assert_eq!(shard.lock().listed_guests, BTreeSet::from([kept]));
    host.shutdown().await;
}

/// Frozen rows never exceed the size of a segment, even if the object store is unavailable or the log is replayed, and
/// each part begins where the one before ended.
#[tokio::test]
async fn a_head_is_frozen_when_it_has_enough_rows_for_a_segment() {
    let flush = FlushSettings { rows: 2, ..FlushSettings::default() };
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_shard(dir.path(), &flush).await;
    for n in 1..=5 {
        let group = shard.group().expect("attached");
        group.propose(ShardLogEntry::encode_batches(&[one_line_batch(n)])).await.expect("logged");
    }
    let counts = |shard: &LocalShard| (shard.stats().rows, shard.stats().active_rows);
    assert_eq!(counts(&shard), (5, 1));
    host.shutdown().await;
    let (host, shard) = open_shard(dir.path(), &flush).await;
    assert_eq!(counts(&shard), (5, 1));
    let mut flushed = FlushPosition::default();
    for rows in [2, 2, 1] {
        let frozen = shard.next_to_flush().expect("sound").expect("there are rows");
        assert_eq!((count_rows(&frozen), frozen.after), (rows, flushed.through));
        // It stays the next one until it is flushed.
        assert_eq!(shard.next_to_flush().expect("sound").expect("there are rows").through, frozen.through);
        flushed = FlushPosition { through: frozen.through, version: flushed.version + 1 };
        let entry = ShardLogEntry::Flushed { through: flushed.through, version: flushed.version }.encode();
        let group = shard.group().expect("attached");
        group.propose_truncation(entry, flushed.through, shard.snapshot(flushed)).await.expect("logged");
    }
    assert!(shard.next_to_flush().expect("sound").is_none());
    assert_eq!(counts(&shard), (0, 0));
    host.shutdown().await;
}

#[tokio::test]
async fn batches_in_zstd_are_replayed() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    let body = one_line_batch(1).body().expect("decompresses");
    let payload = wire::payload::compress(&body, wire::payload::PayloadCompression::Zstd);
    let entry = ShardLogEntry::encode_batches(&[ShardBatch { payload, ..one_line_batch(1) }, one_line_batch(2)]);
    shard.group().expect("attached").propose(entry).await.expect("logged");
    host.shutdown().await;

    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    let frozen = shard.next_to_flush().expect("sound").expect("there are rows");
    assert_eq!(count_rows(&frozen), 2);
    host.shutdown().await;
}

#[tokio::test]
async fn new_rows_never_get_flushed_indexes() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    shard.restore(2, Bytes::new(), FlushPosition { through: 9, version: 1 });
    shard.skip_flushed_indexes().await.expect("skips");
    let group = shard.group().expect("attached");
    group.propose(ShardLogEntry::encode_batches(&[one_line_batch(1)])).await.expect("logged");
    assert_eq!(shard.stats().rows, 1);
    host.shutdown().await;
}

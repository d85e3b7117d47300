//! Tests `distributor.compression`, also with leaders that refuse Zstandard.

use crate::agent::{TestAgent, decode_lines, encode_logs};
use crate::shards::RecordingShards;
use control::placement::{PlacementCommand, PlacementTable};
use model::{Reason, ShardId};
use ouro_distributor::{CompressionSetting, DistributorSettings, LeaderAppender, ShardAppender};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status};
use transport::v1::ingest_server::{Ingest, IngestServer};
use transport::v1::{
    AppendReply, AppendRequest, FlushReply, FlushRequest, Outcome, RouteChange, RouteStepReply, RouteStepRequest,
    TakeRouteReply,
};
use wire::batch::{ShardBatch, ShardLogEntry};
use wire::payload::is_zstd;

const LINES: &[(i64, &str)] = &[(1, "first"), (2, "second")];

/// Pushes 20 streams for a tenant with this many shards, and returns the batches.
async fn push_streams(shards: u32, compression: CompressionSetting, accepts_zstd: bool) -> Vec<(ShardId, ShardBatch)> {
    let recorder = RecordingShards::new();
    recorder.accepts_zstd.store(accepts_zstd, Relaxed);
    push_streams_to(recorder, shards, compression).await
}

async fn push_streams_to(
    recorder: Arc<RecordingShards>,
    shards: u32,
    compression: CompressionSetting,
) -> Vec<(ShardId, ShardBatch)> {
    let settings = DistributorSettings { compression, ..DistributorSettings::default() };
    let agent = TestAgent::with(settings, &format!(r#"{{"defaults": {{"shards": {shards}}}}}"#), recorder);
    let labels: Vec<String> = (0..20).map(|n| format!(r#"{{app="web-{n}"}}"#)).collect();
    let streams: Vec<_> = labels.iter().map(|labels| (labels.as_str(), LINES)).collect();
    agent.push_logs(&encode_logs(&streams)).await.assert_status(204, &[]);
    let mut batches = agent.shards.batches();
    batches.sort_by_key(|(shard, _)| *shard);
    batches
}

#[tokio::test]
async fn batches_have_the_same_rows_and_ids_in_both_compressions() {
    for shards in [1, 3] {
        let zstd = push_streams(shards, CompressionSetting::Zstd, true).await;
        let refused = push_streams(shards, CompressionSetting::Zstd, false).await;
        let snappy = push_streams(shards, CompressionSetting::Snappy, true).await;
        assert_eq!(zstd.len(), shards as usize);
        for (((_, zstd), (_, refused)), (_, snappy)) in zstd.iter().zip(&refused).zip(&snappy) {
            assert!(is_zstd(&zstd.payload) && !is_zstd(&snappy.payload));
            assert_eq!((&refused.header, &refused.payload), (&zstd.header, &snappy.payload));
            assert_eq!(decode_lines(&zstd.body().expect("reads")), decode_lines(&snappy.body().expect("reads")));
            assert!(shards > 1 || zstd.header.id == snappy.header.id, "an undivided push is identified as received");
        }
    }
}

#[tokio::test]
async fn small_pushes_get_zstd_only_where_it_saves_traffic_between_zones() {
    let auto = DistributorSettings::default().compression;
    let mut cluster_ids = Vec::new();
    for (compression, is_remote, prefers_zstd, expected) in [
        (auto, false, false, false),
        (auto, true, false, false),
        (auto, true, true, true),
        (CompressionSetting::Snappy, true, true, false),
        (CompressionSetting::Zstd, false, false, true),
    ] {
        let recorder = RecordingShards::new();
        recorder.is_remote.store(is_remote, Relaxed);
        recorder.prefers_zstd.store(prefers_zstd, Relaxed);
        let (_, batch) = push_streams_to(recorder, 3, compression).await.remove(0);
        assert_eq!(is_zstd(&batch.payload), expected, "{compression:?} {is_remote} {prefers_zstd}");
        if compression == auto && is_remote {
            cluster_ids.push(batch.header.id);
        }
    }
    assert_eq!(cluster_ids[0], cluster_ids[1], "a retry is recognized after the choice has changed");
}

#[tokio::test]
async fn many_lines_get_zstd_unless_they_arrive_in_snappy() {
    let line = "a line ".repeat(100);
    let lines = Vec::from_iter((1..500).map(|time| (time, line.as_str())));
    let values = Vec::from_iter(lines.iter().map(|(time, line)| format!(r#"["{time}","{line}"]"#)));
    let json = format!(r#"{{"streams":[{{"stream":{{"app":"a"}},"values":[{}]}}]}}"#, values.join(","));
    for (compression, expected) in [(CompressionSetting::Auto, true), (CompressionSetting::Snappy, false)] {
        let settings = DistributorSettings { compression, ..DistributorSettings::default() };
        let agent = TestAgent::with(settings, "{}", RecordingShards::new());
        agent.push_logs(&encode_logs(&[(r#"{app="a"}"#, &lines)])).await.assert_status(204, &[]);
        agent
            .post("/loki/api/v1/push", &[("content-type", "application/json")], json.clone())
            .await
            .assert_status(204, &[]);
        let are_zstd = Vec::from_iter(agent.shards.batches().iter().map(|(_, batch)| is_zstd(&batch.payload)));
        assert_eq!(are_zstd, [false, expected], "{compression:?}");
    }
}

#[tokio::test]
async fn zstd_is_preferred_with_several_zones() {
    for (zones, expected) in [(["a", "a", "a"], false), (["a", "a", "b"], true)] {
        let mut table = PlacementTable::default();
        for (node, zone) in (1..).zip(zones) {
            table.apply(&PlacementCommand::RecordNode { node, name: format!("i-{node}"), zone: zone.into() }.encode());
        }
        let link = transport::link::select_per_request(|| None);
        let appender = LeaderAppender::new(mesh::ShardDirectory::for_ingester(link, Arc::new(table)));
        assert_eq!(appender.prefers_zstd(), expected, "{zones:?}");
    }
}

/// A leader that refuses Zstandard. It keeps the batches that it accepts.
#[derive(Default)]
struct SnappyLeader(Mutex<Vec<ShardBatch>>);

#[tonic::async_trait]
impl Ingest for SnappyLeader {
    async fn append(&self, request: Request<AppendRequest>) -> Result<Response<AppendReply>, Status> {
        let entry = request.into_inner().entry;
        let (false, Ok(ShardLogEntry::Batches(batches))) =
            (ShardLogEntry::has_zstd(&entry), ShardLogEntry::decode(entry))
        else {
            return Err(transport::status::grpc_status(Reason::BadInput, "unknown log entry"));
        };
        let outcomes = vec![Outcome::default(); batches.len()];
        self.0.lock().expect("not poisoned").extend(batches);
        Ok(Response::new(AppendReply { outcomes }))
    }

    async fn flush(&self, _: Request<FlushRequest>) -> Result<Response<FlushReply>, Status> {
        Ok(Response::new(FlushReply {}))
    }

    async fn take_route(&self, _: Request<RouteChange>) -> Result<Response<TakeRouteReply>, Status> {
        Err(Status::permission_denied("as in 0.4.0"))
    }

    async fn run_route_step(&self, _: Request<RouteStepRequest>) -> Result<Response<RouteStepReply>, Status> {
        Err(Status::permission_denied("as in 0.4.0"))
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_refuses_zstd_gets_snappy_for_a_while() {
    let leader = Arc::new(SnappyLeader::default());
    let link = transport::link::in_memory(IngestServer::from_arc(Arc::clone(&leader)));
    let appender = LeaderAppender::new(mesh::ShardDirectory::for_ingester(link, Arc::default()));
    let (shard, zstd) = push_streams(1, CompressionSetting::Zstd, true).await.remove(0);
    let (_, snappy) = push_streams(1, CompressionSetting::Snappy, true).await.remove(0);
    assert!(appender.accepts_zstd(shard));
    appender.append(shard, vec![zstd], Vec::new(), Instant::now() + Duration::from_secs(1)).await.expect("stored");
    assert_eq!(*leader.0.lock().expect("not poisoned"), [snappy]);
    assert!(!appender.accepts_zstd(shard));
    sleep(Duration::from_secs(10)).await;
    assert!(appender.accepts_zstd(shard), "the leader may have heard from its followers");
}

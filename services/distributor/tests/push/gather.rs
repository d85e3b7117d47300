//! Tests concurrent pushes: combining them into entries, limits, and timeouts.

use crate::agent::{LOKI_PATH, PROTOBUF_HEADER, TestAgent, encode_logs};
use crate::shards::RecordingShards;
use axum::body::{Body, Bytes};
use axum::http::Request;
use futures::future::join_all;
use futures::stream;
use model::{ByteSize, Reason};
use ouro_distributor::{AppendError, AppendOutcome, DistributorSettings};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::sleep;

fn encode_body(n: usize) -> Vec<u8> {
    encode_logs(&[(r#"{app="web"}"#, &[(1, &format!("line {n}"))])])
}

async fn settle() {
    sleep(Duration::from_millis(10)).await;
}

fn spawn_push(agent: &Arc<TestAgent>, n: usize) -> tokio::task::JoinHandle<crate::agent::AgentResponse> {
    let agent = Arc::clone(agent);
    tokio::spawn(async move { agent.push_logs(&encode_body(n)).await })
}

#[tokio::test(start_paused = true)]
async fn waiting_pushes_are_combined_into_one_entry() {
    let agent = Arc::new(TestAgent::with(
        DistributorSettings { appends: 2, ..DistributorSettings::default() },
        "{}",
        RecordingShards::with_permits(0),
    ));
    let mut pushes = Vec::new();
    for n in 0..2 {
        pushes.push(spawn_push(&agent, n));
        settle().await;
        assert_eq!(agent.shards.entries().len(), n + 1, "a single push does not wait");
    }
    pushes.extend((2..20).map(|n| spawn_push(&agent, n)));
    settle().await;
    assert_eq!(agent.shards.entries().len(), 2);
    agent.shards.append_permits.add_permits(1);
    settle().await;
    let sizes: Vec<usize> = agent.shards.entries().iter().map(|(_, batches)| batches.len()).collect();
    assert_eq!(sizes, [1, 1, 18]);
    agent.shards.append_permits.add_permits(100);
    for answer in join_all(pushes).await {
        answer.expect("no panic").assert_status(204, &[]);
    }
    agent.push_logs(&encode_body(99)).await.assert_status(204, &[]);
    assert_eq!(agent.distributor.inflight(), ByteSize(0));
}

#[tokio::test(start_paused = true)]
async fn frequent_pushes_wait_for_each_other() {
    // A push of about 35 bytes arrives every 5 ms. The first 40 to 50 show that waiting is worthwhile.
    for (is_remote, linger_millis, gather, expected_entries) in [
        (true, 50, 10_000, 70..=95),
        (true, 50, 130, 120..=250),
        (true, 0, 10_000, 400..=400),
        (false, 50, 10_000, 70..=95),
    ] {
        let linger = Duration::from_millis(linger_millis);
        let settings = DistributorSettings { linger, gather: ByteSize(gather), ..DistributorSettings::default() };
        let shards = RecordingShards::with_permits(0);
        shards.is_remote.store(is_remote, Relaxed);
        let agent = Arc::new(TestAgent::with(settings, "{}", shards));
        let mut pushes = Vec::new();
        for n in 0..400 {
            pushes.push(spawn_push(&agent, n));
            sleep(Duration::from_millis(5)).await;
            // The first push is slow, so the second shows that there are several senders.
            if n == 1 {
                agent.shards.append_permits.add_permits(400);
            }
        }
        sleep(linger).await;
        assert_eq!(agent.shards.batches().len(), 400, "no push waits longer than one window");
        join_all(pushes).await.into_iter().for_each(|answer| answer.expect("no panic").assert_status(204, &[]));
        let entries = agent.shards.entries().len();
        assert!(expected_entries.contains(&entries), "{entries} entries, expected {expected_entries:?}");
        assert_eq!(agent.distributor.inflight(), ByteSize(0));
    }
}

#[tokio::test(start_paused = true)]
async fn entries_are_limited_in_size() {
    let settings = DistributorSettings { appends: 1, gather: ByteSize(100), ..DistributorSettings::default() };
    let agent = Arc::new(TestAgent::with(settings, "{}", RecordingShards::with_permits(0)));
    let pushes: Vec<_> = (0..10).map(|n| spawn_push(&agent, n)).collect();
    settle().await;
    agent.shards.append_permits.add_permits(100);
    join_all(pushes).await.into_iter().for_each(|answer| answer.expect("no panic").assert_status(204, &[]));
    let entries = agent.shards.entries();
    assert!((4..10).contains(&entries.len()), "{}", entries.len());
    for (_, batches) in entries {
        assert!(batches.len() == 1 || batches.iter().map(|b| b.payload.len()).sum::<usize>() <= 100);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_entry_fails_only_its_pushes() {
    let agent = Arc::new(TestAgent::with(
        DistributorSettings { appends: 1, ..DistributorSettings::default() },
        "{}",
        RecordingShards::with_permits(0),
    ));
    let first = spawn_push(&agent, 0);
    settle().await;
    let second: Vec<_> = (1..4).map(|n| spawn_push(&agent, n)).collect();
    settle().await;
    let error = AppendError { reason: Reason::Unavailable, text: "no leader".into(), retry_after: None };
    agent.shards.queue_result(Err(error));
    agent.shards.append_permits.add_permits(2);
    first.await.expect("no panic").assert_status(503, &["no leader"]);
    join_all(second).await.into_iter().for_each(|answer| answer.expect("no panic").assert_status(204, &[]));
}

#[tokio::test(start_paused = true)]
async fn appends_time_out() {
    let settings =
        DistributorSettings { appends: 1, append_timeout: Duration::from_secs(5), ..DistributorSettings::default() };
    let agent = Arc::new(TestAgent::with(settings, "{}", RecordingShards::with_permits(0)));
    let pushes: Vec<_> = (0..3).map(|n| spawn_push(&agent, n)).collect();
    for answer in join_all(pushes).await {
        answer.expect("no panic").assert_status(504, &["did not answer within 5 s", "distributor.append_timeout"]);
    }
    settle().await;
    agent.shards.append_permits.add_permits(100);
    agent.push_logs(&encode_body(9)).await.assert_status(204, &[]);
    assert_eq!(agent.shards.entries().len(), 2, "batches of timed-out pushes are not sent");
    assert_eq!(agent.distributor.inflight(), ByteSize(0));
}

#[tokio::test(start_paused = true)]
async fn cancelled_pushes_are_not_sent() {
    let agent = Arc::new(TestAgent::with(
        DistributorSettings { appends: 1, ..DistributorSettings::default() },
        "{}",
        RecordingShards::with_permits(0),
    ));
    let pushes: Vec<_> = (0..3).map(|n| spawn_push(&agent, n)).collect();
    settle().await;
    pushes.iter().for_each(|push| push.abort());
    settle().await;
    agent.shards.append_permits.add_permits(1);
    settle().await;
    assert_eq!(agent.shards.entries().len(), 1);
    assert_eq!(agent.distributor.inflight(), ByteSize(0));
}

#[tokio::test(start_paused = true)]
async fn pushes_in_flight_are_limited() {
    let settings = DistributorSettings { inflight: ByteSize(400), ..DistributorSettings::default() };
    let agent = Arc::new(TestAgent::with(settings, "{}", RecordingShards::with_permits(0)));
    let mut waiting = Vec::new();
    let refused = loop {
        let push = spawn_push(&agent, waiting.len());
        settle().await;
        if push.is_finished() {
            break push.await.expect("no panic");
        }
        waiting.push(push);
    };
    refused.assert_status(503, &["pushes of tenant anonymous", "half of 400 B", "(distributor.inflight)"]);
    assert_eq!(refused.header("retry-after"), Some("1"));
    assert!((3..8).contains(&waiting.len()), "{}", waiting.len());
    let other = |tenant: &'static str| {
        let agent = Arc::clone(&agent);
        let headers = [PROTOBUF_HEADER, ("x-scope-orgid", tenant)];
        tokio::spawn(async move { agent.post(LOKI_PATH, &headers, encoding::snappy::compress(&encode_body(0))).await })
    };
    let push = other("b");
    settle().await;
    assert!(!push.is_finished(), "the limit of one tenant does not block another");
    agent.shards.append_permits.add_permits(1000);
    push.await.expect("no panic").assert_status(204, &[]);
    join_all(waiting).await.into_iter().for_each(|answer| answer.expect("no panic").assert_status(204, &[]));
    assert_eq!(agent.distributor.inflight(), ByteSize(0));
}

#[tokio::test(start_paused = true)]
async fn incomplete_bodies_are_refused() {
    let agent = TestAgent::new();
    let first = stream::iter([Ok::<_, std::io::Error>(Bytes::from_static(b"a"))]);
    let stuck = Body::from_stream(futures::StreamExt::chain(first, stream::pending()));
    agent.post(LOKI_PATH, &[PROTOBUF_HEADER], stuck).await.assert_status(504, &["30 s", "distributor.read_timeout"]);
    let broken = stream::iter([Ok(Bytes::from_static(b"a")), Err(std::io::Error::other("reset"))]);
    agent.post(LOKI_PATH, &[PROTOBUF_HEADER], Body::from_stream(broken)).await.assert_status(400, &["reset"]);
    let stated = Request::post(LOKI_PATH).header("content-length", "99999999").body(Body::empty()).expect("a request");
    agent.send(stated).await.assert_status(413, &["limits.max_push_body"]);
    assert_eq!(agent.distributor.inflight(), ByteSize(0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_pushes_are_checked_on_another_thread() {
    let agent = TestAgent::new();
    let line = "x".repeat(1000);
    let lines: Vec<(i64, &str)> = (0..2000).map(|n| (n, line.as_str())).collect();
    let body = encode_logs(&[(r#"{app="web"}"#, &lines)]);
    let frames: Vec<_> =
        encoding::snappy::compress(&body).chunks(1000).map(|c| Ok::<_, std::io::Error>(c.to_vec())).collect();
    agent.post(LOKI_PATH, &[PROTOBUF_HEADER], Body::from_stream(stream::iter(frames))).await.assert_status(204, &[]);
    assert_eq!(agent.shards.only_batch().header.rows, 2000);
    assert_eq!(agent.shards.only_batch().body().as_deref(), Ok(body.as_slice()));
}

#[tokio::test(start_paused = true)]
async fn a_guest_that_cannot_be_listed_fails_alone() {
    let settings = DistributorSettings { appends: 1, ..DistributorSettings::default() };
    let agent = Arc::new(TestAgent::with(settings, "{}", RecordingShards::with_permits(0)));
    let outcome = |is_unlisted| AppendOutcome { is_unlisted, ..AppendOutcome::default() };
    agent.shards.queue_result(Ok(vec![outcome(false)]));
    agent.shards.queue_result(Ok(vec![outcome(true), outcome(false)]));
    let mut pushes = Vec::new();
    for n in 0..3 {
        pushes.push(spawn_push(&agent, n));
        settle().await;
    }

    agent.shards.append_permits.add_permits(2);
    for (push, status) in pushes.into_iter().zip([204, 503, 204]) {
        push.await.expect("no panic").assert_status(status, &[]);
    }
}

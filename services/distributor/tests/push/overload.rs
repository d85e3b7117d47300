//! Tests the pushes of a tenant that a leader has refused.

use crate::agent::{LOKI_PATH, PROTOBUF_HEADER, TestAgent, V1_HEADER, encode_logs, encode_v1};
use crate::shards::RecordingShards;
use futures::future::join_all;
use model::ByteSize;
use ouro_distributor::{AppendOutcome, DistributorSettings};
use std::time::Duration;
use tokio::time::sleep;

const LINES_PATH: &str = "/ingest/lines?label=app=a";

fn refuse_next(agent: &TestAgent) {
    agent
        .shards
        .queue_result(Ok(vec![AppendOutcome { overload: Some("too fast".into()), ..AppendOutcome::default() }]));
}

#[tokio::test(start_paused = true)]
async fn only_that_tenant_and_signal_are_refused_unread_until_the_retry() {
    let agent = TestAgent::new();
    let body = encode_logs(&[(r#"{app="web"}"#, &[(1, "line")])]);
    refuse_next(&agent);
    agent.push_logs(&body).await.assert_status(503, &["too fast"]);
    for path in [LOKI_PATH, LINES_PATH, "/otlp/v1/logs"] {
        let answer = agent.post(path, &[PROTOBUF_HEADER], "no protobuf").await;
        assert_eq!((answer.status.as_u16(), answer.header("retry-after")), (503, Some("1")), "{path}");
    }
    assert_eq!(agent.shards.entries().len(), 1);

    agent.post(LINES_PATH, &[("x-scope-orgid", "small")], "line").await.assert_status(204, &[]);
    agent.push_metrics(V1_HEADER, &encode_v1(&[(&[("__name__", "up")], &[(1, 1.0)])])).await.assert_status(204, &[]);
    sleep(Duration::from_secs(1)).await;
    agent.push_logs(&body).await.assert_status(204, &[]);
}

#[tokio::test(start_paused = true)]
async fn a_body_that_has_begun_is_slowed_and_not_refused() {
    // That is enough for the body, but not for each of its retries.
    let agent = TestAgent::with_limits(r#"{"ingestion_rate": "1B", "ingestion_burst": "512KiB"}"#);
    agent.shards.queue_result(Ok(vec![AppendOutcome::default()]));
    for _ in 0..100 {
        refuse_next(&agent);
    }
    let body: String = (0..10_500).map(|number| format!("line {number}\n")).collect();
    agent.post(LINES_PATH, &[], body).await.assert_status(204, &[]);
    assert_eq!(agent.shards.entries().len(), 102);
    assert_eq!(agent.distributor.refusals().tenants().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_bodies_of_a_burst_wait_while_others_advance() {
    let settings =
        DistributorSettings { inflight: ByteSize(400), gather: ByteSize(1), ..DistributorSettings::default() };
    let agent = TestAgent::with(settings, "{}", RecordingShards::with_permits(0));
    let posts = join_all((0..400).map(|number| agent.post(LINES_PATH, &[], format!("line {number}"))));
    let slow_leader = async {
        for _ in 0..400 {
            sleep(Duration::from_millis(100)).await;
            agent.shards.append_permits.add_permits(1);
        }
    };
    for answer in tokio::join!(posts, slow_leader).0 {
        answer.assert_status(204, &[]);
    }
}

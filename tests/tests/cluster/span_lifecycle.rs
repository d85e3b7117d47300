//! Spans on their way from heads to blocks: through crashes, sampling and deletion.

use crate::compaction::{COMPACTOR_SETTINGS, QUERIER_SETTINGS};
use crate::new_cluster;
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process_cluster::ClusterSpec;
use spans::SpanStatus;
use spans::fixture::{PlainSpan, encode_request};
use std::ops::Range;

const TENANT: &str = "shop";
const TRACE_COUNT: u64 = 4;

/// Span `number` belongs to the trace `number % TRACE_COUNT + 1`, so each trace arrives in many pieces.
fn spans_of(numbers: Range<u64>, start_ms: i64) -> Vec<PlainSpan> {
    let span = |number: u64| {
        let span = PlainSpan::new(u128::from(number % TRACE_COUNT + 1), number + 1, 0, &format!("span-{number}"));
        span.at(start_ms * 1_000_000, 1000).in_service("web")
    };
    numbers.map(span).collect()
}

/// Retries until the push is acknowledged.
async fn push(client: &TestClient, spans: &[PlainSpan]) {
    let headers = [("content-type", "application/x-protobuf"), ("x-scope-orgid", TENANT)];
    wait_until("the spans are acknowledged", async || {
        let answer = client.send("POST", "/otlp/v1/traces", &headers, encode_request(spans)).await.expect("an answer");
        assert!(matches!(answer.status, 200 | 503), "{answer:?}");
        answer.status == 200
    })
    .await;
}

/// Returns the numbers of the spans of all traces, sorted.
async fn read_spans(client: &TestClient) -> Vec<u64> {
    let mut numbers = Vec::new();
    for trace in 1..=TRACE_COUNT {
        let text = client.get_complete(TENANT, &format!("/tempo/api/v2/traces/{trace:032x}"), &[]).await.to_string();
        let names = text.split('"').filter_map(|text| text.strip_prefix("span-"));
        numbers.extend(names.map(|number| number.parse::<u64>().expect("a number")));
    }
    numbers.sort_unstable();
    numbers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_acknowledged_span_is_lost_with_its_leader() {
    let role_settings = &[(Role::Ingester, "ingester.traces.group_rows = 16\n")];
    let cluster = new_cluster(ClusterSpec { role_settings, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let distributor = cluster.distributor_client();
    let querier = cluster.querier_client();
    let start_ms = now_ms();
    for round in 0..12 {
        let sent = (round + 1) * 6;
        let spans = spans_of(round * 6..sent, start_ms);
        if round == 8 {
            // The leader has a segment, full head parts and small ones, and dies while a push is under way.
            let ring = cluster.fetch_ring().await;
            let shard = ring["groups"].as_array().expect("groups").iter().find(|group| group["name"] == "traces-0");
            let leader = shard.and_then(|group| group["leader"].as_str()).expect("a leader");
            let kill = async { running.remove(leader).expect("it runs").kill() };
            tokio::join!(push(&distributor, &spans), kill);
        } else {
            push(&distributor, &spans).await;
        }
        assert_eq!(read_spans(&querier).await, Vec::from_iter(0..sent), "round {round}");
        if round == 2 || round == 10 {
            querier.flush().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_traces_are_sampled_whole_and_spans_are_deleted() {
    let limits =
        "[limits]\ndeletion = true\ntraces.sampling = {after = \"1h\", keep = \"{ status = error }\", share = 0.0}\n";
    let settings = format!("{COMPACTOR_SETTINGS}delete_delay = \"0s\"\n{QUERIER_SETTINGS}{limits}");
    let home = crate::new_home(&settings.replace("\"4s\"", "\"200ms\""));
    let process = home.start();
    let client = process.client();
    let mut spans = spans_of(0..8, now_ms() - 8 * 3_600_000);
    for failed in &mut spans[4..6] {
        failed.status = SpanStatus::Error;
    }
    push(&client, &spans[..4]).await;
    push(&client, &spans[4..]).await;
    client.flush().await;
    wait_until("the block is sampled", async || read_spans(&client).await.len() < 8).await;
    assert_eq!(read_spans(&client).await, [0, 1, 4, 5]);
    // A share of zero leaves no trace to stand for the dropped ones, so only counts know of them.
    for (query, is_partial) in [("{} | rate()", false), ("{duration > 0} | rate()", true)] {
        let answer = client.get_json(TENANT, "/tempo/api/metrics/query", &[("q", query), ("since", "9h")]).await;
        assert_eq!(answer["status"] == "PARTIAL", is_partial, "{query}: {answer}");
    }

    let headers = [("x-scope-orgid", TENANT)];
    let delete = async |query| client.send("POST", &format!("/tempo/api/delete?query={query}"), &headers, "").await;
    delete("%7Btrace:duration%3E1s%7D").await.expect("an answer").assert_status("whole traces", 400, &["single spans"]);
    delete("%7Btrace:id%3D%222%22%7D").await.expect("an answer").assert_status("one trace", 204, &[]);
    assert_eq!(read_spans(&client).await, [0, 4]);
    let is_processed = async || client.get_json(TENANT, "/tempo/api/delete", &[]).await[0]["status"] == "processed";
    wait_until("the request is processed", is_processed).await;
    assert_eq!(read_spans(&client).await, [0, 4]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_span_of_days_is_found_by_each_range_that_it_overlaps() {
    const DAY: i64 = 86_400;
    let home = crate::new_home(&COMPACTOR_SETTINGS.replace("\"4s\"", "\"200ms\""));
    let process = home.start();
    let client = process.client();
    let start = now_ms() / 1000 - 5 * DAY;
    push(&client, &[PlainSpan::new(1, 1, 0, "backup").at(start * 1_000_000_000, 3 * DAY * 1_000_000_000)]).await;

    for place in ["head", "object"] {
        for day in -1..=4 {
            let [from, to] = [-5, 5].map(|seconds| (start + day * DAY + seconds).to_string());
            let answer = client.get_complete(TENANT, "/tempo/api/search", &[("start", &from), ("end", &to)]).await;
            assert_eq!(answer.to_string().contains("backup"), (0..=3).contains(&day), "day {day} in the {place}");
        }
        client.flush().await;
    }
}

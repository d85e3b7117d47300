//! Reading changes no answer: after any other requests, a process answers like a new one that caches nothing.
//!
//! `read_history.txt` lists the requests. `PROPTEST_RNG_SEED=7` sends them in other orders.

use crate::access_routes::reader_routes;
use crate::new_home;
use encoding::protobuf::{put_bytes, put_uint};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1, to_label_pairs};
use proptest::prelude::{Just, Strategy};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use spans::fixture::{PlainSpan, PlainValue, encode_request};
use spans::{SpanKind, SpanStatus};
use std::collections::{BTreeSet, HashMap};

const TENANTS: [&str; 2] = ["a", "b"];
const SERVICES: [&str; 3] = ["blog", "shop", "wiki"];
const DAY_SECONDS: i64 = 86_400;
const SECOND_NS: i64 = 1_000_000_000;

/// The two processes would add figures and verdicts at different moments, and routes such as `status/tsdb` take no
/// selector that could leave them out.
const NO_ADDED_SERIES: &str = "web.usage_by_application = false\nruler.health.enabled = false\n";
const NO_CACHES: &str = "[querier]\nindexes = '0'\nresults = '0'\nsummaries = '0'\nspans = '0'\n";
/// These fields tell what a request cost, or when it ran.
const VARYING_FIELDS: [&str; 4] = ["stats", "inspectedBytes", "minTime", "maxTime"];

/// The limits in one round of requests, and the delete requests before it. No row is near the end of a retention.
///
/// Only the tenant with deleted spans gets a dimension, because queriers count its spans again. Other spans in a head
/// keep the dimensions with which they were first encoded.
const ROUNDS: [(&str, &[&str]); 3] = [
    ("retention = {logs = '2d', metrics = '2d', traces = '2d'}", &["/tempo/api/delete?query={name=\"GET /4\"}"]),
    ("", &[]),
    (
        "retention.shorter = [{logs = '{service_name=\"blog\"}', keep = '2d'}, {metrics = '{service=\"blog\"}', keep = '2d'}]\n\
         [tenants.a]\ntraces.dimensions = ['region']",
        &[
            "/loki/api/v1/delete?query={service_name=\"shop\"} |= \"500\"&start=1000000000",
            "/prometheus/api/v1/admin/tsdb/delete_series?match[]=jobs_total{service=\"wiki\"}",
        ],
    ),
];

fn table_lines() -> Vec<String> {
    let table = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/read_history.txt"));
    table.expect("the table").lines().map(str::to_owned).collect()
}

/// Returns the route of a line of the table, and its request.
fn parse_request(line: &str) -> (String, String) {
    let (path, parameters) = line.split_once('?').unwrap_or((line, ""));
    match path.split(['{', '=', '}']).collect::<Vec<_>>()[..] {
        [before, name, value, after] => {
            (format!("{before}{{{name}}}{after}"), format!("{before}{value}{after}?{parameters}"))
        }
        _ => (path.to_owned(), line.to_owned()),
    }
}

#[test]
fn every_route_for_readers_is_requested_or_exempt() {
    let mut missing: BTreeSet<String> = reader_routes().map(|route| route + "$").collect();
    for line in table_lines() {
        if line.starts_with('/') {
            missing.remove(&(parse_request(&line).0 + "$"));
        } else if let Some(exemption) = line.strip_prefix("exempt ") {
            let (prefixes, _reason) = exemption.split_once(": ").expect("an exemption has a reason");
            missing.retain(|route| !prefixes.split(' ').any(|prefix| route.starts_with(prefix)));
        }
    }
    assert!(missing.is_empty(), "read_history.txt has neither a request nor an exemption for {missing:?}");
}

/// Returns the tenant and the path of all requests.
fn all_requests(end: i64) -> Vec<(&'static str, String)> {
    let mut lines = table_lines();
    let times = [("OLD", end - 4 * DAY_SECONDS), ("RECENT", end - 1800), ("END", end)];
    lines.extend(times.map(|(name, second)| format!("${name} = {second}")));

    let mut paths: BTreeSet<String> =
        lines.iter().filter(|line| line.starts_with('/')).map(|line| parse_request(line).1).collect();
    for (name, values) in lines.iter().filter(|line| line.starts_with('$')).filter_map(|line| line.split_once(" = ")) {
        paths = paths.iter().flat_map(|path| values.split(" ; ").map(|value| path.replace(name, value))).collect();
    }

    // The second tenant shows a key without the tenant, for which some of the requests are enough.
    let of_second = paths.iter().step_by(5).map(|path| (TENANTS[1], path.clone()));
    paths.iter().map(|path| (TENANTS[0], path.clone())).chain(of_second).collect()
}

async fn post(client: &TestClient, tenant: &str, path: &str, content_type: &str, body: Vec<u8>) {
    let headers = [("content-type", content_type), ("x-scope-orgid", tenant)];
    let answer = client.send("POST", path, &headers, body).await.expect("an answer");
    assert!(answer.status < 300, "{path}: {}", answer.text);
}

/// Pushes a line, a sample and a span for each of these minutes before `end`. Every `failing`th request has failed.
async fn push_rows(client: &TestClient, tenant: &str, service: &str, failing: i64, minutes: &[i64], end: i64) {
    let mut lines = Vec::new();
    let mut series = WriteSeries::new(&[("__name__", "jobs_total"), ("service", service)], &[]);
    let mut spans = Vec::new();
    for &minute in minutes {
        let second = end - 60 * minute;
        let (level, code, status) =
            if minute % failing == 0 { ("error", 500, SpanStatus::Error) } else { ("info", 200, SpanStatus::Unset) };
        let line = format!("level={level} method=GET path=/{service} status={code} took={minute}");
        lines.push([(second * SECOND_NS).to_string(), line]);

        series.samples.push((second * 1000, (failing * (10_000 - minute)) as f64));
        series.exemplars.push((to_label_pairs(&[("trace_id", "3")]), 1.0, second * 1000));

        let span = PlainSpan::new(minute as u128, failing as u64, 0, &format!("GET /{}", minute % 5));
        let span = span.in_service(service).with("region", PlainValue::Int(minute % 2));
        spans.push(PlainSpan { kind: SpanKind::Server, status, ..span.at(second * SECOND_NS + failing, 1_000_000) });
    }

    let streams = json!({"streams": [{"stream": {"service_name": service}, "values": lines}]});
    post(client, tenant, "/loki/api/v1/push", "application/json", streams.to_string().into_bytes()).await;
    post(
        client,
        tenant,
        REMOTE_WRITE_PATH,
        "application/x-protobuf",
        encoding::snappy::compress(&encode_v1(&[series])),
    )
    .await;
    post(client, tenant, "/otlp/v1/traces", "application/x-protobuf", encode_request(&spans)).await;
}

/// Stores two segments that all tenants share, and rows in the heads. The first segment begins three days ago.
async fn store_rows(client: &TestClient, end: i64) {
    let parts: [Vec<i64>; 3] = [(25..40).chain(4315..4330).rev().collect(), (5..25).rev().collect(), vec![4, 3, 2, 1]];
    for (number, minutes) in parts.iter().enumerate() {
        if number > 0 {
            client.flush().await;
        }
        let senders = TENANTS.into_iter().flat_map(|tenant| SERVICES.map(|service| (tenant, service)));
        for (failing, (tenant, service)) in (2..).zip(senders) {
            push_rows(client, tenant, service, failing, minutes, end).await;
        }
    }
}

/// Encodes a remote read of all samples.
fn remote_read_body() -> Vec<u8> {
    let mut matcher = Vec::new();
    put_bytes(&mut matcher, 2, b"__name__");
    put_bytes(&mut matcher, 3, b"jobs_total");
    let mut query = Vec::new();
    put_uint(&mut query, 2, now_ms() as u64);
    put_bytes(&mut query, 3, &matcher);
    let mut request = Vec::new();
    put_bytes(&mut request, 1, &query);
    encoding::snappy::compress(&request)
}

fn remove_varying_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !VARYING_FIELDS.contains(&name.as_str()));
            fields.values_mut().for_each(remove_varying_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_varying_fields),
        _ => {}
    }
}

async fn read_answer(client: &TestClient, tenant: &str, path: &str) -> Value {
    let (method, body) = if path.ends_with("/read") { ("POST", remote_read_body()) } else { ("GET", Vec::new()) };
    let answer = client.send(method, path, &[("x-scope-orgid", tenant)], body).await.expect("an answer");
    answer.assert_status(path, 200, &[]);
    let mut value = serde_json::from_str(&answer.text).unwrap_or(Value::String(answer.text));
    remove_varying_fields(&mut value);
    value
}

/// `max_log_rows` shows which round's limits a process has.
fn round_settings(round: usize, limits: &str) -> String {
    format!(
        "{NO_ADDED_SERIES}[limits]\ndeletion = true\npromql_experimental = true\nmax_log_rows = {}\n{limits}\n",
        5000 + round
    )
}

async fn wait_for_limits(client: &TestClient, round: usize) {
    wait_until("the limits are reloaded", async || {
        let answer = client.get_json(TENANTS[0], "/loki/api/v1/drilldown-limits", &[]).await;
        answer["limits"]["max_entries_limit_per_query"] == 5000 + round
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_equal_those_of_a_new_process() {
    let end = now_ms() / 60_000 * 60;
    let mut runner = TestRunner::default();
    let mut shuffled_requests =
        || Just(all_requests(end)).prop_shuffle().new_tree(&mut runner).expect("a list").current();

    let mut used_home = new_home(&round_settings(0, ""));
    let mut reference_home = new_home(NO_ADDED_SERIES);
    let used_process = used_home.start();
    let used = used_process.client();
    store_rows(&used, end).await;
    store_rows(&reference_home.start().client(), end).await;

    let mut differences = Vec::new();
    for (round, (limits, deletes)) in (1..).zip(ROUNDS) {
        used_home.write_test_settings(&round_settings(round, limits));
        reference_home.write_test_settings(&(round_settings(round, limits) + NO_CACHES));
        let new_process = reference_home.start();
        let new = new_process.client();
        for path in deletes {
            post(&used, TENANTS[0], path, "text/plain", Vec::new()).await;
            post(&new, TENANTS[0], path, "text/plain", Vec::new()).await;
        }

        // Its order differs too, which reveals a cache that no setting disables.
        let mut expected = HashMap::new();
        for (tenant, path) in shuffled_requests() {
            expected.insert((tenant, path.clone()), read_answer(&new, tenant, &path).await);
        }

        wait_for_limits(&used, round).await;
        for (tenant, path) in shuffled_requests() {
            let got = read_answer(&used, tenant, &path).await;
            let want = &expected[&(tenant, path.clone())];
            if got != *want {
                differences.push(format!("round {round}, tenant {tenant}: {path}\n   got {got}\n  want {want}"));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

//! The figures of applications count each request once, whichever of lines, metrics and spans report it.

mod sources;

use crate::compaction::{COMPACTOR_SETTINGS, object_files};
use crate::new_home;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::{Value, json};
use std::ops::Range;

const TENANT: &str = "team";
const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 1440 * MINUTE_MS;
const SETTINGS: &str = "limits.deletion = true\nlimits.max_query_range = '5d'\n[web]\nusage_by_application = true\n";

/// Sends rows in the minutes from 23:00 on, so that they cross an hour and a day.
struct FigureSender {
    client: TestClient,
    start_ms: i64,
}

impl FigureSender {
    fn time_of(&self, minute: i64) -> i64 {
        self.start_ms + minute * MINUTE_MS + 20_000
    }

    async fn post(&self, path: &str, body: Value, status: u16) {
        let headers = [("x-scope-orgid", TENANT), ("content-type", "application/json")];
        let answer = self.client.send("POST", path, &headers, body.to_string()).await;
        answer.expect("an answer").assert_status(path, status, &[]);
    }

    async fn push_lines(&self, name: &str, minutes: Range<i64>, status: u16) {
        self.push_stream(json!({"service_name": name}), minutes, status).await;
    }

    async fn push_stream(&self, labels: Value, minutes: Range<i64>, status: u16) {
        let line = json!({"method": "GET", "path": "/", "status": status, "bytes_sent": 1000}).to_string();
        let values = Vec::from_iter(minutes.map(|minute| json!([format!("{}000000", self.time_of(minute)), line])));
        self.post(LOKI_PUSH_PATH, json!({"streams": [{"stream": labels, "values": values}]}), 204).await;
    }

    /// Every tenth span fails.
    async fn push_spans(&self, name: &str, minutes: Range<i64>) {
        let mut spans = Vec::new();
        for minute in minutes {
            let id = format!("{:08x}{minute:08x}", name.len());
            let tags = if minute % 10 == 0 { json!({"error": "true"}) } else { json!({}) };
            spans.push(json!({
                "traceId": id, "id": id, "name": "get", "kind": "SERVER", "timestamp": self.time_of(minute) * 1000,
                "duration": 9000, "localEndpoint": {"serviceName": name}, "tags": tags,
            }));
        }
        self.post("/api/v2/spans", spans.into(), 202).await;
    }

    async fn push_series(&self, name: &str, labels: &[(&str, &str)], minutes: Range<i64>, value: fn(i64) -> i64) {
        let samples = Vec::from_iter(minutes.map(|minute| (self.time_of(minute), value(minute) as f64)));
        let series = WriteSeries::new(&[&[("__name__", name)], labels].concat(), &samples);
        let body = encoding::snappy::compress(&encode_v1(&[series]));
        let answer = self.client.send("POST", REMOTE_WRITE_PATH, &[("x-scope-orgid", TENANT)], body).await;
        answer.expect("an answer").assert_status(name, 204, &[]);
    }

    /// Waits until the figures and PromQL agree on requests, failures and bytes. Returns all figures.
    async fn wait_for(&self, name: &str, source: &str, expected: [Option<u64>; 3]) -> Value {
        let mut total = Value::Null;
        wait_until(&format!("{name} has {expected:?} from {source}"), async || {
            let answer = self.client.get_json(TENANT, "/api/v1/ouro/figures", &[("application", name)]).await;
            total = answer["tenants"][0]["applications"][0]["total"].clone();

            let mut is_equal = total["request_sources"] == json!([source]);
            is_equal &= answer["tenants"][0]["counted_until"].as_i64() > Some((self.start_ms + DAY_MS) / 1000);
            for (figure, expected) in ["requests", "failed_requests", "delivered_bytes"].into_iter().zip(expected) {
                let query = format!(r#"sum_over_time(ouro_application_{figure}{{service_name="{name}"}}[4d])"#);
                let answer = self.client.get_json(TENANT, "/prometheus/api/v1/query", &[("query", &query)]).await;
                let stored = answer["data"]["result"][0]["value"][1].as_str().and_then(|text| text.parse().ok());
                is_equal &= total[figure].as_u64() == expected && stored == expected;
            }
            is_equal
        })
        .await;
        total
    }

    /// The time of an outage is measured in a later step than the lines are counted.
    async fn wait_for_outage(&self, name: &str, expected: [Option<u64>; 3], seconds: f64) {
        let is_measured = async || self.wait_for(name, "lines", expected).await["unavailable_seconds"] == seconds;
        wait_until(&format!("{name} was unavailable for {seconds} s"), is_measured).await;
    }
}

#[tokio::test]
async fn a_site_has_the_requests_of_its_outer_proxy() {
    let home = new_home(SETTINGS);
    let process = home.start();
    let sender = FigureSender { client: process.client(), start_ms: (now_ms() / MINUTE_MS - 30) * MINUTE_MS };
    sender.push_lines("shop", 0..20, 200).await;
    for proxy in ["outer", "inner"] {
        let labels = json!({"service_name": proxy, "request_backend": "shop"});
        sender.push_stream(labels.clone(), 0..20, 200).await;
        sender.push_stream(labels, 20..28, 503).await;
    }

    for (path, params, list) in [
        ("/api/v1/ouro/figures", &[("application", "shop")][..], "/tenants/0/applications"),
        ("/api/v1/ouro/figures", &[], "/tenants/0/applications"),
        ("/api/v1/ouro/overview", &[], "/applications"),
    ] {
        let answer = sender.client.get_json(TENANT, path, params).await;
        let all = answer.pointer(list).and_then(Value::as_array).expect("services");
        let shop = all.iter().find(|one| one["name"] == "shop").expect("the site");
        let total = shop.get("total").unwrap_or(shop);
        assert_eq!([&total["requests"], &total["failed_requests"]], [28, 8], "{path}: {shop}");
    }
}

#[tokio::test]
async fn requests_count_once_through_late_rows_and_deletes() {
    let home = new_home(&format!("{SETTINGS}{COMPACTOR_SETTINGS}delete_delay = '1s'\n"));
    let process = home.start();
    let sender = FigureSender { client: process.client(), start_ms: (now_ms() / DAY_MS - 2) * DAY_MS - 60 * MINUTE_MS };
    let counter = "http_requests_total";

    sender.push_lines("shop", 0..120, 200).await;
    sender.push_series(counter, &[("job", "prod/shop"), ("code", "200")], 0..120, |minute| 5000 + minute).await;
    sender.push_spans("shop", 0..120).await;
    sender.push_spans("worker", 30..90).await;

    // An old counter that is reset, and one that is born with its first failures.
    let successes = [("job", "api"), ("code", "200")];
    sender
        .push_series(counter, &successes, 0..100, |minute| if minute < 70 { 5000 + minute } else { minute - 69 })
        .await;
    sender.push_series(counter, &[("job", "api"), ("code", "500")], 50..100, |_| 3).await;
    sender.push_series("http_response_size_bytes_sum", &[("job", "api")], 0..100, |minute| 10 * minute).await;

    sender.push_lines("wiki", 0..30, 200).await;
    // Neither the verdicts nor the silence after these probes count.
    sender.push_series("probe_success", &[("service_name", "wiki")], 0..40, |minute| i64::from(minute < 20)).await;
    sender
        .push_series("ouro_application_health", &[("service_name", "wiki"), ("health", "silent")], 0..120, |_| 1)
        .await;
    sender.client.flush().await;

    let shop = sender.wait_for("shop", "lines", [Some(120), Some(0), Some(120_000)]).await;
    assert_eq!((&shop["lines"], &shop["known_seconds"]), (&json!(120), &json!(7200.0)));
    assert_eq!(sender.wait_for("worker", "spans", [Some(60), Some(6), None]).await["availability"], Value::Null);
    sender.wait_for("api", "metrics", [Some(102), Some(3), Some(990)]).await;
    assert_eq!(sender.wait_for("wiki", "lines", [Some(30), Some(0), Some(30_000)]).await["availability"], 0.5);

    // Late lines replace the spans, and show that a part of the silence was well.
    sender.push_lines("shop", 55..65, 502).await;
    sender.push_lines("worker", 29..91, 200).await;
    sender.push_lines("wiki", 30..80, 200).await;
    sender.client.flush().await;
    sender.wait_for_outage("shop", [Some(130), Some(10), Some(130_000)], 300.0).await;
    sender.wait_for("worker", "lines", [Some(62), Some(0), Some(62_000)]).await;
    assert_eq!(sender.wait_for("wiki", "lines", [Some(80), Some(0), Some(80_000)]).await["availability"], 0.75);

    // The counter returns after a gap of hours.
    sender.push_series(counter, &successes, 400..401, |_| 50).await;
    sender.client.flush().await;
    let query = model::percent::encode_query(r#"{service_name="shop"} |= "502""#);
    sender.post(&format!("/loki/api/v1/delete?query={query}&start={}", sender.start_ms / 1000), json!({}), 204).await;
    sender.wait_for("api", "metrics", [Some(122), Some(3), Some(990)]).await;
    sender.wait_for_outage("shop", [Some(120), Some(0), Some(120_000)], 0.0).await;

    // A late sample has the hours measured again, without the deleted counter.
    let query = model::percent::encode_query(r#"{code="500"}"#);
    sender.post(&format!("/prometheus/api/v1/admin/tsdb/delete_series?match[]={query}"), json!({}), 204).await;
    sender.push_series(counter, &[("job", "late"), ("code", "200")], 10..12, |minute| 5000 + minute).await;
    sender.client.flush().await;
    sender.wait_for("late", "metrics", [Some(1), Some(0), None]).await;
    sender.wait_for("api", "metrics", [Some(122), Some(3), Some(990)]).await;
}

#[tokio::test]
async fn a_failure_at_midnight_lowers_the_availability_of_the_new_day() {
    let home = new_home(SETTINGS);
    let process = home.start();
    let midnight_ms = (now_ms() / DAY_MS - 2) * DAY_MS;
    let sender = FigureSender { client: process.client(), start_ms: midnight_ms - 20_000 };
    sender.push_lines("shop", 0..1, 500).await;
    sender.push_lines("shop", 1..2, 200).await;
    sender.client.flush().await;

    assert_eq!(sender.wait_for("shop", "lines", [Some(2), Some(1), Some(2000)]).await["availability"], 0.5);
}

#[tokio::test]
async fn span_metrics_count_as_series_only_if_they_are_pushed() {
    let home = new_home(SETTINGS);
    let process = home.start();
    let sender = FigureSender { client: process.client(), start_ms: (now_ms() / MINUTE_MS / 60 - 6) * 60 * MINUTE_MS };
    sender.push_spans("shop", 0..1).await;
    sender.push_series("traces_spanmetrics_calls_total", &[("service", "blog")], 0..1, |_| 1).await;
    sender.client.flush().await;

    let read_count = async || {
        let params = [("query", "sum(max_over_time(ouro_application_series[1d]))")];
        let answer = sender.client.get_json(TENANT, "/prometheus/api/v1/query", &params).await;
        answer["data"]["result"][0]["value"][1].clone()
    };
    wait_until("the series are counted", async || !read_count().await.is_null()).await;
    assert_eq!(read_count().await, "1");
}

/// Pushes one sample of each series. Series of one pod differ only by name.
async fn push_pods(sender: &FigureSender, pods: Range<usize>, minute: i64) {
    let mut series = Vec::new();
    for pod in pods {
        for name in ["first", "second"] {
            let labels = [("__name__", name), ("job", "shop"), ("pod", &pod.to_string())];
            series.push(WriteSeries::new(&labels, &[(sender.time_of(minute), 1.0)]));
        }
    }
    let body = encoding::snappy::compress(&encode_v1(&series));
    let answer = sender.client.send("POST", REMOTE_WRITE_PATH, &[("x-scope-orgid", TENANT)], body).await;
    answer.expect("an answer").assert_status("series", 204, &[]);
}

async fn read_highest(client: &TestClient, figure: &str) -> Value {
    let query = format!("sum(max_over_time(ouro_application_{figure}[1d]))");
    client.get_json(TENANT, "/prometheus/api/v1/query", &[("query", &query)]).await["data"]["result"][0]["value"][1]
        .clone()
}

#[tokio::test]
async fn series_over_a_query_limit_are_reported_and_counted_later() {
    let home = new_home(SETTINGS);
    let process = home.start_with_failpoints("counts::costly_series=return");
    let sender = FigureSender { client: process.client(), start_ms: (now_ms() / MINUTE_MS / 60 - 6) * 60 * MINUTE_MS };
    let is_failing = async |client: &TestClient| client.get_text("/metrics").await.contains("ouro_counts_failing 1");

    // The two objects and the head each share series with the one before.
    push_pods(&sender, 0..100, 0).await;
    sender.client.flush().await;
    push_pods(&sender, 90..110, 1).await;
    sender.push_lines("shop", 0..1, 200).await;
    sender.client.flush().await;
    wait_until("the failure is reported", async || is_failing(&sender.client).await).await;
    let has_requests = async || read_highest(&sender.client, "requests").await == "1";
    wait_until("the other figures are stored", has_requests).await;
    push_pods(&sender, 105..115, 2).await;

    process.kill();
    let process = home.start();
    let client = process.client();
    wait_until("each series is counted once", async || read_highest(&client, "series").await == "230").await;
    wait_until("the report ends", async || !is_failing(&client).await).await;
}

#[tokio::test]
async fn series_leave_out_exact_rules_and_measuring_outlasts_damaged_blocks() {
    let home = new_home(SETTINGS);
    let process = home.start();
    let hour_ms = 60 * MINUTE_MS;
    let sender = FigureSender { client: process.client(), start_ms: (now_ms() / hour_ms - 6) * hour_ms };
    let wait_for_one = async |sender: &FigureSender, metric: &str, hour: i64| {
        let query = format!(r#"sum_over_time({metric}{{service_name="shop"}}[1m])"#);
        let time = ((sender.start_ms + hour * hour_ms) / 1000).to_string();
        wait_until(&format!("{metric} is 1 in hour {hour}"), async || {
            let params = [
                ("query", query.as_str()),
                ("time", &time),
                ("partial_response", "true"),
                ("uncounted_lines", "false"),
            ];
            sender.client.get_json(TENANT, "/prometheus/api/v1/query", &params).await["data"]["result"][0]["value"][1]
                == "1"
        })
        .await;
    };

    let rule =
        json!({"record": "hits", "expr": r#"sum by (service_name) (count_over_time({service_name="shop"}[1h]))"#});
    let group = json!({"name": "hits", "interval": "1h", "exact": true, "rules": [rule]});
    sender.post("/loki/api/v1/rules/counts", group, 202).await;
    sender.push_lines("shop", 0..1, 200).await;
    sender.client.flush().await;
    wait_for_one(&sender, "hits", 1).await;
    sender.push_series("up", &[("job", "shop")], 0..1, |_| 1).await;
    sender.client.flush().await;
    wait_for_one(&sender, "ouro_application_series", 1).await;

    // Nothing is merged yet, so all blocks are those of counts. Without the lines, these cannot heal.
    process.kill();
    let blocks = object_files(&home.data().join("objects/blocks"));
    assert!(!blocks.is_empty());
    let mut lines = object_files(&home.data().join("objects/segments"));
    lines.retain(|file| file.to_string_lossy().contains("segments/logs-"));
    for file in blocks.into_iter().chain(lines) {
        let size = file.metadata().expect("a file").len();
        std::fs::write(file, vec![0; size as usize]).expect("written");
    }
    let process = home.start();
    let sender = FigureSender { client: process.client(), ..sender };
    sender.push_series("up", &[("job", "shop")], 60..61, |_| 1).await;
    sender.client.flush().await;
    wait_for_one(&sender, "ouro_application_series", 2).await;

    let folder = home.data().join("objects/usage");
    let (year, month, day) = model::calendar::civil_from_days(sender.start_ms / DAY_MS - 1);
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join(format!("{year}-{month:02}-{day:02}.json")), r#"{"team": {"log_lines": 1}}"#)
        .expect("written");
    let usage = sender.client.get_json(TENANT, "/api/v1/ouro/usage/applications", &[]).await;
    assert!(usage["warnings"][0].as_str().is_some_and(|text| text.contains("not fully attributed")), "{usage}");
}

#[tokio::test]
async fn counters_are_read_by_their_conventions() {
    let home = new_home(&format!("{SETTINGS}{COMPACTOR_SETTINGS}"));
    let process = home.start();
    let sender = FigureSender { client: process.client(), start_ms: (now_ms() / DAY_MS - 2) * DAY_MS - 60 * MINUTE_MS };

    // Each series gains 30.
    for (metric, labels) in [
        // An idle site, and its scrapes.
        ("django_http_responses_total_by_status_total", "job=idle status=200"),
        ("django_http_responses_total_by_status_view_method_total", "job=idle status=200 view=healthz"),
        // Each request to these two sites is retried once.
        ("traefik_service_request_duration_seconds_count", "job=plain service=wiki@file code=200"),
        ("traefik_service_request_duration_seconds_count", "job=plain service=wiki@file code=502"),
        ("traefik_entrypoint_request_duration_seconds_count", "job=plain code=200"),
        ("traefik_service_request_duration_seconds_count", "job=routers service=docs@file code=200"),
        ("traefik_service_request_duration_seconds_count", "job=routers service=docs@file code=502"),
        ("traefik_router_request_duration_seconds_count", "job=routers service=docs@file code=200"),
        // A weighted service, whose second part has a router of its own.
        ("traefik_service_request_duration_seconds_count", "job=weights service=v1@file code=200"),
        ("traefik_service_request_duration_seconds_count", "job=weights service=v2@file code=200"),
        ("traefik_service_request_duration_seconds_count", "job=weights service=v2@file code=502"),
        ("traefik_router_request_duration_seconds_count", "job=weights service=main@file code=200"),
        ("traefik_router_request_duration_seconds_count", "job=weights service=main@file code=502"),
        ("traefik_router_request_duration_seconds_count", "job=weights service=v2@file code=200"),
    ] {
        let labels = Vec::from_iter(labels.split(' ').filter_map(|pair| pair.split_once('=')));
        sender.push_series(metric, &labels, 0..31, |minute| minute).await;
    }
    sender.client.flush().await;

    sender.wait_for("v2", "metrics", [Some(60), Some(30), None]).await;
    for site in ["wiki", "docs"] {
        assert_eq!(sender.wait_for(site, "metrics", [Some(30), Some(0), None]).await["availability"], 1.0);
    }
    let answer = sender.client.get_json(TENANT, "/api/v1/ouro/figures", &[]).await;
    let all = answer["tenants"][0]["applications"].as_array().expect("applications");
    for (name, expected) in [("v1", [30, 0]), ("main", [0, 0]), ("idle", [0, 0])] {
        let total = all.iter().find(|one| one["name"] == name).map_or(&Value::Null, |one| &one["total"]);
        assert_eq!(
            ["requests", "failed_requests"].map(|figure| total[figure].as_u64().unwrap_or(0)),
            expected,
            "{name}"
        );
    }
}

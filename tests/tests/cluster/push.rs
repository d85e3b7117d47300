//! The push endpoints: formats, error statuses on which agents rely, decompression bombs, and repeated bodies.

use crate::new_home;
use model::Signal;
use ouro_tests::client::TestClient;
use ouro_tests::ledger::{LOKI_PUSH_PATH, PushGenerator, REMOTE_WRITE_PATH, RowLedger, now_ms};
use ouro_tests::process::ProgramHome;
use ouro_tests::remote_write::{WriteSeries, encode_v1, encode_v2};
use ouro_tests::stored_rows::count_stored_rows;
use std::io::Write;
use wire::loki::LokiPushBuilder;

const PROTOBUF_TYPE: (&str, &str) = ("content-type", "application/x-protobuf");
const JSON_TYPE: (&str, &str) = ("content-type", "application/json");
const SNAPPY_ENCODING: (&str, &str) = ("content-encoding", "snappy");
const GZIP_ENCODING: (&str, &str) = ("content-encoding", "gzip");
const REMOTE_WRITE_V2_TYPE: (&str, &str) =
    ("content-type", "application/x-protobuf;proto=io.prometheus.write.v2.Request");

fn compress_gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).expect("written to memory");
    encoder.finish().expect("written to memory")
}

fn compress_snappy(bytes: &[u8]) -> Vec<u8> {
    encoding::snappy::compress(bytes)
}

fn json_body(labels: &str, time: i64, line: &str) -> Vec<u8> {
    format!("{{\"streams\":[{{\"stream\":{labels},\"values\":[[\"{time}000000\",\"{line}\"]]}}]}}").into_bytes()
}

fn protobuf_body(labels: &str, time: i64, line: &str) -> Vec<u8> {
    let mut builder = LokiPushBuilder::new();
    builder.begin_stream(labels).entry(time * 1_000_000, line, []);
    builder.finish()
}

fn one_sample(name: &str, time: i64) -> Vec<WriteSeries> {
    vec![WriteSeries::new(&[("__name__", name), ("job", "push")], &[(time, 1.0)])]
}

async fn check_push(
    client: &TestClient,
    what: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: Vec<u8>,
    want: (u16, &[&str]),
) {
    let answer = client.send("POST", path, headers, body).await.unwrap_or_else(|gone| panic!("{what}: {gone:?}"));
    answer.assert_status(what, want.0, want.1);
    assert_eq!(answer.text.is_empty(), want.0 == 204, "{what}: {:?}", answer.text);
}

fn limited_home() -> ProgramHome {
    new_home("[limits]\nmax_push_body = \"1MiB\"\nmax_push_inflated = \"4MiB\"\nmax_line_size = \"1KiB\"\n")
}

#[tokio::test]
async fn pushes_of_logs_get_the_statuses_of_loki() {
    let home = limited_home();
    let process = home.start();
    let client = process.client();
    let now = now_ms();
    let good = "{\"job\":\"push\"}";
    let line = protobuf_body("{job=\"push\"}", now, "x");
    let long = "x".repeat(2000);
    let accepted: u16 = 204;
    let no_words: &[&str] = &[];
    for (what, headers, body, want) in [
        ("JSON", vec![JSON_TYPE], json_body(good, now, "x"), (accepted, no_words)),
        (
            "JSON with a charset",
            vec![("content-type", "application/json; charset=utf-8")],
            json_body(good, now, "y"),
            (accepted, no_words),
        ),
        ("gzip JSON", vec![JSON_TYPE, GZIP_ENCODING], compress_gzip(&json_body(good, now, "z")), (accepted, no_words)),
        ("protobuf", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], compress_snappy(&line), (accepted, no_words)),
        ("protobuf without headers", vec![], compress_snappy(&line), (accepted, no_words)),
        ("gzip protobuf", vec![PROTOBUF_TYPE, GZIP_ENCODING], compress_gzip(&line), (accepted, no_words)),
        ("invalid JSON", vec![JSON_TYPE], b"{".to_vec(), (400, &[])),
        ("invalid snappy", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], b"garbage".to_vec(), (400, &["snappy"])),
        ("invalid gzip", vec![JSON_TYPE, GZIP_ENCODING], b"garbage".to_vec(), (400, &["gzip"])),
        ("invalid protobuf", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], compress_snappy(b"\xff\xff\xff"), (400, &[])),
        (
            "invalid labels",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&protobuf_body("{a=", now, "x")),
            (400, &["error parsing labels"]),
        ),
        (
            "no labels",
            vec![JSON_TYPE],
            json_body("{}", now, "x"),
            (400, &["at least one label pair is required per stream"]),
        ),
        ("a long line", vec![JSON_TYPE], json_body(good, now, &long), (400, &["1 KiB", "limits.max_line_size"])),
        (
            "a line from the future",
            vec![JSON_TYPE],
            json_body(good, now + 3_600_000, "x"),
            (400, &["limits.creation_grace"]),
        ),
        ("no streams", vec![JSON_TYPE], b"{\"streams\":[]}".to_vec(), (422, &["at least one valid stream"])),
        ("another type", vec![("content-type", "text/plain")], b"x".to_vec(), (415, &["text/plain"])),
        ("another encoding", vec![JSON_TYPE, ("content-encoding", "br")], b"x".to_vec(), (415, &["br"])),
        (
            "a snappy bomb",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&vec![0; 8 << 20]),
            (413, &["8 MiB", "limits.max_push_inflated"]),
        ),
        (
            "a gzip bomb",
            vec![JSON_TYPE, GZIP_ENCODING],
            compress_gzip(&vec![b' '; 64 << 20]),
            (413, &["4 MiB", "limits.max_push_inflated"]),
        ),
        (
            "a snappy body with a wrong length",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            vec![0xff, 0xff, 0xff, 0x7f, 0],
            (413, &["limits.max_push_inflated"]),
        ),
    ] {
        check_push(&client, what, LOKI_PUSH_PATH, &headers, body, want).await;
    }
    // If some rows of a push are refused, the others are stored.
    let body = format!(
        "{{\"streams\":[{{\"stream\":{good},\"values\":[[\"{now}000001\",\"kept\"],[\"{now}000002\",\"{long}\"]]}}]}}"
    );
    check_push(
        &client,
        "a partly refused push",
        LOKI_PUSH_PATH,
        &[JSON_TYPE],
        body.into_bytes(),
        (400, &["1 of 2 rows refused"]),
    )
    .await;
    let query = [("query", "sum(count_over_time({job=\"push\"} |= `kept` [1h]))")];
    let count = client.get_json("", "/loki/api/v1/query", &query).await;
    assert_eq!(count["data"]["result"][0]["value"][1], "1");
    for path in ["/loki/api/v1/push", "/api/v1/push", "/api/v1/write", "/flush"] {
        client.send("GET", path, &[], "").await.expect("an answer").assert_status(path, 405, &[]);
    }
    client.send("POST", "/nowhere", &[], "").await.expect("an answer").assert_status("/nowhere", 404, &[]);
    assert!(client.read_metric("process_resident_memory_bytes").await < 500e6);
}

#[tokio::test]
async fn pushes_of_samples_get_the_statuses_that_prometheus_expects() {
    let home = limited_home();
    let process = home.start();
    let client = process.client();
    let now = now_ms();
    let accepted: u16 = 204;
    let no_words: &[&str] = &[];
    let future = one_sample("up", now + 3_600_000);
    let nameless = vec![WriteSeries::new(&[("job", "push")], &[(now, 1.0)])];
    let old = vec![WriteSeries::new(&[("__name__", "up"), ("job", "push")], &[(now - 7_200_000, 1.0)])];
    let other = vec![WriteSeries::new(&[("__name__", "up"), ("job", "push")], &[(now, 2.0)])];
    for (what, headers, body, want) in [
        (
            "1.0",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&encode_v1(&one_sample("up", now))),
            (accepted, no_words),
        ),
        ("1.0 without headers", vec![], compress_snappy(&encode_v1(&one_sample("up1", now))), (accepted, no_words)),
        (
            "2.0",
            vec![REMOTE_WRITE_V2_TYPE, SNAPPY_ENCODING],
            compress_snappy(&encode_v2(&one_sample("up2", now))),
            (accepted, no_words),
        ),
        (
            "the same again",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&encode_v1(&one_sample("up", now))),
            (accepted, no_words),
        ),
        ("another value", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], compress_snappy(&encode_v1(&other)), (400, &["up"])),
        (
            "too old",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&encode_v1(&old)),
            (400, &["up", "older than its newest sample", "3600s", "limits.out_of_order_window"]),
        ),
        (
            "from the future",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&encode_v1(&future)),
            (400, &["up", "limits.creation_grace"]),
        ),
        (
            "without a name",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&encode_v1(&nameless)),
            (400, &["metric name"]),
        ),
        ("nothing", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], compress_snappy(&[]), (accepted, no_words)),
        ("invalid snappy", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], b"garbage".to_vec(), (400, &["snappy"])),
        ("invalid protobuf", vec![PROTOBUF_TYPE, SNAPPY_ENCODING], compress_snappy(b"\xff\xff\xff"), (400, &[])),
        ("JSON", vec![JSON_TYPE], b"{}".to_vec(), (415, &["application/json"])),
        (
            "an unknown proto",
            vec![("content-type", "application/x-protobuf;proto=x.Y"), SNAPPY_ENCODING],
            vec![],
            (415, &["x.Y"]),
        ),
        ("gzip", vec![PROTOBUF_TYPE, GZIP_ENCODING], compress_gzip(&[]), (415, &["gzip"])),
        (
            "a bomb",
            vec![PROTOBUF_TYPE, SNAPPY_ENCODING],
            compress_snappy(&vec![0; 8 << 20]),
            (413, &["limits.max_push_inflated"]),
        ),
    ] {
        for path in [REMOTE_WRITE_PATH, "/api/v1/write"] {
            check_push(&client, &format!("{what} to {path}"), path, &headers, body.clone(), want).await;
        }
    }
}

/// A repeated body is stored once: right after the first, after a flush, and after a restart.
#[tokio::test]
async fn a_repeated_body_is_stored_once() {
    let home = new_home("");
    let generator = PushGenerator::new("twice");
    let mut ledger = RowLedger::default();
    let pushes: Vec<_> = (0..8).map(|_| generator.next_push()).collect();
    let mut process = home.start();
    for when in ["at once", "again", "after a flush", "after a crash", "after a flush and a crash", "after a shutdown"]
    {
        match when {
            "after a flush" => process.client().flush().await,
            "after a crash" => {
                process.kill();
                process = home.start();
            }
            "after a flush and a crash" => {
                process.client().flush().await;
                process.kill();
                process = home.start();
            }
            "after a shutdown" => {
                process.terminate();
                process = home.start();
            }
            _ => {}
        }
        for push in &pushes {
            ledger.send(&process.client(), push).await;
        }
        ledger.check_rows(&process.client(), when).await;
    }
    // The repeated rows must not be stored either, where only queries would hide them.
    let client = process.client();
    client.flush().await;
    assert_eq!(count_stored_rows(&client, "twice", Signal::Logs).await, 4 * 12);
    assert_eq!(count_stored_rows(&client, "twice", Signal::Metrics).await, 4 * 5);
    // The ledger counts each distinct row once.
    let (lines, samples) = ledger.acked_rows();
    assert_eq!((lines, samples), (4 * 12, 4 * 5));
}

/// Sends the same body at the same time over many connections.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_copies_of_a_body_are_stored_once() {
    // Only `ouro_head_rows` shows copies in a head, and it would count Ouro's own lines too.
    let home = new_home("observe.enabled = false");
    let generator = PushGenerator::new("many");
    let mut ledger = RowLedger::default();
    let process = home.start();
    for _ in 0..10 {
        let push = generator.next_logs();
        let sends: Vec<_> = (0..8)
            .map(|_| {
                let push = push.clone();
                let client = process.client();
                tokio::spawn(async move { push.send(&client).await.map(|answer| answer.status) })
            })
            .collect();
        for sent in sends {
            assert_eq!(sent.await.expect("no panic").expect("an answer"), 204);
        }
        ledger.record_acked(&push);
    }
    ledger.check_rows(&process.client(), "at once").await;
    assert_eq!(process.client().read_metric("ouro_head_rows{signal=\"logs\"}").await, 120.0);
}

/// Agents must get the status 413. If the connection just broke, they would retry the same body for ever.
#[tokio::test]
async fn a_body_over_the_limit_gets_status_413() {
    let home = limited_home();
    let process = home.start();
    for (path, headers) in
        [(LOKI_PUSH_PATH, [JSON_TYPE].as_slice()), (REMOTE_WRITE_PATH, &[PROTOBUF_TYPE, SNAPPY_ENCODING])]
    {
        let want: (u16, &[&str]) = (413, &["12 MiB", "1 MiB", "limits.max_push_body"]);
        check_push(&process.client(), "a large body", path, headers, vec![b' '; 12 << 20], want).await;
    }
}

#[tokio::test]
async fn series_limits_are_enforced() {
    let home = new_home("[tenants.anonymous]\nmax_series = 3\nmax_series_per_metric = 2\n");
    let process = home.start();
    let client = process.client();
    let now = now_ms();
    let all = |names: &[(&str, &str)], time: i64| -> Vec<WriteSeries> {
        names.iter().map(|(name, n)| WriteSeries::new(&[("__name__", name), ("n", n)], &[(time, 1.0)])).collect()
    };
    let check = async |what: &str, series: Vec<WriteSeries>, status: u16, words: &[&str]| {
        check_push(
            &client,
            what,
            REMOTE_WRITE_PATH,
            &[SNAPPY_ENCODING],
            compress_snappy(&encode_v1(&series)),
            (status, words),
        )
        .await;
    };
    check("two of a", all(&[("a", "0"), ("a", "1")], now), 204, &[]).await;
    let words = ["n=\"2\"} is new", "2 series (limits.max_series_per_metric)", "[per_metric_series_limit]"];
    check("a third of a", all(&[("a", "1"), ("a", "2"), ("b", "0")], now + 1), 400, &words).await;
    let words = ["tenant anonymous", "3 series (limits.max_series)", "[per_user_series_limit]", "1 of 2 rows"];
    check("a fourth", all(&[("a", "0"), ("c", "0")], now + 2), 400, &words).await;
    check("existing series", all(&[("a", "0"), ("a", "1"), ("b", "0")], now + 3), 204, &[]).await;
    let count = client.get_json("anonymous", "/prometheus/api/v1/query", &[("query", "count({n=~\".+\"})")]).await;
    assert_eq!(count["data"]["result"][0]["value"][1], "3");
    let text = client.get_text("/metrics").await;
    for word in ["per_metric_series_limit", "per_user_series_limit"] {
        assert!(text.contains(&format!("ouro_distributor_discarded_rows_total{{reason=\"{word}\"}} 1\n")), "{text}");
    }
}

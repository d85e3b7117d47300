//! No file and no object keeps the text of deleted rows, and the same rows can be sent again.

use crate::compaction::{COMPACTOR_SETTINGS, QUERIER_SETTINGS, object_files};
use crate::store_faults_under_load::s3_objects_table;
use model::{Role, percent};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use ouro_tests::s3::{BUCKET, S3Server};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const TENANT: &str = "forgets";
/// No compression changes it.
const SECRET: &str = "QZXWVKJHG";
const TRACE_ID: &str = "0102030405060708090a0b0c0d0e0f10";
const QUERIER_TABLES: &str =
    "[querier.disk_cache]\nsize = \"64MiB\"\nafter = \"0s\"\n[tenants.forgets]\ndeletion = true\n";
/// The path, parameter and selector of each request. None of them has the secret.
const REQUESTS: [(&str, &str, &str); 3] = [
    ("/loki/api/v1/delete", "query", r#"{app="a"} | user="ada""#),
    ("/prometheus/api/v1/admin/tsdb/delete_series", "match[]", "logins"),
    ("/tempo/api/delete", "query", r#"{ name = "login" }"#),
];

/// Sends a line, a sample and a span with the secret, and a line without it.
async fn push_rows(client: &TestClient, time_ms: i64) {
    let nanos = (time_ms * 1_000_000).to_string();
    let values = json!([[nanos, format!("password={SECRET}"), {"user": "ada"}], [nanos, "kept", {"user": "bob"}]]);
    let lines = json!({"streams": [{"stream": {"app": "a"}, "values": values}]});
    let series = [WriteSeries::new(&[("__name__", "logins"), ("password", SECRET)], &[(time_ms, 1.0)])];
    let span = json!({
        "traceId": TRACE_ID, "spanId": &TRACE_ID[..16], "name": "login",
        "startTimeUnixNano": nanos, "endTimeUnixNano": nanos,
        "attributes": [{"key": "password", "value": {"stringValue": SECRET}}],
    });
    let spans = json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]});

    let json_type = ("content-type", "application/json");
    for (path, header, body) in [
        (LOKI_PUSH_PATH, json_type, lines.to_string().into_bytes()),
        (REMOTE_WRITE_PATH, ("content-encoding", "snappy"), encoding::snappy::compress(&encode_v1(&series))),
        ("/otlp/v1/traces", json_type, spans.to_string().into_bytes()),
    ] {
        wait_until(path, async || {
            let answer = client.send("POST", path, &[header, ("x-scope-orgid", TENANT)], body.clone()).await;
            let answer = answer.expect("an answer");
            assert!(matches!(answer.status, 200 | 204 | 503), "{answer:?}");
            answer.status != 503
        })
        .await;
    }
}

/// Returns how often queries show the secret in lines, series and spans, and how often the other line.
async fn count_in_answers(client: &TestClient) -> [usize; 4] {
    let lines = client.get_complete(TENANT, "/loki/api/v1/query_range", &[("query", r#"{app="a"}"#)]).await.to_string();
    let series = client.get_complete(TENANT, "/prometheus/api/v1/series", &[("match[]", "logins")]).await.to_string();
    let path = format!("/tempo/api/traces/{TRACE_ID}");
    let trace = client.send("GET", &path, &[("x-scope-orgid", TENANT)], "").await.expect("an answer").text;
    [(&lines, SECRET), (&series, SECRET), (&trace, SECRET), (&lines, "kept")]
        .map(|(text, word)| text.matches(word).count())
}

/// Returns the members that have the secret in any file, and the bucket if any object has it.
fn find_secret(cluster: &ProcessCluster, s3: &S3Server) -> BTreeSet<String> {
    let has_secret = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(SECRET);
    let mut places = BTreeSet::new();
    for member in &cluster.members {
        let files = object_files(&cluster.data_folder(&member.name));
        if files.iter().any(|file| std::fs::read(file).is_ok_and(|bytes| has_secret(&bytes))) {
            places.insert(member.name.clone());
        }
    }
    if s3.keys(BUCKET).iter().any(|key| s3.object(BUCKET, key).is_some_and(|bytes| has_secret(&bytes))) {
        places.insert("bucket".to_owned());
    }
    places
}

async fn delete_rows(client: &TestClient) {
    for (path, parameter, selector) in REQUESTS {
        let target = format!("{path}?start=1&{parameter}={}", percent::encode(selector));
        wait_until(path, async || {
            let answer = client.send("POST", &target, &[("x-scope-orgid", TENANT)], "").await.expect("an answer");
            assert!(matches!(answer.status, 204 | 503), "{answer:?}");
            answer.status == 204
        })
        .await;
    }
}

async fn wait_until_processed(client: &TestClient) {
    for (path, ..) in REQUESTS {
        let is_processed = |request: &Value| request["status"] == "processed";
        wait_until(path, async || {
            client.get_json(TENANT, path, &[]).await.as_array().expect("a list").iter().all(is_processed)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_text_leaves_all_disks_and_can_be_sent_again() {
    let s3 = S3Server::start();
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 1)];
    let spec = ClusterSpec { roles, objects: Some(s3_objects_table(&s3)), ..ClusterSpec::default() };
    let mut cluster = crate::new_cluster(spec);
    cluster.write_settings(cluster.member_index("querier-0"), "", &format!("{QUERIER_SETTINGS}{QUERIER_TABLES}"));
    let compactor_settings = format!("{COMPACTOR_SETTINGS}delete_delay = \"1s\"\n");
    cluster.write_settings(cluster.member_index("compactor-0"), "", &compactor_settings);
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;

    let distributor = cluster.distributor_client();
    let querier = cluster.querier_client();
    let time_ms = now_ms() - 60_000;
    push_rows(&distributor, time_ms).await;
    querier.flush().await;
    // These retries stay in logs that have nothing to flush.
    push_rows(&distributor, time_ms).await;
    wait_until("journals, the disk cache and the bucket have the secret", async || {
        assert_eq!(count_in_answers(&querier).await, [1; 4]);
        find_secret(&cluster, &s3).len() == 5
    })
    .await;

    // One ingester misses the whole deletion, and the querier starts again with its cache.
    let absent = &cluster.ingesters()[0];
    running.remove(absent).expect("it runs").kill();
    delete_rows(&querier).await;
    running.remove("querier-0").expect("it runs").kill();
    cluster.start(&mut running, "querier-0");
    cluster.wait_ready("querier-0").await;
    let querier = cluster.querier_client();
    wait_until_processed(&querier).await;
    cluster.start(&mut running, absent);
    wait_until("nothing has the secret", async || find_secret(&cluster, &s3).is_empty()).await;
    assert_eq!(count_in_answers(&querier).await, [0, 0, 0, 1]);

    push_rows(&distributor, time_ms).await;
    assert_eq!(count_in_answers(&querier).await, [1; 4]);
}

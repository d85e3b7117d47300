//! If a shard is unavailable, all endpoints return an error, or a partial answer with a warning if the request has
//! `partial_response=true`.

use crate::export::read_parquet_rows;
use crate::new_cluster;
use crate::object_tools::{start_client, wait_client};
use model::Role;
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::process_cluster::ClusterSpec;
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::{Value, json};
use std::time::Duration;
use wire::prometheus::write::QUERY_RESULT_TYPE;

const QUERY_PATHS: [(&str, &[(&str, &str)]); 12] = [
    ("/loki/api/v1/labels", &[]),
    ("/loki/api/v1/series", &[("match[]", "{app=\"a\"}")]),
    ("/api/v1/ouro/errors", &[]),
    ("/prometheus/api/v1/query", &[("query", "m")]),
    ("/loki/api/v1/index/stats", &[("query", "{app=\"a\"}")]),
    ("/loki/api/v1/index/volume", &[("query", "{app=\"a\"}")]),
    ("/loki/api/v1/detected_labels", &[]),
    ("/loki/api/v1/detected_fields", &[("query", "{app=\"a\"}")]),
    ("/loki/api/v1/detected_field/f/values", &[("query", "{app=\"a\"}")]),
    ("/prometheus/api/v1/cardinality/label_names", &[]),
    ("/prometheus/api/v1/cardinality/label_values", &[("label_names[]", "app")]),
    ("/prometheus/api/v1/cardinality/active_series", &[("selector", "{app=\"a\"}")]),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partial_answers_have_a_warning() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
    let cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let push = cluster.distributor_client();
    let time = now_ms() - 1000;
    let body = json!({ "streams": [{ "stream": {"app": "a"}, "values": [[format!("{time}000000"), "f=1"]] }] });
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "t")];
    push.send("POST", LOKI_PUSH_PATH, &headers, body.to_string()).await.expect("an answer").assert_status(
        "a line",
        204,
        &[],
    );
    let body =
        encoding::snappy::compress(&encode_v1(&[WriteSeries::new(&[("__name__", "m"), ("app", "a")], &[(time, 1.0)])]));
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", "t")];
    push.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer").assert_status("a sample", 204, &[]);
    let read = cluster.querier_client();
    for (path, parameters) in QUERY_PATHS {
        let answer = read.get_complete("t", path, parameters).await;
        assert_eq!(answer["warnings"][0], Value::Null, "{path}: {answer}");
    }
    // One of three ingesters is no majority, so no shard has a leader.
    for name in ["ingester-1", "ingester-2"] {
        running.remove(name).expect("it runs").kill();
    }
    let queries = QUERY_PATHS.map(async |(path, parameters)| {
        let some = [parameters, &[("partial_response", "true")]].concat();
        let (some, all) = tokio::join!(read.get("t", path, &some), read.get("t", path, parameters));
        let some = some.expect("an answer");
        assert_eq!(some.status, 200, "{path}: {}", some.text);
        let answer: Value = serde_json::from_str(&some.text).expect("JSON");
        let warning = answer["warnings"][0].as_str().unwrap_or_default();
        assert!(warning.starts_with("the answer is partial: rows of shard"), "{path}: {}", some.text);
        all.expect("an answer").assert_status(path, 503, &["shard", "partial_response=true"]);
    });
    futures::future::join_all(queries).await;
    // This format has no field for warnings, so a partial answer is an error.
    let path = "/prometheus/api/v1/query?query=m&partial_response=true";
    let headers = [("accept", QUERY_RESULT_TYPE), ("x-scope-orgid", "t")];
    read.send("GET", path, &headers, "").await.expect("an answer").assert_status(path, 503, &["shard"]);
    // An export waits until all shards are available.
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("lines.parquet");
    let url = cluster.members_of(Role::Querier).next().expect("one").url();
    let words = ["export", "{app=\"a\"}", "--since", "1h", "--tenant", "t", "--address", &url, "--parquet"];
    let export = start_client(&[&words[..], &[file.to_str().expect("a name")]].concat());
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(!file.exists());
    cluster.start(&mut running, "ingester-1");
    let ended = tokio::task::spawn_blocking(move || wait_client(export)).await.expect("it ends");
    assert!(ended.as_ref().is_ok_and(|said| said.contains("exported 1 lines to")), "{ended:?}");
    assert_eq!(read_parquet_rows(&file).len(), 1);
}

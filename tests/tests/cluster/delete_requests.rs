//! Delete requests hide rows at once, and later remove them from the object store.

use crate::compaction::{COMPACTOR_SETTINGS, object_files};
use crate::object_tools::run_client;
use model::Role;
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, PushGenerator, REMOTE_WRITE_PATH, RowLedger, now_ms};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::Value;

const LOGS_PATH: &str = "/loki/api/v1/delete";
const SERIES_PATH: &str = "/prometheus/api/v1/admin/tsdb/delete_series";
const TENANT_NAME: &str = "forgets";
const DELETION_SETTINGS: &str = "[tenants.forgets]\ndeletion = true\n";

async fn push_lines(client: &TestClient, time: i64) {
    let lines =
        ["keep", "secret one", "secret two"].map(|line| serde_json::json!([(time * 1_000_000).to_string(), line]));
    let body = serde_json::json!({"streams": [{"stream": {"app": "a"}, "values": lines}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", TENANT_NAME)];
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("lines", 204, &[]);
}

async fn push_samples(client: &TestClient, time: i64) {
    let series = ["a", "b"].map(|job| WriteSeries::new(&[("__name__", "up"), ("job", job)], &[(time, 1.0)]));
    let body = encoding::snappy::compress(&encode_v1(&series));
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", TENANT_NAME)];
    client.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer").assert_status("samples", 204, &[]);
}

async fn send_request(client: &TestClient, method: &str, path: &str, query: &str) -> ClientResponse {
    let headers = [("x-scope-orgid", TENANT_NAME)];
    client.send(method, &format!("{path}?{query}"), &headers, "").await.expect("an answer")
}

async fn read_lines(client: &TestClient) -> Vec<String> {
    let found = client.get_complete(TENANT_NAME, "/loki/api/v1/query_range", &[("query", r#"{app="a"}"#)]).await;
    let streams = found["data"]["result"].as_array().expect("streams").clone();
    let values = streams.iter().flat_map(|stream| stream["values"].as_array().expect("values").clone());
    let mut lines: Vec<String> = values.map(|value| value[1].as_str().expect("a line").to_owned()).collect();
    lines.sort();
    lines
}

async fn read_jobs(client: &TestClient) -> Vec<Value> {
    let found = client.get_complete(TENANT_NAME, "/prometheus/api/v1/label/job/values", &[]).await;
    found["data"].as_array().expect("a list").clone()
}

async fn list_requests(client: &TestClient, path: &str) -> Vec<Value> {
    let answer = send_request(client, "GET", path, "").await;
    answer.assert_status("a list", 200, &[]);
    serde_json::from_str::<Vec<Value>>(&answer.text).expect("JSON")
}

fn are_processed(all: &[Value]) -> bool {
    all.iter().all(|request| request["status"] == "processed")
}

fn new_cluster() -> ProcessCluster {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 2), (Role::Compactor, 1)];
    let mut cluster = crate::new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    for name in ["querier-0", "querier-1"] {
        let at = cluster.member_index(name);
        cluster.write_settings(at, "", DELETION_SETTINGS);
    }
    let at = cluster.member_index("compactor-0");
    cluster.write_settings(at, "", &format!("{COMPACTOR_SETTINGS}delete_delay = \"2s\"\n"));
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_rows_are_hidden_at_once_and_removed_later() {
    let cluster = new_cluster();
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let push = cluster.distributor_client();
    let queriers = ["querier-0", "querier-1"].map(|name| cluster.client(name));
    let time = now_ms() - 60_000;
    push_lines(&push, time).await;
    push_samples(&push, time).await;
    for querier in &queriers {
        assert_eq!(read_lines(querier).await, ["keep", "secret one", "secret two"]);
        assert_eq!(read_jobs(querier).await, ["a", "b"]);
    }
    let start = time / 1000 - 10;
    let query = format!("query=%7Bapp%3D%22a%22%7D%20%7C%3D%20%22secret%22&start={start}");
    send_request(&queriers[0], "POST", LOGS_PATH, &query).await.assert_status("lines", 204, &[]);
    let query = format!("match[]=up%7Bjob%3D%22a%22%7D&start={start}");
    send_request(&queriers[0], "POST", SERIES_PATH, &query).await.assert_status("series", 204, &[]);
    assert_eq!(read_lines(&queriers[0]).await, ["keep"], "hidden at once by the querier that got the request");
    assert_eq!(read_jobs(&queriers[0]).await, ["b"]);
    // Other queriers hide the rows once their ingesters have applied the request.
    wait_until("hidden by every querier", async || {
        read_lines(&queriers[1]).await == ["keep"] && read_jobs(&queriers[1]).await == ["b"]
    })
    .await;
    let leader = cluster.count_leads().await.into_iter().max_by_key(|(_, led)| *led).expect("one leads").0;
    running.remove(&leader).expect("it runs").kill();
    for querier in &queriers {
        assert_eq!(read_lines(querier).await, ["keep"], "while an ingester is down");
    }
    cluster.start(&mut running, &leader);
    cluster.wait_ready(&leader).await;
    wait_until("both requests are processed", async || {
        assert_eq!(read_lines(&queriers[1]).await, ["keep"], "while objects are rewritten");
        let all = [list_requests(&queriers[1], LOGS_PATH).await, list_requests(&queriers[1], SERIES_PATH).await];
        all.iter().all(|all| all.len() == 1 && are_processed(all))
    })
    .await;
    for querier in &queriers {
        assert_eq!(read_lines(querier).await, ["keep"], "removed");
        assert_eq!(read_jobs(querier).await, ["b"]);
    }
    wait_until("no segment is left", async || {
        let has = |path: &std::path::PathBuf| path.extension().is_some_and(|end| end == "seg");
        !object_files(&cluster.objects_folder()).iter().any(has)
    })
    .await;
    // Rows pushed after the request was processed are visible, also if they are older than it.
    push_lines(&push, time + 1).await;
    wait_until("new rows are shown", async || read_lines(&queriers[0]).await.len() == 4).await;
}

#[tokio::test]
async fn requests_are_validated_listed_and_cancelled() {
    let home = crate::new_home(DELETION_SETTINGS);
    let process = home.start();
    let client = process.client();
    let time = now_ms() - 60_000;
    push_lines(&client, time).await;
    let all = ["keep", "secret one", "secret two"];
    let start = time / 1000 - 10;
    for (method, path, query, status, word) in [
        ("POST", LOGS_PATH, "start=1".to_owned(), 400, "query is not set"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D".into(), 400, "start time not set"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D&start=5&end=4".into(), 400, "greater"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D&start=5&end=5000000000".into(), 400, "future"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D&start=yesterday".into(), 400, "start"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D&start=5&to=6".into(), 400, "unknown parameter"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D&start=5&end=".into(), 400, "end is empty"),
        ("POST", LOGS_PATH, "query=%7B%7D&start=1".into(), 400, "at least one"),
        ("POST", LOGS_PATH, "query=%7Bapp%3D%22a%22%7D%20%7C%20classify&start=1".into(), 400, "remove the stage"),
        ("POST", LOGS_PATH, format!("query=%7Bapp%3D%22{}%22%7D&start=1", "x".repeat(3000)), 422, "2048"),
        ("DELETE", LOGS_PATH, String::new(), 400, "request_id"),
        ("DELETE", LOGS_PATH, "request_id=nobody".into(), 404, "could not find"),
        ("DELETE", LOGS_PATH, "request_id=00000001".into(), 404, "could not find"),
        ("POST", SERIES_PATH, String::new(), 400, "match[] is not set"),
        ("PUT", SERIES_PATH, "match[]=rate(up[1m])".into(), 400, "series selector"),
        ("PUT", SERIES_PATH, "match[]=up&end=5000000000".into(), 400, "future"),
    ] {
        send_request(&client, method, path, &query).await.assert_status(&query, status, &[word]);
    }
    assert!(list_requests(&client, LOGS_PATH).await.is_empty());
    let headers = [("x-scope-orgid", "other")];
    let off = client.send("POST", &format!("{LOGS_PATH}?query=%7Ba%3D%22b%22%7D&start=1"), &headers, "").await;
    off.expect("an answer").assert_status("off", 403, &["limits.deletion"]);
    let headers = [("x-scope-orgid", "forgets|other")];
    client.send("GET", LOGS_PATH, &headers, "").await.expect("an answer").assert_status("two", 400, &["one tenant"]);

    let query = format!("query=%7Bapp%3D%22a%22%7D%20%7C%3D%20%22secret%22&start={start}&end={}", time / 1000 + 10);
    send_request(&client, "POST", LOGS_PATH, &query).await.assert_status("a request", 204, &[]);
    send_request(&client, "POST", LOGS_PATH, &query).await.assert_status("the same", 204, &[]);
    let found = list_requests(&client, LOGS_PATH).await;
    let [request] = &found[..] else { panic!("{found:?}") };
    assert_eq!(request["query"], r#"{app="a"} |= "secret""#);
    assert_eq!((request["status"].as_str(), request["start_time"].as_f64()), (Some("received"), Some(start as f64)));
    assert!(list_requests(&client, SERIES_PATH).await.is_empty(), "this lists only requests for metrics");
    assert_eq!(read_lines(&client).await, ["keep"]);
    client.flush().await;
    assert_eq!(read_lines(&client).await, ["keep"], "in a segment");
    let id = request["request_id"].as_str().expect("a name");
    drop(process);
    let process = home.start();
    let client = process.client();
    assert_eq!(read_lines(&client).await, ["keep"], "after a restart");
    send_request(&client, "DELETE", LOGS_PATH, &format!("request_id={id}")).await.assert_status(
        "a cancellation",
        204,
        &[],
    );
    assert_eq!(read_lines(&client).await, all);
    assert!(list_requests(&client, LOGS_PATH).await.is_empty());
}

/// Deletes all rows and metric metadata of a tenant. Rows of other tenants, and what the tenant writes later, stay.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tenant_is_deleted() {
    let home = crate::new_home(&format!("{COMPACTOR_SETTINGS}delete_delay = \"1s\"\n{DELETION_SETTINGS}"));
    let process = home.start();
    let client = process.client();
    let other = PushGenerator::new("stays");
    let mut kept = RowLedger::default();
    let time = now_ms() - 60_000;
    for n in 0..4 {
        push_lines(&client, time + n).await;
        push_samples(&client, time + n).await;
        kept.send_many(&client, &other, 4).await;
        client.flush().await;
    }
    push_lines(&client, time + 9).await;
    let address = process.url.clone();
    let command = |tenant: &str, more: &[&str]| {
        let words = ["compactor", "delete-tenant", tenant, "--address", &address];
        run_client(&[&words, more].concat()).unwrap_or_else(|why| why)
    };
    assert!(command("stays", &["--yes"]).contains("limits.deletion"), "{}", command("stays", &["--yes"]));
    assert!(command(TENANT_NAME, &[]).contains("delete them with --yes"));
    assert_eq!(read_lines(&client).await.len(), 15);
    assert!(command(TENANT_NAME, &["--yes"]).contains("they are hidden"));
    assert!(read_lines(&client).await.is_empty() && read_jobs(&client).await.is_empty());
    client.flush().await;
    wait_until("all is deleted", async || command(TENANT_NAME, &[]).contains("all rows of forgets are deleted")).await;
    let objects = home.data().join("objects");
    wait_until("the bucket has no rows of the tenant", async || {
        run_client(&["verify", "--without", TENANT_NAME, "--data", home.data().to_str().expect("a name")]).is_ok()
    })
    .await;
    assert!(object_files(&objects.join("blocks").join(TENANT_NAME)).is_empty());
    kept.check_rows(&client, "after another tenant was deleted").await;
    push_lines(&client, now_ms()).await;
    assert_eq!(read_lines(&client).await.len(), 3, "later rows stay");
}

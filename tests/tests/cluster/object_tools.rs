//! The command-line tools for stored objects and for the compactor: `inspect`, `verify`, `catalog verify`, `compactor`.

use crate::PROGRAM;
use crate::compaction::object_files;
use model::Signal;
use ouro_tests::client::TestClient;
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::process::ProgramHome;
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use ouro_tests::stored_rows::list_pushed_parts;
use serde_json::Value;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicI64, Ordering};

/// Starts the command-line client.
pub fn start_client(args: &[&str]) -> Child {
    let mut command = Command::new(PROGRAM);
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().expect("it starts")
}

/// Waits until the client exits. Returns its output, as an error if the exit code is not 0.
pub fn wait_client(mut child: Child) -> Result<String, String> {
    // The program aborts when its standard input is closed, so keep it open.
    let _input = child.stdin.take();
    let output = child.wait_with_output().expect("it ends");
    let all = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(all) } else { Err(all) }
}

/// Runs the command-line client to its end.
pub fn run_client(args: &[&str]) -> Result<String, String> {
    wait_client(start_client(args))
}

async fn push_rows(client: &TestClient, tenant: &str) {
    // Calls overlap in time, and a line would count once if two of them gave it the same time.
    static CALLS: AtomicI64 = AtomicI64::new(0);
    let offset_nanos = CALLS.fetch_add(1, Ordering::Relaxed);
    let now = now_ms() - 60_000;
    // Few distinct numbers, so that the columns are larger than the keys.
    let line = |n: i64| format!("GET /{} took {} ms", n % 7, n * n % 1009 % 50);
    let lines: Vec<Value> =
        (0..3000).map(|n| serde_json::json!([((now + n) * 1_000_000 + offset_nanos).to_string(), line(n)])).collect();
    let body = serde_json::json!({"streams": [{"stream": {"app": "a"}, "values": lines}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", tenant)];
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("lines", 204, &[]);
    // Calls can overlap in time, so a value depends only on its time.
    let samples: Vec<(i64, f64)> = (now..now + 100).map(|time| (time, (time % 100) as f64)).collect();
    let body =
        encoding::snappy::compress(&encode_v1(&[WriteSeries::new(&[("__name__", "up"), ("job", "a")], &samples)]));
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", tenant)];
    client.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer").assert_status("samples", 204, &[]);
}

fn list_objects(home: &ProgramHome) -> Vec<String> {
    let folder = home.data().join("objects");
    let mut all: Vec<String> = ["segments", "blocks"]
        .iter()
        .flat_map(|kind| object_files(&folder.join(kind)))
        .map(|p| path_text(&p))
        .collect();
    all.sort();
    all
}

/// Returns the paths of the objects with rows that were pushed to the tenant `a`.
async fn list_pushed_objects(home: &ProgramHome, client: &TestClient, signal: Signal) -> Vec<String> {
    let parts = list_pushed_parts(client, "a", signal).await;
    parts.iter().map(|part| path_text(&home.data().join("objects").join(&part.object))).collect()
}

fn path_text(path: &Path) -> String {
    path.to_str().expect("a name").to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_tools_show_objects_and_find_damage() {
    // The tools add up all objects and rows of the bucket, which must not change between their runs.
    let turned_off = "observe.enabled = false\nweb.usage_by_application = false\n";
    // With these settings the compactor merges, repairs and deletes nothing.
    let compactor = "[compactor]\ninterval = \"200ms\"\nsegment_age = \"1h\"\ngrace = \"1h\"\nscrub_rate = 0\n";
    let home = crate::new_home(&format!("{turned_off}{compactor}"));
    let process = home.start();
    let client = process.client();
    for tenant in ["a", "b"] {
        push_rows(&client, tenant).await;
    }
    client.flush().await;
    let data = path_text(home.data());
    let address = process.url.clone();
    let all = list_objects(&home);
    let count = all.len();
    let logs = all.iter().filter(|name| name.contains("/logs-")).count();
    assert!(logs > 0 && count > logs, "{all:?}");

    let mut rows = 0;
    for object in &all {
        let shown = run_client(&["inspect", object]).expect("it is shown");
        assert!(shown.contains("a segment of shard") && shown.contains("tenant"), "{shown}");
        let json = run_client(&["inspect", "--json", object]).expect("it is shown");
        let json: Value = serde_json::from_str(&json).expect("JSON");
        rows += json["rows"].as_u64().expect("rows");
        for part in json["parts"].as_array().expect("parts") {
            let contents = part["contents"].as_array().expect("contents");
            let sum: u64 = contents.iter().map(|content| content["bytes"].as_u64().expect("bytes")).sum();
            assert_eq!(
                Some(sum),
                part["bytes"].as_u64(),
                "the contents do not add up to the bytes of the part: {part}"
            );
        }
    }
    assert_eq!(rows, 2 * 3100);

    let whole = run_client(&["verify", "--data", &data]).expect("whole");
    assert!(whole.starts_with(&format!("{count} of {count} objects are whole: 6200 rows")), "{whole}");
    let whole = run_client(&["catalog", "verify", "--data", &data, "--address", &address]).expect("whole");
    assert!(whole.starts_with(&format!("the catalog names {count} objects; 0 others")), "{whole}");
    let status = run_client(&["compactor", "status", "--address", &address]).expect("a status");
    assert!(status.contains("segments") && status.contains("0 merges"), "{status}");
    let json = run_client(&["compactor", "status", "--json", "--address", &address]).expect("a status");
    let json: Value = serde_json::from_str(&json).expect("JSON");
    assert_eq!(json["objects"][0]["rows"], 6000, "{json}");
    let kept = run_client(&["compactor", "expired", "--address", &address]).expect("a list");
    assert!(kept.contains("nothing has passed"), "{kept}");
    let gone = run_client(&["compactor", "expired", "--logs", "1s", "--address", &address]).expect("a list");
    assert!(gone.contains(&format!("\n{logs} objects, ")) && !gone.contains("metrics-"), "{gone}");
    let gone = run_client(&["compactor", "expired", "--logs", "1s", "--of", "nobody", "--address", &address]);
    assert!(gone.as_ref().is_ok_and(|gone| gone.contains("nothing has passed")), "{gone:?}");
    let refused =
        run_client(&["compactor", "expired", "--logs", "soon", "--address", &address]).expect_err("no duration");
    assert!(refused.contains("logs") && refused.contains("soon"), "{refused}");

    // `verify` must detect damage at any byte, and name the object.
    for object in &all {
        let good = std::fs::read(object).expect("read");
        for at in (8..good.len() - 14).step_by(good.len() / 40) {
            let mut bad = good.clone();
            bad[at] ^= 8;
            std::fs::write(object, &bad).expect("written");
            let found = run_client(&["verify", object]).expect_err("damage");
            assert!(found.contains(object.as_str()) && found.contains("1 of 1 objects are damaged"), "{at}: {found}");
        }
        let faults = run_client(&["catalog", "verify", "--data", &data, "--address", &address]).expect_err("damage");
        assert!(faults.contains(&format!("{} of {count} objects are whole", count - 1)), "{faults}");
        std::fs::write(object, &good).expect("written");
    }
    // If the name is that of a segment, it must match the contents.
    let copy = path_text(&home.sibling_path("copy.seg"));
    let renamed = all[0].replace("2.seg", "3.seg");
    for other in [&copy, &renamed] {
        std::fs::copy(&all[0], other).expect("copied");
    }
    assert!(run_client(&["verify", &copy]).is_ok(), "any other name is accepted");
    let faults = run_client(&["verify", &renamed]).expect_err("another name");
    assert!(faults.contains("but contains a segment of shard"), "{faults}");
    std::fs::remove_file(&renamed).expect("removed");
    std::fs::remove_file(&all[0]).expect("removed");
    let faults =
        run_client(&["catalog", "verify", "--quick", "--data", &data, "--address", &address]).expect_err("a loss");
    assert!(faults.contains("the bucket does not have it"), "{faults}");
    let lost = run_client(&["inspect", "segments/none.seg", "--data", &data]).expect_err("no such object");
    assert!(lost.contains("segments/none.seg"), "{lost}");
    assert!(run_client(&["verify", "--data", "/nowhere"]).expect_err("no such folder").contains("/nowhere/objects"));
}

/// With a damaged and a lost object, answers have the rows of the others, and a warning that names the two.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_name_objects_that_cannot_be_read() {
    let home = crate::new_home("[compactor]\ninterval = \"1h\"\n");
    let process = home.start();
    for _ in 0..3 {
        push_rows(&process.client(), "a").await;
        process.client().flush().await;
    }
    let logs = list_pushed_objects(&home, &process.client(), Signal::Logs).await;
    let metrics = list_pushed_objects(&home, &process.client(), Signal::Metrics).await;
    process.kill();
    assert_eq!((logs.len(), metrics.len()), (3, 3), "{logs:?} {metrics:?}");
    for damaged in [&logs[0], &metrics[0]] {
        let mut data = std::fs::read(damaged).expect("read");
        let half = data.len() / 2;
        data[..half].iter_mut().for_each(|byte| *byte ^= 8);
        std::fs::write(damaged, data).expect("written");
    }
    for lost in [&logs[1], &metrics[1]] {
        std::fs::remove_file(lost).expect("removed");
    }
    let process = home.start();
    let client = process.client();
    let short = |name: &String| name.split_once("objects/").expect("an object").1.to_owned();
    let lines = ("/loki/api/v1/query", "sum(count_over_time({app=\"a\"} |= \"took\" [1h]))", "3000", &logs[..2]);
    let samples = ("/prometheus/api/v1/query", "sum(count_over_time(up[1h]))", "100", &metrics[..2]);
    for (path, query, want, lacks) in [lines, samples] {
        let answer = client.get_json("a", path, &[("query", query), ("partial_response", "true")]).await;
        assert_eq!(answer["data"]["result"][0]["value"][1], want, "{answer}");
        let warnings = answer["warnings"].to_string();
        assert!(lacks.iter().all(|name| warnings.contains(&short(name))), "{answer}");
        client.get("a", path, &[("query", query)]).await.expect("an answer").assert_status(path, 503, &["segments/"]);

        let words = ["query", query, "--tenant", "a", "--address", &process.url];
        assert!(run_client(&words).is_err_and(|said| said.contains("--partial")));
        assert!(run_client(&[&words[..], &["--partial"]].concat()).is_ok_and(|said| said.contains(want)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flipped_bit_costs_one_row_group_until_the_object_is_restored() {
    let home = crate::new_home("[compactor]\ninterval = \"1h\"\n[ingester.logs]\ngroup_rows = 3000\n");
    let process = home.start();
    let client = process.client();
    for _ in 0..3 {
        push_rows(&client, "a").await;
    }
    client.flush().await;
    let path = list_pushed_objects(&home, &client, Signal::Logs).await.pop().expect("a segment");
    // The figures may have read the segment into the cache already.
    process.kill();

    let name = path.split_once("objects/").expect("an object").1;
    let intact = std::fs::read(&path).expect("read");
    let mut damaged = intact.clone();
    // The longest section comes first, and begins with the first row group.
    damaged[10] ^= 1;
    std::fs::write(&path, damaged).expect("written");

    let process = home.start();
    let client = process.client();
    let route = "/loki/api/v1/query";
    let query = ("query", "sum(count_over_time({app=\"a\"} |= \"took\" [1h]))");
    let whole = [query];
    for _ in 0..2 {
        let answer = client.get_json("a", route, &[query, ("partial_response", "true")]).await;
        assert_eq!(answer["data"]["result"][0]["value"][1], "6000", "{answer}");
        assert!(answer["warnings"].to_string().contains(name), "{answer}");
        client.get("a", route, &whole).await.expect("an answer").assert_status("complete", 503, &[name]);
    }
    let facts = client.get_json("a", "/doctor", &[]).await.to_string();
    assert!(facts.contains(name), "{facts}");

    std::fs::write(&path, intact).expect("restored");
    assert_eq!(client.get_json("a", route, &whole).await["data"]["result"][0]["value"][1], "9000");
}

//! For any file, the lines that are found are the lines of the file: through `ouro push` and `/ingest/lines`, from
//! heads, segments and blocks, and however often it is sent.

use crate::compaction::COMPACTOR_SETTINGS;
use crate::new_home;
use crate::object_tools::run_client;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process::TestProcess;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use std::path::Path;

const TENANT: &str = "files";
const FILES: usize = 8;
const ROUTES: [&str; 2] = ["push", "ingest"];

/// Lines, each with its time in Unix milliseconds.
type TimedLines = Vec<(i64, String)>;

/// Generates files of few different lines. Their times jump back and forth, and some lines have none of their own.
fn any_file(base_ms: i64) -> impl Strategy<Value = TimedLines> {
    let offset_ms = prop::sample::select(&[0, 1, 1000, 60_000][..]);
    let run = (offset_ms, 0..4, "[abc]", prop_oneof![9 => 1..3usize, 1 => 1..100usize]);
    prop::collection::vec(run, 1..40).prop_map(move |runs| {
        let mut lines = TimedLines::new();
        for (offset_ms, format, word, count) in runs {
            let time = base_ms + offset_ms;
            let line = match (format, lines.last()) {
                (0, Some((previous, _))) => (*previous, word),
                (1, _) => (time, format!("{{\"ts\":{time}000001,\"msg\":\"{word}\"}}")),
                _ => (time, format!("ts={time} msg={word}")),
            };
            lines.extend(std::iter::repeat_n(line, count));
        }
        lines
    })
}

/// Sends the lines of a file by both routes.
async fn send_file(process: &TestProcess, folder: &Path, file: usize, lines: &[(i64, String)]) {
    let text: String = lines.iter().map(|(_, line)| format!("{line}\n")).collect();
    let path = folder.join(format!("{file}-{}.log", lines.len()));
    std::fs::write(&path, &text).expect("written");
    let path = path.to_str().expect("text");
    let label = format!("file=push{file}");
    let output = run_client(&["push", path, "-l", &label, "--address", &process.url, "--tenant", TENANT]);
    assert!(output.as_ref().is_ok_and(|text| text.starts_with(&format!("{} line", lines.len()))), "{output:?}");
    let route = format!("/ingest/lines?label=file=ingest{file}");
    // Without an id, a part of a short file is another request.
    let headers = [("x-scope-orgid", TENANT), ("idempotency-key", &label)];
    let answer = process.client().send("POST", &route, &headers, text).await;
    answer.expect("an answer").assert_status("lines", 204, &[]);
}

/// Returns the lines of a stream with their times in Unix nanoseconds.
async fn read_stream(client: &TestClient, name: &str, direction: &str) -> Vec<(i64, String)> {
    let query = format!("{{file=\"{name}\"}} | keep file");
    let parameters = [("query", &*query), ("since", "1h"), ("limit", "5000"), ("direction", direction)];
    let answer = client.get_complete(TENANT, "/loki/api/v1/query_range", &parameters).await;
    let values = answer["data"]["result"][0]["values"].as_array().expect("lines");
    let text = |value: &serde_json::Value| value.as_str().expect("text").to_owned();
    values.iter().map(|value| (text(&value[0]).parse().expect("a time"), text(&value[1]))).collect()
}

async fn check_files(client: &TestClient, files: &[TimedLines], when: &str) {
    for (file, lines) in files.iter().enumerate() {
        for name in ROUTES.map(|route| format!("{route}{file}")) {
            let forward = read_stream(client, &name, "forward").await;
            let backward = read_stream(client, &name, "backward").await;
            assert!(forward.iter().eq(backward.iter().rev()), "{when}: {name}");
            let mut found: TimedLines = forward.into_iter().map(|(time, line)| (time / 1_000_000, line)).collect();
            let mut want = lines.clone();
            // The lines of one format and millisecond have the same time, and must be in the order of the file.
            for lines in [&mut found, &mut want] {
                lines.sort_by_key(|(time, line)| {
                    (*time, line.starts_with('{'), (line.len() == 1).then(|| line.clone()))
                });
            }
            assert_eq!(found, want, "{when}: {name}");
            let query = format!("sum(count_over_time({{file=\"{name}\"}}[1h]))");
            let count = client.get_complete(TENANT, "/loki/api/v1/query", &[("query", &query)]).await;
            assert_eq!(count["data"]["result"][0]["value"][1], lines.len().to_string(), "{when}: {name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lines_found_are_the_lines_of_the_file() {
    let mut runner = TestRunner::deterministic();
    let strategy = any_file(now_ms() - 600_000);
    let files: Vec<_> = (0..FILES).map(|_| strategy.new_tree(&mut runner).expect("a file").current()).collect();
    let mut home = new_home("");
    let folder = tempfile::tempdir().expect("a folder");
    let send_all = async |process: &TestProcess| {
        for (file, lines) in files.iter().enumerate() {
            send_file(process, folder.path(), file, lines).await;
        }
    };

    let process = home.start();
    send_all(&process).await;
    check_files(&process.client(), &files, "in heads").await;
    process.client().flush().await;
    check_files(&process.client(), &files, "in segments").await;
    process.kill();

    // The first half of a file is another batch, so the shards do not drop it as a retry.
    home.write_test_settings(COMPACTOR_SETTINGS);
    let process = home.start();
    let client = process.client();
    for (file, lines) in files.iter().enumerate() {
        send_file(&process, folder.path(), file, &lines[..lines.len().div_ceil(2)]).await;
    }
    check_files(&client, &files, "the first half again").await;
    client.flush().await;
    wait_until("all segments are merged", async || {
        client.read_metric("ouro_compactor_objects{kind=\"segment\"}").await == 0.0
            && client.read_metric("ouro_compactor_objects{kind=\"block\"}").await > 0.0
    })
    .await;
    check_files(&client, &files, "in blocks").await;
    process.kill();

    let process = home.start();
    send_all(&process).await;
    check_files(&process.client(), &files, "all again").await;
}

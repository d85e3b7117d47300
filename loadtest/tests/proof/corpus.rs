//! Tests corpus files: that their bytes never change, and that pushing them delivers every row.

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use clap::Parser;
use loadtest::args::LoadtestArgs;
use md5::{Digest, Md5};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};

/// Runs a command line. Returns whether it succeeded.
async fn run_loadtest(command: &str) -> bool {
    let args = LoadtestArgs::try_parse_from(command.split(' ')).expect("parses");
    let code = loadtest::run_command(args).await.expect("runs");
    format!("{code:?}") == format!("{:?}", ExitCode::SUCCESS)
}

/// The MD5 checksums of all files in a folder, as `md5sum` prints them.
fn checksums(dir: &Path) -> BTreeMap<String, String> {
    let files = std::fs::read_dir(dir).expect("a folder").map(|entry| entry.expect("an entry"));
    files
        .map(|file| {
            let digest = Md5::digest(std::fs::read(file.path()).expect("a file"));
            let hex = digest.iter().map(|byte| format!("{byte:02x}")).collect();
            (file.file_name().into_string().expect("is UTF-8"), hex)
        })
        .collect()
}

/// Published figures are only comparable with new ones as long as the corpus is the same.
#[tokio::test]
async fn corpus_files_never_change() {
    let dir = tempfile::tempdir().expect("a folder");
    let out = dir.path().display();
    assert!(run_loadtest(&format!("loadtest corpus logs --out {out} --mb 1 --files 2 --start 1764000000")).await);
    let metrics = "--series 300 --scrapes 3 --files 2 --start 1764000000 --seed 3";
    assert!(run_loadtest(&format!("loadtest corpus metrics --out {out} {metrics}")).await);
    assert!(run_loadtest(&format!("loadtest corpus traces --out {out} --spans 513")).await);
    let expected = [
        ("logs-0.blk", "b74121bd2e7f752d6f39beb86afce504"),
        ("logs-1.blk", "0ea05d76b777d3c17b537f77f3b0e1d1"),
        ("logs-manifest.json", "70b5251b92cdcddd458d029461de1df1"),
        ("metrics-0.blk", "8d7c8a8f8f5eb171e59f74dfe5158fc7"),
        ("metrics-1.blk", "3d11bdc1341040d0924bfd640db1cf9a"),
        ("metrics-manifest.json", "bdfc2c8d737ec63f64691c94090795b8"),
        ("spans-000000.pb", "296308d97d65b3af2f4d56c676f522cc"),
        ("spans-000001.pb", "d3ac94f01c110efb4d715af70de97d5b"),
    ];
    let expected = expected.map(|(name, digest)| (name.to_owned(), digest.to_owned()));
    assert_eq!(checksums(dir.path()), BTreeMap::from(expected));
}

/// The pushes that a target received.
#[derive(Default)]
struct ReceivedPushes {
    refusals: u32,
    /// The number of lines of each tenant.
    lines: BTreeMap<String, usize>,
}

type SharedPushes = Arc<Mutex<ReceivedPushes>>;

/// Refuses the first two pushes, and counts the lines of the others.
async fn receive_push(State(pushes): State<SharedPushes>, headers: HeaderMap, body: Bytes) -> StatusCode {
    let mut pushes = pushes.lock().unwrap_or_else(PoisonError::into_inner);
    if pushes.refusals < 2 {
        pushes.refusals += 1;
        return StatusCode::SERVICE_UNAVAILABLE;
    }
    let raw = encoding::snappy::decompress(&body, 1 << 26).expect("is snappy");
    let lines = wire::loki::streams(&raw).map(|stream| stream.expect("is a stream").entries().count()).sum::<usize>();
    let tenant = headers["x-scope-orgid"].to_str().expect("is text").to_owned();
    *pushes.lines.entry(tenant).or_default() += lines;
    StatusCode::NO_CONTENT
}

#[tokio::test]
async fn every_line_is_pushed_once() {
    let pushes = SharedPushes::default();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let router = Router::new().route("/push", post(receive_push)).with_state(Arc::clone(&pushes));
    tokio::spawn(async move { axum::serve(listener, router).await });
    let dir = tempfile::tempdir().expect("a folder");
    let out = dir.path().display();
    let options = "--mb 2 --batch-kb 100 --files 2 --tenant-by-namespace";
    assert!(run_loadtest(&format!("loadtest corpus logs --out {out} {options}")).await);
    let files = format!("{out}/logs-0.blk {out}/logs-1.blk");
    let json = dir.path().join("result.json");
    let push =
        format!("loadtest corpus push --url http://{address}/push --kind loki --json {} {files}", json.display());
    assert!(run_loadtest(&push).await);

    let read_json = |name: &str| -> serde_json::Value {
        serde_json::from_slice(&std::fs::read(dir.path().join(name)).expect("a file")).expect("is JSON")
    };
    let manifest = read_json("logs-manifest.json");
    let result = read_json("result.json");
    let pushes = pushes.lock().unwrap_or_else(PoisonError::into_inner);
    assert_eq!(pushes.lines.values().sum::<usize>() as u64, manifest["lines"].as_u64().expect("a number"));
    assert_eq!(pushes.lines.len() as u64, manifest["namespaces"].as_u64().expect("a number"));
    assert_eq!((&result["rows"], &result["raw_bytes"]), (&manifest["lines"], &manifest["raw_bytes"]));
    assert_eq!(result["errors"]["503"]["count"], 2);
}

#[tokio::test]
async fn other_files_are_errors() {
    let dir = tempfile::tempdir().expect("a folder");
    let other = dir.path().join("other.blk");
    std::fs::write(&other, "no corpus file, but long enough for a header").expect("writes");
    let push = format!("loadtest corpus push --url http://127.0.0.1:1/push --kind prometheus {}", other.display());
    let args = LoadtestArgs::try_parse_from(push.split(' ')).expect("parses");
    let error = loadtest::run_command(args).await.expect_err("is no corpus file").to_string();
    assert!(error.contains("no corpus file"), "{error}");
}

//! `ouro export` writes all rows of a time range to a Parquet file, completely or not at all.

use crate::new_home;
use crate::object_tools::{run_client, start_client, wait_client};
use ouro_tests::client::TestClient;
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteHistogram, WriteSeries, encode_v1};
use parquet::file::reader::{FileReader, SerializedFileReader};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

/// Returns all rows of a Parquet file as text.
pub fn read_parquet_rows(path: &Path) -> Vec<String> {
    let reader = SerializedFileReader::new(std::fs::File::open(path).expect("a file")).expect("it is whole");
    let rows = reader.get_row_iter(None).expect("rows");
    rows.map(|row| row.expect("a row").to_string()).collect()
}

async fn push_lines(client: &TestClient, lines: &[Value]) {
    let streams = ["a", "b"].map(|pod| json!({"stream": {"app": "web", "pod": pod}, "values": lines}));
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "t")];
    let body = json!({ "streams": streams }).to_string();
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("lines", 204, &[]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_rows_of_a_range_are_exported() {
    let home = new_home("[limits]\nmax_log_rows = 50\ndiscover = { service_name = [] }\n");
    let process = home.start();
    let client = process.client();
    let url = process.url.clone();
    let now = now_ms() - 60_000;
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name).to_str().expect("a name").to_owned();
    let export = |query: &str, file: &str, more: &[&str]| {
        let words = ["export", query, "--since", "1h", "--address", &url, "--parquet", &path(file)];
        run_client(&[&words[..], more].concat())
    };

    // Half of the lines have the same time. Some are in heads and some in segments.
    let line = |time: i64, n: i64| json!([format!("{time}000000"), format!("error {n}"), {"trace": n.to_string()}]);
    push_lines(&client, &(0..300).map(|n| line(now + n * 7, n)).collect::<Vec<_>>()).await;
    client.flush().await;
    push_lines(&client, &(300..600).map(|n| line(now + 500, n)).collect::<Vec<_>>()).await;
    let output = export("{app=\"web\"} |= \"error\"", "lines", &["--tenant", "t"]).expect("exported");
    assert!(output.starts_with("exported 1200 lines to ") && output.contains("/lines: "), "{output}");
    let lines = read_parquet_rows(Path::new(&path("lines")));
    assert_eq!((lines.len(), lines.iter().collect::<BTreeSet<_>>().len()), (1200, 1200));
    let first = format!(
        "{{timestamp: {now}000000, line: \"error 0\", labels: {{\"app\" -> \"web\", \"pod\" -> \"a\"}}, \
         structured_metadata: {{\"detected_level\" -> \"error\", \"trace\" -> \"0\"}}, parsed: {{}}}}"
    );
    assert!(lines[..2].contains(&first), "{:?}", &lines[..2]);

    let histogram = WriteHistogram { time: now, sum: 12.5, offset: 1, buckets: vec![2, 3] };
    let samples: Vec<(i64, f64)> = (0..500).map(|n| (now + n, n as f64)).collect();
    let body = encode_v1(&[
        WriteSeries::new(&[("__name__", "up"), ("job", "a")], &samples),
        WriteSeries { histograms: vec![histogram], ..WriteSeries::new(&[("__name__", "took")], &[]) },
    ]);
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", "t")];
    client
        .send("POST", REMOTE_WRITE_PATH, &headers, encoding::snappy::compress(&body))
        .await
        .expect("an answer")
        .assert_status("rows", 204, &[]);
    let output = export("{__name__=~\"up|took\"}", "samples", &["--tenant", "t"]).expect("exported");
    assert!(output.starts_with("exported 501 samples to "), "{output}");
    let samples = read_parquet_rows(Path::new(&path("samples")));
    let buckets = "{count: 5.0, sum: 12.5, buckets: [{lower: 1.0, upper: 2.0, count: 2.0}, {lower: 2.0, upper: 4.0, count: 3.0}]}";
    assert!(samples[0].contains("name: \"took\", value: null") && samples[0].contains(buckets), "{}", samples[0]);
    assert!(samples[500].contains("name: \"up\", value: 499.0, labels: {\"job\" -> \"a\"}"), "{}", samples[500]);

    // An existing file is only replaced with `--force`. An export without rows also writes a file.
    let refused = export("up", "lines", &[]).expect_err("it is there");
    assert!(refused.contains("--force") && read_parquet_rows(Path::new(&path("lines"))).len() == 1200, "{refused}");
    let output = export("up", "lines", &["--tenant", "u", "--force"]).expect("exported");
    assert!(output.starts_with("tenant \"u\" has no samples for up"), "{output}");
    assert!(read_parquet_rows(Path::new(&path("lines"))).is_empty());
    for (query, more, why) in [
        ("{app=\"web\"", &[][..], "cannot parse"),
        ("rate(up[1m])", &[], "needs a step"),
        ("rate(up[1m]", &[], "cannot parse"),
        ("up", &["--step", "0s"], "whole seconds"),
        ("up @ end()", &["--step", "1m"], "in parts"),
        ("took", &["--step", "1s", "--tenant", "t"], "native histograms"),
        ("{app=\"web\"}", &["--step", "1m"], "selects lines"),
        ("rate({app=\"web\"}[1m])", &[], "needs a step"),
        ("{app=\"web\"}", &["--tenant", "a/b"], "400"),
    ] {
        let refused = export(query, "none", more).expect_err(query);
        assert!(refused.contains(why), "{query} {more:?}: {refused}");
    }

    // An interrupted export leaves no file.
    process.kill();
    let words = ["export", "up", "--since", "1h", "--address", &url, "--parquet", &path("none")];
    let child = start_client(&words);
    let files = || std::fs::read_dir(folder.path()).expect("read").count();
    ouro_tests::client::wait_until("the export has started", async || files() == 3).await;
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).expect("signalled");
    let ended = wait_client(child).expect_err("interrupted");
    assert!(ended.contains("none is not written: it was interrupted"), "{ended}");
    assert_eq!(files(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn aggregates_have_each_step_once() {
    let home = new_home("");
    let process = home.start();
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("table.csv");
    let export = |query: &str, more: &[&str]| {
        let file = path.to_str().expect("a name");
        let words = ["export", query, "--tenant", "t", "--address", &process.url, "--force", "--csv", file];
        run_client(&[&words[..], more].concat()).expect(query);
        std::fs::read_to_string(&path).expect("a file")
    };
    let values =
        |csv: &str| Vec::from_iter(csv.lines().skip(1).filter_map(|row| row.rsplit(',').next()?.parse::<i64>().ok()));

    assert_eq!(export("1 + 1", &["--to", "2026-01-01"]), "time,value\n2026-01-01T00:00:00Z,2\n");
    // More steps than one query may have.
    let seconds = export("time()", &["--from", "1970-01-01", "--to", "1970-01-01T07:00", "--step", "1s"]);
    assert_eq!(values(&seconds), Vec::from_iter(1..=7 * 3600));

    let newest = now_ms() - 120_000;
    let lines = Vec::from_iter((0..100).map(|n| json!([format!("{}000000", newest - n * 20_000), "a"])));
    push_lines(&process.client(), &lines).await;
    for (range, more) in [("1h", &[][..]), ("1m", &["--since", "1h", "--step", "1m"])] {
        let csv = export(&format!("sum by (pod) (count_over_time({{app=\"web\"}}[{range}]))"), more);
        assert!(csv.starts_with("pod,time,value\n"), "{csv}");
        assert_eq!(values(&csv).iter().sum::<i64>(), 200);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lines_are_exported_as_text_in_pages_or_in_one_response() {
    // The lines take more than the memory of a query, and more than its range.
    let home = new_home("[limits]\nquery_memory = \"4MiB\"\nmax_query_range = \"20m\"\n");
    let process = home.start();
    let client = process.client();
    let first_ms = now_ms() - 3_000_000;
    let text = |n: i64| format!("=n={n} user=\"u,{}\" {}", n % 7, "x".repeat(200));
    let lines = Vec::from_iter((0..9000).map(|n| json!([format!("{}000000", first_ms + n / 3 * 900), text(n)])));
    push_lines(&client, &lines[..6000]).await;
    client.flush().await;
    push_lines(&client, &lines[5000..]).await;

    let mut expected = vec!["pod,user,line".to_owned()];
    for (step, pod) in (0..3000).flat_map(|step| [(step, "a"), (step, "b")]) {
        let row = |n: i64| format!("{pod},\"u,{}\",\"'{}\"", n % 7, text(n).replace('"', "\"\""));
        expected.extend((3 * step..3 * step + 3).map(row));
    }
    let export = |more: &[&str]| {
        let words = ["export", "{app=\"web\"}", "--since", "1h", "--tenant", "t", "--address", &process.url, "--force"];
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("lines");
        let said = run_client(&[&words[..], more, &[path.to_str().expect("a name")]].concat()).expect("exported");
        assert!(said.starts_with("exported 18000 lines"), "{said}");
        std::fs::read_to_string(path).expect("a file")
    };
    let csv = export(&["--column", "pod", "--column", "user", "--csv"]);
    assert_eq!(Vec::from_iter(csv.lines().filter_map(|row| Some(row.split_once(',')?.1))), expected);

    let path = "/loki/api/v1/export?query=%7Bapp%3D%22web%22%7D";
    let whole = client.send("GET", path, &[("x-scope-orgid", "t")], "").await.expect("an answer");
    assert_eq!(whole.text, export(&["--jsonl"]));

    let mut old = std::net::TcpStream::connect(process.url.trim_start_matches("http://")).expect("connected");
    std::io::Write::write_all(&mut old, format!("GET {path} HTTP/1.0\r\nx-scope-orgid: t\r\n\r\n").as_bytes())
        .expect("sent");
    let refusal = std::io::read_to_string(old).expect("an answer");
    assert!(refusal.starts_with("HTTP/1.0 400") && refusal.contains("cursor=first"), "{refusal}");

    let path = format!("{path}&cursor=1_0");
    client.send("GET", &path, &[("x-scope-orgid", "t")], "").await.expect("an answer").assert_status(
        &path,
        400,
        &["cursor"],
    );
}

//! An agent resends rows of all signals across flushes, merges and a restart. Usage has each of them once at all times.

use crate::new_home;
use model::labels::batch_id;
use model::{Labels, Signal};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::stored_rows::list_pushed_parts;
use serde_json::json;
use spans::fixture::{PlainSpan, encode_request};
use std::collections::BTreeSet;
use wire::prometheus::write::{put_labels, put_sample};

const TENANT: &str = "team";
const LINE_BYTES: u64 = 8;

/// The number of a line, series or trace, and a time in milliseconds.
type ResentRow = (u64, i64);

/// Windows are short, so a merge does not meet most copies.
fn settings(interval: &str) -> String {
    format!("[compactor]\ninterval = '{interval}'\nsegment_age = '0s'\nwindow = '1s'\nlease = '1s'\nfan_in = 2\n")
}

async fn push_rows(client: &TestClient, rows: &[ResentRow]) {
    let mut streams = Vec::new();
    let mut samples = Vec::new();
    let mut spans = Vec::new();
    for &(number, time_ms) in rows {
        let entry = [(time_ms * 1_000_000).to_string(), format!("line {number:03}")];
        streams.push(json!({"stream": {"app": (number % 3).to_string()}, "values": [entry]}));
        encoding::protobuf::put_message(&mut samples, 1, |out| {
            put_labels(out, &Labels::from_pairs([("__name__", format!("m{number}"))]));
            put_sample(out, time_ms, 1.0);
        });
        let id = 2 * time_ms as u64 + number % 2;
        spans.push(PlainSpan::new(u128::from(1 + number / 2), id, 0, "get").at(time_ms * 1_000_000, 5));
    }

    for (path, content_type, body, status) in [
        (LOKI_PUSH_PATH, "application/json", json!({"streams": streams}).to_string().into_bytes(), 204),
        (REMOTE_WRITE_PATH, "application/x-protobuf", encoding::snappy::compress(&samples), 200),
        ("/otlp/v1/traces", "application/x-protobuf", encode_request(&spans), 200),
    ] {
        let mut headers = vec![("content-type", content_type), ("x-scope-orgid", TENANT)];
        if path == REMOTE_WRITE_PATH {
            headers.push(("content-encoding", "snappy"));
        }
        let answer = client.send("POST", path, &headers, body).await.expect("an answer");
        assert!([status, 204].contains(&answer.status), "{path}: {}", answer.text);
    }
}

/// Midnight may pass, so the days are added up. An answer can meet a flush, and is then read again.
async fn check_usage(client: &TestClient, sent: &[ResentRow]) {
    let want = BTreeSet::from_iter(sent).len() as u64;
    wait_until(&format!("usage has {want} rows of each signal"), async || {
        let usage = client.get_json("", "/api/v1/ouro/usage", &[("tenant", TENANT)]).await;
        let rows = usage["rows"].as_array().expect("rows");
        let sum = |field: &str| rows.iter().filter_map(|row| row.pointer(field)?.as_u64()).sum::<u64>();
        ["/log_lines", "/samples", "/signals/traces/rows", "/log_bytes"].map(sum)
            == [want, want, want, want * LINE_BYTES]
    })
    .await;
}

async fn wait_for_merges(client: &TestClient) {
    for signal in Signal::BUILT_IN {
        wait_until("the segments are merged", async || {
            list_pushed_parts(client, TENANT, signal).await.iter().all(|part| part.object.starts_with("blocks/"))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resent_rows_of_all_signals_count_once() {
    let mut draws = 0u64;
    let mut draw = |end: usize| {
        draws += 1;
        (batch_id("", &draws.to_le_bytes()).0 % end as u128) as usize
    };
    let start_ms = now_ms() - 60_000;
    let mut sent: Vec<ResentRow> = Vec::new();

    // In the first run, nothing is merged, and queriers mostly meet unchecked segments.
    let mut home = new_home("");
    for interval in ["1h", "100ms"] {
        home.write_test_settings(&settings(interval));
        let process = home.start();
        let client = process.client();
        for _ in 0..6 {
            // New rows share their times and come late. They are sent together with rows from far back.
            let first = sent.len();
            for number in first..first + 80 {
                sent.push((draw(12) as u64, start_ms + (number as i64 - draw(100) as i64) / 10 * 100));
            }
            push_rows(&client, &sent[first.saturating_sub(draw(40))..]).await;
            for _ in 0..draw(3) {
                let again = Vec::from_iter(sent[draw(sent.len())..].iter().step_by(1 + draw(3)).take(90).copied());
                push_rows(&client, &again).await;
            }
            check_usage(&client, &sent).await;

            if draw(3) > 0 {
                client.flush().await;
                check_usage(&client, &sent).await;
            }
        }
        if interval == "100ms" {
            client.flush().await;
            wait_for_merges(&client).await;
            check_usage(&client, &sent).await;
        }
        process.kill();
    }
}

//! A single process without faults: it starts without settings, returns rows right after their ack, and shuts down on
//! SIGTERM.

use crate::new_home;
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{PushGenerator, RowLedger, now_ms};
use ouro_tests::process::ProgramHome;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[tokio::test]
async fn a_shutdown_loses_no_row() {
    let home = new_home("");
    let generator = PushGenerator::new("term");
    let mut ledger = RowLedger::default();
    for round in 0..3 {
        let process = home.start();
        println!(
            "start {round} took {:?}: {}",
            process.startup_time,
            process.banner.lines().next().unwrap_or_default()
        );
        ledger.check_rows(&process.client(), &format!("start {round}")).await;
        ledger.send_many(&process.client(), &generator, 10).await;
        if round == 1 {
            process.client().flush().await;
        }
        let end = process.terminate();
        assert_eq!(end.status.code(), Some(0), "{}", end.stderr);
        assert!(!end.stderr.contains("ERROR") && !end.stderr.contains("did not end in time"), "{}", end.stderr);
    }
    ledger.check_rows(&home.start().client(), "at the end").await;
}

#[tokio::test]
async fn config_shows_what_was_reloaded_and_nothing_that_needs_a_restart() {
    let mut home = new_home("limits.max_series = 111\ntenants.gone.shards = 2\ncompactor.fan_in = 11\n");
    let process = home.start();
    let hash = "a".repeat(64);
    home.write_test_settings(&format!(
        "limits.max_series = 222\ntenants.shop.shards = 2\nlimit_templates.small.shards = 2\ncompactor.fan_in = 22\n\
         access.groups.staff = {{ admin = true }}\naccess.tokens.agent = {{ sha256 = '{hash}', admin = true }}\n"
    ));

    let client = process.client();
    let reloaded = ["max_series = 222", "tenants.shop", "limit_templates.small", "groups.staff", "tokens.agent"];
    wait_until("/config shows the new sections", async || {
        let config = client.get_text("/config").await;
        reloaded.iter().all(|text| config.contains(text))
    })
    .await;
    let config = client.get_text("/config").await;
    assert!(config.contains("fan_in = 11") && !config.contains("tenants.gone"), "{config}");
}

/// A push in flight during a shutdown is either acked and stored, or not acked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shutdown_under_load_loses_no_acked_row() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let writers: Vec<_> = (0..4)
        .map(|n| {
            let client = client.clone();
            let generator = PushGenerator::new(&format!("end-{n}"));
            tokio::spawn(async move {
                let mut ledger = RowLedger::default();
                while ledger.try_send(&client, &generator.next_push()).await {}
                ledger
            })
        })
        .collect();
    wait_until("writers write", async || client.read_metric("ouro_pushes_total{outcome=\"stored\"}").await > 80.0)
        .await;
    let end = tokio::task::spawn_blocking(move || process.terminate()).await.expect("no panic");
    assert_eq!(end.status.code(), Some(0), "{}", end.stderr);
    let mut ledger = RowLedger::default();
    for writer in writers {
        ledger.merge(writer.await.expect("no panic"));
    }
    ledger.check_rows(&home.start().client(), "after the shutdown").await;
}

/// Queries return rows right after their ack, whether they are in the head, in a flush or in a segment.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acked_rows_can_be_read_at_once() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let done = Arc::new(AtomicBool::new(false));
    let flushes = {
        let client = client.clone();
        let done = Arc::clone(&done);
        tokio::spawn(async move {
            while !done.load(Ordering::Relaxed) {
                client.flush().await;
            }
        })
    };
    let generator = PushGenerator::new("now");
    let tenant = "now";
    for n in 0..200 {
        let push = generator.next_push();
        let answer = push.send(&client).await.expect("the process lives");
        assert_eq!(answer.status, 204, "{}", answer.text);
        let times = || push.rows.iter().map(|row| row.2);
        let span = (times().min().expect("rows"), times().max().expect("rows"));
        let found = match push.is_logs() {
            true => ouro_tests::ledger::read_lines(&client, tenant, span).await,
            false => ouro_tests::ledger::read_samples(&client, tenant, span).await,
        };
        let mut found = found;
        let mut want = push.rows.clone();
        found.sort();
        want.sort();
        assert_eq!(found, want, "push {n}");
    }
    done.store(true, Ordering::Relaxed);
    flushes.await.expect("no panic");
    let flushed = client.read_metric("ouro_flush_segments_total").await;
    assert!(flushed > 20.0, "only {flushed} segments were flushed during the test");
}

/// Without any settings, the process starts, and stores its own logs and metrics.
#[tokio::test]
async fn its_own_telemetry_is_stored() {
    let home = ProgramHome::without_settings(env!("CARGO_BIN_EXE_ouro-under-test"));
    let process = home.start();
    for line in ["is ready after", "/loki/api/v1/push"] {
        assert!(process.banner.contains(line), "{line:?} is not in {}", process.banner);
    }
    let client = process.client();
    let lines = async || {
        let start = format!("{}000000", now_ms() - 3_600_000);
        let end = format!("{}000000", now_ms() + 60_000);
        let parameters = [("query", "{service=\"ouro\"}"), ("start", &*start), ("end", &end)];
        let answer = client.get_json("ouro", "/loki/api/v1/query_range", &parameters).await;
        answer["data"]["result"].as_array().is_some_and(|streams| !streams.is_empty())
    };
    let samples = async || {
        let answer = client.get_json("ouro", "/prometheus/api/v1/query", &[("query", "ouro_build_info")]).await;
        answer["data"]["result"][0]["metric"]["job"] == "ouro"
    };
    wait_until("its own metrics are stored", samples).await;
    wait_until("its own log lines are stored", lines).await;
    let found = client.get_json("anonymous", "/prometheus/api/v1/labels", &[]).await;
    assert_eq!(found["data"], serde_json::json!([]), "other tenants do not see them");
}

/// Invalid settings fail the start, with an error that names the key.
#[tokio::test]
async fn invalid_settings_are_reported() {
    for (settings, words) in [
        ("[ingester.flush]\nage = \"soon\"\n", &["ingester.flush.age", "soon", "settings.toml"][..]),
        ("[ingester]\nmemroy = 1\n", &["memroy", "settings.toml"]),
        ("[shards]\nlogs = 0\n", &["shards.logs"]),
        ("[ingester.consensus.journal]\nsegment_size = \"1KiB\"\n", &["segment_size", "1 KiB"]),
        ("[objects.options]\nregoin = \"x\"\n", &["objects.options.regoin"]),
        ("[objects]\nurl = \"ftp://x\"\n", &["ftp://x"]),
    ] {
        let home = ProgramHome::without_settings(env!("CARGO_BIN_EXE_ouro-under-test")).replace_settings(settings);
        let Err(end) = home.try_start("") else { panic!("the process started with {settings}") };
        let words = words.iter().filter(|word| !end.stderr.contains(**word)).collect::<Vec<_>>();
        assert!(words.is_empty(), "{settings}: {words:?} not in {}", end.stderr);
        let code = if settings.contains("ftp") { 1 } else { 64 };
        assert_eq!(end.status.code(), Some(code), "{settings}: {}", end.stderr);
    }
}

/// A second process on the same data folder refuses to start, and the first one is not affected.
#[tokio::test]
async fn a_data_folder_has_one_process() {
    let home = new_home("");
    let generator = PushGenerator::new("two");
    let mut ledger = RowLedger::default();
    let process = home.start();
    ledger.send_many(&process.client(), &generator, 4).await;
    let Err(end) = home.try_start("") else { panic!("a second process started on the same data folder") };
    assert!(end.status.code() == Some(1) && end.stderr.contains("another ouro uses"), "{end:?}");
    ledger.send_many(&process.client(), &generator, 4).await;
    ledger.check_rows(&process.client(), "with the first process").await;
}

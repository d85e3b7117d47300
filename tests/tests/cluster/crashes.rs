//! The process crashes at each step of a flush and of a journal write. Each acked row must be readable exactly once
//! afterwards.

use crate::compaction::object_files;
use crate::{SINGLE_SHARDS, new_home};
use ouro_tests::client::TestClient;
use ouro_tests::ledger::{GeneratedPush, PushGenerator, RowLedger};
use ouro_tests::process::{ProgramHome, TestProcess};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// Starts the process with a fail point, requests a flush, and waits for the crash. The request may succeed, since a
/// flush is answered once it is logged, and some fail points come later. A timer also cuts the log of the control
/// group, so no other request can count on a running process.
async fn crash_in_flush(home: &ProgramHome, point: &str) {
    let end = match home.try_start(&format!("{point}=panic")) {
        Ok(process) => {
            drop(process.client().try_flush().await);
            process.wait()
        }
        Err(end) => end,
    };
    assert!(!end.status.success() && end.stderr.contains(point), "{point}: {end:?}");
}

async fn check_crash_in_flush(point: &str) {
    let home = new_home(SINGLE_SHARDS);
    let generator = PushGenerator::new("crash");
    let mut ledger = RowLedger::default();
    let process = home.start();
    ledger.send_many(&process.client(), &generator, 12).await;
    ledger.check_rows(&process.client(), "before the crash").await;
    process.kill();
    crash_in_flush(&home, point).await;

    let process = home.start();
    ledger.check_rows(&process.client(), &format!("after {point}")).await;
    ledger.send_many(&process.client(), &generator, 4).await;
    process.client().flush().await;
    ledger.check_rows(&process.client(), &format!("flushed after {point}")).await;
    process.kill();

    let process = home.start();
    ledger.check_rows(&process.client(), &format!("flushed after {point}, and started again")).await;
}

macro_rules! crash_tests {
    ($($name:ident: $point:literal,)*) => { $(
        #[tokio::test]
        async fn $name() {
            check_crash_in_flush($point).await;
        }
    )* };
}

crash_tests! {
    after_the_cut: "flush::after_cut",
    after_the_encoding: "flush::after_encode",
    after_the_upload: "flush::after_upload",
    after_the_catalog: "flush::after_catalog",
    after_the_flush_is_logged: "flush::after_flushed",
    between_snapshot_and_cut: "consensus::compact_after_snapshot",
}

/// Adds the present segments to `known`. The process must be stopped.
fn check_segments_unchanged(home: &ProgramHome, known: &mut BTreeMap<PathBuf, Vec<u8>>) {
    for file in object_files(&home.data().join("objects/segments")) {
        let bytes = std::fs::read(&file).expect("a segment");
        assert!(*known.entry(file.clone()).or_insert_with(|| bytes.clone()) == bytes, "{file:?} has changed");
    }
}

/// Several crashes in a row, some at the same fail point, with new rows in between. No segment's name is used again.
#[tokio::test]
async fn repeated_crashes() {
    let home = new_home(SINGLE_SHARDS);
    let generator = PushGenerator::new("again");
    let mut ledger = RowLedger::default();
    let points = [
        "flush::after_upload",
        "flush::after_upload",
        "flush::after_catalog",
        "flush::after_catalog",
        "consensus::compact_after_snapshot",
        "flush::after_cut",
        "flush::after_flushed",
    ];
    let mut segments = BTreeMap::new();
    for (at, point) in points.into_iter().enumerate() {
        let process = home.start();
        ledger.check_rows(&process.client(), &format!("start {at}, before {point}")).await;
        ledger.send_many(&process.client(), &generator, 4).await;
        process.kill();
        crash_in_flush(&home, point).await;
        check_segments_unchanged(&home, &mut segments);
    }
    assert!(segments.len() > 1, "the flushes left no segments");
    let process = home.start();
    ledger.check_rows(&process.client(), "at the end").await;
    process.client().flush().await;
    ledger.check_rows(&process.client(), "at the end, flushed").await;
    assert_eq!(process.terminate().status.code(), Some(0));
    ledger.check_rows(&home.start().client(), "at the end, flushed, and started again").await;
}

/// Pushes until the process crashes. `again` gets the pushes that were not acked, which the next call sends first.
async fn push_until_crash(
    process: &mut TestProcess,
    generator: &PushGenerator,
    ledger: &mut RowLedger,
    again: &mut Vec<GeneratedPush>,
) {
    let client = process.client();
    for push in std::mem::take(again) {
        if !ledger.try_send(&client, &push).await {
            again.push(push);
        }
    }
    for _ in 0..400 {
        let push = generator.next_push();
        if !ledger.try_send(&client, &push).await {
            again.push(push);
            if !process.is_running() {
                return;
            }
        }
    }
    panic!("the process did not crash during 400 pushes");
}

/// Crashes at a fail point of a round, after each of the given numbers of rounds.
async fn check_crash_in_round(point: &str, rounds: &[u32]) {
    let home = new_home("");
    let generator = PushGenerator::new("round");
    let mut ledger = RowLedger::default();
    let mut again = Vec::new();
    for skip in rounds {
        // The start itself writes some rounds, so the process may crash before it is ready.
        match home.try_start(&format!("{point}={skip}*off->panic")) {
            Ok(mut process) => {
                push_until_crash(&mut process, &generator, &mut ledger, &mut again).await;
                let end = process.wait();
                assert!(end.stderr.contains(point), "{point} after {skip}: {end:?}");
            }
            Err(end) => assert!(end.stderr.contains(point), "{point} after {skip}: {end:?}"),
        }
    }
    let process = home.start();
    ledger.check_rows(&process.client(), &format!("after {point}")).await;
    for push in again {
        ledger.send(&process.client(), &push).await;
    }
    ledger.check_rows(&process.client(), &format!("after {point}, and what was not acked sent again")).await;
    process.client().flush().await;
    ledger.check_rows(&process.client(), &format!("after {point}, flushed")).await;
    let (lines, samples) = ledger.acked_rows();
    assert!(lines > 0 && samples > 0, "{point}: nothing was acked");
}

#[tokio::test]
async fn before_a_round_is_written() {
    check_crash_in_round("consensus::before_append", &[2, 60, 9, 90]).await;
}

#[tokio::test]
async fn after_a_round_is_written() {
    check_crash_in_round("consensus::after_append", &[2, 60, 9, 90]).await;
}

#[tokio::test]
async fn before_a_round_is_applied() {
    check_crash_in_round("consensus::before_apply", &[2, 60, 9, 90]).await;
}

/// Sends pushes, and retries each until it is acked. `at` is the client of the current process.
async fn write_pushes(
    generator: PushGenerator,
    bodies: usize,
    at: tokio::sync::watch::Receiver<TestClient>,
) -> RowLedger {
    let mut ledger = RowLedger::default();
    for _ in 0..bodies {
        let push = generator.next_push();
        loop {
            let client = at.borrow().clone();
            if ledger.try_send(&client, &push).await {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    ledger
}

/// Waits until this number of further pushes was stored, with flushes in between.
async fn wait_for_pushes(client: &TestClient, pushes: f64) {
    let stored = client.read_metric("ouro_pushes_total{outcome=\"stored\"}").await;
    ouro_tests::client::wait_until("writers continue", async || {
        client.begin_flush().await;
        client.read_metric("ouro_pushes_total{outcome=\"stored\"}").await >= stored + pushes
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_under_load_three_times() {
    let home: ProgramHome = new_home("");
    let mut process = home.start();
    let (at, watched) = tokio::sync::watch::channel(process.client());
    let writers: Vec<_> = (0..4)
        .map(|n| tokio::spawn(write_pushes(PushGenerator::new(&format!("load-{n}")), 150, watched.clone())))
        .collect();
    for _ in 0..3 {
        wait_for_pushes(&process.client(), 60.0).await;
        process.kill();
        process = home.start();
        at.send_replace(process.client());
    }
    let mut ledger = RowLedger::default();
    for writer in writers {
        ledger.merge(writer.await.expect("no panic"));
    }
    ledger.check_rows(&process.client(), "after three kills").await;
    process.client().flush().await;
    process.kill();
    let process = home.start();
    ledger.check_rows(&process.client(), "after three kills, flushed and killed again").await;
}

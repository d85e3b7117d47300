//! Torn, damaged and full journals: no acked row is lost, and damage that cannot be repaired is reported.

use crate::new_home;
use crate::object_tools::run_client;
use model::Signal;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::journal_records::{RecordPosition, last_round_range, list_journal_files, list_records};
use ouro_tests::ledger::{GeneratedPush, PushGenerator, RowLedger, random_text};
use ouro_tests::process::ProgramHome;
use ouro_tests::stored_rows::list_pushed_parts;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// Kills the process, damages the end of its newest journal file, and checks that no acked row is lost.
async fn check_damaged_end(what: &str, change: impl Fn(&mut Vec<u8>)) {
    let home = new_home("");
    let generator = PushGenerator::new("torn");
    let mut ledger = RowLedger::default();
    // The second round damages an end that was repaired before.
    for _ in 0..2 {
        let process = home.start();
        ledger.send_many(&process.client(), &generator, 10).await;
        process.kill();
        let newest = list_journal_files(home.data()).pop().expect("a segment");
        let mut bytes = std::fs::read(&newest).expect("read");
        change(&mut bytes);
        std::fs::write(&newest, bytes).expect("written");
    }
    let process = home.start();
    ledger.check_rows(&process.client(), what).await;
    ledger.send_many(&process.client(), &generator, 4).await;
    process.client().flush().await;
    ledger.check_rows(&process.client(), &format!("{what}, flushed")).await;
    process.kill();
    ledger.check_rows(&home.start().client(), &format!("{what}, flushed, and started again")).await;
}

/// Overwrites the bytes after the last round.
fn write_after_end(file: &mut [u8], bytes: &[u8]) {
    let (_, end) = last_round_range(&list_records(file));
    file[end..end + bytes.len()].copy_from_slice(bytes);
}

#[tokio::test]
async fn garbage_after_the_end() {
    check_damaged_end("garbage", |file| write_after_end(file, random_text(7, 3000).as_bytes())).await;
}

#[tokio::test]
async fn half_a_record_after_the_end() {
    check_damaged_end("half a record", |file| {
        let (start, end) = last_round_range(&list_records(file));
        let half = file[start..start + (end - start) / 2].to_vec();
        write_after_end(file, &half);
    })
    .await;
}

#[tokio::test]
async fn an_old_round_after_the_end() {
    check_damaged_end("an old round", |file| {
        let (start, end) = last_round_range(&list_records(file));
        let round = file[start..end].to_vec();
        write_after_end(file, &round);
    })
    .await;
}

#[tokio::test]
async fn a_truncated_file() {
    check_damaged_end("a truncated file", |file| {
        let (_, end) = last_round_range(&list_records(file));
        file.truncate(end);
    })
    .await;
}

/// A crash may leave a round that was not acked partly written.
#[tokio::test]
async fn a_partly_written_round() {
    for keep in [1, 2, 3] {
        let home = new_home("");
        let generator = PushGenerator::new("part");
        let mut ledger = RowLedger::default();
        let process = home.start_with_failpoints("consensus::after_append=60*off->panic");
        let client = process.client();
        let mut again = Vec::new();
        while again.is_empty() {
            let push = generator.next_push();
            if !ledger.try_send(&client, &push).await {
                again.push(push);
            }
        }
        process.wait();
        let newest = list_journal_files(home.data()).pop().expect("a segment");
        let mut bytes = std::fs::read(&newest).expect("read");
        let (start, end) = last_round_range(&list_records(&bytes));
        let cut = start + (end - start) * keep / 4;
        bytes[cut..end].fill(0);
        // The fail point comes after the sync, of which an interrupted write would have left no note.
        std::fs::remove_file(newest.with_file_name("synced")).expect("removed");
        std::fs::write(&newest, bytes).expect("written");
        let process = home.start();
        ledger.check_rows(&process.client(), "after a partly written round").await;
        for push in again {
            ledger.send(&process.client(), &push).await;
        }
        ledger.check_rows(&process.client(), "after a partly written round, with retries").await;
    }
}

/// Writes several journal files, and flushes nothing.
async fn write_long_journal() -> (ProgramHome, RowLedger) {
    let home = new_home("");
    let generator = PushGenerator::with_padding("damage", 3000);
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    for _ in 0..80 {
        ledger.send(&client, &generator.next_push()).await;
    }
    process.kill();
    let found = list_journal_files(home.data());
    assert!(found.len() >= 2, "only one journal file: {found:?}");
    (home, ledger)
}

/// Damages one byte, and checks that the process refuses to start and names the file. Without the damage, it starts
/// with all rows.
async fn check_refused_start(home: &ProgramHome, ledger: &RowLedger, path: &Path, at: usize, what: &str) {
    let good = std::fs::read(path).expect("read");
    let mut bad = good.clone();
    bad[at] ^= 0x10;
    std::fs::write(path, bad).expect("written");
    let end = match home.try_start("") {
        Err(end) => end,
        Ok(process) => {
            let answer = process.client().get("", "/ready", &[]).await;
            panic!("{what}: the process started: {answer:?}");
        }
    };
    let number = path.file_stem().and_then(|name| name.to_str()).and_then(|n| n.parse::<u64>().ok()).expect("a number");
    println!("{what}: {}", end.stderr.lines().last().unwrap_or_default());
    let log = end.stderr.to_lowercase();
    assert_eq!(end.status.code(), Some(1), "{what}: {end:?}");
    for word in ["corrupt", "ouro salvage --data", &format!("journal file {number}")] {
        assert!(log.contains(word), "{what}: {word:?} is not in {log}");
    }
    std::fs::write(path, good).expect("written");
    let process = home.start();
    ledger.check_rows(&process.client(), &format!("{what}, repaired")).await;
}

#[tokio::test]
async fn a_damaged_journal_is_repaired_or_salvaged() {
    let (home, ledger) = write_long_journal().await;
    let oldest = &list_journal_files(home.data())[0];
    let mut bytes = std::fs::read(oldest).expect("read");
    let found = list_records(&bytes);
    let is_of_ouro = |record: &RecordPosition| {
        bytes[record.payload_offset()..record.end_offset()].windows(4).any(|text| text == b"ouro")
    };
    let large = found.iter().rev().find(|record| record.len > 1000 && !is_of_ouro(record)).expect("an entry");
    let in_payload = large.payload_offset() + large.len - 1;

    // A record's header, the file's header and its trailer need no operator.
    for at in [large.offset + 40, 17, bytes.len() - 20] {
        bytes[at] ^= 0x10;
    }
    std::fs::write(oldest, &bytes).expect("written");
    check_refused_start(&home, &ledger, oldest, in_payload, "a payload in a sealed file").await;

    bytes[in_payload] ^= 0x10;
    std::fs::write(oldest, &bytes).expect("written");
    let salvage = || run_client(&["salvage", "--data", &home.data().to_string_lossy()]);
    for expected in ["of tenant damage, from 20", "Nothing is lost"] {
        let report = salvage().expect("salvages");
        assert!(report.contains(expected), "{report}");
    }
    let process = home.start();
    process.client().flush().await;
    assert!(salvage().expect_err("the server runs").contains("in use"));
}

#[tokio::test]
async fn queries_fail_for_the_rows_of_a_lost_entry_until_the_loss_is_accepted() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let mut neighbour = RowLedger::default();
    neighbour.send(&client, &PushGenerator::new("neighbour").next_logs()).await;
    let generator = PushGenerator::with_padding("unlucky", 1000);
    RowLedger::default().send(&client, &generator.next_logs()).await;

    // The lines must not be encoded before the damage.
    process.pause();
    let path = list_journal_files(home.data()).pop().expect("a journal file");
    let bytes = std::fs::read(&path).expect("read");
    let is_own = |record: &RecordPosition| {
        let payload = &bytes[record.payload_offset()..record.end_offset()];
        payload.len() > 5000 && payload.windows(7).any(|text| text == b"unlucky")
    };
    let entry = list_records(&bytes).into_iter().find(is_own).expect("an entry");
    // The header goes too, so only the process's memory has the tenant and the times.
    let file = std::fs::File::options().write(true).open(path).expect("opens");
    file.write_all_at(&vec![0xff; entry.len], entry.payload_offset() as u64).expect("written");
    process.resume();

    let query = async |from_ms: i64| {
        let [start, end] = [from_ms, from_ms + 1000].map(|millis| format!("{millis}000000"));
        let parameters = [("query", "{job=\"story\"}"), ("start", &start), ("end", &end)];
        client.get("unlucky", "/loki/api/v1/query_range", &parameters).await.expect("an answer")
    };
    wait_until("the query names the loss", async || {
        let answer = query(generator.base_ms).await;
        assert_ne!(answer.status, 200, "{}", answer.text);
        answer.text.contains("the catalog has a gap")
    })
    .await;

    // The flush removes the entry from the log.
    let later = generator.next_logs();
    wait_until("the shard accepts lines", async || later.send(&client).await.is_ok_and(|answer| answer.status == 204))
        .await;
    client.flush().await;
    query(generator.base_ms).await.assert_status("the lost lines", 503, &["journal"]);
    query(generator.base_ms - 2000).await.assert_status("earlier lines", 200, &[]);
    neighbour.check_rows(&client, "beside the loss").await;

    let reclaim = ["catalog", "reclaim", "--force", "--address", &process.url];
    assert!(run_client(&reclaim).expect("has nothing to do").contains("objects reclaimed: 0"));
    run_client(&[&reclaim[..], &["--discard"]].concat()).expect("accepted");
    query(generator.base_ms).await.assert_status("after the loss was accepted", 200, &[]);
}

/// If a query wants a complete answer, a damaged object causes an error with its name, and never an answer without its
/// rows.
#[tokio::test]
async fn queries_report_damaged_objects() {
    let home = new_home("");
    let generator = PushGenerator::new("object");
    let mut ledger = RowLedger::default();
    let process = home.start();
    ledger.send_many(&process.client(), &generator, 20).await;
    process.client().flush().await;
    let mut objects = Vec::new();
    for signal in [Signal::Logs, Signal::Metrics] {
        let parts = list_pushed_parts(&process.client(), "object", signal).await;
        objects.extend(parts.iter().map(|part| home.data().join("objects").join(&part.object)));
    }
    process.kill();
    assert!(objects.len() >= 2, "{objects:?}");
    let mut refused = 0;
    for path in objects {
        let good = std::fs::read(&path).expect("read");
        let name = path.file_name().and_then(|name| name.to_str()).expect("a name");
        let tenant = "object";
        let logs = path.to_string_lossy().contains("logs-");
        let whole = ("partial_response", "false");
        let places: Vec<usize> = (0..good.len()).step_by((good.len() / 12).max(1)).collect();
        for at in &places {
            let mut bad = good.clone();
            bad[*at] ^= 0x10;
            std::fs::write(&path, bad).expect("written");
            let process = home.start();
            let first = generator.base_ms.to_string();
            let last = (generator.base_ms + 3_600_000).to_string();
            let answer = match logs {
                true => {
                    let start = format!("{first}000000");
                    let end = format!("{last}000000");
                    let parameters =
                        [("query", "{job=\"story\"}"), ("start", &start), ("end", &end), ("limit", "5000"), whole];
                    process.client().get(tenant, "/loki/api/v1/query_range", &parameters).await
                }
                false => {
                    let time = format!("{:.3}", (generator.base_ms + 3_600_000) as f64 / 1000.0);
                    let parameters = [("query", "{job=\"story\"}[2h]"), ("time", &*time), whole];
                    process.client().get(tenant, "/prometheus/api/v1/query", &parameters).await
                }
            };
            let answer = answer.expect("an answer");
            if answer.status == 200 {
                // This query does not need the damaged byte, or it is corrected.
                std::fs::write(&path, &good).expect("written");
                ledger.check_rows(&process.client(), &format!("byte {at} of {name}")).await;
            } else {
                refused += 1;
                answer.assert_status(&format!("byte {at} of {name}"), 503, &[name]);
            }
            assert!(!process.stderr().contains("panicked"), "byte {at} of {name}: {}", process.stderr());
        }
        std::fs::write(&path, good).expect("written");
    }
    assert!(refused > 0, "no damaged byte has cost rows");
    ledger.check_rows(&home.start().client(), "repaired").await;
}

/// A mounted file system of limited size. Dropping it unmounts it.
struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Mounts a tmpfs.
    fn mount(at: PathBuf, size: &str) -> SmallDisk {
        std::fs::create_dir_all(&at).expect("a folder");
        let mut mount = std::process::Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={size}"), "ouro-tests"]).arg(&at);
        let output = mount.output();
        assert!(output.as_ref().is_ok_and(|output| output.status.success()), "cannot mount a tmpfs: {output:?}");
        SmallDisk(at)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The unmount is lazy, since the process that uses the file system may still be exiting.
        drop(std::process::Command::new("umount").arg("-l").arg(&self.0).status());
    }
}

/// Pushes until the journal is full, and returns the refused push.
async fn push_until_full(client: &TestClient, generator: &PushGenerator, ledger: &mut RowLedger) -> GeneratedPush {
    for _ in 0..4000 {
        let push = generator.next_push();
        let answer = push.send(client).await.expect("the process lives");
        if answer.status == 204 {
            ledger.record_acked(&push);
            continue;
        }
        answer.assert_status("a full log", 503, &["journal"]);
        assert!(answer.text.contains("full") || answer.text.contains("the limit is"), "{}", answer.text);
        assert!(answer.header("retry-after").is_some(), "{:?}", answer.headers);
        ledger.record_uncertain(&push);
        return push;
    }
    panic!("the journal did not fill up");
}

#[tokio::test]
#[ignore = "needs the right to mount: .ci/run full_disks"]
async fn on_a_full_tmpfs_flushes_to_another_disk_free_space() {
    let home = new_home("");
    let disk = SmallDisk::mount(home.sibling_path("disk"), "16m");
    let settings = format!("[objects]\nurl = \"file://{}\"\n", home.sibling_path("objects").display());
    let home = ProgramHome::with_settings(env!("CARGO_BIN_EXE_ouro-under-test"), &settings)
        .with_data_folder(&disk.0.join("data"));
    let generator = PushGenerator::with_padding("full", 4000);
    let mut ledger = RowLedger::default();
    let process = home.start();
    let refused = push_until_full(&process.client(), &generator, &mut ledger).await;
    ledger.check_rows(&process.client(), "while the disk is full").await;
    let client = process.client();
    wait_until("the refused push is taken", async || {
        refused.send(&client).await.is_ok_and(|answer| answer.status == 204)
    })
    .await;
    ledger.record_acked(&refused);
    ledger.send_many(&client, &generator, 20).await;
    ledger.check_rows(&client, "once there is room again").await;
    process.kill();
    let process = home.start();
    ledger.check_rows(&process.client(), "started again").await;
    process.client().flush().await;
    ledger.check_rows(&process.client(), "started again and flushed").await;
    drop(process);
}

#[tokio::test]
#[ignore = "needs the right to mount: .ci/run full_disks"]
async fn on_a_full_tmpfs_writes_resume_when_others_free_space() {
    let home = new_home("");
    let disk = SmallDisk::mount(home.sibling_path("disk"), "48m");
    let home = home.with_data_folder(&disk.0.join("data"));
    let ballast = disk.0.join("ballast");
    std::fs::write(&ballast, vec![1; 34 << 20]).expect("written");
    let generator = PushGenerator::with_padding("ballast", 4000);
    let mut ledger = RowLedger::default();
    let process = home.start();
    let refused = push_until_full(&process.client(), &generator, &mut ledger).await;
    ledger.check_rows(&process.client(), "while the disk is full").await;
    process.wait_fault("journal_full", "its disk has").await;
    let capacity = process.client().read_metric("ouro_journal_capacity_bytes").await;
    assert!(capacity <= f64::from(14 << 20), "the disk limits the journal, not {capacity}");
    // The process must start although the disk is full.
    process.kill();
    let process = home.start();
    ledger.check_rows(&process.client(), "started on a full disk").await;
    std::fs::remove_file(&ballast).expect("removed");
    let client = process.client();
    wait_until("the refused push is taken", async || {
        refused.send(&client).await.is_ok_and(|answer| answer.status == 204)
    })
    .await;
    ledger.record_acked(&refused);
    ledger.check_rows(&client, "once there is room again").await;
    client.flush().await;
    process.kill();
    let process = home.start();
    ledger.check_rows(&process.client(), "flushed and started again").await;
    drop(process);
}

/// When the journal reaches `journal.max_size`, pushes are refused until flushes have freed it.
#[tokio::test]
async fn flushes_free_a_journal_at_its_limit() {
    let settings = "[ingester.consensus.journal]\nsegment_size = \"1MiB\"\n\
                    max_size = \"4MiB\"\nreserve = \"1MiB\"\n";
    let home = ProgramHome::without_settings(env!("CARGO_BIN_EXE_ouro-under-test")).replace_settings(settings);
    let generator = PushGenerator::with_padding("limit", 4000);
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    for _ in 0..3 {
        let refused = push_until_full(&client, &generator, &mut ledger).await;
        let answer = refused.send(&client).await.expect("the process lives");
        if answer.status != 204 {
            answer.assert_status("a log at its limit", 503, &["4 MiB", "journal.max_size"]);
        }
        let sent = async || refused.send(&client).await.is_ok_and(|answer| answer.status == 204);
        wait_until("the refused push is taken", sent).await;
        ledger.record_acked(&refused);
        ledger.check_rows(&client, "once there is room again").await;
    }
    process.wait_fault("journal_full", "at most 4 MiB").await;
    process.kill();
    ledger.check_rows(&home.start().client(), "started again").await;
}

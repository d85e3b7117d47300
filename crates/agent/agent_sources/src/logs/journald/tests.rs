//! Tests of journal jobs with files that the tests write.

use super::file_set::{FileSetState, JournalFileSet};
use super::folders::JournalFolder;
use super::positions::FilePositions;
use super::test_file::{SEQNUM_ID, TestJournal};
use crate::logs::SourceJob;
use crate::logs::tests::{idle_hub, loss_events, noise, read_job, texts, wait_for_error};
use agent_core::config::ConfigFile;
use model::Labels;
use source_fixture::{AgentFixture, wait_for};
use std::collections::HashSet;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

const HOUR_MICROS: u64 = 3_600_000_000;

fn now() -> u64 {
    model::clock::unix_time().as_micros() as u64
}

fn path(fixture: &AgentFixture, name: &str) -> PathBuf {
    let path = fixture.folder().join("journal").join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    path
}

fn start(fixture: &AgentFixture, keys: &str, job_keys: &str) {
    let folder = fixture.folder().join("journal");
    let job =
        read_job(&format!("{{job_name: j, journal: {{path: {folder:?}, labels: {{job: j}}, {keys}}}, {job_keys}}}"));
    job.start(&fixture.context, &idle_hub(&fixture.context), &[fixture.folder().join("positions.yaml")]).unwrap();
}

/// The first folder is volatile.
fn open_files(fixture: &AgentFixture) -> JournalFileSet {
    let folder = |name, is_volatile| JournalFolder { path: path(fixture, name), is_volatile };
    let positions = FilePositions::load(&fixture.context.outbox, "test/".into());
    JournalFileSet::new(vec![folder("run", true), folder("var", false)], FileSetState::default(), positions)
}

fn read_messages(files: &mut JournalFileSet) -> Vec<String> {
    files.scan();
    std::iter::from_fn(|| files.next_entry()).map(|entry| entry.get("MESSAGE").unwrap_or("").to_owned()).collect()
}

#[tokio::test]
async fn files_of_all_formats_interleave_also_when_the_clock_goes_back() {
    let fixture = AgentFixture::start().await;
    let mut system = TestJournal::create(&path(&fixture, &format!("var/{:032x}/system.journal", 7)), 1, true);
    let mut user = TestJournal::create(&path(&fixture, "var/user.journal"), 2, false);
    let mut files = open_files(&fixture);
    for numbers in [0..40, 40..41, 41..100_u64] {
        for number in numbers.clone() {
            let journal = if number % 4 == 0 { &mut user } else { &mut system };
            journal.compression = (number % 3 * 2) as u8;
            journal.append(number, 1000 - number, &["A=b", &format!("MESSAGE={number}")]);
        }
        assert_eq!(read_messages(&mut files), numbers.map(|number| number.to_string()).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn entries_that_journald_copies_from_run_to_var_are_read_once() {
    let fixture = AgentFixture::start().await;
    let mut volatile = TestJournal::create(&path(&fixture, "run/system.journal"), 1, true);
    let mut files = open_files(&fixture);
    volatile.append(1, 1, &["MESSAGE=read"]);
    assert_eq!(read_messages(&mut files), ["read"]);
    volatile.append(2, 2, &["MESSAGE=unread"]);
    let mut persistent = TestJournal::create(&path(&fixture, "var/system.journal"), 2, true);
    for (sequence, message) in [(1, "MESSAGE=read"), (2, "MESSAGE=unread"), (3, "MESSAGE=new")] {
        persistent.append(sequence, sequence, &[message]);
    }
    persistent.boot_id = 2;
    persistent.append(1, 4, &["MESSAGE=next boot"]);
    fs::remove_file(path(&fixture, "run/system.journal")).unwrap();
    assert_eq!(read_messages(&mut files), ["unread", "new", "next boot"]);
}

#[tokio::test]
async fn a_file_that_is_overwritten_in_place_is_a_new_file() {
    let fixture = AgentFixture::start().await;
    let mut files = open_files(&fixture);
    for (file_id, message) in [(1, "old"), (2, "new")] {
        let mut journal = TestJournal::create(&path(&fixture, "var/system.journal"), file_id, true);
        journal.append(1, 1, &[&format!("MESSAGE={message}")]);
        assert_eq!([read_messages(&mut files), read_messages(&mut files)].concat(), [message]);
    }
}

#[tokio::test]
async fn large_fields_are_truncated() {
    let fixture = AgentFixture::start().await;
    let mut journal = TestJournal::create(&path(&fixture, "var/system.journal"), 1, true);
    let dump = format!("COREDUMP={}", "x".repeat(3 << 20));
    for compression in [0, 2, 4] {
        journal.compression = compression;
        journal.append(1, 1, &[&dump, &dump, &dump, &dump, "MESSAGE=dumped"]);
    }
    let mut files = open_files(&fixture);
    files.scan();
    for _ in 0..3 {
        let sizes: Vec<usize> = files.next_entry().unwrap().fields.iter().map(|field| field.len()).collect();
        assert_eq!(sizes, [1 << 20, 1 << 20, 512, 512, 14]);
    }
}

#[tokio::test]
async fn no_damaged_byte_causes_a_panic_or_a_loop() {
    let fixture = AgentFixture::start().await;
    let path = path(&fixture, "var/system.journal");
    let mut journal = TestJournal::create(&path, 1, false);
    for number in 0..4 {
        journal.compression = number % 3 * 2;
        journal.append(number.into(), 1, &["MESSAGE=x"]);
    }
    for (offset, byte) in (0..).zip(fs::read(&path).unwrap()) {
        for damaged in [0, 1, 0x7f, 0xff] {
            journal.write(offset, &[damaged]);
            assert!(read_messages(&mut open_files(&fixture)).len() <= 4);
        }
        journal.write(offset, &[byte]);
    }
}

#[tokio::test]
async fn fields_become_labels_as_in_promtail() {
    let fixture = AgentFixture::start().await;
    let mut journal = TestJournal::create(&path(&fixture, "system.journal"), 1, true);
    let time = now();
    journal.append(1, time - 2 * HOUR_MICROS, &["MESSAGE=too old", "_SYSTEMD_UNIT=a.service"]);
    journal.append(2, time, &["MESSAGE=no match", "_SYSTEMD_UNIT=b.service"]);
    journal.append(3, time, &["_SYSTEMD_UNIT=a.service", "PRIORITY=3", "MESSAGE=\"x\""]);
    let rules = "relabel_configs: [{source_labels: [__journal__systemd_unit], target_label: unit}, \
                 {source_labels: [__journal_priority_keyword], target_label: level}]";
    start(&fixture, "max_age: 1h, json: true, matches: _SYSTEMD_UNIT=a.service", rules);
    let lines = fixture.wait_for_lines(1).await;
    assert_eq!(texts(&lines), [r#"{"MESSAGE":"\"x\"","PRIORITY":"3","_SYSTEMD_UNIT":"a.service"}"#]);
    assert_eq!(lines[0].labels, Labels::from_pairs([("job", "j"), ("level", "error"), ("unit", "a.service")]));
    assert_eq!(lines[0].time, time as i64 * 1000);
    fixture.stop().await;
}

#[tokio::test]
async fn the_built_in_job_is_silent_without_a_journal_and_chooses_labels() {
    let mut fixture = AgentFixture::start().await;
    let section = ConfigFile::parse("agent.yaml", &format!("path: {:?}", fixture.folder().join("journal")));
    let job = SourceJob::journal(&section.root());
    job.clone().start(&fixture.context, &idle_hub(&fixture.context), &[]).unwrap();
    let board = fixture.context.status.clone();
    // The job has scanned when it has saved its start.
    wait_for("the first commit", || fixture.context.outbox.position("journal/host/job")).await;
    assert_eq!(board.sources(), []);
    fixture.stop().await;
    fixture.reopen();
    job.start(&fixture.context, &idle_hub(&fixture.context), &[]).unwrap();
    let fields = ["MESSAGE=x", "_HOSTNAME=web", "_SYSTEMD_UNIT=nginx.service", "PRIORITY=4", "_PID=7"];
    TestJournal::create(&path(&fixture, "system.journal"), 1, true).append(1, now(), &fields);
    let line = fixture.wait_for_lines(1).await.remove(0);
    let labels = [("job", "systemd-journal"), ("host", "web"), ("unit", "nginx.service"), ("service_name", "nginx")];
    assert_eq!(line.labels, Labels::from_pairs(labels));
    assert_eq!(line.metadata, Labels::from_pairs([("level", "warn"), ("pid", "7")]));
    fixture.stop().await;
}

#[tokio::test]
async fn promtails_cursor_is_imported_once() {
    let mut fixture = AgentFixture::start().await;
    let time = now();
    let positions = fixture.folder().join("positions.yaml");
    let write_cursor = |seqnum: u64| {
        let cursor = format!("s={SEQNUM_ID:032x};i={seqnum:x};b=1;m=1;t={time:x};x=1");
        fs::write(&positions, format!("positions:\n  /a.log: \"5\"\n  cursor-j: {cursor}\n")).unwrap();
    };
    let mut journal = TestJournal::create(&path(&fixture, "system.journal"), 1, true);
    (1..=20).for_each(|number| _ = journal.append(number, time, &[&format!("MESSAGE={number}")]));
    write_cursor(18);
    start(&fixture, "", "");
    fixture.wait_for_lines(2).await;
    fixture.stop().await;
    fixture.reopen();
    TestJournal::create(&path(&fixture, "user.journal"), 2, true).append(21, time, &["MESSAGE=21"]);
    write_cursor(21);
    start(&fixture, "", "");
    assert_eq!(texts(&fixture.wait_for_lines(3).await), ["19", "20", "21"]);
    fixture.stop().await;
}

#[tokio::test]
async fn each_entry_arrives_once_through_rotations_a_full_queue_and_crashes() {
    // While the disk is slow, commits of 9 MB can wait for the queue, which has room for 2 MB.
    const ENTRIES: usize = 1400;
    let mut fixture = AgentFixture::start().await;
    fixture.server.answer_with(|_| 503);
    let active = path(&fixture, "system.journal");
    let mut journal = TestJournal::create(&active, 0, true);
    start(&fixture, "", "");
    for number in 1..=ENTRIES {
        journal.append(number as u64, now(), &[&format!("MESSAGE={number} {}", noise(number, 10_000))]);
        if number % 200 == 0 {
            journal.archive();
            fs::rename(&active, path(&fixture, &format!("system@{number}.journal"))).unwrap();
            journal = TestJournal::create(&active, number as u128, true);
        }
    }
    let writer = fixture.context.log_writer(agent_core::outbox::OverflowPolicy::PauseSource);
    wait_for("a full queue", || (!writer.has_room(None)).then_some(())).await;
    let read = fixture.context.status.sources()[0].rows;
    assert!(read < ENTRIES as u64, "{read} entries were read into a full queue");
    fixture.server.answer_with(|_| 204);
    for arrived in [1, ENTRIES / 2, ENTRIES] {
        fixture.crash().await;
        fixture.reopen();
        start(&fixture, "", "");
        fixture.wait_for_lines(arrived).await;
    }
    fixture.stop().await;
    let lines = fixture.server.lines();
    assert!(texts(&lines).iter().map(|line| line.split(' ').next().unwrap().parse::<usize>().unwrap()).eq(1..=ENTRIES));
    assert_eq!(fixture.context.status.losses(), []);
}

#[tokio::test]
async fn unreadable_files_and_entries_are_errors_and_block_nothing() {
    let fixture = AgentFixture::start().await;
    start(&fixture, "", "");
    wait_for_error(&fixture, "no journal files").await;
    TestJournal::create(&path(&fixture, "future.journal"), 1, true).write(12, &[0x3e]);
    wait_for_error(&fixture, "future.journal: the file has a newer format").await;
    let mut journal = TestJournal::create(&path(&fixture, "unlisted"), 2, true);
    let damaged = journal.append(1, now(), &["MESSAGE=damaged"]);
    journal.write(damaged, &[0]);
    journal.compression = 1;
    journal.append(2, now(), &["MESSAGE=compressed with XZ"]);
    journal.compression = 0;
    journal.append(3, now(), &["MESSAGE=good"]);
    fs::rename(path(&fixture, "unlisted"), path(&fixture, "system.journal")).unwrap();
    assert_eq!(texts(&fixture.wait_for_lines(1).await), ["good"]);
    wait_for_error(&fixture, "skipped 2 entries").await;
    assert_eq!(fixture.lost_rows("journal_damaged"), 2);
    let has_failure = || fixture.context.status.sources().iter().any(|source| source.name == "unreadable files");
    assert!(has_failure());
    fs::remove_file(path(&fixture, "future.journal")).unwrap();
    wait_for("the end of the error", || (!has_failure()).then_some(())).await;
    fixture.stop().await;
}

#[tokio::test]
async fn the_entries_of_an_erased_file_are_counted() {
    let fixture = AgentFixture::start().await;
    let mut journal = TestJournal::create(&path(&fixture, "var/system.journal"), 1, true);
    (0..10).for_each(|number| _ = journal.append(number, 1, &["MESSAGE=x"]));
    let mut files = open_files(&fixture);
    files.scan();
    assert!(files.next_entry().is_some());
    fs::remove_file(path(&fixture, "var/system.journal")).unwrap();
    journal.file.set_len(0).unwrap();
    assert!(files.next_entry().is_none());
    let losses: Vec<_> =
        files.take_losses().into_iter().map(|(_, loss)| (loss.entries, loss.error.is_none())).collect();
    assert_eq!(losses, [(9, true)]);
}

#[tokio::test]
async fn a_file_that_was_deleted_during_a_stop_is_counted_and_forgotten() {
    let mut fixture = AgentFixture::start().await;
    TestJournal::create(&path(&fixture, "system.journal"), 1, true).append(1, now(), &["MESSAGE=x"]);
    start(&fixture, "", "");
    fixture.wait_for_lines(1).await;
    fixture.stop().await;
    fs::remove_file(path(&fixture, "system.journal")).unwrap();
    fixture.reopen();
    start(&fixture, "", "");
    wait_for("the loss", || (loss_events(&fixture, "journal_deleted") == 1).then_some(())).await;
    fixture.stop().await;
    let mut positions = FilePositions::load(&fixture.context.outbox, "journal/\"j\"/file/".into());
    assert!(positions.get(1).is_some());
    let later = Instant::now() + Duration::from_hours(1);
    assert_eq!((0..3).map(|_| positions.retain_listed(&HashSet::new(), later)).sum::<usize>(), 0);
    assert_eq!(positions.get(1), None);
}

#[tokio::test]
async fn alloys_own_cursor_wins_over_promtails() {
    let time = now();
    let entry = |key, seqnum| format!("  ? {key}\n  : s={SEQNUM_ID:032x};i={seqnum};b=1;m=1;t={time:x};x=1\n");
    let of_alloy = entry("{path: cursor-j, labels: '{}'}", 1) + &entry("{path: cursor-j, labels: ''}", 2);
    for entries in [entry("cursor-old", 1) + &of_alloy, entry("cursor-old", 2)] {
        let fixture = AgentFixture::start().await;
        fs::write(fixture.folder().join("positions.yaml"), format!("positions:\n{entries}")).unwrap();
        let mut journal = TestJournal::create(&path(&fixture, "system.journal"), 1, true);
        for number in 1..=3 {
            journal.append(number, time, &[&format!("MESSAGE={number}")]);
        }
        start(&fixture, "legacy_job_name: old", "");
        assert_eq!(texts(&fixture.wait_for_lines(1).await), ["3"]);
        fixture.stop().await;
    }
}

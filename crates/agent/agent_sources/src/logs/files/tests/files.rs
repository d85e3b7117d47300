//! Promtail's jobs with `__path__`.

use super::agent::{FileAgent, job, labels_text};
use agent_core::context::MAX_LINE_BYTES;
use source_fixture::wait_for;

#[tokio::test]
async fn matching_files_get_their_labels_and_new_ones_are_found() {
    let labels = "{job: x, __path__: 'DIR**/*.{log,txt}', __path_exclude__: 'DIR**/debug.*'}";
    let mut agent = FileAgent::new(&format!("logs: [{{job_name: app, static_configs: [{{labels: {labels}}}]}}]")).await;
    agent.append("debug.log", "excluded\n");
    agent.append("a.csv", "other\n");
    agent.write("a.log", 0..1);
    agent.start();
    assert_eq!(labels_text(&agent.find_line("0").await), format!("filename={} job=x", agent.path("a.log").display()));
    agent.write("new/folder/b.txt", 1..2);
    agent.stop_with_numbers(2).await;
}

#[tokio::test]
async fn lines_arrive_once_across_crashes_and_rotations_while_stopped() {
    let mut agent = FileAgent::with_pattern("x.log").await;
    for round in 0..4 {
        agent.write("x.log", round * 30..round * 30 + 10);
        agent.start();
        agent.fixture.wait_for_lines(round * 30 + 10).await;
        agent.write("x.log", round * 30 + 10..round * 30 + 20);
        agent.wait_for_file("x.log", |file| file.rows >= 20).await;
        agent.fixture.crash().await;
        agent.write("x.log", round * 30 + 20..round * 30 + 30);
        agent.rename("x.log", &format!("x.log.{}", 9 - round));
    }
    agent.start();
    agent.stop_with_numbers(120).await;
    assert_eq!(agent.fixture.context.status.losses(), []);
}

#[tokio::test]
async fn a_pattern_that_matches_rotated_files_stores_them_once() {
    for names in [
        ["x.log.3", "x.log.2", "x.log.1"],
        ["x-2026-12-24.log", "x-2026-12-25.log", "x-2026-12-26.log"],
        ["a", "b", "c"],
    ] {
        let mut agent = FileAgent::with_pattern("*").await;
        agent.write(names[0], 0..10);
        agent.write("x.log", 10..20);
        agent.start();
        agent.fixture.wait_for_lines(20).await;
        agent.rename("x.log", names[1]);
        agent.write("x.log", 20..30);
        agent.stop_with_numbers(30).await;
        agent.write("x.log", 30..40);
        agent.rename("x.log", names[2]);
        agent.write("x.log", 40..50);
        agent.start();
        agent.fixture.wait_for_lines(50).await;
        agent.write("last", 50..51);
        agent.stop_with_numbers(51).await;
    }
}

#[tokio::test]
async fn a_file_with_several_paths_is_stored_once() {
    let mut agent = FileAgent::with_pattern("{containers,pods}/*.log").await;
    agent.write("pods/0.log", 0..5);
    std::fs::create_dir(agent.path("containers")).unwrap();
    std::os::unix::fs::symlink("../pods/0.log", agent.path("containers/link.log")).unwrap();
    std::fs::hard_link(agent.path("pods/0.log"), agent.path("pods/hard.log")).unwrap();
    agent.start();
    agent.stop_with_numbers(5).await;
}

#[tokio::test]
async fn a_line_waits_for_its_newline_through_a_restart_and_a_truncation() {
    let mut agent = FileAgent::with_pattern("x.log").await;
    agent.append("x.log", "one\ntw");
    agent.start();
    agent.wait_for_file("x.log", |file| file.lag_bytes == 2).await;
    agent.fixture.stop().await;
    std::fs::copy(agent.path("x.log"), agent.path("x.log.2")).unwrap();
    // The writer has no O_APPEND, so it leaves a hole.
    std::fs::write(agent.path("x.log"), "\0\0\0\0\0\0o\nlast").unwrap();
    agent.start();
    agent.find_line("two").await;
    agent.rename("x.log", "x.log.1");
    agent.append("x.log", "new\n");
    assert_eq!(agent.wait_for_texts(4).await, ["one", "two", "new", "last"]);
}

#[tokio::test]
async fn long_invalid_and_equal_lines_are_kept() {
    let mut agent = FileAgent::with_pattern("x.log").await;
    agent.append("x.log", [&vec![b'x'; MAX_LINE_BYTES + 7][..], b"\ncaf\xe9\nsame\nsame\n"].concat());
    agent.start();
    let lines = agent.fixture.wait_for_lines(4).await;
    let length = (MAX_LINE_BYTES + 7).to_string();
    assert_eq!((lines[0].line.len(), lines[0].metadata.value("truncated_from")), (MAX_LINE_BYTES, length.as_str()));
    assert_eq!(agent.wait_for_texts(4).await[1..], ["caf\u{fffd}", "same", "same"]);
    assert_eq!(agent.wait_for_loss("line_too_long").await, (Some("app".into()), 7));
    assert_eq!(agent.wait_for_loss("invalid_encoding").await.1, 1);
    agent
        .wait_for_file("x.log", |file| file.current_error().is_some_and(|error| error.text.contains("`encoding`")))
        .await;
}

#[tokio::test]
async fn a_block_of_lines_ends_by_time_only_at_the_end_of_the_file() {
    let stages = "pipeline_stages: [{multiline: {firstline: '^start', max_wait_time: 1ms}}]";
    let mut agent = FileAgent::new(&format!("logs: [{}]", job("app", "x.log", stages))).await;
    let block = format!("start\n{}", "continued with some text\n".repeat(99));
    agent.append("x.log", block.repeat(500));
    agent.start();
    assert!(agent.wait_for_texts(500).await.iter().all(|text| text == block.trim_end()));
}

#[tokio::test]
async fn promtails_positions_are_taken_over_once_and_survive_a_new_job_name() {
    let mut agent = FileAgent::with_pattern("*.log").await;
    agent.append("x.log", "sent\n0\n");
    agent.write("rotated.log", 1..2);
    let [sent, rotated] = ["x.log", "rotated.log"].map(|name| agent.path(name).display().to_string());
    agent.append("positions.yaml", format!("positions:\n  {sent}: \"5\"\n  {rotated}: \"99\"\n  journal-a: s=1\n"));
    agent.start();
    agent.stop_with_numbers(2).await;
    agent.write("x.log", 2..3);
    agent.config = format!("logs: [{}]", job("renamed", "*.log", ""));
    agent.start();
    agent.stop_with_numbers(3).await;
    assert_eq!(agent.fixture.context.outbox.positions("file/").len(), 2);
}

#[tokio::test]
async fn a_log_may_be_rotated_between_promtails_stop_and_the_takeover() {
    let mut agent = FileAgent::with_pattern("*.log").await;
    agent.append("x.log", "sent\n0\n");
    agent.append("positions.yaml", format!("positions: {{'{}': '5'}}", agent.path("x.log").display()));
    let positions = std::fs::File::options().write(true).open(agent.path("positions.yaml")).unwrap();
    positions.set_modified(std::time::SystemTime::now() - std::time::Duration::from_secs(60)).unwrap();
    agent.rename("x.log", "x.log.2");
    agent.write("x.log.1", 1..5);
    agent.write("x.log", 5..20);
    agent.start();
    agent.stop_with_numbers(20).await;
}

#[tokio::test]
async fn a_position_is_forgotten_with_the_last_file_of_its_log() {
    let mut agent = FileAgent::with_pattern("*.log").await;
    agent.limits.max_absence = std::time::Duration::ZERO;
    agent.write("a.log", 0..1);
    agent.write("b.log", 1..2);
    agent.start();
    agent.stop_with_numbers(2).await;
    agent.rename("a.log", "a.log.1");
    std::fs::remove_file(agent.path("b.log")).unwrap();
    agent.start();
    agent.wait_for_positions("file/", 1).await;
    let error = |source: agent_core::status::SourceReport| source.current_error().map(|error| error.text.clone());
    let text = wait_for("an error", || agent.fixture.context.status.sources().into_iter().find_map(error)).await;
    assert_eq!(text, "no file matches");
    agent.write("a.log", 2..3);
    agent.stop_with_numbers(3).await;
}

#[tokio::test]
async fn two_files_of_a_log_may_both_be_within_a_line() {
    let mut agent = FileAgent::with_pattern("x.log*").await;
    agent.append("x.log", "old ");
    agent.start();
    agent.wait_for_file("x.log", |file| file.lag_bytes == 4).await;
    agent.rename("x.log", "x.log.1");
    agent.append("x.log", "new ");
    agent.fixture.stop().await;
    agent.append("x.log.1", "worker\n");
    agent.append("x.log", "process\n");
    agent.start();
    assert_eq!(agent.find_line("old worker").await.labels, agent.find_line("new process").await.labels);
}

#[tokio::test]
async fn live_files_keep_their_names_and_their_equal_lines() {
    let mut agent = FileAgent::with_pattern("*").await;
    agent.start();
    for (index, name) in ["web", "web-1", "web-2"].into_iter().enumerate() {
        agent.append(name, "starting\nready\n");
        let lines = agent.fixture.wait_for_lines(2 * index + 2).await;
        assert_eq!(lines.iter().filter(|line| line.labels.value("filename").ends_with(name)).count(), 2);
    }
}

#[tokio::test]
async fn encodings_are_decoded_also_after_a_restart_within_a_character() {
    let jobs = [job("any", "*.log", ""), job("latin", "*.txt", "encoding: ISO-8859-1")];
    let mut agent = FileAgent::new(&format!("logs: [{}]", jobs.join(","))).await;
    let text = "café\r\ncafé\r\n";
    let marked = format!("\u{feff}{text}");
    let files = [
        ("latin.txt", b"caf\xe9\r\ncaf\xe9\r\n".to_vec()),
        ("marked.txt", marked.clone().into_bytes()),
        ("little.log", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("big.log", text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
    ];
    files.iter().for_each(|(name, bytes)| agent.append(name, &bytes[..bytes.len() - 3]));
    agent.start();
    agent.fixture.wait_for_lines(4).await;
    agent.fixture.stop().await;

    files.iter().for_each(|(name, bytes)| agent.append(name, &bytes[bytes.len() - 3..]));
    agent.start();
    assert_eq!(agent.wait_for_texts(8).await, ["café"; 8]);
    assert_eq!(agent.fixture.context.status.losses(), []);
}

#[tokio::test]
async fn a_dated_file_with_the_same_banner_is_a_log_of_its_own() {
    let mut agent = FileAgent::with_pattern("*.log").await;
    agent.write("app.log", 0..5);
    agent.start();
    agent.fixture.wait_for_lines(5).await;
    agent.write("app-20261228.log", 0..3);
    agent.write("later.log", 5..6);
    agent.find_line("5").await;

    agent.write("app-20261228.log", 6..7);
    assert!(labels_text(&agent.find_line("6").await).contains("app-20261228.log"));
    agent.fixture.wait_for_lines(10).await;
}

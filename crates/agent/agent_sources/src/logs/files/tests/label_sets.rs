//! Jobs that read files as Alloy does.

use super::agent::{FileAgent, job};
use crate::logs::files::finder::LogStreams;
use crate::logs::files::saved_log::SavedLog;
use agent_core::context::LogStream;
use agent_core::outbox::OverflowPolicy;
use follow::LogPosition;
use model::TenantId;
use std::ops::Range;
use std::time::{Duration, SystemTime};

const BOTH: [(&str, &str); 3] = [("a", "*.log*"), ("b", "x.log"), ("b", "x*.log")];

/// Each target has the value of its label `job`, and a pattern.
fn config(name: &str, targets: &[(&str, &str)]) -> String {
    let targets = targets.iter().map(|(job, pattern)| format!("{{labels: {{job: {job}, __path__: 'DIR{pattern}'}}}},"));
    format!("logs: [{{job_name: {name}, read_per_label_set: true, static_configs: [{}]}}]", String::from_iter(targets))
}

/// Checks the numbers that each value of `job` has got so far.
async fn stop_with(agent: &FileAgent, expected: &[(&str, Range<usize>)]) {
    let count = expected.iter().map(|(_, numbers)| numbers.len()).sum();
    agent.fixture.wait_for_lines(count).await;
    agent.fixture.stop().await;

    let lines = agent.fixture.server.lines();
    for (job, expected) in expected {
        let own = lines.iter().filter(|line| line.labels.value("job") == *job);
        let mut numbers: Vec<usize> = own.map(|line| line.line.parse().expect("a number")).collect();
        numbers.sort();
        assert_eq!(numbers, Vec::from_iter(expected.clone()), "{job}");
    }
    assert_eq!(lines.len(), count);
}

#[tokio::test]
async fn each_label_set_gets_a_line_once_across_rotations_and_changes() {
    let mut agent = FileAgent::new(&config("app", &BOTH)).await;
    agent.write("x.log", 0..2);
    agent.start();
    stop_with(&agent, &[("a", 0..2), ("b", 0..2)]).await;

    agent.write("x.log", 2..3);
    agent.rename("x.log", "x.log.1");
    agent.write("x.log", 3..5);
    agent.config = config("renamed", &BOTH);
    agent.start();
    stop_with(&agent, &[("a", 0..5), ("b", 0..5)]).await;

    agent.write("x.log", 5..6);
    agent.config = config("renamed", &[("relabeled", "*.log*"), ("b", "x.log")]);
    agent.start();
    stop_with(&agent, &[("a", 0..5), ("b", 0..6), ("relabeled", 5..6)]).await;
}

#[tokio::test]
async fn a_position_for_all_targets_is_split_once() {
    let mut agent = FileAgent::new(&config("app", &[("a", "x.log"), ("b", "x.log")]).replace("true", "false")).await;
    agent.write("x.log", 0..2);
    agent.start();
    stop_with(&agent, &[("a", 0..2)]).await;

    agent.write("x.log", 2..3);
    agent.config = config("app", &BOTH);
    agent.start();
    stop_with(&agent, &[("a", 0..3), ("b", 2..3)]).await;

    agent.config = config("app", &[("a", "x.log"), ("b", "x.log"), ("added", "x.log")]);
    agent.start();
    stop_with(&agent, &[("a", 0..3), ("b", 2..3), ("added", 0..3)]).await;
}

#[tokio::test]
async fn alloys_entry_with_the_targets_labels_wins() {
    // The offsets by `job`, and the first numbers that `a` and `b` get. A line has two bytes.
    for (entries, first_a, first_b) in [
        (&[("", 2), ("a", 8), ("b", 12), ("stale", 16)][..], 4, 6),
        (&[("a", 8), ("stale", 16)], 4, 0),
        (&[("", 2), ("a", 99), ("b", 3)], 0, 0),
        (&[("", 2), ("before", 10), ("rotated", 99)], 5, 5),
    ] {
        let mut agent = FileAgent::new(&config("app", &BOTH)).await;
        agent.write("x.log", 0..10);
        agent.append("positions.yaml", "positions:\n");
        for (job, offset) in entries {
            let path = agent.path("x.log").display().to_string();
            agent.append(
                "positions.yaml",
                format!("  ? path: {path}\n    labels: '{{job=\"{job}\"}}'\n  : '{offset}'\n"),
            );
        }
        agent.start();
        stop_with(&agent, &[("a", first_a..10), ("b", first_b..10)]).await;
    }
}

#[tokio::test]
async fn tail_from_end_skips_only_the_whole_lines_of_files_without_a_position() {
    let mut agent = FileAgent::new(&format!("logs: [{}]", job("app", "x.log*", "tail_from_end: true"))).await;
    agent.append("x.log.1", "older\n");
    agent.append("x.log", "old\n0");
    agent.start();
    agent.wait_for_positions("file/", 2).await;
    agent.append("x.log", "\n");
    agent.stop_with_numbers(1).await;

    agent.write("x.log", 1..2);
    agent.rename("x.log", "x.log.2");
    agent.write("x.log", 2..3);
    agent.start();
    agent.stop_with_numbers(3).await;
}

#[tokio::test]
async fn an_old_file_is_ignored_until_it_is_written() {
    let mut agent = FileAgent::new(&format!("logs: [{}]", job("app", "*.log*", "ignore_older_than: 1h"))).await;
    for name in ["x.log.1", "old.log"] {
        agent.write(name, 1..2);
        let file = std::fs::File::open(agent.path(name)).unwrap();
        file.set_modified(SystemTime::now() - Duration::from_hours(2)).unwrap();
    }
    agent.write("x.log", 0..1);
    agent.start();
    agent.stop_with_numbers(1).await;

    agent.write("old.log", 2..3);
    agent.start();
    agent.stop_with_numbers(3).await;
}

#[tokio::test]
async fn each_tenant_keeps_its_position_when_labels_or_the_name_change() {
    for (name, job) in [("app", "new"), ("renamed", "old")] {
        let [a, b] = ["old, __tenant_id__: a", "old, __tenant_id__: b"].map(|labels| (labels, "x.log"));
        let mut agent = FileAgent::new(&config("app", &[a])).await;
        agent.write("x.log", 0..2);
        agent.start();
        stop_with(&agent, &[("old", 0..2)]).await;

        // The second tenant is behind, as after a full queue.
        agent.fixture.reopen();
        let mut behind = SavedLog::load_all(&agent.fixture.context.outbox).remove(0);
        let stream = LogStream { tenant: TenantId::new("b").ok(), ..behind.target_stream().unwrap() };
        behind.description.as_mut().unwrap().streams = LogStreams::one(stream);
        behind.position = LogPosition::start(0);
        behind.slot = Some(1);
        let mut writer = agent.fixture.context.log_writer(OverflowPolicy::PauseSource);
        writer.set_position(&behind.key(), Some(behind.encode()));
        tokio::task::spawn_blocking(move || writer.commit_blocking()).await.unwrap().unwrap();
        agent.fixture.stop().await;

        agent.config = config(name, &[a, b]).replace("old", job);
        agent.start();
        let lines = agent.fixture.wait_for_lines(4).await;
        assert_eq!(Vec::from_iter(lines.iter().map(|line| line.tenant.as_str())), ["a", "a", "b", "b"]);
        agent.fixture.stop().await;
    }
}

//! Full queues, backlogs, and the limits on open and deleted files.

use super::agent::{FileAgent, job};
use model::ByteSize;
use model::labels::batch_id;

/// Lines that cannot be compressed, so that they fill a queue. Each has 1 KiB.
fn noise(lines: usize) -> String {
    let word = |number: usize| format!("{:032x}", batch_id("", &number.to_le_bytes()).0);
    (0..lines)
        .map(|line| (0..32).map(|part| word(line * 32 + part)).collect::<String>()[1..].to_owned() + "\n")
        .collect()
}

/// Returns when the tenant `stuck` has a full queue, and text in `stuck.log` waits.
async fn start_with_stuck_tenant(max_deleted_size: ByteSize) -> FileAgent {
    let mut agent =
        FileAgent::new(&format!("logs: [{}, {}]", job("stuck", "stuck.log", ""), job("free", "free.log", ""))).await;
    agent.limits.max_deleted_size = max_deleted_size;
    agent.fixture.server.answer_with(|push| if push.tenant == "stuck" { 429 } else { 204 });
    agent.append("stuck.log", noise(16 << 10));
    agent.start();
    agent.wait_for_file("stuck.log", |file| file.lag_bytes > 0 && file.current_error().is_some()).await;
    agent
}

#[tokio::test]
async fn a_full_queue_pauses_only_its_tenant_whose_files_are_kept_through_rotations() {
    let agent = start_with_stuck_tenant(ByteSize::mib(100)).await;
    std::fs::copy(agent.path("stuck.log"), agent.path("stuck.log.1")).unwrap();
    std::fs::write(agent.path("stuck.log"), "after the truncation\n").unwrap();
    agent.append("free.log", "free\n");
    agent.find_line("free").await;
    std::fs::remove_file(agent.path("stuck.log.1")).unwrap();
    std::fs::remove_file(agent.path("stuck.log")).unwrap();
    agent.fixture.server.answer_with(|_| 204);
    agent.wait_for_file("stuck.log", |file| file.rows == (16 << 10) + 1).await;
    agent.fixture.stop().await;
    assert_eq!(agent.fixture.server.lines().len(), (16 << 10) + 2);
    assert_eq!(agent.fixture.context.status.losses(), []);
}

#[tokio::test]
async fn deleted_files_above_the_limit_are_given_up_and_counted() {
    let agent = start_with_stuck_tenant(ByteSize::mib(1)).await;
    std::fs::remove_file(agent.path("stuck.log")).unwrap();
    let (tenant, bytes) = agent.wait_for_loss("file_given_up").await;
    assert!(tenant.as_deref() == Some("stuck") && bytes > 1 << 20, "{tenant:?} {bytes}");
    assert_eq!(count_open_files(&agent), 0);
}

#[tokio::test]
async fn a_backlog_does_not_delay_other_files() {
    let mut agent = FileAgent::with_pattern("*.log").await;
    agent.append("a.log", format!("{}\n", "x".repeat(1023)).repeat(4 << 10));
    agent.append("b.log", "small\n");
    agent.start();
    let texts = agent.wait_for_texts((4 << 10) + 1).await;
    assert!(texts[..1 << 10].contains(&"small".to_owned()));
}

#[tokio::test]
async fn more_files_than_may_be_open_are_all_followed() {
    let mut agent = FileAgent::with_pattern("*.log").await;
    agent.limits.max_open_files = 5;
    (0..50).for_each(|number| agent.write(&format!("{number}.log"), number..number + 1));
    agent.start();
    agent.fixture.wait_for_lines(50).await;
    assert!((1..=8).contains(&count_open_files(&agent)));
    for number in 0..50 {
        let name = format!("{number}.log");
        agent.write(&name, 50 + number..51 + number);
        agent.rename(&name, &format!("{name}.1"));
        agent.write(&name, 100 + number..101 + number);
    }
    agent.stop_with_numbers(150).await;
}

fn count_open_files(agent: &FileAgent) -> usize {
    let targets =
        std::fs::read_dir("/proc/self/fd").expect("lists").flatten().flat_map(|fd| std::fs::read_link(fd.path()));
    targets.filter(|target| target.starts_with(agent.path("")) && target.extension().is_some()).count()
}

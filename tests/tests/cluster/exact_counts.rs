//! Exact rules against a plain count, through late and repeated lines, imports, merges, deletes, expiry and kills.

mod plain_count;
mod recounts;
mod stories;

use crate::object_tools::run_client;
use loadtest::seed::SeededRng;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process::{ProgramHome, TestProcess};
use plain_count::{DownloadLine, HOUR_NS, PlainCount, push_lines};
use serde_json::json;

const HISTORY_HOURS: u64 = 40;
const FAIL_POINTS: [&str; 4] =
    ["counts::before_commit", "counts::after_commit", "compact::before_replace", "compact::after_replace"];

/// Settles, merges, deletes and destroys at once. Lines of the stream `short` are kept for two hours less.
fn hasty_settings(retention_hours: u64) -> String {
    let shorter = format!("{{ logs = '{{edge=\"short\"}}', keep = '{}h' }}", retention_hours - 2);
    format!(
        "[compactor]\ninterval = '200ms'\nsegment_age = '0s'\nwindow = '2s'\nfan_in = 2\ngrace = '3s'\nlease = '1s'\n\
         delete_delay = '0s'\nretention_delay = '0s'\nderive_bytes = '1B'\n\
         [limits]\ndeletion = true\n[limits.retention]\nlogs = '{retention_hours}h'\nshorter = [{shorter}]\n"
    )
}

/// Until then, lines that a new retention hides are still kept, and can be counted or subtracted.
async fn wait_for_retention(client: &TestClient, hours: u64) {
    wait_until("the compactor applies the retention", async || {
        let values = [[(now_ms() * 1_000_000 - hours as i64 * HOUR_NS - HOUR_NS / 2).to_string(), "expired".into()]];
        let body = json!({"streams": [{"stream": {"job": "probe"}, "values": values}]}).to_string();
        let answer = client.send("POST", "/loki/api/v1/push", &[("content-type", "application/json")], body).await;
        answer.is_ok_and(|answer| answer.status == 400)
    })
    .await;
}

#[derive(Debug, Clone, Copy)]
enum CountEvent {
    Deliver,
    Import,
    Delete,
    Expire,
    Kill,
    Crash(&'static str),
}

struct RandomStory {
    rng: SeededRng,
    process: Option<TestProcess>,
    home: ProgramHome,
    /// Two tenants, which share segments.
    counts: [PlainCount; 2],
    retention_hours: u64,
}

impl RandomStory {
    fn client(&self) -> TestClient {
        self.process.as_ref().expect("running").client()
    }

    fn restart(&mut self, fail_points: &str) {
        self.process.take().map(TestProcess::kill);
        self.process = self.home.try_start(fail_points).ok();
    }

    /// Returns new lines and stored ones, and adds them to the plain count.
    fn draw_lines(&mut self, tenant: usize) -> Vec<DownloadLine> {
        let RandomStory { rng, counts, .. } = self;
        let count = &mut counts[tenant];
        let mut lines = Vec::from_iter(count.stored.iter().filter(|_| rng.below(8) == 0).cloned());
        for _ in 0..40 {
            let edge = rng.pick_item(&["a", "b", "short"]);
            let hours = HISTORY_HOURS.min(self.retention_hours - if edge == "short" { 2 } else { 0 });
            // Few times, so that different lines share them. All are at least 20 minutes from their expiry.
            let age_ns = rng.below(hours) as i64 * HOUR_NS + (1 + rng.below(4) as i64) * HOUR_NS / 6;
            lines.push(DownloadLine {
                time_ns: count.start_ns - age_ns,
                edge,
                project: rng.below(6),
                size: 1 + rng.below(3),
            });
        }
        // The last line of an interval, and the first of the next.
        let border_ns = (count.start_ns / HOUR_NS - 1) * HOUR_NS + rng.below(2) as i64;
        lines.push(DownloadLine { time_ns: border_ns, edge: "a", project: rng.below(6), size: 1 });
        count.stored.extend(lines.iter().cloned());
        lines
    }

    async fn push(&mut self) {
        for tenant in 0..self.counts.len() {
            let lines = self.draw_lines(tenant);
            push_lines(&self.client(), self.counts[tenant].tenant, &lines).await;
        }
    }

    async fn apply(&mut self, event: CountEvent) {
        println!("{event:?}");
        self.push().await;
        match event {
            CountEvent::Deliver => self.client().flush().await,
            CountEvent::Import => self.import().await,
            CountEvent::Delete => self.delete().await,
            CountEvent::Expire => self.expire().await,
            CountEvent::Kill => {
                self.client().flush().await;
                self.restart("");
            }
            CountEvent::Crash(point) => {
                self.restart(&format!("{point}=panic"));
                if let Some(process) = self.process.take() {
                    let _ = process.client().try_flush().await;
                    process.wait();
                }
                self.restart("");
            }
        }
    }

    /// Another tenant of the same process stands for Loki.
    async fn import(&mut self) {
        let source = format!("old-{}", self.rng.next_u64());
        let lines = self.draw_lines(0);
        push_lines(&self.client(), &source, &lines).await;
        let url = &self.process.as_ref().expect("running").url;
        let now = self.counts[0].start_ns / (HOUR_NS / 60);
        let [from, to] = [now - 48 * 60, now].map(|minute| {
            let (year, month, day) = model::calendar::civil_from_days(minute / 60 / 24);
            format!("{year}-{month:02}-{day:02}T{:02}:{:02}", minute / 60 % 24, minute % 60)
        });
        let rows = ["--match", r#"{job="cdn"}"#, "--from", &from, "--to", &to, "--source-tenant", &source];
        let servers = ["import", "--loki", url, "--address", url, "--tenant", self.counts[0].tenant];
        run_client(&[&servers[..], &rows].concat()).expect("imported");
    }

    /// Two requests that overlap, of counted, flushed and recent lines.
    async fn delete(&mut self) {
        let client = self.client();
        client.flush().await;
        self.push().await;
        let project = self.rng.below(6);
        let hours = 1 + self.rng.below(HISTORY_HOURS) as i64;
        let count = &mut self.counts[0];
        let by_text = format!(r#"{{job="cdn"}} |= "p{project}""#);
        count.delete(&client, &by_text, 48, |line| line.project == project).await;
        count.delete(&client, r#"{edge="a"} | json | size > 1"#, hours, |line| line.edge == "a" && line.size > 1).await;
        client.flush().await;
        self.restart("");
        self.counts[0].wait_for_deletes(&self.client()).await;
    }

    async fn expire(&mut self) {
        self.check().await;
        self.retention_hours = self.retention_hours.min(HISTORY_HOURS) - 1 - self.rng.below(9);
        self.home.write_test_settings(&hasty_settings(self.retention_hours));
        self.restart("");
        wait_for_retention(&self.client(), self.retention_hours).await;
        for count in &mut self.counts {
            let oldest_ns = count.start_ns - self.retention_hours as i64 * HOUR_NS;
            count.expire(|line| line.time_ns < oldest_ns + if line.edge == "short" { 2 * HOUR_NS } else { 0 });
        }
    }

    async fn check(&self) {
        self.client().flush().await;
        for count in &self.counts {
            count.wait_for_samples(&self.client()).await;
        }
    }
}

async fn check_story(seed: u64) {
    println!("seed {seed}");
    let retention_hours = 3 * HISTORY_HOURS;
    let home = crate::new_home(&hasty_settings(retention_hours));
    let counts = ["index", "mirror"].map(PlainCount::new);
    let mut story =
        RandomStory { rng: SeededRng::new(&[seed]), process: Some(home.start()), home, counts, retention_hours };
    for tenant in 0..story.counts.len() {
        story.apply(CountEvent::Deliver).await;
        story.counts[tenant].save_rules(&story.client()).await;
    }

    let mut events =
        [CountEvent::Deliver, CountEvent::Import, CountEvent::Delete, CountEvent::Expire, CountEvent::Kill].repeat(2);
    events.extend(FAIL_POINTS.map(CountEvent::Crash));
    while !events.is_empty() {
        let event = events.swap_remove(story.rng.below(events.len() as u64) as usize);
        story.apply(event).await;
    }
    story.check().await;

    story.home.write_test_settings(&hasty_settings(3).replace("'3h'", "'1m'"));
    story.restart("");
    let folder = story.home.data().join("objects/blocks/index/logs");
    wait_until("all lines are destroyed", async || crate::compaction::object_files(&folder).is_empty()).await;
    story.check().await;
    for count in &story.counts {
        assert_eq!(count.incomplete_causes(&story.client()).await, [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_line_counts_once() {
    check_story(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes five minutes"]
async fn each_line_counts_once_with_further_seeds() {
    for seed in 2..14 {
        check_story(seed).await;
    }
}

//! Runs scripted jobs under a paused clock.

use super::*;
use model::lock;
use node::JobStatus;
use std::sync::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

const POLICY: JobPolicy = JobPolicy::new("test", Duration::from_secs(10));

/// The name of a subject says how it behaves.
struct JobScript {
    node: ProcessNode,
    begun: Instant,
    /// `None` fails the listing.
    subjects: Mutex<Option<Vec<&'static str>>>,
    changed: Notify,
    /// The subject of each turn, and the second of its start.
    turns: Mutex<Vec<(String, u64)>>,
}

impl PeriodicJob for Arc<JobScript> {
    type Subject = String;
    /// The number of turns so far.
    type State = u32;
    type Error = String;

    fn owner_key(subject: &String) -> Option<&str> {
        Some(subject)
    }

    async fn list_subjects(&self) -> Result<Vec<String>, String> {
        let names = lock(&self.subjects).clone().ok_or("no list")?;
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    async fn wait_for_change(&self) {
        self.changed.notified().await;
    }

    fn plan_turn(&self, subject: &String, turns: &mut u32) -> NextTurn {
        if subject == "fails once" && *turns > 0 { NextTurn::AfterListing } else { NextTurn::NOW }
    }

    async fn run_turn(&self, subject: &String, turns: &mut u32) -> Result<NextTurn, String> {
        lock(&self.turns).push((subject.clone(), self.begun.elapsed().as_secs()));
        *turns += 1;
        match subject.as_str() {
            "hangs" => std::future::pending().await,
            "fails once" | "flaky" if *turns <= 5 => Err("broken".to_owned()),
            "timed" => Ok(NextTurn::After(Duration::from_secs(7))),
            "eager" | "slow" => {
                sleep(Duration::from_secs(3)).await;
                Ok(if subject == "eager" { NextTurn::NOW } else { NextTurn::AfterListing })
            }
            _ => Ok(NextTurn::AfterListing),
        }
    }
}

impl JobScript {
    fn start(policy: JobPolicy, subjects: &[&'static str]) -> Arc<JobScript> {
        let script = Arc::new(JobScript {
            node: ProcessNode::new(1),
            begun: Instant::now(),
            subjects: Mutex::new(Some(subjects.to_vec())),
            changed: Notify::new(),
            turns: Mutex::default(),
        });
        start_job(&script.node, None, policy, script.clone());
        script
    }

    /// Runs until the middle of this second.
    async fn run_until(&self, second: u64) -> JobStatus {
        sleep_until(self.begun + Duration::from_millis(second * 1000 + 500)).await;
        self.node.health().job_statuses().remove(0)
    }

    fn starts_of(&self, subject: &str) -> Vec<u64> {
        lock(&self.turns).iter().filter(|(name, _)| name == subject).map(|(_, second)| *second).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn turns_are_paced_bounded_and_retried() {
    let single = JobPolicy { max_concurrent_turns: 1, slow_turn: Some(Duration::from_secs(4)), ..POLICY };
    let capped = JobPolicy { max_retry_pause: Duration::from_secs(4), ..POLICY };
    // Each case has the starts of its last subject, and the lag at the end.
    for (policy, subjects, starts, lag_seconds) in [
        (POLICY, vec!["quick"], vec![0, 10, 20], 0),
        (POLICY, vec!["timed"], vec![0, 7, 14, 21], 0),
        (POLICY, vec!["hangs"], vec![0], 25),
        (capped, vec!["flaky"], vec![0, 1, 3, 7, 11, 15, 20], 0),
        (single, vec!["eager", "quick"], vec![3, 12, 21], 1),
        (single, vec!["hangs", "quick"], vec![4, 10, 20], 25),
        (JobPolicy { slow_turn: None, ..single }, vec!["hangs", "quick"], vec![], 25),
    ] {
        let script = JobScript::start(policy, &subjects);
        let status = script.run_until(25).await;
        assert_eq!(script.starts_of(subjects.last().unwrap()), starts, "{subjects:?}");
        assert_eq!((status.lag_seconds, status.failing_subjects), (lag_seconds, 0), "{subjects:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_during_a_turn_causes_another() {
    let script = JobScript::start(POLICY, &["quick", "slow", "timed"]);
    script.run_until(1).await;
    script.changed.notify_one();
    script.run_until(9).await;
    assert_eq!(["quick", "slow", "timed"].map(|name| script.starts_of(name)), [[0, 1], [0, 3], [0, 7]]);
}

#[tokio::test(start_paused = true)]
async fn only_a_successful_listing_ends_a_subject() {
    let script = JobScript::start(POLICY, &["eager", "flaky", "timed"]);
    let failure = script.run_until(8).await.longest_failure;
    assert_eq!(failure, Some(node::SubjectFailure { subject: "flaky".into(), seconds: 7, error: "broken".into() }));

    *lock(&script.subjects) = None;
    let status = script.run_until(15).await;
    assert_eq!((status.subjects, status.failing_subjects), (3, 2));

    *lock(&script.subjects) = Some(Vec::new());
    let status = script.run_until(60).await;
    assert_eq!((status.subjects, status.failing_subjects), (0, 0));
    assert_eq!(script.starts_of("timed"), [0, 7, 14]);
    assert_eq!(script.starts_of("eager"), [0, 3, 6, 9, 12, 15]);
}

#[tokio::test(start_paused = true)]
async fn a_failure_without_a_retry_is_forgotten() {
    let script = JobScript::start(POLICY, &["fails once"]);
    assert_eq!(script.run_until(60).await.failing_subjects, 1);
    assert_eq!(script.run_until(180).await.failing_subjects, 0);
    assert_eq!(script.starts_of("fails once"), [0]);
}

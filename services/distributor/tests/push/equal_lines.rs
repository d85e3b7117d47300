//! Tests that equal plain lines are distinct entries, within a body and across bodies, and that retries add none.

use crate::agent::TestAgent;
use std::collections::BTreeSet;

const LINES_PATH: &str = "/ingest/lines?label=job=cdn";
/// 2026-01-02T03:04:05Z
const TIME_NANOS: i64 = 1_767_323_045_000_000_000;

/// Returns a line for each letter, all of one second.
fn body(letters: &str) -> String {
    letters.chars().map(|letter| format!("2026-01-02T03:04:05Z {letter}\n")).collect()
}

fn stored_entries(agent: &TestAgent) -> Vec<(i64, String)> {
    let mut entries = Vec::new();
    for (_, batch) in agent.shards.batches() {
        let body = batch.body().expect("reads");
        for entry in wire::loki::streams(&body).flat_map(|stream| stream.expect("reads").entries()) {
            let entry = entry.expect("reads");
            entries.push((entry.time, entry.line.to_owned()));
        }
    }
    entries
}

/// Returns the entries that a query finds, as time and letter.
fn distinct_entries(agent: &TestAgent) -> BTreeSet<(i64, char)> {
    let mut entries = BTreeSet::new();
    for (time, line) in stored_entries(agent) {
        assert!((1..1_000_000_000).contains(&(time - TIME_NANOS)), "{time}");
        entries.insert((time, line.chars().last().expect("a letter")));
    }
    entries
}

#[tokio::test]
async fn bodies_add_their_lines_unless_they_were_sent_before() {
    let long = "ab".repeat(300);
    let run = "a".repeat(100);
    let flood = "a".repeat(600);
    for (bodies, want) in [
        (&["aaa"][..], 3),
        (&["abac"], 4),
        (&[flood.as_str()], 600),
        (&["ab", "ac", "ba"], 6),
        (&["abc", "abd"], 6),
        (&["a", "ab"], 3),
        (&["aaa", "aa", "aaaa"], 9),
        (&[&format!("{run}b"), &format!("{run}c")], 202),
        (&["aab", "aaba", "aabac"], 12),
        // A file that grows.
        (&[&long[..17], &long, &format!("{long}a")], 601),
        // A file whose last line was incomplete.
        (&[&format!("{long}c"), &format!("{long}d")], 602),
    ] {
        // The long bodies have several parts.
        let agent = TestAgent::with_limits(r#"{"max_push_body": "16KiB"}"#);
        for turn in ["once", "again"] {
            for letters in bodies {
                agent.post(LINES_PATH, &[], body(letters)).await.assert_status(204, &[]);
            }
            assert_eq!(distinct_entries(&agent).len(), want, "{bodies:?} {turn}");
        }
    }
}

#[tokio::test]
async fn the_id_of_a_sender_tells_equal_bodies_apart() {
    for header in ["idempotency-key", "logplex-frame-id"] {
        let agent = TestAgent::new();
        for id in ["1", "2", "1", "2"] {
            agent.post(LINES_PATH, &[(header, id)], body("aab")).await.assert_status(204, &[]);
        }
        assert_eq!(distinct_entries(&agent).len(), 6, "{header}");
    }
}

#[tokio::test]
async fn the_times_of_a_body_do_not_depend_on_the_distributor() {
    let first = TestAgent::new();
    let other = TestAgent::new();
    for letters in ["aba", "caad"] {
        first.post(LINES_PATH, &[], body(letters)).await.assert_status(204, &[]);
    }
    other.post(LINES_PATH, &[], body("caad")).await.assert_status(204, &[]);
    assert!(distinct_entries(&other).is_subset(&distinct_entries(&first)));

    let third = TestAgent::new();
    third.post(LINES_PATH, &[], body("daa")).await.assert_status(204, &[]);
    assert!(distinct_entries(&third).is_disjoint(&distinct_entries(&first)));
}

#[tokio::test]
async fn bodies_use_the_precision_of_their_times_and_share_no_nanosecond() {
    for (fraction, lines, range) in [("", 20, 1_000_000_000), ("", 3, 1_000_000), (".000", 20, 1_000_000)] {
        let agent = TestAgent::new();
        for body in 0..50 {
            let line = |number| format!("2026-01-02T03:04:05{fraction}Z {body} {number}\n");
            agent.post(LINES_PATH, &[], (0..lines).map(line).collect::<String>()).await.assert_status(204, &[]);
        }

        let mut offsets = BTreeSet::new();
        for (_, batch) in agent.shards.batches() {
            let times = batch.header.times;
            assert!(times.min == times.max && offsets.insert(times.min - TIME_NANOS));
        }
        assert!(offsets.last().is_some_and(|last| (range / 2..range).contains(last)), "{offsets:?}");
    }
}

#[tokio::test]
async fn parts_share_no_nanosecond_and_do_not_change_times() {
    // Each line counts as 64 bytes, so the shorter body ends with its first part.
    let line = |number: usize| format!("2026-01-02T03:04:{:02}Z {number:019}\n", number / 50);
    for (lines, options) in [(1000, ""), (128, "&detect=none")] {
        let whole = TestAgent::new();
        let divided = TestAgent::with_limits(r#"{"max_push_body": "16KiB"}"#);
        for agent in [&whole, &divided] {
            let text: String = (0..lines).map(line).collect();
            agent.post(&format!("{LINES_PATH}{options}"), &[], text).await.assert_status(204, &[]);
        }

        let parts = divided.shards.batches();
        assert!(parts.len() > 1 && parts.is_sorted_by(|(_, a), (_, b)| a.header.times.max < b.header.times.min));
        assert_eq!(stored_entries(&divided), stored_entries(&whole));
    }
}

#[tokio::test]
async fn a_body_gets_the_times_that_released_distributors_give_it() {
    for (letters, last_nanos) in [("aba", 416_650), ("abcdefghijklmnopqa", 518_634_016)] {
        let agent = TestAgent::new();
        agent.post(LINES_PATH, &[], body(letters)).await.assert_status(204, &[]);
        assert_eq!(distinct_entries(&agent).last(), Some(&(TIME_NANOS + last_nanos, 'a')));
    }
}

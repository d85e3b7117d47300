//! Stories of jobs. A time is written as the day of March 2026 and the time of day, such as `2T03:00`.

use super::*;
use model::Labels;
use model::calendar::days_from_civil;

const NIGHTLY: &str = "schedule=0 3 * * *";
const STRICT: &str = "schedule=0 3 * * *;margin_minutes=5;max_runtime_minutes=30";

fn second(time: &str) -> i64 {
    let parts = Vec::from_iter(time.split(['T', ':']).map(|part| part.parse::<i64>().expect(time)));
    days_from_civil(2026, 3, parts[0]) * DAY_SECONDS + parts[1] * 3600 + parts[2] * 60 + parts.get(3).unwrap_or(&0)
}

fn check_in(monitor: &str, time: &str, status: &str, metadata: &str) -> Option<CheckIn> {
    let stream = Labels::from_pairs([("source", "check_in"), ("monitor", monitor)]);
    let pairs = metadata.split(';').filter_map(|pair| pair.split_once('='));
    let metadata = Labels::from_pairs(pairs.chain([("run_status", status)]));
    CheckIn::from_line(&stream, second(time) * 1_000_000_000, &metadata)
}

fn record(runs: &[(&str, &str, &str)]) -> JobRecords {
    let mut records = JobRecords::default();
    for (time, status, metadata) in runs {
        records.add(&check_in("backup", time, status, metadata).expect("a check-in"));
    }
    records
}

/// Checks that the trouble begins at `since`, and what it says a minute later.
#[track_caller]
fn check(runs: &[(&str, &str, &str)], since: &str, want: &str) {
    let records = record(runs);
    let last_check_in = second(runs[runs.len() - 1].0);
    if last_check_in < second(since) {
        assert_eq!(records.find_trouble(second(since) - 1, None), None);
    }
    let trouble = records.find_trouble(last_check_in.max(second(since)) + 60, None).expect("trouble");
    assert_eq!((trouble.since, trouble.text.as_str()), (second(since), want));
}

#[test]
fn a_run_is_missed_after_its_margin() {
    let missed = "the run of backup that was due at 03:00 UTC did not start";
    check(&[("1T03:00", "in_progress", STRICT), ("1T03:10", "ok", "")], "2T03:05", missed);
    check(&[("1T03:00", "in_progress", NIGHTLY), ("1T03:10", "ok", "")], "2T04:00", missed);
    // The job's clock is ahead.
    check(&[("1T02:59:50", "in_progress", STRICT), ("1T02:59:55", "ok", "")], "2T03:05", missed);
    // The start arrives after the end.
    let start = format!("{STRICT};run_id=a");
    check(&[("1T03:00:01", "ok", "run_id=a"), ("1T03:00:02", "in_progress", &start)], "2T03:05", missed);
    let hourly = "schedule=every 1 hour;margin_minutes=2";
    check(&[("1T02:00", "in_progress", hourly), ("1T02:00", "ok", "")], "1T03:02", missed);
}

#[test]
fn a_script_that_reports_only_its_end_has_time_to_run() {
    let missed = "the run of backup that was due at 03:00 UTC did not report";
    check(&[("1T03:00", "ok", NIGHTLY)], "2T04:00", missed);
    check(&[("1T06:00", "ok", NIGHTLY)], "2T10:00", missed);
    check(&[("1T03:10", "ok", STRICT)], "2T03:35", missed);
    check(&[("1T03:10", "ok", "schedule=0 3 * * *;margin_minutes=20")], "2T03:20", missed);
}

#[test]
fn a_run_is_overlong_after_its_limit() {
    let overlong = |limit| format!("the run of backup that started at 03:00 UTC did not end within {limit} minutes");
    check(&[("1T03:00", "in_progress", STRICT)], "1T03:30", &overlong(30));
    check(&[("1T03:00", "in_progress", "")], "1T09:00", &overlong(360));
    let learned = [("1T03:00", "in_progress", ""), ("1T04:00", "ok", "run_id=0000"), ("2T03:00", "in_progress", "")];
    check(&learned, "2T06:00", &overlong(180));

    // The end of an earlier run leaves a later one open.
    let overlapping = [
        ("1T02:50", "in_progress", "run_id=a;max_runtime_minutes=30"),
        ("1T03:00", "in_progress", "run_id=b"),
        ("1T03:01", "ok", "run_id=a"),
    ];
    check(&overlapping, "1T03:30", &overlong(30));
    // Tasks are queued, and no worker takes them.
    let queued = ["1T03:00", "1T03:05", "1T03:10", "1T03:15", "1T03:20", "1T03:25"];
    check(&queued.map(|time| (time, "in_progress", STRICT)), "1T03:30", &overlong(30));
}

#[test]
fn only_a_success_of_the_same_monitor_ends_trouble() {
    let failed = ("1T03:10", "error", STRICT);
    check(&[failed], "1T03:10", "the run of backup failed at 03:10 UTC");
    check(&[failed, ("2T03:00", "in_progress", "")], "1T03:10", "the run of backup failed at 03:10 UTC");
    check(&[failed, ("2T03:20", "error", "")], "1T03:10", "the run of backup failed at 03:20 UTC");
    let late = "the run of backup that was due at 03:00 UTC started late, and has not succeeded yet";
    check(&[("1T03:10", "ok", STRICT), ("2T05:00", "in_progress", "")], "2T03:35", late);

    let mut records = record(&[("1T03:10", "error", "")]);
    records.add(&check_in("digest", "2T03:00", "ok", "").expect("a check-in"));
    let trouble = records.find_trouble(second("9T00:00"), None).expect("trouble");
    assert_eq!(trouble.text, "the run of backup failed on 2026-03-01 at 03:10 UTC");
    assert_eq!(trouble.kind, JobTroubleKind::Failed);

    records.add(&check_in("backup", "9T03:00", "ok", "").expect("a check-in"));
    records.add(&check_in("backup", "8T03:00", "error", "").expect("a check-in"));
    assert_eq!(records.find_trouble(second("9T04:00"), None), None);
    assert_eq!(records.last_success(), Some(second("9T03:00")));
}

#[test]
fn a_dismissal_ends_the_trouble_that_began_before_it() {
    let since = |runs: &[(&str, &str, &str)]| {
        record(runs).find_trouble(second("2T12:00"), Some(second("1T12:00"))).map(|trouble| trouble.since)
    };
    let failed = ("1T03:10", "error", STRICT);
    assert_eq!(since(&[failed]), None);
    assert_eq!(since(&[failed, ("2T03:10", "error", "")]), Some(second("2T03:10")));
    assert_eq!(since(&[("1T03:10", "ok", STRICT)]), Some(second("2T03:35")));
}

#[test]
fn bad_values_count_as_absent() {
    assert_eq!(check_in("backup", "1T03:00", "done", ""), None);
    for config in ["schedule=0 0 30 2 *", "schedule=0 3 * * *;timezone=Mars", "schedule=é"] {
        let records = record(&[("1T03:00", "ok", NIGHTLY), ("2T03:00", "ok", config)]);
        assert!(!records.has_schedule(), "{config}");
        assert_eq!(records.find_trouble(i64::MAX, None), None);
    }
    let odd = "schedule=0 3 * * *;margin_minutes=-1;max_runtime_minutes=99999999999999999999";
    assert_eq!(record(&[("1T03:00", "ok", odd)]), record(&[("1T03:00", "ok", NIGHTLY)]));
}

#[test]
fn a_flood_of_monitors_displaces_no_schedule() {
    let mut records = record(&[("1T03:00", "ok", NIGHTLY)]);
    for number in 0..3 * MAX_MONITORS {
        let name = format!("{number}{}", "é".repeat(500));
        records.add(&check_in(&name, "1T04:00", "error", "").expect("a check-in"));
    }
    assert_eq!(records.monitors.len(), MAX_MONITORS);
    assert!(records.has_schedule());
    let text = records.find_trouble(second("1T05:00"), None).expect("trouble").text;
    assert!(text.len() < 200 && text.ends_with("; 98 other jobs are in trouble too"), "{text}");
}

//! Stories of jobs. A time is written as the day of March 2026 and the time of day, such as `2T03:00`.

use super::*;
use crate::{HealthInput, HealthNotes, SummaryBuilder, TenantRecords};
use eval::source::RowBatch;
use model::calendar::days_from_civil;
use model::{Labels, LogPage};
use std::sync::Arc;

const NIGHTLY: &str = "schedule=0 3 * * *";
const STRICT: &str = "schedule=0 3 * * *;margin_minutes=5;max_runtime_minutes=30";

fn second(time: &str) -> i64 {
    let parts = Vec::from_iter(time.split(['T', ':']).map(|part| part.parse::<i64>().expect(time)));
    days_from_civil(2026, 3, parts[0]) * DAY_SECONDS + parts[1] * 3600 + parts[2] * 60 + parts.get(3).unwrap_or(&0)
}

fn check_in(monitor: &str, time: &str, status: &str, metadata: &str) -> Option<CheckIn> {
    let pairs = metadata.split(';').filter_map(|pair| pair.split_once('='));
    let environment = pairs.clone().filter(|(name, _)| *name == "environment");
    let stream = Labels::from_pairs(environment.chain([("source", "check_in"), ("monitor", monitor)]));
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
    assert_eq!(records.last_accepted_run(), Some(second("9T03:00")));
}

#[track_caller]
fn check_calm(runs: &[(&str, &str, &str)], now: &str) {
    assert_eq!(record(runs).find_trouble(second(now), None), None);
}

#[test]
fn trouble_begins_with_as_many_bad_runs_as_the_threshold() {
    let config = "schedule=0 * * * *;margin_minutes=5;max_runtime_minutes=10;failure_issue_threshold=3";
    let start = ("1T00:00", "in_progress", config);
    let [one, two, three] = ["1T00:01", "1T01:01", "1T02:01"].map(|time| (time, "error", ""));
    check(&[start, one, two, three], "1T02:01", "the run of backup failed at 02:01 UTC");
    check_calm(&[start, one, ("1T01:01", "ok", ""), three, ("1T03:01", "error", "")], "1T03:30");
    assert_eq!(record(&[start, one]).last_accepted_run(), Some(second("1T00:01")));

    // Missed and overlong runs count too, each of them once.
    let missed = |time| format!("the run of backup that was due at {time} UTC did not start");
    check(&[start, ("1T00:01", "ok", "")], "1T03:05", &missed("03:00"));
    check(&[start, one], "1T02:05", &missed("02:00"));
    check(&[start], "1T02:05", &missed("02:00"));
    check(&[start, ("1T00:30", "error", "")], "1T02:05", &missed("02:00"));
    check(&[start, one, three], "1T02:01", "the run of backup failed at 02:01 UTC");

    // Each run is killed.
    let times = Vec::from_iter((0..30).map(|minute| format!("1T00:{minute}")));
    let config = "schedule=* * * * *;max_runtime_minutes=30;failure_issue_threshold=10";
    let starts = Vec::from_iter(times.iter().map(|time| (time.as_str(), "in_progress", config)));
    check(&starts, "1T00:39", "the run of backup that started at 00:09 UTC did not end within 30 minutes");
}

#[test]
fn retries_of_a_run_count_once() {
    let [a, b] = ["a", "b"].map(|id| format!("failure_issue_threshold=3;run_id={}", id.repeat(32)));
    let [a, b] = [a.as_str(), b.as_str()];
    check_calm(&[("1T03:00", "error", a), ("1T03:01", "error", b), ("1T03:03", "error", a)], "1T04:00");
    let of_process = ["1T03:00", "2T03:00"].map(|time| (time, "error", "failure_issue_threshold=2;run_id=1"));
    check(&of_process, "2T03:00", "the run of backup failed at 03:00 UTC");

    let id = format!("run_id={}", "c".repeat(32));
    check_calm(&[("1T03:00", "error", &id), ("1T03:03", "ok", &id)], "1T04:00");
}

#[test]
fn trouble_ends_with_as_many_good_runs_as_the_threshold() {
    let failed = ("1T00:00", "error", "schedule=0 * * * *;margin_minutes=5;recovery_threshold=2");
    let [one, two, three] = ["1T01:00", "1T02:00", "1T03:00"].map(|time| (time, "ok", ""));
    let recovering = |run| format!("the run of backup {run}; it has had 1 of the 2 good runs that it needs");
    check(&[failed, one], "1T00:00", &recovering("failed at 00:00 UTC"));
    check(&[failed, one, ("1T02:00", "error", ""), three], "1T00:00", &recovering("failed at 02:00 UTC"));
    check(&[failed, one, three], "1T00:00", &recovering("that was due at 02:00 UTC was missed"));
    check_calm(&[failed, one, two], "1T02:30");
}

#[test]
fn each_environment_has_its_own_runs() {
    let [production, staging] = ["environment=production", "environment=staging"];
    let failed = ("1T03:00", "error", production);
    check(&[failed], "1T03:00", "the run of backup failed at 03:00 UTC");
    check(&[failed, ("1T03:10", "ok", staging)], "1T03:00", "the run of backup in production failed at 03:00 UTC");
    check_calm(&[failed, ("1T03:10", "ok", staging), ("1T03:20", "ok", production)], "1T04:00");

    // One schedule serves both.
    let strict = format!("{STRICT};{production}");
    let runs = [("1T03:00", "ok", &*strict), ("1T03:01", "ok", staging), ("2T03:00", "ok", production)];
    check(&runs, "2T03:35", "the run of backup in staging that was due at 03:00 UTC did not report");
}

#[test]
fn an_environment_continues_the_runs_without_one() {
    check_calm(&[("1T03:00", "error", STRICT), ("2T03:00", "ok", "environment=live")], "2T12:00");
    let runs = [
        ("1T03:00", "ok", "environment=production"),
        ("1T03:00", "in_progress", "environment=staging;run_id=a"),
        ("1T03:10", "error", "run_id=a"),
    ];
    check(&runs, "1T03:10", "the run of backup in staging failed at 03:10 UTC");
}

#[test]
fn staging_ends_no_trouble_of_the_runs_without_an_environment() {
    let failed = ("1T03:00", "error", "");
    let staging = ("1T03:10", "ok", "environment=Staging");
    check(&[failed, staging], "1T03:00", "the run of backup failed at 03:00 UTC");
    check_calm(&[failed, staging, ("1T03:20", "ok", "environment=production")], "1T04:00");
    check_calm(&[failed, staging, ("1T03:20", "ok", "")], "1T04:00");
    check_calm(&[failed, ("1T03:20", "ok", "environment=wordpress-latest")], "1T04:00");
    // A job that runs only there keeps one record.
    check_calm(&[("1T03:00", "ok", STRICT), ("2T03:00", "ok", "environment=staging")], "2T12:00");
}

#[test]
fn a_schedule_with_seconds_shows_missed_runs() {
    let runs = [("1T03:00:45", "ok", "schedule=45 0 3 * * *;margin_minutes=5")];
    check(&runs, "2T03:05", "the run of backup that was due at 03:00 UTC did not report");
}

#[test]
fn saved_records_are_read_again() {
    let records =
        record(&[("1T03:00", "error", "environment=dev"), ("1T03:10", "in_progress", "environment=production")]);
    let saved = serde_json::to_value(&records).expect("JSON");
    assert_eq!(saved["monitors"]["backup"]["environment"], "production");
    assert_eq!(serde_json::from_value::<JobRecords>(saved).expect("records"), records);

    let run = r#"{"kind":"Failed","noticed":60,"time":60}"#;
    let of_0_4_0 = format!(
        r#"{{"monitors":{{"backup":{{"config":{{"schedule":null,"timezone":null,"margin_seconds":null,
        "max_runtime_seconds":null}},"last_check_in_ns":90000000000,"last_success":null,"bad_runs":[{run},{run}],
        "open_runs":[{{"id":null,"started":90}}],"last_ended_id":null,"reports_starts":true,
        "usual_runtime_seconds":null,"next_run":null}}}}}}"#
    );
    let records: JobRecords = serde_json::from_str(&of_0_4_0).expect("records");
    assert_eq!(records.find_trouble(120, None).expect("trouble").text, "the run of backup failed at 00:01 UTC");
}

#[test]
fn the_runs_show_whether_one_field_for_days_is_enough() {
    // 2 March is a Monday.
    let config = "schedule=0 3 1-7 * mon;margin_minutes=5";
    let [monday, tuesday, wednesday] = ["2T03:00", "3T03:00", "4T03:00"].map(|time| (time, "ok", config));
    check_calm(&[monday, tuesday], "20T00:00");
    check(&[monday, tuesday, wednesday], "5T03:05", "the run of backup that was due at 03:00 UTC did not report");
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
    for number in 0..2 * MAX_MONITORS {
        let name = format!("{number}{}", "é".repeat(500));
        records.add(&check_in(&name, "1T04:00", "error", "").expect("a check-in"));
    }
    assert_eq!(records.monitors.len(), MAX_MONITORS);
    assert!(records.has_schedule());
    let text = records.find_trouble(second("1T05:00"), None).expect("trouble").text;
    assert!(text.len() < 200 && text.ends_with("; 298 other jobs are in trouble too"), "{text}");
}

#[test]
fn a_new_job_may_fail_as_often_as_its_threshold_allows() {
    for (failures, expected) in [(4, false), (5, true)] {
        let labels = Labels::from_pairs([("service_name", "app"), ("source", "check_in"), ("monitor", "backup")]);
        let mut page = LogPage::new(labels);
        let mut check_ins = Vec::new();
        for time in (0..failures).map(|run| format!("1T03:00:0{run}")) {
            page.push(second(&time) * 1_000_000_000, "ERROR the run of backup failed", Labels::empty());
            let settings = format!("{NIGHTLY};failure_issue_threshold=5");
            check_ins.push(("app".to_owned(), check_in("backup", &time, "error", &settings).expect("a check-in")));
        }
        let mut builder = SummaryBuilder::default();
        builder.add_rows(RowBatch::Lines(page), 60).expect("lines need no reading");

        let summaries = &[Arc::new(builder.finish())];
        let now = second("1T03:01");
        let input = HealthInput { summaries, matchers: &[], measured: &BTreeMap::new(), processes: &[], now };
        let notes = HealthNotes { check_ins: &check_ins, ..HealthNotes::default() };
        let verdicts = TenantRecords::default().judge(&input, now - 3600, &notes);
        assert_eq!(verdicts[0].health.is_broken(), expected, "{failures}");
    }
}

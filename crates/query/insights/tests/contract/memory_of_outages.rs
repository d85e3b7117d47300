//! Quiet programs over days. A record outlives their lines, and only a success or a person ends an outage.

use crate::healthy_community::HealthyCommunity;
use crate::rounds::JudgedLog;
use crate::usual_day::DAY;
use crate::{TimedLines, summarize};
use ouro_insights::{ErrorMark, HealthInput, HealthNotes, HealthVerdict, MeasuredApplication, TenantRecords};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::ops::Range;

const HOUR: i64 = 3600;
/// Midnight in UTC.
const MONDAY: i64 = 20_003 * DAY;
const CRASH: &str = "Traceback (most recent call last):\n  File \"/app/backup.py\", line 9, in save\n\
                     PermissionError: [Errno 13] Permission denied: '/backups/db.sql'";

/// Hours count from the first Monday.
fn at_random(hours: Range<i64>, per_day: i64, text: &str) -> TimedLines {
    let mut random = StdRng::seed_from_u64(hours.start as u64);
    let count = (hours.end - hours.start) * per_day / 24;
    let seconds = MONDAY + hours.start * HOUR..MONDAY + hours.end * HOUR;
    (0..count).map(|_| (random.random_range(seconds.clone()), text.to_owned())).collect()
}

fn nightly(days: impl IntoIterator<Item = i64>, steps: &[(i64, &str)]) -> TimedLines {
    let run = |day: i64| {
        steps.iter().map(move |(minute, text)| (MONDAY + day * DAY + 2 * HOUR + minute * 60, text.to_string()))
    };
    days.into_iter().flat_map(run).collect()
}

fn describe(verdict: Option<HealthVerdict>) -> &'static str {
    match verdict {
        Some(verdict) if verdict.health.is_broken() => verdict.health.name(),
        Some(_) => "well",
        None => "gone",
    }
}

/// Returns the hours in which the verdict changes. The querier restarts every six hours.
fn watch(log: &mut JudgedLog, hours: Range<i64>) -> String {
    let mut changes = Vec::new();
    let mut previous = "well";
    for now in (MONDAY + hours.start * HOUR..MONDAY + hours.end * HOUR).step_by(600) {
        let state = describe(if now % (6 * HOUR) == 0 { log.judge_after_restart(now) } else { log.judge(now) });
        if state != previous {
            changes.push(format!("{} {state}", (now - MONDAY) / HOUR));
        }
        previous = state;
    }
    changes.join(", ")
}

/// Two days of lines must give the verdicts of ten.
#[track_caller]
fn check(parts: &[TimedLines], hours: Range<i64>, expected: &str) {
    for retention_seconds in [2 * DAY, 10 * DAY] {
        let mut log = JudgedLog::new(parts.concat());
        log.retention_seconds = retention_seconds;
        assert_eq!(
            watch(&mut log, hours.clone()),
            expected,
            "{:?} with {} days of lines",
            parts.concat().last(),
            retention_seconds / DAY
        );
    }
}

#[test]
fn a_small_site_is_red_until_a_request_succeeds() {
    let [good, bad] = ["GET / 200", "GET / 500"];
    let lines = [at_random(0..48, 100, good), at_random(48..60, 100, bad), at_random(130..150, 100, good)];
    check(&lines, 1..150, "48 failing, 130 well");

    let crawler = at_random(61..70, 100, "GET /robots.txt 200\nGET /favicon.ico 200\nGET /static/a1.css 200");
    check(&[lines.concat(), crawler], 40..135, "48 failing, 130 well");
}

#[test]
fn a_nightly_job_is_red_from_its_first_failed_run_to_its_next_good_one() {
    let good = [(0, "INFO backup started"), (20, "INFO backup finished")];
    let bad = [(0, "INFO backup started"), (1, CRASH)];
    check(&[nightly(0..3, &good), nightly(3..7, &bad), nightly(7..9, &good)], 3..200, "74 failing, 170 well");

    let silent_success = [(0, "INFO backup started")];
    let lines = [nightly(0..3, &silent_success), nightly(3..7, &bad), nightly(7..9, &silent_success)];
    check(&lines, 3..200, "74 failing, 170 well");

    let no_start = [(0, "/bin/sh: 1: /srv/venv/bin/python: not found")];
    check(&[nightly(0..3, &good), nightly(3..4, &no_start), nightly(4..5, &good)], 3..110, "74 failing, 98 well");

    let mended_error = [(0, "INFO backup started"), (1, "ERROR no answer; retrying"), (20, "INFO backup finished")];
    check(&[nightly(0..3, &good), nightly(3..4, &mended_error), nightly(4..6, &good)], 3..130, "");
}

#[test]
fn a_stopped_job_keeps_its_tile_and_a_weekend_is_no_outage() {
    let run = [(0, "INFO backup finished")];
    check(&[nightly(0..9, &run)], 3..30 * 24, "254 silent");
    check(&[nightly((0..19).filter(|day| day % 7 < 5), &run)], 3..19 * 24, "");

    let office = |day: i64| at_random(24 * day + 8..24 * day + 17, 2000, "GET /wiki 200");
    check(&Vec::from_iter((0..17).filter(|day| day % 7 < 5).map(office)), 33..16 * 24 + 20, "");
}

#[test]
fn a_relay_is_red_for_as_long_as_it_is_down() {
    let mail = |status: &str| format!("postfix/smtpd[7]: connect from a\npostfix/smtp[7]: to=<a@b.c>, status={status}");
    let timer = Vec::from_iter((0..200).map(|hour| (MONDAY + hour * HOUR, "postfix/anvil[7]: statistics".to_owned())));
    let [sent, deferred] = ["sent (250 Ok)", "deferred (connect to relay: Connection refused)"].map(mail);
    let lines =
        [timer, at_random(0..48, 200, &sent), at_random(48..150, 200, &deferred), at_random(150..170, 200, &sent)];
    check(&lines, 1..170, "48 failing, 150 well");
}

#[test]
fn a_deploy_that_changes_the_logging_is_no_outage() {
    let start = vec![(MONDAY + 30 * HOUR, "[INFO] Starting gunicorn 23.0.0".to_owned())];
    let timer = Vec::from_iter((0..3000).map(|minute| (MONDAY + minute * 60, "INFO tick".to_owned())));
    for (before, after) in [
        ("GET / 200", "served a page"),
        ("GET / 200", "GET / 200\nERROR failed to export metrics"),
        (
            "INFO took a task\nINFO task ended",
            "DEBUG cache lookup failed\nINFO handled a task\nWARN option is deprecated",
        ),
        ("INFO synced 7 feeds", "WARNING:root:synced 7 feeds"),
        ("INFO synced 7 feeds", "sync.py:12: DeprecationWarning: utcnow() is deprecated"),
        ("GET / 200", "WARNING django.request Not Found: /wp-login.php"),
        ("INFO task done", "INFO task completed\nWARN could not find a translation"),
    ] {
        check(&[at_random(0..30, 5000, before), start.clone(), at_random(30..50, 5000, after)], 1..50, "");
    }
    for others in [timer, Vec::new()] {
        check(&[at_random(0..30, 5000, "GET / 200"), start.clone(), others], 1..50, "");
    }
}

#[test]
fn a_new_site_that_has_only_failed_stays_red_until_it_serves() {
    let failures = Vec::from_iter([10, 20].map(|second| (MONDAY + HOUR - 60 + second, format!("GET / 500\n{CRASH}"))));
    check(&[failures, at_random(5..7, 100, "GET / 200")], 1..7, "1 failing, 5 well");
}

#[test]
fn a_person_ends_an_outage() {
    let complaints = at_random(10..30, 5000, "ERROR cannot open the spool");
    let mut log = JudgedLog::new([at_random(0..10, 5000, "INFO sent a file"), complaints].concat());
    assert_eq!(watch(&mut log, 1..20), "10 failing");
    log.dismissed = Some(MONDAY + 20 * HOUR);
    assert_eq!(watch(&mut log, 20..30), "");
}

#[test]
fn the_mark_of_another_error_does_not_end_an_outage_whose_beginning_has_expired() {
    let good = [(0, "INFO backup started"), (20, "INFO backup finished")];
    let mut log = JudgedLog::new([nightly(0..3, &good), nightly(3..9, &[good[0], (1, CRASH)])].concat());
    log.retention_seconds = 2 * DAY;
    assert_eq!(watch(&mut log, 3..150), "74 failing");

    log.marks.push(ErrorMark {
        application: "app".into(),
        title: "KeyError: 'id'".into(),
        values: Vec::new(),
        time: MONDAY,
        until: None,
        is_exact: true,
        combinations: Vec::new(),
    });
    assert_eq!(watch(&mut log, 150..170), "150 failing");
}

#[test]
fn lines_that_were_held_back_count_although_samples_came_in_time() {
    let heartbeats = Vec::from_iter((MONDAY..MONDAY + 40 * HOUR).step_by(60));
    let measured = &BTreeMap::from([("app".to_owned(), MeasuredApplication { heartbeats, ..Default::default() })]);
    let mut records = TenantRecords::default();
    let mut judge = |mut lines: TimedLines, hours: Range<i64>| {
        lines.sort();
        let summaries = &[summarize(&[("service_name", "app")], lines, 60)];
        let input = HealthInput { summaries, matchers: &[], measured, processes: &[], now: MONDAY + hours.end * HOUR };
        records.judge(&input, MONDAY + hours.start * HOUR, &HealthNotes::default()).remove(0).health.name()
    };

    assert_ne!(judge(at_random(0..30, 100, "GET / 200"), 0..35), "failing");
    assert_eq!(judge(at_random(30..34, 100, "GET / 500"), 20..36), "failing");
}

#[test]
fn applications_that_are_gone_make_room_for_new_ones() {
    let mut records = TenantRecords::default();
    let mut judge = |names: &[String], now: i64| {
        let summarize_one = |name: &String| summarize(&[("service_name", name)], vec![(now, "INFO done".into())], 60);
        let summaries = &Vec::from_iter(names.iter().map(summarize_one));
        let input = HealthInput { summaries, matchers: &[], measured: &BTreeMap::new(), processes: &[], now };
        records.judge(&input, now - HOUR, &HealthNotes::default())
    };

    let previews = Vec::from_iter((0..5500).map(|number| format!("preview-{number}")));
    assert!(judge(&previews, MONDAY).len() < previews.len());
    assert!(judge(&["shop".to_owned()], MONDAY + 2 * DAY).iter().any(|verdict| verdict.name == "shop"));
}

#[test]
fn a_saved_record_has_no_text_of_its_lines() {
    let lines = [
        at_random(0..10, 5000, "GET /secret 200 9ms\nINFO sent secret"),
        at_random(10..12, 5000, "GET /secret 500\nERROR lost secret"),
    ];
    let mut log = JudgedLog::new(lines.concat());
    assert_eq!(watch(&mut log, 1..12), "10 failing");
    assert!(!log.saved_text().contains("secret"));
}

#[test]
fn rounds_give_the_verdicts_of_a_new_record() {
    let random = &mut StdRng::seed_from_u64(7);
    let community = HealthyCommunity::new(random);
    for (name, mut lines) in community.day(random, MONDAY / DAY) {
        let fault = MONDAY + 15 * HOUR..MONDAY + 17 * HOUR;
        for (_, text) in lines.iter_mut().filter(|(second, _)| fault.contains(second)) {
            *text = if text.contains("GET") { "GET / 500".to_owned() } else { CRASH.to_owned() };
        }

        let mut log = JudgedLog::new(lines.clone());
        for now in (MONDAY + 59..MONDAY + DAY).step_by(420) {
            let summary = |verdict: HealthVerdict| (verdict.badge, verdict.finding.map(|one| one.since / 60));
            let verdict = log.judge(now).map(summary);
            if now % (3 * HOUR) < 420 || fault.contains(&(now - HOUR)) {
                assert_eq!(verdict, JudgedLog::new(lines.clone()).judge(now).map(summary), "{name} at {now}");
            }
        }
    }
}

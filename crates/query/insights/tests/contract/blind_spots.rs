//! When a tile says that Ouro lacks the exceptions or the requests of an application.

use crate::{TimedLines, input, judge, summarize};
use ouro_insights::*;
use std::collections::BTreeMap;
use std::ops::Range;

const HOUR: SecondsInterval = SecondsInterval { start: 36_000, end: 39_600 };
const START: &str = "[7] [INFO] Starting gunicorn 23.0.0\n[7] [INFO] Listening at: http://127.0.0.1:8000 (7)";
const EXCEPTION: &str = "Traceback (most recent call last):\n  f()\nKeyError: 'S3_URL'";
const GOOD: Range<i64> = 35_000..39_000;
const BAD: Range<i64> = 39_000..39_600;

fn each_second(seconds: Range<i64>, text: &str) -> TimedLines {
    seconds.map(|second| (second, text.to_owned())).collect()
}

fn find_kind(lines: TimedLines, requests: Vec<MeasuredRequests>) -> Option<BlindSpotKind> {
    let summaries = [summarize(&[("service_name", "site")], lines, 1)];
    let mut measured = BTreeMap::new();
    if !requests.is_empty() {
        let heartbeats = requests.iter().map(|one| one.time).collect();
        measured.insert("site".to_owned(), MeasuredApplication { requests, heartbeats, ..Default::default() });
    }
    let overview = build_overview(&input(&summaries), HOUR, &measured, judge(&summaries, &measured, HOUR.end));
    overview.applications[0].blind_spot.map(|spot| spot.kind)
}

#[test]
fn failed_requests_lack_an_exception() {
    let earlier_error = (36_500, EXCEPTION.to_owned());
    for (failure, want) in [
        ("GET /a 500 1ms", Some(BlindSpotKind::Exceptions)),
        ("GET /a 502 1ms", None),
        ("GET /a 200 1ms", None),
        (&format!("GET /a 500 1ms\n{EXCEPTION}"), None),
    ] {
        let mut lines = [each_second(GOOD, "GET /a 200 1ms"), each_second(BAD, failure)].concat();
        lines.push(earlier_error.clone());
        lines.sort();
        assert_eq!(find_kind(lines, Vec::new()), want, "{failure}");
    }

    let minute = |time| MeasuredRequests { time, status: if BAD.contains(&time) { 500 } else { 200 }, count: 60.0 };
    let requests = (GOOD.start..BAD.end).step_by(60).map(minute).collect();
    assert_eq!(find_kind(vec![(35_000, START.to_owned())], requests), Some(BlindSpotKind::Exceptions));
}

#[test]
fn a_server_that_has_only_started_lacks_its_requests() {
    for (started, later, want) in [
        (39_500, "", Some(BlindSpotKind::Requests)),
        (37_000, "", Some(BlindSpotKind::Requests)),
        (20_000, "", Some(BlindSpotKind::Requests)),
        (37_000, "[7] [INFO] sent the newsletter", None),
        (39_520, "GET /a 200 1ms", None),
    ] {
        let lines = vec![(started, START.to_owned()), (39_550, later.to_owned())];
        assert_eq!(find_kind(lines, Vec::new()), want, "{started} {later}");
    }
}

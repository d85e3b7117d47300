//! Single incidents, and what the home page and "What changed?" say about them.

use crate::{TimedLines, input, judge, summarize};
use ouro_insights::*;
use std::collections::BTreeMap;
use std::ops::Range;

const HOUR: SecondsInterval = SecondsInterval { start: 36_000, end: 39_600 };
const SITE: (&str, &str) = ("service_name", "site");
const FAILED_REQUEST: &str =
    "GET /a 500 1ms\nERROR in application\nTraceback (most recent call last):\n  f()\nKeyError: 'S3_URL'";

fn each_second(seconds: Range<i64>, text: &str) -> TimedLines {
    seconds.map(|second| (second, text.to_owned())).collect()
}

fn rows(report: &ChangeReport) -> Vec<String> {
    let patterns = report.patterns.iter().map(|row| format!("{:?} {}", row.change, row.pattern.title));
    patterns.chain(report.fields.iter().map(|field| format!("{}={}", field.name, field.value))).collect()
}

#[test]
fn a_release_without_a_variable() {
    let summaries = [
        summarize(&[SITE, ("release", "1"), ("pod", "a")], each_second(35_000..39_300, "GET /a 200 100ms"), 60),
        summarize(&[SITE, ("release", "2"), ("pod", "b")], each_second(39_310..39_600, FAILED_REQUEST), 1),
        summarize(&[("service_name", "blog")], each_second(35_000..39_600, "fine"), 60),
    ];
    let input = input(&summaries);
    let requests = vec![MeasuredRequests { time: 39_590, status: 200, count: 7.0 }];
    let api = MeasuredApplication { requests, heartbeats: vec![39_590], ..Default::default() };
    let measured = BTreeMap::from([("api".to_owned(), api)]);
    let tiles = build_overview(&input, HOUR, &measured, judge(&summaries, &measured, HOUR.end)).applications;
    assert_eq!(
        tiles.iter().map(|tile| format!("{} {:?}", tile.name, tile.health)).collect::<Vec<_>>(),
        ["site Failing", "api Ok", "blog Ok"]
    );
    let RequestFigures { requests, failed_requests, p95_seconds, .. } = tiles[0].requests;
    assert_eq!((requests, failed_requests, tiles[0].errors_since), (Some(3590), Some(290), Some(39_310)));
    assert_eq!(p95_seconds, Some(0.1));

    let report = find_changes(&input, find_error_rise(&input, HOUR).expect("a rise"));
    assert_eq!(
        rows(&report)[..4],
        ["New KeyError: 'S3_URL'", "New ERROR in application", "New GET /a 500", "Gone GET /a 200"]
    );
    assert!(report.patterns.iter().map(|row| row.group).eq([0, 0, 0, 3]));
    assert!(report.fields.iter().all(|field| field.name != "pod" && field.name != "release"));
    assert!(report.releases.iter().map(|release| (&*release.name, release.time)).eq([("2", Some(39_310))]));
    let first = &report.patterns[0].pattern;
    assert_eq!(first.explanation.as_deref(), Some("environment variable S3_URL is missing"));
    assert_eq!((first.count, first.settings_url.as_deref()), (290, Some("https://platform/site")));
}

#[test]
fn a_known_error_that_surges_is_not_new() {
    let lines = [
        each_second(100..101, "ERROR lost"),
        each_second(37_000..37_100, "ERROR lost"),
        each_second(20_000..39_600, "fine"),
    ];
    let summaries = [summarize(&[SITE], lines.concat(), 60)];
    assert_eq!(rows(&find_changes(&input(&summaries), HOUR)), ["More ERROR lost"]);
}

#[test]
fn traffic_that_moves_shows_in_labels() {
    let summaries = [("a", 20_000..37_000), ("b", 37_000..39_600)]
        .map(|(zone, seconds)| summarize(&[SITE, ("zone", zone)], each_second(seconds, "fine"), 60));
    assert_eq!(rows(&find_changes(&input(&summaries), HOUR)), ["zone=b"]);
}

#[test]
fn what_happens_every_week_is_no_change_from_last_week() {
    const WEEK: i64 = 7 * 86_400;
    let day = |start: i64, extra: &str| {
        let lines =
            [each_second(start + 20_000..start + 39_600, "fine"), each_second(start + 37_000..start + 37_500, extra)];
        [summarize(&[SITE], lines.concat(), 60)]
    };
    let today = day(WEEK, "newsletter sent");
    let hour = SecondsInterval { start: HOUR.start + WEEK, end: HOUR.end + WEEK };
    assert_eq!(rows(&find_changes(&input(&today), hour)), ["New newsletter sent"]);
    let report = compare_with_last_week(&input(&today), &day(0, "newsletter sent"), hour);
    assert_eq!((rows(&report), report.baseline), (Vec::new(), Some(HOUR)));
    let report = compare_with_last_week(&input(&today), &day(0, "backup done"), hour);
    assert_eq!(rows(&report), ["New newsletter sent", "Gone backup done"]);
    assert_eq!(report.patterns[1].pattern.last_seen, 37_440);
    assert_eq!(compare_with_last_week(&input(&today), &[], hour).baseline, None);
}

#[test]
fn without_a_baseline_errors_are_listed() {
    let summaries = [summarize(&[SITE], each_second(37_000..37_002, "fine\nERROR lost"), 1)];
    let report = find_changes(&input(&summaries), HOUR);
    assert_eq!((report.baseline, rows(&report)), (None, vec!["New ERROR lost".to_owned()]));
    assert!(rows(&find_changes(&input(&[]), HOUR)).is_empty());
}

#[test]
fn names_do_not_split_a_pattern() {
    let summaries =
        [summarize(&[SITE], ('g'..='z').map(|name| (37_000, format!("ERROR mail to {name} failed"))).collect(), 1)];
    let errors = list_errors(&input(&summaries), HOUR, 5).errors;
    assert!(errors[0].query.ends_with(r#"| line_pattern=~"ERROR mail to .* failed" | line_level="error""#));
    assert!(errors.iter().map(|error| (&*error.title, error.count)).eq([("ERROR mail to <_> failed", 20)]));
}

#[test]
fn an_everyday_failure_on_another_route_is_no_change() {
    let lines = [
        each_second(100..101, "GET /a 502"),
        each_second(37_000..37_001, "GET /b 504"),
        each_second(20_000..39_600, "fine"),
    ];
    assert!(rows(&find_changes(&input(&[summarize(&[SITE], lines.concat(), 60)]), HOUR)).is_empty());
}

#[test]
fn a_stray_error_does_not_blur_an_incident() {
    let lines = [
        each_second(36_500..36_501, "ERROR stray"),
        each_second(39_000..39_600, "ERROR lost"),
        each_second(20_000..39_600, "fine"),
    ];
    let rise = find_error_rise(&input(&[summarize(&[SITE], lines.concat(), 60)]), HOUR);
    assert_eq!(rise, Some(SecondsInterval { start: 39_000, ..HOUR }));
}

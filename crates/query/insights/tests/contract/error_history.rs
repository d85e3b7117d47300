//! What the page of errors knows beyond its time range.

use crate::{input, summarize};
use ouro_insights::{
    ErrorHistoryRequest, ErrorMark, ErrorState, LogSummary, SecondsInterval, SummaryDetail, SummaryFold, TrackedError,
    track_errors,
};
use std::sync::Arc;

const DAY: i64 = 86_400;
const NOW: i64 = 30 * DAY;
const TITLE: &str = "KeyError: 'coupon'";

/// Each line has a time, a release and a text. The range is the 20th day.
fn track(lines: &[(i64, &str, &str)], title: Option<&str>, marks: &[ErrorMark]) -> Vec<TrackedError> {
    let interval = SecondsInterval { start: 20 * DAY, end: 21 * DAY };
    let mut counted: Vec<Arc<LogSummary>> = Vec::new();
    let mut history = SummaryFold::new(SummaryDetail::Patterns);
    for &(time, release, text) in lines {
        let summary = summarize(&[("release", release), ("service_name", "shop")], vec![(time, text.into())], 60);
        history.add(&summary);
        if (interval.start..interval.end).contains(&time) {
            counted.push(summary);
        }
    }
    let request = ErrorHistoryRequest { interval, limit: 20, title, marks, now: NOW };
    track_errors(&input(&counted), &input(&[Arc::new(history.finish())]), &request).errors
}

#[test]
fn the_first_and_last_line_may_be_outside_of_the_range() {
    let lines = [(DAY + 7, "1", TITLE), (25 * DAY + 9, "3", TITLE), (20 * DAY, "2", TITLE)];
    for (lines, title, count) in [(&lines[..], None, 1), (&lines, Some(TITLE), 1), (&lines[..2], Some(TITLE), 0)] {
        let TrackedError { pattern, first_release, last_release, .. } = &track(lines, title, &[])[0];
        assert_eq!((pattern.count, pattern.first_seen, pattern.last_seen), (count, DAY + 7, 25 * DAY + 9));
        assert_eq!([first_release.as_deref(), last_release.as_deref()], [Some("1"), Some("3")]);
    }
    assert!(track(&lines[..2], None, &[]).is_empty());
    assert!(track(&lines, Some("KeyError: 'other'"), &[]).is_empty());
}

#[test]
fn a_title_finds_its_error_however_variants_are_merged() {
    let texts: Vec<_> = ('a'..='z').map(|letter| format!("ERROR cannot greet user {letter}ndy today")).collect();
    let lines: Vec<_> = texts.iter().map(|text| (20 * DAY, "1", text.as_str())).collect();
    let merged = &track(&lines, None, &[])[0].pattern;
    assert_eq!(merged.count, 26);
    assert_eq!(track(&lines[..2], Some(&merged.title), &[])[0].pattern.count, 2);
    assert_eq!(track(&lines, Some(&texts[0]), &[])[0].pattern.title, merged.title);
}

#[test]
fn the_state_is_that_of_now() {
    let lines = [(20 * DAY, "1", TITLE), (25 * DAY, "1", TITLE)];
    for (application, day, last_day, want) in [
        ("other", 26, None, ErrorState::Open),
        ("shop", 26, Some(26), ErrorState::Resolved),
        ("shop", 22, Some(22), ErrorState::CameBack),
        ("shop", 22, None, ErrorState::Ignored),
        ("shop", 22, Some(31), ErrorState::Ignored),
        ("shop", 22, Some(29), ErrorState::Open),
    ] {
        let until = last_day.map(|day| day * DAY);
        let mark = ErrorMark {
            application: application.into(),
            title: TITLE.into(),
            values: Vec::new(),
            time: day * DAY,
            until,
            is_exact: true,
            combinations: Vec::new(),
        };
        assert_eq!(track(&lines, None, &[mark])[0].state, want, "{application} {day} {last_day:?}");
    }
}

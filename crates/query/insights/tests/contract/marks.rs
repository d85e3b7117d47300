//! Resolved and ignored errors, in lists and on tiles.

use crate::{TimedLines, input, judge, summarize};
use ouro_insights::{
    ActiveMarks, ApplicationHealth, ErrorMark, LogSummary, MeasuredApplication, MeasuredRequests, MutedFailures,
    SecondsInterval, SummaryDetail, SummaryFold, list_errors,
};
use rand::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const NOW: i64 = 30 * 86_400;
const LAST_HOUR: SecondsInterval = SecondsInterval { start: NOW - 3600, end: NOW };
const ERRORS: [&str; 3] = ["KeyError: 'PORT'", "KeyError: 'PORT' again", "OSError: disk full"];

fn mark(title: &str, until: Option<i64>) -> ErrorMark {
    ErrorMark {
        application: "site".into(),
        title: title.into(),
        values: Vec::new(),
        time: NOW - 3600,
        until,
        is_exact: true,
        combinations: Vec::new(),
    }
}

fn summarize_marked(mut lines: TimedLines, resolution: i64, mark: &ErrorMark) -> [Arc<LogSummary>; 1] {
    lines.sort();
    let mut fold = SummaryFold::new(SummaryDetail::Full);
    fold.add(&summarize(&[("service_name", "site")], lines, resolution));
    let summary = fold.finish();
    [Arc::new(
        ActiveMarks::new(std::slice::from_ref(mark), NOW)
            .apply(&summary, &mut MutedFailures::default())
            .unwrap_or(summary),
    )]
}

fn count_errors(summaries: &[Arc<LogSummary>]) -> BTreeMap<String, u64> {
    list_errors(&input(summaries), LAST_HOUR, 100).errors.into_iter().map(|error| (error.title, error.count)).collect()
}

#[test]
fn an_error_is_listed_exactly_if_it_has_a_line_after_its_mark() {
    for seed in 0..300 {
        let mut random = StdRng::seed_from_u64(seed);
        let until = NOW - random.random_range(1..200);
        let line = |_| (NOW - random.random_range(1..200), ERRORS[random.random_range(0..3)].to_owned());
        let lines: TimedLines = (0..12).map(line).collect();

        let mut want = BTreeMap::new();
        for (_, text) in lines.iter().filter(|(second, text)| text != ERRORS[0] || *second > until) {
            *want.entry(text.clone()).or_insert(0) += 1;
        }
        let mark = mark(ERRORS[0], Some(until));
        assert_eq!(count_errors(&summarize_marked(lines.clone(), 1, &mark)), want, "seed {seed}");
        assert!(count_errors(&summarize_marked(lines, 60, &mark)).keys().eq(want.keys()), "seed {seed}");
    }
}

#[test]
fn a_tile_is_red_only_for_errors_that_count() {
    let work = (NOW - 86_400..NOW).step_by(30).map(|second| (second, "INFO done".to_owned()));
    let errors = (NOW - 1200..NOW).step_by(5).map(|second| (second, ERRORS[0].to_owned()));
    let lines: TimedLines = work.chain(errors).collect();

    for (mark, want) in [
        (mark(ERRORS[0], None), ApplicationHealth::Ok),
        (mark("KeyError: <_>", None), ApplicationHealth::Ok),
        (mark(ERRORS[0], Some(NOW)), ApplicationHealth::Ok),
        (mark(ERRORS[0], Some(NOW - 600)), ApplicationHealth::Failing),
        (mark(ERRORS[1], None), ApplicationHealth::Failing),
        (mark("<_>", None), ApplicationHealth::Failing),
        (ErrorMark { application: "other".into(), ..mark(ERRORS[0], None) }, ApplicationHealth::Failing),
        (ErrorMark { time: NOW + 3600, ..mark(ERRORS[0], None) }, ApplicationHealth::Failing),
    ] {
        let summaries = summarize_marked(lines.clone(), 60, &mark);
        assert_eq!(judge(&summaries, &BTreeMap::new(), NOW)[0].health, want, "{mark:?}");
    }
}

#[test]
fn each_ignored_exception_accounts_for_one_failed_request_in_metrics() {
    let twelve_a_minute = (NOW - 1200..NOW).step_by(5).map(|second| (second, ERRORS[0].to_owned()));
    let summary = summarize(&[("service_name", "site")], twelve_a_minute.collect(), 60);
    let mut failures = MutedFailures::default();
    let marked = ActiveMarks::new(&[mark(ERRORS[0], None)], NOW).apply(&summary, &mut failures);
    let summaries = [Arc::new(marked.expect("muted lines"))];

    for (failed, want) in [(12.4, ApplicationHealth::Ok), (24.0, ApplicationHealth::Failing)] {
        let heartbeats: Vec<i64> = (NOW - 1140..=NOW).step_by(60).collect();
        let of_minute =
            |&time: &i64| [(200, 30.0), (500, failed)].map(|(status, count)| MeasuredRequests { time, status, count });
        let requests = heartbeats.iter().flat_map(of_minute).collect();
        let mut measured =
            BTreeMap::from([("site".into(), MeasuredApplication { requests, heartbeats, ..Default::default() })]);
        assert_eq!(judge(&summaries, &measured, NOW)[0].health, ApplicationHealth::Failing);

        failures.excuse(&mut measured);
        assert_eq!(judge(&summaries, &measured, NOW)[0].health, want, "{failed} failures a minute");
    }
}

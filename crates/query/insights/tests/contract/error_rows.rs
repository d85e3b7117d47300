//! What the list of errors shows of a crash, and of the values in a title.

use crate::{input, summarize};
use model::Labels;
use ouro_insights::{
    ActiveMarks, ErrorMark, InsightInput, LogSummary, MutedFailures, SecondsInterval, SummaryDetail, SummaryFold,
    list_errors,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;

const STREAM: [(&str, &str); 1] = [("service_name", "shop")];

fn list_rows(input: &InsightInput<'_>) -> Vec<(String, usize)> {
    let report = list_errors(input, SecondsInterval { start: 0, end: 3600 }, 20);
    report.errors.into_iter().map(|error| (error.text, error.companions.len())).collect()
}

#[test]
fn a_value_is_shown_exactly_if_all_lines_have_it() {
    let format_error = |[a, b]: [&str; 2]| format!("ERROR job {a} cannot reach {b}");
    // Each bit chooses one value of one of four lines.
    for choice in 0..256 {
        let value = |line: usize, place: usize| ["10.0.0.1:80", "7"][(choice >> (2 * line + place)) & 1];
        let line = |line| (60, format!("10:00:0{line} {}", format_error([value(line, 0), value(line, 1)])));
        let shown =
            |place| if (1..4).all(|line| value(line, place) == value(0, place)) { value(0, place) } else { "<_>" };
        let want = [(format_error([shown(0), shown(1)]), 0)];

        let summaries = [0..2, 2..4].map(|lines| summarize(&STREAM, lines.map(line).collect(), 60));
        assert_eq!(list_rows(&input(&summaries)), want);

        let mut fold = SummaryFold::new(SummaryDetail::Full);
        summaries.iter().for_each(|summary| fold.add(summary));
        let stored = LogSummary::decode(&fold.finish().encode(), vec![Labels::from_pairs(STREAM)]).expect("decodes");
        assert_eq!(list_rows(&input(&[Arc::new(stored)])), want);
    }
}

#[test]
fn an_error_with_random_ids_is_one_row_that_a_mark_covers() {
    let alphabet = Vec::from_iter(('a'..='z').chain('A'..='Z').chain(['-', '_']).chain('0'..='9'));
    for (lines, symbols) in [(20, 64), (300, 64), (8, 52), (700, 52)] {
        let mut random = StdRng::seed_from_u64(1);
        let mut random_id = || String::from_iter((0..12).map(|_| alphabet[random.random_range(0..symbols)]));
        let lines = (0..lines).map(|second| (second, format!("[error] [MainThread] [{}] no /a", random_id())));
        let summaries = [summarize(&STREAM, lines.collect(), 60)];
        let errors = list_errors(&input(&summaries), SecondsInterval { start: 0, end: 3600 }, 20).errors;
        let title = "[error] [MainThread] [<_>] no <_>";
        assert_eq!(Vec::from_iter(errors.iter().map(|error| &error.title)), [title]);
        assert!(errors[0].count > 500 || errors[0].headline == "no /a");

        let marks = [ErrorMark { application: "shop".into(), title: title.into(), time: 0, until: None }];
        let muted = ActiveMarks::new(&marks, 3600).apply(&summaries[0], &mut MutedFailures::default());
        assert_eq!(list_rows(&input(&[Arc::new(muted.expect("muted lines"))])), []);
    }
}

#[test]
fn a_crash_is_one_row_and_other_errors_stay_apart() {
    let events = [
        (0, "[ERROR] Exception in worker process\nKeyError: 'a'"),
        (1, "RuntimeError: no settings\n[ERROR] Shutting down"),
        (0, "ValueError: of another thread"),
        (20, "[ERROR] mail is late"),
    ];
    let lines = (1..=5).flat_map(|minute| events.map(|(second, text)| (60 * minute + second, text.to_owned())));
    let summaries = [summarize(&STREAM, lines.collect(), 60)];
    let read_event = &|_: &Labels, _, _: &str| Some("KeyError: 'a'\nRuntimeError: no settings".to_owned());

    let want = [("RuntimeError: no settings", 3), ("ValueError: of another thread", 0), ("[ERROR] mail is late", 0)];
    assert_eq!(
        list_rows(&InsightInput { read_event, ..input(&summaries) }),
        want.map(|(text, n)| (text.to_owned(), n))
    );
}

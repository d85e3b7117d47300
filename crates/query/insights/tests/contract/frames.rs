//! An error is its text and its own frame.

use crate::{input, summarize};
use eval::source::RowBatch;
use model::{Labels, LogPage};
use ouro_insights::{
    ActiveMarks, ErrorHistoryRequest, ErrorMark, ErrorState, InsightInput, LogSummary, MutedFailures, SecondsInterval,
    SummaryBuilder, SummaryDetail, SummaryFold, TrackedError, find_changes, fold_event, list_errors, track_errors,
};
use std::sync::Arc;

const STREAM: [(&str, &str); 1] = [("service_name", "shop")];
const HOUR: SecondsInterval = SecondsInterval { start: 0, end: 3600 };
const TEXT: &str = "KeyError: 'id'";
const FEEDS: &str = "KeyError: 'id' @ feeds.py in run";
const PAY: &str = "KeyError: 'id' @ pay.py in run";

/// Stack traces, each after a line with `=` and the title of its error.
const TRACES: &str = include_str!("frames.txt");

fn crash(file: &str) -> String {
    format!("Traceback (most recent call last):\n  File \"/app/{file}.py\", line 9, in run\n    f()\n{TEXT}")
}

fn each_minute(minutes: std::ops::Range<i64>, texts: &[&str]) -> Arc<LogSummary> {
    let lines = minutes.flat_map(|minute| texts.iter().map(move |text| (60 * minute, text.to_string())));
    summarize(&STREAM, lines.collect(), 60)
}

fn page_of<'l>(stream: &str, lines: impl IntoIterator<Item = &'l str>) -> LogPage {
    let mut page = LogPage::new(Labels::from_pairs([("service_name", stream)]));
    for line in lines {
        page.push(1, line, Labels::empty());
    }
    page
}

fn summarize_pages(pages: impl IntoIterator<Item = LogPage>) -> Arc<LogSummary> {
    let mut builder = SummaryBuilder::default();
    for page in pages {
        builder.add_rows(RowBatch::Lines(page), 60).expect("lines need no reading");
    }
    Arc::new(builder.finish())
}

fn check_rows(summaries: &[Arc<LogSummary>], want: &[(&str, u64)]) {
    let errors = list_errors(&input(summaries), HOUR, 20).errors;
    assert_eq!(Vec::from_iter(errors.iter().map(|error| (error.title.as_str(), error.count))), want);
}

fn mark(title: &str) -> [ErrorMark; 1] {
    [ErrorMark {
        application: "shop".into(),
        title: title.into(),
        values: Vec::new(),
        time: 0,
        until: None,
        is_exact: true,
        combinations: Vec::new(),
    }]
}

fn track(summaries: &[Arc<LogSummary>], title: &str, marks: &[ErrorMark]) -> TrackedError {
    let request = ErrorHistoryRequest { interval: HOUR, limit: 20, title: Some(title), marks, now: HOUR.end };
    track_errors(&input(summaries), &input(summaries), &request).errors.remove(0)
}

#[test]
fn a_trace_has_one_title_as_an_entry_and_line_by_line() {
    for case in TRACES.split("\n= ").skip(1) {
        let (title, trace) = case.trim_end().split_once('\n').expect("a trace");
        check_rows(&[summarize_pages([page_of("shop", [trace])])], &[(title, 1)]);

        // Pages of other streams and requests can lie between its lines.
        let pages = trace.lines().flat_map(|line| [page_of("shop", [line, "GET / 200"]), page_of("blog", ["hello"])]);
        check_rows(&[summarize_pages(pages)], &[(title, 1)]);

        let event = fold_event(&page_of("shop", trace.lines()), 1, title).expect("an event");
        let file = title.split_once(" @ ").and_then(|(_, frame)| frame.split(' ').next());
        assert!(event.contains(file.unwrap_or("\n")), "{event}");
    }
}

#[test]
fn a_frame_belongs_only_to_its_own_exception() {
    let unfinished = "Traceback (most recent call last):\n  File \"/app/a.py\", line 9, in run\nINFO done\nOSError: a";
    let late = "OSError: a\nINFO done\n    at run (/app/a.js:1:2)";
    let before = format!("OSError: a\n{}", crash("feeds"));
    check_rows(&[each_minute(0..1, &[unfinished, late])], &[("OSError: a", 2)]);
    check_rows(&[each_minute(0..1, &[&before])], &[(FEEDS, 1), ("OSError: a", 1)]);
}

#[test]
fn equal_texts_with_other_frames_are_rows_of_their_own() {
    let summaries = [each_minute(0..5, &[&crash("feeds"), &crash("pay")])];
    let read_event = &|_: &Labels, _, _: &str| Some(crash("feeds"));
    assert_eq!(list_errors(&InsightInput { read_event, ..input(&summaries) }, HOUR, 20).errors.len(), 2);

    // More than the sites that a summary or a fold tells apart.
    let files = (0..600).map(|at| (0, crash("shop/views").replace("run", &format!("run_{at}"))));
    let mut fold = SummaryFold::new(SummaryDetail::Full);
    fold.add(&summarize(&STREAM, files.collect(), 60));
    let stored = LogSummary::decode(&fold.finish().encode(), vec![Labels::from_pairs(STREAM)]).expect("decodes");
    let report = list_errors(&input(&[Arc::new(stored)]), HOUR, 1);
    assert_eq!((report.errors[0].frame.as_deref(), report.omitted), (Some("shop/views.py in run_0"), 599));
}

#[test]
fn a_mark_or_a_link_without_a_frame_is_about_all_frames() {
    let summaries = [each_minute(0..5, &[&crash("feeds"), &crash("pay"), &crash("pay")])];
    let mute = |title| ActiveMarks::new(&mark(title), HOUR.end).apply(&summaries[0], &mut MutedFailures::default());
    check_rows(&[Arc::new(mute(FEEDS).expect("muted lines"))], &[(PAY, 10)]);
    check_rows(&[Arc::new(mute(TEXT).expect("muted lines"))], &[]);

    for (link, marked, count, state) in [
        (FEEDS, FEEDS, 5, ErrorState::Ignored),
        (PAY, FEEDS, 10, ErrorState::Open),
        (PAY, TEXT, 10, ErrorState::Ignored),
        (TEXT, FEEDS, 15, ErrorState::Open),
        (TEXT, TEXT, 15, ErrorState::Ignored),
    ] {
        let error = track(&summaries, link, &mark(marked));
        assert_eq!((error.pattern.title.as_str(), error.pattern.count, error.state), (link, count, state));
    }
    assert_eq!(track(&[each_minute(0..5, &[&crash("pay")])], TEXT, &[]).pattern.title, PAY);

    for (title, has_lines) in [(TEXT, true), (PAY, true), ("KeyError: 'id' @ deleted.py in run", false)] {
        assert_eq!(mark(title)[0].has_lines_in(&summaries[..1]), has_lines, "{title}");
    }
}

#[test]
fn older_lines_without_frames_make_no_error_new_or_double() {
    let older = each_minute(0..40, &[TEXT, TEXT]);
    let feeds = crash("feeds");
    let pay = crash("pay");
    for (newer, want) in [([&*pay, &pay], &[(PAY, 120)][..]), ([&feeds, &pay], &[(FEEDS, 60), (PAY, 60)])] {
        let summaries = [older.clone(), each_minute(40..60, &newer)];
        check_rows(&summaries, want);
        assert!(find_changes(&input(&summaries), SecondsInterval { start: 2400, end: 3600 }).patterns.is_empty());
        assert_eq!(track(&summaries, PAY, &[]).pattern.first_seen, 0);
    }
    assert!(ActiveMarks::new(&mark(PAY), HOUR.end).apply(&older, &mut MutedFailures::default()).is_some());
}

#[test]
fn a_known_text_is_new_in_another_frame() {
    let divided = each_minute(7..8, &[TEXT]);
    let summaries = [each_minute(0..60, &[&crash("feeds")]), divided, each_minute(50..60, &[&crash("pay")])];
    check_rows(&summaries, &[(FEEDS, 61), (PAY, 10)]);

    let changes = find_changes(&input(&summaries), SecondsInterval { start: 3000, end: 3600 }).patterns;
    assert_eq!(Vec::from_iter(changes.iter().map(|change| &change.pattern.title)), [PAY]);
    assert!(changes[0].pattern.query.ends_with(r#"| line_frame=~"|pay\\.py in run""#));
    assert_eq!(track(&summaries, PAY, &[]).pattern.first_seen, 3000);
}

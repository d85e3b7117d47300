//! What the list of errors shows of a crash, and of the values in a title.

use crate::{input, summarize};
use model::Labels;
use ouro_insights::{
    ActiveMarks, ErrorHistoryRequest, ErrorMark, ErrorState, InsightInput, LogSummary, MutedFailures, PatternReport,
    SecondsInterval, SummaryDetail, SummaryFold, list_errors, track_errors,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;

const STREAM: [(&str, &str); 1] = [("service_name", "shop")];
const HOUR: SecondsInterval = SecondsInterval { start: 0, end: 3600 };

fn list_rows(input: &InsightInput<'_>) -> Vec<(String, usize)> {
    let report = list_errors(input, HOUR, 20);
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
        let errors = list_errors(&input(&summaries), HOUR, 20).errors;
        let title = "[error] [MainThread] [<_>] no <_>";
        assert_eq!(Vec::from_iter(errors.iter().map(|error| &error.title)), [title]);
        assert!(errors[0].count > 500 || errors[0].headline == "no /a");

        let marks = [ErrorMark {
            application: "shop".into(),
            title: title.into(),
            values: Vec::new(),
            time: 0,
            until: None,
            is_exact: true,
            combinations: Vec::new(),
        }];
        let muted = ActiveMarks::new(&marks, 3600).apply(&summaries[0], &mut MutedFailures::default());
        assert_eq!(list_rows(&input(&[Arc::new(muted.expect("muted lines"))])), []);
    }
}

/// Each text has that many lines, in which `#` is a number that no other line has.
fn summarize_counts(texts: &[(&str, i64)]) -> [Arc<LogSummary>; 1] {
    let lines = texts.iter().flat_map(|(text, count)| (0..*count).map(move |second| (second, *text)));
    let lines = lines.zip(1000..).map(|((second, text), id)| (second, text.replace('#', &id.to_string())));
    let mut fold = SummaryFold::new(SummaryDetail::Full);
    fold.add(&summarize(&STREAM, lines.collect(), 60));
    [Arc::new(LogSummary::decode(&fold.finish().encode(), vec![Labels::from_pairs(STREAM)]).expect("decodes"))]
}

#[test]
fn a_row_shows_what_varies() {
    for (texts, headline, variants, rare_values) in [
        (&[("ERROR got 401", 19), ("ERROR got 502", 18)][..], "got 401 | 502", &["19 401", "18 502"][..], &[][..]),
        (&[("ERROR job # got 401", 1), ("ERROR job # got 502", 90)], "job … got 401 | 502", &["90 502", "1 401"], &[]),
        (&[("ERROR no db1", 5), ("ERROR no db2", 4)], "no db1 | db2", &["5 db1", "4 db2"], &[]),
        (&[("ERROR lost job #", 2)], "lost job …", &[], &["1000", "1001"]),
        (&[("ERROR [7] lost", 9), ("ERROR [8] lost", 9)], "lost", &[], &[]),
    ] {
        let row = list_errors(&input(&summarize_counts(texts)), HOUR, 20).errors.remove(0);
        assert_eq!(row.headline, headline);
        assert_eq!(Vec::from_iter(row.variants.iter().map(|one| format!("{} {}", one.count, one.text))), variants);
        assert_eq!(row.rare_values, rare_values);
    }
}

#[test]
fn a_mark_of_many_statuses_hides_no_other() {
    let texts = Vec::from_iter((400..420).map(|status| format!("ERROR job # got {status}")));
    let mut texts = Vec::from_iter(texts.iter().map(|text| (text.as_str(), 2)));
    let row = list_errors(&input(&summarize_counts(&texts)), HOUR, 20).errors.remove(0);
    assert!(row.values.concat().contains(&"417".to_owned()));

    let marks = [ErrorMark {
        application: row.application,
        title: row.title,
        values: row.values,
        time: 0,
        until: None,
        is_exact: true,
        combinations: Vec::new(),
    }];
    texts.push(("ERROR job # got 502", 30));
    let muted = ActiveMarks::new(&marks, 3600).apply(&summarize_counts(&texts)[0], &mut MutedFailures::default());
    let left = list_rows(&input(&[Arc::new(muted.expect("muted lines"))]));
    assert_eq!(left, [("ERROR job <_> got 502".to_owned(), 0)]);
}

#[test]
fn a_status_in_a_field_is_a_cause() {
    let lines = [401, 502].map(|status| format!(r#"{{"level":"error","msg":"upstream failed","status":{status}}}"#));
    let row = list_errors(&input(&summarize_counts(&[(&lines[0], 19), (&lines[1], 18)])), HOUR, 20).errors.remove(0);
    assert_eq!(row.headline, "upstream failed: status 401 | 502");
}

#[test]
fn a_mark_hides_no_other_name_and_no_other_combination() {
    let names = "auth billing cache search mailer export avatar backup import captcha wiki forum".split(' ');
    let plugins = Vec::from_iter(names.map(|name| format!("ERROR cannot load plugin {name} at start")));
    let calls = ["ERROR call to api1 answered 401", "ERROR call to api2 answered 502"].map(str::to_owned);
    for (seen, later) in
        [(&plugins[..], "ERROR cannot load plugin payments at start"), (&calls[..], "ERROR call to api1 answered 502")]
    {
        let mut texts = Vec::from_iter(seen.iter().map(|text| (text.as_str(), 4)));
        let [row] = list_errors(&input(&summarize_counts(&texts)), HOUR, 20).errors.try_into().expect("one row");
        let PatternReport { application, title, values, combinations, .. } = row;
        let marks = [ErrorMark { application, title, values, combinations, is_exact: true, ..ErrorMark::default() }];

        texts.push((later, 30));
        let muted = ActiveMarks::new(&marks, 3600).apply(&summarize_counts(&texts)[0], &mut MutedFailures::default());
        let left = list_errors(&input(&[Arc::new(muted.expect("muted lines"))]), HOUR, 20).errors;
        assert_eq!(Vec::from_iter(left.iter().map(|row| (row.text.as_str(), row.count))), [(later, 30)]);
    }
}

#[test]
fn a_mark_covers_the_causes_that_its_author_saw() {
    for (seen, later, is_covered) in [
        (("ERROR job # got 401", 19), "ERROR job # got 401", true),
        (("ERROR job # got 401", 19), "ERROR job # got 502", false),
        (("ERROR job # got 401", 1), "ERROR job # got 502", false),
        (("ERROR exit code 1", 1), "ERROR exit code 137", false),
        (("ERROR cannot reach db1", 9), "ERROR cannot reach db2", false),
        (("ERROR lost job 17", 1), "ERROR lost job 18", true),
        (("ERROR lost job 3f2a1b09", 9), "ERROR lost job e0aabb7d", true),
        (("ERROR db1.example.org is down", 9), "ERROR db2.example.org is down", false),
        ((r#"{"level":"error","msg":"db1 is down"}"#, 9), r#"{"level":"error","msg":"db2 is down"}"#, false),
        (("ERROR 1062 (23000) from the database", 9), "ERROR 1114 (23000) from the database", false),
        (("ERROR E11000 while saving", 9), "ERROR E14031 while saving", false),
        (("ERROR cannot get https://a.org/users/#", 9), "ERROR cannot get https://b.org/users/#", false),
        (("ERROR cannot get https://a.org/users/17", 9), "ERROR cannot get https://a.org/users/18", true),
        (("ERROR call https://a.org/users/# 402", 9), "ERROR call https://a.org/users/# 500", false),
        (("ERROR call /users/# 402", 19), "ERROR call /users/# 500", false),
        (("ERROR declined order_id=71230", 3), "ERROR declined order_id=71231", true),
        (("ERROR charge ch_3Nq0xK2eZvKYlo2C failed", 3), "ERROR charge ch_3Pz1aB2eZvKYlo2C failed", true),
        (("ERROR timed out after 5001ms", 3), "ERROR timed out after 5002ms", true),
        (("ERROR cannot mail ann@a.org", 4), "ERROR cannot mail bob@a.org", true),
        (("ERROR cannot render invoice 404", 1), "ERROR cannot render invoice 420", true),
        (("ERROR 4242 --- [main] lost", 9), "ERROR 4243 --- [main] lost", true),
        (("ERROR [7] lost", 9), "ERROR [8] lost", true),
    ] {
        let row = list_errors(&input(&summarize_counts(&[seen])), HOUR, 20).errors.remove(0);
        let mark = ErrorMark {
            application: row.application,
            title: row.title,
            values: row.values,
            time: 0,
            until: None,
            is_exact: true,
            combinations: Vec::new(),
        };
        let of_any_value = ErrorMark { values: Vec::new(), ..mark.clone() };
        let summaries = summarize_counts(&[seen, (later, 30)]);

        for (mark, is_covered) in [(mark, is_covered), (of_any_value, true)] {
            let marks = [mark];
            let muted = ActiveMarks::new(&marks, 3600).apply(&summaries[0], &mut MutedFailures::default());
            let left = list_errors(&input(&[Arc::new(muted.expect("muted lines"))]), HOUR, 20).errors;
            assert_eq!(left.iter().map(|row| row.count).sum::<u64>(), if is_covered { 0 } else { 30 }, "{later}");

            let request = ErrorHistoryRequest { interval: HOUR, limit: 20, title: None, marks: &marks, now: 3600 };
            let tracked = track_errors(&input(&summaries), &input(&summaries), &request).errors.remove(0);
            assert_eq!(tracked.state, if is_covered { ErrorState::Ignored } else { ErrorState::Open }, "{later}");
            assert!(is_covered || tracked.variant_states == [ErrorState::Open, ErrorState::Ignored], "{later}");
        }
    }
}

#[test]
fn refusals_are_listed_if_they_are_those_of_visitors() {
    let refusal = |host: &str| format!("ERROR Invalid HTTP_HOST header: '{host}'.");
    for (before, during, want) in [
        ("GET / 200", refusal("www2.example") + "\nGET / 400", Some(refusal("www2.example"))),
        ("started", refusal("shop.example:8000"), Some(refusal("shop.example:8000"))),
        ("GET / 200", "GET / 400".to_owned(), Some("GET / 400".to_owned())),
        ("GET / 200", refusal("shop.example") + "\nGET / 200", None),
        ("started", refusal("192.0.2.7"), None),
    ] {
        let text_at = |second: i64| if second < 1800 { before.to_owned() } else { during.clone() };
        let lines = (0..2400).step_by(10).map(|second| (second, text_at(second)));
        let rows = list_rows(&input(&[summarize(&STREAM, lines.collect(), 60)]));
        assert_eq!(rows, Vec::from_iter(want.map(|text| (text, 0))), "{during}");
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

//! Compares hidden rows with a simple filter.

use super::*;
use control::deletes::DeleteProgress;
use model::Signal;
use proptest::prelude::*;

fn delete_request(signal: Signal, query: &str, start: i64, end: i64) -> DeleteRequest {
    DeleteRequest {
        version: 1,
        signal,
        query: query.into(),
        start,
        end,
        created: 0,
        progress: DeleteProgress::Received,
    }
}

#[test]
fn selectors_with_other_stages_are_refused() {
    let check = |signal, query: &str, word: &str| match crate::parse_matchers(signal, query) {
        Ok(_) => assert_eq!(word, "", "{query}"),
        Err(error) => assert!(!word.is_empty() && error.to_string().contains(word), "{query}: {error}"),
    };
    check(Signal::Logs, r#"{app="a"}"#, "");
    check(Signal::Logs, r#"{app!=""}"#, "");
    check(Signal::Logs, r#"{app="a"} |= "x" or "y" !~ "z.*" |> "<_> error <_>""#, "");
    check(Signal::Logs, r#"{app="a"} |= "x" | json | level="error""#, "");
    check(Signal::Logs, r#"{app="a"} | line_format "{{now}}" |= "x""#, "remove the stage `| line_format");
    check(Signal::Logs, r#"{app="a"} | classify != "x""#, "ambiguous");
    check(Signal::Logs, r#"{app="a"} | label_format a=b"#, "remove the stage");
    check(Signal::Logs, r#"{app="a"} | classify | line_level="info""#, "remove the stage");
    check(Signal::Logs, r#"{app="a"} | user="x" or detected_level!="error""#, "by detected_level");
    check(Signal::Logs, r#"{app="a"} | user=~"(""#, "(");
    check(Signal::Logs, r#"{app="a"} | address=ip("nowhere")"#, "nowhere");
    check(Signal::Logs, r#"count_over_time({app="a"}[1m])"#, "not by a metric query");
    check(Signal::Logs, r#"{app=~".*"}"#, "at least one");
    check(Signal::Logs, r#"{app="a"} |~ "(""#, "(");
    check(Signal::Logs, " ", "syntax error");
    check(Signal::Logs, "", ""); // selects all rows; only operators can request that
    check(Signal::Logs, "\u{0}{{{{", "error");
    check(Signal::Metrics, r#"up{job=~"a.*"}"#, "");
    check(Signal::Metrics, "{}", "at least one");
    check(Signal::Metrics, "rate(up[1m])", "series selector");
    check(Signal::Metrics, "up offset 5m", "series selector");
    check(Signal::Metrics, r#"{app="a"} |= "x""#, "unexpected");
}

#[test]
fn pipelines_hide_only_the_lines_that_match() {
    let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
    page.push(0, "user=ada", Labels::empty());
    page.push(1, "in", Labels::from_pairs([("user", "ada"), ("status", "200")]));
    page.push(2, "out", Labels::from_pairs([("user", "adam"), ("status", "500")]));
    page.push(3, r#"{"user":"ada"}"#, Labels::from_pairs([("app", "b"), ("status", "none")]));
    page.push(10, "too late", Labels::from_pairs([("user", "ada")]));

    for (stages, needs_lines, hidden_times) in [
        ("| user=`ada`", false, &[1][..]),
        ("| user!=`ada`", false, &[0, 2, 3]),
        ("| user=~`ada.*` |= `out`", true, &[2]),
        ("| user=`adam` or status=`200`", false, &[1, 2]),
        ("| app=`a`", false, &[0, 1, 2, 3]),
        ("| app=`b`", false, &[]),
        ("| app_extracted=`b`", false, &[3]),
        ("| status>=500", false, &[2]),
        ("| status<1s", false, &[]),
        ("| status>=500 or app_extracted=`b`", false, &[2, 3]),
        ("| json | address=ip(`::1`)", true, &[]),
        ("| status>=500 | __error__=``", false, &[2]),
        ("| logfmt | user=`ada`", true, &[0, 1]),
        ("| json | user=`ada`", true, &[1, 3]),
    ] {
        let request = delete_request(Signal::Logs, &format!("{{app=`a`}} {stages}"), 0, 9);
        let hidden = HiddenRows::from_requests([&request]).expect("reads");
        let shown = hidden.remove_hidden(page.clone()).times;
        let missing: Vec<i64> = page.times.iter().copied().filter(|time| !shown.contains(time)).collect();
        assert_eq!((hidden.needs_lines(), &missing[..]), (needs_lines, hidden_times), "{stages}");
    }
}

#[test]
fn selections_of_other_streams_are_not_affected() {
    let hidden =
        HiddenRows::from_requests(&[delete_request(Signal::Logs, r#"{app="a", env=~"x|y"}"#, 0, 9)]).expect("reads");
    let check = |text: &str, want: bool| {
        assert_eq!(
            hidden.may_hide_selection(&crate::parse_matchers(Signal::Logs, text).expect("reads")),
            want,
            "{text}"
        );
    };
    check(r#"{app="a"}"#, true);
    check(r#"{zone="z"}"#, true);
    check(r#"{app=~"a|b", env="y"}"#, true);
    check(r#"{app="b"}"#, false);
    check(r#"{app=~"b.*"}"#, false);
    check(r#"{env="z"}"#, false);
    check(r#"{zone="z", app!="a"}"#, false);
}

const QUERIES: [&str; 4] =
    [r#"{app="a"}"#, r#"{app=~"a|b"} |= "1""#, r#"{zone="x", app!="a"} !~ "[12]""#, r#"{zone="x"} |= """#];

/// Returns whether a query selects a line, without parsing it.
fn is_deleted(query: &str, app: &str, line: &str) -> bool {
    match QUERIES.iter().position(|known| *known == query) {
        Some(0) => app == "a",
        Some(1) => (app == "a" || app == "b") && line.contains('1'),
        Some(2) => app != "a" && !line.contains('1') && !line.contains('2'),
        Some(3) => true,
        _ => panic!("{query}"),
    }
}

fn any_requests() -> impl Strategy<Value = Vec<(usize, i64, i64)>> {
    prop::collection::vec((0..QUERIES.len(), 0..20i64, 0..8i64), 0..4)
}

proptest! {
    #[test]
    fn only_selected_lines_are_hidden(
        app in "[abc]",
        rows in prop::collection::vec((0..30i64, "[123]{1,2}", any::<bool>()), 0..20),
        requests in any_requests(),
    ) {
        let labels = Labels::from_pairs([("app", app.as_str()), ("zone", "x")]);
        let made: Vec<DeleteRequest> = requests
            .iter()
            .map(|(query, start, long)| delete_request(Signal::Logs, QUERIES[*query], *start, start + long))
            .collect();
        let is_shown = |(time, line, _): &&(i64, String, bool)| {
            !made.iter().any(|r| r.range().contains(*time) && is_deleted(&r.query, &app, line))
        };
        let page = |rows: &[&(i64, String, bool)]| {
            let mut page = LogPage::new(labels.clone());
            for (time, line, has) in rows {
                let metadata = if *has { Labels::from_pairs([("m", line.as_str())]) } else { Labels::empty() };
                page.push(*time, line, metadata);
            }
            page
        };
        let want: Vec<_> = rows.iter().filter(is_shown).collect();
        let shown = HiddenRows::from_requests(&made).expect("reads").remove_hidden(page(&rows.iter().collect::<Vec<_>>()));
        let of = |page: &LogPage| -> Vec<_> {
            let row = |row| (page.times[row], page.line(row).to_owned(), page.metadata(row).cloned().filter(|m| !m.is_empty()));
            (0..page.len()).map(row).collect()
        };
        prop_assert_eq!(of(&shown), of(&page(&want)));
    }

    #[test]
    fn only_selected_samples_are_hidden(
        times in prop::collection::btree_set(0..30i64, 0..20),
        requests in prop::collection::vec((any::<bool>(), 0..20i64, 0..8i64), 0..4),
    ) {
        let labels = Labels::from_pairs([("__name__", "up"), ("job", "a")]);
        let query = |is_of: bool| if is_of { r#"up{job="a"}"# } else { r#"up{job="b"}"# };
        let made: Vec<DeleteRequest> = requests
            .iter()
            .map(|(is_of, start, long)| delete_request(Signal::Metrics, query(*is_of), *start, start + long))
            .collect();
        let hidden = HiddenRows::from_requests(&made).expect("reads");
        let times: Vec<i64> = times.into_iter().collect();
        let is_shown = |time: &i64| !requests.iter().any(|(is_of, start, long)| *is_of && (*start..=start + long).contains(time));
        let want: Vec<i64> = times.iter().copied().filter(is_shown).collect();
        let values = times.iter().map(|time| *time as f64).collect();
        let mut series = SeriesSamples { labels: Some(labels.clone()), times: times.clone().into(), values, ..SeriesSamples::default() };
        hidden.remove_from_series(&mut series);
        prop_assert_eq!(&series.times, &want);
        prop_assert_eq!(series.values, want.iter().map(|time| *time as f64).collect::<Vec<_>>());
        let mut exemplars: Vec<Exemplar> =
            times.iter().map(|time| Exemplar { labels: Labels::empty(), value: 1.0, time: *time }).collect();
        hidden.remove_exemplars(&labels, &mut exemplars);
        prop_assert_eq!(exemplars.iter().map(|exemplar| exemplar.time).collect::<Vec<_>>(), want);
    }
}

#[test]
fn a_new_request_names_no_label_by_a_keyword() {
    assert!(crate::check_new_selector(Signal::Logs, r#"{app="a"} | json | offset="5""#).is_err());
    assert!(crate::check_new_selector(Signal::Logs, r#"{app="a"} | json own="offset" | own="5""#).is_ok());
}

//! Counts of large streams, whose pages are read without their rows' templates and grouped by codes.

use super::*;

const DOWNLOAD: &str = "| pattern `get|<level>|<path>|<word>|<status>|<took>|<_>`";
/// Their templates differ only after the fields of [`DOWNLOAD`].
const AGENTS: [&str; 3] = [
    r#"pip/#.@ {"ci":true,"cpu":"$word"}"#,
    r#"pip/#.@ {"cpu":"$word","python":"3.@","n":@}"#,
    r#"uv/#.@ {"installer":{"name":"uv"},"python":"3.@"}"#,
];

fn downloads(dice: &mut TestDice) -> Vec<TestRow> {
    let mut rows = rows_of("", dice);
    for row in &mut rows {
        let agent = AGENTS[dice.below(AGENTS.len())];
        row.2 = dice.expand(&format!("get|$level|/files/#/#|$word|$status|#|{agent}"));
    }
    rows
}

#[test]
fn groups_equal_those_of_plain_lines() {
    for seed in 0..6 {
        let mut dice = TestDice::new(seed, true);
        let mut rows = downloads(&mut dice);
        for row in &mut rows {
            // Other streams, and lines that spoil single pages.
            match dice.below(600) {
                0 => row.2 = dice.expand("$FORMAT"),
                1..200 if seed % 3 > 0 => row.0 = r#"{app="b", word="own"}"#,
                _ => {}
            }
        }
        let stored = StoredSource { uses_views: seed % 2 == 1, ..StoredSource::new(&rows) };
        let plain = stored.to_plain();

        for by in ["", "level", "path", "app, word", "level, status", "path, word, took", "x", "missing, level"] {
            let stages = ["", r#"| level="info""#, "| took > 50", "| label_format x=`<{{.word}}>`"][dice.below(4)];
            let log = format!(r#"{{app=~".+"}} {DOWNLOAD} {stages}"#);
            let range = match dice.below(3) {
                0 => format!(r#"sum_over_time({log} | unwrap took | __error__="" [30s])"#),
                _ => format!(r#"count_over_time({log} | __error__="" [30s])"#),
            };
            let query = format!("sum by ({by}) ({range})");
            let (found, _) = ask(&stored, &query);
            assert!(found[0].starts_with('{') || found[0].starts_with("Some"), "{query}: {}", found[0]);
            assert_eq!(found, ask(&plain, &query).0, "seed {seed}: {query}");
        }
    }
}

/// The dictionary has several chunks, entries that occur once, and too many others to be read for the first page.
#[test]
fn groups_of_a_large_dictionary_equal_those_of_plain_lines() {
    let mut dice = TestDice::new(1, false);
    let mut rows = Vec::new();
    for row in 0..3600 {
        let file = if dice.below(5) == 0 { 10_000 + row } else { row % 1200 };
        let stream = if dice.below(10) == 0 { r#"{app="b"}"# } else { r#"{app="a"}"# };
        let line = format!(r#"{{"path":"/{}/é{file}","size":{}}}"#, "long".repeat(25), dice.below(10));
        rows.push((stream, 1 + row * SECOND / 36, line, Labels::empty()));
    }
    let mut stored = StoredSource::new(&rows);
    let plain = stored.to_plain();

    for query in [
        r#"sum by (path) (count_over_time({app=~".+"} | json [30s]))"#,
        r#"sum by (path) (sum_over_time({app=~".+"} | json | size > 3 | unwrap size [100s]))"#,
        r#"count by (app) (sum by (app, path, size) (bytes_over_time({app=~".+"} | json [100s])))"#,
    ] {
        let (expected, _) = ask(&plain, query);
        assert!(expected.len() > 1, "{query}: {expected:?}");
        for uses_views in [false, true] {
            stored.uses_views = uses_views;
            assert!(ask(&stored, query).0 == expected, "{query}");
        }
    }
}

#[test]
fn templates_that_agree_are_not_decoded() {
    let mut rows = downloads(&mut TestDice::new(0, false));
    for row in &mut rows {
        row.2 = row.2.replace("|warn|", "|info|").replace("|ERROR|", "|info|");
    }
    let stored = StoredSource::new(&rows);
    let count_bytes = |label: &str| {
        let query =
            format!(r#"sum by ({label}) (count_over_time({{app="a"}} {DOWNLOAD} | regexp `"n":(?P<n>\d)` [20s]))"#);
        ask(&stored, &query).1.bytes_decoded
    };
    // The level is a constant, and only the first page may have lines without a template.
    assert!(4 * count_bytes("level") < count_bytes("n"), "{} and {}", count_bytes("level"), count_bytes("n"));
}

#[test]
fn exports_take_the_same_levels_from_classes() {
    for seed in 0..8 {
        let stored = StoredSource::new(&TestDice::new(seed, true).rows(ROWS));
        let mut selection = LineSelection::all();
        selection.hints.class_version = Some(line_reading::CLASS_VERSION);
        let pages = stored.pages(&selection).map(|page| page.expect("a page").metadata);
        assert!(pages.eq(stored.to_plain().0.into_iter().map(|page| page.metadata)), "seed {seed}");
    }
}

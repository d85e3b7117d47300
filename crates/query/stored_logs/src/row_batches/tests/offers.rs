//! Whatever is offered as a pattern, a field or a value finds its lines when a client uses it as a filter.

use super::*;
use line_reading::{LineReader, LineSeverity};
use logql::detected_fields::{DetectedField, FieldType, detect_fields};
use logql::{StreamEntries, mine_patterns, select_entries};
use std::collections::{BTreeMap, BTreeSet};

const ALL: &str = r#"{app=~".+"}"#;
const SEEDS: u64 = 4;
const ODD_ROWS: usize = 160;

/// `$` stands for one of `WORDS`, `~` for one of `SPACES`, and `%` for one of `NAMES`.
const FORMATS: [&str; 12] = [
    "$~job $ is done~$ done",
    "~12:00:00\tINFO\t$\tsaved $~",
    "$  WARN 7 --- [      main] Shop        : $ failed",
    "KeyError: $\n  at $\r\n~$",
    r#"{"%":"$","%":{"%":"$"},"level":"error"}"#,
    r#"{"%":"$","msg":"a %=$ b","log.level":"debug"}"#,
    r#"{"%":"$","%":"$"#,
    r#"%=$ %="$ $" level=info"#,
    "[main] %=$",
    "$",
    "~",
    "a rather long line that goes on: $$$$$$$$",
];
const WORDS: &str = r#"done|done|job|7|1.5|5M|2s|1 s|3KB|-3KB|é|日本|😀|<_>|<nil>|a<b>c|<|\"|\\|`|-||true|�"#;
const SPACES: &str = " | |  |\t|\n| \u{a0}|";
const NAMES: &str = r#"a|a|b|a_b|a.b|a-b| a |app|app_extracted|user|offset|By|count|detected_level|1st|é||q\"x|__x"#;

fn odd_rows(seed: u64, count: usize) -> Vec<TestRow> {
    let mut dice = TestDice::new(seed, false);
    let formats: Vec<&str> = (0..5).map(|at| FORMATS[(3 * seed as usize + at) % FORMATS.len()]).collect();
    let mut rows = Vec::new();
    for number in 0..count {
        let mut line = String::new();
        for character in formats[dice.below(formats.len())].chars() {
            match character {
                '$' => line.push_str(pick(&mut dice, WORDS)),
                '~' => line.push_str(pick(&mut dice, SPACES)),
                '%' => line.push_str(pick(&mut dice, NAMES)),
                _ => line.push(character),
            }
        }
        // Long lines, words and gaps also make the row group large enough for classes and an index.
        if number % 16 == 0 {
            line.push_str(&pick(&mut dice, " more|x| ").repeat(1500));
        }

        let stream = pick(&mut dice, r#"{app="a"}|{app="a"}|{app="b", level="warn"}|{app="c", detected_level="Odd"}"#);
        let name = pick(&mut dice, "||||user|app|SeverityText|detected_level");
        let metadata = Labels::from_pairs([(name, "fatal")].into_iter().filter(|_| !name.is_empty()));
        rows.push((stream, number as i64, line, metadata));
    }
    rows
}

fn pick(dice: &mut TestDice, choices: &'static str) -> &'static str {
    choices.split('|').nth(dice.below(choices.split('|').count())).expect("a choice")
}

/// As Logs Drilldown does.
fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('\n', "\\n").replace('"', "\\\""))
}

fn select(source: &dyn LogSource, query: &str) -> Vec<StreamEntries> {
    let expr = logql::parse(query).expect(query);
    select_entries(source, &expr, 0, SECOND, 10_000, LogDirection::Forward, &LogqlOptions::default()).expect(query)
}

/// Each row has a time of its own.
fn select_times(source: &dyn LogSource, query: &str) -> BTreeSet<i64> {
    select(source, query).iter().flat_map(|stream| &stream.entries).map(|entry| entry.time_ns).collect()
}

#[test]
fn a_pattern_finds_the_lines_that_were_counted_for_it() {
    let all = logql::parse(ALL).expect("a query");
    for seed in 0..SEEDS {
        let stored = StoredSource::new(&odd_rows(seed, ODD_ROWS));
        let plain = stored.to_plain();
        for source in [&stored as &dyn LogSource, &plain] {
            let patterns = mine_patterns(source, &all, (0, SECOND), 1, &LogqlOptions::default()).expect("patterns");
            assert_eq!(patterns.iter().map(|pattern| pattern.line_count()).sum::<u64>(), ODD_ROWS as u64);
            for pattern in patterns {
                let query = format!("{ALL} |> {} | detected_level={}", quote(&pattern.text), quote(&pattern.level));
                let found = select_times(source, &query);
                assert!(pattern.counts.keys().all(|time| found.contains(time)), "seed {seed}: {query}");
            }
        }
    }
}

#[test]
fn sampled_patterns_have_the_exact_lines_of_each_level() {
    let rows = TestDice::new(1, false).rows(4000);
    let stored = StoredSource::new(&rows);
    let plain = stored.to_plain();
    let mut want = BTreeMap::<_, u64>::new();
    for page in &plain.0 {
        for (time, metadata) in page.times.iter().zip(&page.metadata) {
            *want.entry((metadata.value("detected_level").to_owned(), time / SECOND)).or_default() += 1;
        }
    }

    let all = logql::parse(ALL).expect("a query");
    for source in [&stored as &dyn LogSource, &plain] {
        let mut found = BTreeMap::<_, u64>::new();
        for pattern in mine_patterns(source, &all, (0, 101 * SECOND), SECOND, &LogqlOptions::default()).expect("all") {
            for (time, lines) in pattern.counts {
                *found.entry((pattern.level.clone(), time / SECOND)).or_default() += lines;
            }
        }
        assert_eq!(found, want);
    }
}

/// The stages that Logs Drilldown puts before a filter on a field.
fn parser_stages(name: &str, field: &DetectedField) -> String {
    let path: String = field.json_path.iter().map(|key| format!(r#"[\"{key}\"]"#)).collect();
    let mut stages = String::new();
    for parser in &field.parsers {
        stages += &format!("| {parser} ");
        if *parser == "json" && !path.is_empty() {
            stages += &format!("{name}=\"{path}\" ");
        }
    }
    stages + "| drop __error__, __error_details__"
}

#[test]
fn a_value_finds_the_lines_that_have_it() {
    let options = LogqlOptions::default();
    for seed in 0..SEEDS {
        let stored = StoredSource::new(&odd_rows(seed, ODD_ROWS));
        let stages = ["", "| json | logfmt | drop __error__, __error_details__"][seed as usize % 2];
        let streams = select(&stored, &format!("{ALL} {stages}"));

        let mut times = BTreeMap::<_, BTreeSet<i64>>::new();
        for stream in &streams {
            for entry in &stream.entries {
                let alone = StreamEntries { labels: stream.labels.clone(), entries: vec![entry.clone()] };
                for (name, mut field) in detect_fields(&[alone], &options).expect("fields") {
                    times.entry((name, field.values.pop_first().expect("a value"))).or_default().insert(entry.time_ns);
                }
            }
        }

        for (name, field) in detect_fields(&streams, &options).expect("fields") {
            let parsers = parser_stages(&name, &field);
            for value in &field.values {
                let query = format!("{ALL} {parsers} | {name}={}", quote(value));
                let has_value = &times[&(name.clone(), value.clone())];
                assert!(has_value.is_subset(&select_times(&stored, &query)), "seed {seed}: {query}");
            }

            let bound = match field.kind {
                FieldType::Int | FieldType::Float => "0",
                FieldType::Duration => "0s",
                FieldType::Bytes => "1B",
                FieldType::Boolean | FieldType::String => continue,
            };
            let query = format!(r#"{ALL} {parsers} | {name} >= {bound} | __error__="""#);
            assert!(!select_times(&stored, &query).is_empty(), "seed {seed}: {query}");
        }
    }
}

#[test]
fn a_pattern_of_the_home_page_finds_its_lines() {
    for seed in 0..SEEDS {
        let rows = odd_rows(seed, ODD_ROWS / 4);
        let stored = StoredSource::new(&rows);
        let mut reader = LineReader::default();
        for (stream, time, line, metadata) in &rows {
            let stream = wire::loki::parse_labels(stream).expect("labels");
            reader.read_line(line, Some(metadata), LineSeverity::of_labels(&stream));
            if reader.pattern.title.is_empty() {
                continue;
            }
            let query = format!("{ALL}{}", insights::format_pattern_filters(&reader.pattern, time % 2 == 0));
            assert!(select_times(&stored, &query).contains(time), "seed {seed}: {query} for {line:?}");
        }
    }
}

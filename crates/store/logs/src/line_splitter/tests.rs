//! Templates and values reproduce every line.

use super::*;
use proptest::prelude::*;

/// Rebuilds lines from templates and spans, without columns.
fn rebuild(lines: &[&str]) -> Vec<String> {
    let mut splitter = LineSplitter::new();
    splitter.begin_row_group();
    let mut out = Vec::new();
    for line in lines {
        let line = line.as_bytes();
        let found = splitter.match_recent(line).or_else(|| splitter.match_or_learn(line));
        let Some(at) = found else {
            out.push(String::from_utf8(line.to_vec()).expect("utf-8"));
            continue;
        };
        let template = &splitter.templates[at as usize];
        let mut text = Vec::new();
        for (position, literal) in template.literals().enumerate() {
            text.extend_from_slice(literal);
            if let Some((start, end)) = splitter.spans.get(position) {
                text.extend_from_slice(&line[*start as usize..*end as usize]);
            }
        }
        out.push(String::from_utf8(text).expect("utf-8"));
    }
    out
}

/// Several row groups, each with thousands of new templates that some lines share.
#[test]
fn the_number_of_templates_is_limited() {
    let mut splitter = LineSplitter::new();
    let mut pool = IdPool::default();
    for group in 0..6 {
        splitter.begin_row_group();
        let mut raw = String::new();
        let mut ends = Vec::new();
        for line in 0..6000 {
            raw.push_str(&format!(r#"{{"g{group}s{}":{line},"n":1}}"#, line / 6));
            ends.push(raw.len() as u32);
        }
        let mut start = 0;
        for end in ends {
            splitter.add_row(raw.as_bytes(), start, end, &mut pool);
            start = end;
        }
        splitter.end_page(raw.as_bytes(), &mut pool);
        let split = splitter.row_templates().iter().filter(|template| **template > 0).count();
        assert!(split > 3000, "only {split} lines of group {group} were split");
        assert!(splitter.templates.len() <= 2 * MAX_TEMPLATES, "{}", splitter.templates.len());
    }
}

#[test]
fn an_object_behind_a_long_path_has_literal_names() {
    let mut splitter = LineSplitter::new();
    splitter.begin_row_group();
    let mut templates = Vec::new();
    for len in [600, 600, 600, 20, 600] {
        let line = format!(r#"get|{}/a|pip/1 {{"ci":true,"cpu":"arm64"}}"#, "x".repeat(len));
        templates.extend(splitter.match_recent(line.as_bytes()).or_else(|| splitter.match_or_learn(line.as_bytes())));
    }
    assert_eq!(templates, [1; 3]);
    let literals = Vec::from_iter(splitter.templates[1].literals());
    assert_eq!(literals[2..], [&br#" {"ci":"#[..], br#","cpu":""#, br#""}"#]);
}

#[test]
fn a_stream_with_countless_templates_leaves_some_for_the_next() {
    let countless = (0..15_000).map(|line| format!(r#"{{"a{0}":{line},"b{0}":1,"c{0}":1,"d{0}":1}}"#, line / 5));
    let lines = Vec::from_iter(countless.chain((0..2000).map(|line| format!("sent {line} bytes"))));
    let mut splitter = LineSplitter::new();
    let mut pool = IdPool::default();
    splitter.begin_row_group();
    splitter.sample_lines(lines.iter().map(String::as_bytes));
    let raw = lines.concat();
    let mut start = 0;
    for line in &lines {
        splitter.add_row(raw.as_bytes(), start, start + line.len() as u32, &mut pool);
        start += line.len() as u32;
    }
    assert!(!splitter.row_templates()[15_200..].contains(&WHOLE_LINE));
}

#[test]
fn only_orders_that_do_not_repeat_are_sorted() {
    let rotated = |line: usize| {
        let mut members = Vec::from_iter((0..10).map(|name| format!(r#""m{name}":{line}"#)));
        members.rotate_left(line % 10);
        format!("{{{}}}", members.join(","))
    };
    let mut splitter = LineSplitter::new();
    splitter.sorts_members = true;
    splitter.begin_row_group();
    let mut is_sorted = |line: usize| {
        let line = rotated(line);
        let found = splitter.match_recent(line.as_bytes()).or_else(|| splitter.match_or_learn(line.as_bytes()));
        found.map(|at| splitter.templates[at as usize].is_sorted)
    };
    assert_eq!(Vec::from_iter((0..30).map(&mut is_sorted))[10..], [Some(true); 20]);
    assert_eq!(Vec::from_iter((0..10).map(|line| is_sorted(10 * line + 7)))[5..], [Some(false); 5]);
}

fn templates_of(lines: &[&str]) -> Vec<u32> {
    let raw: String = lines.concat();
    let mut splitter = LineSplitter::new();
    let mut pool = IdPool::default();
    splitter.begin_row_group();
    let mut start = 0;
    for line in lines {
        splitter.add_row(raw.as_bytes(), start, start + line.len() as u32, &mut pool);
        start += line.len() as u32;
    }
    splitter.row_templates().to_vec()
}

#[test]
fn the_third_similar_line_creates_a_template() {
    let json = [
        r#"{"a":1,"b":"x","c":{"d":[1,2,{"e":"]"}],"f":null}}"#,
        r#"{"a":-2.5,"b":"y\"z","c":{"d":[],"f":true}}"#,
        r#"{"a":1e5,"b":"","c":{"d":["\\"],"f":0}}"#,
        r#"{"a":"1","b":"","c":{"d":[],"f":0}}"#,
        r#"{"a":7,"b":"","c":{"d":[],"f":0}}"#,
    ];
    assert_eq!(templates_of(&json), [0, 0, 1, 0, 1]);
    let ids: Vec<String> =
        (0..300).map(|n| format!(r#"{{"user":"{:08x}-17b5-42bc-9a51-3cd422cab7a1","n":{n}}}"#, n * 7919)).collect();
    assert_eq!(templates_of(&ids.iter().map(String::as_str).collect::<Vec<_>>())[2..], [1; 298]);
    let text = [
        "[2026-11-22 02:12:14,573] INFO worker: request id=5 took 10.3ms",
        "[2026-11-22 02:12:14,574] INFO worker: request id=6 took 10.4ms",
        "[2026-11-22 02:12:14,575] INFO worker: request id=7 took 10.5ms",
        "[2026-11-22 02:12:14,576] WARN worker: request id=8 took 10.6ms",
    ];
    assert_eq!(templates_of(&text), [0, 0, 1, 0]);
}

#[test]
fn words_that_vary_become_slots() {
    let lines: Vec<String> = (0..60u8)
        .map(|n| {
            let name: String = [n / 10, n % 10].iter().map(|d| char::from(b'a' + d)).collect();
            format!("user {name} logged in")
        })
        .collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let templates = templates_of(&lines);
    assert_eq!(templates[0], 0);
    assert!(templates[40..].iter().all(|t| *t == 1), "{templates:?}");
}

#[test]
fn unusual_lines_round_trip() {
    let lines = [
        "",
        "{",
        "{}",
        "{\"a\"}",
        "{\"a\":}",
        "{\"a\":1",
        "{\"a\":1}x",
        "{\"a\":\"",
        "{\"a\":\"\\",
        "{\"a\":[",
        " ",
        "\n",
        "{ \"a\" : 1 , \"b\" : [ ] }\n",
        "é",
        "a=1 b=\"c d\"",
        "[",
        "]",
        "{\"a\":1,\"a\":2}",
        "{\"\":0}",
    ];
    for line in lines {
        assert_eq!(rebuild(&[line; 5]), [line; 5]);
    }
    assert_eq!(rebuild(&lines.repeat(4)), lines.repeat(4));
}

fn any_line() -> impl Strategy<Value = String> {
    prop::string::string_regex("\\PC{0,30}|[{}\":,\\\\a1 \\[\\]]{0,24}").expect("valid")
}

proptest! {
    #[test]
    fn any_lines_round_trip(lines in prop::collection::vec(any_line(), 1..40)) {
        let mut lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        lines.extend(lines.clone());
        lines.extend(lines.clone());
        prop_assert_eq!(rebuild(&lines), lines);
    }
}

#[test]
fn a_repeated_object_is_split_once_and_like_any_other() {
    let object = |number: usize| format!(r#"{{"python":"3.{number}","os":{{"name":"{}"}},"ci":true}}"#, "x".repeat(99));
    let mut raw = String::new();
    let mut places = Vec::new();
    for row in 0..600 {
        // Other beginnings, also with a brace, come before known objects.
        let beginning = match row % 100 {
            97 => "put \"a b\" ".to_owned(),
            98 => format!("get|/a{{{row}|pip/1 "),
            _ => format!("get|/a/{}|pip/1 ", row * row),
        };
        let start = raw.len() as u32;
        raw.push_str(&(beginning + &object(row % 7)));
        places.push(start..raw.len() as u32);
    }

    let mut splitter = LineSplitter::new();
    splitter.begin_row_group();
    let mut found = 0;
    for place in places {
        let line = &raw.as_bytes()[place.start as usize..place.end as usize];
        let object = splitter.objects.find_object(line).expect("an object");
        found += usize::from(splitter.match_repeated_object(raw.as_bytes(), line, object).is_some());

        splitter.add_row(raw.as_bytes(), place.start, place.end, &mut IdPool::default());
        let (template, spans) = splitter.last_row();
        let mut expected = Vec::new();
        assert!(template.match_line(line, 0, &mut expected));
        assert_eq!(spans, expected);
    }
    assert!(found > 450, "{found}");
}

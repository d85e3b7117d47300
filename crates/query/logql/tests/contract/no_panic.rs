//! Property tests: no query and no line causes a panic.

use crate::memory::Memory;
use eval::source::LogDirection;
use ouro_logql::{LogqlOptions, evaluate_instant, parse, select_entries};
use proptest::prelude::*;
use std::collections::BTreeMap;

const WORDS: [&str; 64] = [
    "{a=\"b\"}",
    "{",
    "}",
    "(",
    ")",
    "[5m]",
    "[",
    "]",
    "|",
    "|=",
    "!=",
    "|~",
    "!~",
    "|>",
    "=",
    "==",
    "=~",
    ">",
    "<=",
    ",",
    "+",
    "-",
    "*",
    "/",
    "%",
    "^",
    "and",
    "or",
    "unless",
    "bool",
    "on",
    "ignoring",
    "group_left",
    "by",
    "without",
    "offset",
    "sum",
    "topk",
    "rate",
    "count_over_time",
    "quantile_over_time",
    "vector",
    "label_replace",
    "json",
    "logfmt",
    "--strict",
    "regexp",
    "pattern",
    "unpack",
    "line_format",
    "label_format",
    "unwrap",
    "drop",
    "keep",
    "decolorize",
    "classify",
    "search",
    "ip",
    "\"x\"",
    "`<a>{{.b}}`",
    "foo",
    "1.5",
    "5m",
    "2KB",
];

const STAGES: [&str; 17] = [
    "| json",
    "| json x=\"a.b[0][\\\"c\\\"]\"",
    "| logfmt",
    "| logfmt --strict --keep-empty",
    "| logfmt x=\"a\"",
    "| unpack",
    "| decolorize",
    "| classify",
    "| where \"status>=500\" or \"a.b=ä<_>\" or \"duration>1s\"",
    "| search \"ä<_>a\" -\"null\"",
    "| pattern \"<a> <_>b<c>\"",
    "| regexp \"(?P<a>.)\\\\w*(?P<b>x)?\"",
    "|= ip(\"10.0.0.0/8\")",
    "|= ip(\"::/0\")",
    "|> \"a<_>b\"",
    "| json | logfmt | unpack | line_format \"{{.}}{{__line__ | fromJson}}\"",
    "| logfmt | a > 1s or a > 1KB or a > 1 or a = ip(\"::1\")",
];

fn line() -> impl Strategy<Value = String> {
    const FRAGMENTS: &[&str] = &[
        "{",
        "}",
        "[",
        "]",
        "\"",
        "\\",
        "\\u12",
        "\\ud83d",
        ":",
        ",",
        "\"a\":",
        "a=",
        "_entry",
        "null",
        "1.5e3",
        "\u{1b}[31m",
        "10.0.0.1",
        "::1",
        "é\u{fffd}",
        " ",
    ];
    let pieces = prop_oneof![20 => proptest::sample::select(FRAGMENTS).prop_map(str::to_owned), 1 => ".{0,6}"];
    proptest::collection::vec(pieces, 0..24).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, ..ProptestConfig::default() })]

    #[test]
    fn no_text_panics(text in ".{0,80}") {
        drop(parse(&text));
        drop(parse(&format!("{{a=\"b\"}} | line_format `{text}`")));
        drop(parse(&format!("{{a=\"b\"}} |~ `{text}` | pattern `{text}`")));
        drop(parse(&format!("{{a=\"b\"}} | json x=`{text}`")));
    }

    #[test]
    fn no_sequence_of_words_panics(words in proptest::collection::vec(0..WORDS.len(), 0..24), glue in prop_oneof![Just(" "), Just("")]) {
        let text = words.iter().map(|at| WORDS[*at]).collect::<Vec<_>>().join(glue);
        if let Ok(expr) = parse(&text) {
            let canonical = expr.to_string();
            let again = parse(&canonical).map(|expr| expr.to_string());
            prop_assert_eq!(again, Ok(canonical));
        }
    }

    #[test]
    fn no_line_panics_in_a_stage(line in line(), stage in 0..STAGES.len()) {
        let mut memory = Memory::default();
        memory.push(&BTreeMap::from([("app".to_owned(), "x".to_owned())]), 1, &line, &BTreeMap::from([("a".to_owned(), line.clone())]));
        let expr = parse(&format!("{{app=\"x\"}} {}", STAGES[stage])).expect("a good query");
        let answer = select_entries(&memory, &expr, 0, 10, 10, LogDirection::Forward, &LogqlOptions::default());
        prop_assert!(answer.is_ok());
        let expr = parse(&format!("sum by (a) (bytes_over_time({{app=\"x\"}} {} [1m]))", STAGES[stage])).expect("a good query");
        drop(evaluate_instant(&memory, &expr, 5, &LogqlOptions::default()));
    }

    #[test]
    fn no_template_panics(text in "(\\{\\{-? ?(\\.a|\\.|if|else|end|range|with|printf|add|index|substr|trunc|date|\"%d%5.1f\"|-1|3|\\||\\(|\\)| )*-? ?\\}\\}|x){0,6}") {
        let mut memory = Memory::default();
        memory.push(&BTreeMap::from([("a".to_owned(), "x".to_owned())]), 1, "é {\"b\":[1]}", &BTreeMap::new());
        if let Ok(expr) = parse(&format!("{{a=\"x\"}} | line_format `{text}`")) {
            prop_assert!(select_entries(&memory, &expr, 0, 10, 10, LogDirection::Forward, &LogqlOptions::default()).is_ok());
        }
    }
}

//! The outline of a query: its parts, their facts, and that they join to the same query.

use model::RegexBudget;
use ouro_logql::outline::{LogOutline, QueryOutline};
use ouro_logql::parse::{MAX_QUERY_BYTES, parse_outline};
use ouro_logql::{LogqlExpr, parse};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::json;

const PIPELINES: &[&[&str]] = &[
    &[],
    &[r#"|= "a | b""#, "!= `}#`", r#"!~ "\"""#],
    &["| json", r#"!= "x""#, r#"| status != "200""#, r#"!= "y""#],
    &[r#"| a="1" and b != "2", c !~ "3" or (d != 4)"#, r#"|> "<_>""#, r#"!> "x<_>""#],
    &[r#"| a > 5s b != "2" c != "3""#, "| d > 5", r#"!= "x""#],
    &["| logfmt --strict", r#"!= "x""#, r#"| drop a != "1""#],
    &["| json a, b", r#"!= "x""#, r#"| größe != "é😀""#, "|JSON", "| size > 1234567B"],
    &["|classify", r#"| (classify != "a")"#, "| keep a", r#"| search "a" -`b`"#, r#"| where -"a=b" or "c>1""#],
];

fn outline(query: &str) -> QueryOutline {
    parse_outline(query, &mut RegexBudget::default()).expect(query)
}

fn join(log: &LogOutline) -> String {
    let matchers: Vec<&str> = log.matchers.iter().map(|matcher| matcher.text.as_str()).collect();
    let mut text = format!("{{{}}}", matchers.join(", "));
    for stage in &log.stages {
        text.push(' ');
        text.push_str(&stage.text);
    }
    text
}

#[test]
fn stages_keep_their_text() {
    for stages in PIPELINES {
        let found = outline(&format!(" # {{x}}\n{{a = \"}},\"}} # | no\n{} # end", stages.join(" ")));
        let texts: Vec<&str> = found.log_queries[0].stages.iter().map(|stage| stage.text.as_str()).collect();
        assert_eq!(texts, *stages);
    }
}

#[test]
fn finds_the_log_queries() {
    let cases: [(&str, bool, &[&str]); 8] = [
        (r#" (({a="b"} | (c="1")))"#, false, &[r#"{a="b"} | (c="1")"#]),
        ("{a = `},`,b=~`c`} |= `#` # d\n or `e`", false, &["{a=`},`, b=~`c`} |= `#` or `e`"]),
        ("{! = `b`}", false, &["{! =`b`}"]),
        (r#"sum(rate({a="b"} |= ")[" [5m])) / rate({b="c"}[5m])"#, true, &[r#"{a="b"} |= ")[""#, r#"{b="c"}"#]),
        (r#"rate({a="b"}[5m] offset 1h != "x" | json)"#, true, &[r#"{a="b"} != "x" | json"#]),
        (r#"(rate(({a="b"} | (x=1 or y=2))[5m] | json))"#, true, &[r#"{a="b"} | (x=1 or y=2) | json"#]),
        (r#"max_over_time({a="b"} | logfmt | unwrap bytes(c) | d="" [1m]) by (a)"#, true, &[r#"{a="b"} | logfmt"#]),
        ("vector(1)", true, &[]),
    ];
    for (query, is_metric, expected) in cases {
        let found = outline(query);
        assert_eq!(found.is_metric, is_metric, "{query}");
        assert_eq!(found.log_queries.iter().map(join).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_matcher_selects_streams_if_it_requires_its_label() {
    let requiring = [("=", "x"), ("=~", ".+"), ("!=", ""), ("!~", "x|")];
    let others = [("=", ""), ("=~", "x|"), ("!=", "x"), ("!~", ".+")];
    for (operator, value) in requiring.into_iter().chain(others) {
        let selects = requiring.contains(&(operator, value));
        assert_eq!(parse(&format!("{{c{operator}`{value}`}}")).is_ok(), selects, "{operator}{value}");

        let text = format!("c{operator}`{value}`");
        let found = outline(&format!("{{a=`b`, {text}}}"));
        let expected =
            json!({"text": text, "name": "c", "operator": operator, "value": value, "selects_streams": selects});
        assert_eq!(json!(found.log_queries[0].matchers[1]), expected);
    }
}

#[test]
fn stages_have_their_facts() {
    let cases = [
        (r#"|= "a\"\x41" or "" or `b`"#, "literals", json!(["a\"A", "b"])),
        (r"|~ `(?i)a\.b \(c\)` or `(a+)+$` or `\d`", "literals", json!(["a.b (c)"])),
        ("!= `x`", "literals", json!(null)),
        ("!~ `x`", "operator", json!("!~")),
        ("|~ `a|b`", "value", json!("a|b")),
        ("| JSON", "kind", json!("json")),
        ("| JSON", "is_filter", json!(null)),
        ("| json", "can_fail", json!(true)),
        ("| search=`c`", "kind", json!("label_filter")),
        ("| (a=`1` or b>2)", "field", json!("a")),
        ("| (a=`1` or b>2)", "value", json!("1")),
        ("| a>1", "is_filter", json!(true)),
        ("| unpack", "replaces_lines", json!(true)),
        ("| line_format `{{.line_level}}`", "uses_classified", json!(true)),
        ("|= `line_level`", "uses_classified", json!(null)),
        ("| drop a", "ends_with_name", json!(true)),
        ("| drop a=`b`", "ends_with_name", json!(null)),
        ("| search words `c`", "can_fail", json!(null)),
        ("| search words `c`", "is_whole_words", json!(true)),
        ("| search -`c`", "terms", json!([{"texts": ["c"], "is_excluded": true}])),
        ("| where `a=1` or `b`", "terms", json!([{"texts": ["a=1", "b"], "is_excluded": false}])),
    ];
    for (stage, fact, expected) in cases {
        let found = outline(&format!("{{a=`b`}} {stage}"));
        assert_eq!(json!(found.log_queries[0].stages[0])[fact], expected, "{fact} of {stage}");
    }
}

#[test]
fn bad_queries_fail_as_in_the_parser() {
    let too_long = format!("{{a=`{}`}}", "b".repeat(MAX_QUERY_BYTES));
    let too_deep = "(".repeat(201);
    for query in ["", "error", "{a=`b`", "}{", "{}", "{a=`b`} |", "{a=`b`} | line_format `{{`", &too_long, &too_deep] {
        let error = parse_outline(query, &mut RegexBudget::default()).expect_err(query);
        assert_eq!(Err(error), parse(query));
    }
}

#[test]
fn the_size_of_an_outline_is_linear() {
    for stage in ["|json", "|=`a`", "|keep a"] {
        let query = format!("{{a=`b`}}{}", stage.repeat(1000));
        assert!(json!(outline(&query)).to_string().len() < 25 * query.len(), "{stage}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn the_parts_join_to_the_same_query(
        stages in proptest::collection::vec(select(PIPELINES.concat()), 0..8),
        gap in select(vec![" ", "\t ", " # | é {\n"]),
        frame in select(vec!["LOG", "((LOG))", "sum(rate(LOG [1m])) > 1", "rate((LOG) | unwrap a [1m])"]),
    ) {
        let pipeline = stages.join(gap).replace(" != ", &format!("{gap}!={gap}"));
        let log = format!("{{a{gap}={gap}`b`,c!~\"\\x41\"}}{pipeline}");
        prop_assume!(ouro_logql::check_unambiguous(&log).is_ok());
        let expected = parse(&log);
        prop_assert!(matches!(expected, Ok(LogqlExpr::Log(_))), "{log}");

        let found = outline(&frame.replace("LOG", &log));
        prop_assert_eq!(parse(&join(&found.log_queries[0])), expected);
    }
}

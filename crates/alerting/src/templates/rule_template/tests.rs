//! Results of templates. All were compared with those of `promtool test rules`, as far as its version has the
//! functions.

use super::*;
use proptest::prelude::*;
use std::collections::{BTreeMap, HashMap};

fn run(text: &str, value: f64, answers: &QueryAnswers) -> Result<String, ExpandError> {
    let pairs =
        [("job", "x"), ("instance", "h.example.org:9100"), ("seconds", "5400"), ("path", "/a b&c"), ("a.b", "dot")];
    let labels = model::Labels::from_pairs(pairs);
    let external = BTreeMap::from([("cluster".to_owned(), "c".to_owned())]);
    let external_url = "http://o/rules/";
    let time = 1_435_065_584_128;
    let data = AlertData {
        labels: &labels,
        external_labels: &external,
        external_url,
        value,
        time,
        lines: &HashMap::new(),
        events: &HashMap::new(),
    };
    AlertTemplate::parse(text).map_err(|error| error.to_string())?.expand(&data, answers)
}

#[track_caller]
fn check_value(text: &str, value: f64, want: &str) {
    assert_eq!(run(text, value, &QueryAnswers::default()).as_deref(), Ok(want), "{text} of {value}");
}

#[track_caller]
fn check_fault(text: &str, words: &str) {
    let Err(ExpandError::Failed(why)) = run(text, 1.5, &QueryAnswers::default()) else { panic!("{text} is good") };
    assert!(why.contains(words), "{words:?} is not in {why:?}");
}

/// Two series, `a` being `2` and `1`.
fn answers() -> QueryAnswers {
    let of = |a: &str, value: f64| (BTreeMap::from([("a".to_owned(), a.to_owned())]), value);
    QueryAnswers::from([("up".to_owned(), vec![of("2", 7.0), of("1", 5.0)]), ("none".to_owned(), Vec::new())])
}

#[test]
fn costly_templates_end_early() {
    let long = format!("{{{{ $long := printf {:?} }}}}", "a".repeat(500_000));
    for (text, words) in [
        ("{{ $a := 1 }}".repeat(1000), "variables"),
        (format!(r#"{long}{{{{ match "[ab]{{999}}[bc]{{999}}[cd]{{999}}[de]{{999}}" $long }}}}"#), "steps"),
        (format!(r#"{long}{{{{ reReplaceAll "" $long $long }}}}"#), "steps"),
    ] {
        let Err(ExpandError::Failed(why)) = run(&text, 0.0, &QueryAnswers::default()) else { panic!("{words}") };
        assert!(why.contains(words), "{why:.200}");
    }
}

#[test]
fn humanize_functions() {
    for (function, value, want) in [
        ("humanize", 0.0, "0"),
        ("humanize", 1.0, "1"),
        ("humanize", 1_234_567.0, "1.235M"),
        ("humanize", 0.12, "120m"),
        ("humanize", -0.0123, "-12.3m"),
        ("humanize", f64::NAN, "NaN"),
        ("humanize", f64::INFINITY, "+Inf"),
        ("humanize", 1e30, "1e+06Y"),
        ("humanize1024", 1.0, "1"),
        ("humanize1024", 1_048_576.0, "1Mi"),
        ("humanize1024", 0.12, "0.12"),
        ("humanizeDuration", 0.0, "0s"),
        ("humanizeDuration", 1.0, "1s"),
        ("humanizeDuration", 60.0, "1m 0s"),
        ("humanizeDuration", 3600.0, "1h 0m 0s"),
        ("humanizeDuration", 86_400.0 + 3600.0 + 60.0 + 1.0, "1d 1h 1m 1s"),
        ("humanizeDuration", -86_401.0, "-1d 0h 0m 1s"),
        ("humanizeDuration", 899.99, "14m 59s"),
        ("humanizeDuration", 0.1, "100ms"),
        ("humanizeDuration", 0.0001, "100us"),
        ("humanizeDuration", 12.3456, "12.35s"),
        ("humanizePercentage", 0.1234567, "12.35%"),
        ("humanizePercentage", 0.0, "0%"),
        ("humanizeTimestamp", 1_435_065_584.128, "2015-06-23 13:19:44.128 +0000 UTC"),
        ("humanizeTimestamp", f64::NAN, "NaN"),
    ] {
        check_value(&format!("{{{{ $value | {function} }}}}"), value, want);
    }
}

#[test]
fn prometheus_functions() {
    for (text, want) in [
        // Numbers, also whole ones and texts.
        ("{{ humanizeDuration 14400 }}", "4h 0m 0s"),
        ("{{ $labels.seconds | humanizeDuration }} {{ $labels.seconds | humanize1024 }}", "1h 30m 0s 5.273ki"),
        (
            "{{ humanize \"1234\" }} {{ humanizePercentage 1 }} {{ toDuration 60 | humanizeDuration }}",
            "1.234k 100% 1m 0s",
        ),
        ("{{ (toTime 1435065584.128).Format \"2006-01-02\" }} {{ (toTime now).Year }}", "2015-06-23 2015"),
        ("{{ (1800 | toDuration).String }} {{ toDuration 90 }} {{ (toDuration 90).Minutes }}", "30m0s 1m30s 1.5"),
        ("{{ ((toTime now).Add (toDuration 3600)).Hour }}", "14"),
        (
            "{{ now | printf \"%.3f\" }} {{ \"1h30m\" | parseDuration }} {{ parseDuration \"1y\" }}",
            "1435065584.128 5400 3.1536e+07",
        ),
        // Texts.
        ("{{ toUpper $labels.job }}{{ toLower \"AB\" }}{{ title \"it's a-b c_d\" }}", "XabIt'S A-B C_d"),
        ("{{ reReplaceAll \"(e)x\" \"<$1>\" $labels.instance }}", "h.<e>ample.org:9100"),
        ("{{ reReplaceAll \"localhost:(.*)\" \"my.domain:$1\" \"localhost:3000\" }}", "my.domain:3000"),
        ("{{ if match \"^h\" $labels.instance }}yes{{ else }}no{{ end }}", "yes"),
        (
            "{{ graphLink \"a == b\" }} {{ tableLink \"up\" }}",
            "/graph?g0.expr=a+%3D%3D+b&g0.tab=0 /graph?g0.expr=up&g0.tab=1",
        ),
        ("{{ $labels.instance | stripPort }} {{ \"[::1]:80\" | stripPort }}", "h.example.org ::1"),
        ("{{ $labels.instance | stripDomain }} {{ \"10.0.0.1:80\" | stripDomain }}", "h:9100 10.0.0.1:80"),
        ("{{ $labels.path | urlQueryEscape }} {{ safeHtml \"<b>\" }}", "%2Fa+b%26c <b>"),
        // Others.
        ("{{ externalURL }} {{ pathPrefix }} {{ $externalURL }}", "http://o/rules/ /rules http://o/rules/"),
        ("{{ with args 1 \"b\" }}{{ .arg0 }}{{ .arg1 }}{{ .arg2 }}{{ end }}", "1b<no value>"),
    ] {
        check_value(text, 1.5, want);
    }
}

#[test]
fn go_templates() {
    for (text, want) in [
        ("plain", "plain"),
        ("{{ $labels.job }} of {{ $externalLabels.cluster }}: {{ $value }}", "x of c: 1.5"),
        ("{{ .Labels.job }} {{ .Value }} {{ $.Labels.job }} {{ $labels.missing }}.", "x 1.5 x ."),
        ("{{ index $labels \"a.b\" }}{{ (index $labels \"job\") }}", "dotx"),
        // Blanks and comments.
        ("a  {{- /* not\n shown */ -}}  b {{/**/}}c {{- 3 }}{{ -3 }} {{- \" d\" -}}\n e", "ab c3-3 de"),
        (
            "{{ \"a\\t\\\"b\\\"\" }}{{ `\\n` }}{{ 'x' }}{{ 0x10 }}{{ 1_000 }}{{ 1e3 }}{{ .5 }}",
            "a\t\"b\"\\n12016100010000.5",
        ),
        // Conditions.
        ("{{ if gt $value 2.0 }}a{{ else if gt $value 1.0 }}b{{ else }}c{{ end }}", "b"),
        ("{{ if and (eq $labels.job \"x\") (not $labels.none) (ne 1 2) }}y{{ end }}", "y"),
        ("{{ if or false (le 1 1) (first nil) }}y{{ end }}{{ and 1 0 (first nil) }}", "y0"),
        ("{{ eq \"a\" \"b\" \"a\" }} {{ lt \"a\" \"b\" }} {{ ge 1.0 2.0 }} {{ len \"abc\" }}", "true true false 3"),
        ("{{ with $labels.none }}a{{ else with $labels.job }}{{ . }}{{ else }}c{{ end }}", "x"),
        // Variables and loops.
        ("{{ $x := 1 }}{{ if true }}{{ $x = 2 }}{{ $x := 3 }}{{ $x }}{{ end }}{{ $x }}", "32"),
        ("{{ range $i, $v := query \"up\" }}{{ $i }}:{{ $v.Value }};{{ end }}", "0:7;1:5;"),
        (
            "{{ range $k, $v := $externalLabels }}{{ $k }}={{ $v }}{{ end }}{{ range 3 }}{{ . }}{{ end }}",
            "cluster=c012",
        ),
        ("{{ range $v := query \"none\" }}a{{ else }}nothing{{ end }}", "nothing"),
        (
            "{{ range 9 }}{{ if eq . 1 }}{{ continue }}{{ end }}{{ if gt . 3 }}{{ break }}{{ end }}{{ . }}{{ end }}",
            "023",
        ),
        // Templates in a text.
        ("{{ define \"t\" }}<{{ .job }}>{{ end }}{{ template \"t\" $labels }}{{ template \"t\" .Labels }}", "<x><x>"),
        ("{{ block \"b\" 7 }}{{ . }}{{ $ }}{{ end }}", "77"),
        // Functions.
        ("{{ printf \"%s is at %.1f%%\" $labels.job $value }} {{ $value | printf \"%5.2f\" }}", "x is at 1.5%  1.50"),
        ("{{ print 1 2 \"a\" 3 }}|{{ println \"a\" 1 }}|", "1 2a3|a 1\n|"),
        (
            "{{ html \"<a & 'b'>\" }} {{ js \"it's\" }} {{ urlquery \"a b\" }} {{ slice \"abcd\" 1 3 }}",
            "&lt;a &amp; &#39;b&#39;&gt; it\\'s a+b bc",
        ),
    ] {
        assert_eq!(run(text, 1.5, &answers()).as_deref(), Ok(want), "{text}");
    }
}

#[test]
fn missing_query_answers_are_requested() {
    let text = "{{ with query \"up\" }}{{ . | first | value }} {{ range . | sortByLabel \"a\" }}{{ .Labels.a }}{{ label \"a\" . }}={{ .Value }};{{ end }}{{ end }}";
    assert_eq!(run(text, 0.0, &QueryAnswers::default()), Err(ExpandError::MissingAnswer("up".into())));
    assert_eq!(run(text, 0.0, &answers()).as_deref(), Ok("7 11=5;22=7;"));
    assert_eq!(run("{{ query \"up\" | first | strvalue }}", 0.0, &answers()).as_deref(), Ok(""));
    let many: QueryAnswers = (0..MAX_QUERIES).map(|n| (n.to_string(), Vec::new())).collect();
    let Err(ExpandError::Failed(why)) = run("{{ query \"up\" }}", 0.0, &many) else { panic!("too many") };
    assert!(why.contains("more than 10"), "{why}");
}

#[test]
fn parse_errors_have_a_position() {
    for (text, words) in [
        ("{{ $value | humanize", "1:21: unclosed action"),
        ("one\ntwo {{ nosuch 1 }}", "2:8: function \"nosuch\" not defined"),
        ("{{ tmpl \"x\" . }}", "1:4: function \"tmpl\" not defined"),
        ("{{ $typo }}", "undefined variable \"$typo\""),
        ("{{ if true }}{{ $x := 1 }}{{ end }}{{ $x }}", "undefined variable \"$x\""),
        ("{{ $x = 1 }}", "undefined variable \"$x\""),
        ("{{ define \"t\" }}{{ $labels }}{{ end }}", "undefined variable \"$labels\""),
        ("{{ if true }}", "{{if}} has no {{end}}"),
        ("{{ range $labels }}{{ else }}", "expected {{end}} of {{range}}"),
        ("{{ end }}", "unexpected {{end}}"),
        ("{{ else }}", "unexpected {{else}}"),
        ("{{ break }}", "{{break}} outside {{range}}"),
        ("{{ if }}{{ end }}", "missing value for if"),
        ("{{}}", "missing value for command"),
        ("{{ $value | 3 }}", "non executable command"),
        ("{{ \"open }}", "unterminated quoted string"),
        ("{{ 'ab' }}", "malformed character constant"),
        ("{{ 12ab }}", "bad number syntax: \"12ab\""),
        ("{{ (1 }}", "unexpected }} in parenthesized pipeline"),
        ("{{ /* a }}", "unclosed comment"),
        ("{{ a }}", "function \"a\" not defined"),
        ("{{ 1 ; }}", "unexpected ';' in command"),
        ("{{ define \"t\" }}a{{ end }}{{ define \"t\" }}b{{ end }}", "defined twice"),
        ("{{ define t }}{{ end }}", "quoted string"),
        ("{{ if true }}{{ define \"t\" }}{{ end }}{{ end }}", "unexpected {{define}}"),
    ] {
        let why = AlertTemplate::parse(text).expect_err(text).to_string();
        assert!(why.contains(words), "{words:?} is not in {why:?}");
    }
    // Errors that depend on the alert are not reported when a file is loaded.
    for text in [
        "{{ query \"sum(\" }}",
        "{{ query \"up\" | first | value }}",
        "{{ template \"t\" }}",
        "{{ humanize }}",
        "{{ $labels.a | humanizeDuration }}",
    ] {
        assert!(AlertTemplate::parse(text).is_ok(), "{text}");
    }
}

#[test]
fn runtime_errors_have_a_position() {
    check_fault("{{ $labels.none | humanizeDuration }}", "1:19: error calling humanizeDuration: \"\" is not a number");
    check_fault("{{ .labels.job }}", "there is no field .labels: there are Labels, ExternalLabels");
    check_fault("{{ if gt $value 1 }}{{ end }}", "incompatible types for comparison");
    check_fault("{{ humanize }}", "wrong number of args for humanize: want 1 got 0");
    check_fault("{{ template \"t\" }}", "template \"t\" not defined");
    check_fault("{{ match \"(\" \"a\" }}", "error calling match");
    check_fault("{{ $labels.job 1 }}", "job is not a method but has arguments");
    check_fault("{{ (toTime now).Format 5 }}", "wrong arguments for Format");
    check_fault("{{ range $value }}{{ end }}", "range can't iterate over float64");
    check_fault("{{ index \"abc\" 9 }}", "index out of range: 9");
    check_fault("{{ nil }}", "nil is not a command");
    check_fault("{{ 3 4 }}", "can't give argument to non-function");
}

#[test]
fn time_and_memory_are_limited() {
    for (text, words) in [
        ("{{ define \"t\" }}{{ template \"t\" }}{{ end }}{{ template \"t\" }}".to_owned(), "nest deeper than 100"),
        (
            "{{ define \"t\" }}{{ range 99 }}{{ template \"t\" }}{{ end }}{{ end }}{{ template \"t\" }}".into(),
            "nest deeper than 100",
        ),
        (
            r#"{{ $s := "1" }}{{ range 40 }}{{ $s = (toTime 26265600).Format $s }}{{ end }}"#.into(),
            "error calling Format",
        ),
        (
            (1..25)
                .map(|n| format!(r#"{{{{ block "{n}" 0 }}}}"#))
                .chain((1..25).rev().map(|n| format!(r#"{{{{ end }}}}{{{{ template "{n}" }}}}"#)))
                .collect(),
            "does not end within",
        ),
        ("{{ range 1000000000 }}{{ end }}".into(), "does not end within"),
        ("{{ range 2000 }}{{ range 2000 }}{{ if false }}{{ end }}{{ end }}{{ end }}".into(), "does not end within"),
        ("{{ $x := \"aaaaaaaa\" }}{{ range 60 }}{{ $x = print $x $x }}{{ end }}".into(), "longer than 1 MiB"),
        ("{{ range 100000 }}a long text that is repeated{{ end }}".into(), "longer than 1 MiB"),
        ("{{ $x := args 1 }}{{ range 60 }}{{ $x = args $x $x }}{{ end }}{{ $x }}".into(), "nest deeper than 8"),
        ("{{ printf \"%999999999d\" 1 }}".into(), "more than 10000"),
        ("{{ match \"((a{1000}){1000}){1000}\" \"a\" }}".into(), "error calling match"),
        (
            "{{ $x := printf \"%9999d\" 1 }}{{ range 9 }}{{ $x = reReplaceAll \"\" $x $x }}{{ end }}".into(),
            "error calling reReplaceAll",
        ),
    ] {
        check_fault(&text, words);
    }
    for text in [
        "{{ if true }}".repeat(100_000),
        format!("{{{{ {} }}}}", "(".repeat(100_000)),
        "{{ define \"a\" }}".repeat(100_000),
    ] {
        let why = AlertTemplate::parse(&text).expect_err("too deep").to_string();
        assert!(why.contains("nest deeper than 64") || why.contains("unexpected {{define}}"), "{why}");
    }
    // Arms do not nest.
    let arms = "{{ else if false }}".repeat(10_000);
    check_value(&format!("{{{{ if false }}}}{arms}{{{{ else }}}}last{{{{ end }}}}"), 0.0, "last");
}

/// Fragments of templates.
const PARTS: [&str; 48] = [
    "{{",
    "}}",
    "{{- ",
    " -}}",
    " ",
    "\n",
    "if",
    "else",
    "end",
    "range",
    "with",
    "define",
    "template",
    "block",
    "break",
    "continue",
    "$labels",
    "$x",
    "$",
    ".",
    ".Labels",
    ".job",
    ":=",
    "=",
    ",",
    "|",
    "(",
    ")",
    "\"t\"",
    "`",
    "'a'",
    "1",
    "-1.5e3",
    "0x",
    "nil",
    "true",
    "query",
    "first",
    "printf",
    "\"%*d%s\"",
    "index",
    "slice",
    "args",
    "toTime",
    "len",
    "/*",
    "*/",
    "ä",
];

proptest! {
    #[test]
    fn random_templates_do_not_panic(
        parts in proptest::collection::vec(proptest::sample::select(&PARTS[..]), 0..40),
        text in ".{0,40}",
    ) {
        let joined = parts.concat();
        for text in [joined.clone(), parts.join(" "), format!("{{{{{joined}}}}}"), format!("{{{{{text}}}}}"), text] {
            drop(run(&text, 1.0, &answers()));
        }
    }
}

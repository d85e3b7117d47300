//! What each stage does to a line.

use crate::{READ_TIME, app_stream, check, push_all, read_job, read_stages, run_stages, texts};
use agent_core::context::LogStream;
use model::{Labels, TenantId};

/// 2026-11-30T22:31:58Z
const SECOND: i64 = 1_796_077_918_000_000_000;

#[test]
fn container_lines_are_unwrapped() {
    let cri = "2026-11-30T22:31:58.5Z stderr F a message";
    let docker = r#"{"log":"a \"message\"\r\n","stream":"stderr","attrs":{"a":"b"},"time":"2026-11-30T22:31:58.5Z"}"#;
    check("cri: {}", &[(cri, "{app=web,stream=stderr} a message"), ("other", "{app=web} other")]);
    check("cri: {keep_prefix: true}", &[(cri, &format!("{{app=web,stream=stderr}} {cri}"))]);
    check("cri: {keep_prefix: true}, output: {source: content}", &[(cri, "{app=web,stream=stderr} a message")]);
    check(
        "docker: {}",
        &[(docker, r#"{app=web,stream=stderr} a "message""#), (r#"{"log":1}"#, r#"{app=web} {"log":1}"#)],
    );
    check("docker: {}", &[(r#"{"log":"\n","stream":"made up"}"#, "{app=web} ")]);
    check("docker: {}", &[(r#"{"log":"a"}"#, "{app=web} a"), (r#"{"log":"b"}"#, "{app=web} b")]);
    let fields =
        "template: {source: x, template: '{{.stream}} {{.timestamp}} {{.output}}{{.content}}'}, output: {source: x}";
    for (stage, line, message) in [("cri", cri, "a message"), ("docker", docker, "a \"message\"")] {
        let output = run_stages(&format!("{stage}: {{}}, {fields}"), &[line]);
        assert_eq!(output[0].line, format!("stderr 2026-11-30T22:31:58.5Z {message}"));
        assert_eq!(output[0].time, SECOND + 500_000_000);
    }
}

#[test]
fn jmespath_selects_values() {
    let line = r#"{"a": {"b": [10, {"c": "deep"}, 30]}, "x.y": "q\u00e9", "e": "", "n": null, "no": false, "none": [ ],
        "zero": 0, "float": 1.50, "power": 1e3, "id": 12345678901234567890, "k\u0065y": true, "twice": 1, "twice": 2}"#;
    for (expression, expected) in [
        ("a.b[1].c", "deep"),
        ("a.b[-1]", "30"),
        ("a.b[3]", "absent"),
        ("a.b[-4]", "absent"),
        ("a.b.c", "absent"),
        ("a.b[1]", r#"{"c": "deep"}"#),
        (r#""x.y""#, "qé"),
        (r#"@."a" . b[0]"#, "10"),
        ("n", "absent"),
        ("missing || e || n || no || none || zero || a", "0"),
        ("missing || no", "false"),
        ("missing || 'info'", "info"),
        ("missing || `7`", "7"),
        ("float", "1.5"),
        ("power", "1000"),
        ("id", "12345678901234567890"),
        ("key", "true"),
        ("twice", "2"),
    ] {
        let stages = format!(
            "template: {{source: v, template: stale}}, json: {{expressions: {{v: {expression:?}}}}}, \
             template: {{source: v, template: '{{{{ .Value | default \"absent\" }}}}'}}, output: {{source: v}}"
        );
        assert_eq!(texts(&run_stages(&stages, &[line])), [expected], "{expression}");
    }
}

#[test]
fn json_reads_a_source_and_can_drop_malformed_lines() {
    check(
        "json: {expressions: {extra: }, drop_malformed: true}, json: {source: extra, expressions: {user-id: }}, \
         labels: {user: user-id}",
        &[
            (r#"{"extra":"{\"user-id\":7}"}"#, r#"{app=web,user=7} {"extra":"{\"user-id\":7}"}"#),
            (r#"{"extra":"plain"}"#, r#"{app=web} {"extra":"plain"}"#),
            (r#"{"extra":1} and more"#, "dropped by pipeline_stages[0].json"),
            (r#"{"extra":1st}"#, "dropped by pipeline_stages[0].json"),
            ("[1]", "dropped by pipeline_stages[0].json"),
            ("", "dropped by pipeline_stages[0].json"),
        ],
    );
}

#[test]
fn regex_and_logfmt_extract_values() {
    check(
        r"regex: {expression: '^(?P<level>[A-Z]+)(?: #(?P<id>\d+))? (?P<rest>.*)'}, labels: {level: , id: },
          output: {source: rest}, regex: {source: app, expression: '(?P<initial>.)'}, labels: {initial: }",
        &[("WARN disk", "{app=web,initial=w,level=WARN} disk"), ("other", "{app=web,initial=w} other")],
    );
    check(
        "logfmt: {mapping: {level: , method: http.method, extra: }}, logfmt: {source: extra, mapping: {user: }}, \
         labels: {level: , method: , user: }, output: {source: app}",
        &[(r#"level=info http.method=GET extra="user=ada b=c""#, "{app=web,level=info,method=GET,user=ada} web")],
    );
}

#[test]
fn replace_changes_only_groups() {
    let replace = |keys: &str, line: &str| run_stages(&format!("replace: {{{keys}}}"), &[line]).remove(0).line;
    assert_eq!(replace(r"expression: 'key=(\S+)', replace: '$1*'", "key=a and key=b!"), "key=$1* and key=$1*");
    assert_eq!(replace(r"expression: '(\d+ )'", "a 12 b"), "a b");
    assert_eq!(replace("expression: '^(a)', replace: x", "aaa"), "xaa");
    assert_eq!(replace("expression: '((a)b)-(c)?(é)', replace: '<{{ .Value | ToUpper }}>'", "ab-é"), "<AB>-<É>");
    assert_eq!(replace("expression: '(secret)', replace: '{{ div 1 0 }}'", "a secret"), "a ");
    assert_eq!(replace("expression: '(a)', replace: '{{ .Entry }}'", &"a".repeat(10_000)).len(), 1 << 20);
    check(
        "replace: {source: app, expression: '(?P<first>w)', replace: W}, labels: {app: , first: }",
        &[("line", "{app=Web,first=W} line")],
    );
}

#[test]
fn templates_see_the_value_the_line_and_all_fields() {
    for (template, expected) in [
        (r#"{{ $teams := dict "web" "shop" }}{{ get $teams .Value }}{{ get $teams "db" }}"#, "shop"),
        ("{{ .Value }}_{{ .Entry }}", "web_line"),
        (r#"{{ Replace (ToUpper .app) "E" "3" -1 | printf "%s!" }}"#, "W3B!"),
        (r#"{{ regexReplaceAll "(w)e" .Value "${1}a" }}"#, "wab"),
        (r#"{{ if eq .missing "" }}{{ index . "app" }}{{ end }}"#, "web"),
        // The digests of "abc" in NIST's examples.
        (r#"{{ Hash "a" "bc" | trunc 8 }} {{ "bc" | Sha2Hash "a" | trunc 8 }}"#, "3a985da7 ba7816bf"),
        // These exceed limits.
        (r#"{{ repeat 20000 "," | splitList "," | len }}"#, "web"),
        (r#"{{ repeat 2000 "," | splitList "," | join (repeat 2000 "x") | len }}"#, "web"),
        ("{{ $a := 1 }}{{ range 60 }}{{ $a = list $a $a }}{{ end }}{{ toJson $a }}", "web"),
        ("{{ $a := 1 }}{{ range 99999 }}{{ $a = list $a }}{{ end }}{{ toJson $a }}", "web"),
        ("{{ .missing }}", "line"),
        ("{{ div 1 0 }}", "web"),
    ] {
        let stages = format!("template: {{source: app, template: {template:?}}}, output: {{source: app}}");
        assert_eq!(texts(&run_stages(&stages, &["line"])), [expected], "{template}");
    }
}

fn parse_times(keys: &str, lines: &[&str]) -> Vec<i64> {
    let stages = format!("regex: {{expression: '(?P<t>.+)'}}, timestamp: {{source: t, {keys}}}");
    run_stages(&stages, lines).iter().map(|line| line.time).collect()
}

#[test]
fn times_are_parsed() {
    const SECONDS_OF_MINUTE: i64 = -58_000_000_000;
    for (keys, text, offset) in [
        ("format: ANSIC", "Mon Nov 30 22:31:58 2026", 0),
        ("format: UnixDate", "Mon Nov 30 22:31:58 UTC 2026", 0),
        ("format: RubyDate", "Mon Nov 30 23:31:58 +0100 2026", 0),
        ("format: RFC822", "30 Nov 26 22:31 UTC", SECONDS_OF_MINUTE),
        ("format: RFC822Z", "30 Nov 26 21:31 -0100", SECONDS_OF_MINUTE),
        ("format: RFC850", "Monday, 30-Nov-26 22:31:58 GMT", 0),
        ("format: RFC1123, location: Europe/Berlin", "Mon, 30 Nov 2026 23:31:58 CET", 0),
        ("format: RFC1123Z", "Mon, 30 Nov 2026 22:31:58 +0000", 0),
        ("format: RFC3339", "2026-11-30T22:31:58.000000007Z", 7),
        ("format: RFC3339Nano", "2026-11-30T23:31:58+01:00", 0),
        ("format: Unix", "1796077918.000000123456", 123),
        ("format: UnixMs", "1796077918004", 4_000_000),
        ("format: UnixUs", "1796077918000004", 4_000),
        ("format: UnixNs", "1796077918000000004", 4),
        ("format: '02/Jan/2006:15:04:05 -0700'", "30/Nov/2026:17:31:58 -0500", 0),
        ("format: '2006-01-02 15:04:05,000', location: America/New_York", "2026-11-30 17:31:58,250", 250_000_000),
        ("format: RFC3339, fallback_formats: [Unix, UnixMs]", "1796077918004", 4_000_000),
        ("format: Unix", "1796077918.x", READ_TIME - SECOND),
        ("format: RFC3339", "9999-01-01T00:00:00Z", READ_TIME - SECOND),
    ] {
        assert_eq!(parse_times(keys, &[text]), [SECOND + offset], "{keys}");
    }
    let age = model::clock::unix_nanos() - parse_times("format: 'Jan _2 15:04:05'", &["Jul  1 00:00:00"])[0];
    assert!((-3..367).contains(&(age / 86_400_000_000_000)));
}

#[test]
fn lines_without_a_time_follow_the_last_one_of_their_stream() {
    let lines = ["first", "1796077918", "trace", "", "1796077918"];
    assert_eq!(parse_times("format: Unix", &lines), [READ_TIME, SECOND, SECOND + 1, SECOND + 2, SECOND + 3]);
    let skipped = parse_times("format: Unix, action_on_failure: skip", &lines);
    assert_eq!(skipped, [READ_TIME, SECOND, READ_TIME + 1, READ_TIME + 2, SECOND + 1]);

    let job = read_stages("regex: {expression: '(?P<t>.+)'}, timestamp: {source: t, format: Unix}");
    let mut run = job.start_run(None);
    push_all(&mut run, &app_stream(), &["1796077918"]);
    let mut run = job.start_run(Some(&run.save()));
    let other = LogStream { tenant: None, labels: Labels::from_pairs([("app", "other")]) };
    assert_eq!(push_all(&mut run, &other, &["trace"])[0].time, READ_TIME);
    assert_eq!(push_all(&mut run, &app_stream(), &["trace"])[0].time, SECOND + 1);
}

#[test]
fn labels_are_set_and_removed() {
    let parse = "logfmt: {mapping: {a: , b: }}, labels: {a: }, static_labels: {env: prod}";
    for (stage, expected) in [
        ("labels: {app: b, c: missing}", "{a=1,app=2,env=prod} a=1 b=2"),
        ("labeldrop: [app, a]", "{env=prod} a=1 b=2"),
        ("tenant: {value: t}, labelallow: [a]", "t{a=1} a=1 b=2"),
        ("labelallow: [other]", "{job=test} a=1 b=2"),
        ("structured_metadata: {trace: b, app: , env: , missing: }", "{a=1} a=1 b=2 trace=2 app=web env=prod"),
        ("pack: {labels: [env, b, missing]}", r#"{a=1,app=web} {"b":"2","env":"prod","_entry":"a=1 b=2"}"#),
    ] {
        check(&format!("{parse}, {stage}"), &[("a=1 b=2", expected)]);
    }
}

#[test]
fn match_runs_nested_stages_or_drops() {
    check(
        r#"logfmt: {mapping: {level: }}, labels: {level: },
           match: {selector: '{level!="info"} != "quiet"', stages: [
             match: {selector: '{app="web", level=~"debug|trace"} |~ "no+ise"', action: drop},
             match: {selector: '{level="error"}', pipeline_name: errors, stages: [static_labels: {page: now}]},
             static_labels: {seen: 1}]},
           labeldrop: [level]"#,
        &[
            ("level=info", "{app=web} level=info"),
            ("level=error quiet", "{app=web} level=error quiet"),
            ("level=error", "{app=web,page=now,seen=1} level=error"),
            ("plain", "{app=web,seen=1} plain"),
            ("level=debug nooise", "dropped by pipeline_stages[2].match.stages[0].match"),
        ],
    );
}

#[test]
fn drop_needs_all_its_conditions() {
    let lines = ["a=1", "a=12 b=2", "b=3", "debug and long"];
    for (stage, expected) in [
        ("drop: {expression: 'bug'}", [0, 0, 0, 1]),
        ("drop: {source: a}", [1, 1, 0, 0]),
        ("drop: {source: [a, b]}", [1, 1, 1, 0]),
        ("drop: {source: a, value: 1}", [1, 0, 0, 0]),
        ("drop: {source: [a, b], separator: '#', expression: '2#2'}", [0, 1, 0, 0]),
        ("drop: {source: a, longer_than: 3B}", [0, 1, 0, 0]),
        ("drop: {older_than: 24h, drop_counter_reason: old}", [1, 1, 1, 1]),
        ("drop: {older_than: 36500d}", [0, 0, 0, 0]),
        ("sampling: {rate: 0}", [1, 1, 1, 1]),
        ("sampling: {rate: 1}", [0, 0, 0, 0]),
        ("limit: {rate: 0.0001, burst: 2, drop: true}", [0, 0, 1, 1]),
        ("labels: {a: }, limit: {rate: 0.0001, burst: 1, drop: true, by_label_name: a}", [0, 0, 0, 0]),
    ] {
        let mut run = read_stages(&format!("logfmt: {{mapping: {{a: , b: }}}}, {stage}")).start_run(None);
        let output = push_all(&mut run, &app_stream(), &lines);
        let dropped: Vec<_> = output.iter().map(|line| u64::from(line.dropped_by.is_some())).collect();
        assert_eq!(dropped, expected, "{stage}");
    }
}

#[test]
fn colors_are_removed() {
    let output = run_stages("decolorize: ", &["\x1b[1;31mred\x1b(B\x1b[0m\x1b[K é", "cut \x1b[3"]);
    assert_eq!(texts(&output), ["red é", "cut \x1b[3"]);
}

#[test]
fn an_expression_selects_a_limited_number_of_names() {
    let pairs = String::from_iter((0..1100).map(|n| format!("k{n}=1 ")));
    let members = String::from_iter((0..1100).map(|n| format!("\"k{n}\":1,")));
    for (parser, line) in [("logfmt", pairs), ("json", format!("{{{members}\"z\":1}}"))] {
        let stages = format!("{parser}: {{regex: k}}, structured_metadata: {{values: {{}}, regex: k}}");
        assert_eq!(run_stages(&stages, &[line])[0].metadata.len(), 1000);
    }
}

#[test]
fn truncate_keeps_characters_whole() {
    check("truncate: {rules: [{limit: 3B}]}", &[("ééé", "{app=web} é")]);
}

#[test]
fn only_alloys_labelallow_removes_the_tenant_of_a_target() {
    let stream = LogStream { tenant: TenantId::new("shop").ok(), ..app_stream() };
    for (dialect, has_tenant) in [("agent", true), ("alloy", false)] {
        let job = read_job(&format!("stage_dialect: {dialect}\npipeline_stages: [labelallow: [app]]"));
        assert_eq!(push_all(&mut job.start_run(None), &stream, &["x"])[0].stream.tenant.is_some(), has_tenant);
    }
}

#[test]
fn truncate_leaves_the_tenant() {
    check("tenant: {value: shop}, truncate: {rules: [{limit: 2B, source_type: label}]}", &[("x", "shop{app=we} x")]);
}

#[test]
fn alloys_rules_take_all_templates_and_leave_no_secret() {
    for (template, expected) in [
        ("{{ duration .Value }} {{ duration `1m` }} {{ add 1 2 | duration }}", "pin=1m35s 0s 3s"),
        ("{{ repeat 100000000 .Value }}", "pin="),
        ("{{ div 1 0 }}", "pin="),
    ] {
        let stage = format!("replace: {{expression: '=(.*)', replace: '{template}'}}");
        let mut run = read_job(&format!("stage_dialect: alloy\npipeline_stages: [{stage}]")).start_run(None);
        assert_eq!(texts(&push_all(&mut run, &app_stream(), &["pin=95"])), [expected]);
    }
}

#[test]
fn a_held_line_stays_in_its_branch_when_the_dialect_changes() {
    let stages = r#"pipeline_stages: [
        match: {selector: '{app="other"}', stages: [multiline: {firstline: a}, tenant: {value: other}]},
        match: {selector: '{app="web"}', stages: [multiline: {firstline: a}]}]"#;
    let mut run = read_job(stages).start_run(None);
    let mut output = push_all(&mut run, &app_stream(), &["a"]);
    read_job(&format!("stage_dialect: alloy\n{stages}")).start_run(Some(&run.save())).finish(&mut output);
    assert_eq!(output[0].stream, app_stream());
}

/// The results are those of `promtail -stdin -dry-run`.
#[test]
fn promtails_rules_give_promtails_lines() {
    let logfmt = "logfmt: {mapping: {a: , b: x.y}}";
    let json = "json: {expressions: {a: , b: }}";
    for (parser, stages, line, expected) in [
        (logfmt, "drop: {source: [a, b]}", "a=1", Some("a=1")),
        (logfmt, "drop: {source: a, expression: '^$'}", "c=1", None),
        (json, "drop: {source: a}", "{}", None),
        (json, "drop: {source: [a, b], value: '1'}", r#"{"a":1}"#, Some(r#"{"a":1}"#)),
        (logfmt, "output: {source: b}", "x.y=1 x_y=2", Some("1")),
        (
            logfmt,
            r#"static_labels: {a: s}, match: {selector: '{a="s"}', stages: [output: {source: a}]}"#,
            "a=1",
            Some("s"),
        ),
        (logfmt, "template: {source: a, template: '{{ Hash `s` .a }}'}, output: {source: a}", "c=1", Some("c=1")),
        (logfmt, "template: {source: a, template: '{{ duration .a }}'}, output: {source: a}", "a=1", Some("1s")),
    ] {
        let job = read_job(&format!("stage_dialect: promtail\npipeline_stages: [{parser}, {stages}]"));
        let mut output = push_all(&mut job.start_run(None), &app_stream(), &[line]);
        output.retain(|line| line.dropped_by.is_none());
        assert_eq!(texts(&output), expected.as_slice(), "{stages}");
    }
}

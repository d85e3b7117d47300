//! Results and errors of templates.

use super::*;

fn run(template: &str, labels: &[(&str, &str)]) -> Result<String, String> {
    let find = |name: &str| labels.iter().find(|(n, _)| *n == name).map(|(_, v)| *v);
    let all = || labels.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
    let scope = TemplateScope {
        line: "the line",
        time: 1_656_353_124_120_000_000,
        now: 1_700_000_000_500_000_000,
        label: &find,
        labels: &all,
    };
    let template = TextTemplate::parse("line", template).map_err(|error| error.text)?;
    template.run(scope).map_err(|error| template.format_error(error))
}

fn check(template: &str, want: &str) {
    let labels = [("foo", "blip"), ("n", "3"), ("f", "1.5"), ("s", "/a b"), ("j", r#"{"a":[{"x":1},{"x":2}]}"#)];
    assert_eq!(run(template, &labels).as_deref(), Ok(want), "{template}");
}

#[test]
fn fields_and_texts() {
    check("a {{.foo}} b {{ .missing }} c", "a blip b  c");
    check("{{- .foo -}}  x  {{/* a comment */}}y", "blipx  y");
    check("{{__line__}} {{ __timestamp__ | unixEpoch }}", "the line 1656353124");
    check("{{ $x := .foo }}{{ $x | upper }}", "BLIP");
    check(r#"{{ len .missing }}{{ eq .missing "" }}{{ .missing | default "none" }}"#, "0truenone");
    check("{{.}}", r#"map[f:1.5 foo:blip j:{"a":[{"x":1},{"x":2}]} n:3 s:/a b]"#);
}

#[test]
fn blocks() {
    check("{{if eq .foo \"blip\"}}yes{{else}}no{{end}}", "yes");
    check("{{if .missing}}a{{else if .foo}}b{{else}}c{{end}}", "b");
    check("{{with .foo}}<{{.}}>{{end}}{{with .missing}}x{{else}}none{{end}}", "<blip>none");
    check("{{range $i, $v := (fromJson .j).a}}{{$i}}={{$v.x}};{{end}}", "0=1;1=2;");
    check("{{if and .foo (not .missing)}}both{{end}}", "both");
    check("{{if or .missing .foo}}one{{end}}", "one");
}

#[test]
fn functions() {
    for (template, want) in [
        ("{{ add .n 1 | mul 2 }}", "8"),
        ("{{ div 7 .n }} {{ mod 7 .n }} {{ sub 1 .n }}", "2 1 -2"),
        ("{{ divf 1 4 }} {{ ceil .f }} {{ round 1.2345 2 }}", "0.25 2 1.23"),
        ("{{ max 1 5 3 }} {{ minf 1.5 0.5 }} {{ int \"4.9\" }}", "5 0.5 4"),
        ("{{ .foo | replace \"b\" \"c\" }} {{ Replace .foo \"l\" \"L\" -1 }}", "clip bLip"),
        ("{{ trunc 2 .foo }} {{ trunc -2 .foo }} {{ substr 1 3 .foo }}", "bl ip li"),
        ("{{ .foo | title }} {{ repeat 2 .foo }} {{ indent 2 .foo }}", "Blip blipblip   blip"),
        ("{{ urlencode .s }} {{ urldecode \"%2Fa+b\" }}", "%2Fa+b /a b"),
        ("{{ b64enc .foo }} {{ b64dec \"YmxpcA==\" }}", "YmxpcA== blip"),
        (r#"{{ b64dec "Ymxp\ncB" }} {{ b64dec "Ymxpc" }} {{ b64dec "Ym-p" }}"#, "blip bli illegal base64 data"),
        ("{{ regexReplaceAll \"(.)l\" .foo \"${1}L\" }}", "bLip"),
        ("{{ alignLeft 6 .foo }}|{{ alignRight 2 .foo }}", "blip  |ip"),
        ("{{ printf \"%5.2f|%-4s|%03d|%q|%v\" 1.5 \"a\" 7 \"x\" true }}", " 1.50|a   |007|\"x\"|true"),
        ("{{ date \"2006-01-02\" (toDate \"02/01/06\" \"27/06/22\") }}", "2022-06-27"),
        ("{{ \"1679577215\" | unixToTime }}", "2023-03-23 13:13:35 +0000 UTC"),
        ("{{ bytes \"3MB\" }} {{ duration \"3ms\" }}", "3e+06 0.003"),
        ("{{ .missing | default \"-\" }} {{ len .foo }} {{ count \"l|p\" .foo }}", "- 4 2"),
        ("{{ (fromJson .j).a | len }} {{ index (fromJson .j).a 1 }}", "2 map[x:2]"),
        ("{{ trimAll \"$\" \"$5$\" }} {{ html \"<a>\" }} {{ print 1 2 \"x\" }}", "5 &lt;a&gt; 1 2x"),
    ] {
        check(template, want);
    }
}

/// Every function in Loki's documentation, with the examples given there.
#[test]
fn documented_functions() {
    for (template, want) in [
        (r#"{{ regexReplaceAll "(a*)bc" "aabc" "${1}a" }}"#, "aaa"),
        (r#"{{ regexReplaceAllLiteral "(ts=)" "ts=1" "timestamp=" }}"#, "timestamp=1"),
        (r#"{{ lower "HELLO" }} {{ upper "hello" }} {{ title "hello world" }}"#, "hello HELLO Hello World"),
        (r#"{{ lower "İÉ" }} {{ upper "straße é" }} {{ title "'one' a_b x–y" }}"#, "ié STRAßE É 'One' A_b X–y"),
        (r#"{{ trunc 5 "hello world" }} {{ trunc -5 "hello world" }}"#, "hello world"),
        (
            r#"{{ substr 0 5 "hello world" }} {{ substr 6 11 "hello world" }} {{ substr -1 2 "hello" }}"#,
            "hello world he",
        ),
        (r#"{{ replace "hello" "world" "hello world" }}"#, "world world"),
        (r#"{{ trim "   hello    " }} {{ trimAll "$" "$5.00" }}"#, "hello 5.00"),
        (r#"{{ trimSuffix "-" "hello-" }} {{ trimPrefix "-" "-hello" }}"#, "hello hello"),
        (r#"{{ alignLeft 5 "hello world" }}|{{ alignLeft 5 "hi" }}|"#, "hello|hi   |"),
        (r#"{{ alignRight 5 "hello world" }}|{{ alignRight 5 "hi" }}"#, "world|   hi"),
        (r#"{{ indent 4 "a" }}|{{ nindent 1 "a" }}|{{ repeat 3 "hello" }}"#, "    a|\n a|hellohellohello"),
        (r#"{{ if contains "he" "hello" }}yes{{end}}{{ if eq "hello" "hello" }}yes{{end}}"#, "yesyes"),
        (r#"{{ hasSuffix "lo" "hello" }} {{ hasPrefix "he" "hello" }}"#, "true true"),
        ("{{ add 3 2 5 }} {{ sub 5 2 }} {{ mul 5 2 3 }} {{ div 10 2 }} {{ mod 10 3 }}", "10 3 30 5 1"),
        ("{{ addf 3.5 2 5 }} {{ subf 5.5 2 1.5 }} {{ mulf 5.5 2 2.5 }} {{ divf 10 2 4 }}", "10.5 2 27.5 1.25"),
        ("{{ max 1 2 3 }} {{ min 1 2 3 }} {{ maxf 1 2.5 3 }} {{ minf 1 2.5 3 }}", "3 1 3 1"),
        ("{{ ceil 123.001 }} {{ floor 123.9999 }}", "124 123"),
        ("{{ round 123.555555 3 }} {{ round 123.88571428571 5 .2 }}", "123.556 123.88572"),
        (r#"{{ "3" | int }} {{ "3.5" | float64 }}"#, "3 3.5"),
        (r#"{{ (fromJson "{\"foo\": 55}").foo }}|{{ fromJson "no json" }}|{{ fromJson "" }}|"#, "55|||"),
        ("{{ range $t := fromJson .missing }}{{ $t }}{{ end }}.", "."),
        ("{{ now }}", "2023-11-14 22:13:20.5 +0000 UTC"),
        (r#"{{ __timestamp__ | date "2006-01-02T15:04:05.00Z-07:00" }}"#, "2022-06-27T18:05:24.12Z+00:00"),
        (r#"{{ toDate "2006-01-02" "2021-11-02" }}"#, "2021-11-02 00:00:00 +0000 UTC"),
        (r#"{{ toDateInZone "2006-01-02 15:04" "Asia/Tokyo" "2026-08-05 09:30" | unixEpoch }}"#, "1785889800"),
        (r#"{{ toDateInZone "2006-01-02" "Nowhere/Land" "2021-11-02" | unixEpoch }}"#, "1635811200"),
        (r#"{{ toDate "2006-01-02" "yesterday" | unixEpoch }}"#, "-62135596800"),
        (
            r#"{{ date "2006-01-02" now }} {{ date "15:04:05.00" 1700000001 }} {{ date "15:04" "text" }}"#,
            "2023-11-14 22:13:21.00 22:13",
        ),
        (
            "{{ unixEpoch now }} {{ unixEpochMillis now }} {{ unixEpochNanos now }}",
            "1700000000 1700000000500 1700000000500000000",
        ),
        (
            r#"{{ date "2006-01-02" (unixToTime "1679577215") }} {{ unixToTime "19000" }}"#,
            "2023-03-23 2022-01-08 00:00:00 +0000 UTC",
        ),
        (r#"{{ default "-" "" }} {{ default "-" "foo" }} {{ count "a|b" "abab" }}"#, "- foo 4"),
        (r#"{{ urlencode "/a b&c" }} {{ urldecode "%2Fa+b%26c" }}"#, "%2Fa+b%26c /a b&c"),
        (r#"{{ b64enc "foo" }} {{ b64dec "Zm9v" }} {{ bytes "2 KB" }}"#, "Zm9v foo 2000"),
        (r#"{{ duration "1m30s" }} {{ duration_seconds "250ms" }}"#, "90 0.25"),
    ] {
        check(template, want);
    }
}

#[test]
fn times_have_methods() {
    for (template, want) in [
        (
            "{{ now.Unix }} {{ (now).UnixMilli }} {{ __timestamp__.UnixNano }}",
            "1700000000 1700000000500 1656353124120000000",
        ),
        (
            r#"{{ now.Format "02.01.2006" }} {{ now.Year }} {{ now.Month }} {{ now.Weekday }}"#,
            "14.11.2023 2023 November Tuesday",
        ),
        ("{{ now.Sub __timestamp__ }} {{ (now.Sub __timestamp__).Hours | int }}", "12124h7m56.38s 12124"),
        ("{{ (now.Add -500000000).Unix }} {{ (now.AddDate 0 1 -14).Day }}", "1700000000 30"),
        ("{{ now.After __timestamp__ }} {{ now.Before __timestamp__ }} {{ now.Equal now }}", "true false true"),
        ("{{ (now.Truncate 3600000000000).Minute }} {{ with now }}{{ .Hour }}{{ end }}", "0 22"),
        (r#"{{ $t := toDateInZone "15:04" "Asia/Tokyo" "09:30" }}{{ $t.Hour }} {{ $t.UTC.Hour }}"#, "9 0"),
    ] {
        check(template, want);
    }
}

#[test]
fn defined_templates() {
    check(r#"{{ define "x" }}<{{ . }}>{{ end }}{{ template "x" .foo }}{{ template "x" }}"#, "<blip><>");
    check(r#"{{ block "x" .n }}{{ $ }}{{ end }}{{ $x := 1 }}{{ template "x" $x }}"#, "31");
    check(
        "{{ range $i, $v := fromJson `[1,2,3,4]` }}{{ if eq $i 1 }}{{ continue }}{{ end }}{{ if gt $i 2 }}{{ break }}{{ end }}{{ $v }}{{ end }}",
        "13",
    );
}

#[test]
fn invalid_templates() {
    for (template, want) in [
        ("{{", "template: line:1: unclosed action"),
        ("{{ nope .a }}", "template: line:1: function \"nope\" not defined"),
        ("{{if .a}}x", "template: line:1: unexpected EOF"),
        ("{{end}}", "template: line:1: unexpected {{end}}"),
        ("{{ \"a }}", "template: line:1: unterminated quoted string"),
        ("{{ (.a }}", "template: line:1: unclosed left paren"),
        ("{{}}", "template: line:1: missing value for command"),
    ] {
        assert_eq!(TextTemplate::parse("line", template).expect_err(template).text, want, "{template}");
    }
}

#[test]
fn runtime_errors() {
    for (template, want) in [
        (
            "{{.foo | now}}",
            "template: line:1:9: executing \"line\" at <now>: wrong number of args for now: want 0 got 1",
        ),
        (
            "{{ div 1 0 }}",
            "template: line:1:3: executing \"line\" at <div>: error calling div: runtime error: integer divide by zero",
        ),
        (
            "{{ repeat 99999999 \"xxxxxxxx\" }}",
            "template: line:1:3: executing \"line\" at <repeat>: error calling repeat: the text is longer than 1048576 bytes",
        ),
        (
            "{{ .foo.Format 1 }}",
            "template: line:1:0: executing \"line\" at <Format>: Format has arguments but cannot be invoked as function",
        ),
        (
            "{{ now.Nope }}",
            "template: line:1:0: executing \"line\" at <Nope>: can't evaluate field Nope in type time.Time",
        ),
        (
            "{{ define `x` }}{{ template `x` . }}{{ template `x` . }}{{ end }}{{ template `x` 1 }}",
            "template: line:1:0: executing \"line\" at <template>: templates are nested more than 50 levels deep",
        ),
    ] {
        assert_eq!(run(template, &[("foo", "x")]), Err(want.to_owned()), "{template}");
    }
}

#[test]
fn deep_recursion_does_not_overflow_the_stack() {
    let body = format!("{}{{{{ template `x` }}}}{}", "{{ range 1 }}".repeat(50), "{{ end }}".repeat(50));
    let error = run(&format!("{{{{ block `x` 1 }}}}{body}{{{{ end }}}}"), &[]).expect_err("too deep");
    assert_eq!(error, "template: line: blocks and templates nest deeper than 500");
}

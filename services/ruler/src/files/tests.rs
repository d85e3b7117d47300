//! Tests which files are read, and the errors of invalid ones.

use super::*;
use crate::group::RuleSpec;
use alerting::templates::parse_duration;

fn read_one(text: &str) -> Result<Vec<Arc<RuleGroup>>, Vec<RulerError>> {
    let name = (TenantId::new("team-a").expect("a name"), "rules.yaml".to_owned());
    let (groups, mistakes) = parse_groups(&name, &Ok(text.into()), Duration::from_secs(60));
    if mistakes.is_empty() { Ok(groups) } else { Err(mistakes) }
}

/// `tests/real/alerting/ruler.py` checks the fixture with promtool.
const FIXTURE: &str = include_str!("../../tests/fixtures/rules.yaml");

#[test]
fn the_fixture_is_parsed() {
    let groups = read_one(FIXTURE).expect("reads");
    assert_eq!(groups.len(), 2);
    let first = &groups[0];
    let second = &groups[1];
    assert_eq!((first.tenant.as_str(), first.interval, first.limit), ("team-a", Duration::from_secs(15), 0));
    assert_eq!((second.interval, second.limit), (Duration::from_secs(60), 10));
    assert_eq!((first.rules[0].name.as_str(), first.rules[0].alerting.is_none()), ("job:up:sum", true));
    let alert = second.rules[0].alerting.as_ref().expect("an alert");
    assert_eq!((alert.hold_duration, alert.keep_firing_for), (Duration::from_secs(300), Duration::from_secs(600)));
    assert!(read_one("").expect("reads").is_empty() && read_one("groups: []\n").expect("reads").is_empty());
}

#[test]
fn the_alerts_of_ouro_are_valid() {
    assert!(read_one(include_str!("../../../../deploy/alerts/ouro.yaml")).is_ok_and(|groups| !groups.is_empty()));
}

#[test]
fn groups_have_labels_and_offsets() {
    let text = "groups:\n- {name: g, labels: {a: '1', b: '1'}, query_offset: 30s, rules: [{record: r, expr: up, labels: {b: '2'}}]}\n";
    let groups = read_one(text).expect("reads");
    let labels: Vec<_> = groups[0].rules[0].labels.iter().map(|(n, v)| format!("{n}{v}")).collect();
    assert_eq!((labels, groups[0].query_offset), (vec!["a1".to_owned(), "b2".to_owned()], Duration::from_secs(30)));
}

/// Parses a file with this one rule.
fn read_rule(rule: &str) -> Result<RuleSpec, String> {
    let text = format!("groups:\n- name: g\n  rules:\n  - {rule}\n");
    match read_one(&text) {
        Ok(groups) => Ok(groups[0].rules[0].clone()),
        Err(errors) => Err(errors[0].to_string()),
    }
}

#[test]
fn mistakes_name_file_line_group_and_rule() {
    for (rule, words) in [
        ("{record: r, expr: 'sum('}", &["rules.yaml of team-a, line 4", "group g", "rule r", "parse expression"][..]),
        ("{expr: up}", &["rule 1, which has no name", "record"]),
        ("{record: r}", &["'expr' must be set"]),
        ("{record: r, alert: a, expr: up}", &["only one of"]),
        ("{record: 'sum(a{b=\"c\"})', expr: up}", &["braces present in the recording rule name"]),
        ("{record: r, expr: up, for: 1m}", &["invalid field 'for'"]),
        ("{record: r, expr: up, annotations: {a: b}}", &["annotations"]),
        ("{record: r, expr: up, labels: {__name__: b}}", &["invalid name in labels"]),
        ("{alert: A, expr: up, labels: {'': b}}", &["rule A", "invalid name in labels"]),
        ("{alert: A, expr: up, labels: {a: b, a: c}}", &["duplicate key a", "line 4"]),
        ("{alert: A, expr: up, for: soon}", &["for: not a valid duration", "soon"]),
        (
            "{alert: A, expr: up,\n     annotations: {b: 'x',\n       s: '{{ nosuch }}'}}",
            &["line 6", "rule A", "annotation s, at 1:4", "nosuch"],
        ),
        ("{alert: A, expr: up, labels: {s: '{{ if }}'}}", &["label s, at 1:4", "missing value"]),
        ("{alert: A, expr: up, severity: high}", &["rules.yaml", "severity", "line 4"]),
        ("{alert: A, expr: [up]}", &["expr", "line 4"]),
    ] {
        let error = read_rule(rule).expect_err(rule);
        words.iter().for_each(|word| assert!(error.contains(word), "{word:?} is not in {error:?}"));
    }
    for (text, word) in [
        ("groups:\n- name: g\n  interval: soon\n", "line 3: group g: interval"),
        ("groups:\n- name: g\n- name: g\n", "line 3: group g: the name is used twice"),
        ("groups:\n- name: ''\n", "no name"),
        ("groups:\n- name: g\n  source_tenants: [a|b]\n", "source_tenants"),
        ("rules: []\n", "rules.yaml"),
        ("groups: 7", "rules.yaml"),
        ("\u{0}", "rules.yaml"),
        ("kind: ConfigMap\ndata: {a: b}\n", "object of kind ConfigMap"),
        ("groups:\n- name: g\n---\ngroups:\n- name: h\n  rules: [{record: r, expr: '('}]\n", "line 6: group h"),
    ] {
        let errors = read_one(text).expect_err(text);
        assert!(errors[0].to_string().contains(word), "{word:?} is not in {errors:?}");
    }
    let many = format!("groups:\n- name: g\n  rules:\n{}", "  - {record: r, expr: '('}\n".repeat(99));
    assert_eq!(read_one(&many).expect_err("all are bad").len(), 10, "all are named, up to some");
}

#[test]
fn yaml_features_are_supported() {
    let text = r#"# Rules of a shop.
%s
groups:
  - name: shop
    interval:
    limit: 0
    rules:
      - &base
        alert: Server memory utilization
        expr: |
          # used
          vector(2)   # two
            > 1
        for: 0
        keep_firing_for:
        labels: &labels
          severity: 1
          page: true
          since: 2024-01-01
          version: 1.10
          none:
        annotations:
      - <<: *base
        alert: Derived
        for: 1d12h
        labels: {<<: [*labels, {extra: x, page: never}], severity: "2"}
        annotations:
          text: >-
            folded
            text
  - name: empty
    rules:
"#;
    for text in
        [text.replace("%s\n", ""), text.replace("%s", "---").replace('\n', "\r\n"), text.replace("%s\n", "") + "---\n"]
    {
        let groups = read_one(&text).expect("reads");
        assert_eq!((groups.len(), groups[0].rules.len(), groups[1].rules.len()), (2, 2, 0));
        let labels =
            |n: usize| groups[0].rules[n].labels.iter().map(|(n, v)| format!("{n}={v}")).collect::<Vec<_>>().join(" ");
        assert_eq!(labels(0), "none= page=true severity=1 since=2024-01-01 version=1.10");
        assert_eq!(labels(1), "extra=x none= page=true severity=2 since=2024-01-01 version=1.10");
        let derived = &groups[0].rules[1];
        let alert = derived.alerting.as_ref().expect("an alert");
        assert_eq!((derived.name.as_str(), alert.hold_duration), ("Derived", Duration::from_secs(36 * 3600)));
        assert_eq!(alert.annotations["text"], "folded text");
        assert_eq!(derived.printed_expr, "vector(2) > 1");
    }
}

#[test]
fn documents_and_kubernetes_objects_are_read() {
    let groups = "groups:\n- name: NAME\n  rules: [{record: r, expr: up}]\n";
    let of = |name: &str| groups.replace("NAME", name);
    let indented = |name: &str| of(name).replace('\n', "\n  ");
    let object = format!(
        "apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata: {{name: x}}\nspec:\n  {}\n",
        indented("k")
    );
    let list = "kind: List\nitems:\n- kind: PrometheusRule\n  spec: {groups: [{name: l, partial_response_strategy: warn, rules: [{record: r, expr: up}]}]}\n";
    for (text, want) in [
        (format!("{}---\n{}---\n", of("a"), of("b")), &["a", "b"][..]),
        (object.clone(), &["k"]),
        (format!("{object}---\n{}", of("a")), &["k", "a"]),
        (list.to_owned(), &["l"]),
        (format!("namespace: shop\n{}", of("m")), &["m"]),
        ("# nothing yet\n".to_owned(), &[]),
        ("---\n".to_owned(), &[]),
        ("groups:\n".to_owned(), &[]),
        ("groups:\n- name: e\n  rules:\n  -\n-\n".to_owned(), &["e"]),
        ("{\"groups\": [{\"name\": \"json\", \"rules\": []}]}".to_owned(), &["json"]),
    ] {
        let names: Vec<String> = read_one(&text).expect(&text).iter().map(|group| group.name.clone()).collect();
        assert_eq!(names, want, "{text}");
    }
}

#[test]
fn names_can_have_any_characters() {
    let rule =
        read_rule("{record: 'http.server.requests:rate5m', expr: up, for: 0s, labels: {service.name: shop, größe: 1}}");
    let rule = rule.expect("reads");
    assert_eq!((rule.name.as_str(), rule.labels.len()), ("http.server.requests:rate5m", 2));
    let rule = read_rule("{alert: A, expr: up, annotations: {runbook-url: 'http://x', __name__: y}}");
    assert_eq!(rule.expect("reads").alerting.expect("an alert").annotations.len(), 2);
}

#[test]
fn durations_have_the_format_of_prometheus() {
    for (text, seconds) in [
        ("0", 0),
        ("0s", 0),
        ("1y", 365 * 86_400),
        ("2w", 14 * 86_400),
        ("1d12h", 129_600),
        ("90s", 90),
        ("1h30m", 5400),
        ("1.5h", 5400),
    ] {
        assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
    }
    assert_eq!(parse_duration("1m500ms"), Ok(Duration::from_millis(60_500)));
    for text in ["", "5", "-5m", "soon", "5 minutes", "999999y", "999999w"] {
        assert!(parse_duration(text).is_err(), "{text}");
    }
}

#[test]
fn merge_keys_fill_empty_fields_but_not_empty_labels() {
    let rule = read_rule("{<<: {for: ~, <<: {for: 1m}}, for: ~, alert: A, expr: up, labels: {<<: {a: b}, a: ~}}")
        .expect("reads");
    assert_eq!(rule.labels["a"], "");
    assert_eq!(rule.alerting.expect("an alert").hold_duration, Duration::from_secs(60));

    let groups = read_one("groups: [{name: g, source_tenants: [null]}]").expect("reads");
    assert_eq!(groups[0].source_tenants[0].as_str(), "null");
}

#[test]
fn huge_files_are_rejected() {
    // Aliases of aliases: each line multiplies the size by ten.
    let mut bomb =
        "groups:\n- name: g\n  rules:\n  - record: r\n    expr: up\n    labels:\n      a0: &a0 \"x\"\n".to_owned();
    for n in 1..9 {
        let aliases = vec![format!("*a{}", n - 1); 10].join(", ");
        bomb += &format!("      a{n}: &a{n} [{aliases}]\n");
    }
    // A long text that is repeated often.
    let text = format!(
        "groups:\n- name: &a \"{}\"\n  rules:\n{}",
        "x".repeat(100_000),
        "  - {record: r, expr: *a}\n".repeat(1000)
    );
    let deep = format!("groups: {}", "[".repeat(100_000));
    for (text, word) in [(bomb, ""), (text, "with its aliases expanded"), (deep, "nests deeper than")] {
        let errors = read_one(&text).expect_err("refused");
        assert!(errors[0].to_string().contains(word), "{:.300}", errors[0].to_string());
    }
}

proptest::proptest! {
    #[test]
    fn random_changes_do_not_panic(changes in proptest::collection::vec((0..FIXTURE.len(), ".{0,3}"), 1..8)) {
        let mut text = FIXTURE.to_owned();
        for (at, with) in changes {
            let at = (0..=at.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
            let end = (at + 1..=text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or(at);
            text.replace_range(at..end, &with);
        }
        drop(read_one(&text));
    }
}

#[test]
fn folders_are_tenants_and_hidden_files_are_skipped() {
    let dir = tempfile::tempdir().expect("a folder");
    let write = |path: &str, text: &str| {
        let path = dir.path().join(path);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(path, text).expect("written");
    };
    write("a/..2026/r.yaml", "groups: []");
    std::os::unix::fs::symlink("..2026", dir.path().join("a/..data")).expect("linked");
    std::os::unix::fs::symlink("..data/r.yaml", dir.path().join("a/r.yaml")).expect("linked");
    write("a/notes.txt", "no rules");
    write("b/large.yml", &" ".repeat(MAX_FILE as usize + 1));
    write("..data/x.yaml", "no tenant");
    write("bad name!/x.yaml", "no tenant either");
    write("a/old.rules", "groups: []");
    write("stray.yaml", "groups: []");
    let texts = read_folder(dir.path());
    let names: Vec<String> = texts.files.keys().map(|(tenant, file)| format!("{tenant}/{file}")).collect();
    assert_eq!(names, ["a/old.rules", "a/r.yaml", "b/large.yml"]);
    assert!(texts.files.values().nth(2).is_some_and(|text| text.is_err()));
    assert_eq!((texts.unread.len(), texts.misplaced.len()), (0, 2), "{:?}", texts.misplaced);
    assert!(texts.misplaced[1].contains("/TENANT/stray.yaml"));
    assert_eq!(read_folder(Path::new("")), RuleFileTexts::default());
    assert_eq!(read_folder(&dir.path().join("none")).unread.len(), 1);
}

#[test]
fn the_expression_or_the_type_chooses_the_language() {
    let file =
        |fields: &str, expr: &str| format!("groups:\n- name: g\n  rules:\n  - {{alert: A, {fields} expr: '{expr}'}}");
    for (fields, expr, language, warnings) in [
        ("", "rate(up[5m]) > vector(1)", RuleLanguage::PromQl, 0),
        ("", r#"rate({a="b"} |= "x" [5m])"#, RuleLanguage::LogQl, 0),
        ("", r#"bytes_rate({a="b"}[5m])"#, RuleLanguage::LogQl, 0),
        ("", r#"rate({a="b"}[5m])"#, RuleLanguage::PromQl, 1),
        ("type: logs,", r#"rate({a="b"}[5m])"#, RuleLanguage::LogQl, 0),
        ("", "up[5m]", RuleLanguage::PromQl, 0),
    ] {
        let group = &read_one(&file(fields, expr)).expect(expr)[0];
        assert_eq!((group.rules[0].language, group.warnings.len()), (language, warnings), "{expr}");
    }
    for (expr, words) in [
        (r#"{a="b"} |= "x""#, "returns lines"),
        (r#"rate({a="b"} | [5m])"#, "as LogQL"),
        ("up[5m]", "never"),
        (&"a".repeat(20_000), "the limit is"),
    ] {
        let error = lint_text(Path::new("f"), &file("", expr), RuleLanguage::PromQl).err().expect(expr).to_string();
        assert!(error.starts_with("f, line 4: group g") && error.contains(words), "{error}");
    }
}

#[test]
fn exact_groups_say_what_to_write_instead() {
    let rule = "{record: r, expr: 'sum(count_over_time({a=\"b\"}[1h]))'}";
    let hourly = "interval: 1h";
    for (fields, rules, words) in [
        (hourly, rule.to_owned(), ""),
        (hourly, format!("{rule}, {}", rule.replace("r,", "r, labels: {a: b},")), ""),
        (hourly, format!("{rule}, {rule}"), "another name or other labels"),
        (hourly, rule.replace("record", "alert"), "move the alert"),
        (hourly, rule.replace("r,", "ouro_application_lines,"), "reserved"),
        (hourly, rule.replace("1h", "5m"), "must equal the interval"),
        (hourly, rule.replace("sum", "max"), "sum"),
        (hourly, "{record: r, expr: sum(up)}".to_owned(), "adds up log lines"),
        (hourly, "{record: r}".to_owned(), "adds up log lines"),
        ("type: logs", rule.to_owned(), "add `interval: 1h`"),
        ("interval: 0s", rule.to_owned(), "add `interval: 1h`"),
        ("interval: 7h", rule.to_owned(), "divide a day"),
        ("interval: 1w", rule.to_owned(), "divide a day"),
        ("interval: 500ms", rule.to_owned(), "whole seconds"),
        ("interval: 1h, type: metrics", rule.to_owned(), "remove `type: metrics`"),
        ("interval: 1h, source_tenants: [a]", rule.to_owned(), "remove `source_tenants`"),
        ("interval: 1h, query_offset: 5m", rule.to_owned(), "no effect"),
        ("interval: 1h, limit: 5", rule.to_owned(), "max_exact_series"),
    ] {
        let text = format!("groups: [{{name: g, exact: true, {fields}, rules: [{rules}]}}]");
        let found = match read_one(&text) {
            Ok(groups) => groups[0].warnings.concat(),
            Err(errors) => errors[0].to_string(),
        };
        assert!(found.contains(words) && found.is_empty() == words.is_empty(), "{text}: {found}");
    }
}

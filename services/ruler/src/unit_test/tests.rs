//! The forms of promtool's test files, and the verdict on each.

use super::*;

const RULES: &str = "
groups:
  - {name: reads, rules: [{record: second, expr: first}]}
  - {name: writes, rules: [{record: first, expr: up}, {record: ahead, expr: up offset -1m}]}
  - {name: exact, exact: true, interval: 5m, rules: [{record: kept, expr: 'sum(count_over_time({b=\"c\"}[5m]))'}]}
  - {name: late, type: logs, query_offset: 2m, rules: [{record: late, expr: 'sum(count_over_time({b=\"c\"}[1m]))'}]}
  - name: alerts
    rules:
      - {alert: Failing, expr: up == 7, annotations: {event: '{{ $q := `{a=~\".+\"} |~ \"Error|500\"` }}{{ eventTitle $q }}|{{ eventText $q }}'}}
      - {alert: Down, expr: up == 0, annotations: {at: '{{ $externalLabels.site }}{{ $externalURL }}'}}
";

async fn run(path: &str) -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    let report = run_test_file(&path, RuleLanguage::PromQl).await.expect("a valid file");
    [report.warnings, report.failures].concat()
}

/// `want` is a part of the warnings and failures, or empty if there must be none.
async fn check(text: &str, want: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("test.yaml");
    std::fs::create_dir(folder.path().join("team")).expect("a folder");
    std::fs::write(folder.path().join("team/rules.yaml"), RULES).expect("written");
    std::fs::write(&path, text).expect("written");
    let got = match run_test_file(&path, RuleLanguage::PromQl).await {
        Ok(report) => [report.warnings, report.failures].concat().join("\n"),
        Err(error) => error.to_string(),
    };
    assert!(got.contains(want) && got.is_empty() == want.is_empty(), "{text}\n{got}");
}

/// A file with one test, in which `up` has `values`.
fn with_series(values: &str, fields: &str) -> String {
    format!("rule_files: [team/rules.yaml]\ntests:\n- {{input_series: [{{series: up, values: {values}}}], {fields}}}\n")
}

fn expect_value(expr: &str, time: &str, value: &str) -> String {
    format!("promql_expr_test: [{{expr: '{expr}', eval_time: {time}, exp_samples: [{{value: {value}}}]}}]")
}

#[tokio::test]
async fn shipped_rules_pass_their_tests() {
    // promtool runs the long tests of this set.
    let own = include_str!("../../../../deploy/alerts/ouro.yaml");
    files::lint_text(Path::new("ouro.yaml"), own, RuleLanguage::PromQl).expect("valid");
    for set in ["application", "kubernetes"] {
        assert_eq!(run(&format!("../../deploy/alerts/{set}.test.yaml")).await.join("\n"), "");
    }
}

#[tokio::test]
async fn rules_see_what_earlier_ones_have_just_changed() {
    assert_eq!(run("tests/fixtures/dependent.test.yaml").await, [""; 0]);
}

#[tokio::test]
async fn only_wrong_expectations_fail() {
    let want = [
        "wrong: alert Errors at 1m\n  expected: {alertname=\"Errors\"} {}\n  got:      nothing",
        "wrong: 1 + 1 at 0s\n  expected: {} 3\n  got:      {} 2",
    ];
    assert_eq!(run("tests/fixtures/logs.test.yaml").await, want);
}

#[tokio::test]
async fn files_have_any_form_of_yaml() {
    for (text, want) in [
        ("", ""),
        ("{rule_files: ~, evaluation_interval: null, fuzzy_compare: yes, tests: [null, {name: 7}]}\n---\nmore: 1", ""),
        (
            "tests: [{promql_expr_test: [&a {expr: 1, exp_samples: [{value: 1}]}, &b {<<: *a}, {<<: [*b, {expr: 2}]}]}]",
            "",
        ),
        (
            "tests: [{promql_expr_test: [&a {expr: 1, exp_samples: [{value: 1}]}, {<<: *a, expr: up, exp_samples: ~}]}]",
            "",
        ),
        ("tests:\n- exp_alerts: []", "at line 2"),
        ("tests: [{start_timestamp: soon}]", "is not a time"),
        ("tests: [{alert_rule_test: [{eval_time: 1m}]}]", "needs an alertname"),
        ("tests: [{promql_expr_test: [{expr: 1, exp_samples: [{histogram: 1}]}]}]", "is not one histogram"),
        ("group_eval_order: [a, b, a]", "has a twice"),
    ] {
        check(text, want).await;
    }
    for (expr, value) in
        [("1000", "1_000"), ("8", "010"), ("-16", "-0x10"), ("-Inf", "-.Inf"), ("NaN", ".nan"), ("0", "~")]
    {
        check(&with_series("null", &expect_value(expr, "0", value)), "").await;
    }
}

#[tokio::test]
async fn rule_files_are_found_by_patterns() {
    let test = with_series("0", "alert_rule_test: [{alertname: Down, exp_alerts: [null]}]");
    for (patterns, want) in [
        ("'t?am/*u*.y[a-z]ml'", ""),
        ("./team/rules.yaml, '*/rules.yaml'", ""),
        ("team/rules.yaml, missing.yaml", "no file matches missing.yaml"),
        ("'[a'", "rule_files: error parsing glob"),
    ] {
        check(&test.replace("team/rules.yaml", patterns), want).await;
    }
}

#[tokio::test]
async fn time_passes_as_in_promtool() {
    let logs = "input_logs: [{stream: '{a=\"b\"}', lines: [{at: 1m, line: x}]}], start_timestamp: 86400";
    for (values, fields, expr, time, value) in [
        ("1", "start_timestamp: '2021-01-01T01:00:00+01:00'", "sum(timestamp(up))", "1m", "1609459200"),
        ("1", "start_timestamp: 100.5", "time()", "1m", "160.5"),
        ("0x10000000000", "interval: 0s", "sum(count_over_time(up[1h]))", "9m", "10"),
        // Samples after the last evaluation are not loaded, and rules do not see the future.
        ("0+1x99", "interval: 10s", "sum(up)", "90s", "6"),
        ("0+1x99", "interval: 1m", "sum(ahead offset 1m)", "3m", "2"),
        ("1 2}, {series: 'up{a=\"\"}', values: 3", "name: twice", "sum(up)", "1m", "3"),
        // They round to different texts.
        ("1.0000000000000502", "name: close", "sum(up)", "0", "1.0000000000000498"),
    ] {
        check(&with_series(values, &format!("{fields}, {}", expect_value(expr, time, value))), "").await;
    }
    let lines = expect_value("sum(count_over_time({a=\"b\"}[1s]))", "1m", "1").replace("promql", "logql");
    check(&with_series("1", &format!("{logs}, {lines}")), "").await;
    let ordered = with_series("1 2", &expect_value("sum(second)", "1m", "2"));
    check(&ordered, "got:      {} 1").await;
    check(&format!("{ordered}group_eval_order: [writes, reads]"), "").await;
    check(&with_series("1", &expect_value("sum(up)", "5m", "1")), "Prometheus 2").await;
    check(&with_series("1", &expect_value("1", "9y", "1")), "raise evaluation_interval").await;
    let external = "start_timestamp: 90, external_labels: {site: 1.50}, external_url: /x, \
                    alert_rule_test: [{alertname: Down, eval_time: 70s, exp_alerts: [{exp_annotations: {at: 1.50/x}}]}]";
    check(&with_series("1 0", external), "").await;
}

#[tokio::test]
async fn an_alert_names_one_exception_with_the_frames_of_its_own_stream() {
    let traceback = ["Traceback (most recent call last):", "  File a.py, line 1", "KeyError: PORT"];
    let lines = traceback.iter().chain(&["GET /a 500 3ms"]).enumerate();
    let lines: String =
        lines.map(|(ms, line)| format!("{{at: {ms}ms, every: 10s, count: 5, line: '{line}'}},")).collect();
    let other = "{stream: '{a=\"c\"}', lines: [{at: 40001ms, line: '  File other.py, line 2'}]}";
    let logs = format!("input_logs: [{{stream: '{{a=\"b\"}}', lines: [{lines}]}}, {other}],");

    for (logs, event) in [(logs.as_str(), format!("KeyError: PORT|{}", traceback.join("\n"))), ("", "|".into())] {
        let alerts = format!("[{{exp_annotations: {{event: {event:?}}}}}]");
        let test = format!("{logs} alert_rule_test: [{{eval_time: 1m, alertname: Failing, exp_alerts: {alerts}}}]");
        check(&with_series("7 7", &test), "").await;
    }
}

#[tokio::test]
async fn exact_groups_and_offsets_decide_the_times_of_samples() {
    let logs = "input_logs: [{stream: '{b=\"c\"}', lines: [{at: 10s, every: 10s, count: 100, line: a}]}]";
    for (expr, value) in [("sum_over_time(kept[1h])", "60"), ("timestamp(kept)", "600"), ("timestamp(late)", "660")] {
        check(&with_series("1", &format!("{logs}, {}", expect_value(expr, "13m", value))), "").await;
    }
}

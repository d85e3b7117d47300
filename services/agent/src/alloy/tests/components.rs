//! Receivers, exporters, expressions and folders.

use super::*;
use serde_json::{Value, json};
use std::path::Path;

const RECEIVER: &str = r#"otelcol.receiver.otlp "r" { http { endpoint = "127.0.0.1:1" } output { traces = [otelcol.processor.KIND.p.input] } }
otelcol.exporter.otlp "e" { client { endpoint = "a.invalid:4317" tls { insecure = true } auth = otelcol.auth.basic.a.handler } }
otelcol.auth.basic "a" { username = "u" password = env("SECRET") }
otelcol.processor.KIND "p" { output { traces = [otelcol.exporter.otlp.e.input] } BODY }"#;
const PROBES: &str = r#"prometheus.exporter.blackbox "b" {
  config = "modules: {http_2xx: {prober: http, timeout: 2s}, mail: {prober: tcp, tcp: {tls: true}}}"
  targets = [{name = "web", address = "a.invalid", team = "t"}, {name = "mail", __address__ = "a.invalid:993", module = "mail"}]
}
discovery.relabel "r" {
  targets = prometheus.exporter.blackbox.b.targets
  rule { source_labels = ["__param_target"] regex = "(.+):993" target_label = "instance" }
}
prometheus.scrape "s" { targets = discovery.relabel.r.output forward_to = [prometheus.remote_write.w.receiver] }"#;

fn first_pipeline(text: &str) -> Value {
    let printed = read_valid(text).printed_translation.unwrap();
    let root = settings::yaml::parse(&printed, settings::yaml::YamlLimits::FILE).unwrap();
    serde_json::to_value(root.to_value()).unwrap()["pipelines"][0].take()
}

fn with_processor(kind: &str, body: &str) -> String {
    RECEIVER.replace("KIND", kind).replace("BODY", body)
}

fn with_statement(statement: &str) -> String {
    with_processor("transform", &format!("trace_statements {{ context = `span` statements = [`{statement}`] }}"))
}

fn check_path(path: &Path) -> String {
    let args = AgentArgs { alloy: Some(path.into()), ..AgentArgs::default() };
    AgentPlan::read(&args, &|_| None).1.iter().map(|finding| finding.to_string() + "\n").collect()
}

#[test]
fn a_signal_reaches_its_exporter_over_http() {
    let pipeline = first_pipeline(&with_processor("batch", "timeout = `1s`"));
    assert_eq!(pipeline["receiver"], json!({"listen": "127.0.0.1:1", "grpc_listen": false}));
    assert_eq!(pipeline["exporters"][0]["url"], "http://a.invalid:4318/v1/traces");
    assert_eq!(pipeline["exporters"][0]["basic_auth"]["username"], "u");
}

#[test]
fn statements_become_actions() {
    for (statement, expected) in [
        (r#"delete_key(attributes, "a")"#, json!({"action": "delete", "key": "a", "resource": false})),
        (
            r#"set(attributes["a"], "x") where attributes["a"] == nil"#,
            json!({"action": "insert", "key": "a", "resource": false, "value": "x"}),
        ),
        (
            r#"set(span.attributes["a"], resource.attributes["b"])"#,
            json!({"action": "upsert", "key": "a", "resource": false, "from_resource": "b"}),
        ),
    ] {
        assert_eq!(first_pipeline(&with_statement(statement))["attributes"], json!([expected]));
    }
}

#[test]
fn what_would_filter_protect_or_probe_otherwise_is_refused() {
    let doubling = "rule { source_labels = [`job`, `job`] target_label = `job` }".repeat(20);
    let batch = with_processor("batch", "");
    for (text, expected) in [
        (
            with_statement(r#"set(attributes["a"], "x") where name == "b""#),
            "4 otelcol.processor.transform.p: this statement",
        ),
        (with_statement(r#"set(resource.attributes["a"], attributes["a"])"#), "this statement"),
        (with_processor("attributes", "action { key = `a` action = `hash` }"), "expected insert"),
        (with_processor("attributes", "include {}"), "include is not supported"),
        (with_processor("resourcedetection", "detectors = [`docker`]"), "this detector"),
        (batch.replace("http {", "http { tls {}"), "tls is not supported"),
        (batch.replace("http {", "http { auth = otelcol.auth.basic.a.handler"), "auth is not supported"),
        (batch.replace("exporter.otlp.e.input", "processor.batch.p.input"), "leads in a circle"),
        (PROBES.replace("prober: tcp", "prober: icmp"), "2 prometheus.exporter.blackbox.b: the prober"),
        (PROBES.replace("timeout: 2s", "http: {fail_if_body_matches_regexp: [a]}"), "fail_if_body_matches_regexp"),
        (PROBES.replace("rule {", &format!("{doubling} rule {{")), "more than 16 MiB"),
        (PROBES.replace("config =", "config_file ="), "cannot read"),
    ] {
        let (_, errors) = read(&text);
        assert!(errors.contains(expected), "{expected}: {errors}");
    }
}

#[test]
fn probes_have_alloys_labels_and_timeouts() {
    let expected = json!([
        {"targets": ["http://a.invalid"], "interval": "1m", "timeout": "2000ms", "labels": {"team": "t"},
         "job_name": "integrations/blackbox/web", "instance": "prometheus.exporter.blackbox.b"},
        {"targets": ["tls://a.invalid:993"], "interval": "1m", "timeout": "9500ms", "labels": {},
         "job_name": "integrations/blackbox/mail", "instance": "a.invalid"},
    ]);
    assert_eq!(first_pipeline(PROBES)["probes"], expected);
}

#[test]
fn a_pod_is_read_from_its_own_files() {
    let text = r#"loki.source.kubernetes "k" {
      targets = [{__meta_kubernetes_namespace = "n", __meta_kubernetes_pod_name = "p", __pod_container_name__ = "c"}]
      forward_to = [loki.write.w.receiver]
    }"#;
    let plan = read_valid(text);
    let group = &plan.imported[0];
    let target = group.file_jobs[0].discovery().static_targets().into_iter().next().unwrap();
    let relabel = |target| group.file_jobs[0].log_job().stream_of(&target, &group.tenants).unwrap().1;
    assert_eq!(relabel(target.with("__pod_container_name__", "../x")).get("__path__"), None);
    assert_eq!(relabel(target).value("__path__"), "/var/log/pods/n_p_*/c/*.log");

    let shown = preview(&plan, &["2026-01-01T00:00:00Z stdout F hello"]).replace(", ", ",");
    assert!(shown.contains(r#"{instance="n/p:c",job="loki.source.kubernetes.k"}"#), "{shown}");
}

#[test]
fn rules_after_a_match_may_only_read_the_path() {
    let text = r#"local.file_match "m" { path_targets = [{__path__ = "/logs/*.log"}] }
    discovery.relabel "r" { targets = local.file_match.m.targets rule { source_labels = ["__path__"] target_label = "app" } }
    loki.source.file "f" { targets = discovery.relabel.r.output forward_to = [loki.write.w.receiver] }"#;
    assert_eq!(first_pipeline(text)["logs"][0]["pipeline_stages"][0]["relabel"][2]["target_label"], "app");
    for refused in [text.replace("app", "__path__"), text.replace("[\"", "[`__address__`, \"")] {
        assert!(read(&refused).1.starts_with("2 discovery.relabel.r: this rule"));
    }
}

#[test]
fn expressions_are_evaluated() {
    for (expression, expected) in [
        ("string.format(`%d%% %v`, 1 + 2 * 3 - 8 / 2 - -1, 2 ^ 3 ^ 2)", "4% 512"),
        ("string.join(string.split(`a,b`, `,`), `-`) + [`x`, `y`][1]", "a-by"),
        ("string.trim_suffix(string.replace(string.trim(`.a.b!`, `.!`), `.`, `_`), `b`)", "a_"),
        (r#"encoding.from_json(`{"a": {"b": ["c"]}}`).a.b[0]"#, "c"),
        ("{a = `first`, a = `last`}.a", "last"),
        (".5 + 25e-2", "0.75"),
        ("coalesce(!(1 <= 2 && `a` != `b` || false), {}[`absent`], `last`)", "last"),
    ] {
        let text =
            format!("loki.source.api \"a\" {{ labels = {{a = {expression}}} forward_to = [loki.write.w.receiver] }}");
        assert_eq!(first_pipeline(&text)["logs"][0]["labels"]["a"], expected);
    }
}

#[test]
fn a_local_file_is_a_value_and_a_password_stays_a_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "http://b.invalid").unwrap();
    let with_url = |url: &str| {
        let source = FILE_SOURCE.replace("process.p0", "write.b");
        format!(
            r#"{source} loki.write "b" {{ endpoint {{ url = {url} bearer_token = local.file.l.content }} }}
            local.file "l" {{ filename = `{}` }}"#,
            file.path().display()
        )
    };
    for (url, expected) in
        [("local.file.l.content", "http://b.invalid"), ("local.file.l.content + `/a`", "http://b.invalid/a")]
    {
        let client = &first_pipeline(&with_url(url))["clients"][0];
        assert_eq!((&client["url"], &client["bearer_token_file"]), (&json!(expected), &json!(file.path())));
    }

    let many = format!("[{}]", "local.file.l.content,".repeat(2000));
    assert!(read(&with_url(&many)).1.contains("more than 16 MiB"));
    std::fs::remove_file(&file).unwrap();
    assert!(read(&with_url("local.file.l.content")).1.contains("cannot read"));
}

#[test]
fn all_headers_of_probes_are_hidden() {
    read_valid(&PROBES.replace("timeout: 2s", "http: {headers: {x-labels: hush}}"));
}

#[test]
fn what_alloy_tolerates_or_the_server_does_is_named() {
    let batch = with_processor("batch", "");
    let docker = |targets: &str| {
        format!(
            r#"{batch} discovery.docker "d" {{ host = "unix:///absent" }}
            loki.source.docker "d" {{ host = "unix://absent" targets = {targets} forward_to = [loki.write.w.receiver] }}"#
        )
    };
    let counted = batch.replace("e.input", "e.input, otelcol.connector.spanmetrics.s.input");
    let file = tempfile::NamedTempFile::new().unwrap();
    for (text, expected) in [
        (batch.replace("127.0.0.1:1", "127.0.0.1:"), "the port is empty"),
        (counted + r#"otelcol.connector.spanmetrics "s" { histogram {} }"#, "makes no metrics of spans"),
        (batch.replace("http {", "http { cors { allowed_origins = [`http://a:*`] }"), "refuses these pages"),
        (docker("[{job = `a`}]"), "Alloy too reads nothing"),
    ] {
        std::fs::write(&file, text + WRITERS).unwrap();
        let findings = check_path(file.path());
        assert!(findings.contains(expected) && !findings.contains("error:"), "{findings}");
    }
    read_valid(&docker("discovery.docker.d.targets"));
    assert!(read(&docker("[{__meta_docker_container_id = `a`}]")).1.contains("must come from a discovery.docker"));
}

#[test]
fn a_folder_is_one_configuration_whose_findings_name_their_files() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    std::fs::create_dir(folder.path().join("inner.alloy")).unwrap();
    write("inner.alloy/a.alloy", "?");
    write("a.alloy.bak", "?");
    assert!(check_path(folder.path()).contains("no file that ends in .alloy"));

    write("a.alloy", &FILE_SOURCE.replace("process.p0", "write.w"));
    write("c.alloy", WRITERS);
    assert!(!check_path(folder.path()).contains("error:"));

    let module = "\ndeclare \"m\" {\n a { b = argument.c.value[0] } }\nimport.file \"i\" {}";
    for (text, expected) in [
        (module, "b.alloy:2: error: declare.m"),
        (module, "Alloy can keep running"),
        (module, "c.alloy:3: url to http://OURO:3100/api/v1/push"),
        ("loki.write \"w\" {}", "c.alloy:2: error: loki.write.w: another component"),
        ("\nlogging {", "b.alloy:2: error: invalid Alloy syntax"),
        (&" ".repeat((1 << 20) - 200), "c.alloy:1: error: cannot read the file: the configuration is larger"),
    ] {
        write("b.alloy", text);
        let findings = check_path(folder.path());
        assert!(findings.matches(expected).count() == 1 && !findings.contains("b.alloy:3"), "{expected}: {findings}");
    }
}

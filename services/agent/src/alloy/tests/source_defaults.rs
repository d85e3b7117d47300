//! The attributes and defaults of sources and writers mean what they mean in Alloy, or `--check` says otherwise.

use super::*;

/// In each of these, `@` stands for further attributes.
const FILE: &str = r#"loki.source.file "s" { targets = [{__path__ = "/a"}] forward_to = [loki.write.w.receiver] @ }"#;
const MATCHED_FILES: &str = r#"local.file_match "a" { path_targets = [{__path__ = "/a*", job = "j"}] @ }
    local.file_match "b" { path_targets = [{__path__ = "/*b", job = "j"}] }
    loki.source.file "s" {
      targets = array.concat(local.file_match.a.targets, local.file_match.b.targets)
      forward_to = [loki.write.w.receiver]
    }"#;
const JOURNAL: &str = r#"loki.source.journal "s" { forward_to = [loki.write.w.receiver] @ }"#;
const SYSLOG: &str =
    r#"loki.source.syslog "s" { forward_to = [loki.write.w.receiver] listener { address = "127.0.0.1:1" @ } }"#;
const DOCKER: &str = r#"discovery.docker "d" { host = "unix:///none" }
    loki.relabel "r" { forward_to = [] rule { source_labels = ["__meta_docker_port_public"] action = "keep" } }
    loki.source.docker "s" { host = "unix:///none" targets = discovery.docker.d.targets forward_to = [loki.write.w.receiver] @ }"#;
const PUSHES: &str = r#"loki.source.api "s" { forward_to = [loki.write.w.receiver] @ }"#;
const WRITES: &str = r#"prometheus.receive_http "s" { forward_to = [prometheus.remote_write.w.receiver] @ }"#;
const LATE_RULE: &str = r#"loki.source.journal "s" { forward_to = [loki.relabel.r.receiver] }
    loki.relabel "r" { forward_to = [loki.write.w.receiver] rule { action = "keep" @ } }"#;
const SCRAPE: &str = r#"prometheus.scrape "s" { targets = [{__address__ = "a.invalid:1"}] forward_to = [prometheus.remote_write.w.receiver] @ }"#;
const HOST: &str = r#"prometheus.exporter.unix "u" { @ }
    prometheus.scrape "s" { targets = prometheus.exporter.unix.u.targets forward_to = [prometheus.remote_write.w.receiver] }"#;
const STAGES: &str = r#"loki.source.journal "s" { forward_to = [loki.process.p.receiver] }
    loki.process "p" { forward_to = [loki.write.w.receiver] @ }"#;
const MULTILINE: &str = r#"loki.source.file "s" { targets = [{__path__ = "/a"}] forward_to = [loki.process.p.receiver] }
    loki.process "p" { forward_to = [loki.write.w.receiver] @ stage.multiline { firstline = "a" } }"#;
const SECOND_WRITER: &str = r#"loki.source.journal "s" { forward_to = [loki.write.w.receiver, @] }
    loki.process "p" { forward_to = [loki.write.second.receiver] }
    loki.write "second" { endpoint { url = "http://b.invalid/push" http_headers = {"X-Scope-OrgID" = ["shop"], A = ["b"]} } }"#;

/// Returns the translation without quotes, and the findings of `--check --address`.
fn describe(template: &str, attributes: &str, own_file: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let [alloy, config] = ["config.alloy", "agent.yaml"].map(|name| folder.path().join(name));
    std::fs::write(&alloy, template.replace('@', attributes) + WRITERS).unwrap();
    std::fs::write(&config, own_file).unwrap();

    let address = Some("ouro.invalid".into());
    let args = AgentArgs {
        alloy: Some(alloy),
        config: Some(config),
        address,
        check: true,
        print: true,
        ..AgentArgs::default()
    };
    let (plan, findings) = AgentPlan::read(&args, &|_| Some("web-1".into()));
    let mut text = plan.printed_translation.unwrap().replace(['"', '\''], "");
    for finding in findings {
        assert!(!finding.is_error(), "{finding}");
        text += &format!("{}: {}\n", finding.key, finding.text);
    }
    text
}

#[test]
fn attributes_are_translated_or_named() {
    // A text after `!` must be absent.
    for (template, attributes, expected) in [
        (FILE, "", &["read_per_label_set: true", "!tail_from_end", "!max_label_values"][..]),
        (FILE, "tail_from_end = true legacy_positions_file = `/p`", &["tail_from_end: true", "legacy_positions: /p"]),
        (FILE, "file_match { enabled = true ignore_older_than = `1h` }", &["ignore_older_than: 1h"]),
        (FILE, "file_match { ignore_older_than = `1h` }", &["!ignore_older_than"]),
        (&FILE.replace("/a", "a"), "", &["absolute path"]),
        (MATCHED_FILES, "", &["/*b", "!#2", "!twice"]),
        (MATCHED_FILES, "ignore_older_than = `2h`", &["ignore_older_than: 2h", "#2", "sends it twice"]),
        (&MATCHED_FILES.replace("/*b", "/b*"), "ignore_older_than = `2h`", &["#2", "!twice"]),
        (&MATCHED_FILES.replacen("job", "app", 1), "ignore_older_than = `2h`", &["#2", "!twice"]),
        (MATCHED_FILES, "ignore_older_than = `-1h`", &["negative age"]),
        (FILE, "tail_from_end = true", &["is read whole"]),
        (MULTILINE, "stage.label_keep { values = [`filename`] }", &["!share a stream"]),
        (MULTILINE, "stage.label_drop { values = [`filename`] }", &["share a stream"]),
        (MULTILINE, "stage.structured_metadata { values = {filename = ``} }", &["share a stream"]),
        (JOURNAL, "", &["job: loki.source.journal.s"]),
        (JOURNAL, "max_age = `0s`", &["max_age: 876000h"]),
        (JOURNAL, "legacy_position { file = `/p` name = `old` }", &["legacy_positions: /p", "legacy_job_name: old"]),
        (SYSLOG, "protocol = `udp` tls_config { cert_file = `/c` }", &["not encrypted", "invalid and empty"]),
        (DOCKER, "", &["skip_stopped_containers: true", "!this rule", "without labels get job="]),
        (LATE_RULE, "source_labels = [`__journal__systemd_unit`]", &["the source has removed"]),
        (LATE_RULE, "source_labels = [`job`]", &["!the source has removed"]),
        (PUSHES, "", &["trust_tenant_header: true", "max_tenants: 1000"]),
        (WRITES, "http { listen_port = 1 }", &["signal: prometheus", "listen: 0.0.0.0:1", "!trust_tenant_header"]),
        (DOCKER, "relabel_rules = loki.relabel.r.rules", &["Alloy still sent them", "one target per container"]),
        (SCRAPE, "", &["job_name: prometheus.scrape.s", "scrape_interval: 1m", "scheme: legacy", "!native"]),
        (SCRAPE, "enable_protobuf_negotiation = true", &["scrape_native_histograms: true", "needs send_native"]),
        (HOST, "", &["job: integrations/unix", "instance: web-1", "interval: 1m", "systemd: false", "^(ram|"]),
        (HOST, "set_collectors = [`cpu`, `zfs`]", &["- meminfo", "!- cpu", "these collectors: zfs"]),
        (HOST, "disable_collectors = [`cpu`] enable_collectors = [`systemd`]", &["- cpu", "!systemd: false"]),
        (HOST, "rootfs_path = `/h` procfs_path = `/h/proc` sysfs_path = `/s`", &["!procfs_path", "reads /h/sys"]),
        (HOST, "disk { device_include = `^sd` } cpu { info = true }", &["(?:^sd)", "!^(ram|", "cpu is ignored"]),
        (STAGES, "stage.match { selector = `{a=\"b\"}` stage.labels { values = {a = ``} } }", &["1000 values"]),
        (STAGES, "stage.regex { expression = `(?P<a>.)` labels_from_groups = true }", &["1000 values"]),
        (STAGES, "stage.tenant { source = `a` }", &["1000 tenants"]),
        (STAGES, "stage.tenant { value = `a` } stage.static_labels { values = {a = `b`} }", &["!max_label_values"]),
        (SECOND_WRITER, "", &["loki.write.second: this writer gets nothing"]),
        (SECOND_WRITER, "loki.write.second.receiver", &["loki.write.second: ignored: this destination gets nothing"]),
        (SECOND_WRITER, "loki.process.p.receiver", &["second: this URL gets nothing", "X-Scope-OrgID: shop"]),
    ] {
        let text = describe(template, attributes, "");
        for part in expected {
            assert_eq!(text.contains(part.trim_start_matches('!')), !part.starts_with('!'), "{part} in {text}");
        }
    }
}

#[test]
fn a_default_that_is_written_out_changes_nothing() {
    for (template, attributes) in [
        (FILE, "encoding = `` tail_from_end = false legacy_positions_file = ``"),
        (FILE, "on_positions_file_error = `restart_from_beginning` decompression { enabled = false format = `gz` }"),
        (MATCHED_FILES, "ignore_older_than = `0s`"),
        (JOURNAL, "matches = `` path = `` relabel_rules = null labels = {}"),
        (SYSLOG, "max_message_length = 0 rfc3164_cisco_components { enable_all = false }"),
        (DOCKER, "relabel_rules = [] http_client_config {}"),
        (SCRAPE, "enable_type_and_unit_labels = false start_timestamp_zero_ingestion = false"),
        (SCRAPE, "metric_name_escaping_scheme = `` scrape_fallback_protocol = `` clustering { enabled = false }"),
        (HOST, "procfs_path = `/proc` udev_data_path = `/run/udev/data` set_collectors = [] cpu { guest = false }"),
    ] {
        let [written, absent] = [attributes, ""].map(|attributes| describe(template, attributes, ""));
        assert_eq!(written, absent);
    }
}

#[test]
fn the_own_file_lifts_the_limit_on_label_values() {
    let text = describe(STAGES, "stage.labels { values = {a = ``} }", "alloy: {max_label_values: 0}");
    assert!(text.contains("max_label_values: 0") && !text.contains("lifts"), "{text}");
}

#[test]
fn a_line_without_labels_has_only_those_of_its_writer() {
    let source = DOCKER.replace('@', "").replace("write.w", "write.own");
    let writer = r#" loki.write "own" { endpoint { url = "http://a.invalid/push" } external_labels = {@} }"#;
    for (labels, expected) in [
        ("job = `docker`", r#"{job="docker"}"#),
        ("host = `a`", r#"{host="a"}"#),
        ("host = ``", r#"{job="loki.source.docker.s"}"#),
    ] {
        let shown = preview(&read_valid(&(source.clone() + &writer.replace('@', labels))), &["x"]);
        assert!(shown.contains(expected), "{shown}");
    }
}

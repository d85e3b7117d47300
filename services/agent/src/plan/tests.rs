//! Files and arguments become destinations, tenants and findings.

use super::*;
use crate::args::PreviewArgs;
use crate::dry_run::describe_preview;
use model::{Labels, TenantId};

const PROMTAIL: &str = "
server: {http_listen_port: 9080}
client: {url: 'http://me:secret@loki.invalid/loki/api/v1/push', tenant_id: team, external_labels: {host: h}}
scrape_configs:
  - job_name: app
    static_configs: [{targets: [localhost], labels: {job: app, __path__: /var/log/app.log}}]
    pipeline_stages:
      - json: {expressions: {level: level, time: time}}
      - drop: {source: level, value: debug}
      - labels: {level: }
      - timestamp: {source: time, format: Unix}
";
const PROMETHEUS: &str = "
global: {scrape_interval: 30s, external_labels: {region: '${UNSET_REGION:-eu}'}}
scrape_configs:
  - {job_name: node, static_configs: [{targets: ['a:9100'], labels: {rack: r1}}]}
  - job_name: pods
    kubernetes_sd_configs: [{role: pod}]
    relabel_configs: [{source_labels: [__meta_kubernetes_pod_annotation_scrape], regex: true, action: keep}]
";

/// Writes each text to the file of its flag. Findings are returned without the folder.
fn read(files: &[(&str, &str)], mut args: AgentArgs) -> (AgentPlan, Vec<String>) {
    let folder = tempfile::tempdir().unwrap();
    for (flag, text) in files {
        let path = folder.path().join(flag);
        std::fs::write(&path, text).unwrap();
        match *flag {
            "config" => args.config = Some(path),
            "promtail" => args.promtail = Some(path),
            "prometheus" => args.prometheus = Some(path),
            _ => {}
        }
    }
    let (plan, findings) = AgentPlan::read(&args, &|_| None);
    let prefix = format!("{}/", folder.path().display());
    (plan, findings.iter().map(|finding| finding.to_string().replace(&prefix, "")).collect())
}

fn with_address() -> AgentArgs {
    AgentArgs { address: Some("ouro.invalid:3100/".into()), ..AgentArgs::default() }
}

#[test]
fn a_wrong_address_in_the_arguments_is_not_blamed_on_the_key() {
    let args = AgentArgs { address: Some("htp://a".into()), ..AgentArgs::default() };
    let (_, findings) = read(&[("config", "address: http://a")], args);
    assert!(findings.iter().any(|text| text.contains("error: --address or OURO_ADDRESS: ")), "{findings:?}");
}

#[test]
fn without_a_file_the_host_is_collected() {
    let (plan, findings) = read(&[], with_address());
    assert_eq!(findings, [""; 0]);
    assert_eq!(plan.summary(), "valid; log jobs: 2, scrape jobs: 0, host metrics; sends to http://ouro.invalid:3100");
    assert!(plan.status.sends_metrics);
}

#[test]
fn a_file_keeps_its_server_unless_an_address_replaces_it() {
    let (plan, _) = read(&[("promtail", PROMTAIL)], AgentArgs::default());
    assert_eq!(plan.summary(), "valid; log jobs: 1, scrape jobs: 0; sends to http://loki.invalid/loki/api/v1/push");
    assert!(!plan.status.sends_metrics && !plan.imported[0].tenants.by_namespace);
    let (replaced, _) = read(&[("promtail", PROMTAIL)], with_address());
    assert_eq!(replaced.used_addresses(), ["http://ouro.invalid:3100"]);
    // Bodies that wait for the old server go to the new one, for the same tenant.
    let [before, after] = [plan, replaced].map(|plan| plan.destinations[1].clone());
    assert_eq!((after.name, after.tenant), (before.name, TenantId::new("team").ok()));
}

#[test]
fn the_queue_of_an_endpoint_never_passes_to_another() {
    let names = |clients: &str| {
        let (plan, _) = read(&[("promtail", &format!("clients: [{clients}]"))], AgentArgs::default());
        plan.destinations[1..].iter().map(|destination| destination.name.to_string()).collect::<Vec<_>>()
    };
    let all = names("{url: 'http://a/push'}, {url: 'http://a/push', tenant_id: t}, {url: 'http://b/push', name: b}");
    assert_eq!(all, ["promtail http://a/push", "promtail http://a/push t", "promtail-b"]);
    assert_eq!(names("{url: 'http://b/push'}"), ["promtail"]);
}

#[test]
fn mistakes_in_all_files_are_named_with_their_lines() {
    let files = [
        (
            "config",
            "address: http://ouro/loki/api/v1/push\nqueue: {max_size: 1MiB}\nlabels: {a-b: c}\nhost_metric: true",
        ),
        (
            "promtail",
            "clients:\n- url: ${LOKI}/push\nscrape_configs:\n- job_name: a\n  kafka: {}\n  static_configs: []",
        ),
        (
            "prometheus",
            "rule_files: [a]\nscrape_configs: [{job_name: a, static_configs: [{targets: [a/b]}]}]\nscrape_config_files: ['more*']",
        ),
        ("more.yml", "scrape_configs:\n- job_name: a\n  ec2_sd_configs: []"),
    ];
    let (_, findings) = read(&files, AgentArgs::default());
    for expected in [
        "config:1: error: address: write the server's address without the path",
        "config:2: error: queue.max_size: the queue needs at least 40 MiB",
        "config:3: error: labels.a-b: the name of a label",
        "config:4: error: host_metric: this key is not supported; did you mean `host_metrics`?",
        "promtail:2: error: clients[0].url: the URL has a variable; start the agent with --expand-env",
        "promtail:5: error: scrape_configs[0].kafka: ",
        "prometheus:1: notice: rule_files: ignored",
        "prometheus:2: warning: scrape_configs[0].static_configs: a target cannot be scraped",
        "more.yml:2: error: scrape_configs[0].job_name: another job has this name",
        "more.yml:3: error: scrape_configs[0].ec2_sd_configs: ",
    ] {
        assert!(findings.iter().any(|finding| finding.starts_with(expected)), "{expected} is not in {findings:#?}");
    }
}

#[test]
fn two_jobs_cannot_share_a_position() {
    let promtail = "scrape_configs: [{job_name: journal, journal: {}}]";
    let (_, findings) = read(&[("config", "journal: true"), ("promtail", promtail)], AgentArgs::default());
    assert!(findings.iter().any(|finding| finding.ends_with("another journal job has this name")), "{findings:?}");
}

#[test]
fn a_daemon_set_is_warned_of_targets_that_belong_to_no_node() {
    let (_, findings) = read(&[("config", "kubernetes: {node: n1}"), ("prometheus", PROMETHEUS)], AgentArgs::default());
    let [warning] = &findings[..] else { panic!("{findings:#?}") };
    assert!(warning.starts_with("prometheus:4: warning: scrape_configs[0]: the agents of all nodes"), "{warning}");
}

#[test]
fn a_dry_run_shows_what_lines_become() {
    let (plan, _) = read(&[("promtail", PROMTAIL)], AgentArgs::default());
    let lines = [r#"{"level":"warn","time":86400}"#, r#"{"level":"debug"}"#].map(String::from);
    let expected = [
        "job app: reads /var/log/app.log",
        r#"  1970-01-02T00:00:00Z tenant team {filename="/var/log/app.log", host="h", job="app", level="warn"}"#,
        r#"    | {"level":"warn","time":86400}"#,
        r#"  dropped by pipeline_stages[1].drop: {"level":"debug"}"#,
    ];
    assert_eq!(describe_preview(&plan, &PreviewArgs::default(), &lines, 0), expected);
}

#[test]
fn a_dry_run_shows_what_targets_become() {
    let (plan, _) = read(&[("prometheus", PROMETHEUS)], AgentArgs::default());
    let expected = [
        "job node: scrapes http://a:9100/metrics every 30s",
        r#"  tenant (default) {instance="a:9100", job="node", rack="r1", region="eu"}"#,
        "job pods: its targets are discovered; describe one with --target and --label",
    ];
    assert_eq!(describe_preview(&plan, &PreviewArgs::default(), &[], 0), expected);
    let labels = [("__meta_kubernetes_namespace", "shop"), ("__meta_kubernetes_pod_annotation_scrape", "true")];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let args = PreviewArgs { target: Some("b:80".into()), job: Some("pods".into()), labels, ..PreviewArgs::default() };
    assert_eq!(
        describe_preview(&plan, &args, &[], 0)[1],
        r#"  tenant shop {instance="b:80", job="pods", region="eu"}"#
    );
}

/// An example is a YAML block whose first line names the kind of its file.
#[test]
fn the_examples_of_the_manual_are_valid() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let pages = ["*.md", "*/*.md", "*/*/*.md"].map(|pattern| settings::matching_files(&docs.join(pattern))).concat();
    let mut checked = 0;
    for page in pages {
        let text = std::fs::read_to_string(&page).unwrap();
        for (name, flag) in [("agent.yaml", "config"), ("promtail.yaml", "promtail"), ("prometheus.yml", "prometheus")]
        {
            for example in
                text.split(&format!("```yaml\n# {name}\n")).skip(1).filter_map(|rest| rest.split("```").next())
            {
                let (_, findings) = read(&[(flag, example)], AgentArgs { expand_env: true, ..AgentArgs::default() });
                assert!(
                    !findings.iter().any(|finding| finding.contains(": error: ")),
                    "{}: {findings:#?}",
                    page.display()
                );
                checked += 1;
            }
        }
    }
    assert!(checked >= 10, "only {checked} examples were found");
}

/// In the form of `-print-config-stderr`.
const PRINTED_PROMTAIL: &str = r#"---
# Loki Config
global: {file_watch_config: {min_poll_frequency: 250ms, max_poll_frequency: 250ms}}
server: {http_listen_network: tcp, http_tls_config: {cert: "", key: null}, disable: false}
client:
  url: ""
  batchwait: 1s
  follow_redirects: false
  external_labels: |
    flag: f
  tenant_id: ""
clients:
- url: http://loki.invalid/loki/api/v1/push
  batchsize: 1048576
  basic_auth: {username: me, password: <secret>}
  proxy_url: null
  tls_config: {insecure_skip_verify: false}
  enable_http2: false
  backoff_config: {min_period: 500ms, max_period: 5m0s, max_retries: 10}
  external_labels: |
    site: "1"
  tenant_id: ""
  drop_rate_limited_batches: false
  stream_lag_labels: ""
positions: {sync_period: 10s, filename: /none/positions.yaml, ignore_invalid_yaml: false}
scrape_configs:
- job_name: files
  pipeline_stages: [{cri: {}}, {docker: null}, {labels: {level: null}}]
  journal: null
  syslog: null
  kafka: null
  consul_sd_configs: []
  decompression: {enabled: false, initialdelay: 0s, format: ""}
  encoding: ""
  static_configs: []
  relabel_configs: [{separator: ;, regex: null, target_label: __path__, replacement: $1, action: replace}]
  kubernetes_sd_configs:
  - {api_server: null, role: pod, kubeconfig_file: "", follow_redirects: true, enable_http2: true, http_headers: null,
     namespaces: {own_namespace: false, names: []}, attach_metadata: {node: false, deployment: false}}
- job_name: journal
  journal: {max_age: "", json: false, labels: {}, path: "", matches: ""}
  static_configs: []
- job_name: syslog
  syslog: {listen_address: "127.0.0.1:1", listen_protocol: "", idle_timeout: 0s, labels: {}, syslog_format: "",
           max_message_length: 0, tls_config: {ca: "", key: null, ca_file: "", insecure_skip_verify: false}}
  static_configs: []
- job_name: docker
  static_configs: []
  docker_sd_configs: [{host: "unix:///none", port: 80, filters: [], host_networking_host: "", refresh_interval: 5s}]
target_config: {sync_period: 10s, stdin: false}
limits_config: {readline_rate: 10000, max_streams: 0, max_line_size: 0}
options: {}
tracing: {enabled: true}
wal: {enabled: false, dir: "", cleanSegmentsOlderThan: 0s}
"#;

#[test]
fn a_file_that_promtail_has_printed_is_taken() {
    for args in [with_address(), AgentArgs::default()] {
        let (plan, findings) = read(&[("promtail", PRINTED_PROMTAIL)], AgentArgs { check: true, ..args });
        let findings = findings.join("\n");
        assert!(!findings.contains(": error:") && !findings.contains("gets nothing"), "{findings}");
        assert!(findings.contains("max_label_values: 0"), "{findings}");
        assert!(findings.contains("set the real value"), "{findings}");

        let group = &plan.imported[0];
        assert_eq!((group.file_jobs.len(), group.source_jobs.len(), group.routes.len()), (2, 2, 1));
        assert_eq!(group.routes[0].stream_labels, Labels::from_pairs([("flag", "f"), ("site", "1")]));
    }
    for (off, on) in [("kafka: null", "kafka: {}"), ("enabled: false, i", "enabled: true, i"), ("site:", "1site:")] {
        let (_, findings) = read(&[("promtail", &PRINTED_PROMTAIL.replace(off, on))], with_address());
        assert!(findings.concat().contains(": error:"), "{on}");
    }
}

#[test]
fn legacy_positions_count_only_without_newer_ones() {
    let config = "pipelines: [{name: p, logs: [], clients: [{name: c}], positions: new, legacy_positions: old}]";
    for (newer, expected) in [("", "old"), ("positions: {}", "new")] {
        let (plan, _) = read(&[("config", config), ("old", "positions: {}"), ("new", newer)], with_address());
        assert!(plan.foreign_positions[0].ends_with(expected));
    }
}

/// From Promtail 3.1, without most keys. The first rule had `separator: ''`, the second `replacement: ''`.
const PRINTED_RULES: &str = r#"server:
  grpc_server_max_connection_idle: 2562047h47m16.854775807s
client: {url: "http://loki.invalid/push"}
clients: [{url: "http://loki.invalid/push"}]
scrape_configs:
- job_name: files
  pipeline_stages: [drop: {source: [a, absent]}]
  relabel_configs:
  - {source_labels: [a, b], regex: (.+), target_label: c, replacement: $1, action: replace}
  - {source_labels: [a], separator: ;, regex: (.*), target_label: b, action: replace}
  - {source_labels: [a, c], target_label: manual, action: replace}
  static_configs: [{targets: [], labels: {__path__: /none}}]
"#;

#[test]
fn promtails_page_and_standard_error_mean_what_its_file_meant() {
    let escaped = PRINTED_RULES.replace('"', "&#34;").replace('+', "&#43;");
    for text in [
        PRINTED_RULES.to_owned(),
        format!("<!DOCTYPE html>\n<pre id=\"config_yaml\">{escaped}</pre>\n</html>"),
        format!("---\n# Loki Config\n{PRINTED_RULES}\n\nW0101 15:14:39.5 failed: a: b\nlevel=info msg=a\n"),
    ] {
        let (plan, findings) = read(&[("promtail", &text)], AgentArgs::default());
        assert!(!findings.concat().contains(": error:"), "{findings:?}");
        let group = &plan.imported[0];
        assert_eq!(group.routes.len(), 1);

        let job = group.file_jobs[0].log_job();
        let (stream, _) = job.stream_of(&Labels::from_pairs([("a", "x"), ("b", "y")]), &group.tenants).unwrap();
        assert_eq!(stream.labels, Labels::from_pairs([("a", "x"), ("c", "xy"), ("manual", "x;xy")]));

        let mut output: Vec<log_stages::PipelineLine> = Vec::new();
        job.start_run(None).push(&stream, 0, "line", &[], &mut output);
        assert_eq!(output[0].dropped_by, None);
    }
}

#[test]
fn a_check_names_the_key_that_prometheus_has_not_printed() {
    let rules = "relabel_configs: [{separator: ;, target_label: a, action: replace}]";
    for keys in ["", "honor_timestamps: true, scrape_timeout: 10s, metrics_path: /metrics, scheme: http"] {
        let text = format!("scrape_configs: [{{job_name: a, {rules}, {keys}}}]");
        let (_, findings) = read(&[("prometheus", &text)], AgentArgs { check: true, ..with_address() });
        assert_eq!(findings.concat().contains("left out `replacement"), !keys.is_empty(), "{findings:?}");
    }
}

#[test]
fn only_the_agents_own_jobs_read_times_from_lines() {
    let files = "static_configs: [{labels: {__path__: /x}}]";
    let syslog = "syslog: {listen_address: '127.0.0.1:0'";
    let stage = "timestamp: {source: time, format: Unix}";
    for (file, list, keys, want) in [
        ("config", "logs", files.to_owned(), true),
        ("config", "logs", format!("{files}, times: arrival"), false),
        ("config", "logs", format!("{files}, pipeline_stages: [{{{stage}}}]"), false),
        ("config", "logs", format!("{syslog}}}"), true),
        ("config", "logs", format!("{syslog}, use_incoming_timestamp: false}}"), false),
        ("promtail", "scrape_configs", files.to_owned(), false),
        ("promtail", "scrape_configs", format!("{syslog}}}"), false),
    ] {
        let (plan, _) = read(&[(file, &format!("{list}: [{{job_name: a, {keys}}}]"))], with_address());
        let group = plan.groups().last().unwrap();
        let job = group.file_jobs.first().map_or_else(|| group.source_jobs[0].log_job(), |job| job.log_job());
        assert_eq!(job.start_run(None).clock().is_some(), want, "{file}: {keys}");
    }
}

#[test]
fn losses_are_reported_wherever_lines_can_go() {
    let remote_write = format!("{PROMETHEUS}remote_write: [{{url: 'http://mimir.invalid/push'}}]");
    for (files, args, want) in [
        (&[("promtail", PROMTAIL)][..], AgentArgs::default(), Some("promtail")),
        (&[("prometheus", &remote_write)], with_address(), Some("prometheus")),
        (&[("prometheus", &remote_write)], AgentArgs::default(), None),
        (&[("config", "journal: true"), ("promtail", PROMTAIL)], with_address(), Some("own")),
        (&[("config", "status: {send: false}"), ("promtail", PROMTAIL)], with_address(), None),
    ] {
        let (plan, _) = read(files, args);
        let group = plan.status_group().and_then(|index| plan.groups().nth(index));
        assert_eq!(group.map(|group| group.name.as_str()), want, "{files:?}");
    }
}

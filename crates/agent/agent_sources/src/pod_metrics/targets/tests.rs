//! What annotations and monitors select. `guards` has what they cannot do.

mod guards;

use super::*;
use crate::pod_metrics::test_objects::{merge, pod};
use crate::scraper::ScrapeSettings;
use serde_json::json;
use source_fixture::read_settings;
use std::time::Duration;

fn policy(settings: &str) -> TargetPolicy {
    read_settings(settings, |section| TargetPolicy::read(section, &ScrapeSettings::default()))
}

fn plan(objects: &[Value]) -> TargetPlan {
    plan_objects(objects, &policy(""), &TenantPolicy::default())
}

fn annotated(annotations: Value) -> Value {
    pod("docs", json!({"metadata": {"annotations": merge(json!({"prometheus.io/scrape": "true"}), annotations)}}))
}

fn monitor(kind: &str, endpoint: Value, spec: Value) -> Value {
    let list = if kind == "PodMonitor" { "podMetricsEndpoints" } else { "endpoints" };
    let spec = merge(json!({"selector": {"matchLabels": {"app": "web"}}, list: [endpoint]}), spec);
    json!({"kind": kind, "metadata": {"namespace": "docs", "name": "mon"}, "spec": spec})
}

/// Scrapes the port `metrics`.
fn pod_monitor(endpoint: Value) -> Value {
    monitor("PodMonitor", merge(json!({"port": "metrics"}), endpoint), json!({}))
}

fn service(patch: Value) -> Value {
    let ports = json!([
        {"name": "named", "port": 80, "targetPort": "metrics"},
        {"name": "undeclared", "port": 81, "targetPort": 7000},
        {"name": "absent", "port": 82, "targetPort": "other"},
        {"name": "dns", "port": 53, "protocol": "UDP"},
    ]);
    let metadata = json!({"namespace": "docs", "name": "site", "labels": {"app": "web", "a.b/owner": "psf"}});
    merge(json!({"kind": "Service", "metadata": metadata, "spec": {"selector": {"app": "web"}, "ports": ports}}), patch)
}

fn urls(plan: &TargetPlan) -> Vec<&str> {
    plan.targets.iter().map(|target| target.url.as_str()).collect()
}

fn ports(plan: &TargetPlan) -> Vec<u16> {
    urls(plan).iter().map(|url| reqwest::Url::parse(url).unwrap().port().unwrap()).collect()
}

fn label_text(target: &ScrapeTarget) -> String {
    target.labels.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}

#[test]
fn annotations_give_the_url() {
    let cases = [
        (json!({}), vec!["http://10.0.1.5:8000/metrics", "http://10.0.1.5:9100/metrics"]),
        (json!({"prometheus.io/scrape": "false"}), vec![]),
        (json!({"prometheus.io/port": "metrics"}), vec!["http://10.0.1.5:9100/metrics"]),
        (
            json!({
                "prometheus.io/port": "7000", "prometheus.io/path": "a b",
                "prometheus.io/scheme": "https", "prometheus.io/param_f": "x&y",
            }),
            vec!["https://10.0.1.5:7000/a%20b?f=x%26y"],
        ),
    ];
    for (annotations, expected) in cases {
        let plan = plan(&[annotated(annotations)]);
        assert_eq!((urls(&plan), plan.refusals.len()), (expected, 0));
    }
    let ipv6 = merge(annotated(json!({"prometheus.io/port": "9100"})), json!({"status": {"podIP": "fd00::5"}}));
    let plan = plan(&[ipv6]);
    assert_eq!(urls(&plan), ["http://[fd00::5]:9100/metrics"]);
    let expected =
        "app=web container=app instance=[fd00::5]:9100 job=kubernetes-pods namespace=docs node=node-1 pod=web-1";
    assert_eq!(label_text(&plan.targets[0]), expected);
    assert!(
        plan_objects(&[annotated(json!({}))], &policy("annotated_pods: false"), &TenantPolicy::default())
            .targets
            .is_empty()
    );
}

#[test]
fn endpoints_select_ports() {
    let cases = [
        ("ServiceMonitor", json!({"port": "named"}), vec![9100]),
        ("ServiceMonitor", json!({"port": "undeclared", "targetPort": 8000}), vec![7000]),
        ("ServiceMonitor", json!({"port": "absent"}), vec![]),
        ("ServiceMonitor", json!({"port": "metrics"}), vec![]),
        ("ServiceMonitor", json!({"targetPort": "http"}), vec![8000]),
        ("ServiceMonitor", json!({"targetPort": 9100}), vec![9100]),
        ("ServiceMonitor", json!({}), vec![9100, 7000]),
        ("PodMonitor", json!({"port": "http"}), vec![8000]),
        ("PodMonitor", json!({"portNumber": 9100}), vec![9100]),
        ("PodMonitor", json!({"targetPort": 7000}), vec![]),
        ("PodMonitor", json!({}), vec![8000, 9100]),
    ];
    for (kind, endpoint, expected) in cases {
        let plan = plan(&[pod("docs", json!({})), service(json!({})), monitor(kind, endpoint.clone(), json!({}))]);
        assert_eq!((ports(&plan), plan.refusals.len()), (expected, 0), "{kind} {endpoint}");
    }
}

#[test]
fn a_service_monitor_selects_services_and_those_select_pods() {
    let count = |pod_patch, service_patch| {
        let monitor = monitor("ServiceMonitor", json!({"port": "named"}), json!({}));
        plan(&[pod("docs", pod_patch), service(service_patch), monitor]).targets.len()
    };
    let other_app = || json!({"metadata": {"labels": {"app": "db"}}});
    assert_eq!(count(other_app(), json!({"spec": {"selector": {"app": "db"}}})), 1);
    assert_eq!(count(other_app(), json!({})), 0);
    assert_eq!(count(json!({}), other_app()), 0);
    assert_eq!(count(json!({}), json!({"metadata": {"namespace": "other"}})), 0);
}

#[test]
fn targets_have_the_labels_of_prometheus_operator() {
    let labels = |kind, endpoint, spec| {
        label_text(&plan(&[pod("docs", json!({})), service(json!({})), monitor(kind, endpoint, spec)]).targets[0])
    };
    assert_eq!(
        labels("ServiceMonitor", json!({"port": "named"}), json!({"jobLabel": "absent"})),
        "container=app endpoint=named instance=10.0.1.5:9100 job=site namespace=docs pod=web-1 service=site"
    );
    assert_eq!(
        labels("PodMonitor", json!({"portNumber": 9100}), json!({})),
        "container=app endpoint=9100 instance=10.0.1.5:9100 job=docs/mon namespace=docs pod=web-1"
    );
    let rules = json!([
        {"sourceLabels": ["__meta_kubernetes_pod_node_name"], "targetLabel": "instance"},
        {
            "sourceLabels": ["__meta_kubernetes_endpoint_port_name", "__meta_kubernetes_service_label_app"],
            "targetLabel": "x",
        },
        {"action": "LabelDrop", "regex": "container|endpoint|namespace|pod|service"},
    ]);
    let spec = json!({"jobLabel": "app", "targetLabels": ["a.b/owner"], "podTargetLabels": ["team"]});
    assert_eq!(
        labels("ServiceMonitor", json!({"port": "named", "relabelings": rules}), spec),
        "a_b_owner=psf instance=node-1 job=web team=a x=named;web"
    );
}

#[test]
fn the_fields_of_an_endpoint_become_settings() {
    let endpoint = json!({
        "port": "metrics", "path": "/probe", "scheme": "HTTPS", "params": {"m": ["a", "b"]},
        "interval": "30s", "scrapeTimeout": "7s", "honorLabels": true,
        "tlsConfig": {"insecureSkipVerify": true, "ca": {}},
        "bearerTokenSecret": {"key": "", "name": ""}, "metricRelabelings": [{"action": "drop", "sourceLabels": ["a"]}],
        "relabelings": [
            {
                "sourceLabels": ["__address__"], "regex": "(.*):.*",
                "replacement": "$1:9200", "targetLabel": "__address__",
            },
            {"targetLabel": "__param_m", "replacement": "c"},
        ],
    });
    let plan = plan(&[pod("docs", json!({})), monitor("PodMonitor", endpoint, json!({"sampleLimit": 50}))]);
    assert_eq!(urls(&plan), ["https://10.0.1.5:9200/probe?m=c&m=b"]);
    let settings = &plan.targets[0].settings;
    assert_eq!((settings.interval, settings.timeout), (Duration::from_secs(30), Duration::from_secs(7)));
    assert_eq!((settings.limits.sample_limit, settings.metric_rules.settings().len()), (50, 1));
    assert!(settings.honor_labels && settings.http.tls.insecure_skip_verify);
}

#[test]
fn a_refusal_is_on_the_board_under_its_tenant_until_it_is_corrected() {
    let board = StatusBoard::default();
    let refused = plan(&[pod("docs", json!({})), pod_monitor(json!({"interval": "soon"}))]);
    let shown = report_refusals(&board, HashMap::new(), refused.refusals);
    let report = &board.sources()[0];
    assert_eq!((report.kind, &*report.job), ("monitor", "podMonitor/docs/mon"));
    assert_eq!(report.tenant.clone().map(String::from).as_deref(), Some("docs"));
    assert!(report.current_error().unwrap().text.starts_with("endpoint 0: interval: \"soon\" is not a duration"));
    let _shown = report_refusals(&board, shown, BTreeMap::new());
    assert_eq!(board.sources(), []);
}

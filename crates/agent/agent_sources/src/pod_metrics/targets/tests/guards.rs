//! What a tenant cannot make the agent do. Only the last test sends a request, and only to its own servers.

use super::*;
use crate::pod_metrics::test_objects::{POD_IP, tenants_by_label};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::get;
use outbound::{ConnectionConfig, HttpAuthorization, SecretSource};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use source_fixture::{AgentFixture, wait_for};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

#[track_caller]
fn check_refused(plan: &TargetPlan, reason: &str) {
    assert_eq!(urls(plan), [""; 0], "{reason}");
    let refusals: Vec<_> = plan.refusals.iter().collect();
    let [(source, text)] = refusals[..] else { panic!("{reason}: {refusals:?}") };
    assert!(text.contains(reason), "{reason}: {text}");
    assert_eq!(source.tenant.clone().map(String::from).as_deref(), Some("docs"));
}

fn setting(label: &str, value: &str) -> Value {
    json!({"relabelings": [{"targetLabel": label, "replacement": value}]})
}

fn tenants(plan: &TargetPlan) -> Vec<String> {
    plan.targets.iter().map(|target| target.tenant.clone().map(String::from).unwrap_or_default()).collect()
}

fn second_pod(namespace: &str) -> Value {
    pod(namespace, json!({"metadata": {"name": "web-2", "uid": "2"}, "status": {"podIP": "10.0.1.6"}}))
}

#[test]
fn no_rule_changes_the_tenant() {
    for label in ["__tenant_id__", "__meta_kubernetes_namespace", "namespace", "__meta_kubernetes_pod_label_team"] {
        let objects = [pod("docs", json!({})), pod_monitor(setting(label, "b"))];
        for tenant_policy in [TenantPolicy::default(), tenants_by_label()] {
            let plan = plan_objects(&objects, &policy(""), &tenant_policy);
            assert_eq!(tenants(&plan), ["docs"]);
            assert!(plan.targets[0].series_tenants.is_none() && !label_text(&plan.targets[0]).contains("__"));
        }
    }
}

#[test]
fn only_the_address_of_the_pod_is_used() {
    let addresses =
        ["10.0.1.6:9100", "127.0.0.1:9", "other.invalid:80", "10.0.1.5:80@10.0.1.6", "10.0.1.5.invalid:80", ""];
    for address in addresses {
        check_refused(&plan(&[pod("docs", json!({})), pod_monitor(setting("__address__", address))]), "own address");
    }
    for path in ["@10.0.1.6/", "//10.0.1.6/", "\\10.0.1.6", "http://10.0.1.6/"] {
        check_refused(&plan(&[pod("docs", json!({})), pod_monitor(json!({"path": path}))]), "the path");
        check_refused(&plan(&[pod("docs", json!({})), pod_monitor(setting("__metrics_path__", path))]), "the path");
        check_refused(&plan(&[annotated(json!({"prometheus.io/path": path}))]), "the path");
    }
    for port in ["80@10.0.1.6", "10.0.1.6:80", "0", "65536"] {
        check_refused(&plan(&[annotated(json!({"prometheus.io/port": port}))]), "prometheus.io/port");
    }
    for scheme in ["file", "http://10.0.1.6/#"] {
        check_refused(&plan(&[annotated(json!({"prometheus.io/scheme": scheme}))]), "the scheme");
    }
}

#[test]
fn a_service_with_endpoints_written_by_hand_is_refused() {
    let by_hand = service(json!({"spec": {"selector": null}}));
    check_refused(
        &plan(&[pod("docs", json!({})), by_hand, monitor("ServiceMonitor", json!({}), json!({}))]),
        "no selector",
    );
}

#[test]
fn the_addresses_of_the_node_and_the_agent_are_refused() {
    let with = |patch| [merge(annotated(json!({"prometheus.io/port": "9100"})), patch)];
    let in_host_network = with(json!({"spec": {"hostNetwork": true}}));
    check_refused(&plan(&in_host_network), "hostNetwork");
    check_refused(&plan(&with(json!({"status": {"hostIP": POD_IP}}))), "hostNetwork");
    let trusting = policy("trusted_namespaces: [docs]");
    assert_eq!(plan_objects(&in_host_network, &trusting, &TenantPolicy::default()).targets.len(), 1);
    for ip in ["127.0.0.1", "::1", "::ffff:127.0.0.1", "0.0.0.0", "169.254.0.7", "fe80::7", "224.0.0.7"] {
        let plan = plan_objects(&with(json!({"status": {"podIP": ip}})), &trusting, &TenantPolicy::default());
        check_refused(&plan, "cannot be the address of a pod");
    }
}

#[test]
fn an_address_that_may_have_passed_to_another_pod_is_not_used() {
    let monitor = || pod_monitor(json!({"filterRunning": false}));
    let ended =
        [json!({"status": {"phase": "Succeeded"}}), json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}})];
    for patch in ended {
        assert_eq!(urls(&plan(&[pod("docs", patch), monitor()])), [""; 0]);
    }
    let successor = pod("other", json!({"metadata": {"uid": "2", "creationTimestamp": "2026-01-01T00:00:00Z"}}));
    assert_eq!(urls(&plan(&[pod("docs", json!({})), successor, monitor()])), [""; 0]);
    assert_eq!(plan(&[pod("docs", json!({})), monitor()]).targets.len(), 1);
}

#[test]
fn credentials_files_and_proxies_are_refused() {
    let secret = || json!({"name": "s", "key": "k"});
    let fields = [
        ("bearerTokenFile", json!("/token")),
        ("bearerTokenSecret", secret()),
        ("authorization", json!({"credentials": secret()})),
        ("basicAuth", json!({"password": secret()})),
        ("oauth2", json!({"tokenUrl": "http://other.invalid"})),
        ("proxyUrl", json!("http://other.invalid")),
        ("proxyFromEnvironment", json!(true)),
    ];
    let tls_fields = ["caFile", "certFile", "keyFile"].map(|name| (name, json!("/file")));
    let tls_secrets =
        [("ca", json!({"configMap": secret()})), ("cert", json!({"secret": secret()})), ("keySecret", secret())];
    let in_tls =
        tls_fields.into_iter().chain(tls_secrets).map(|(name, value)| (name, json!({"tlsConfig": {name: value}})));
    for (name, endpoint) in fields.into_iter().map(|(name, value)| (name, json!({name: value}))).chain(in_tls) {
        let objects = [pod("docs", json!({})), pod_monitor(endpoint)];
        let plan = plan_objects(&objects, &policy("trusted_namespaces: [docs]"), &TenantPolicy::default());
        check_refused(&plan, &format!("{name} is refused"));
    }
}

#[test]
fn nothing_of_the_operators_connection_is_inherited() {
    let authorization = Some(HttpAuthorization::bearer(SecretSource::Text("secret".into())));
    let http =
        ConnectionConfig { authorization, follow_redirects: true, proxy_from_environment: true, ..Default::default() };
    let defaults = ScrapeSettings { http, ..ScrapeSettings::default() };
    let policy = read_settings("", |section| TargetPolicy::read(section, &defaults));
    let objects = [pod("docs", json!({})), pod_monitor(json!({"followRedirects": true}))];
    assert_eq!(targets_of_objects(&objects, &policy)[0].settings.http, ConnectionConfig::default());
}

#[test]
fn only_a_trusted_monitor_reaches_other_namespaces() {
    for (selector, own) in [(json!({"any": true}), vec!["docs"]), (json!({"matchNames": ["other"]}), vec![])] {
        let monitor = monitor("PodMonitor", json!({"port": "metrics"}), json!({"namespaceSelector": selector}));
        let objects = [pod("docs", json!({})), second_pod("other"), monitor];
        let untrusted = plan_objects(&objects, &policy("trusted_namespaces: [other]"), &TenantPolicy::default());
        assert_eq!(tenants(&untrusted), own);
        check_refused(&TargetPlan { targets: Vec::new(), ..untrusted }, "namespaceSelector");
        let trusted = plan_objects(&objects, &policy("trusted_namespaces: [docs]"), &TenantPolicy::default());
        assert_eq!(
            (tenants(&trusted).join(" "), trusted.refusals.len()),
            ([&own[..], &["other"]].concat().join(" "), 0)
        );
    }
    assert_eq!(urls(&plan(&[second_pod("other"), pod_monitor(json!({}))])), [""; 0]);
}

#[test]
fn intervals_have_a_minimum() {
    for endpoint in [json!({"interval": "1ms", "scrapeTimeout": "1h"}), setting("__scrape_interval__", "1ms")] {
        let settings = &plan(&[pod("docs", json!({})), pod_monitor(endpoint)]).targets[0].settings;
        assert_eq!((settings.interval, settings.timeout), (Duration::from_secs(5), Duration::from_secs(5)));
    }
}

#[test]
fn targets_and_samples_are_limited_for_each_namespace() {
    let greedy = monitor("PodMonitor", json!({}), json!({"sampleLimit": 1_000_000}));
    let neighbour = merge(
        annotated(json!({"prometheus.io/port": "80"})),
        json!({"metadata": {"namespace": "other", "uid": "3"}, "status": {"podIP": "10.0.1.7"}}),
    );
    let objects = [pod("docs", json!({})), second_pod("docs"), greedy, neighbour];
    let plan = plan_objects(
        &objects,
        &policy("namespace_limits: {max_targets: 3, max_samples: 900}"),
        &TenantPolicy::default(),
    );
    assert_eq!(tenants(&plan), ["docs", "docs", "docs", "other"]);
    let limits: Vec<_> = plan.targets.iter().map(|target| target.settings.limits.sample_limit).collect();
    assert_eq!(limits, [300, 300, 300, 900]);
    check_refused(&TargetPlan { targets: Vec::new(), ..plan }, "max_targets");
}

#[test]
fn the_work_of_a_namespace_is_limited() {
    let check = |monitor: Value, pod_patch: Value, reason: &str| {
        check_refused(&plan(&[pod("docs", pod_patch), monitor]), reason)
    };
    let doubling = json!({"sourceLabels": ["pod"], "targetLabel": "pod", "replacement": "$1$1"});
    check(pod_monitor(json!({"relabelings": vec![&doubling; 40]})), json!({}), "too long");
    check(pod_monitor(json!({"metricRelabelings": vec![&doubling; 40]})), json!({}), "too long");
    check(pod_monitor(json!({"relabelings": [{"action": "keep", "regex": "(\\pL{999}){999}"}]})), json!({}), "regexp");
    check(pod_monitor(json!({"params": {"a": ["x".repeat(5000)]}})), json!({}), "params");
    check(pod_monitor(setting("big", &"x".repeat(9000))), json!({}), "labels of the target");
    check(
        monitor("PodMonitor", json!({}), json!({"podMetricsEndpoints": vec![json!({}); 101]})),
        json!({}),
        "100 endpoints",
    );
    let ports: Vec<_> = (1..2000).map(|port| json!({"containerPort": port})).collect();
    let dropping = monitor("PodMonitor", json!({"relabelings": [{"action": "drop"}]}), json!({}));
    check(dropping, json!({"spec": {"containers": [{"name": "app", "ports": ports}]}}), "too many");
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_text_changes_the_host(
        label in "__(address|scheme|metrics_path|param_a|scrape_interval|scrape_timeout)__",
        text in "(10\\.0\\.1\\.[56]|http|[:/@#?.\\\\ \t\n%1sé]){0,8}",
    ) {
        for target in plan(&[pod("docs", json!({})), pod_monitor(setting(&label, &text))]).targets {
            let url = reqwest::Url::parse(&target.url).unwrap();
            prop_assert_eq!((url.host_str(), url.username()), (Some(POD_IP), ""));
        }
    }
}

#[tokio::test]
async fn what_a_pod_serves_changes_neither_host_nor_tenant() {
    let requests_elsewhere = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests_elsewhere);
    let count = move || async move { counter.fetch_add(1, Ordering::Relaxed).to_string() };
    let elsewhere = source_fixture::serve_routes(axum::Router::new().fallback(count)).await;
    let metrics = |headers: HeaderMap| async move {
        format!("served{{namespace=\"b\",__tenant_id__=\"b\"}} {}\n", u8::from(headers.contains_key("authorization")))
    };
    let redirect = move || async move { (StatusCode::FOUND, [("location", elsewhere)]) };
    let pod_url = source_fixture::serve_routes(
        axum::Router::new().route("/metrics", get(metrics)).route("/moved", get(redirect)),
    )
    .await;

    let rules = json!([{"targetLabel": "__tenant_id__", "replacement": "b"}]);
    let endpoints = json!([
        {"port": "metrics", "interval": "200ms", "honorLabels": true, "metricRelabelings": rules},
        {"port": "http", "interval": "200ms", "path": "/moved"},
    ]);
    let objects = [pod("docs", json!({})), monitor("PodMonitor", json!({}), json!({"podMetricsEndpoints": endpoints}))];
    let mut targets = targets_of_objects(&objects, &policy("namespace_limits: {min_interval: 10ms}"));
    for target in &mut targets {
        target.url = format!("{pod_url}{}", reqwest::Url::parse(&target.url).unwrap().path());
    }
    let agent = AgentFixture::start().await;
    crate::scraper::start_targets(&agent.context, &ScrapeDefaults::default(), watch::channel(targets).1);
    let is_redirected = |source: &agent_core::status::SourceReport| {
        source.current_error().is_some_and(|error| error.text.contains("redirect"))
    };
    wait_for("the refused redirect", || agent.context.status.sources().into_iter().find(is_redirected)).await;
    let served = wait_for("a sample", || {
        agent.server.samples().into_iter().find(|sample| sample.labels.metric_name() == "served")
    })
    .await;
    agent.stop().await;
    assert_eq!((served.value, requests_elsewhere.load(Ordering::Relaxed)), (0.0, 0));
    assert!(agent.server.samples().iter().all(|sample| sample.tenant == "docs"));
}

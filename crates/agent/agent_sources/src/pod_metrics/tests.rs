//! The whole section, against a stand-in for the API server and the kubelet.

use crate::pod_metrics::PodMetrics;
use crate::pod_metrics::test_objects::pod;
use crate::scraper::ScrapeDefaults;
use agent_core::config::ConfigFile;
use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::routing::get;
use discovery::{DiscoveryHub, KubernetesAccess};
use model::rows::STALE_NAN_BITS;
use serde_json::json;
use source_fixture::{AgentFixture, RecordedSample, read_settings, serve_routes, wait_for};
use std::sync::Arc;
use tokio::sync::watch;

/// Lists a pod, a deployment and an unreadable monitor. The pod is deleted when the channel changes.
async fn answer_api(uri: Uri, mut deletion: watch::Receiver<()>) -> String {
    let query = uri.query().unwrap_or_default();
    let is_node_pods = uri.path() == "/api/v1/pods" && query.contains("node-1");
    let web = pod("docs", json!({"metadata": {"resourceVersion": "1"}}));
    if query.contains("watch=true") {
        if !is_node_pods || query.contains("resourceVersion=2") {
            std::future::pending::<()>().await;
        }
        deletion.changed().await.unwrap();
        return json!({"type": "DELETED", "object": pod("docs", json!({"metadata": {"resourceVersion": "2"}}))})
            .to_string();
    }
    let metadata = json!({"namespace": "docs", "name": "web", "uid": "1"});
    let items = match uri.path().rsplit('/').next() {
        _ if is_node_pods => json!([web]),
        Some("deployments") => json!([{"metadata": metadata, "spec": {"replicas": 3}}]),
        Some("podmonitors") => json!([{"metadata": metadata, "spec": {"sampleLimit": "many"}}]),
        _ => json!([]),
    };
    json!({"metadata": {"resourceVersion": "1"}, "items": items}).to_string()
}

#[tokio::test]
async fn a_pod_has_usage_and_state_under_its_tenant_until_it_is_deleted() {
    let (delete, deletion) = watch::channel(());
    let is_deleted = Arc::new(deletion.clone());
    let cadvisor = move |headers: HeaderMap| async move {
        assert_eq!(headers["authorization"], "Bearer secret");
        let status = if is_deleted.has_changed().unwrap() { StatusCode::FORBIDDEN } else { StatusCode::OK };
        (
            status,
            "chosen{id=\"/a\",namespace=\"docs\",pod=\"web-1\"} 7 1000\n\
             container_threads{namespace=\"docs\",pod=\"web-1\"} 1\n",
        )
    };
    let url = serve_routes(
        Router::new().route("/metrics/cadvisor", get(cadvisor)).fallback(move |uri| answer_api(uri, deletion.clone())),
    )
    .await;
    let settings = format!(
        "{{node: node-1, api_server: '{url}', pod_state: {{cgroups: false}},
          cluster_state: {{elect: false, interval: 50ms}},
          cadvisor: {{url: '{url}', bearer_token: secret, interval: 50ms, keep: [chosen], volumes: false}}}}"
    );
    let (access, metrics) = read_settings(&settings, |section| {
        (KubernetesAccess::read(section), PodMetrics::read(section, &ScrapeDefaults::default()))
    });
    let agent = AgentFixture::start().await;
    metrics.start(&agent.context, &DiscoveryHub::new(&agent.context.node, &agent.context.status, access));

    let wait_for_sample = async |name: &str, bits: u64| {
        let is_wanted = |sample: &RecordedSample| sample.labels.metric_name() == name && sample.value.to_bits() == bits;
        let sample = wait_for(name, || agent.server.samples().into_iter().find(is_wanted)).await;
        assert_eq!((&*sample.tenant, sample.time > 1000), ("docs", true));
    };
    let wait_for_error = async |text: &str| {
        let has_text = |source: &agent_core::status::SourceReport| {
            source.current_error().is_some_and(|error| error.text.contains(text))
        };
        wait_for(text, || agent.context.status.sources().into_iter().find(has_text)).await.tenant.map(String::from)
    };
    for (name, value) in [("chosen", 7.0), ("kube_pod_info", 1.0), ("kube_deployment_spec_replicas", 3f64)] {
        wait_for_sample(name, value.to_bits()).await;
    }
    assert_eq!(wait_for_error("cannot be read").await.as_deref(), Some("docs"));
    delete.send_replace(());
    wait_for_sample("kube_pod_info", STALE_NAN_BITS).await;
    wait_for_sample("chosen", STALE_NAN_BITS).await;
    assert_eq!(wait_for_error("nodes/metrics").await, None);
    agent.stop().await;
    assert!(agent.server.samples().iter().all(|sample| sample.labels.metric_name() != "container_threads"));
}

#[test]
fn mistakes_are_reported_by_key() {
    let text = "cadvisor: {interval: 0s, url: 'kubelet'}\npod_state: {cgroup: a}\nmonitors: {trusted: []}";
    let file = ConfigFile::parse("agent.yaml", text);
    PodMetrics::read(&file.root(), &ScrapeDefaults::default());
    let keys: Vec<_> = file.finish().into_iter().map(|finding| finding.key).collect();
    assert_eq!(keys, ["cadvisor", "cadvisor.interval", "cadvisor.url", "pod_state.cgroup", "monitors.trusted"]);
}

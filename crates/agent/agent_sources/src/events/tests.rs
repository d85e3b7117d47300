//! Events from a stand-in for the API server.

use super::ClusterEvents;
use super::event::ClusterEvent;
use super::start_failures::list_start_failures;
use crate::logs::SourceJob;
use crate::pod_metrics::test_objects::{merge, pod};
use agent_core::context::TenantPolicy;
use axum::Router;
use axum::http::{StatusCode, Uri};
use discovery::{DiscoveryHub, KubernetesAccess, Pod};
use serde::Deserialize;
use serde_json::{Value, json};
use source_fixture::{AgentFixture, read_settings, serve_routes, wait_for};

/// A warning about the pod `web-1`, with the changes of a JSON merge patch.
fn event(name: &str, patch: Value) -> Value {
    let event = json!({
        "metadata": {"namespace": "docs", "name": name, "uid": name},
        "involvedObject": {"kind": "Pod", "namespace": "docs", "name": "web-1", "uid": "12ab-34cd"},
        "type": "Warning", "reason": "Failed", "message": name,
        "lastTimestamp": "2026-01-01T00:00:00Z", "eventTime": null,
    });
    merge(event, patch)
}

/// Without `events`, the agent lacks the right to read them.
async fn answer_api(uri: Uri, events: Option<Vec<Value>>) -> Result<String, StatusCode> {
    if uri.query().unwrap_or_default().contains("watch=true") {
        std::future::pending::<()>().await;
    }
    let items = match uri.path().rsplit('/').next() {
        Some("events") => json!(events.ok_or(StatusCode::FORBIDDEN)?),
        Some("pods") => json!([pod("docs", json!({}))]),
        Some("deployments") => json!([{"metadata": {"namespace": "docs", "name": "wiki"}}]),
        _ => json!([]),
    };
    Ok(json!({"metadata": {"resourceVersion": "1"}, "items": items}).to_string())
}

async fn start_events(agent: &AgentFixture, events: Option<Vec<Value>>) {
    let url = serve_routes(Router::new().fallback(move |uri| answer_api(uri, events.clone()))).await;
    let (access, source) = read_settings(&format!("api_server: '{url}'"), |section| {
        (KubernetesAccess::read(section), ClusterEvents::read(section, true).unwrap())
    });
    source.start(&agent.context, &DiscoveryHub::new(&agent.context.node, &agent.context.status, access));
}

async fn count_sent_lines(agent: &AgentFixture) -> u64 {
    wait_for("lines", || agent.context.status.sources().iter().map(|source| source.rows).find(|rows| *rows > 0)).await
}

#[tokio::test]
async fn each_occurrence_is_one_line_of_its_namespace_and_workload() {
    let node = json!({"kind": "Node", "namespace": null});
    let mut events = vec![
        event("a", json!({})),
        event("b", json!({"type": "Normal", "involvedObject": {"kind": "Deployment", "name": "wiki"}})),
        event("c", json!({"metadata": {"namespace": "default"}, "involvedObject": node})),
        event("d", json!({"involvedObject": node})),
        event("e", json!({"involvedObject": {"namespace": "other"}, "message": "é".repeat(5000)})),
    ];
    let mut agent = AgentFixture::start().await;
    let other = AgentFixture::start().await;
    start_events(&agent, Some(events.clone())).await;
    start_events(&other, Some(events.clone())).await;

    let mut lines = agent.wait_for_lines(5).await;
    lines.sort_by(|a, b| a.metadata.cmp(&b.metadata));
    let owners: Vec<_> =
        lines.iter().map(|one| format!("{}/{}", one.tenant, one.labels.value("service_name"))).collect();
    assert_eq!(owners, ["docs/web", "docs/wiki", "/kubernetes", "docs/kubernetes", "docs/web"]);
    assert_eq!(lines[0].line, r#"level=warn msg="a" reason="Failed" kind="Pod" name="web-1" count=1"#);
    assert!(lines[4].line.len() < 1200);
    // The server returns equal lines once.
    assert!(other.wait_for_lines(5).await.iter().all(|line| lines.contains(line)));

    agent.crash().await;
    agent.reopen();
    events[0] = event("a", json!({"series": {"count": 2, "lastObservedTime": "2026-01-01T00:01:00.000000Z"}}));
    start_events(&agent, Some(events)).await;
    assert_eq!(count_sent_lines(&agent).await, 1);
    assert_eq!(agent.wait_for_lines(6).await[5].time - lines[0].time, 60_000_000_000);
    assert_eq!(agent.context.outbox.positions("event/").len(), 5);
}

async fn start_job(agent: &AgentFixture, format: &str, events: Vec<Value>) {
    let url = serve_routes(Router::new().fallback(move |uri| answer_api(uri, Some(events.clone())))).await;
    let access = read_settings(&format!("api_server: '{url}'"), KubernetesAccess::read);
    let text = format!("{{job_name: e, kubernetes_events: {{labels: {{job: k8s}}, log_format: {format}}}}}");
    let hub = DiscoveryHub::new(&agent.context.node, &agent.context.status, access);
    read_settings(&text, SourceJob::read).unwrap().start(&agent.context, &hub, &[]).unwrap();
}

#[tokio::test]
async fn a_job_writes_the_fields_of_alloy_and_continues_after_a_crash() {
    let at = |name, minute: u8| {
        event(
            name,
            json!({"count": 2, "source": {"component": "kubelet"}, "lastTimestamp": format!("2026-01-01T00:0{minute}:00Z")}),
        )
    };
    let mut agent = AgentFixture::start().await;
    start_job(&agent, "logfmt", vec![at("b", 2), at("a", 1)]).await;
    let lines = agent.wait_for_lines(2).await;
    assert_eq!(
        lines[0].line,
        r#"name=web-1 kind=Pod sourcecomponent=kubelet reason=Failed type=Warning count=2 msg="a" "#
    );
    assert_eq!([lines[0].labels.value("job"), lines[0].labels.value("namespace")], ["k8s", "docs"]);

    agent.crash().await;
    agent.reopen();
    start_job(&agent, "json", vec![at("a", 1), at("c", 3)]).await;
    assert_eq!(count_sent_lines(&agent).await, 1);
    let want = r#"{"count":2,"kind":"Pod","msg":"c","name":"web-1","reason":"Failed","sourcecomponent":"kubelet","type":"Warning"}"#;
    assert_eq!(agent.wait_for_lines(3).await[2].line, want);
}

#[tokio::test]
async fn a_missing_right_is_no_failure() {
    let agent = AgentFixture::start().await;
    start_events(&agent, None).await;
    let find_answered = || {
        let mut sources = agent.context.status.sources().into_iter();
        sources.find(|one| one.name == "/api/v1/events" && (one.last_success.is_some() || one.last_error.is_some()))
    };
    assert_eq!(wait_for("a response", find_answered).await.last_error, None);
}

#[test]
fn a_pod_that_cannot_start_has_a_reason() {
    let waiting =
        |reason| json!({"containerStatuses": [{"state": {"waiting": {"reason": reason, "message": "no key"}}}]});
    let pending = json!({"phase": "Pending"});
    let no_volume = event("no volume", json!({}));
    let pulling = event("a", json!({"type": "Normal", "reason": "Pulling", "lastTimestamp": "2026-01-01T00:00:01Z"}));

    for (status, events, want) in [
        (waiting("CreateContainerConfigError"), vec![], Some("no key")),
        (waiting("CrashLoopBackOff"), vec![no_volume.clone()], None),
        (pending.clone(), vec![no_volume.clone()], Some("no volume")),
        (pending.clone(), vec![pulling, no_volume], None),
        (pending.clone(), vec![event("a", json!({"reason": "FailedScheduling"}))], None),
        (pending, vec![event("a", json!({"metadata": {"namespace": "other"}}))], None),
    ] {
        let pods = [Pod::deserialize(&pod("docs", json!({"status": status}))).unwrap()];
        let events: Vec<_> = events.iter().map(|event| ClusterEvent::deserialize(event).unwrap()).collect();
        let set = list_start_failures(pods.iter(), events.iter(), &TenantPolicy::default());
        let found = set.lines("kube_pod_start_failure_info", &["job", "namespace", "pod"]).pop();
        assert_eq!(found, want.map(|reason| format!("docs reason={reason},service_name=web 1")), "{status}");
    }
}

//! The job for pods, and Promtail's jobs for them.

use super::agent::{FileAgent, labels_text};
use axum::body::Body;
use axum::http::Uri;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::time::Duration;

const LOG: &str = "pods/shop_web-1_u1/app/0.log";
const TENANT_BY_LABEL: &str =
    "tenants: {relabel_configs: [{source_labels: [__meta_kubernetes_pod_label_org], target_label: __tenant_id__}]}";

/// An API server with these pods, which never change.
async fn serve_pods(pods: &[Value]) -> Option<String> {
    let list = json!({"metadata": {"resourceVersion": "1"}, "items": pods}).to_string();
    let respond = async move |uri: Uri| match uri.query().is_some_and(|query| query.contains("watch=")) {
        true => Body::from_stream(futures::stream::pending::<Result<String, Infallible>>()),
        false => Body::from(list),
    };
    Some(source_fixture::serve_routes(axum::Router::new().fallback(respond)).await)
}

fn pod(image: &str, more_metadata: Value) -> Value {
    let mut metadata = json!({"namespace": "shop", "name": "web-1", "uid": "u1"});
    more_metadata.as_object().into_iter().flatten().for_each(|(key, value)| metadata[key] = value.clone());
    json!({"metadata": metadata, "spec": {"nodeName": "node-1", "containers": [{"name": "app", "image": image}]}})
}

fn cri(tag: &str, message: &str) -> String {
    format!("2026-12-26T10:10:10.5Z stdout {tag} {message}\n")
}

async fn agent_with(keys: &str, pods: &[Value]) -> FileAgent {
    let mut agent = FileAgent::new(&format!("pods: {{path: DIRpods, {keys}}}\n")).await;
    agent.api_url = serve_pods(pods).await;
    agent
}

#[tokio::test]
async fn lines_get_the_tenant_labels_and_time_of_their_pod() {
    let owner = json!([{"kind": "ReplicaSet", "name": "web-5d9c7b8f6d", "controller": true}]);
    let metadata = json!({"labels": {"team.io/name": "a", "namespace": "bank"}, "ownerReferences": owner});
    let mut agent = agent_with("pod_labels: [team.io/name, namespace]", &[pod("web:1", metadata)]).await;
    agent.append(LOG, cri("F", "hello"));
    agent.start();
    let line = agent.find_line("hello").await;
    let labels =
        "container=app image=web:1 namespace=shop node=node-1 pod=web-1 service_name=web stream=stdout team_io_name=a";
    assert_eq!(
        (line.tenant.as_str(), labels_text(&line).as_str(), line.time),
        ("shop", labels, 1_798_279_810_500_000_000)
    );
}

#[tokio::test]
async fn the_path_is_enough_without_the_api_server() {
    let mut agent = FileAgent::new("pods: {path: DIRpods, keep_prefix: true}").await;
    agent.append(LOG, cri("F", "hello"));
    agent.start();
    let line = agent.find_line(cri("F", "hello").trim_end()).await;
    assert!(labels_text(&line).starts_with("container=app namespace=shop node=node-1 pod=web-1 service_name=app"));
    assert_eq!(line.tenant, "shop");
}

#[tokio::test]
async fn a_tenant_that_depends_on_the_pod_is_awaited_and_then_saved() {
    let mut agent = agent_with("", &[]).await;
    agent.config += TENANT_BY_LABEL;
    agent.append(LOG, cri("F", "early"));
    agent.start();
    agent.wait_for_file(LOG, |file| file.lag_bytes > 0).await;
    agent.fixture.stop().await;
    assert_eq!(agent.fixture.server.lines(), []);
    agent.api_url = serve_pods(&[pod("web:1", json!({"labels": {"org": "psf"}}))]).await;
    agent.start();
    assert_eq!(agent.find_line("early").await.tenant, "psf");
    agent.fixture.stop().await;
    agent.api_url = serve_pods(&[]).await;
    agent.append(LOG, cri("F", "late"));
    agent.start();
    let line = agent.find_line("late").await;
    assert_eq!((line.tenant.as_str(), line.labels.value("image")), ("psf", "web:1"));
}

#[tokio::test]
async fn the_deleted_log_of_a_pod_that_never_becomes_known_is_counted() {
    let mut agent = agent_with("relabel_configs: [{source_labels: [image], regex: secret, action: drop}]", &[]).await;
    agent.limits.max_pod_wait = Duration::ZERO;
    agent.append(LOG, cri("F", "whose"));
    agent.start();
    agent.wait_for_file(LOG, |file| file.lag_bytes > 0).await;
    std::fs::remove_dir_all(agent.path("pods/shop_web-1_u1")).unwrap();
    assert_eq!(agent.wait_for_loss("unknown_pod").await, (None, cri("F", "whose").len() as u64));
    agent.wait_for_positions("file/", 0).await;
}

#[tokio::test]
async fn a_static_pod_is_found_by_its_mirror() {
    let metadata =
        json!({"uid": "other", "annotations": {"kubernetes.io/config.mirror": "u1"}, "labels": {"app": "etcd"}});
    let mut agent = agent_with("", &[pod("etcd:3", metadata)]).await;
    agent.append(LOG, cri("F", "hello"));
    agent.start();
    assert_eq!(agent.find_line("hello").await.labels.value("service_name"), "etcd");
}

#[tokio::test]
async fn a_record_may_span_the_kubelets_files() {
    let mut agent = agent_with("", &[pod("web:1", json!({}))]).await;
    agent.append(
        &format!("{LOG}.20261226-101010.gz"),
        encoding::gzip::compress((cri("F", "old") + &cri("P", "a")).as_bytes()),
    );
    let last = cri("F", "c");
    agent.append(&format!("{LOG}.20261226-101020"), cri("P", "b") + &last[..10]);
    agent.append(LOG, &last[10..]);
    agent.start();
    assert_eq!(agent.wait_for_texts(2).await, ["old", "abc"]);
}

#[tokio::test]
async fn a_partial_line_ends_with_its_container() {
    let mut restarted = pod("web:1", json!({}));
    restarted["status"] = json!({"containerStatuses": [{"name": "app", "restartCount": 1}]});
    let mut agent = agent_with("", &[restarted]).await;
    agent.append(LOG, cri("P", "last ") + cri("P", "words").trim_end());
    agent.start();
    agent.find_line("last words").await;
}

#[tokio::test]
async fn a_pod_that_is_deleted_at_once_loses_nothing() {
    let mut agent = agent_with("", &[pod("web:1", json!({}))]).await;
    agent.append("pods/a_b_c/d/0.log", cri("F", "running"));
    agent.start();
    agent.find_line("running").await;
    agent.append(LOG, "");
    agent.wait_for_file(LOG, |file| file.last_success.is_some()).await;
    agent.append(LOG, cri("F", "brief"));
    std::fs::remove_dir_all(agent.path("pods/shop_web-1_u1")).unwrap();
    assert_eq!(agent.find_line("brief").await.labels.value("image"), "web:1");
}

#[tokio::test]
async fn traefiks_access_log_gets_a_limited_number_of_label_values() {
    for keeps_prefix in [false, true] {
        let keys = format!("keep_prefix: {keeps_prefix}, max_label_values: 2");
        let mut agent = agent_with(&keys, &[pod("traefik:v3", json!({}))]).await;
        let access = |service| cri("F", &json!({"DownstreamStatus": 404, "ServiceName": service}).to_string());
        agent.append(LOG, ["a", "b", "c"].map(access).concat() + &cri("F", "level=info"));
        agent.start();
        let lines = agent.fixture.wait_for_lines(4).await;
        let values = |name| lines.iter().map(|line| line.labels.value(name)).collect::<Vec<_>>();
        assert_eq!((values("status"), values("service")), (vec!["404", "404", "404", ""], vec!["a", "b", "", ""]));
        assert_eq!(lines[2].metadata.value("service"), "c");
    }
}

#[tokio::test]
async fn an_annotation_in_promtails_rules_leads_to_no_other_namespace() {
    let rule = "{source_labels: [__meta_kubernetes_pod_annotation_hash], target_label: __path__, replacement: 'DIRpods/*$1/*/*.log'}";
    let job = format!(
        "{{job_name: pods, kubernetes_sd_configs: [{{role: pod}}], relabel_configs: [{rule}], pipeline_stages: [{{cri: {{}}}}]}}"
    );
    let mut agent = FileAgent::new(&format!("logs: [{job}]")).await;
    agent.api_url = serve_pods(&[pod("web:1", json!({"annotations": {"hash": "*"}}))]).await;
    agent.append("pods/bank_vault_u2/app/0.log", cri("F", "secret"));
    agent.append(LOG, cri("F", "0"));
    agent.start();
    agent.stop_with_numbers(1).await;
    assert_eq!(agent.find_line("0").await.tenant, "shop");
}

#[tokio::test]
async fn a_label_set_that_a_pod_has_lost_gets_no_more_lines() {
    let config = |label: &str| {
        format!(
            "logs: [{{job_name: pods, read_per_label_set: true, kubernetes_sd_configs: [{{role: pod}}], relabel_configs: [
               {{target_label: __path__, replacement: 'DIR{LOG}'}},
               {{source_labels: [__meta_kubernetes_pod_container_{label}], target_label: app}}]}}]"
        )
    };
    let mut pod = pod("a", json!({}));
    pod["spec"]["containers"] = json!([{"name": "a", "image": "c"}, {"name": "b", "image": "c"}]);
    let mut agent = FileAgent::new(&config("name")).await;
    agent.api_url = serve_pods(&[pod]).await;
    agent.write(LOG, 0..1);
    agent.start();
    agent.wait_for_texts(2).await;
    agent.fixture.stop().await;

    agent.config = config("image");
    agent.start();
    let count_files = || agent.fixture.context.status.sources().iter().filter(|source| source.kind == "file").count();
    source_fixture::wait_for("one log", || (count_files() == 1).then_some(())).await;
    agent.write(LOG, 1..2);
    assert_eq!(agent.find_line("1").await.labels.value("app"), "c");
    agent.fixture.stop().await;
    assert_eq!(agent.fixture.server.lines().len(), 3);
}

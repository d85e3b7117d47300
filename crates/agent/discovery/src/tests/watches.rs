//! List and watch against a mock API server.

use super::mock_server::{MockRequest, MockServer};
use super::*;
use crate::{PodIndex, Service};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::time::Instant;

struct PodWatchFixture {
    server: MockServer,
    agent: HubFixture,
    pods: watch::Receiver<PodIndex>,
}

impl PodWatchFixture {
    async fn start(timing: DiscoveryTiming) -> PodWatchFixture {
        let server = MockServer::on_loopback().await;
        let agent = HubFixture::new(KubernetesAccess::at_url(&server.url(), Some("n1")), timing);
        PodWatchFixture { pods: agent.hub.watch_pods(), server, agent }
    }

    async fn expect_list(&self) -> MockRequest {
        let request = self.server.next().await;
        assert_eq!(request.url.query(), Some("fieldSelector=spec.nodeName%3Dn1&resourceVersion=0"));
        request
    }

    async fn expect_watch(&self, version: &str) -> MockRequest {
        let request = self.server.next().await;
        assert!(request.is_watch(), "{}", request.url);
        assert_eq!(request.parameter("resourceVersion"), version);
        assert_eq!(request.parameter("fieldSelector"), "spec.nodeName=n1");
        assert_eq!(request.parameter("allowWatchBookmarks"), "true");
        assert!((300..600).contains(&request.parameter("timeoutSeconds").parse::<u32>().unwrap()));
        request
    }

    /// Answers the list, and returns the open watch.
    async fn serve(&self, pods: &[Value], version: u32) -> MockRequest {
        self.expect_list().await.respond(200, &list(pods, version)).await;
        self.expect_watch(&version.to_string()).await.begin(200).await
    }

    async fn wait_for_live(&self, names: &[&str]) -> PodIndex {
        let has_names = |index: &PodIndex| index.live().map(|pod| pod.metadata.name.as_str()).eq(names.iter().copied());
        wait_until(&self.pods, |index| index.is_synced && has_names(index)).await
    }
}

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

#[tokio::test]
async fn all_jobs_share_one_watch_that_lists_again_only_after_410() {
    let fixture = PodWatchFixture::start(QUICK).await;
    let hub = &fixture.agent.hub;
    let scraped = hub.watch_targets("a", &DiscoveryConfig::node_pods());
    let own_node = "kubernetes_sd_configs: [{role: pod, selectors: [{role: pod, field: spec.nodeName=n1}]}]";
    let logged = hub.watch_log_targets("b", &read_job(own_node));
    let mut watch = fixture.serve(&[pod("a", "10.0.0.1", 1), pod("b", "10.0.0.2", 2)], 10).await;
    watch.send_event("ADDED", &pod("c", "10.0.0.3", 11)).await;
    wait_for_addresses(&scraped, &["10.0.0.1", "10.0.0.2", "10.0.0.3"]).await;
    wait_for_addresses(&logged, &["10.0.0.1", "10.0.0.2", "10.0.0.3"]).await;
    let before = fixture.wait_for_live(&["a", "b", "c"]).await;

    watch.send_event("BOOKMARK", &json!({"metadata": {"resourceVersion": "20"}})).await;
    watch.write(r#"{"type":"DELETED","object":{"meta"#).await;
    drop(watch);
    fixture.expect_watch("20").await.respond(503, &json!({})).await;
    let mut watch = fixture.expect_watch("20").await.begin(200).await;
    watch.send_event("ERROR", &json!({"kind": "Status", "code": 410, "message": "too old"})).await;
    drop(fixture.serve(&[pod("a", "10.0.0.1", 1)], 30).await);
    fixture.expect_watch("30").await.respond(410, &json!({})).await;
    let _watch = fixture.serve(&[pod("a", "10.0.0.1", 1)], 40).await;

    wait_for_addresses(&scraped, &["10.0.0.1"]).await;
    let after = fixture.wait_for_live(&["a"]).await;
    assert!(Arc::ptr_eq(before.by_uid("uid-a").unwrap(), after.by_uid("uid-a").unwrap()));
    assert!(after.by_uid("uid-b").unwrap().is_deleted);
    assert_eq!((fixture.agent.board.sources().len(), fixture.agent.errors()), (1, vec![]));
}

#[tokio::test]
async fn a_silent_watch_is_opened_again_without_a_list() {
    let fixture = PodWatchFixture::start(DiscoveryTiming { max_watch_silence: Duration::from_secs(2), ..QUICK }).await;
    let _silent = fixture.serve(&[], 10).await;
    fixture.expect_watch("10").await;
}

#[tokio::test]
async fn failures_and_watches_that_end_at_once_get_growing_pauses() {
    let fixture = PodWatchFixture::start(DiscoveryTiming { max_retry: NEVER, ..QUICK }).await;
    let begun = Instant::now();
    for _ in 0..3 {
        fixture.expect_list().await.respond(500, &json!({})).await;
    }
    drop(fixture.serve(&[], 10).await);
    for _ in 0..4 {
        fixture.expect_watch("10").await.begin(200).await;
    }
    assert!(begun.elapsed() >= SHORT * 127 / 2);
}

#[tokio::test]
async fn retry_after_is_obeyed() {
    let fixture = PodWatchFixture::start(QUICK).await;
    let begun = Instant::now();
    fixture.expect_list().await.write("HTTP/1.1 429 Busy\r\nRetry-After: 1\r\nConnection: close\r\n\r\n").await;
    fixture.expect_list().await;
    assert!(begun.elapsed() >= Duration::from_secs(1));
}

#[tokio::test]
async fn a_refusal_names_the_missing_right() {
    let fixture = PodWatchFixture::start(QUICK).await;
    fixture.expect_list().await.respond(403, &json!({"message": "User \"agent\" cannot list"})).await;
    let error = fixture.agent.wait_for_error(r#"list and watch on pods (API group "") in a ClusterRole"#).await;
    assert!(error.ends_with("User \"agent\" cannot list") && !fixture.pods.borrow().is_synced);
    let _watch = fixture.serve(&[], 10).await;
    fixture.agent.wait_for_no_error().await;
}

#[tokio::test]
async fn a_list_that_is_cut_off_deletes_nothing() {
    let fixture = PodWatchFixture::start(QUICK).await;
    let mut watch = fixture.serve(&[pod("a", "", 1), pod("b", "", 2)], 10).await;
    watch.write("<html>").await;
    let start = format!(r#"{{"metadata":{{"resourceVersion":"20"}},"items":[{}"#, pod("c", "", 3));
    fixture.expect_list().await.begin(200).await.write(start).await;
    let _again = fixture.expect_list().await;
    fixture.wait_for_live(&["a", "b", "c"]).await;
}

#[tokio::test]
async fn a_bad_object_does_not_affect_the_others() {
    let fixture = PodWatchFixture::start(QUICK).await;
    let mut wrong_type = pod("bad", "", 1);
    wrong_type["spec"]["containers"] = json!("none");
    let mut many_labels = pod("many", "", 2);
    many_labels["metadata"]["labels"] = (0..501).map(|number| (number.to_string(), "")).collect();
    let mut long_image = pod("long", "", 4);
    long_image["spec"]["containers"][0]["image"] = json!("x".repeat(200_000));
    let mut bulky = pod("bulky", "", 3);
    bulky["metadata"]["annotations"] = json!({"large": "x".repeat(200_000), "small": "y"});
    let mut watch = fixture.serve(&[wrong_type, many_labels.clone(), long_image, bulky], 10).await;
    fixture.agent.wait_for_error("3 invalid object(s), such as shop/bad").await;

    watch.write(format!(r#"{{"type":"ADDED","object":{{"x":"{}"}}}}"#, "x".repeat(17 << 20))).await;
    let nested = format!("{}{}", "[".repeat(9000), "]".repeat(9000));
    watch.write(format!(r#"{{"type":"ADDED","object":{{"metadata":{{"name":"deep"}},"x":{nested}}}}}"#)).await;
    watch.send_event("MODIFIED", &pod("bad", "", 11)).await;
    watch.send_event("DELETED", &pod("long", "", 12)).await;
    watch.send_event("DELETED", &many_labels).await;
    let index = fixture.wait_for_live(&["deep", "bad", "bulky"]).await;
    fixture.agent.wait_for_no_error().await;
    let metadata = &index.by_uid("uid-bulky").unwrap().metadata;
    assert_eq!((metadata.annotation("large"), metadata.annotation("small")), (Some(""), Some("y")));
}

#[tokio::test]
async fn a_pod_that_came_and_went_is_found_by_uid_but_not_by_address() {
    let fixture = PodWatchFixture::start(QUICK).await;
    let logged = fixture.agent.hub.watch_log_targets("logs", &DiscoveryConfig::node_pods());
    let mut watch = fixture.serve(&[], 10).await;
    watch.send_event("ADDED", &pod("brief", "", 11)).await;
    watch.send_event("DELETED", &pod("brief", "10.0.0.1", 12)).await;
    watch.send_event("ADDED", &pod("next", "", 13)).await;
    let index = fixture.wait_for_live(&["next"]).await;
    let brief = index.by_log_folder("shop", "brief", "uid-brief").unwrap();
    assert!(brief.is_deleted && brief.status.pod_ip == "10.0.0.1" && index.by_ip(ip("10.0.0.1")).is_none());
    wait_until(&logged, |set| values_of(set, "__meta_kubernetes_pod_name") == ["brief", "next"]).await;
}

#[tokio::test]
async fn a_replaced_pod_is_forgotten_later() {
    let timing = DiscoveryTiming { deleted_retention: Duration::from_millis(50), ..QUICK };
    let fixture = PodWatchFixture::start(timing).await;
    let mut watch = fixture.serve(&[pod("db-0", "", 1)], 10).await;
    let mut successor = pod("db-0", "", 11);
    successor["metadata"]["uid"] = json!("second");
    watch.send_event("ADDED", &successor).await;
    wait_until(&fixture.pods, |index| index.iter().map(|pod| pod.metadata.uid.as_str()).eq(["second"])).await;
}

#[tokio::test]
async fn changes_in_quick_succession_are_published_together() {
    let fixture = PodWatchFixture::start(DiscoveryTiming { coalescing: NEVER, ..QUICK }).await;
    let mut watch = fixture.serve(&[], 10).await;
    fixture.wait_for_live(&[]).await;
    watch.send_event("ADDED", &pod("a", "", 11)).await;
    watch.send_event("ADDED", &pod("b", "", 12)).await;
    drop(watch);
    assert_eq!(wait_until(&fixture.pods, |index| index.live().count() > 0).await.live().count(), 2);
}

#[tokio::test]
async fn a_missing_custom_resource_is_empty_until_it_is_installed() {
    let server = MockServer::on_loopback().await;
    let agent = HubFixture::new(KubernetesAccess::at_url(&server.url(), None), QUICK);
    let mut objects = agent.hub.watch_objects::<Service>("/apis/monitoring.coreos.com/v1/servicemonitors", None);
    server.next().await.respond(404, &json!({})).await;
    source_fixture::wait_for("a list", || objects.current().synced()).await;
    assert!(agent.errors().is_empty());
    server.next().await.respond(200, &list(&[json!({"metadata": {"namespace": "a", "name": "b"}})], 5)).await;
    source_fixture::wait_for("the object", || objects.current().get("a", "b").cloned()).await;
}

#[test]
fn an_address_or_a_mirror_uid_cannot_be_claimed_by_another_pod() {
    let build = |name: &str, address: &str, section: &str, key: &str, value: Value| {
        let mut pod = pod(name, address, 1);
        pod[section][key] = value;
        serde_json::from_value::<crate::Pod>(pod).unwrap()
    };
    let mirror = json!({"kubernetes.io/config.mirror": "hash"});
    let index = PodIndex::from_pods([
        build("copy", "", "metadata", "annotations", mirror.clone()),
        build("static", "", "metadata", "annotations", mirror),
        build("host", "10.0.0.1", "spec", "hostNetwork", json!(true)),
        build("done", "10.0.0.2", "status", "phase", json!("Succeeded")),
        build("new", "10.0.0.3", "status", "podIPs", json!([{"ip": "10.0.0.3"}, {"ip": "fd00::3"}])),
        build("old", "10.0.0.3", "metadata", "deletionTimestamp", json!("2026-01-01T00:00:00Z")),
    ]);
    let owner = |address| index.by_ip(ip(address)).map(|pod| pod.metadata.name.as_str());
    let addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "fd00::3", "::ffff:10.0.0.3"];
    assert_eq!(addresses.map(owner), [None, None, Some("new"), Some("new"), Some("new")]);
    assert_eq!(index.by_log_folder("shop", "static", "hash").unwrap().metadata.uid, "uid-static");
    assert!(index.by_log_folder("kube-system", "static", "hash").is_none());
}

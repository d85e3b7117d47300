//! The targets of each Kubernetes role.

use super::mock_server::MockServer;
use super::*;
use model::Labels;
use std::sync::{Arc, Mutex};

/// An API server with fixed objects, which ignores selectors and refuses the namespace `closed`.
struct ClusterFixture {
    agent: HubFixture,
    lists: Arc<Mutex<Vec<String>>>,
}

impl ClusterFixture {
    async fn start(node: Option<&str>, objects: Value) -> ClusterFixture {
        let server = MockServer::on_loopback().await;
        let agent = HubFixture::new(KubernetesAccess::at_url(&server.url(), node), QUICK);
        let lists = Arc::default();
        tokio::spawn(serve_objects(server, objects, Arc::clone(&lists)));
        ClusterFixture { agent, lists }
    }

    fn watch(&self, entry: &str) -> watch::Receiver<TargetSet> {
        self.agent.hub.watch_targets("job", &read_job(&format!("kubernetes_sd_configs: [{entry}]")))
    }

    async fn targets(&self, entry: &str) -> TargetSet {
        wait_until(&self.watch(entry), |set| set.is_synced).await
    }
}

async fn serve_objects(server: MockServer, objects: Value, lists: Arc<Mutex<Vec<String>>>) {
    let mut watches = Vec::new();
    loop {
        let request = server.next().await;
        let path = request.url.path().to_owned();
        if request.is_watch() {
            watches.push(request.begin(200).await);
        } else if path.contains("/closed/") {
            request.respond(403, &json!({})).await;
        } else {
            let selectors = ["labelSelector", "fieldSelector"].map(|name| request.parameter(name)).join(" ");
            lists.lock().unwrap().push(format!("{path} {}", selectors.trim()));
            let items = objects[path.rsplit('/').next().unwrap()].as_array().cloned().unwrap_or_default();
            request.respond(200, &list(&items, 1)).await;
        }
    }
}

/// `expected` has the labels without `__meta_kubernetes_`, separated by white space.
#[track_caller]
fn check_labels(target: &Labels, expected: &str) {
    let show = |(name, value): (&str, &str)| format!("{}={value}", name.trim_start_matches("__meta_kubernetes_"));
    let mut found: Vec<_> = target.iter().map(show).collect();
    let mut expected: Vec<_> = expected.split_whitespace().collect();
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
}

const WEB_POD_LABELS: &str = "namespace=shop pod_name=web pod_uid=uid-web pod_ip=10.0.0.1 pod_node_name=n1
    pod_phase=Running pod_ready=true pod_label_a_b=c pod_labelpresent_a_b=true pod_controller_kind=ReplicaSet
    pod_controller_name=web-1 pod_container_name=app pod_container_image=app:1 pod_container_init=false";
const HTTP_PORT_LABELS: &str =
    "pod_container_port_name=http pod_container_port_number=80 pod_container_port_protocol=TCP";

fn shop() -> Value {
    let mut web = pod("web", "10.0.0.1", 1);
    web["metadata"]["labels"] = json!({"a/b": "c"});
    web["metadata"]["ownerReferences"] = json!([{"kind": "ReplicaSet", "name": "web-1", "controller": true}]);
    web["spec"]["initContainers"] = json!([{"name": "init"}]);
    web["spec"]["containers"][0]["ports"] =
        json!([{"name": "http", "containerPort": 80, "protocol": "TCP"}, {"containerPort": 90}]);
    web["status"]["conditions"] = json!([{"type": "Ready", "status": "True", "lastProbeTime": null}]);
    web["status"]["containerStatuses"] = json!([{"name": "app", "containerID": "cri://1"}]);
    let mut done = pod("done", "10.0.0.9", 1);
    done["status"]["phase"] = json!("Failed");
    let ready = json!({"ready": true, "serving": true, "terminating": false});
    let endpoints = json!([
        {"addresses": ["10.0.0.1"], "nodeName": "n1", "conditions": ready, "targetRef": {"kind": "Pod", "name": "web"}},
        {"addresses": ["10.0.0.2"], "nodeName": "n2"},
        {"addresses": ["10.0.0.3"], "nodeName": "n1", "conditions": {"ready": false, "terminating": true}},
        {"addresses": ["192.0.2.1"]},
        {"addresses": ["192.0.2.2"]},
    ]);
    json!({
        "pods": [web, done, pod("pending", "", 1)],
        "nodes": [{"metadata": {"name": "n1", "annotations": {"x": ""}}, "status": {
            "addresses": [{"type": "Hostname", "address": "n1"}, {"type": "InternalIP", "address": "192.0.2.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}}],
        "namespaces": [{"metadata": {"name": "shop", "labels": {"team": "t"}}}],
        "services": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {"type": "ClusterIP",
            "clusterIP": "10.96.0.5", "ipFamilies": ["IPv4", "IPv6"], "ports": [{"name": "http", "port": 8080}]}}],
        "endpointslices": [
            slice("shop", "web-4", "IPv4", endpoints),
            slice("shop", "web-6", "IPv6", json!([{"addresses": ["fd00::1"], "nodeName": "n1"}])),
            slice("shop", "empty", "IPv4", Value::Null),
        ],
        "ingresses": [{"metadata": {"namespace": "shop", "name": "in"}, "spec": {"tls": [{"hosts": ["*.a.test"]}],
            "rules": [{"host": "b.a.test", "http": {"paths": [{"path": "/api"}]}}, {"host": "c.b.a.test"}]}}],
    })
}

fn slice(namespace: &str, name: &str, family: &str, endpoints: Value) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name, "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": family, "endpoints": endpoints, "ports": [{"name": "http", "port": 80}]})
}

#[tokio::test]
async fn pods_have_a_target_for_each_port_and_logs_also_get_those_without_an_address() {
    let cluster = ClusterFixture::start(Some("n1"), shop()).await;
    let set = cluster.targets("{role: pod, attach_metadata: {node: true, namespace: true}}").await;
    assert_eq!(values_of(&set, "__address__"), ["10.0.0.1", "10.0.0.1:80", "10.0.0.1:90"]);
    let own = "__address__=10.0.0.1:80 pod_container_id=cri://1 node_name=n1 node_annotationpresent_x=true
        namespace_label_team=t namespace_labelpresent_team=true";
    check_labels(&set.targets[1], &format!("{WEB_POD_LABELS} {HTTP_PORT_LABELS} {own}"));
    assert_eq!(set.targets[0].value("__meta_kubernetes_pod_container_init"), "true");
    let logged = cluster.agent.hub.watch_log_targets("logs", &DiscoveryConfig::node_pods());
    wait_for_addresses(&logged, &["10.0.0.1", "10.0.0.1:80", "10.0.0.1:90", "10.0.0.9", ""]).await;
}

#[tokio::test]
async fn nodes_services_and_ingresses_have_the_labels_of_prometheus() {
    let cluster = ClusterFixture::start(Some("n1"), shop()).await;
    check_labels(
        &cluster.targets("{role: node}").await.targets[0],
        "__address__=192.0.2.1:10250 instance=n1 node_name=n1 node_annotationpresent_x=true node_address_Hostname=n1
        node_address_InternalIP=192.0.2.1",
    );
    assert_eq!(*cluster.lists.lock().unwrap(), ["/api/v1/nodes metadata.name=n1"]);
    check_labels(
        &cluster.targets("{role: service}").await.targets[0],
        "__address__=web.shop.svc:8080 namespace=shop service_name=web service_type=ClusterIP
        service_cluster_ip=10.96.0.5 service_port_name=http service_port_number=8080",
    );
    let set = cluster.targets("{role: ingress}").await;
    assert_eq!(values_of(&set, "__meta_kubernetes_ingress_scheme"), ["https", "http"]);
    assert_eq!(values_of(&set, "__meta_kubernetes_ingress_path"), ["/api", "/"]);
}

#[tokio::test]
async fn endpoints_are_served_from_slices() {
    let cluster = ClusterFixture::start(None, shop()).await;
    let set = cluster.targets("{role: endpoints}").await;
    let addresses = ["10.0.0.1:80", "10.0.0.1:90", "10.0.0.2:80", "192.0.2.1:80", "192.0.2.2:80"];
    assert_eq!(values_of(&set, "__address__"), addresses);
    let own = "__address__=10.0.0.1:80 endpoints_name=web service_name=web endpoint_node_name=n1 endpoint_ready=true
        endpoint_port_name=http endpoint_address_target_kind=Pod endpoint_address_target_name=web";
    check_labels(&set.targets[0], &format!("{WEB_POD_LABELS} {HTTP_PORT_LABELS} {own}"));
    let own = "__address__=10.0.0.1:90 endpoints_name=web service_name=web pod_container_port_number=90";
    check_labels(&set.targets[1], &format!("{WEB_POD_LABELS} {own}"));
}

#[tokio::test]
async fn a_node_gets_its_own_endpoints_and_those_with_its_address() {
    let cluster = ClusterFixture::start(Some("n1"), shop()).await;
    let addresses = ["10.0.0.1:80", "10.0.0.1:90", "10.0.0.3:80", "192.0.2.1:80", "[fd00::1]:80"];
    let set = wait_for_addresses(&cluster.watch("{role: endpointslice}"), &addresses).await;
    check_labels(
        &set.targets[2],
        "__address__=10.0.0.3:80 namespace=shop service_name=web endpointslice_name=web-4 endpointslice_port=80
        endpointslice_port_name=http endpointslice_address_type=IPv4 endpointslice_endpoint_node_name=n1
        endpointslice_endpoint_conditions_ready=false endpointslice_endpoint_conditions_terminating=true
        endpointslice_label_kubernetes_io_service_name=web endpointslice_labelpresent_kubernetes_io_service_name=true",
    );
}

#[tokio::test]
async fn a_slice_does_not_get_the_labels_of_a_pod_in_another_namespace() {
    let mut objects = shop();
    let target = json!({"kind": "Pod", "namespace": "shop", "name": "web"});
    objects["endpointslices"] =
        json!([slice("other", "a", "IPv4", json!([{"addresses": ["10.0.0.1"], "targetRef": target}]))]);
    let set = ClusterFixture::start(None, objects).await.targets("{role: endpoints}").await;
    assert_eq!(values_of(&set, "__meta_kubernetes_namespace"), ["other"]);
    assert_eq!(values_of(&set, "__meta_kubernetes_pod_name"), [""]);
}

#[tokio::test]
async fn selectors_go_to_the_server_and_a_closed_namespace_holds_up_no_other() {
    let cluster = ClusterFixture::start(None, shop()).await;
    let selectors =
        "[{role: endpoints, label: a=b, field: metadata.name=web}, {role: pod, field: status.phase=Running}]";
    let targets =
        cluster.watch(&format!("{{role: endpoints, namespaces: {{names: [closed, shop]}}, selectors: {selectors}}}"));
    assert!(!wait_until(&targets, |set| !set.targets.is_empty()).await.is_synced);
    cluster.agent.wait_for_error(r#"endpointslices (API group "discovery.k8s.io") in the namespace closed"#).await;
    let mut lists = cluster.lists.lock().unwrap().clone();
    lists.sort();
    let slices = "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices a=b,kubernetes.io/service-name=web";
    assert_eq!(
        lists,
        ["/api/v1/namespaces/shop/pods status.phase=Running", "/api/v1/namespaces/shop/services ", slices]
    );
}

#[tokio::test]
async fn a_pod_with_many_ports_and_annotations_has_a_bounded_cost() {
    let mut greedy = pod("greedy", "10.0.0.1", 1);
    greedy["metadata"]["annotations"] = (0..5000).map(|number| (number.to_string(), "x".repeat(40))).collect();
    greedy["spec"]["containers"][0]["ports"] = (1..500).map(|port| json!({"containerPort": port})).collect();
    let cluster = ClusterFixture::start(None, json!({"pods": [greedy, pod("modest", "10.0.0.2", 1)]})).await;
    let set = cluster.targets("{role: pod}").await;
    assert!(set.targets.iter().map(|target| target.packed().len()).sum::<usize>() < 520 << 10);
    assert_eq!(values_of(&set, "__address__").last(), Some(&"10.0.0.2"));
    cluster.agent.wait_for_error("shop/greedy has more targets than fit in 512 KiB").await;
}

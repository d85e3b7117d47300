//! Objects and settings for tests, in the form in which the API server and the operator write them.

use agent_core::context::TenantPolicy;
use discovery::{Pod, PodIndex};
use serde::Deserialize;
use serde_json::{Value, json};
use source_fixture::read_settings;

pub const POD_IP: &str = "10.0.1.5";

/// The running pod `web-1`, with the changes of a JSON merge patch.
pub fn pod(namespace: &str, patch: Value) -> Value {
    let ports = json!([{"name": "http", "containerPort": 8000}, {"name": "metrics", "containerPort": 9100}]);
    let labels = json!({"app": "web", "team": "a"});
    let pod = json!({
        "kind": "Pod",
        "metadata": {"namespace": namespace, "name": "web-1", "uid": "12ab-34cd", "labels": labels},
        "spec": {"nodeName": "node-1", "containers": [{"name": "app", "image": "web:1", "ports": ports}]},
        "status": {"phase": "Running", "podIP": POD_IP, "hostIP": "10.0.0.1"},
    });
    merge(pod, patch)
}

pub fn merge(base: Value, patch: Value) -> Value {
    match (base, patch) {
        (Value::Object(mut fields), Value::Object(changes)) => {
            for (name, change) in changes.into_iter() {
                let old = fields.remove(&name).unwrap_or_default();
                fields.extend((!change.is_null()).then(|| (name, merge(old, change))));
            }
            Value::Object(fields)
        }
        (_, patch) => patch,
    }
}

pub fn index_of(pods: &[Value]) -> PodIndex {
    PodIndex::from_pods(pods.iter().map(|pod| Pod::deserialize(pod).unwrap()))
}

/// Pods with the label `team: a` belong to the tenant of their namespace, all others to `infra`.
pub fn tenants_by_label() -> TenantPolicy {
    let rule = "{source_labels: [__meta_kubernetes_pod_label_team], regex: '[^a]?', \
                target_label: __tenant_id__, replacement: infra}";
    read_settings(&format!("relabel_configs: [{rule}]"), TenantPolicy::read)
}

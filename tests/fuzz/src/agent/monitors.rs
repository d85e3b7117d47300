//! Takes arbitrary JSON as an endpoint and a specification of monitors, and as the annotations of a pod. Each target
//! must have the pod's address and tenant, and no credentials.

use agent_core::config::ConfigFile;
use agent_sources::pod_metrics::{TargetPolicy, targets_of_objects};
use serde_json::{Value, json};

pub const SEEDS: &[&[u8]] = &[br#"{"port":"http"}"#, br#"{"prometheus.io/scrape":"true","prometheus.io/port":"80"}"#];

const POD_IP: &str = "10.0.1.5";

pub fn run(data: &[u8]) {
    let Ok(written) = serde_json::from_slice::<Value>(data) else { return };
    let metadata = json!({"namespace": "docs", "name": "a", "uid": "1"});
    let annotated = json!({"namespace": "docs", "name": "b", "uid": "2", "annotations": written});
    let spec = json!({"containers": [{"name": "app", "ports": [{"name": "http", "containerPort": 80}]}]});
    let status = json!({"phase": "Running", "podIP": POD_IP});
    let objects = [
        json!({"kind": "Pod", "metadata": annotated, "spec": spec, "status": status}),
        json!({"kind": "Pod", "metadata": metadata, "spec": spec, "status": status}),
        json!({"kind": "Service", "metadata": metadata, "spec": written}),
        json!({"kind": "ServiceMonitor", "metadata": metadata, "spec": written}),
        json!({"kind": "PodMonitor", "metadata": metadata, "spec": {"podMetricsEndpoints": [written]}}),
    ];
    let policy = TargetPolicy::read(&ConfigFile::parse("agent.yaml", "").root(), &Default::default());
    for target in targets_of_objects(&objects, &policy) {
        assert_eq!(url::Url::parse(&target.url).expect("a URL").host_str(), Some(POD_IP));
        assert_eq!(target.tenant.map(String::from).as_deref(), Some("docs"));
        let http = &target.settings.http;
        assert!(http.authorization.is_none() && http.tls.cert.is_none() && http.proxy_url.is_none());
    }
}

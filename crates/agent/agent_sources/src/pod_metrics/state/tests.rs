//! The series of pods, workloads and nodes, and the election.

use super::election::{PeerPod, PodName};
use super::nodes::add_nodes;
use super::workloads::{Workload, WorkloadResource};
use super::*;
use crate::pod_metrics::test_objects::{pod, tenants_by_label};
use agent_core::context::TenantPolicy;
use discovery::{Node, Pod};
use serde::Deserialize;
use serde_json::{Value, json};
use source_fixture::read_settings;

const SHARED_LABELS: [&str; 4] = ["job", "namespace", "pod", "uid"];

fn pod_series(settings: &str, patch: Value) -> ObjectSeriesSet {
    let mut set = ObjectSeriesSet::default();
    let pod = Pod::deserialize(pod("docs", patch)).unwrap();
    read_settings(settings, PodStateJob::read).add_pod(&mut set, &pod, &TenantPolicy::default());
    set
}

#[test]
fn a_crashing_pod_has_the_series_of_the_shipped_alerts() {
    let status = json!({
        "name": "app", "restartCount": 4,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"reason": "OOMKilled"}},
    });
    let resources = json!({"limits": {"memory": "1Ki"}, "requests": {"cpu": "250m"}});
    let set = pod_series(
        "",
        json!({
            "metadata": {
                "ownerReferences": [{"kind": "ReplicaSet", "name": "web", "controller": true}],
                "labels": {"a.io/myKey": "1"},
            },
            "spec": {"containers": [{"name": "app", "resources": resources}]},
            "status": {"containerStatuses": [status]},
        }),
    );
    let expected = [
        ("container_status_restarts_total", "container=app 4"),
        ("container_status_ready", "container=app 0"),
        ("container_status_waiting_reason", "container=app,reason=CrashLoopBackOff 1"),
        ("container_status_last_terminated_reason", "container=app,reason=OOMKilled 1"),
        ("container_resource_limits", "container=app,node=node-1,resource=memory,unit=byte 1024"),
        ("container_resource_requests", "container=app,node=node-1,resource=cpu,unit=core 0.25"),
        ("owner", "owner_is_controller=true,owner_kind=ReplicaSet,owner_name=web 1"),
        ("labels", "label_a_io_my_key=1,label_app=web,label_team=a 1"),
    ];
    for (name, line) in expected {
        assert_eq!(set.lines(&format!("kube_pod_{name}"), &SHARED_LABELS), [format!("docs {line}")]);
    }
    let phases = set.lines("kube_pod_status_phase", &[]);
    assert_eq!(phases[2], "docs job=kube-state-metrics,namespace=docs,phase=Running,pod=web-1,uid=12ab-34cd 1");
    assert_eq!(phases.iter().filter(|line| line.ends_with(" 0")).count(), 4);
    let chosen = pod_series("pod_labels: [team]", json!({}));
    assert_eq!(chosen.lines("kube_pod_labels", &SHARED_LABELS), ["docs label_team=a 1"]);
}

#[test]
fn a_workload_goes_to_the_tenant_of_its_pods_and_a_node_to_the_operator() {
    let mut set = ObjectSeriesSet::default();
    let mut add = |kind, team: &str, status: Value| {
        let spec = json!({"template": {"metadata": {"labels": {"team": team}}}});
        let object = json!({"metadata": {"namespace": "docs", "name": "w"}, "spec": spec, "status": status});
        Workload::deserialize(object).unwrap().add_series(kind, &mut set, &tenants_by_label());
    };
    add(WorkloadResource::Deployment, "a", json!({"unavailableReplicas": 2}));
    add(WorkloadResource::Job, "b", json!({"conditions": [{"type": "Failed", "status": "True"}]}));
    add(WorkloadResource::ReplicaSet, "a", json!({}));
    let node = json!({"metadata": {"name": "n"}, "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}});
    add_nodes(&mut set, &[&Node::deserialize(node).unwrap()]);

    let lines = |name| set.lines(name, &SHARED_LABELS);
    assert_eq!(lines("kube_deployment_status_replicas_unavailable"), ["docs deployment=w 2"]);
    assert_eq!(lines("kube_deployment_status_replicas_available"), ["docs deployment=w 0"]);
    assert_eq!(lines("kube_job_failed")[1], "infra condition=true,job_name=w 1");
    assert_eq!(lines("kube_replicaset_owner"), [""; 0]);
    assert_eq!(lines("kube_node_status_condition")[1], "- condition=Ready,node=n,status=true 0");
    assert_eq!(lines("kube_nodes_not_ready"), ["docs  1", "infra  1"]);
}

#[test]
fn exactly_one_agent_is_elected() {
    let peer = |(name, node, owner, ready): &(&str, &str, &str, &str)| {
        let metadata =
            json!({"name": name, "ownerReferences": [{"kind": "DaemonSet", "name": owner, "controller": true}]});
        let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
        PeerPod::deserialize(json!({"metadata": metadata, "spec": {"nodeName": node}, "status": status})).unwrap()
    };
    let own = |name: &str| PodName::find_own(Some(&format!("ouro/{name}"))).unwrap();
    for (first_is_ready, second_is_ready, expected) in
        [("True", "True", "z"), ("False", "True", "y"), ("False", "False", "z")]
    {
        let pods = [
            ("other", "node-0", "web", "True"),
            ("z", "node-1", "agent", first_is_ready),
            ("y", "node-2", "agent", second_is_ready),
        ];
        let peers: Vec<_> = pods.iter().map(peer).collect();
        let elected: Vec<_> =
            ["y", "z"].into_iter().filter(|name| own(name).is_elected(peers.iter()).unwrap()).collect();
        assert_eq!(elected, [expected]);
        assert!(own("absent").is_elected(peers.iter()).unwrap_err().contains("cluster_state.pod"));
    }
}

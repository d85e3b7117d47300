//! What the hook decides for pairs of a running and a new revision.

use super::revision::{NEXT_SUFFIX, RevisionPlan};
use super::*;

/// The parts of the chart's values that the decisions depend on.
#[derive(Clone, Copy)]
struct ChartValues {
    name: &'static str,
    component: &'static str,
    replicas: u64,
    cluster: &'static str,
    control: &'static str,
    domain: &'static str,
    class: &'static str,
    size: &'static str,
    tls_secret: &'static str,
}

const INSTALLED: ChartValues = ChartValues {
    name: "o",
    component: "ingester",
    replicas: 5,
    cluster: "ouro",
    control: "o-ingester-0",
    domain: "a.internal",
    class: "",
    size: "1Gi",
    tls_secret: "o-ingester-tls",
};

impl ChartValues {
    fn pod(&self, component: &str, token_secret: &str) -> Value {
        let source = |name: &str, key: &str, path: &str| json!({"name": name, "items": [{"key": key, "path": path}]});
        let sources = json!([
            {"configMap": source("settings", SETTINGS_KEY, SETTINGS_KEY)},
            {"secret": source(self.tls_secret, "ca.crt", "tls/ca.crt")},
            {"secret": source(token_secret, "token", "tokens/a")},
        ]);
        json!({
            "metadata": {"labels": {"app.kubernetes.io/component": component}},
            "spec": {"volumes": [{"projected": {"sources": sources}}]},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]},
        })
    }

    fn set(&self) -> Value {
        let ChartValues { name, component, replicas, class, size, .. } = self;
        json!({
            "kind": "StatefulSet",
            "metadata": {"name": format!("{name}-{component}"), "labels": {"app.kubernetes.io/component": component}},
            "spec": {
                "replicas": replicas,
                "serviceName": format!("{name}-members"),
                "template": self.pod(component, "o-hooks"),
                "volumeClaimTemplates": [{"spec": {"storageClassName": class, "resources": {"requests": {"storage": size}}}}],
            },
        })
    }

    fn config_map(&self) -> Value {
        let settings = json!({
            "access": {"mode": "tokens"},
            "cluster": {"name": self.cluster},
            "ingester": {"placement": {"control": [self.control]}},
            "tls": {"names": [{"dns": format!("distributor.{}", self.domain)}]},
        });
        json!({"data": {SETTINGS_KEY: settings.to_string()}})
    }
}

fn upgrade_to(values: ChartValues) -> NewRevision {
    let token = || "o-hooks/token".parse().expect("valid");
    let policy = json!({"release": "o", "name": "o", "domain": "a", "duration": "2160h", "renew_before": "720h"});
    let plan = RevisionPlan {
        workloads: vec![values.set()],
        drain: true,
        own_token: Some(token()),
        admin_tokens: vec![token()],
        certificates: serde_json::from_value(policy).expect("valid"),
        uses_domain: true,
        ..RevisionPlan::default()
    };
    let live_pods = vec![INSTALLED.pod("querier", "o-hooks")];
    let mut revision = NewRevision { plan, live_sets: vec![INSTALLED.set()], live_pods, ..NewRevision::default() };
    revision.objects.insert(ConfigMap, "settings", INSTALLED.config_map());
    revision.objects.insert(ConfigMap, &format!("settings{NEXT_SUFFIX}"), values.config_map());
    revision.objects.insert(Secret, "o-hooks", json!({"data": secret_data(&[("token", "t")])}));
    revision
}

#[track_caller]
fn check_changes(revision: &NewRevision, expected: &[&str]) {
    let changes = fixed_values::find_changes(revision);
    let matches = changes.iter().zip(expected).all(|(change, start)| change.starts_with(start));
    assert!(matches && changes.len() == expected.len(), "{changes:#?}");
}

#[test]
fn fixed_values_are_refused() {
    for (values, expected) in [
        (ChartValues { replicas: 3, size: "1024Mi", ..INSTALLED }, &[][..]),
        (ChartValues { component: "single", ..INSTALLED }, &["mode is cluster, and a change to single"]),
        (ChartValues { name: "logs", ..INSTALLED }, &["the objects are named o-"]),
        (ChartValues { cluster: "b", domain: "b", ..INSTALLED }, &["cluster.name is \"ouro\""]),
        (
            ChartValues { control: "o-ingester-a-0", class: "fast", ..INSTALLED },
            &["the control", "ingester.volume.storageClass"],
        ),
        (ChartValues { domain: "b", ..INSTALLED }, &["tls.domain is a.internal"]),
        (ChartValues { size: "2Gi", ..INSTALLED }, &["ingester.volume.size was 1Gi"]),
        (ChartValues { tls_secret: "other", ..INSTALLED }, &["the ingesters use the Secret o-ingester-tls"]),
    ] {
        check_changes(&upgrade_to(values), expected);
    }
    let mut only_agent = upgrade_to(INSTALLED);
    only_agent.plan.workloads.clear();
    check_changes(&only_agent, &["mode is cluster, and a change to agent"]);
}

#[test]
fn an_upgrade_can_undo_an_edit() {
    let mut revision = upgrade_to(INSTALLED);
    revision.objects.insert(ConfigMap, "settings", ChartValues { cluster: "edited", ..INSTALLED }.config_map());
    revision.objects.insert(ConfigMap, "settings-accepted", INSTALLED.config_map());
    check_changes(&revision, &[]);
}

#[test]
fn a_new_install_is_bound_only_by_volumes_that_are_left() {
    let mut revision = upgrade_to(ChartValues { cluster: "b", ..INSTALLED });
    revision.live_sets.clear();
    check_changes(&revision, &[]);
    revision.live_claims.push(json!({"metadata": {"name": "data-o-ingester-1"}}));
    check_changes(&revision, &["cluster.name"]);
}

fn describe_drain(revision: &NewRevision) -> String {
    match PlannedDrain::for_revision(revision, "n") {
        Ok(drain) => drain.map(|drain| drain.ingesters.join(" ")).unwrap_or_default(),
        Err(error) => format!("{error:#}"),
    }
}

#[test]
fn the_ingesters_that_go_are_drained() {
    assert_eq!(describe_drain(&upgrade_to(ChartValues { replicas: 7, ..INSTALLED })), "");
    let mut revision = upgrade_to(ChartValues { replicas: 3, ..INSTALLED });
    assert_eq!(describe_drain(&revision), "o-ingester-3 o-ingester-4");
    revision.live_pods = vec![INSTALLED.pod("querier", "alloy")];
    let refusal = describe_drain(&revision);
    assert!(refusal.contains("ingester.replicas=5") && refusal.contains("do not know the token"), "{refusal}");
    revision.plan.drain = false;
    assert_eq!(describe_drain(&revision), "");
}

#[test]
fn the_token_is_created_once() {
    let mut revision = upgrade_to(INSTALLED);
    revision.plan.certificates = None;
    assert!(plan_secrets(&revision).expect("planned").is_empty());
    revision.objects = Default::default();
    let objects = revision.objects_of_pods(&plan_secrets(&revision).expect("planned"));
    assert!(SecretToken::parse(&objects.text(Secret, "o-hooks", "token").expect("created")).is_some());
}

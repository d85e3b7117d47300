//! A new revision of a release, beside the objects that exist.

use crate::api::{NamespaceApi, ObjectKind};
use crate::certificates::CertificatePolicy;
use crate::object::{FileObjects, component_of, is_ready, name_of, pod_names, source_of_file};
use crate::server_access::TokenLocation;
use anyhow::Context;
use serde::Deserialize;
use serde_json::Value;

/// For each ConfigMap NAME of the new revision, the chart creates NAME-next before the hook runs.
pub const NEXT_SUFFIX: &str = "-next";
/// The hook keeps the settings that it has accepted in NAME-accepted.
pub const ACCEPTED_SUFFIX: &str = "-accepted";
pub const SETTINGS_KEY: &str = "ouro.yaml";

/// Written by `templates/hooks/prepare.yaml`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevisionPlan {
    pub release: String,
    /// The labels of the server's StatefulSets, pods and claims.
    pub selector: String,
    /// The name of the Service of queriers.
    pub query_service: String,
    /// The values `hooks.check` and `hooks.drain`.
    pub check: bool,
    pub drain: bool,
    /// The new StatefulSets, Deployments and DaemonSet.
    pub workloads: Vec<Value>,
    /// The new ConfigMaps with the files of these workloads.
    pub settings: Vec<String>,
    /// Those of them that get an accepted copy.
    pub recorded_settings: Vec<String>,
    /// All that the hook reads.
    pub config_maps: Vec<String>,
    pub secrets: Vec<String>,
    /// The Secrets that Helm or cert-manager writes after the hook.
    pub later_secrets: Vec<String>,
    /// The token that the hook creates.
    pub own_token: Option<TokenLocation>,
    /// The tokens to drain with, in order of preference.
    pub admin_tokens: Vec<TokenLocation>,
    /// Set in `tls.mode: hook`.
    pub certificates: Option<CertificatePolicy>,
    /// Whether certificates name their role by `tls.domain`. Those of `tls.mode: secret` need not.
    pub uses_domain: bool,
}

#[derive(Default)]
pub struct NewRevision {
    pub plan: RevisionPlan,
    pub objects: FileObjects,
    pub live_sets: Vec<Value>,
    pub live_pods: Vec<Value>,
    pub live_claims: Vec<Value>,
}

impl NewRevision {
    pub async fn fetch(api: &NamespaceApi, plan_name: &str) -> anyhow::Result<NewRevision> {
        let mut objects = FileObjects::default();
        objects.fetch(api, ObjectKind::ConfigMap, &[plan_name.to_owned()]).await?;
        let text = objects.text(ObjectKind::ConfigMap, plan_name, "plan.json");
        let text = text.with_context(|| format!("there is no ConfigMap {plan_name} with the key plan.json"))?;
        let plan: RevisionPlan = serde_json::from_str(&text).context("the chart is not of this image's version")?;
        objects.fetch(api, ObjectKind::ConfigMap, &plan.config_maps).await?;
        objects.fetch(api, ObjectKind::Secret, &plan.secrets).await?;
        Ok(NewRevision {
            live_sets: api.list(ObjectKind::StatefulSet, &plan.selector).await?,
            live_pods: api.list(ObjectKind::Pod, &plan.selector).await?,
            live_claims: api.list(ObjectKind::PersistentVolumeClaim, &plan.selector).await?,
            plan,
            objects,
        })
    }

    /// The ingesters of each zone, or the single pod.
    pub fn new_sets(&self) -> impl Iterator<Item = &Value> {
        self.plan.workloads.iter().filter(|workload| workload["kind"] == "StatefulSet")
    }

    pub fn ready_pod(&self, component: &str) -> Option<&Value> {
        self.live_pods.iter().find(|pod| component_of(pod) == component && is_ready(pod))
    }

    /// Whether the revision continues an installation: one that runs, or one whose volumes an uninstall has left.
    pub fn has_predecessor(&self) -> bool {
        let is_left = |pod: String| self.live_claims.iter().any(|claim| name_of(claim) == format!("data-{pod}"));
        !self.live_sets.is_empty() || self.new_sets().flat_map(pod_names).any(is_left)
    }

    /// The Secrets and ConfigMaps that the new pods will find, once `saved_secrets` are saved.
    pub fn objects_of_pods(&self, saved_secrets: &[Value]) -> FileObjects {
        let mut objects = self.objects.clone();
        for name in &self.plan.settings {
            if let Some(next) = self.objects.get(ObjectKind::ConfigMap, &format!("{name}{NEXT_SUFFIX}")) {
                objects.insert(ObjectKind::ConfigMap, name, next.clone());
            }
        }
        for secret in saved_secrets {
            objects.insert(ObjectKind::Secret, name_of(secret), secret.clone());
        }
        objects
    }

    pub fn new_settings_text(&self, config_map: &str) -> Option<String> {
        self.objects.text(ObjectKind::ConfigMap, &format!("{config_map}{NEXT_SUFFIX}"), SETTINGS_KEY)
    }

    /// Parses the settings of a pod or pod template, from the copy of its ConfigMap with this suffix.
    pub fn settings_of(&self, pod: &Value, suffix: &str) -> Option<Value> {
        let name = source_of_file(pod, "configMap", SETTINGS_KEY)?;
        let text = self.objects.text(ObjectKind::ConfigMap, &format!("{name}{suffix}"), SETTINGS_KEY)?;
        let root = settings::yaml::parse(&text, settings::yaml::YamlLimits::FILE).ok()?;
        serde_json::to_value(root.to_value()).ok()
    }

    /// The settings with which the predecessor ran. The accepted copy comes first, so that an upgrade can undo an edit.
    pub fn previous_settings(&self, pod: &Value) -> Option<Value> {
        let settings = self.settings_of(pod, ACCEPTED_SUFFIX).or_else(|| self.settings_of(pod, ""));
        settings.filter(|_| self.has_predecessor())
    }
}

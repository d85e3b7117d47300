//! The rules and stages of the jobs for pods and for Docker, in the YAML that an operator would write.

use agent_core::config::ConfigFile;
use discovery::{Pod, sanitize_label_name};
use std::sync::LazyLock;
use tenancy::{RelabelAction, RelabelRules, RelabelSettings};

const KUBERNETES: &str = "__meta_kubernetes_";
/// The discovered labels that are known without the API server.
const KNOWN_FROM_PATH: [&str; 4] = ["namespace", "pod_name", "pod_container_name", "pod_node_name"];
const ANY_VALUE: &str = "(.+)";
const CONTROLLER: &str = "pod_controller_kind, __meta_kubernetes_pod_controller_name";

/// Source, pattern and target of each rule. A later one overrides an earlier one.
const POD_RULES: [(&str, &str, &str); 13] = [
    ("namespace", ANY_VALUE, "namespace"),
    ("pod_name", ANY_VALUE, "pod"),
    ("pod_container_name", ANY_VALUE, "container"),
    ("pod_node_name", ANY_VALUE, "node"),
    ("pod_container_image", ANY_VALUE, "image"),
    ("pod_container_name", ANY_VALUE, "service_name"),
    (CONTROLLER, "(?:DaemonSet|StatefulSet);(.+)", "service_name"),
    // A Deployment adds a hash to the name of its ReplicaSet, and a CronJob the minute to that of its Job.
    (CONTROLLER, "ReplicaSet;(.+)-[a-z0-9]{5,10}", "service_name"),
    (CONTROLLER, "Job;(.+)-[0-9]{8,}", "service_name"),
    ("pod_label_k8s_app", ANY_VALUE, "service_name"),
    ("pod_label_app", ANY_VALUE, "service_name"),
    ("pod_label_app_kubernetes_io_name", ANY_VALUE, "service_name"),
    ("pod_annotation_resource_opentelemetry_io_service_name", ANY_VALUE, "service_name"),
];

const DOCKER_RULES: [(&str, &str, &str); 7] = [
    ("name", "/?(.+)", "container"),
    ("image", ANY_VALUE, "image"),
    ("label_com_docker_compose_project", ANY_VALUE, "compose_project"),
    ("label_com_docker_compose_service", ANY_VALUE, "compose_service"),
    ("name", "/?(.+)", "service_name"),
    ("label_com_docker_swarm_service_name", ANY_VALUE, "service_name"),
    ("label_com_docker_compose_service", ANY_VALUE, "service_name"),
];

/// `stages` are the items of a list in flow style.
pub fn job_text(rules: &[String], stages: &str) -> String {
    format!("relabel_configs: [{}]\npipeline_stages: [{stages}]", rules.join(", "))
}

/// Returns the label that an item of `pod_labels` becomes.
pub(crate) fn pod_label_name(name: &str) -> Result<String, String> {
    match name.starts_with(|first: char| first.is_ascii_alphabetic()) {
        true => Ok(sanitize_label_name(name)),
        false => Err(format!("the name {name:?} must begin with a letter")),
    }
}

/// The labels of a pod come first, so that they cannot replace `namespace` and the like.
pub fn pod_rules(pod_labels: &[String]) -> Vec<String> {
    let chosen = pod_labels.iter().map(|name| rule_text(KUBERNETES, (&format!("pod_label_{name}"), ANY_VALUE, name)));
    chosen.chain(POD_RULES.map(|rule| rule_text(KUBERNETES, rule))).collect()
}

/// Returns the `service_name` that the built-in rules give the lines of a container, by default the pod's first.
pub fn service_name_of(pod: &Pod, container: Option<&str>) -> String {
    static RULES: LazyLock<RelabelRules> = LazyLock::new(|| {
        let file = ConfigFile::parse("built-in rules", &job_text(&pod_rules(&[]), ""));
        file.root().get("relabel_configs").relabel_rules()
    });

    let first = pod.spec.containers.first().map_or("", |container| &container.name);
    let labels = RULES.relabel(&pod.container_labels(container.unwrap_or(first)));
    labels.map(|labels| labels.value("service_name").to_owned()).unwrap_or_default()
}

pub fn docker_rules() -> Vec<String> {
    DOCKER_RULES.map(|rule| rule_text("__meta_docker_container_", rule)).into()
}

pub fn cri_stage(keeps_prefix: bool) -> String {
    format!("{{cri: {{keep_prefix: {keeps_prefix}}}}}")
}

/// `DownstreamStatus` is what the visitor has got; `OriginStatus` is 0 if Traefik itself has responded.
pub fn traefik_stages(keeps_prefix: bool) -> String {
    let cri = cri_stage(keeps_prefix);
    let fields = "expressions: {status: DownstreamStatus, service: ServiceName}";
    let json = match keeps_prefix {
        true => format!("{{regex: {{expression: '^[^{{]*(?P<access>.*)'}}}}, {{json: {{source: access, {fields}}}}}"),
        false => format!("{{json: {{{fields}}}}}"),
    };
    format!("{cri}, {json}, {{labels: {{status: status, service: service}}}}")
}

pub fn rule_needs_pod(rule: &RelabelSettings, pod_labels: &[String]) -> bool {
    let is_from_pod = |name: &String| match name.strip_prefix(KUBERNETES) {
        Some(rest) => !KNOWN_FROM_PATH.contains(&rest),
        None => matches!(name.as_str(), "image" | "service_name") || pod_labels.contains(name),
    };
    rule.action == RelabelAction::LabelMap || rule.source_labels.iter().any(is_from_pod)
}

fn rule_text(prefix: &str, (source, regex, target): (&str, &str, &str)) -> String {
    format!("{{source_labels: [{prefix}{source}], regex: '{regex}', target_label: {target}}}")
}

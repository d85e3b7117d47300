//! Turns `loki.source.kubernetes`, which asks the API server for logs, into a job for the kubelet's files.

use super::jobs::JobBuilder;
use super::rules::replace_label;
use super::value::AlloyValue;

/// The labels that name a container, and those of discovery that stand in for them.
const CONTAINER_LABELS: [(&str, &str); 3] = [
    ("__pod_namespace__", "__meta_kubernetes_namespace"),
    ("__pod_name__", "__meta_kubernetes_pod_name"),
    ("__pod_container_name__", "__meta_kubernetes_pod_container_name"),
];
/// Rules may fill these from annotations, which must not lead to other files.
const NAMES: &str = "([a-z0-9-]+);([a-z0-9.-]+);([a-z0-9-]+)";

impl JobBuilder<'_> {
    pub fn pod_job(&self, mut job: AlloyValue) -> AlloyValue {
        let line = job.line;
        self.environment.report.warn(
            line,
            "the agent reads /var/log/pods instead of asking the API server: run it on each node, with that folder \
             mounted; its first start sends those files from their beginning",
        );

        let [namespace, pod, container] = CONTAINER_LABELS.map(|(name, _)| name);
        let mut rules =
            Vec::from(CONTAINER_LABELS.map(|(name, discovered)| rule(line, &[name, discovered], ";(.+)", name, "$1")));
        rules.extend([
            replace_label(line, "job", "", &self.source.id),
            rule(line, &["instance", namespace, pod, container], &format!(";{NAMES}"), "instance", "$1/$2:$3"),
            AlloyValue::object(line).with("action", "labeldrop").with("regex", "__path__|__path_exclude__"),
            rule(line, &[namespace, pod, container], NAMES, "__path__", "/var/log/pods/${1}_${2}_*/${3}/*.log"),
        ]);
        job.append("relabel_configs", rules);

        // The API server gives only the time and the text of a line.
        let empty = || AlloyValue::object(line);
        let stages = [
            empty().with("cri", empty().content),
            empty().with("labeldrop", list(line, &["filename", "stream"])),
            empty().with("reset_extracted", empty().content),
        ];
        job.append("pipeline_stages", stages);
        job
    }
}

fn rule(line: u32, sources: &[&str], pattern: &str, target: &str, replacement: &str) -> AlloyValue {
    AlloyValue::object(line)
        .with("source_labels", list(line, sources))
        .with("regex", pattern)
        .with("target_label", target)
        .with("replacement", replacement)
}

fn list(line: u32, texts: &[&str]) -> Vec<AlloyValue> {
    texts.iter().map(|text| AlloyValue::new(line, *text)).collect()
}

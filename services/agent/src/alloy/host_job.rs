//! Turns `prometheus.exporter.unix` into `host_metrics`.

use super::conversion::AlloyComponent;
use super::functions::AlloyEnvironment;
use super::report::{AlloyResult, TranslationReport, fail};
use super::value::{AlloyContent, AlloyValue};
use agent_core::config::ConfigFile;
use agent_sources::host_name;
use model::Labels;
use std::path::Path;

/// The exporter has one fixed target, so its rules can run now. Returns `None` if they drop it.
pub fn host_labels(
    exporter: &AlloyComponent,
    rules: &[AlloyValue],
    environment: &AlloyEnvironment<'_>,
) -> AlloyResult<Option<AlloyValue>> {
    let line = exporter.settings.line;
    let file = ConfigFile::from_tree(Path::new(""), &AlloyValue::new(line, rules.to_vec()).to_node());
    let rules = file.root().relabel_rules();
    if let Some(finding) = file.finish().pop() {
        return fail(finding.line as u32, finding.text);
    }

    let instance = (environment.variable)("HOSTNAME").filter(|name| !name.is_empty()).unwrap_or_else(host_name);
    let target = Labels::from_pairs([
        ("job", "integrations/unix"),
        ("instance", &instance),
        ("__address__", "alloy.internal:12345"),
        ("__meta_component_name", "prometheus.exporter.unix"),
        ("__meta_component_id", &exporter.id),
    ]);
    let labels = rules.relabel(&target).map(|labels| labels.without(|name| name.starts_with("__")));
    Ok(labels.map(|labels| labels.iter().fold(AlloyValue::object(line), |all, (name, value)| all.with(name, value))))
}

pub fn host_settings(exporter: &AlloyComponent, report: &TranslationReport) -> AlloyResult<AlloyValue> {
    let mut settings = exporter.settings.clone();
    report.warn(
        settings.line,
        "the agent has a fixed set of collectors, which docs/reference/agent/host-metrics.md lists",
    );

    let lists = ["set_collectors", "enable_collectors", "disable_collectors"].map(|key| settings.take(key));
    let [is_set, is_enabled, is_disabled] = lists.map(|list| list.is_some_and(|list| list.mentions("systemd")));
    if is_disabled || !(is_set || is_enabled) {
        settings = settings.with("systemd", AlloyContent::Bool(false));
    }

    // The agent takes the folder as a path of the host.
    let Some(folder) = settings.get("textfile").and_then(|textfile| textfile.text_of("directory")) else {
        return Ok(settings.with("textfile", AlloyContent::Bool(false)));
    };
    let Ok(below_root) = Path::new(folder).strip_prefix(settings.text_of("root").unwrap_or("/")) else {
        return fail(settings.line, "the directory of textfile must be below rootfs_path");
    };
    let textfile = AlloyValue::object(settings.line).with("directory", &*format!("/{}", below_root.display()));
    Ok(settings.with("textfile", textfile.content))
}

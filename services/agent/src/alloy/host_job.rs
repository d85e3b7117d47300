//! Turns `prometheus.exporter.unix` into `host_metrics`.

use super::conversion::AlloyComponent;
use super::report::{AlloyResult, TranslationReport, fail};
use super::rules::set_label;
use super::value::{AlloyContent, AlloyValue};
use agent_sources::host_metrics::HostMetrics;
use std::path::Path;

/// Alloy's defaults, which are those of an older node exporter than the agent's.
const DEFAULT_EXCLUSIONS: [(&str, &str); 3] = [
    ("exclude_disks", r"^(ram|loop|fd|(h|s|v|xv)d[a-z]|nvme\d+n\d+p)\d+$"),
    ("exclude_mount_points", "^/(dev|proc|run/credentials/.+|sys|var/lib/docker/.+)($|/)"),
    (
        "exclude_fs_types",
        "^(autofs|binfmt_misc|bpf|cgroup2?|configfs|debugfs|devpts|devtmpfs|fusectl|hugetlbfs|iso9660|mqueue|nsfs|\
         overlay|proc|procfs|pstore|rpc_pipefs|securityfs|selinuxfs|squashfs|sysfs|tracefs)$",
    ),
];
/// The key that includes devices, the key that it replaces, and the names of the collector's metrics.
const DEVICE_INCLUSIONS: [(&str, &str, &str); 2] = [
    ("include_disks", "exclude_disks", "node_disk_.+"),
    ("include_network_devices", "exclude_network_devices", "node_network_(receive|transmit)_.+_total"),
];
const INCLUDED_LABEL: &str = "__tmp_included";

pub fn host_settings(exporter: &AlloyComponent, report: &TranslationReport) -> AlloyResult<AlloyValue> {
    let mut settings = exporter.settings.clone();
    choose_collectors(&mut settings, report);
    choose_devices(&mut settings);
    for (key, folder) in [("procfs_path", "proc"), ("sysfs_path", "sys")] {
        let used = Path::new(settings.text_of("root").unwrap_or("/")).join(folder);
        if let Some(path) = settings.take(key)
            && path.as_text().map(Path::new) != Some(&used)
        {
            report.warn(path.line, format!("{key} is ignored: the agent reads {}, below rootfs_path", used.display()));
        }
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

fn choose_collectors(settings: &mut AlloyValue, report: &TranslationReport) {
    let line = settings.line;
    let lists = ["set_collectors", "enable_collectors", "disable_collectors"].map(|key| settings.take(key));
    let [set, enabled, disabled] = lists.map(|list| list.unwrap_or(AlloyValue::new(line, Vec::new())));
    let is_on = |name: &str| {
        let is_default = set.is_zero() && name != "systemd";
        enabled.mentions(name) || !disabled.mentions(name) && (is_default || set.mentions(name))
    };

    let mut known = HostMetrics::collector_names();
    for name in known.iter().filter(|name| !is_on(name)) {
        settings.append("disable_collectors", [AlloyValue::new(line, *name)]);
    }
    for name in ["systemd", "textfile"] {
        known.push(name);
        if !is_on(name) {
            settings.set(name, AlloyValue::new(line, AlloyContent::Bool(false)));
        }
    }

    if set.is_zero() {
        report.warn(
            line,
            "the agent lacks some default collectors, such as hwmon; see docs/reference/agent/host-metrics.md",
        );
    }
    let named = set.items().iter().chain(enabled.items()).filter_map(AlloyValue::as_text);
    let missing = Vec::from_iter(named.filter(|name| !known.contains(name)));
    if !missing.is_empty() {
        report.warn(line, format!("the agent lacks these collectors: {}", missing.join(", ")));
    }
}

fn choose_devices(settings: &mut AlloyValue) {
    let line = settings.line;
    for (key, default) in DEFAULT_EXCLUSIONS {
        if settings.get(key).is_none() {
            settings.set(key, AlloyValue::new(line, default));
        }
    }

    for (key, exclusion_key, metrics) in DEVICE_INCLUSIONS {
        let Some(pattern) = settings.take(key).filter(|pattern| !pattern.is_zero()) else { continue };
        let name = |name: &str| AlloyValue::new(line, name);
        let mark = set_label(pattern.line, INCLUDED_LABEL, "true")
            .with("source_labels", vec![name("device")])
            .with("regex", &*format!(".*(?:{}).*", pattern.as_text().unwrap_or_default()));
        let drop_others = AlloyValue::object(line)
            .with("source_labels", vec![name("__name__"), name(INCLUDED_LABEL)])
            .with("regex", &*format!("{metrics};"))
            .with("action", "drop");
        settings.append("metric_relabel_configs", [mark, drop_others, set_label(line, INCLUDED_LABEL, "")]);
        settings.set(exclusion_key, AlloyValue::new(line, ""));
    }
}

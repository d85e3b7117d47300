//! The section `host_metrics`.

use crate::host_metrics::collection::HostCollection;
use crate::host_metrics::collectors::{
    ConfiguredCollectors, DeviceExclusions, HostCollectors, SystemdCollector, TextfileCollector,
};
use crate::host_metrics::host_files::HostFiles;
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use model::{GoRegex, LabelsBuilder};
use std::path::PathBuf;
use std::time::Duration;
use tenancy::RelabelRules;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(15);
const MIN_INTERVAL: Duration = Duration::from_millis(100);
const MAX_INTERVAL: Duration = Duration::from_secs(3600);

// The defaults of node exporter's flags.
const EXCLUDED_DISKS: &str = r"^(z?ram|loop|fd|(h|s|v|xv)d[a-z]|nvme\d+n\d+p)\d+$";
const EXCLUDED_MOUNT_POINTS: &str =
    "^/(dev|proc|run/credentials/.+|sys|var/lib/docker/.+|var/lib/containers/storage/.+)($|/)";
const EXCLUDED_FS_TYPES: &str = "^(autofs|binfmt_misc|bpf|cgroup2?|configfs|debugfs|devpts|devtmpfs|erofs|fusectl|\
                                 hugetlbfs|iso9660|mqueue|nsfs|overlay|proc|procfs|pstore|rpc_pipefs|securityfs|\
                                 selinuxfs|squashfs|sysfs|tracefs)$";
const EXCLUDED_NETWORK_DEVICES: &str = "^$";

#[derive(Debug, Clone)]
pub struct HostMetrics {
    interval: Duration,
    root: PathBuf,
    job: String,
    instance: Option<String>,
    exclusions: DeviceExclusions,
    configured: ConfiguredCollectors,
    rules: RelabelRules,
}

impl HostMetrics {
    pub fn read(section: &ConfigValue<'_>) -> HostMetrics {
        let pattern = |key, default| {
            let written = section.get(key).convert(|text| GoRegex::new(if text.is_empty() { "^$" } else { text }));
            written.unwrap_or_else(|| GoRegex::new(default).expect("the default is valid"))
        };
        let root = section.get("root").path().unwrap_or_else(|| "/".into());
        let files = HostFiles::new(&root);
        let configured = ConfiguredCollectors {
            disabled: read_disabled_collectors(&section.get("disable_collectors")),
            systemd: section.get("systemd").feature(true).as_ref().map(SystemdCollector::read),
            textfile: section.get("textfile").feature(true).map(|section| TextfileCollector::read(&section, &files)),
        };

        HostMetrics {
            interval: read_interval(&section.get("interval")),
            root,
            configured,
            job: section.get("job").non_empty_text().unwrap_or("node").to_owned(),
            instance: section.get("instance").non_empty_text().map(str::to_owned),
            exclusions: DeviceExclusions {
                disks: pattern("exclude_disks", EXCLUDED_DISKS),
                mount_points: pattern("exclude_mount_points", EXCLUDED_MOUNT_POINTS),
                fs_types: pattern("exclude_fs_types", EXCLUDED_FS_TYPES),
                network_devices: pattern("exclude_network_devices", EXCLUDED_NETWORK_DEVICES),
            },
            rules: section.get("metric_relabel_configs").relabel_rules(),
        }
    }

    /// What `disable_collectors` can name.
    pub fn collector_names() -> Vec<&'static str> {
        HostCollectors::names()
    }

    /// Makes the name of the Kubernetes node the default of `instance`, in place of the host's name.
    pub fn on_node(self, node_name: Option<&str>) -> HostMetrics {
        HostMetrics { instance: self.instance.or(node_name.map(str::to_owned)), ..self }
    }

    pub(crate) fn collectors(&self) -> HostCollectors {
        HostCollectors::new(HostFiles::new(&self.root), self.exclusions.clone(), self.configured.clone())
    }

    /// Files that cannot be read are errors of the source's status.
    pub fn start(self, context: &SourceContext) {
        let files = HostFiles::new(&self.root);
        let collectors = self.collectors();
        let mut labels = LabelsBuilder::default();
        labels.set("job", &self.job).set("instance", self.instance.unwrap_or_else(|| files.host_name()));
        let status = context.status.register("host_metrics", &self.job, &self.root.display().to_string(), None);
        let collection = HostCollection::new(collectors, labels.build(), self.rules, context.external_labels.clone());
        context.node.spawn_until_stop("host metrics", collection.run(self.interval, context.samples.clone(), status));
    }
}

fn read_interval(value: &ConfigValue<'_>) -> Duration {
    let interval = value.duration().unwrap_or(DEFAULT_INTERVAL);
    if !(MIN_INTERVAL..=MAX_INTERVAL).contains(&interval) {
        value.error("expected a duration from 100ms to 1h");
    }
    interval.clamp(MIN_INTERVAL, MAX_INTERVAL)
}

fn read_disabled_collectors(list: &ConfigValue<'_>) -> Vec<String> {
    let known = HostCollectors::names();
    let names = list.texts();
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
        list.error(format!("expected some of {}, found {name:?}", known.join(", ")));
    }
    names
}

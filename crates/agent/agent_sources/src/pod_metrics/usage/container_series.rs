//! The names and labels that cAdvisor's series and those from cgroups share.

use discovery::Pod;
use model::Labels;
use model::labels::METRIC_NAME;
use std::collections::HashSet;

pub const USAGE_JOB: &str = "cadvisor";
pub const CPU_SERIES: &str = "container_cpu_usage_seconds_total";
pub const MEMORY_SERIES: &str = "container_memory_working_set_bytes";
pub const START_SERIES: &str = "container_start_time_seconds";

/// The default of `keep`, after `container_`.
const KEPT_NAMES: [(&str, &str); 5] = [
    (
        "cpu_",
        "usage_seconds_total user_seconds_total system_seconds_total load_average_10s cfs_periods_total \
         cfs_throttled_periods_total cfs_throttled_seconds_total",
    ),
    ("memory_", "working_set_bytes usage_bytes max_usage_bytes rss cache swap kernel_usage mapped_file failcnt"),
    (
        "network_",
        "receive_bytes_total receive_packets_total receive_errors_total receive_packets_dropped_total \
         transmit_bytes_total transmit_packets_total transmit_errors_total transmit_packets_dropped_total",
    ),
    (
        "fs_",
        "usage_bytes limit_bytes reads_total reads_bytes_total writes_total writes_bytes_total io_time_seconds_total \
         inodes_total inodes_free",
    ),
    ("", "spec_memory_limit_bytes oom_events_total processes threads file_descriptors sockets start_time_seconds"),
];

pub fn default_names() -> HashSet<String> {
    let expand = |(group, names): (&'static str, &'static str)| {
        names.split(' ').map(move |name| format!("container_{group}{name}"))
    };
    KEPT_NAMES.into_iter().flat_map(expand).collect()
}

/// The labels that the agent sets, whatever cAdvisor says. The image is that of the pod's specification, because the
/// runtime's name for it is not known before cAdvisor reports the container.
pub fn agent_labels<'l>(node: &'l str, pod: Option<&'l Pod>, container: &'l str) -> Vec<(&'static str, &'l str)> {
    let mut labels = vec![("job", USAGE_JOB), ("instance", node), ("node", node), ("container", container)];
    if let Some(pod) = pod {
        labels.extend([("namespace", pod.metadata.namespace.as_str()), ("pod", &pod.metadata.name)]);
        labels.extend(pod.container(container).map(|container| ("image", container.image.as_str())));
    }
    labels
}

pub fn container_series(name: &str, node: &str, pod: &Pod, container: &str) -> Labels {
    Labels::from_pairs(agent_labels(node, Some(pod), container).into_iter().chain([(METRIC_NAME, name)]))
}

/// The ids of the current and the previous run of each container, with its name.
pub fn container_ids(pod: &Pod) -> impl Iterator<Item = (&str, &str)> {
    pod.container_statuses().flat_map(|status| {
        let previous = status.last_state.terminated.as_ref().map(|state| &state.container_id);
        let ids = previous.into_iter().chain([&status.container_id]).filter_map(|id| id.split_once("://"));
        ids.map(|(_, id)| (id, status.name.as_str()))
    })
}

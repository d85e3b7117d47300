//! Finds cAdvisor's metrics in Docker's description and statistics of a container.

use crate::pod_metrics::series::ObjectSeries;
use serde_json::Value;

/// cAdvisor's names for the sets of metrics.
pub const METRIC_GROUPS: [&str; 4] = ["cpu", "memory", "network", "diskIO"];
const NANOS_PER_SECOND: f64 = 1e9;
const DEFAULT_CPU_PERIOD_MICROS: f64 = 100_000.0;

/// Names of metrics with JSON pointers. Cgroups of version 1 and 2 have different fields.
type MetricTable<'t> = &'t [(&'t str, &'t str)];

const CPU_TOTAL: MetricTable<'_> = &[("container_cpu_usage_seconds_total", "/cpu_usage/total_usage")];
const CPU_MODES: MetricTable<'_> = &[
    ("container_cpu_user_seconds_total", "/cpu_usage/usage_in_usermode"),
    ("container_cpu_system_seconds_total", "/cpu_usage/usage_in_kernelmode"),
];
const THROTTLED_TIME: MetricTable<'_> =
    &[("container_cpu_cfs_throttled_seconds_total", "/throttling_data/throttled_time")];
const CPU_PERIODS: MetricTable<'_> = &[
    ("container_cpu_cfs_periods_total", "/throttling_data/periods"),
    ("container_cpu_cfs_throttled_periods_total", "/throttling_data/throttled_periods"),
];
const MEMORY: MetricTable<'_> = &[
    ("container_memory_usage_bytes", "/usage"),
    ("container_memory_rss", "/stats/total_rss"),
    ("container_memory_rss", "/stats/anon"),
    ("container_memory_cache", "/stats/total_cache"),
    ("container_memory_cache", "/stats/file"),
];
const MEMORY_LIMITS: MetricTable<'_> = &[
    ("container_spec_memory_limit_bytes", "/Memory"),
    ("container_spec_memory_reservation_limit_bytes", "/MemoryReservation"),
];
const NETWORK: MetricTable<'_> = &[
    ("container_network_receive_bytes_total", "/rx_bytes"),
    ("container_network_receive_packets_total", "/rx_packets"),
    ("container_network_receive_errors_total", "/rx_errors"),
    ("container_network_receive_packets_dropped_total", "/rx_dropped"),
    ("container_network_transmit_bytes_total", "/tx_bytes"),
    ("container_network_transmit_packets_total", "/tx_packets"),
    ("container_network_transmit_errors_total", "/tx_errors"),
    ("container_network_transmit_packets_dropped_total", "/tx_dropped"),
];

pub fn add_usage(series: &mut ObjectSeries<'_>, details: &Value, stats: &Value, groups: &[&str]) {
    if let Some(Ok(created)) = details["Created"].as_str().map(str::parse::<jiff::Timestamp>) {
        series.add("container_start_time_seconds", &[], created.as_second() as f64);
    }
    add_numbers(series, &details["HostConfig"], MEMORY_LIMITS, &[], 1.0);

    if groups.contains(&"cpu") {
        add_cpu(series, &details["HostConfig"], &stats["cpu_stats"]);
    }
    if groups.contains(&"memory") {
        add_memory(series, &stats["memory_stats"]);
    }
    if groups.contains(&"network") {
        for (name, counters) in stats["networks"].as_object().into_iter().flatten() {
            add_numbers(series, counters, NETWORK, &[("interface", name)], 1.0);
        }
    }
    if groups.contains(&"diskIO") {
        add_disks(series, &stats["blkio_stats"]["io_service_bytes_recursive"]);
    }
}

pub fn add_numbers(
    series: &mut ObjectSeries<'_>,
    object: &Value,
    table: MetricTable<'_>,
    labels: &[(&str, &str)],
    divisor: f64,
) {
    for (name, pointer) in table {
        if let Some(number) = object.pointer(pointer).and_then(Value::as_f64) {
            series.add(name, labels, number / divisor);
        }
    }
}

fn add_cpu(series: &mut ObjectSeries<'_>, limits: &Value, cpu: &Value) {
    add_numbers(series, cpu, CPU_TOTAL, &[("cpu", "total")], NANOS_PER_SECOND);
    add_numbers(series, cpu, CPU_MODES, &[], NANOS_PER_SECOND);

    let limit = |key: &str| limits[key].as_f64().filter(|number| *number > 0.0);
    let period = limit("CpuPeriod").unwrap_or(DEFAULT_CPU_PERIOD_MICROS);
    series.add("container_spec_cpu_period", &[], period);
    if let Some(quota) = limit("NanoCpus").map(|nanos| nanos * period / NANOS_PER_SECOND).or(limit("CpuQuota")) {
        series.add("container_spec_cpu_quota", &[], quota);
        add_numbers(series, cpu, CPU_PERIODS, &[], 1.0);
        add_numbers(series, cpu, THROTTLED_TIME, &[], NANOS_PER_SECOND);
    }
}

fn add_memory(series: &mut ObjectSeries<'_>, memory: &Value) {
    add_numbers(series, memory, MEMORY, &[], 1.0);
    if let Some(used) = memory["usage"].as_u64() {
        let inactive = memory["stats"]["total_inactive_file"].as_u64().or(memory["stats"]["inactive_file"].as_u64());
        series.add("container_memory_working_set_bytes", &[], used.saturating_sub(inactive.unwrap_or(0)) as f64);
    }
}

fn add_disks(series: &mut ObjectSeries<'_>, counters: &Value) {
    for counter in counters.as_array().into_iter().flatten() {
        let name = match counter["op"].as_str() {
            Some("read" | "Read") => "container_fs_reads_bytes_total",
            Some("write" | "Write") => "container_fs_writes_bytes_total",
            _ => continue,
        };
        let device = format!("{}:{}", counter["major"], counter["minor"]);
        add_numbers(series, counter, &[(name, "/value")], &[("device", &device)], 1.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pod_metrics::series::ObjectSeriesSet;
    use serde_json::json;

    #[test]
    fn both_versions_of_cgroups_give_the_same_series() {
        let details = json!({"HostConfig": {"NanoCpus": 500_000_000}, "Created": 1});
        for memory in [
            json!({"inactive_file": 1, "total_inactive_file": 30, "total_rss": 7}),
            json!({"inactive_file": 30, "anon": 7}),
        ] {
            let stats = json!({
                "memory_stats": {"usage": 100, "stats": memory},
                "cpu_stats": {"cpu_usage": {"total_usage": 1_500_000_000}},
                "networks": {"eth0": {"rx_bytes": 5}, "eth1": null},
                "blkio_stats": {"io_service_bytes_recursive": [{"major": 8, "minor": 0, "op": "read", "value": 9}, 1]},
            });
            let mut set = ObjectSeriesSet::default();
            add_usage(&mut set.object(None, &[]), &details, &stats, &METRIC_GROUPS);
            for (name, expected) in [
                ("container_memory_working_set_bytes", "-  70"),
                ("container_memory_rss", "-  7"),
                ("container_spec_cpu_quota", "-  50000"),
                ("container_cpu_usage_seconds_total", "- cpu=total 1.5"),
                ("container_network_receive_bytes_total", "- interface=eth0 5"),
                ("container_fs_reads_bytes_total", "- device=8:0 9"),
            ] {
                assert_eq!(set.lines(name, &[]), [expected], "{name}");
            }
        }
    }
}

//! Generates scrape targets and their series.

use super::series::{BUCKET_BOUNDS, ValuePattern};
use crate::seed::SeededRng;
use sample_data::hashing::{hash_parts, unit_fraction};
use std::collections::HashMap;

pub type SeriesLabels = Vec<(&'static str, String)>;

/// A scrape target. All of its series have the labels `instance` and `job`.
pub struct ScrapeTarget {
    pub instance: String,
    pub job: &'static str,
    pub series: Vec<TargetSeries>,
    /// The index of the first series of each pod, for pods that may be replaced.
    pub first_of_pod: Vec<usize>,
    lane: u32,
}

/// A series. With churn, it stands for the consecutive series of replaced pods.
#[derive(Debug, Clone, PartialEq)]
pub struct TargetSeries {
    pub name: &'static str,
    pub kind: ValuePattern,
    /// Determines the values. The series of a histogram share a key, so that their values are consistent.
    pub key: u64,
    /// The pod of the series, if it may be replaced.
    pub pod: Option<PodSlot>,
    /// Labels other than those of the target and the pod.
    extra_labels: SeriesLabels,
}

/// A place for a pod on a node. When a pod is replaced, the next one takes its place.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct PodSlot {
    slot: u32,
    /// The position in the replacement cycle: 0 right after a replacement, 1 at the next one.
    pub phase: f64,
}

const NAMESPACES: [&str; 8] =
    ["warehouse", "simple-index", "conveyor", "pythondotorg", "docs", "mailman", "pycon", "buildbot"];

pub const CPU_COUNTERS: [&str; 4] = [
    "container_cpu_usage_seconds_total",
    "container_cpu_user_seconds_total",
    "container_cpu_system_seconds_total",
    "container_cpu_cfs_throttled_seconds_total",
];
const INTEGER_COUNTERS: [&str; 12] = [
    "container_cpu_cfs_periods_total",
    "container_cpu_cfs_throttled_periods_total",
    "container_network_receive_bytes_total",
    "container_network_transmit_bytes_total",
    "container_network_receive_packets_total",
    "container_network_transmit_packets_total",
    "container_fs_reads_bytes_total",
    "container_fs_writes_bytes_total",
    "container_fs_reads_total",
    "container_fs_writes_total",
    "container_memory_failcnt",
    "container_oom_events_total",
];
const BYTE_GAUGES: [&str; 5] = [
    "container_memory_working_set_bytes",
    "container_memory_rss",
    "container_memory_usage_bytes",
    "container_memory_cache",
    "container_memory_mapped_file",
];
const GAUGES: [&str; 4] =
    ["container_processes", "container_threads", "container_file_descriptors", "container_sockets"];
const CONSTANTS: [&str; 7] = [
    "container_spec_memory_limit_bytes",
    "container_spec_cpu_quota",
    "container_spec_cpu_period",
    "container_spec_cpu_shares",
    "container_start_time_seconds",
    "container_fs_limit_bytes",
    "container_memory_swap",
];

impl ScrapeTarget {
    /// Generates a target with exactly `size` series. Of five targets, three are nodes and two are Traefik instances.
    pub fn new(seed: u64, lane: u32, size: u32) -> ScrapeTarget {
        let traefik = lane % 5 >= 3;
        let instance = match traefik {
            true => format!("10.244.{}.{}:9100", lane / 250, lane % 250),
            false => format!("node-{lane:02}:10250"),
        };
        let job = if traefik { "traefik" } else { "kubelet-cadvisor" };
        let mut target = ScrapeTarget { instance, job, series: Vec::new(), first_of_pod: Vec::new(), lane };
        let mut group = 0;
        while target.series.len() < size as usize {
            let mut rng = SeededRng::new(&[seed, 4, lane.into(), group.into()]);
            if traefik {
                target.add_service_series(&mut rng, group)
            } else {
                target.add_pod_series(&mut rng, group)
            }
            group += 1;
        }
        target.series.truncate(size as usize);
        target
    }

    /// Returns a function for the labels of a series in a generation of its pod, sorted by name. It generates the labels
    /// of each pod once.
    pub fn labeler(&self, seed: u64) -> impl FnMut(&TargetSeries, u32) -> SeriesLabels {
        let mut pods = HashMap::new();
        move |series: &TargetSeries, generation: u32| {
            let mut labels = vec![
                ("__name__", series.name.to_owned()),
                ("instance", self.instance.clone()),
                ("job", self.job.into()),
            ];
            labels.extend_from_slice(&series.extra_labels);
            if let Some(PodSlot { slot, .. }) = series.pod {
                let of_pod = pods.entry((slot, generation)).or_insert_with(|| self.pod_labels(seed, slot, generation));
                labels.extend_from_slice(of_pod);
            }
            labels.sort_unstable_by_key(|(name, _)| *name);
            labels
        }
    }

    fn pod_labels(&self, seed: u64, slot: u32, generation: u32) -> SeriesLabels {
        let namespace = NAMESPACES[(hash_parts(&[seed, 5, slot.into()]) % 8) as usize];
        let set = hash_parts(&[seed, 6, self.lane.into(), slot.into()]);
        let mut rng = SeededRng::new(&[set, generation.into()]);
        let uid = rng.hex_digits(32);
        vec![
            ("cluster", if slot.is_multiple_of(2) { "pypi" } else { "psf" }.into()),
            ("container", "web".into()),
            ("id", format!("/kubepods/burstable/pod{uid}/{}", rng.hex_digits(64))),
            ("image", format!("registry.test/{namespace}/web:release-{}", 400 + generation)),
            ("namespace", namespace.into()),
            ("node", format!("node-{:02}", self.lane)),
            ("pod", format!("{namespace}-web-{}-{}", SeededRng::new(&[set]).name_suffix(9), rng.name_suffix(5))),
        ]
    }

    /// Adds the series of a container in cAdvisor.
    fn add_pod_series(&mut self, rng: &mut SeededRng, slot: u32) {
        self.first_of_pod.push(self.series.len());
        let pod = Some(PodSlot { slot, phase: unit_fraction(rng.next_u64()) });
        let mut add =
            |name, kind, key| self.series.push(TargetSeries { name, kind, key, pod, extra_labels: Vec::new() });
        for name in CPU_COUNTERS {
            add(name, ValuePattern::Counter { rate: 4.0 * rng.next_fraction() * rng.next_fraction() }, rng.next_u64());
        }
        for name in INTEGER_COUNTERS {
            let rate =
                if rng.below(4) == 0 { 0.0 } else { 1.0 + (rng.skewed_index(400) * rng.skewed_index(400)) as f64 };
            add(name, ValuePattern::Count { rate }, rng.next_u64());
        }
        for name in BYTE_GAUGES {
            add(
                name,
                ValuePattern::Gauge { mean: 4096.0 * (1 + rng.below(1 << 17)) as f64, unit: 4096.0 },
                rng.next_u64(),
            );
        }
        for name in GAUGES {
            add(name, ValuePattern::Gauge { mean: (2 + rng.below(60)) as f64, unit: 1.0 }, rng.next_u64());
        }
        for name in CONSTANTS {
            let value = [0.0, 0.0, 100_000.0, 536_870_912.0, 1024.0, 1_763_700_000.0][rng.below(6) as usize];
            add(name, ValuePattern::Constant { value }, rng.next_u64());
        }
    }

    /// Adds Traefik's series for the requests to a service with one method and status code.
    fn add_service_series(&mut self, rng: &mut SeededRng, group: u32) {
        let code = ["200", "302", "404", "500", "503"][group as usize % 5];
        let method = ["GET", "POST", "PUT", "HEAD"][group as usize / 5 % 4];
        let namespace = NAMESPACES[group as usize / 20 % 8];
        let service = format!("{namespace}-web{}-8000@kubernetes", group / 160);
        let rate = if code == "200" { 400.0 } else { 9.0 } * rng.next_fraction();
        let mean = 0.02 + 0.1 * rng.next_fraction();
        let key = rng.next_u64();
        let mut add = |name, kind, bound: Option<&str>| {
            let mut extra_labels = vec![
                ("cluster", if group / 20 % 8 < 3 { "pypi" } else { "psf" }.to_owned()),
                ("code", code.to_owned()),
                ("method", method.to_owned()),
                ("protocol", "http".to_owned()),
                ("service", service.clone()),
            ];
            extra_labels.extend(bound.map(|bound| ("le", bound.to_owned())));
            self.series.push(TargetSeries { name, kind, key, pod: None, extra_labels });
        };
        for (bound, text) in BUCKET_BOUNDS.iter().enumerate() {
            add("traefik_service_request_duration_seconds_bucket", ValuePattern::Bucket { rate, bound }, Some(text));
        }
        let all = ValuePattern::Bucket { rate, bound: BUCKET_BOUNDS.len() - 1 };
        add("traefik_service_request_duration_seconds_count", all, None);
        add("traefik_service_request_duration_seconds_sum", ValuePattern::Sum { rate, mean }, None);
        add("traefik_service_requests_total", ValuePattern::Count { rate }, None);
    }
}

impl TargetSeries {
    pub fn value(&self, key: u64, age: u64) -> f64 {
        self.kind.value(key, age)
    }

    pub fn help(&self) -> &'static str {
        match self.kind {
            ValuePattern::Counter { .. } | ValuePattern::Sum { .. } => "Seconds since the start.",
            ValuePattern::Count { .. } => "How often it has happened since the start.",
            ValuePattern::Gauge { .. } => "How much or how many there are now.",
            ValuePattern::Constant { .. } => "A limit or a setting.",
            ValuePattern::Bucket { .. } => "How long it took to answer a request, in seconds.",
        }
    }
}

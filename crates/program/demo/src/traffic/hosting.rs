//! The processor time and the memory of the pods and their host, as cAdvisor and the node exporter report them.

use super::arrivals::{integrate_load, peak_time};
use super::metrics::put_computed_series;
use crate::community::{BLOG, CONFERENCE_SITE, DOCS, MEETUP_SITE, PACKAGE_INDEX, PLATFORM, WEBSITE, WebApplication};
use crate::timeline::{DAY, DemoTimeline, HOUR};
use model::Labels;

const GIB: f64 = (1 << 30) as f64;
/// Longer than the history, so that no counter is negative.
const UPTIME_SECONDS: i64 = 70 * DAY;
const HOST_NAME: &str = "node-1";
const HOST_CORES: u32 = 4;
const HOST_MEMORY_GIB: f64 = 16.0;
/// What the host uses besides its pods.
const SYSTEM_USE: MeanUse = MeanUse { cores: 0.15, memory_gib: 1.1 };
/// The share of the memory that follows the load.
const VARYING_MEMORY_SHARE: f64 = 0.25;

/// Each site has a namespace of its name, with one pod. A team without services gets its pods' metrics itself.
static PODS: [SimulatedPod; 5] = [
    SimulatedPod { site: &MEETUP_SITE, tenant: PLATFORM, mean: MeanUse { cores: 0.55, memory_gib: 2.1 } },
    SimulatedPod { site: &CONFERENCE_SITE, tenant: PLATFORM, mean: MeanUse { cores: 0.3, memory_gib: 1.2 } },
    SimulatedPod { site: &PACKAGE_INDEX, tenant: PLATFORM, mean: MeanUse { cores: 0.95, memory_gib: 4.6 } },
    SimulatedPod { site: &DOCS, tenant: WEBSITE, mean: MeanUse { cores: 0.08, memory_gib: 0.4 } },
    SimulatedPod { site: &BLOG, tenant: WEBSITE, mean: MeanUse { cores: 0.12, memory_gib: 0.7 } },
];

struct SimulatedPod {
    site: &'static WebApplication,
    /// It gets the pod's metrics.
    tenant: &'static str,
    mean: MeanUse,
}

#[derive(Clone, Copy)]
struct MeanUse {
    cores: f64,
    memory_gib: f64,
}

/// Appends the series of a tenant to a remote write. `times` are in Unix seconds.
pub fn put_resources(body: &mut Vec<u8>, timeline: DemoTimeline, tenant: &str, times: &[i64]) {
    for pod in &PODS {
        if pod.tenant == tenant {
            put_pod(body, timeline, pod, times);
        }
    }
    if tenant == PLATFORM {
        put_host(body, timeline, times);
    }
}

fn put_pod(body: &mut Vec<u8>, timeline: DemoTimeline, pod: &SimulatedPod, times: &[i64]) {
    let name = pod.site.name;
    let labels = Labels::from_pairs([("namespace", name), ("pod", &format!("{name}-0")), ("container", "web")]);

    let cpu = labels.with("__name__", "container_cpu_usage_seconds_total");
    put_computed_series(body, &cpu, times, |time| pod.mean.cpu_seconds(timeline, time));
    let memory = labels.with("__name__", "container_memory_working_set_bytes");
    put_computed_series(body, &memory, times, |time| pod.mean.memory_bytes(timeline, time));
}

fn put_host(body: &mut Vec<u8>, timeline: DemoTimeline, times: &[i64]) {
    let mut mean = SYSTEM_USE;
    for pod in &PODS {
        mean.cores += pod.mean.cores;
        mean.memory_gib += pod.mean.memory_gib;
    }
    let labels = Labels::from_pairs([("instance", HOST_NAME)]);

    // Further modes would make the start slower, and change no figure.
    for core in 0..HOST_CORES {
        let cpu = labels.with("__name__", "node_cpu_seconds_total").with("cpu", &core.to_string()).with("mode", "user");
        put_computed_series(body, &cpu, times, |time| mean.cpu_seconds(timeline, time) / f64::from(HOST_CORES));
    }

    let total_bytes = HOST_MEMORY_GIB * GIB;
    put_computed_series(body, &labels.with("__name__", "node_memory_MemTotal_bytes"), times, |_| total_bytes);
    let available = labels.with("__name__", "node_memory_MemAvailable_bytes");
    put_computed_series(body, &available, times, |time| total_bytes - mean.memory_bytes(timeline, time));
}

impl MeanUse {
    /// A counter.
    fn cpu_seconds(self, timeline: DemoTimeline, time: i64) -> f64 {
        self.cores * (UPTIME_SECONDS as f64 + integrate_load(time - peak_time(timeline)))
    }

    /// It follows the load of the last hour.
    fn memory_bytes(self, timeline: DemoTimeline, time: i64) -> f64 {
        let seconds = time - peak_time(timeline);
        let load = (integrate_load(seconds) - integrate_load(seconds - HOUR)) / HOUR as f64;
        (self.memory_gib * GIB * (1.0 + VARYING_MEMORY_SHARE * (load - 1.0))).round()
    }
}

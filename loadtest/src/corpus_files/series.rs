//! Generates the series of a metric corpus: 48 % of cAdvisor, 40 % of Traefik, and the rest of node exporter.

use crate::draft::{BodyDraft, put_label};
use crate::metrics::CPU_COUNTERS;
use sample_data::random::CorpusRng;

const NAMESPACES: [&str; 12] = [
    "warehouse",
    "simple-index",
    "conveyor",
    "linehaul",
    "pythondotorg",
    "docs",
    "bpo",
    "mailman",
    "pycon",
    "pyladies",
    "buildbot",
    "speed",
];
/// The first namespaces are in the cluster `pypi`, the others in `psf`.
const PYPI_NAMESPACES: usize = 4;

/// The metrics of a container.
const EVENT_COUNTERS: [&str; 12] = [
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
    "container_memory_failures_total",
    "container_memory_failcnt",
];
const MEMORY_GAUGES: [&str; 6] = [
    "container_memory_working_set_bytes",
    "container_memory_rss",
    "container_memory_usage_bytes",
    "container_memory_cache",
    "container_memory_mapped_file",
    "container_memory_max_usage_bytes",
];
const CONSTANT_METRICS: [&str; 14] = [
    "container_spec_memory_limit_bytes",
    "container_spec_cpu_quota",
    "container_spec_cpu_period",
    "container_spec_cpu_shares",
    "container_start_time_seconds",
    "container_network_receive_errors_total",
    "container_network_transmit_errors_total",
    "container_network_receive_packets_dropped_total",
    "container_network_transmit_packets_dropped_total",
    "container_oom_events_total",
    "container_memory_swap",
    "container_fs_limit_bytes",
    "container_sockets",
    "container_ulimits_soft",
];
const SMALL_GAUGES: [&str; 4] =
    ["container_processes", "container_threads", "container_file_descriptors", "container_tasks_state"];
const SERIES_PER_CONTAINER: usize = 40;

/// The number of nodes. All series of a node are in one file.
const NODES: usize = 40;
const PAGE_BYTES: f64 = 4096.0;

/// The upper bounds of Traefik's buckets in seconds, as labels and as numbers.
const BUCKET_BOUNDS: [(&str, f64); 12] = [
    ("0.005", 0.005),
    ("0.01", 0.01),
    ("0.025", 0.025),
    ("0.05", 0.05),
    ("0.1", 0.1),
    ("0.25", 0.25),
    ("0.5", 0.5),
    ("1", 1.0),
    ("2.5", 2.5),
    ("5", 5.0),
    ("10", 10.0),
    ("+Inf", f64::INFINITY),
];

/// How a value changes from scrape to scrape.
#[derive(Debug, Clone, Copy)]
pub enum ValueChange {
    /// Increases by about `rate` per second.
    Counter { rate: f64 },
    /// Increases by about `rate` per second, in whole numbers.
    IntegerCounter { rate: f64 },
    /// A whole number around `mean`.
    Gauge { mean: f64, deviation: f64 },
    /// Changes randomly by multiples of a page. `deviation` is in bytes.
    Memory { deviation: f64 },
    /// Never changes, or is set by its histogram.
    None,
}

/// A series with its current value.
#[derive(Debug)]
pub struct CorpusSeries {
    /// The encoded labels.
    pub labels: BodyDraft,
    pub value: f64,
    change: ValueChange,
    /// The milliseconds between the start of a scrape interval and the scrape of the target.
    pub scrape_offset: i64,
    /// The index of its file.
    pub file: usize,
}

/// The requests to a service with one method and status code. It has twelve buckets, a sum, a count, and the counter of
/// requests, which are consecutive series.
#[derive(Debug)]
struct RequestHistogram {
    /// The index of the first bucket.
    first: usize,
    /// Requests per second.
    rate: f64,
    mean_seconds: f64,
}

/// All series of a corpus.
pub struct CorpusSeriesSet {
    pub series: Vec<CorpusSeries>,
    histograms: Vec<RequestHistogram>,
    pub containers: usize,
    rng: CorpusRng,
    files: usize,
    /// The scrape interval in seconds.
    interval: i64,
}

impl CorpusSeriesSet {
    /// Generates at least `count` series. There are more if the last histogram needs them.
    pub fn new(seed: u64, count: usize, files: usize, interval: i64) -> CorpusSeriesSet {
        let containers = count * 48 / 100 / SERIES_PER_CONTAINER;
        let series = Vec::with_capacity(count);
        let rng = CorpusRng::new(seed);
        let mut set = CorpusSeriesSet { series, histograms: Vec::new(), containers, rng, files, interval };
        (0..containers).for_each(|number| set.add_container(number));
        let histogram_end = set.series.len() + count * 40 / 100;
        while set.series.len() < histogram_end {
            set.add_histogram(set.histograms.len());
        }
        for number in 0..count.saturating_sub(set.series.len()) {
            set.add_node_series(number);
        }
        set
    }

    pub fn histogram_count(&self) -> usize {
        self.histograms.len()
    }

    /// Changes all values to those of the next scrape.
    pub fn advance(&mut self) {
        let seconds = self.interval as f64;
        for histogram in &self.histograms {
            histogram.advance(&mut self.series[histogram.first..], &mut self.rng, seconds);
        }
        for series in &mut self.series {
            series.advance(&mut self.rng, seconds);
        }
    }

    fn add_container(&mut self, number: usize) {
        let namespace_index = self.rng.skewed_index(NAMESPACES.len());
        let namespace = NAMESPACES[namespace_index];
        let node = format!("node-{:02}", number % NODES);
        let instance = format!("{node}:10250");
        let pod = format!("{namespace}-web-{}-{}", self.rng.hex_digits(9), self.rng.hex_digits(5));
        let id = format!("/kubepods/burstable/pod{}/{}", self.rng.uuid(), self.rng.hex_digits(64));
        let is_idle = self.rng.below(10) < 4;
        let scrape_offset = (number % NODES) as i64 * 373 % (self.interval * 1000);
        for (name, change, value) in container_values(&mut self.rng, is_idle) {
            let labels = [
                ("__name__", name),
                ("cluster", cluster_name(namespace_index < PYPI_NAMESPACES)),
                ("container", "web"),
                ("id", id.as_str()),
                ("image", "registry.cabotage.svc/psf/web:release-412"),
                ("instance", instance.as_str()),
                ("job", "kubelet-cadvisor"),
                ("namespace", namespace),
                ("node", node.as_str()),
                ("pod", pod.as_str()),
            ];
            self.add(&labels, change, value, scrape_offset, number % NODES);
        }
    }

    fn add_histogram(&mut self, number: usize) {
        let namespace_index = number % NAMESPACES.len();
        let namespace = NAMESPACES[namespace_index];
        let service = format!("{namespace}-svc{}-8000@kubernetes", number / 240);
        let code = ["200", "302", "404", "500", "503"][number / 12 % 5];
        let method = ["GET", "POST", "PUT", "HEAD"][number / 60 % 4];
        let instance = format!("10.244.{}.7:9100", number % 4);
        let scrape_offset = (number % 4) as i64 * 1709 % (self.interval * 1000);
        let rate = self.rng.log_normal(1.0, 1.5) * if code == "200" { 8.0 } else { 0.3 };
        let mean_seconds = self.rng.exponential(0.15) + 0.01;
        self.histograms.push(RequestHistogram { first: self.series.len(), rate, mean_seconds });
        let buckets = BUCKET_BOUNDS.map(|(bound, _)| ("traefik_service_request_duration_seconds_bucket", Some(bound)));
        let others = [
            ("traefik_service_request_duration_seconds_sum", None),
            ("traefik_service_request_duration_seconds_count", None),
            ("traefik_service_requests_total", None),
        ];
        for (name, bound) in buckets.into_iter().chain(others) {
            let mut labels = vec![
                ("__name__", name),
                ("cluster", cluster_name(namespace_index < PYPI_NAMESPACES)),
                ("code", code),
                ("instance", instance.as_str()),
                ("job", "traefik"),
            ];
            labels.extend(bound.map(|bound| ("le", bound)));
            labels.extend([("method", method), ("namespace", namespace), ("protocol", "http")]);
            labels.push(("service", &service));
            self.add(&labels, ValueChange::None, 0.0, scrape_offset, number % 4);
        }
    }

    fn add_node_series(&mut self, number: usize) {
        let node = number % NODES;
        let metric = number / NODES;
        let (name, change, value) = match metric % 4 {
            0 => (
                "node_cpu_seconds_total".to_owned(),
                ValueChange::Counter { rate: 0.4 },
                self.rng.next_fraction() * 1e6,
            ),
            1 => (
                format!("node_memory_metric_{}_bytes", metric / 16),
                ValueChange::Memory { deviation: PAGE_BYTES * 500.0 },
                self.rng.below(1 << 22) as f64 * PAGE_BYTES,
            ),
            2 => (
                format!("node_network_metric_{}_total", metric / 16),
                ValueChange::IntegerCounter { rate: 9000.0 },
                self.rng.below(1 << 40) as f64,
            ),
            _ => (format!("node_filesystem_metric_{}", metric / 16), ValueChange::None, self.rng.below(1 << 38) as f64),
        };
        let cpu = metric.to_string();
        let instance = format!("node-{node:02}:9100");
        let labels = [
            ("__name__", name.as_str()),
            ("cluster", cluster_name(node < 24)),
            ("cpu", cpu.as_str()),
            ("instance", instance.as_str()),
            ("job", "node-exporter"),
            ("mode", ["idle", "user", "system", "iowait"][metric / 4 % 4]),
        ];
        self.add(&labels, change, value, node as i64 * 211, node);
    }

    /// Adds a series. `labels` are sorted by name, and `target` determines the file.
    fn add(&mut self, labels: &[(&str, &str)], change: ValueChange, value: f64, scrape_offset: i64, target: usize) {
        let mut encoded = BodyDraft::default();
        for (name, value) in labels {
            put_label(&mut encoded.bytes, name, value);
        }
        self.series.push(CorpusSeries { labels: encoded, value, change, scrape_offset, file: target % self.files });
    }
}

fn cluster_name(is_pypi: bool) -> &'static str {
    if is_pypi { "pypi" } else { "psf" }
}

/// Returns the metrics of a container with their first values.
fn container_values(rng: &mut CorpusRng, is_idle: bool) -> Vec<(&'static str, ValueChange, f64)> {
    let mut values = Vec::with_capacity(SERIES_PER_CONTAINER);
    let unless_idle = |change| if is_idle { ValueChange::None } else { change };
    for name in CPU_COUNTERS {
        let rate = if is_idle { 0.002 } else { rng.exponential(0.3) };
        values.push((name, ValueChange::Counter { rate }, rng.next_fraction() * 1e5));
    }
    for name in EVENT_COUNTERS {
        let rate = if is_idle && rng.below(2) == 0 { 0.0 } else { rng.log_normal(4.0, 2.0) };
        values.push((name, ValueChange::IntegerCounter { rate }, rng.below(1 << 34) as f64));
    }
    for name in MEMORY_GAUGES {
        let change = unless_idle(ValueChange::Memory { deviation: PAGE_BYTES * 30.0 });
        values.push((name, change, rng.below(1 << 18) as f64 * PAGE_BYTES));
    }
    for name in CONSTANT_METRICS {
        values.push((name, ValueChange::None, *rng.pick_item(&[0.0, 0.0, 100_000.0, 536_870_912.0, 1024.0])));
    }
    for name in SMALL_GAUGES {
        let mean = 5.0 + rng.below(60) as f64;
        values.push((name, unless_idle(ValueChange::Gauge { mean, deviation: 2.0 }), mean));
    }
    values
}

impl CorpusSeries {
    fn advance(&mut self, rng: &mut CorpusRng, seconds: f64) {
        match self.change {
            ValueChange::Counter { rate } => {
                self.value += (rate * seconds * (0.6 + 0.8 * rng.next_fraction()) * 1e6).round() / 1e6;
            }
            ValueChange::IntegerCounter { rate } => {
                self.value += (rate * seconds * (0.5 + rng.next_fraction())).floor();
            }
            ValueChange::Gauge { mean, deviation } => {
                self.value = (mean + rng.normal() * deviation).round().max(0.0);
            }
            ValueChange::Memory { deviation } => {
                let pages = (rng.normal() * deviation / PAGE_BYTES).round();
                self.value = (self.value + pages * PAGE_BYTES).max(0.0);
            }
            ValueChange::None => {}
        }
    }
}

impl RequestHistogram {
    /// The maximum number of requests to generate. Above it, each of them stands for several.
    const MAX_DRAWN_REQUESTS: u64 = 400;

    /// Adds the requests of a scrape interval to the values of `series`, which starts with the first bucket.
    fn advance(&self, series: &mut [CorpusSeries], rng: &mut CorpusRng, seconds: f64) {
        let requests = (self.rate * seconds * (0.7 + 0.6 * rng.next_fraction())) as u64;
        let mut counts = [0u64; BUCKET_BOUNDS.len()];
        let mut sum = 0.0;
        for _ in 0..requests.min(Self::MAX_DRAWN_REQUESTS) {
            let duration = self.mean_seconds * rng.log_normal(0.0, 0.8);
            sum += duration;
            let bucket = BUCKET_BOUNDS.partition_point(|(_, seconds)| *seconds < duration);
            counts[bucket..].iter_mut().for_each(|count| *count += 1);
        }
        let scale = (requests as f64 / Self::MAX_DRAWN_REQUESTS as f64).max(1.0);
        for (series, count) in series.iter_mut().zip(counts) {
            series.value += (count as f64 * scale).floor();
        }
        let (buckets, others) = series.split_at_mut(BUCKET_BOUNDS.len());
        let total = buckets[BUCKET_BOUNDS.len() - 1].value;
        others[0].value += sum * scale;
        others[1].value = total;
        others[2].value = total;
    }
}

//! The metrics of the applications, with OpenTelemetry's names, as a remote write.

use super::arrivals::hash_name;
use super::request::ServedRequest;
use crate::community::{WebApplication, WebRoute};
use crate::timeline::{HOUR, SECOND_NANOS};
use encoding::protobuf::put_message;
use model::Labels;
use sample_data::hashing::{hash_parts, unit_fraction};
use wire::prometheus::write::{put_labels, put_sample};

const BUCKET_SECONDS: [f64; 8] = [0.025, 0.05, 0.1, 0.25, 0.5, 0.75, 1.0, f64::INFINITY];
const STATUSES: [u16; 2] = [200, 500];
const CPU_SECONDS_PER_REQUEST: f64 = 0.02;

pub struct RequestMetrics {
    targets: Vec<SimulatedTarget>,
}

struct SimulatedTarget {
    name: &'static str,
    up: SimulatedSeries,
    cpu_seconds: SimulatedSeries,
    memory_bytes: SimulatedSeries,
    response_bytes: SimulatedSeries,
    histograms: Vec<RouteHistogram>,
}

struct RouteHistogram {
    route: &'static str,
    status: u16,
    count: SimulatedSeries,
    sum: SimulatedSeries,
    buckets: Vec<SimulatedSeries>,
}

struct SimulatedSeries {
    labels: Labels,
    value: f64,
    /// The encoded samples since the last push.
    samples: Vec<u8>,
}

impl RequestMetrics {
    pub fn new(applications: &[&WebApplication]) -> RequestMetrics {
        RequestMetrics { targets: applications.iter().map(|application| SimulatedTarget::new(application)).collect() }
    }

    pub fn count_request(&mut self, request: &ServedRequest) {
        for target in &mut self.targets {
            if target.name == request.application.name {
                target.count_request(request);
            }
        }
    }

    /// Samples what reports and status pages need. `time` is in Unix seconds.
    pub fn scrape_totals(&mut self, time: i64) {
        for target in &mut self.targets {
            target.response_bytes.add_sample(time);
            for histogram in &mut target.histograms {
                histogram.count.add_sample(time);
            }
        }
    }

    /// Samples all other series.
    pub fn scrape_details(&mut self, time: i64) {
        for target in &mut self.targets {
            target.memory_bytes.value = memory_bytes(target.name, time);
            for series in [&mut target.up, &mut target.cpu_seconds, &mut target.memory_bytes] {
                series.add_sample(time);
            }
            for histogram in &mut target.histograms {
                histogram.sum.add_sample(time);
                for bucket in &mut histogram.buckets {
                    bucket.add_sample(time);
                }
            }
        }
    }

    pub fn take_samples(&mut self) -> Vec<u8> {
        let mut body = Vec::new();
        for SimulatedTarget { up, cpu_seconds, memory_bytes, response_bytes, histograms, .. } in &mut self.targets {
            for series in [up, cpu_seconds, memory_bytes, response_bytes] {
                series.move_samples(&mut body);
            }
            for RouteHistogram { count, sum, buckets, .. } in histograms {
                for series in [count, sum].into_iter().chain(buckets) {
                    series.move_samples(&mut body);
                }
            }
        }
        body
    }
}

impl SimulatedTarget {
    fn new(application: &WebApplication) -> SimulatedTarget {
        let name = application.name;
        let labels = Labels::from_pairs([("job", name), ("instance", &format!("{name}.example.org:8000"))]);
        let mut histograms = Vec::new();
        for route in application.routes {
            for status in STATUSES {
                histograms.push(RouteHistogram::new(&labels, route, status));
            }
        }

        SimulatedTarget {
            name,
            up: SimulatedSeries { value: 1.0, ..SimulatedSeries::new("up", &labels) },
            cpu_seconds: SimulatedSeries::new("process_cpu_seconds_total", &labels),
            memory_bytes: SimulatedSeries::new("process_resident_memory_bytes", &labels),
            response_bytes: SimulatedSeries::new("http_server_response_body_size_bytes_sum", &labels),
            histograms,
        }
    }

    fn count_request(&mut self, request: &ServedRequest) {
        self.cpu_seconds.value += CPU_SECONDS_PER_REQUEST;
        self.response_bytes.value += request.response_bytes as f64;
        for histogram in &mut self.histograms {
            if histogram.status == request.status() && histogram.route == request.route.pattern {
                histogram.observe(request.duration_nanos() as f64 / SECOND_NANOS as f64);
            }
        }
    }
}

impl RouteHistogram {
    fn new(target: &Labels, route: &WebRoute, status: u16) -> RouteHistogram {
        let labels = target
            .with("http_request_method", "GET")
            .with("http_route", route.pattern)
            .with("http_response_status_code", &status.to_string());
        let mut buckets = Vec::new();
        for bound in BUCKET_SECONDS {
            let bound = if bound.is_finite() { bound.to_string() } else { "+Inf".to_owned() };
            buckets
                .push(SimulatedSeries::new("http_server_request_duration_seconds_bucket", &labels.with("le", &bound)));
        }

        RouteHistogram {
            route: route.pattern,
            status,
            count: SimulatedSeries::new("http_server_request_duration_seconds_count", &labels),
            sum: SimulatedSeries::new("http_server_request_duration_seconds_sum", &labels),
            buckets,
        }
    }

    fn observe(&mut self, seconds: f64) {
        self.count.value += 1.0;
        self.sum.value += seconds;
        for (bucket, bound) in self.buckets.iter_mut().zip(&BUCKET_SECONDS) {
            if seconds <= *bound {
                bucket.value += 1.0;
            }
        }
    }
}

impl SimulatedSeries {
    fn new(name: &str, labels: &Labels) -> SimulatedSeries {
        SimulatedSeries { labels: labels.with("__name__", name), value: 0.0, samples: Vec::new() }
    }

    fn add_sample(&mut self, time: i64) {
        put_sample(&mut self.samples, time * 1000, self.value);
    }

    fn move_samples(&mut self, body: &mut Vec<u8>) {
        put_series(body, &self.labels, &std::mem::take(&mut self.samples));
    }
}

/// Appends a series to a remote write, unless there are no `times`. They are in Unix seconds.
pub fn put_computed_series(body: &mut Vec<u8>, labels: &Labels, times: &[i64], value_at: impl Fn(i64) -> f64) {
    let mut samples = Vec::new();
    for &time in times {
        put_sample(&mut samples, time * 1000, value_at(time));
    }
    put_series(body, labels, &samples);
}

fn put_series(body: &mut Vec<u8>, labels: &Labels, samples: &[u8]) {
    if samples.is_empty() {
        return;
    }
    put_message(body, 1, |series| {
        put_labels(series, labels);
        series.extend_from_slice(samples);
    });
}

/// It grows until a cache is emptied, once an hour.
fn memory_bytes(application: &str, time: i64) -> f64 {
    let seed = hash_name(application);
    let base = 80e6 + 200e6 * unit_fraction(seed);
    let cache = 30e6 * (time as f64 / HOUR as f64 + unit_fraction(seed)).fract();
    let noise = 3e6 * unit_fraction(hash_parts(&[seed, time as u64]));
    (base + cache + noise).round()
}

//! Measures dashboard queries: nanoseconds per sample and peak memory, over generated series. Run it with `cargo run
//! --release -p ouro-promql --example bench_promql -- [series] [steps] [step s]`.
#![allow(unsafe_code)] // A counting allocator needs it.

use eval::source::{MemorySeries, SeriesIter, SourceError};
use model::{Labels, Matcher, SeriesSamples, TimeRange, labels::METRIC_NAME};
use ouro_promql::{PromqlOptions, parse, range};
use std::{
    alloc::{GlobalAlloc, Layout, System},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Instant,
};

struct CountingAllocator;

static LIVE_BYTES: AtomicUsize = AtomicUsize::new(0);
static PEAK_BYTES: AtomicUsize = AtomicUsize::new(0);

// SAFETY: every call is forwarded to the system's allocator unchanged.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let live = LIVE_BYTES.fetch_add(layout.size(), Relaxed) + layout.size();
        PEAK_BYTES.fetch_max(live, Relaxed);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        LIVE_BYTES.fetch_sub(layout.size(), Relaxed);
        unsafe { System.dealloc(at, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Counters with a sample every `interval` milliseconds: `m` by instance, job and code, `h_bucket` with ten buckets,
/// and `n` with one series per instance.
struct GeneratedSeries {
    series: Vec<Labels>,
    interval: i64,
    samples: AtomicUsize,
}

const BUCKET_BOUNDS: [&str; 10] = ["0.005", "0.01", "0.05", "0.1", "0.5", "1", "2.5", "5", "10", "+Inf"];

impl GeneratedSeries {
    fn new(count: usize, interval: i64) -> GeneratedSeries {
        let mut series = Vec::new();
        for at in 0..count {
            let instance = format!("10.0.{}.{}:9100", at / 250, at % 250);
            let job = format!("job-{}", at % 20);
            let code = ["200", "204", "404", "500", "503"][at % 5];
            let common = [("instance", instance.as_str()), ("job", &job), ("namespace", "prod"), ("cluster", "eu-1")];
            let with = |name: &str, more: (&str, &str)| {
                Labels::from_pairs(common.into_iter().chain([(METRIC_NAME, name), more]))
            };
            series.push(with("m", ("code", code)));
            series.push(with("n", ("version", "1.2.3")));
        }
        for at in 0..count {
            let pod = format!("pod-{}", at / 10);
            let job = format!("job-{}", at / 10 % 20);
            let pairs = [(METRIC_NAME, "h_bucket"), ("le", BUCKET_BOUNDS[at % 10]), ("pod", &pod), ("job", &job)];
            series.push(Labels::from_pairs(pairs));
        }
        GeneratedSeries { series, interval, samples: AtomicUsize::new(0) }
    }
}

impl MemorySeries for GeneratedSeries {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let matchers = matchers.to_vec();
        let chosen = self.series.iter().enumerate().filter(move |(_, labels)| Matcher::all_match(&matchers, *labels));
        Ok(Box::new(chosen.map(move |(seed, labels)| {
            let mut series = SeriesSamples::new(labels.clone());
            let first = (range.min + self.interval - 1).div_euclid(self.interval);
            let last = range.max.div_euclid(self.interval);
            series.times = (first..=last).map(|i| i * self.interval).collect();
            // The counter is reset every thousand samples.
            series.values = (first..=last).map(|i| (i.rem_euclid(1000) * (3 + seed as i64 % 17)) as f64).collect();
            self.samples.fetch_add(series.times.len(), Relaxed);
            Ok(series)
        })))
    }
}

const QUERIES: [&str; 14] = [
    "m",
    "sum(rate(m[5m]))",
    "sum by (job) (rate(m[5m]))",
    "sum by (job) (rate(m{code=~\"5..\"}[5m])) / sum by (job) (rate(m[5m]))",
    "histogram_quantile(0.99, sum by (le, job) (rate(h_bucket[5m])))",
    "topk(10, rate(m[5m]))",
    "rate(m[5m]) * on (instance, job) group_left (version) n",
    "sum by (job) (increase(m[1h]))",
    "max by (job) (max_over_time(m[1h]))",
    "avg by (job) (avg_over_time(m[1h]))",
    "sum(rate(m[5m])) / (sum(rate(m[5m])) + sum(rate(n[5m])))",
    "count(m > 1000)",
    "quantile(0.9, m)",
    "max_over_time(sum(rate(m[5m]))[1h:5m])",
];

fn main() {
    let mut arguments = std::env::args().skip(1).map(|a| a.parse::<i64>().expect("a number"));
    let series = arguments.next().unwrap_or(2000) as usize;
    let steps = arguments.next().unwrap_or(1000);
    let step = 1000 * arguments.next().unwrap_or(15);
    let interval = 1000 * arguments.next().unwrap_or(15);
    let start = 1_700_000_000_000;
    let source = GeneratedSeries::new(series, interval);
    println!("{series} series, {steps} steps of {} s, a sample every {} s", step / 1000, interval / 1000);
    println!("{:>9} {:>11} {:>10} {:>9}", "ms", "samples", "ns/sample", "peak KiB");
    for text in QUERIES {
        let expr = parse(text).expect("a query");
        let mut times = Vec::new();
        let mut peak = 0;
        for _ in 0..3 {
            source.samples.store(0, Relaxed);
            PEAK_BYTES.store(LIVE_BYTES.load(Relaxed), Relaxed);
            let before = LIVE_BYTES.load(Relaxed);
            let began = Instant::now();
            let end = start + (steps - 1) * step;
            let answer = range(&source, &expr, start, end, step, &PromqlOptions::default()).expect("an answer");
            times.push(began.elapsed());
            peak = PEAK_BYTES.load(Relaxed) - before;
            drop(answer);
        }
        times.sort();
        let samples = source.samples.load(Relaxed);
        let each = times[1].as_nanos() as f64 / samples as f64;
        println!("{:9.1} {samples:11} {each:10.1} {:9}  {text}", times[1].as_secs_f64() * 1e3, peak / 1024);
    }
}

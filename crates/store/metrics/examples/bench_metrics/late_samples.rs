//! Prints what a head spends on the samples of one series, by the order in which they arrive. The cost of a sample must
//! not grow with their number.
//!
//! Usage: `late-samples [SAMPLES] [SAMPLES A PUSH]`.

use crate::{command_argument, thread_cpu_time};
use encoding::protobuf::put_bytes;
use model::{BatchId, Labels, TenantId, TimeRange};
use ouro_metrics::{AdmissionLimits, MetricHead, MetricStoreSettings};
use std::time::Duration;
use wire::batch::{BatchHeader, BodyFormat};
use wire::prometheus::write::{put_labels, put_sample};

pub fn main() {
    let argument = |at: usize, default: i64| command_argument(at).map_or(default, |n| n.parse().expect("a number"));
    let most = argument(1, 1_000_000);
    let push_samples = argument(2, 2_000) as usize;
    println!("{:28} {:>9} {:>22}", "order", "samples", "CPU s per million");
    for count in [most / 10, most] {
        for (name, times) in arrival_orders(count) {
            let seconds = cost(&times, push_samples).as_secs_f64() * 1e6 / times.len() as f64;
            println!("{name:28} {:9} {seconds:22.2}", times.len());
        }
    }
}

fn arrival_orders(count: i64) -> [(&'static str, Vec<i64>); 6] {
    let mut shuffled: Vec<i64> = (0..count).collect();
    shuffled.sort_by_cached_key(|time| xxhash_rust::xxh3::xxh3_64(&time.to_le_bytes()));
    [
        ("ascending", (0..count).collect()),
        ("behind a newer sample", [count].into_iter().chain(1..count).collect()),
        ("between stored samples", (0..2).flat_map(|first| (first..count).step_by(2)).collect()),
        ("each twice", (0..count / 2).chain(0..count / 2).collect()),
        ("descending", (0..count).rev().collect()),
        ("shuffled", shuffled),
    ]
}

/// Returns the CPU time to admit and apply samples at these times.
fn cost(times: &[i64], push_samples: usize) -> Duration {
    let head = MetricHead::new(MetricStoreSettings::default());
    let header = BatchHeader {
        id: BatchId(0),
        tenant: TenantId::anonymous(),
        format: BodyFormat::PromV1,
        rows: 0,
        body_len: 0,
        times: TimeRange::EMPTY,
        streams: Vec::new(),
    };
    let bodies: Vec<Vec<u8>> = times.chunks(push_samples).map(encode_body).collect();
    let start = thread_cpu_time();
    for (index, body) in (1..).zip(&bodies) {
        let admission = head.admit(&header.tenant, header.format, body, &AdmissionLimits::default()).expect("admits");
        assert!(admission.refused.is_empty(), "{:?}", admission.refusals);
        head.apply(index, &header, body).expect("applies");
    }
    thread_cpu_time() - start
}

fn encode_body(times: &[i64]) -> Vec<u8> {
    let mut series = Vec::new();
    put_labels(&mut series, &Labels::from_pairs([("__name__", "temperature_celsius")]));
    times.iter().for_each(|&time| put_sample(&mut series, time, (time % 400) as f64 / 10.0));
    let mut body = Vec::new();
    put_bytes(&mut body, 1, &series);
    body
}

//! The results of a probe for each application, as a remote write.

use super::arrivals::hash_name;
use super::metrics::put_series;
use crate::community::WebApplication;
use crate::stories::lost_variable;
use crate::timeline::DemoTimeline;
use model::Labels;
use sample_data::hashing::hash_parts;
use std::ops::Range;
use wire::prometheus::write::put_sample;

/// One in this many of the older probes has failed, so that the availability is not perfect.
const FAILURE_INTERVAL: u64 = 2500;

pub fn probe_target(application: &WebApplication) -> String {
    format!("https://{}.example.org{}", application.name, application.probed_path)
}

/// Appends the samples after the start of `period`, up to and including its end.
pub fn put_probes(body: &mut Vec<u8>, timeline: DemoTimeline, application: &WebApplication, period: &Range<i64>) {
    let mut samples = Vec::new();
    let mut time = timeline.next_probe_after(period.start);
    while time <= period.end {
        put_sample(&mut samples, time * 1000, if has_failed(timeline, application, time) { 0.0 } else { 1.0 });
        time = timeline.next_probe_after(time);
    }
    if samples.is_empty() {
        return;
    }

    let target = probe_target(application);
    let labels = [("__name__", "probe_success"), ("service_name", application.name), ("target", &target)];
    put_series(body, &Labels::from_pairs(labels), &samples);
}

fn has_failed(timeline: DemoTimeline, application: &WebApplication, time: i64) -> bool {
    // Later failures would contradict the access lines.
    if time < timeline.lines_start() {
        return hash_parts(&[hash_name(application.name), time as u64]).is_multiple_of(FAILURE_INTERVAL);
    }
    lost_variable::fails_probe(timeline, application, time)
}

//! The results of a probe for each application, as a remote write.

use super::arrivals::hash_name;
use super::metrics::put_computed_series;
use crate::community::WebApplication;
use crate::stories::lost_variable;
use crate::timeline::DemoTimeline;
use model::Labels;
use sample_data::hashing::hash_parts;

/// One in this many of the older probes has failed, so that the availability is not perfect.
const PROBES_PER_FAILURE: u64 = 2500;

fn probe_target(application: &WebApplication) -> String {
    format!("https://{}.example.org{}", application.name, application.probed_path)
}

pub fn put_probes(body: &mut Vec<u8>, timeline: DemoTimeline, application: &WebApplication, times: &[i64]) {
    let target = probe_target(application);
    let labels =
        Labels::from_pairs([("__name__", "probe_success"), ("service_name", application.name), ("target", &target)]);
    put_computed_series(body, &labels, times, |time| if has_failed(timeline, application, time) { 0.0 } else { 1.0 });
}

fn has_failed(timeline: DemoTimeline, application: &WebApplication, time: i64) -> bool {
    // Later failures would contradict the access lines.
    if time < timeline.lines_start() {
        return hash_parts(&[hash_name(application.name), time as u64]).is_multiple_of(PROBES_PER_FAILURE);
    }
    lost_variable::fails_probe(timeline, application, time)
}

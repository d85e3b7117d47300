//! Metrics count failed requests without their causes. Each muted exception or access line accounts for one of them.

use crate::health::{MeasuredApplication, MeasuredRequests};
use hashbrown::HashMap;
use line_reading::LinePattern;
use std::collections::BTreeMap;

const MINUTE_SECONDS: i64 = 60;
/// A request reaches the metrics up to this long after its line.
const MAX_DELAY_MINUTES: i64 = 2;

/// The muted lines of each application, by the minute since the epoch.
#[derive(Default)]
pub struct MutedFailures(HashMap<String, HashMap<i64, MutedLines>>);

/// One request may have a line of each kind.
#[derive(Default)]
struct MutedLines {
    exceptions: f32,
    requests: f32,
}

impl MutedFailures {
    pub(super) fn add(&mut self, application: &str, pattern: &LinePattern, counts: &[(u32, u32)]) {
        let minutes = self.0.entry(application.to_owned()).or_default();
        for &(time, count) in counts {
            let lines = minutes.entry(i64::from(time) / MINUTE_SECONDS).or_default();
            if pattern.is_exception() {
                lines.exceptions += count as f32;
            } else if pattern.request().is_some() {
                lines.requests += count as f32;
            }
        }
    }

    /// Turns the failures that muted lines account for into successes. `measured` is by application.
    pub fn excuse(&self, measured: &mut BTreeMap<String, MeasuredApplication>) {
        for (name, application) in measured {
            let Some(muted) = self.0.get(application.whole.as_ref().unwrap_or(name)) else { continue };
            let of_tasks = excused_fractions(&application.tasks, muted);
            excuse_failures(&mut application.tasks, &of_tasks);

            let of_requests = excused_fractions(&application.requests, muted);
            excuse_failures(&mut application.requests, &of_requests);
            application.failing_routes.values_mut().for_each(|route| excuse_failures(route, &of_requests));
        }
    }
}

/// Returns for each minute the part of its failures that have a muted line. No line is used twice.
fn excused_fractions(all: &[MeasuredRequests], muted: &HashMap<i64, MutedLines>) -> HashMap<i64, f32> {
    let mut failures = BTreeMap::new();
    for requests in all.iter().filter(|requests| requests.status >= 500) {
        *failures.entry(requests.time / MINUTE_SECONDS).or_insert(0.0) += requests.count;
    }

    let mut unused: HashMap<i64, f32> =
        muted.iter().map(|(minute, lines)| (*minute, lines.exceptions.max(lines.requests))).collect();
    let mut fractions = HashMap::new();
    for (minute, failed) in failures {
        // Counts of metrics are estimates, whose fractions must not add up to a failure.
        let failed: f32 = if failed > 1.0 { f32::floor(failed) } else { failed };
        let mut rest = failed;
        for earlier in minute - MAX_DELAY_MINUTES..=minute {
            let Some(lines) = unused.get_mut(&earlier) else { continue };
            let used = lines.min(rest);
            *lines -= used;
            rest -= used;
        }
        if rest < failed {
            fractions.insert(minute, 1.0 - rest.floor() / failed);
        }
    }
    fractions
}

fn excuse_failures(all: &mut Vec<MeasuredRequests>, fractions: &HashMap<i64, f32>) {
    for mut requests in std::mem::take(all) {
        if let Some(fraction) = fractions.get(&(requests.time / MINUTE_SECONDS)).filter(|_| requests.status >= 500) {
            all.push(MeasuredRequests { status: 200, count: requests.count * fraction, ..requests });
            requests.count *= 1.0 - fraction;
        }
        all.push(requests);
    }
}

//! The requests that HTTP probes have sent. Each attempt has left a sample with its status.

use crate::applications::RequestReader;
use crate::hourly::find_probe_key;
use eval::source::select_series;
use model::labels::METRIC_NAME;
use model::{Matcher, MemoryReservation, SeriesSamples, TimeRange};
use querier::QueryError;
use std::collections::BTreeMap;

/// 0 if the target has not answered.
pub const STATUS_METRIC: &str = "probe_http_status_code";
/// Each metric, whether it counts redirects, and whether it is of a trial.
const ATTEMPT_METRICS: [(&str, bool, bool); 4] = [
    (STATUS_METRIC, false, false),
    ("probe_http_redirects", true, false),
    ("probe_http_trial_status_code", false, true),
    ("probe_http_trial_redirects", true, true),
];
/// Stands for any redirect, since their statuses are not reported.
pub const REDIRECT: u16 = 399;
const MAX_REDIRECTS: usize = 10;
/// A sample has the time at which its probe began, and the default timeout is this.
pub const MAX_PROBE_MS: i64 = 10_000;
/// A source that lacks more of a probe's requests does not get them. A counter loses some at each restart.
pub const MIN_FOUND_SHARE: f64 = 0.8;
/// Includes what a reader keeps of it.
const ATTEMPT_BYTES: usize = 32;

/// The requests of one probe that got one status.
#[derive(Debug, Clone, Default)]
pub struct ProbeAttempts {
    pub service: String,
    /// Without the query.
    pub path: String,
    pub status: u16,
    /// Whether the agent has sent them in addition, without its mark.
    pub is_trial: bool,
    /// In ascending order.
    pub times_ms: Vec<i64>,
}

/// Reads those whose path is wanted, and charges them to `memory`.
pub fn read_probe_attempts(
    reader: &RequestReader<'_>,
    range: TimeRange,
    is_wanted: fn(&str) -> bool,
    memory: &MemoryReservation,
) -> Result<Vec<ProbeAttempts>, QueryError> {
    let mut all = Vec::new();
    for (metric, is_of_redirects, is_trial) in ATTEMPT_METRICS {
        for series in select_series(reader.metrics.context.series(), &[Matcher::equal(METRIC_NAME, metric)], range)? {
            let series = series?;
            let probe = find_probe_key(&series.labels(), reader);
            let path = path_of_url(&probe.backend);
            if !is_wanted(path) {
                continue;
            }
            for (status, times_ms) in group_by_status(&series, is_of_redirects) {
                memory.add(times_ms.len() * ATTEMPT_BYTES)?;
                all.push(ProbeAttempts {
                    service: probe.application.clone(),
                    path: path.into(),
                    status,
                    is_trial,
                    times_ms,
                });
            }
        }
        // Most tenants have no probes, and pay for one selection.
        if all.is_empty() {
            break;
        }
    }
    Ok(all)
}

fn group_by_status(series: &SeriesSamples, is_of_redirects: bool) -> BTreeMap<u16, Vec<i64>> {
    let mut by_status: BTreeMap<u16, Vec<i64>> = BTreeMap::new();
    for (&time_ms, &value) in series.times.iter().zip(&series.values).filter(|(_, value)| **value >= 1.0) {
        if is_of_redirects {
            by_status
                .entry(REDIRECT)
                .or_default()
                .extend(std::iter::repeat_n(time_ms, MAX_REDIRECTS.min(value as usize)));
        } else {
            by_status.entry(value as u16).or_default().push(time_ms);
        }
    }
    by_status
}

/// Also takes a path.
pub fn path_of_url(url: &str) -> &str {
    if url.starts_with('/') {
        return url;
    }
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.find('/').map_or("/", |at| &rest[at..])
}

impl ProbeAttempts {
    /// A counter has the status 0 if it states none, and 299 for the class `2xx`.
    pub fn may_have_status(&self, counted: u16) -> bool {
        let is_same_class = counted / 100 == self.status / 100;
        let is_redirect = self.status == REDIRECT && is_same_class && counted != 304;
        is_redirect || [0, self.status].contains(&counted) || (is_same_class && counted % 100 == 99)
    }
}

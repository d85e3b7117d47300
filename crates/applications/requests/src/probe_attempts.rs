//! The requests that HTTP probes have sent. Each attempt has left a sample with its status.

use crate::applications::RequestReader;
use crate::hourly::find_probe_key;
use eval::source::select_series;
use model::labels::METRIC_NAME;
use model::{Matcher, MemoryReservation, TimeRange};
use querier::QueryError;
use std::collections::BTreeMap;

/// The metrics of the status, which is 0 without an answer, and of the redirects. The second pair is that of a trial.
const ATTEMPT_METRICS: [(&str, &str, bool); 2] = [
    ("probe_http_status_code", "probe_http_redirects", false),
    ("probe_http_trial_status_code", "probe_http_trial_redirects", true),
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

/// Charges them to `memory`.
pub fn read_probe_attempts(
    reader: &RequestReader<'_>,
    range: TimeRange,
    memory: &MemoryReservation,
) -> Result<Vec<ProbeAttempts>, QueryError> {
    let mut all = Vec::new();
    for (status_metric, redirects_metric, is_trial) in ATTEMPT_METRICS {
        for metric in [status_metric, redirects_metric] {
            for series in select_series(reader.metrics.context.series(), &[Matcher::equal(METRIC_NAME, metric)], range)?
            {
                let series = series?;
                let mut by_status: BTreeMap<u16, Vec<i64>> = BTreeMap::new();
                for (&time_ms, &value) in series.times.iter().zip(&series.values).filter(|(_, value)| **value >= 1.0) {
                    if metric == status_metric {
                        by_status.entry(value as u16).or_default().push(time_ms);
                    } else {
                        let times_ms = std::iter::repeat_n(time_ms, MAX_REDIRECTS.min(value as usize));
                        by_status.entry(REDIRECT).or_default().extend(times_ms);
                    }
                }

                let probe = find_probe_key(&series.labels(), reader);
                for (status, times_ms) in by_status {
                    memory.add(times_ms.len() * ATTEMPT_BYTES)?;
                    let path = path_of_url(&probe.backend).to_owned();
                    all.push(ProbeAttempts { service: probe.application.clone(), path, status, is_trial, times_ms });
                }
            }
            // Most tenants have no probes, and pay for one selection.
            if all.is_empty() {
                return Ok(all);
            }
        }
    }
    Ok(all)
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

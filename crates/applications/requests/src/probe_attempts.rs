//! The requests that HTTP probes have sent. Each attempt has left a sample with its status.

use crate::request_reader::RequestReader;
use crate::sources::{PROBE_SOURCE, SourceKey};
use eval::source::{SeriesIter, select_series};
use line_reading::is_check_request;
use model::labels::METRIC_NAME;
use model::{Labels, Matcher, MemoryReservation, SeriesSamples, TimeRange};
use querier::QueryError;
use std::collections::{BTreeMap, HashMap};

/// 0 if the target has not answered.
pub const STATUS_METRIC: &str = "probe_http_status_code";
const REDIRECTS_METRIC: &str = "probe_http_redirects";
/// The status and the redirects of a trial.
const TRIAL_METRICS: [&str; 2] = ["probe_http_trial_status_code", "probe_http_trial_redirects"];
const CACHED_METRIC: &str = "probe_http_cached";
const TO_CHECK_METRIC: &str = "probe_http_redirected_to_check";
/// A response in chunks states no length, and one to `HEAD` states that of a body which is not sent.
const SIZE_METRICS: [&str; 2] = ["probe_http_content_length", "probe_http_uncompressed_body_length"];
/// A probe that reports no bytes read may have left the body unread. The server has sent a body of this size by then.
const MAX_UNREAD_BODY_BYTES: u32 = 1 << 20;
/// Stands for the path of a health check to which a probe is redirected.
const CHECK_PATH: &str = "/healthz";
/// Stands for any redirect, since their statuses are not reported.
pub const REDIRECT: u16 = 399;
const MAX_REDIRECTS: usize = 10;
/// A sample has the time at which its probe began, and the default timeout is this.
pub const MAX_PROBE_MS: i64 = 10_000;
/// A source that lacks more of a probe's requests does not get them. A counter loses some at each restart.
pub const MIN_FOUND_SHARE: f64 = 0.8;
/// Includes what a reader keeps of it.
const ATTEMPT_BYTES: usize = 36;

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
    /// The body of each response. Empty or 0 if it is unknown, as for a redirect.
    pub body_bytes: Vec<u32>,
}

/// What the attempts are taken out of.
#[derive(Clone, Copy, PartialEq)]
pub enum ProbedSource {
    /// It tells the paths of health checks itself. It may be that of a cache.
    Log,
    Counter,
}

/// The times at which a flag of each probe was set, by its labels without the name.
type FlaggedTimes = HashMap<Labels, Vec<i64>>;
/// The sizes of each probe's responses, in ascending order, by its labels without the name.
type ResponseSizes = HashMap<Labels, Vec<ResponseSize>>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ResponseSize {
    time_ms: i64,
    bytes: u32,
    /// Otherwise a header has stated it.
    was_read: bool,
}

/// Reads those that a source may have among its visits, and charges them to `memory`.
pub fn read_probe_attempts(
    reader: &RequestReader<'_>,
    range: TimeRange,
    source: ProbedSource,
    memory: &MemoryReservation,
) -> Result<Vec<ProbeAttempts>, QueryError> {
    let select =
        |metric: &str| select_series(reader.metrics.context.series(), &[Matcher::equal(METRIC_NAME, metric)], range);
    let mut all = Vec::new();
    // Most tenants have no probes, and pay for one selection.
    let mut statuses = select(STATUS_METRIC)?.peekable();
    if statuses.peek().is_none() {
        return Ok(all);
    }
    let to_checks = read_flags(select(TO_CHECK_METRIC)?, memory)?;
    let sizes = read_sizes([select(SIZE_METRICS[0])?, select(SIZE_METRICS[1])?], memory)?;
    let mut cached = FlaggedTimes::new();
    if source == ProbedSource::Counter {
        cached = read_flags(select(CACHED_METRIC)?, memory)?;
    }

    for series in
        statuses.chain(select(REDIRECTS_METRIC)?).chain(select(TRIAL_METRICS[0])?).chain(select(TRIAL_METRICS[1])?)
    {
        let series = series?;
        let labels = series.labels();
        let is_trial = TRIAL_METRICS.contains(&labels.metric_name());
        let is_of_redirects = [REDIRECTS_METRIC, TRIAL_METRICS[1]].contains(&labels.metric_name());
        let probe = find_probe_key(&labels, reader);
        let labels = labels.keep(|name| name != METRIC_NAME);
        let [cached, to_check] = [&cached, &to_checks].map(|flags| match flags.get(&labels) {
            Some(times_ms) if !is_of_redirects => times_ms.as_slice(),
            _ => &[],
        });
        let sizes = match sizes.get(&labels) {
            Some(sizes) if !is_of_redirects => sizes.as_slice(),
            _ => &[],
        };

        for (status, mut times_ms) in group_by_status(&series, is_of_redirects) {
            times_ms.retain(|time_ms| cached.binary_search(time_ms).is_err());
            memory.add(times_ms.len() * ATTEMPT_BYTES)?;
            let redirected = times_ms.extract_if(.., |time_ms| to_check.binary_search(time_ms).is_ok()).collect();
            for (path, times_ms) in [(CHECK_PATH, redirected), (path_of_url(&probe.backend), times_ms)] {
                if times_ms.is_empty() || source == ProbedSource::Log && is_check_request(path, "") {
                    continue;
                }
                all.push(ProbeAttempts {
                    service: probe.application.clone(),
                    path: path.into(),
                    status,
                    is_trial,
                    body_bytes: Vec::from_iter(times_ms.iter().map(|time_ms| find_size(sizes, *time_ms))),
                    times_ms,
                });
            }
        }
    }
    Ok(all)
}

fn read_flags(selected: SeriesIter<'_>, memory: &MemoryReservation) -> Result<FlaggedTimes, QueryError> {
    let mut flags = FlaggedTimes::new();
    for series in selected {
        let series = series?;
        if let Some(times_ms) = group_by_status(&series, false).remove(&1) {
            memory.add(size_of_val(&*times_ms))?;
            flags.insert(series.labels().keep(|name| name != METRIC_NAME), times_ms);
        }
    }
    Ok(flags)
}

fn read_sizes(selections: [SeriesIter<'_>; 2], memory: &MemoryReservation) -> Result<ResponseSizes, QueryError> {
    let mut sizes = ResponseSizes::new();
    for series in selections.into_iter().flatten() {
        let series = series?;
        memory.add(series.times.len() * size_of::<ResponseSize>())?;
        let was_read = series.labels().metric_name() == SIZE_METRICS[1];
        let own = sizes.entry(series.labels().keep(|name| name != METRIC_NAME)).or_default();
        for (&time_ms, &value) in series.times.iter().zip(&series.values) {
            if value >= 0.0 {
                own.push(ResponseSize { time_ms, bytes: value as u32, was_read });
            }
        }
        own.sort_unstable();
    }
    Ok(sizes)
}

/// Of two sizes, the smaller is the one that was sent. Returns 0 if that is unknown.
fn find_size(sizes: &[ResponseSize], time_ms: i64) -> u32 {
    let start = sizes.partition_point(|size| size.time_ms < time_ms);
    let end = sizes.partition_point(|size| size.time_ms <= time_ms);
    let own = &sizes[start..end];
    let Some(smallest) = own.first() else { return 0 };
    if smallest.bytes <= MAX_UNREAD_BODY_BYTES || own.iter().any(|size| size.was_read) { smallest.bytes } else { 0 }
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

pub fn find_probe_key(labels: &Labels, reader: &RequestReader<'_>) -> SourceKey {
    let target = without_secrets(labels.get("target").unwrap_or(labels.value("instance")));
    let host = target.split('/').nth(2);
    let named = ["service_name", "app", "application"].iter().find_map(|name| labels.get(name));
    let application = named.or(host).unwrap_or(reader.jobs.application(labels.value("job")));
    SourceKey { backend: target.clone(), ..SourceKey::new(application, PROBE_SOURCE) }
}

/// The credentials and the query of a URL may be secret, and figures are kept for years.
fn without_secrets(target: &str) -> String {
    let target = target.split('?').next().unwrap_or(target);
    let Some((scheme, rest)) = target.split_once("://") else { return target.to_owned() };
    let authority = rest.split('/').next().unwrap_or(rest);
    let host_start = authority.rfind('@').map_or(0, |at| at + 1);
    format!("{scheme}://{}", &rest[host_start..])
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
    /// Returns the size of the response to the attempt at a position of `times_ms`.
    pub fn bytes_at(&self, position: usize) -> f64 {
        f64::from(self.body_bytes.get(position).copied().unwrap_or(0))
    }

    /// A counter has the status 0 if it states none, and 299 for the class `2xx`.
    pub fn may_have_status(&self, counted: u16) -> bool {
        let is_same_class = counted / 100 == self.status / 100;
        let is_redirect = self.status == REDIRECT && is_same_class && counted != 304;
        is_redirect || [0, self.status].contains(&counted) || (is_same_class && counted % 100 == 99)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_body_counts_only_as_far_as_it_was_read() {
        const LARGE: u32 = 4_000_000_000;
        let cases: [(&[(u32, bool)], u32); 6] = [
            (&[], 0),
            (&[(700, false)], 700),
            (&[(LARGE, false)], 0),
            (&[(LARGE, true)], LARGE),
            (&[(1 << 21, true), (LARGE, false)], 1 << 21),
            (&[(1 << 21, false), (LARGE, true)], 1 << 21),
        ];
        for (own, expected) in cases {
            let mut sizes = vec![ResponseSize { time_ms: 1, bytes: 9, was_read: true }];
            sizes.extend(own.iter().map(|&(bytes, was_read)| ResponseSize { time_ms: 2, bytes, was_read }));
            sizes.push(ResponseSize { time_ms: 3, bytes: 9, was_read: true });
            assert_eq!(find_size(&sizes, 2), expected, "{own:?}");
        }
    }

    #[test]
    fn a_target_loses_its_secrets() {
        for (target, expected) in [
            ("https://ann:secret@example.org/a@b?key=1", "https://example.org/a@b"),
            ("https://example.org", "https://example.org"),
            ("db:5432", "db:5432"),
        ] {
            assert_eq!(without_secrets(target), expected);
        }
    }
}

//! Leaves out the logs that [`super::chained_logs`] has marked.
//!
//! The clocks of two proxies differ, so the last requests before a pause can be in the next hour of only one log. That hour
//! has too few to show the chain, and takes it from its neighbour.

use super::chained_logs::{EDGE_MINUTES, is_proxy_log};
use crate::minutes::HOUR_MINUTES;
use crate::sources::{SourceHour, SourceKey};

const FIRST_MINUTES: u64 = (1 << EDGE_MINUTES) - 1;
const LAST_MINUTES: u64 = FIRST_MINUTES << (HOUR_MINUTES - EDGE_MINUTES);

/// The sources of one site in one hour.
type SiteSources<'k> = Vec<(&'k SourceKey, SourceHour)>;

/// Takes consecutive hours of one site, and removes the logs that repeat another. Returns for each hour whether it has
/// lost any.
pub fn remove_chained_logs(hours: &mut [SiteSources<'_>]) -> Vec<bool> {
    let repeated = Vec::from_iter((0..hours.len()).map(|at| list_repeated(hours, at)));
    let mut has_lost = Vec::with_capacity(hours.len());
    for (sources, repeated) in hours.iter_mut().zip(repeated) {
        let count = sources.len();
        sources.retain(|(key, _)| !repeated.contains(key));
        has_lost.push(sources.len() < count);
    }
    has_lost
}

fn list_repeated<'k>(hours: &[SiteSources<'k>], at: usize) -> Vec<&'k SourceKey> {
    let own = &hours[at];
    if own.iter().any(|(_, hour)| hour.is_chained) {
        return list_marked(own);
    }

    let known = own.iter().filter(|(key, _)| is_proxy_log(key)).fold(0, |all, (_, hour)| all | hour.minutes.known);
    let neighbour = match known {
        0 => None,
        _ if known & !FIRST_MINUTES == 0 => hours[..at].last(),
        _ if known & !LAST_MINUTES == 0 => hours.get(at + 1),
        _ => None,
    };
    let Some(neighbour) = neighbour else { return Vec::new() };
    let repeated = list_marked(neighbour);
    if has_only_moved_requests(own, neighbour, &repeated) { repeated } else { Vec::new() }
}

/// A marked log counts if the other one is not selected.
fn list_marked<'k>(sources: &SiteSources<'k>) -> Vec<&'k SourceKey> {
    if !sources.iter().any(|(key, hour)| is_proxy_log(key) && !hour.is_chained) {
        return Vec::new();
    }
    sources.iter().filter(|(_, hour)| hour.is_chained).map(|(key, _)| *key).collect()
}

/// Whether the logs that count have what the repeated ones have in an hour, there or in the neighbouring one.
fn has_only_moved_requests(own: &SiteSources<'_>, neighbour: &SiteSources<'_>, repeated: &[&SourceKey]) -> bool {
    let mut request_surplus = 0.0;
    let mut failure_surplus = 0.0;
    let mut rate = 0.0;
    for (key, hour) in own.iter().chain(neighbour).filter(|(key, _)| is_proxy_log(key)) {
        let sign = if repeated.contains(key) { -1.0 } else { 1.0 };
        request_surplus += sign * hour.requests;
        failure_surplus += sign * hour.failed.unwrap_or(0.0);
    }
    for (_, hour) in neighbour.iter().filter(|(key, _)| repeated.contains(key)) {
        rate += hour.requests / f64::from(hour.minutes.known.count_ones().max(1));
    }
    // At the other end of the neighbouring hour, the clocks may have moved requests too.
    failure_surplus >= 0.0 && request_surplus >= -rate
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::minutes::HourMinutes;
    use crate::sources::LINE_SOURCE;

    const ALL_MINUTES: u64 = (1 << HOUR_MINUTES) - 1;

    /// Each hour has its known minutes, and the requests and failures of the logs `a` and `b`. Negative requests are
    /// marked as chained. Returns the sums of what counts.
    fn count(hours: &[(u64, [(i32, u32); 2])]) -> (f64, f64) {
        let keys = ["a", "b"].map(|name| SourceKey { backend: "shop".into(), ..SourceKey::new(name, LINE_SOURCE) });
        let mut all = Vec::new();
        for &(known, logs) in hours {
            let mut sources = Vec::new();
            for (key, (requests, failed)) in keys.iter().zip(logs).filter(|(_, (requests, _))| *requests != 0) {
                let hour = SourceHour {
                    requests: requests.abs().into(),
                    failed: Some(failed.into()),
                    is_chained: requests < 0,
                    minutes: HourMinutes { known, ..HourMinutes::default() },
                    ..SourceHour::default()
                };
                sources.push((key, hour));
            }
            all.push(sources);
        }
        remove_chained_logs(&mut all);
        let counted = || all.iter().flatten().map(|(_, hour)| hour);
        (counted().map(|hour| hour.requests).sum(), counted().filter_map(|hour| hour.failed).sum())
    }

    #[test]
    fn a_request_at_the_end_of_an_hour_counts_once() {
        let whole = |a, b| (ALL_MINUTES, [a, b]);
        for (case, hours, expected) in [
            ("b is ahead", vec![whole((1500, 3), (-1491, 2)), (1, [(0, 0), (9, 1)])], (1500.0, 3.0)),
            ("b is behind", vec![(1 << 59, [(0, 0), (9, 0)]), whole((1500, 0), (-1491, 0))], (1500.0, 0.0)),
            ("a is ahead", vec![whole((1491, 0), (-1500, 0)), (1, [(9, 0), (0, 0)])], (1500.0, 0.0)),
            ("a minute follows", vec![whole((1475, 0), (-1466, 0)), (3, [(25, 0), (34, 0)])], (1500.0, 0.0)),
            ("b has a cache", vec![whole((-500, 0), (1500, 0)), (1, [(3, 0), (0, 0)])], (1500.0, 0.0)),
            ("a goes down", vec![whole((750, 0), (-750, 0)), (3, [(0, 0), (9, 9)])], (759.0, 9.0)),
            ("b refuses for an hour", vec![whole((750, 0), (-750, 0)), (1, [(0, 0), (750, 0)])], (1500.0, 0.0)),
            ("b goes on alone", vec![whole((750, 0), (-750, 0)), whole((0, 0), (9, 0))], (759.0, 0.0)),
            ("a pair", vec![whole((750, 0), (741, 0)), (1, [(0, 0), (9, 0)])], (1500.0, 0.0)),
            ("only b is selected", vec![whole((0, 0), (-1491, 0)), (1, [(0, 0), (9, 0)])], (1500.0, 0.0)),
        ] {
            assert_eq!(count(&hours), expected, "{case}");
        }
    }
}

//! Leaves out the logs that [`super::chained_logs`] has marked.
//!
//! An hour that has requests only in its first or last minutes cannot show how proxies stand: their clocks differ, and a
//! few requests can agree by chance. It follows the hour next to these requests.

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
    let (neighbour, around) = match find_known_minutes(own) {
        0 => return list_marked(own),
        known if known & !FIRST_MINUTES == 0 && at > 0 => (at - 1, at.saturating_sub(2)..at + 1),
        known if known & !LAST_MINUTES == 0 && at + 1 < hours.len() => (at + 1, at..hours.len().min(at + 3)),
        _ => return list_marked(own),
    };

    let neighbour = &hours[neighbour];
    let has_own_logs = list_logs(own).all(|(key, _)| neighbour.iter().any(|(other, _)| other == key));
    let repeated = list_marked(neighbour);
    let is_telling = has_own_logs && find_known_minutes(neighbour).count_ones() as usize > EDGE_MINUTES;
    if is_telling && has_only_moved_requests(own, neighbour, &hours[around], &repeated) {
        repeated
    } else {
        list_marked(own)
    }
}

fn list_logs<'s, 'k>(sources: &'s SiteSources<'k>) -> impl Iterator<Item = &'s (&'k SourceKey, SourceHour)> {
    sources.iter().filter(|(key, _)| is_proxy_log(key))
}

fn find_known_minutes(sources: &SiteSources<'_>) -> u64 {
    list_logs(sources).fold(0, |all, (_, hour)| all | hour.minutes.known)
}

/// A marked log counts if the other one is not selected.
fn list_marked<'k>(sources: &SiteSources<'k>) -> Vec<&'k SourceKey> {
    if list_logs(sources).all(|(_, hour)| hour.is_chained) {
        return Vec::new();
    }
    sources.iter().filter(|(_, hour)| hour.is_chained).map(|(key, _)| *key).collect()
}

/// Whether the logs that count have, in the hours `around`, what the repeated ones have in the hour `own`.
fn has_only_moved_requests(
    own: &SiteSources<'_>,
    neighbour: &SiteSources<'_>,
    around: &[SiteSources<'_>],
    repeated: &[&SourceKey],
) -> bool {
    let count_requests = |hour: &SourceHour| hour.requests;
    let count_failures = |hour: &SourceHour| hour.failed.unwrap_or(0.0);
    let sum_surplus = |hours: &[SiteSources<'_>], count: fn(&SourceHour) -> f64| -> f64 {
        let logs = hours.iter().flat_map(list_logs);
        logs.map(|(key, hour)| if repeated.contains(key) { -count(hour) } else { count(hour) }).sum()
    };
    let find_minute_mean = |count: fn(&SourceHour) -> f64| {
        let counted = list_logs(neighbour).filter(|(key, _)| !repeated.contains(key));
        let sum: f64 = counted.map(|(_, hour)| count(hour)).sum();
        (sum / f64::from(find_known_minutes(neighbour).count_ones())).ceil()
    };

    // Clocks move less than a minute, also at the other end of these hours. More failures are an outage.
    sum_surplus(around, count_requests) >= -find_minute_mean(count_requests)
        && sum_surplus(around, count_failures) >= 0.0
        && sum_surplus(std::slice::from_ref(own), count_failures) >= -find_minute_mean(count_failures)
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
            ("a goes down after failures", vec![whole((750, 10), (-750, 0)), (3, [(0, 0), (9, 9)])], (759.0, 19.0)),
            ("b refuses for an hour", vec![whole((750, 0), (-750, 0)), (1, [(0, 0), (750, 0)])], (1500.0, 0.0)),
            ("b goes on alone", vec![whole((750, 0), (-750, 0)), whole((0, 0), (9, 0))], (759.0, 0.0)),
            ("a short hour has other marks", vec![whole((-580, 0), (600, 0)), (3, [(18, 0), (-15, 0)])], (615.0, 0.0)),
            ("a pair agrees by chance", vec![(1 << 59, [(2, 0), (-2, 0)]), whole((300, 0), (301, 0))], (605.0, 0.0)),
            (
                "failures cross both ends",
                vec![(1 << 59, [(2, 1), (-1, 0)]), whole((600, 5), (-600, 5)), (1, [(0, 0), (1, 1)])],
                (602.0, 6.0),
            ),
            ("a pair", vec![whole((750, 0), (741, 0)), (1, [(0, 0), (9, 0)])], (1500.0, 0.0)),
            ("only b is selected", vec![whole((0, 0), (-1491, 0)), (1, [(0, 0), (9, 0)])], (1500.0, 0.0)),
        ] {
            assert_eq!(count(&hours), expected, "{case}");
        }
    }
}

//! The one choice among several accounts of the same requests. An account is a set of sources that add up.

use crate::minutes::HourMinutes;
use crate::sources::{SourceHour, SourceKey};
use insights::{ProxyVerdict, compare_with_proxy, is_outnumbered};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ChosenAccount<A> {
    pub id: A,
    /// Without minutes, and without `missed`.
    pub totals: SourceHour,
    pub missed: Option<MissedFailures<A>>,
}

/// The failures that only a proxy has seen, whose account has too few of the other requests to count instead.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MissedFailures<A> {
    pub proxy: A,
    pub count: f64,
}

/// Sources with the same `account_of` tell of different requests, and the lowest is preferred. A source can be given
/// several times, for different hours.
pub fn choose_requests<'k, A: Ord + Copy>(
    sources: impl IntoIterator<Item = (&'k SourceKey, SourceHour)>,
    account_of: impl Fn(&'k SourceKey) -> A,
) -> Option<ChosenAccount<A>> {
    let mut accounts: BTreeMap<A, SourceHour> = BTreeMap::new();
    let mut minutes: BTreeMap<A, HourMinutes> = BTreeMap::new();
    let mut in_front = Vec::new();
    for (key, hour) in sources {
        // The choice needs no lost seconds, and joining them takes time.
        accounts.entry(account_of(key)).or_default().add(&SourceHour { minutes: HourMinutes::default(), ..hour });
        let seen = minutes.entry(account_of(key)).or_default();
        seen.known |= hour.minutes.known;
        seen.down |= hour.minutes.down;
        if key.is_in_front() {
            in_front.push(account_of(key));
        }
    }

    let mut id = choose_account(accounts.iter().map(|(id, hour)| (*id, hour)))?;
    if in_front.contains(&id) {
        // The failures of a long outage can hide that a proxy logs little else.
        let seen = accounts[&id];
        let answers = seen.requests + seen.checks - seen.failures();
        let has_more = |own: &SourceHour| is_outnumbered(answers.max(1.0), own.certain_requests() - own.failures());
        let programs = accounts.iter().filter(|(id, own)| !in_front.contains(id) && own.failed.is_some());
        match choose_account(programs.map(|(id, own)| (*id, own))) {
            Some(program) if has_more(&accounts[&program]) => id = program,
            _ => return Some(ChosenAccount { id, totals: seen, missed: None }),
        }
    }
    let chosen = ChosenAccount { id, totals: accounts[&id], missed: None };

    // A program that is down logs and counts nothing.
    let proxies = accounts.iter().filter(|(id, hour)| in_front.contains(id) && !hour.is_untrusted);
    let Some((&proxy, seen)) = proxies.rev().max_by(|(_, a), (_, b)| a.failures().total_cmp(&b.failures())) else {
        return Some(chosen);
    };
    let own = chosen.totals;
    let down = minutes[&proxy].down;
    let was_silent = 2 * (down & !minutes[&id].known).count_ones() > down.count_ones();
    Some(match compare_with_proxy((own.requests, own.failures()), (seen.requests, seen.failures()), was_silent) {
        ProxyVerdict::AddsNothing => chosen,
        ProxyVerdict::CountsInstead => ChosenAccount { id: proxy, totals: *seen, missed: None },
        ProxyVerdict::AddsFailures(count) => ChosenAccount { missed: Some(MissedFailures { proxy, count }), ..chosen },
    })
}

/// Of several accounts of the same requests, the preferred first, returns the one that counts. One that cannot be trusted
/// is returned only if no other has requests.
pub fn choose_account<'a, K>(accounts: impl IntoIterator<Item = (K, &'a SourceHour)>) -> Option<K> {
    let mut chosen: Option<(K, &SourceHour)> = None;
    let mut without_requests = None;
    for (key, hour) in accounts {
        if hour.is_untrusted {
            without_requests = Some(key);
        } else if hour.requests + hour.checks <= 0.0 {
            without_requests.get_or_insert(key);
        } else if chosen.as_ref().is_none_or(|(_, known)| gives_way(known, hour)) {
            chosen = Some((key, hour));
        }
    }
    chosen.map(|(key, _)| key).or(without_requests)
}

/// Some servers log only failures, and some counters have no status. A counter may take checks for requests.
fn gives_way(earlier: &SourceHour, later: &SourceHour) -> bool {
    let lacks_status = earlier.failed.is_none() && later.failed.is_some() && 2.0 * later.requests >= earlier.requests;
    is_outnumbered(earlier.requests + earlier.checks, later.certain_requests()) || lacks_status
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::LINE_SOURCE;

    fn account(requests: f64, carried: f64, has_status: bool) -> SourceHour {
        SourceHour { requests, carried, failed: has_status.then_some(0.0), ..SourceHour::default() }
    }

    #[test]
    fn the_first_account_counts_unless_it_has_seen_little() {
        let untrusted = SourceHour { is_untrusted: true, ..SourceHour::default() };
        for (accounts, expected) in [
            (vec![], None),
            (vec![account(8.0, 0.0, true), account(9.0, 0.0, true)], Some(0)),
            (vec![account(2.0, 0.0, true), account(8.0, 0.0, true)], Some(1)),
            (vec![account(10.0, 0.0, true), account(90.0, 80.0, true)], Some(0)),
            (vec![account(8.0, 0.0, false), account(7.0, 0.0, true)], Some(1)),
            (vec![account(8.0, 0.0, false), account(1.0, 0.0, true)], Some(0)),
            // The counter has probes, which the lines tell from visitors.
            (vec![SourceHour { checks: 120.0, ..account(2.0, 0.0, true) }, account(122.0, 0.0, true)], Some(0)),
            (vec![SourceHour { checks: 120.0, ..account(0.0, 0.0, true) }, account(120.0, 0.0, true)], Some(0)),
            (vec![untrusted, account(1.0, 0.0, true)], Some(1)),
            (vec![account(0.0, 0.0, true), untrusted], Some(1)),
        ] {
            assert_eq!(choose_account(accounts.iter().enumerate()), expected, "{accounts:?}");
        }
    }

    #[test]
    fn the_failures_that_only_a_proxy_has_seen_count() {
        let own = SourceKey::new("shop", LINE_SOURCE);
        let metric = SourceKey::new("shop", "traefik_service_request_duration_seconds");
        let log = SourceKey { backend: "shop".into(), ..SourceKey::new("nginx", LINE_SOURCE) };
        let counter = SourceKey::new("shop", "http_requests_total");

        // Each source has its requests and its failures.
        for (of_own, other, of_other, expected) in [
            ((900.0, 0.0), &metric, (905.0, 0.0), (900.0, 0.0)),
            ((900.0, 40.0), &metric, (905.0, 41.0), (900.0, 40.0)),
            // It was down for a while.
            ((800.0, 0.0), &metric, (900.0, 100.0), (900.0, 100.0)),
            ((800.0, 30.0), &metric, (900.0, 130.0), (900.0, 130.0)),
            // It answered after the proxy had given up.
            ((900.0, 0.0), &metric, (900.0, 600.0), (900.0, 600.0)),
            // The proxy has only the visitors from outside, or logs only failures.
            ((9000.0, 10.0), &metric, (900.0, 110.0), (9100.0, 110.0)),
            ((800.0, 0.0), &log, (100.0, 100.0), (900.0, 100.0)),
            ((180.0, 0.0), &log, (100.0, 100.0), (280.0, 100.0)),
            ((900.0, 0.0), &log, (900.0, 900.0), (900.0, 900.0)),
            // Its own counter sees no more than its lines.
            ((900.0, 0.0), &counter, (905.0, 5.0), (900.0, 0.0)),
        ] {
            let hour = |(requests, failed)| SourceHour { requests, failed: Some(failed), ..SourceHour::default() };
            let sources = [(&own, hour(of_own)), (other, hour(of_other))];
            let chosen = choose_requests(sources, SourceKey::account_in_site).expect("an account");
            let missed = chosen.missed.map_or(0.0, |missed| missed.count);
            assert_eq!((chosen.totals.requests + missed, chosen.totals.failures() + missed), expected, "{sources:?}");
        }
    }

    #[test]
    fn a_silent_program_has_none_of_the_requests_that_failed_at_its_proxy() {
        let own = SourceKey::new("shop", LINE_SOURCE);
        let log = SourceKey { backend: "shop".into(), ..SourceKey::new("nginx", LINE_SOURCE) };
        let hour = |requests, failed, known, down| SourceHour {
            minutes: HourMinutes { known, down, lost_seconds: 0.0 },
            ..SourceHour { requests, failed: Some(failed), ..SourceHour::default() }
        };
        for (known, expected) in [(0b00011, 140.0), (0b11111, 100.0)] {
            let sources = [(&own, hour(40.0, 0.0, known, 0)), (&log, hour(100.0, 100.0, 0b11100, 0b11100))];
            let chosen = choose_requests(sources, SourceKey::account_in_site).expect("an account");
            assert_eq!(chosen.totals.requests + chosen.missed.map_or(0.0, |missed| missed.count), expected);
        }
    }
}

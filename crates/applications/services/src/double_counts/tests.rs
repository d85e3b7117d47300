//! Which seeded months are suspected, and what the choices leave of them.

use super::entries::RecordOrigin;
use super::evidence::RequestHour;
use super::*;
use crate::claims::SourceClaims;
use crate::claims::tests::{lines, list_services, logged};
use crate::request_amounts::{RequestAmounts, count_requests};
use model::TenantId;
use std::f64::consts::TAU;
use std::ops::Range;

const DAY_MINUTES: usize = 1440;
const MONTH: Range<usize> = 0..30 * DAY_MINUTES;
const BUSY_HOUR: Range<usize> = 360..420;

/// SplitMix64.
fn draw_fraction(state: &mut u64) -> f64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut bits = *state;
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    ((bits ^ (bits >> 31)) >> 11) as f64 / (1u64 << 53) as f64
}

/// Returns the requests of each minute of the month. All sites share the days, the weekends, and a gap in their logs.
fn draw_visits(seed: u64, per_minute: f64, minutes: Range<usize>) -> Vec<u32> {
    let mut state = seed;
    let mut visits = vec![0; MONTH.end];
    for minute in minutes.filter(|minute| !(20_000..20_200).contains(minute)) {
        let daily = 1.0 + 0.8 * (TAU * minute as f64 / DAY_MINUTES as f64).sin();
        let weekly = if minute / DAY_MINUTES % 7 >= 5 { 0.6 } else { 1.0 };
        let limit = (-per_minute * daily * weekly).exp();
        let mut product = draw_fraction(&mut state);
        while product > limit {
            visits[minute] += 1;
            product *= draw_fraction(&mut state);
        }
    }
    visits
}

fn steady(per_minute: u32, minutes: Range<usize>) -> Vec<u32> {
    Vec::from_iter(MONTH.map(|minute| if minutes.contains(&minute) { per_minute } else { 0 }))
}

fn add(one: &[u32], other: &[u32]) -> Vec<u32> {
    Vec::from_iter(one.iter().zip(other).map(|(one, other)| one + other))
}

/// `name` is `log` or `log/site`.
fn entry(name: &str, visits: &[u32]) -> CountedEntry {
    let mut days = Vec::new();
    for day in visits.chunks(DAY_MINUTES) {
        let requests = u64::from(day.iter().sum::<u32>());
        days.push(RequestAmounts { requests, bytes: 10 * requests, ..RequestAmounts::default() });
    }
    let mut entry = CountedEntry::new(&TenantId::ouro(), name, days);
    entry.origin = RecordOrigin::Log(name.split('/').next().expect("a log").into());
    for hour in visits.chunks(60) {
        let minutes = (0..60usize).filter(|at| hour[*at] > 0).map(|at| 1u64 << at).sum();
        entry.hours.push(RequestHour { requests: hour.iter().sum::<u32>() as f32, failed: 0.0, minutes });
    }
    entry
}

fn choose(first: &str, second: &str, counts: CountedSide) -> PairChoice {
    let to_side = |names: &str| {
        Vec::from_iter(names.split('+').map(|name| EntryName { tenant: TenantId::ouro(), name: name.into() }))
    };
    PairChoice { first: to_side(first), second: to_side(second), counts }
}

/// Compares the pairs without a choice, and returns the requests that count.
#[track_caller]
fn check(entries: &[CountedEntry], choices: &[PairChoice], expected: &[&str]) -> u64 {
    let DoubleCounts { pairs, left_out } = count_once(entries.to_vec(), choices);
    let mut found = Vec::new();
    for pair in pairs.iter().filter(|pair| pair.counts.is_none()) {
        let [first, second] = [&pair.first, &pair.second]
            .map(|side| Vec::from_iter(side.iter().map(|entry| entry.name.as_str())).join("+"));
        found.push(format!("{first} {second} {:?}", pair.evidence.expect("evidence")));
    }
    assert_eq!(found, expected);

    let all: u64 = entries.iter().map(|entry| count_requests(&entry.days)).sum();
    all - left_out.iter().map(|own| count_requests(&own.days)).sum::<u64>()
}

#[test]
fn unrelated_sites_with_one_rhythm_are_not_suspected() {
    for (minutes, rates) in [
        (MONTH, vec![0.002, 0.02, 0.02, 0.3, 0.3, 1.0, 2.0, 2.0, 5.0]),
        (BUSY_HOUR, vec![0.5, 1.0, 2.0, 3.0, 5.0, 8.0]),
    ] {
        let mut entries = Vec::new();
        for (at, rate) in rates.iter().enumerate() {
            entries.push(entry(&at.to_string(), &draw_visits(at as u64, *rate, minutes.clone())));
        }
        check(&entries, &[], &[]);
    }

    for (one, other) in [
        // Bursts that differ in their length, or in their time.
        (steady(60, 0..10), steady(60, 0..7)),
        (steady(60, 0..10), steady(60, 30..40)),
        (steady(60, 0..10), steady(60, 60..70)),
        // Two timers.
        (
            Vec::from_iter(MONTH.map(|minute| 3 * u32::from(minute.is_multiple_of(10)))),
            Vec::from_iter(MONTH.map(|minute| u32::from(minute.is_multiple_of(10)))),
        ),
    ] {
        check(&[entry("one", &one), entry("other", &other)], &[], &[]);
    }
}

#[test]
fn a_site_beside_its_proxy_is_suspected() {
    let busy = draw_visits(1, 4.0, MONTH);
    let quiet = draw_visits(2, 0.02, MONTH);
    let hour = draw_visits(3, 4.0, BUSY_HOUR);
    // A counter has the requests of a minute in the next one.
    let scraped = [&[0u32][..], &busy[..MONTH.end - 1]].concat();
    let mut since_the_20th = busy.clone();
    since_the_20th[..19 * DAY_MINUTES].fill(0);

    for (proxy, site, evidence) in [
        (busy.clone(), &busy, "EqualRequests"),
        (hour.clone(), &hour, "EqualRequests"),
        (busy.clone(), &scraped, "EqualRequests"),
        (since_the_20th, &busy, "EqualRequests"),
        // The proxy also serves static files.
        (add(&busy, &draw_visits(4, 4.0, MONTH)), &busy, "SameChanges"),
        (add(&quiet, &draw_visits(5, 0.5, MONTH)), &quiet, "SameMinutes"),
        (steady(90, 0..10), &steady(60, 0..10), "SameMinutes"),
    ] {
        check(&[entry("proxy", &proxy), entry("site", site)], &[], &[&format!("proxy site {evidence}")]);
    }
}

#[test]
fn failures_show_a_log_of_errors_and_a_site_that_was_down() {
    let with_failures = |name: &str, visits: &[u32], failed: f32| {
        let mut entry = entry(name, visits);
        entry.hours[0].failed = failed;
        entry
    };
    let proxy = with_failures("proxy", &steady(10, 0..60), 120.0);
    check(&[proxy.clone(), with_failures("errors", &steady(2, 0..60), 120.0)], &[], &["proxy errors EqualFailures"]);
    check(&[proxy, entry("site", &steady(10, 0..48))], &[], &["proxy site EqualRequests"]);
}

#[test]
fn a_log_is_compared_with_the_sum_of_the_sites_of_another() {
    let [shop, wiki] = [1, 2].map(|seed| draw_visits(seed, 1.0, MONTH));
    let both = add(&shop, &wiki);
    let requests = u64::from(both.iter().sum::<u32>());
    let entries = [entry("caddy", &both), entry("haproxy/shop", &shop), entry("haproxy/wiki", &wiki)];
    check(&entries, &[], &["haproxy/shop+haproxy/wiki caddy EqualRequests"]);

    for (counts, times) in [(CountedSide::First, 1), (CountedSide::Second, 1), (CountedSide::Both, 2)] {
        assert_eq!(check(&entries, &[choose("caddy", "haproxy/shop+haproxy/wiki", counts)], &[]), times * requests);
    }
    // The sites of one proxy have different requests, however alike they are.
    check(&[entry("haproxy/shop", &shop), entry("haproxy/twin", &shop)], &[], &[]);
}

#[test]
fn any_choices_along_a_chain_count_each_request_once() {
    let entries = [entry("a", &steady(90, 0..10)), entry("b", &steady(90, 0..10)), entry("c", &steady(60, 0..10))];
    let sides = [CountedSide::First, CountedSide::Second];
    for bits in 0..8usize {
        let mut choices = Vec::new();
        for (at, (first, second)) in [("a", "b"), ("a", "c"), ("b", "c")].into_iter().enumerate() {
            choices.push(choose(first, second, sides[(bits >> at) & 1]));
        }
        assert_eq!(check(&entries, &choices, &[]), 900, "{choices:?}");
    }

    // What the two proxies keep is still the same, and an entry of another month has no effect.
    let choices = ["a", "b", "gone"].map(|other| choose("c", other, CountedSide::First));
    assert_eq!(check(&entries, &choices, &["a b EqualRequests"]), 1200);
}

#[test]
fn a_site_that_two_proxies_name_has_an_entry_for_each() {
    let tenant = TenantId::ouro();
    let sources = vec![logged("front", "shop", 600), logged("back", "shop", 590), logged("shop", "", 580)];
    let claims = SourceClaims::new(&tenant, sources, &[]);
    let parts = CountedEntry::new(&tenant, "shop", Vec::new()).locate(&claims, &claims.list_unclaimed("shop"), false);
    let found = Vec::from_iter(parts.iter().map(|part| (part.name.name.as_str(), count_requests(&part.days))));
    assert_eq!(found, [("shop (log of back)", 590), ("shop (log of front)", 600)]);

    // Even if their hours show nothing, one may have a part of the other's requests.
    let entries = Vec::from_iter(parts.into_iter().zip([2, 5]).map(|(part, per_minute)| {
        let CountedEntry { days, hours, .. } = entry("shop", &steady(per_minute, 0..60));
        CountedEntry { days, hours, ..part }
    }));
    check(&entries, &[], &["shop (log of front) shop (log of back) SameSite"]);
}

#[test]
fn names_tell_whether_two_services_have_one_site() {
    let tenant = TenantId::ouro();
    let sources = vec![logged("proxy", "shop", 9), logged("proxy", "wiki", 9), logged("shop", "", 9)];
    let services = list_services(&[lines(&[], &["shop"]), lines(&[], &["wiki"]), lines(&["shop"], &[])]);
    let claims = SourceClaims::new(&tenant, sources, &services);

    let mut entries = Vec::new();
    for (at, (name, per_minute)) in [("proxy", 5), ("wiki", 2), ("shop", 2)].into_iter().enumerate() {
        entries.extend(entry(name, &steady(per_minute, 0..60)).locate(&claims, &claims.list_owned(at), true));
    }
    check(&entries, &[], &["proxy shop SameSite"]);
}

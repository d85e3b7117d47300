//! Chains and pairs of proxies, with seeded visits.

use super::*;
use crate::hourly::MeasuredHour;

/// Returns a number below `count`.
fn draw(seed: u64, salt: u64, count: u64) -> u64 {
    let mixed = (seed << 32 | salt).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    ((mixed ^ (mixed >> 31)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 20) % count
}

/// Each request has the names of its log as `application/backend/router`, its time, and whether it has failed.
/// Returns the applications whose minutes agree with those of another.
fn suspect(requests: impl IntoIterator<Item = (&'static str, u64, bool)>) -> Vec<String> {
    list_repeated(requests, |suspect| suspect.has_same_minutes)
}

fn list_repeated(
    requests: impl IntoIterator<Item = (&'static str, u64, bool)>,
    is_listed: fn(&SuspectedChain<'_>) -> bool,
) -> Vec<String> {
    let mut hours: BTreeMap<&str, MeasuredHour> = BTreeMap::new();
    for (names, time_ms, has_failed) in requests {
        if let Some(minute) = hours.entry(names).or_default().minutes.get_mut(time_ms as usize / 60_000) {
            *(if has_failed { &mut minute.failed } else { &mut minute.succeeded }) += 1.0;
        }
    }
    let mut all = MeasuredSources::new();
    for (names, hour) in hours {
        let mut names = names.split('/').map(str::to_owned);
        let [application, backend, router] = [(); 3].map(|()| names.next().unwrap_or_default());
        all.insert(SourceKey { application, source: LINE_SOURCE.into(), backend, router }, [(HOUR_MS, hour)].into());
    }

    let suspects = find_suspects(&all);
    let agreeing = suspects.values().flatten().filter(|suspect| is_listed(suspect));
    let keys = agreeing.flat_map(|suspect| &suspect.repeated.keys);
    Vec::from_iter(BTreeSet::from_iter(keys.map(|key| key.application.clone())))
}

#[test]
fn minutes_tell_a_chain_from_a_pair_with_equal_totals() {
    for seed in 0..24 {
        let count = [60, 900, 40_000][seed as usize % 3];
        // The times of the visits, each with a number below 100 for further chances.
        let visits = || (0..count).map(|salt| (draw(seed, 2 * salt, 3_600_000), draw(seed, 2 * salt + 1, 100)));
        let is_outage = |time_ms: u64| (600_000..1_200_000).contains(&time_ms);
        let outer = |fails: bool| visits().map(move |(time_ms, _)| ("out/shop", time_ms, fails && is_outage(time_ms)));
        let inner = || visits().map(|(time_ms, chance)| ("in/shop", time_ms + 5 * chance, false));
        let either = |chance: u64| if chance < 50 { "a/shop" } else { "b/shop" };
        let pair = || visits().map(|(time_ms, chance)| (either(chance), time_ms, false));

        assert_eq!(suspect(outer(false).chain(inner())).len(), 1, "{seed}");
        let while_up = inner().filter(|(_, time_ms, _)| !is_outage(*time_ms));
        assert_eq!(suspect(outer(true).chain(while_up)), ["in"], "the inner one was down, {seed}");
        let slow = outer(false).map(|(_, time_ms, _)| ("in/shop", time_ms, false));
        let slow = slow.chain([("in/shop", 1, false)]);
        assert_eq!(suspect(outer(true).chain(slow)), ["in"], "the inner one was slow, {seed}");
        let admitted = visits().filter(|(_, chance)| *chance >= 2).map(|(time_ms, _)| ("in/shop", time_ms, false));
        assert_eq!(suspect(outer(false).chain(admitted)).len(), 1, "the outer one refuses some, {seed}");
        if count > 60 {
            let passed = visits().filter(|(_, chance)| *chance >= 20).map(|(time_ms, _)| ("in/shop", time_ms, false));
            assert_eq!(suspect(outer(false).chain(passed)), ["in"], "the outer one serves files, {seed}");
        }
        assert_eq!(suspect(outer(true).chain(pair())), ["a", "b"], "a pair behind one, {seed}");

        assert_eq!(suspect(pair()), [""; 0], "{seed}");
        let in_turn = visits().map(|(time_ms, _)| (either(time_ms / 36_000), time_ms, false));
        assert_eq!(suspect(in_turn), [""; 0], "one took over from the other, {seed}");
    }
}

#[test]
fn the_clocks_of_a_chain_do_not_decide_which_log_counts() {
    for seed in 0..48 {
        let [count, skew_ms] = [[1500, 20_000], [30_000, 900], [1500, 50]][seed as usize % 3];
        let [start_ms, end_ms] = [[0, 3_720_000], [1_850_000, 3_720_000], [0, 1_850_000]][seed as usize / 3 % 3];
        let times = (0..count).map(|at| if seed < 24 { draw(seed, at, 3_720_000) } else { at * 3_720_000 / count });
        // The hour is the middle of these times.
        let times = Vec::from_iter(times.filter(|time_ms| (start_ms..end_ms).contains(time_ms)));
        let log = |names, skew_ms: u64| {
            times.iter().filter_map(move |at| Some((names, (at + skew_ms).checked_sub(60_000)?, false)))
        };
        for (of_a, of_b) in [(0, skew_ms), (skew_ms, 0)] {
            assert_eq!(list_repeated(log("a/shop", of_a).chain(log("b/shop", of_b)), |_| true), ["b"], "{seed}");
        }
        let refused = (0..count / 40).map(|at| ("b/shop", at * 3_600_000 / (count / 40), false));
        if start_ms == 0 && skew_ms < 1000 {
            assert_eq!(suspect(log("a/shop", skew_ms).chain(log("b/shop", 0)).chain(refused)), ["a"], "{seed}");
        }
    }
}

#[test]
fn the_routers_of_one_proxy_are_no_chain() {
    for names in [["a/shop/www", "a/shop/api"], ["shop/shop/www", "traefik//www"]] {
        let requests = (0..3600).flat_map(|second| names.map(|names| (names, second * 1000, false)));
        assert_eq!(suspect(requests), [""; 0], "{names:?}");
    }
}

#[test]
fn paths_tell_a_chain_from_a_pair_that_takes_turns() {
    for seed in 0..12 {
        let [requests, pages] = [[20, 1 << 20], [200, 8000], [4000, 8000], [4000, 40]][seed as usize % 4];
        // A few pages are popular, and many are rare.
        let count = |numbers: &mut dyn Iterator<Item = u64>| {
            let mut counts = PathCounts::new();
            for number in numbers {
                let page = draw(seed, number, 1 + draw(seed + 99, number, pages));
                *counts.entry((0, page.to_string())).or_default() += 1.0;
            }
            counts
        };
        let mut outer = count(&mut (0..requests));
        // The inner proxy logs a little later, and some pages never reach it.
        let inner = count(&mut (requests / 50..requests + requests / 50));
        outer.extend((0..30).map(|number| ((0, format!("own-{number}")), 1.0)));
        assert!(has_paths_of(&outer, &inner), "{seed}");
        assert!(!has_paths_of(&count(&mut (0..requests).step_by(2)), &count(&mut (1..requests).step_by(2))), "{seed}");
        assert!(has_paths_of(&outer, &PathCounts::new()) && has_paths_of(&PathCounts::new(), &inner), "{seed}");
    }
}

#[test]
fn rare_paths_tell_a_part_of_a_chain_from_an_uneven_pair() {
    for seed in 0..12 {
        let [requests, pages] = [[200, 1 << 20], [600, 8000], [4000, 8000], [600, 400]][seed as usize % 4];
        let count = |is_logged: fn(u64) -> bool| {
            let mut counts = PathCounts::new();
            for number in (0..requests).filter(|number| is_logged(*number)) {
                let page = draw(seed, number, 1 + draw(seed + 99, number, pages));
                *counts.entry((number as usize / 100, page.to_string())).or_default() += 1.0;
            }
            counts
        };
        let third = count(|number| number % 3 == 0);
        assert!(has_rare_paths_of(&count(|_| true), &third), "{seed}");
        assert!(!has_rare_paths_of(&count(|number| number % 3 > 0), &third), "{seed}");
        assert!(!has_rare_paths_of(&PathCounts::new(), &PathCounts::new()), "{seed}");
    }
}

#[test]
fn periods_tell_a_pair_with_few_paths() {
    for seed in 0..12 {
        let count = |first: u64| {
            let mut counts = PathCounts::new();
            for number in (first..1200).step_by(2) {
                *counts.entry((number as usize / 100, draw(seed, number, 4).to_string())).or_default() += 1.0;
            }
            counts
        };
        assert!(has_paths_of(&count(0), &count(2)) && !has_paths_of(&count(0), &count(1)), "{seed}");
    }
}

#[test]
fn each_sample_has_one_side_of_a_pair() {
    let mut all = MeasuredSources::new();
    for (application, backend, more) in [("a", "shop", 1.0), ("b", "shop", 0.0), ("a", "wiki", 0.0), ("b", "wiki", 1.0)]
    {
        let mut hour = MeasuredHour::default();
        hour.minutes.fill(MinuteOutcomes { succeeded: 50.0, ..MinuteOutcomes::default() });
        hour.minutes[30].succeeded += more;
        let key = SourceKey { backend: backend.into(), ..SourceKey::new(application, LINE_SOURCE) };
        all.insert(key, [(HOUR_MS, hour)].into());
    }
    let sides = find_suspects(&all).into_keys().map(|(_, sides, _)| sides.map(String::from_iter));
    assert_eq!(Vec::from_iter(sides), [["a", "b"], ["b", "a"]]);
}

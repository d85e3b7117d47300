use super::*;
use crate::hourly::MeasuredHour;

/// Returns a number below `count`.
fn draw(seed: u64, salt: u64, count: u64) -> u64 {
    let mixed = (seed << 32 | salt).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    ((mixed ^ (mixed >> 31)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 20) % count
}

/// Each request has the names of its log as `application/backend/router`, its time, and whether it has failed.
/// Returns the applications whose logs are suspected of repeating another.
fn suspect(requests: impl IntoIterator<Item = (&'static str, u64, bool)>) -> Vec<String> {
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
    let keys = suspects.values().flatten().flat_map(|suspect| &suspect.repeated.keys);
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
        assert_eq!(suspect(outer(true).chain(slow)), ["in"], "the inner one was slow, {seed}");
        let admitted = visits().filter(|(_, chance)| *chance >= 2).map(|(time_ms, _)| ("in/shop", time_ms, false));
        assert_eq!(suspect(outer(false).chain(admitted)).len(), 1, "the outer one refuses some, {seed}");
        assert_eq!(suspect(outer(true).chain(pair())), ["a", "b"], "a pair behind one, {seed}");

        assert_eq!(suspect(pair()), [""; 0], "{seed}");
        let in_turn = visits().map(|(time_ms, _)| (either(time_ms / 36_000), time_ms, false));
        assert_eq!(suspect(in_turn), [""; 0], "one took over from the other, {seed}");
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
        let pause_ms = [10, 300, 20_000][seed as usize % 3];
        // A few pages are popular, and many are rare.
        let page = |number: u64| draw(seed, number, 1 + draw(seed + 99, number, 20).pow(3));
        let log = |prefix: &str, lag_ms: u64, first: u64, step: usize| -> Vec<LoggedPath> {
            let numbers = (first..3_600_000 / pause_ms).step_by(step).take(SAMPLED_LINES);
            numbers.map(|number| ((number * pause_ms + lag_ms) as i64, format!("{prefix}/{}/", page(number)))).collect()
        };
        assert!(compare_paths([log("https://example.org/shop", 0, 0, 1), log("", 700, 0, 1)], |_| true), "{seed}");
        assert!(!compare_paths([log("", 0, 0, 2), log("", 0, 1, 2)], |_| true), "{seed}");

        let without_paths = log("", 0, 1, 2).into_iter().map(|(time_ms, _)| (time_ms, String::new())).collect();
        assert!(compare_paths([log("", 0, 0, 2), without_paths], |_| true), "{seed}");
    }
}

#[test]
fn a_chained_log_counts_if_the_other_is_not_selected() {
    let keys = ["out", "in"].map(|name| SourceKey { backend: "shop".into(), ..SourceKey::new(name, LINE_SOURCE) });
    let chained = (&keys[1], SourceHour { is_chained: true, ..SourceHour::default() });
    for (mut sources, expected) in [(vec![(&keys[0], SourceHour::default()), chained], "out"), (vec![chained], "in")] {
        assert_eq!(remove_chained_logs(&mut sources), expected == "out");
        assert_eq!(Vec::from_iter(sources.iter().map(|(key, _)| &key.application)), [expected]);
    }
}

//! PromQL over several tenants gives the answer of one store with labelled series, for the work of the tenants alone.

use super::*;
use crate::federation::FederatedRows;
use crate::metric_rows::series_reader::SeriesReader;
use crate::promql_range_query::RangeQuery;
use crate::read_control::read_counters::ReadCounters;
use crate::result_cache::ResultCache;
use crate::rows::tenant_rows::TenantScope;
use crate::settings::QuerierSettings;
use model::TenantId;
use std::time::Duration;
use tenancy::{RetentionSettings, ShorterRetention, TenantLimits};

/// The first two have the same label sets, each in the shard of its position.
const TENANTS: [&str; 3] = ["acme", "beta", "empty"];
const SCRAPES: i64 = 24;
const SCRAPE_MS: i64 = 10_000;
const END_MS: i64 = SCRAPES * SCRAPE_MS;
const DAY_MS: i64 = 86_400_000;

/// Each tenant alone answers its part of these.
const QUERIES: [&str; 10] = [
    "sum(rate(m[1m]))",
    "count by (g) (m)",
    "sum by (__tenant_id__) (m)",
    "max by (original___tenant_id__) (m)",
    "sum without (i) (m)",
    "sum without (i, __tenant_id__) (m)",
    "topk(3, m % 2)",
    "quantile(0.5, m)",
    r#"rate(m{g="1"}[1m])"#,
    "m / ignoring (i, original___tenant_id__) group_left sum by (__tenant_id__, g) (m * 2)",
];
const QUERIES_OF_ADDED_LABELS: [&str; 5] = [
    r#"sum(m{__tenant_id__="beta"})"#,
    r#"count(m{__tenant_id__="nobody"})"#,
    r#"sum by (g) (m{original___tenant_id__="beta"})"#,
    r#"count(m{original___tenant_id__=""})"#,
    r#"m{__tenant_id__!="acme", original___tenant_id__=~".+"}"#,
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Hiding {
    Nothing,
    /// The series of `acme` with `g="0"`.
    Deleted,
    /// The first half of the samples of `beta` with `g="1"`.
    Expired,
}

struct TenantWorld {
    world: TestWorld,
    hiding: Hiding,
    /// The visible series with the labels that a query of all tenants adds.
    labelled: SingleSource,
}

/// The samples that the engine received, the bytes that were read, and the tasks that were sent to peers.
type QueryCost = [u64; 3];

/// Returns the labels of a series as they are stored, or as a query of several tenants sees them.
fn series_labels(number: usize, seen_for: Option<&str>) -> Labels {
    let labels = Labels::from_pairs([("__name__", "m"), ("i", &number.to_string()), ("g", &(number % 3).to_string())]);
    let labels = if number % 4 == 1 { labels.with("original___tenant_id__", "own") } else { labels };
    match (seen_for, number % 5 == 1) {
        (None, false) => labels,
        (None, true) => labels.with("__tenant_id__", "beta"),
        (Some(tenant), false) => labels.with("__tenant_id__", tenant),
        (Some(tenant), true) => labels.with("__tenant_id__", tenant).with("original___tenant_id__", "beta"),
    }
}

impl TenantWorld {
    /// `flushed` is the number of scrapes in objects, for each of the first two tenants.
    fn new(flushed: [i64; 2], hiding: Hiding) -> TenantWorld {
        let world = TestWorld::new(Signal::Metrics, 2);
        let mut chance = seeded_choices(1);
        let stored: Vec<Labels> = (0..12).map(|number| series_labels(number, None)).collect();
        let mut labelled = Vec::new();
        for (shard, (name, flushed)) in (0..).zip(TENANTS.into_iter().zip(flushed)) {
            let mut seen: Vec<_> =
                (0..12).map(|number| SeriesSamples::new(series_labels(number, Some(name)))).collect();
            for scrape in 1..=SCRAPES {
                let time = scrape * SCRAPE_MS;
                let samples: Vec<_> = stored.iter().map(|labels| (labels, time, chance.choose(9) as f64)).collect();
                append_tenant_samples(&world, TenantId::new(name).expect("a name"), shard, &samples);
                if scrape == flushed {
                    world.write_segment(shard);
                    world.drop_flushed(shard);
                }
                for (series, (labels, time, value)) in seen.iter_mut().zip(samples) {
                    let is_hidden = match (hiding, name, labels.value("g")) {
                        (Hiding::Deleted, "acme", "0") => true,
                        (Hiding::Expired, "beta", "1") => time <= END_MS / 2,
                        _ => false,
                    };
                    if !is_hidden {
                        series.times.push(time);
                        series.values.push(value);
                    }
                }
            }
            labelled.extend(seen.into_iter().filter(|series| !series.is_empty()));
        }
        if hiding == Hiding::Deleted {
            world.request_delete(r#"m{g="0"}"#, TimeRange::ALL);
        }
        TenantWorld { world, hiding, labelled: SingleSource(labelled) }
    }

    fn rows(&self, names: &[&str], counters: Arc<ReadCounters>) -> (FederatedRows<SeriesReader>, TenantScope) {
        let common = TenantScope { now_ms: END_MS, ..self.world.scope() };
        let mut scopes = Vec::new();
        for name in names {
            let mut retention = RetentionSettings::default();
            if self.hiding == Hiding::Expired && *name == "beta" {
                let kept = Duration::from_millis((END_MS - SCRAPE_MS) as u64 / 2);
                retention.shorter.push(ShorterRetention::new(Signal::Metrics, r#"{g="1"}"#, kept));
            }
            let limits = Arc::new(TenantLimits { retention, ..TenantLimits::default() });
            scopes.push(TenantScope { tenant: TenantId::new(name).expect("a name"), limits, ..common.clone() });
        }
        (FederatedRows::new(&scopes, common.budget.clone(), counters), common)
    }

    /// Evaluates a range query as the API does, two days later.
    fn ask(&self, names: &[&str], text: &str, cache: Option<&ResultCache>) -> (Result<PointMap, String>, QueryCost) {
        let counters = Arc::new(ReadCounters::default());
        let (rows, scope) = self.rows(names, counters.clone());
        let sent_before = self.world.peer_task_counts().0;
        let options = promql::PromqlOptions {
            query_text: Some(text.into()),
            spare_threads: Arc::new(|| Some(Box::new(()))),
            ..promql::PromqlOptions::default()
        };
        let query = RangeQuery {
            expr: &promql::parse(text).expect("a query"),
            query_text: text,
            tenants: names.join("|"),
            start: 0,
            end: END_MS,
            step: 2 * SCRAPE_MS,
            options: &options,
            now: 2 * DAY_MS,
        };
        let answer = match cache {
            Some(cache) => query.evaluate_by_period(&rows, cache, |range| rows.restrict_to_closed(range)),
            None => query.evaluate_uncached(&rows),
        };
        let points = answer.map(|answer| collect_points(answer.answer.value)).map_err(|error| error.text);
        (points, [counters.samples(), scope.budget.read(), self.world.peer_task_counts().0 - sent_before])
    }

    #[track_caller]
    fn check_answer(&self, text: &str, cache: Option<&ResultCache>) -> QueryCost {
        let expr = promql::parse(text).expect("a query");
        let want = promql::range(&self.labelled, &expr, 0, END_MS, 2 * SCRAPE_MS, &promql::PromqlOptions::default());
        let want = collect_points(want.expect("answers").value);
        let (got, cost) = self.ask(&TENANTS, text, cache);
        assert_eq!(find_difference(got, Ok(want), 1e-9), None, "{text}, {:?}", self.hiding);
        cost
    }

    #[track_caller]
    fn check_answers_and_costs(&self, cache: Option<&ResultCache>) {
        for text in QUERIES {
            let together = self.check_answer(text, cache);
            // Peers take part in these only for a single tenant.
            let is_divided_by_label = text.starts_with("quantile") || text.contains("group_left");
            if is_divided_by_label && self.world.peer_task_counts().0 > 0 {
                continue;
            }
            let alone = TENANTS.map(|name| self.ask(&[name], text, cache).1);
            let [samples, bytes, tasks] = [0, 1, 2].map(|at| alone.iter().map(|cost| cost[at]).sum::<u64>());
            let is_near = 5 * together[0] <= 6 * samples && 5 * together[1] <= 6 * bytes && together[2] == tasks;
            assert!(is_near, "{text}, {:?}: {together:?}, alone {alone:?}", self.hiding);
        }
        for text in QUERIES_OF_ADDED_LABELS {
            self.check_answer(text, cache);
        }
    }
}

#[test]
fn tenants_together_cost_what_they_cost_alone_wherever_their_samples_are() {
    let _within = RUNTIME.enter();
    for flushed in [[0, 0], [0, SCRAPES], [SCRAPES / 2, 0], [SCRAPES / 2, SCRAPES / 3]] {
        for hiding in [Hiding::Nothing, Hiding::Deleted, Hiding::Expired] {
            TenantWorld::new(flushed, hiding).check_answers_and_costs(None);
        }
    }
}

#[test]
fn leaders_aggregate_for_each_tenant() {
    let _within = RUNTIME.enter();
    let world = TenantWorld::new([0, 0], Hiding::Nothing);
    for text in QUERIES[..7].iter().chain(&QUERIES_OF_ADDED_LABELS[..4]) {
        assert_eq!(world.check_answer(text, None), [0; 3], "{text}");
    }
}

#[test]
fn peers_and_the_result_cache_serve_several_tenants() {
    let _within = RUNTIME.enter();
    for (hiding, works) in [(Hiding::Nothing, true), (Hiding::Nothing, false), (Hiding::Deleted, true)] {
        let world = TenantWorld::new([SCRAPES; 2], hiding);
        world.world.add_queriers(&[true, works]);
        let cache = ResultCache::new(&QuerierSettings::default()).expect("not off");
        world.check_answers_and_costs(Some(&cache));
        let (sent, failed) = world.world.peer_task_counts();
        assert!(sent > 0 && (failed == 0) == works, "{failed} of {sent} tasks failed");

        for text in &QUERIES[1..] {
            assert_eq!(world.check_answer(text, Some(&cache)), [0; 3], "{text} is cached");
        }
    }
}

#[test]
fn names_and_values_are_those_of_the_labelled_series() {
    let _within = RUNTIME.enter();
    let selectors = [
        r#"{g=~".+"}"#,
        r#"{i="0"}"#,
        r#"{i="6"}"#,
        r#"{i="none"}"#,
        r#"{g="0", __tenant_id__!="beta"}"#,
        r#"{original___tenant_id__="beta"}"#,
    ];
    for hiding in [Hiding::Nothing, Hiding::Deleted] {
        let world = TenantWorld::new([0, SCRAPES], hiding);
        let (rows, _) = world.rows(&TENANTS, Arc::default());
        for selector in selectors {
            let matchers = promql::parse_selector(selector).expect("a selector");
            let all = world.labelled.0.iter().map(SeriesSamples::labels);
            let want: BTreeSet<Labels> = all.filter(|labels| Matcher::all_match(&matchers, labels)).collect();
            assert_eq!(BTreeSet::from_iter(rows.series(&matchers, TimeRange::ALL).expect("series")), want);

            for name in ["", "i", "__tenant_id__", "original___tenant_id__"] {
                let got = rows.label_values(name, std::slice::from_ref(&matchers), TimeRange::ALL).expect("values");
                assert_eq!(got, expected_values(&want, name), "{name:?} of {selector}, {hiding:?}");
            }
        }
    }
}

//! Queriers that divide a join or a quantile by a label give the answer of one querier.

use super::*;
use crate::metric_rows::series_reader::SeriesReader;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantScope;
use eval::EvalError;
use eval::value::QueryAnswer;
use model::ByteSize;
use model::rows::STALE_NAN_BITS;
use proptest::test_runner::RngSeed;
use std::time::Duration;
use tenancy::RetentionSettings;

const SHARDS: u32 = 2;

/// Each is divided, whole or in an operand.
const DIVIDED: [&str; 22] = [
    "sum(rate(m[1m]) / rate(m[1m]))",
    "sum by (code) (m / n)",
    "m / on (pod, code) n",
    "m > ignoring (code) group_left (node) owner",
    "owner * on (pod) group_right (node) increase(n[40s] offset 20s)",
    "m / on (pod) group_left () sum by (pod) (m)",
    "m - m offset 30s",
    "m - n @ 150",
    "m @ end() - n",
    "m + fill (0) n",
    "m unless on (pod) owner > 20",
    "m > 20 or n",
    "m and on (code) topk by (code) (1, n > 30)",
    "topk(3, m * n)",
    "count_values(\"v\", round(m / n))",
    "max(m / n) / scalar(count(owner))",
    "abs(-(m / n)) or vector(1)",
    "max_over_time(sum(m * n)[50s:7s])",
    "histogram_count(m) or timestamp(n)",
    "quantile(0.9, rate(m[1m]))",
    "quantile by (code) (time() / 200, m)",
    "quantile without (pod) (0.5, m / n)",
];

/// Series with gaps, stale markers and missing labels, which are repeated and spread over heads and objects.
fn untidy_world(seed: u8) -> TestWorld {
    let mut chance = seeded_choices(seed);
    let mut all = Vec::new();
    for pod in ["", "a", "b", "c", "d", "e", "é"] {
        let mut label_sets = vec![Labels::from_pairs([("__name__", "owner"), ("pod", pod), ("node", "x")])];
        for (name, code) in [("m", "200"), ("m", "500"), ("m", ""), ("n", "200"), ("n", "500")] {
            label_sets.push(Labels::from_pairs([("__name__", name), ("pod", pod), ("code", code)]));
        }
        all.extend(label_sets.into_iter().map(|labels| random_series(labels, &mut chance)));
    }

    // Objects must have some samples of each series, or nothing is known of the query's size.
    let world = TestWorld::new(Signal::Metrics, SHARDS);
    let labels: Vec<Labels> = all.iter().map(SeriesSamples::labels).collect();
    append_samples(&world, 0, &Vec::from_iter(labels.iter().map(|labels| (labels, 110_001, 1.0))));
    world.write_segment(0);
    world.drop_flushed(0);
    spread_samples(&world, SHARDS, &all, &mut chance);

    // The heads have late samples, and series with values of the labels that no object has.
    for (name, pod, code) in [("m", "b", "200"), ("m", "bb", "404"), ("n", "bb", "404"), ("m", "ü", "200")] {
        let labels = Labels::from_pairs([("__name__", name), ("pod", pod), ("code", code)]);
        append_samples(&world, 1, &[(&labels, 120_003, 4.0), (&labels, 150_003, 9.0)]);
    }
    world
}

fn random_series(labels: Labels, chance: &mut TestChoices) -> SeriesSamples {
    let mut series = SeriesSamples::new(labels);
    let mut time = 0;
    for _ in 0..5 + chance.choose(25) {
        time += if chance.choose(20) == 0 { 100_000 } else { 1_000 * (1 + chance.choose(20) as i64) };
        series.times.push(time);
        series.values.push(match chance.choose(30) {
            0 => f64::from_bits(STALE_NAN_BITS),
            1 => f64::NAN,
            _ => chance.choose(40) as f64,
        });
    }
    series
}

fn evaluate(scope: TenantScope, text: &str, delayed_name_removal: bool) -> Result<QueryAnswer, EvalError> {
    let options = promql::PromqlOptions {
        query_text: Some(text.into()),
        experimental: true,
        delayed_name_removal,
        memory: scope.budget.account().clone(),
        ..promql::PromqlOptions::default()
    };
    promql::range(&SeriesReader::new(scope), &promql::parse(text).expect(text), 60_000, 300_000, 7_000, &options)
}

/// Sums may differ in their last bits, and annotations in their order.
fn assert_same(got: Result<QueryAnswer, EvalError>, want: &Result<QueryAnswer, EvalError>, text: &str) {
    let (got, want) = match (got, want) {
        (Ok(got), Ok(want)) => (got, want.clone()),
        (got, want) => return assert_eq!(&got, want, "{text}"),
    };
    let [got_notes, want_notes] = [got.annotations, want.annotations]
        .map(|notes| notes.warnings.into_iter().chain(notes.infos).collect::<BTreeSet<_>>());
    assert_eq!(got_notes, want_notes, "{text}");
    let difference = find_difference::<()>(Ok(collect_points(got.value)), Ok(collect_points(want.value)), 1e-9);
    assert_eq!(difference, None, "{text}");
}

/// Compares each query without and with three peers. Returns for each how many tasks were sent, and how many were not used.
fn compare(world: &mut TestWorld, texts: &[&str], scope: impl Fn(&TestWorld) -> TenantScope) -> Vec<(u64, u64)> {
    let _within = RUNTIME.enter();
    let mut counts = Vec::new();
    for text in texts {
        world.restart_querier();
        let want = [false, true].map(|delays_names| evaluate(scope(world), text, delays_names));
        world.add_queriers(&[true; 3]);
        for (delays_names, want) in [false, true].into_iter().zip(&want) {
            assert_same(evaluate(scope(world), text, delays_names), want, text);
        }
        counts.push(world.unused_task_counts());
    }
    counts
}

#[test]
fn peers_evaluate_joins_and_quantiles() {
    for seed in 0..4 {
        let counts = compare(&mut untidy_world(seed), &DIVIDED, TestWorld::scope);
        for (text, counts) in DIVIDED.iter().zip(counts) {
            assert!(matches!(counts, (2.., 0)), "{text} with seed {seed}: {counts:?}");
        }
    }
}

#[test]
fn what_no_label_divides_stays_on_one_querier() {
    let texts = [
        r#"m / on () group_left () owner{pod="a"}"#,
        "m / on (node) group_left () n",
        r#"m / label_replace(n, "pod", "a", "pod", "b")"#,
        "m * scalar(owner) + n",
        "m or absent(n)",
        r#"m and on (pod) count_values by (pod) ("pod", n offset 1y)"#,
        "quantile(scalar(owner), m)",
    ];
    assert_eq!(compare(&mut untidy_world(1), &texts, TestWorld::scope), [(0, 0); 7]);
}

#[test]
fn errors_are_those_of_one_querier() {
    let mut world = untidy_world(2);
    let texts = [
        "m / on (pod) owner",
        "owner / on (pod) m",
        // The duplicates are in another partition than all series of the "many" side.
        r#"owner{pod="a"} / on (pod) group_left () n{pod=~"c|d|e"}"#,
        r#"sum({__name__=~"m|n"} * 2 + m)"#,
    ];
    for (text, counts) in texts.iter().zip(compare(&mut world, &texts, TestWorld::scope)) {
        assert!(matches!(counts, (1.., 1..)), "{text}: {counts:?}");
        let _within = RUNTIME.enter();
        assert!(evaluate(world.scope(), text, false).is_err(), "{text}");
    }
}

#[test]
fn expired_and_deleted_samples_stay_hidden() {
    let mut world = untidy_world(3);
    let retention = RetentionSettings {
        periods: [(Signal::Metrics, Duration::from_secs(100))].into_iter().collect(),
        shorter: Vec::new(),
    };
    let counts = compare(&mut world, &["m / n"], |world| world.scope_with_retention(retention.clone(), 200_000));
    assert!(matches!(counts[..], [(2.., 0)]), "{counts:?}");

    world.request_delete(r#"n{pod="d"}"#, TimeRange::new(0, 200_000));
    let counts = compare(&mut world, &["m / n", "m / m"], TestWorld::scope);
    assert!(matches!(counts[..], [(0, 0), (2.., 0)]), "{counts:?}");
}

#[test]
fn a_query_may_read_as_much_as_on_one_querier() {
    let mut world = untidy_world(0);
    let text = "m / on (code) group_left () sum by (code) (n)";
    let scope = world.scope();
    let budget = scope.budget.clone();
    {
        let _within = RUNTIME.enter();
        evaluate(scope, text, false).expect("an answer");
    }

    // All partitions read the same pages.
    let limited = |world: &TestWorld| TenantScope {
        budget: ReadBudget::new(ByteSize(u64::MAX), ByteSize(budget.read()), Arc::new(|| false)),
        ..world.scope()
    };
    let counts = compare(&mut world, &[text], limited);
    assert!(matches!(counts[..], [(1.., 1..)]), "{counts:?}");
}

#[test]
fn peers_that_refuse_or_never_answer_are_replaced() {
    let mut world = untidy_world(1);
    world.enable_hedging();
    let _within = RUNTIME.enter();
    let want = evaluate(world.scope(), "m / n", false);

    // The first one knows no such call, like an older release.
    world.add_queriers(&[false, true]);
    world.add_suspended_querier();
    assert_same(evaluate(world.scope(), "m / n", false), &want, "m / n");
    assert_eq!(world.unused_task_counts().0, 3);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_operands_can_be_joined(
        all in random_metrics::all_series(),
        operands in prop::collection::vec((random_metrics::vector(), random_metrics::vector()), 3),
        operator in prop::sample::select(vec!["and on (a)", "or", "> on (a, b)", "* on (a) group_left ()"]),
        mut chance in any_choices(),
    ) {
        let mut world = TestWorld::new(Signal::Metrics, SHARDS);
        spread_samples(&world, SHARDS, &all, &mut chance);
        world.write_segment(0);
        world.drop_flushed(0);
        for (left, right) in operands {
            compare(&mut world, &[&format!("({left}) {operator} ({right})")], TestWorld::scope);
        }
    }
}

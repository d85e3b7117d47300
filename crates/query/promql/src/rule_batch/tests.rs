//! Compares batches with rules that are evaluated and stored one by one.

use super::shared_read::covering_matchers;
use super::*;
use crate::{PromqlOptions, evaluate_instant, parse, parse_selector};
use eval::source::{MemorySeries, SeriesIter, SourceError};
use eval::value::{QueryValue, SampleValue};
use model::{Labels, Matcher, SeriesSamples, TimeRange};
use proptest::prelude::*;
use std::cell::Cell;
use std::collections::BTreeMap;

const NOW: i64 = 7_200_000;

#[derive(Default)]
struct CountingStore {
    series: BTreeMap<Labels, BTreeMap<i64, f64>>,
    reads: Cell<usize>,
}

impl CountingStore {
    /// Has two hours of counters for each pod, and earlier results of the rule `r`.
    fn with_pods(pods: usize) -> CountingStore {
        let mut store = CountingStore::default();
        for (number, name) in ["a", "b", "r"].into_iter().enumerate() {
            for pod in 0..pods {
                let job = ["x.y", "z", ""][pod % 3];
                let labels = Labels::from_pairs([("__name__", name), ("job", job), ("pod", &pod.to_string())]);
                let value = |time: i64| (time / 1000) as f64 * (1 + number + pod) as f64;
                store.series.insert(labels, (0..NOW).step_by(30_000).map(|time| (time, value(time))).collect());
            }
        }
        store
    }
}

impl MemorySeries for CountingStore {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        self.reads.set(self.reads.get() + 1);
        let mut found = Vec::new();
        for (labels, samples) in self.series.iter().filter(|(labels, _)| Matcher::all_match(matchers, *labels)) {
            let (times, values): (Vec<i64>, Vec<f64>) = samples.range(range.min..=range.max).unzip();
            found.push(SeriesSamples { times: times.into(), values, ..SeriesSamples::new(labels.clone()) });
        }
        Ok(Box::new(found.into_iter().filter(|series| !series.is_empty()).map(Ok)))
    }
}

/// A rule is an expression and the name that it records, or an empty one.
type TestRule<'a> = (&'a str, &'a str);

fn floats(value: &QueryValue) -> Vec<(Labels, f64)> {
    let QueryValue::Vector(samples) = value else { panic!("{value:?} is no vector") };
    let float = |value: &SampleValue| if let SampleValue::Float(value) = value { *value } else { f64::NAN };
    samples.iter().map(|sample| (sample.labels.clone(), float(&sample.value))).collect()
}

/// Returns the results, and whether there were too many series to share.
fn evaluate_batch(store: &CountingStore, rules: &[TestRule<'_>], limit: usize) -> (Vec<Vec<(Labels, f64)>>, bool) {
    let exprs: Vec<_> = rules.iter().map(|(query, _)| parse(query).expect("a query")).collect();
    let options = PromqlOptions::default();
    let mut series = BatchSeries::new(store, NOW);
    series.share_reads(&exprs, store, &options);
    let mut results = Vec::new();
    for (expr, (_, name)) in exprs.iter().zip(rules) {
        let value = evaluate_instant(&series, expr, NOW, &options).expect("a result").value;
        results.push(floats(&value));
        if !name.is_empty() {
            series.record(&RecordingTarget { labels: vec![("__name__".into(), (*name).into())], limit }, value);
        }
    }
    (results, series.has_too_many_series())
}

fn evaluate_one_by_one(mut store: CountingStore, rules: &[TestRule<'_>]) -> Vec<Vec<(Labels, f64)>> {
    let evaluate = |(query, name): &TestRule<'_>| {
        let answer = evaluate_instant(&store, &parse(query).expect("a query"), NOW, &PromqlOptions::default());
        let result = floats(&answer.expect("a result").value);
        for (labels, value) in result.iter().filter(|_| !name.is_empty()) {
            store.series.entry(labels.with("__name__", name)).or_default().entry(NOW).or_insert(*value);
        }
        result
    };
    rules.iter().map(evaluate).collect()
}

/// Expects the results of single evaluations, with this many reads.
fn check(pods: usize, rules: &[TestRule<'_>], reads: usize) -> bool {
    let store = CountingStore::with_pods(pods);
    let (results, has_too_many_series) = evaluate_batch(&store, rules, 0);
    assert_eq!(store.reads.get(), reads, "{rules:?}");
    assert!(results.iter().all(|result| !result.is_empty()), "{rules:?}");
    assert_eq!(results, evaluate_one_by_one(store, rules), "{rules:?}");
    has_too_many_series
}

#[test]
fn recent_selectors_share_one_read() {
    check(3, &[(r#"rate(a{job="x.y"}[5m])"#, "r"), (r#"b{job="z"} offset 2m"#, ""), ("sum(r) / sum(b)", "")], 1);
    check(3, &[("a", ""), ("rate(a[1h])", ""), ("rate(b[1h])", ""), ("b offset 1h", ""), ("b", "")], 3);
    check(3, &[("a", "new"), (r#"sum({__name__=~"ne.*"})"#, ""), ("count_over_time(new[1h])", "")], 3);
}

#[test]
fn many_series_are_read_by_each_selector() {
    assert!(!check(10, &[("sum(a)", "r"), ("sum(b) + sum(r)", "")], 1));
    assert!(check(3000, &[("sum(a)", "r"), ("sum(b) + sum(r)", "")], 4));
}

#[test]
fn results_that_the_ruler_refuses_are_not_seen() {
    let store = CountingStore::with_pods(3);
    for (query, limit, count) in [("a", 3, 3), ("a", 2, 0), (r#"{__name__=~"a|b"}"#, 0, 0)] {
        assert_eq!(evaluate_batch(&store, &[(query, "new"), ("new", "")], limit).0[1].len(), count, "{query}");
    }
}

#[test]
fn shared_matchers_keep_what_all_selectors_restrict() {
    for (selectors, want) in [
        ([r#"a{job="x",pod="1"}"#, r#"a{job="x"}"#], r#"__name__="a" job="x""#),
        ([r#"a{job="x.y"}"#, r#"b{job=~"z|"}"#], r#"__name__=~"a|b" job=~"|x\\.y|z""#),
        ([r#"a{job!="x",pod=~"1.*"}"#, r#"a{job!="y",pod=~"1.*"}"#], r#"__name__="a" pod=~"1.*""#),
    ] {
        let selectors = selectors.map(|text| parse_selector(text).expect("a selector"));
        let covering = covering_matchers(&[&selectors[0], &selectors[1]]).expect("matchers");
        let mut texts: Vec<String> = covering.iter().map(Matcher::to_string).collect();
        texts.sort();
        assert_eq!(texts.join(" "), want);
    }
}

#[test]
fn malformed_and_oversized_batches_are_refused() {
    let batch = |count, bytes| {
        let rule = BatchRule { query: "a".repeat(bytes), recording: None };
        RuleBatch { time: NOW, rules: vec![rule; count], shares_reads: true }
    };
    let bytes = batch(2, 3).encode();
    assert_eq!(RuleBatch::decode(&bytes), Some(batch(2, 3)));
    assert!((0..bytes.len()).all(|len| RuleBatch::decode(&bytes[..len]).is_none()));
    assert_eq!(RuleBatch::decode(&batch(MAX_BATCH_RULES + 1, 1).encode()), None);
    assert_eq!(RuleBatch::decode(&batch(2, MAX_BATCH_QUERY_BYTES).encode()), None);
    assert_eq!(BatchAnswer::decode(&[]), None, "the answer of a querier without the route");
}

fn any_rule() -> impl Strategy<Value = (String, &'static str)> {
    let name = prop::sample::select(&["a", "b", "r", "new"][..]);
    let matchers = prop::sample::select(&["", r#"job="x.y""#, r#"job=~"z|""#, r#"job!="z",pod="0""#, r#"job="""#][..]);
    let form = prop::sample::select(
        &[
            "S",
            "S offset 1m",
            "S offset -1m",
            "S @ 3600",
            "S @ end()",
            "timestamp(S)",
            "max by (job) (S)",
            "count_over_time(S[2m])",
            "count_over_time(S[1h])",
            "max_over_time(S[10m:1m])",
            "S unless on (pod) r",
        ][..],
    );
    (name, matchers, form, prop::sample::select(&["", "r", "new"][..]))
        .prop_map(|(name, matchers, form, target)| (form.replace('S', &format!("{name}{{{matchers}}}")), target))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn a_batch_has_the_results_of_single_rules(rules in prop::collection::vec(any_rule(), 1..8)) {
        let rules: Vec<TestRule<'_>> = rules.iter().map(|(query, name)| (query.as_str(), *name)).collect();
        let store = CountingStore::with_pods(4);
        prop_assert_eq!(evaluate_batch(&store, &rules, 0).0, evaluate_one_by_one(store, &rules));
    }
}

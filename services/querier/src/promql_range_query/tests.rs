//! Random pushes, flushes and merges between random queries: the cache never changes an answer.

use super::*;
use crate::settings::QuerierSettings;
use eval::source::{MemorySeries, SeriesIter, SourceError};
use model::{ByteSize, Labels, Matcher, SeriesSamples, labels::METRIC_NAME};
use proptest::prelude::*;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Series, time and value.
type StoredSample = (u8, i64, f64);

/// A head and objects, like a shard and the catalog.
#[derive(Default)]
struct FakeStore {
    head: Vec<StoredSample>,
    /// Each has samples, sorted by time.
    objects: Vec<(String, Vec<StoredSample>)>,
    names: u32,
    /// How often samples were read.
    reads: Cell<usize>,
}

impl FakeStore {
    /// Of two samples with the same time, the first is kept.
    fn push(&mut self, series: u8, time: i64, value: f64) {
        let known = self.head.iter().chain(self.objects.iter().flat_map(|(_, samples)| samples));
        if !known.into_iter().any(|(s, t, _)| (*s, *t) == (series, time)) {
            self.head.push((series, time, value));
        }
    }

    fn add_object(&mut self, mut samples: Vec<StoredSample>) {
        samples.sort_by_key(|(_, time, _)| *time);
        self.names += 1;
        self.objects.push((format!("object {}", self.names), samples));
    }

    fn flush(&mut self) {
        let samples = std::mem::take(&mut self.head);
        if !samples.is_empty() {
            self.add_object(samples);
        }
    }

    fn merge(&mut self) {
        let samples: Vec<_> = self.objects.drain(..).flat_map(|(_, samples)| samples).collect();
        if !samples.is_empty() {
            self.add_object(samples);
        }
    }

    fn objects_overlapping(&self, range: TimeRange) -> impl Iterator<Item = &(String, Vec<StoredSample>)> {
        self.objects
            .iter()
            .filter(move |(_, samples)| TimeRange::new(samples[0].1, samples[samples.len() - 1].1).overlaps(range))
    }
}

fn select_series<'a>(
    samples: impl Iterator<Item = &'a StoredSample>,
    matchers: &[Matcher],
    range: TimeRange,
) -> SeriesIter<'static> {
    let mut all: BTreeMap<u8, BTreeMap<i64, f64>> = BTreeMap::new();
    for (series, time, value) in samples.filter(|(_, time, _)| range.contains(*time)) {
        all.entry(*series).or_default().insert(*time, *value);
    }
    let labelled = all.into_iter().map(|(number, samples)| {
        let pairs = [(METRIC_NAME, ["m", "n"][number as usize % 2].to_owned()), ("a", (number / 2).to_string())];
        let (times, values) = samples.into_iter().unzip();
        SeriesSamples { times, values, ..SeriesSamples::new(Labels::from_pairs(pairs)) }
    });
    let chosen: Vec<_> = labelled.filter(|series| Matcher::all_match(matchers, &series.labels())).map(Ok).collect();
    Box::new(chosen.into_iter())
}

impl MemorySeries for FakeStore {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        self.reads.set(self.reads.get() + 1);
        Ok(select_series(self.head.iter().chain(self.objects.iter().flat_map(|(_, samples)| samples)), matchers, range))
    }
}

/// A store, and the range that its head was asked about.
struct FakeClosedRange<'s>(&'s FakeStore, TimeRange);

impl<'s> FakeClosedRange<'s> {
    fn new(store: &'s FakeStore, range: TimeRange) -> Option<FakeClosedRange<'s>> {
        Some(FakeClosedRange(store, range))
    }
}

impl MemorySeries for FakeClosedRange<'_> {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        assert_eq!(self.1.intersect(range), range);
        self.0.select(matchers, range)
    }
}

impl ClosedSource for FakeClosedRange<'_> {
    fn source_objects(&self, _: &[&[Matcher]], range: TimeRange) -> Option<SourceObjects> {
        let mut names = Vec::from_iter(self.0.objects_overlapping(range).map(|(name, _)| name.clone()));
        let times = self.0.head.iter().map(|(_, time, _)| *time);
        if times.clone().any(|time| time <= range.max) {
            names.push(format!("{} after {}", times.filter(|time| range.contains(*time)).count(), self.0.names));
        }
        if self.1.intersect(range) == range { Some(vec![names]) } else { None }
    }
}

fn new_cache(bytes: u64) -> Arc<ResultCache> {
    ResultCache::new(&QuerierSettings { results: ByteSize(bytes), ..QuerierSettings::default() }).expect("not off")
}

const HOUR: i64 = 3_600_000;
const NOW: i64 = 6 * DAY_MS + 5 * HOUR;

struct TestQuery<'a> {
    text: &'a str,
    start: i64,
    end: i64,
    step: i64,
}

type BothAnswers = (Result<RangeAnswer, QueryError>, Result<RangeAnswer, QueryError>);

/// Returns the answers with and without the cache.
fn try_evaluate_both(store: &FakeStore, results: &ResultCache, asked: &TestQuery<'_>) -> BothAnswers {
    let TestQuery { text: query_text, start, end, step } = *asked;
    let expr = promql::parse(query_text).expect("a query");
    let options = PromqlOptions::default();
    let tenants = "a".to_owned();
    let range = RangeQuery { expr: &expr, query_text, tenants, start, end, step, options: &options, now: NOW };
    (
        range.evaluate_by_period(store, results, |range| Ok(FakeClosedRange::new(store, range))),
        range.evaluate_uncached(store),
    )
}

fn evaluate_both(store: &FakeStore, results: &ResultCache, asked: &TestQuery<'_>) -> (RangeAnswer, RangeAnswer) {
    let (by_days, whole) = try_evaluate_both(store, results, asked);
    (by_days.expect("an answer"), whole.expect("an answer"))
}

fn steady_store(days: i64) -> FakeStore {
    let mut store = FakeStore::default();
    for time in (0..days * DAY_MS).step_by(HOUR as usize / 4) {
        store.head.extend([(0, time, (time / HOUR) as f64), (3, time, 1.0)]);
        if time % DAY_MS == 23 * HOUR {
            store.flush();
        }
    }
    store
}

#[test]
fn closed_days_are_evaluated_once() {
    let mut store = steady_store(6);
    let results = new_cache(1 << 20);
    store.flush();
    let asked = |start, end| TestQuery { text: "sum(sum_over_time(m[1h]))", start, end, step: HOUR };
    let check = |store: &FakeStore, asked: TestQuery<'_>, kept: u64, reads: usize| {
        store.reads.set(0);
        let (by_days, whole) = evaluate_both(store, &results, &asked);
        assert_eq!(by_days.answer, whole.answer);
        assert_eq!((by_days.cached_steps, store.reads.get() - 1), (kept, reads));
    };
    // Five days are read together, then the part of today.
    check(&store, asked(DAY_MS, NOW), 0, 2);
    check(&store, asked(DAY_MS, NOW), 120, 1);
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 120, 0);
    // A shorter first day is part of the cached one. A longer one is not, and neither is one with other step times.
    check(&store, asked(DAY_MS + 5 * HOUR, 6 * DAY_MS - 1), 115, 0);
    check(&store, asked(HOUR, 6 * DAY_MS - 1), 120, 1);
    check(&store, asked(DAY_MS + 60_000, 6 * DAY_MS - 1), 0, 1);
    // A late sample makes its day and the days after it depend on the head, until the flush.
    store.push(0, 4 * DAY_MS + 60_000, 5.0);
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 72, 1);
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 120, 0);
    store.flush();
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 72, 1);
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 120, 0);
    store.merge();
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 0, 1);
    check(&store, asked(DAY_MS, 6 * DAY_MS - 1), 120, 0);
}

#[test]
fn a_refresh_evaluates_the_new_steps_and_those_of_late_samples() {
    const MINUTE: i64 = 60_000;
    let mut store = steady_store(6);
    store.flush();
    store.head.extend((6 * DAY_MS..NOW).step_by(MINUTE as usize).map(|time| (0, time, time as f64)));
    let results = new_cache(1 << 20);
    let check = |store: &FakeStore, ago_minutes: i64, expected: u64| {
        let end = NOW - ago_minutes * MINUTE;
        let asked = TestQuery { text: "sum_over_time(m[2m])", start: end - 180 * MINUTE, end, step: MINUTE };
        let (cached, whole) = evaluate_both(store, &results, &asked);
        assert_eq!((cached.answer, 181 - cached.cached_steps), (whole.answer, expected), "{ago_minutes}");
    };

    for (ago_minutes, evaluated_steps) in [(9, 181), (8, 3), (7, 4), (6, 5), (5, 6), (4, 2), (0, 6)] {
        check(&store, ago_minutes, evaluated_steps);
    }
    // A step can depend on its window and two lookbacks, so this sample reaches three periods.
    store.push(0, NOW - 20 * MINUTE - 1, 1.0);
    check(&store, 0, 15 + 5 + 5 + 6);
    check(&store, 0, 6);
}

#[test]
fn queries_that_depend_on_the_whole_range_or_look_far_back_are_not_cached() {
    let store = steady_store(6);
    let results = new_cache(1 << 20);
    for query_text in ["m @ end()", "max_over_time(m[2d])", "vector(1)", "m + m @ 100000000"] {
        let expr = promql::parse(query_text).expect("a query");
        let options = PromqlOptions { experimental: true, ..PromqlOptions::default() };
        let start = DAY_MS;
        let end = 5 * DAY_MS;
        let step = HOUR;
        let tenants = "a".to_owned();
        let range = RangeQuery { expr: &expr, query_text, tenants, start, end, step, options: &options, now: NOW };
        for _ in 0..2 {
            let answered = range
                .evaluate_by_period(&store, &results, |range| Ok(FakeClosedRange::new(&store, range)))
                .expect("an answer");
            assert_eq!(answered.cached_steps, 0, "{query_text}");
        }
    }
    assert_eq!(results.lookup_counts(), (0, 0));
}

#[test]
fn long_steps_and_windows_are_cached_up_to_today() {
    let mut store = steady_store(6);
    store.flush();
    let results = new_cache(1 << 20);
    for text in ["m", "max_over_time(m[2d])", "m - m offset 3d"] {
        for step in [HOUR, 7 * HOUR, DAY_MS, 5 * DAY_MS / 2, 40 * DAY_MS] {
            let past_steps = 40 + (6 * DAY_MS - 1) / step;
            for (start, want) in [(-40 * step, 0), (-39 * step, past_steps as u64)] {
                let (cached, whole) = evaluate_both(&store, &results, &TestQuery { text, start, end: NOW, step });
                assert_eq!(cached.answer, whole.answer);
                assert_eq!(cached.cached_steps, want, "{text} at {step}");
            }
        }
    }
}

#[test]
fn only_long_ranges_are_aligned() {
    assert_eq!(align_range(7, 2 * DAY_MS + 7, HOUR), (0, 2 * DAY_MS));
    assert_eq!(align_range(-7, 2 * DAY_MS, HOUR), (-HOUR, 2 * DAY_MS));
    assert_eq!(align_range(7, DAY_MS + 7, HOUR), (7, DAY_MS + 7));
    assert_eq!(align_range(i64::MIN, i64::MAX, i64::MAX), (i64::MIN, i64::MAX));
}

#[test]
fn annotations_are_cached_with_their_day() {
    let store = steady_store(6);
    let results = new_cache(1 << 20);
    // `sort` has no effect on a range, which causes an annotation.
    let check = |text: &str, start, end, kept| {
        let (by_days, whole) = evaluate_both(&store, &results, &TestQuery { text, start, end: end - 1, step: HOUR });
        assert_eq!(by_days.answer, whole.answer);
        assert!(!by_days.answer.annotations.is_empty());
        assert_eq!(by_days.cached_steps, kept, "{text} {start}");
    };
    check("sort(m)", DAY_MS, 2 * DAY_MS, 0);
    check("sort(m)", DAY_MS, 2 * DAY_MS, 24);
    check(" sort(m)", DAY_MS, 2 * DAY_MS, 0);
    check(" sort(m)", DAY_MS + HOUR, 2 * DAY_MS, 0);
    // An annotation of several days cannot be assigned to one, so each day is read separately the next time.
    check("sort(m)", 2 * DAY_MS, 4 * DAY_MS, 0);
    check("sort(m)", 2 * DAY_MS, 4 * DAY_MS, 0);
    check("sort(m)", 2 * DAY_MS, 4 * DAY_MS, 48);
}

#[test]
fn an_answer_from_cached_days_respects_the_memory_limit() {
    let store = steady_store(6);
    let results = new_cache(1 << 20);
    let expr = promql::parse("m").expect("a query");
    let ask = |limit| {
        let options = PromqlOptions {
            memory: model::QueryMemory::with_limit(model::ByteSize(limit)),
            ..PromqlOptions::default()
        };
        let start = DAY_MS;
        let end = 5 * DAY_MS - 1;
        let step = HOUR / 2;
        let tenants = "a".to_owned();
        let range = RangeQuery { expr: &expr, query_text: "m", tenants, start, end, step, options: &options, now: NOW };
        range
            .evaluate_by_period(&store, &results, |range| Ok(FakeClosedRange::new(&store, range)))
            .map(|answered| answered.cached_steps)
    };
    assert_eq!((ask(1 << 20), ask(1 << 20)), (Ok(0), Ok(192)));
    let error = ask(2048).expect_err("too large");
    assert!(error.text.contains("limits.query_memory is 2 KiB"), "{}", error.text);
}

#[test]
fn the_cache_respects_its_size_limit() {
    let store = steady_store(6);
    let results = new_cache(20_000);
    for step in 1..40 {
        let asked = TestQuery { text: "m", start: DAY_MS, end: 5 * DAY_MS, step: HOUR / 2 + step };
        let (by_days, whole) = evaluate_both(&store, &results, &asked);
        assert_eq!(by_days.answer, whole.answer);
    }
    let mut out = telemetry::Exposition::default();
    results.write_metrics(&mut out);
    let text = out.to_text();
    let bytes = text.lines().find_map(|line| line.strip_prefix("ouro_querier_results_bytes ")).expect("the gauge");
    let bytes: f64 = bytes.parse().expect("a number");
    assert!(bytes > 0.0 && bytes <= 20_000.0, "{bytes}");
    assert!(ResultCache::new(&QuerierSettings { results: ByteSize(0), ..QuerierSettings::default() }).is_none());
}

#[derive(Debug, Clone)]
enum TestAction {
    Push(u8, i64, u8),
    Flush,
    Merge,
    Ask { text: usize, start: i64, len: i64, step: usize },
}

const QUERY_TEXTS: [&str; 9] = [
    "sum_over_time(m[30h])",
    "m",
    "sum(rate(m[20m]))",
    "m / on (a) n",
    "max_over_time(sum(m)[1h:7m]) or n offset 3h",
    "topk(1, m)",
    "count_over_time({a=~\".+\"}[90m]) unless m offset -2h",
    "absent(m) or absent_over_time(n[1h])",
    "n @ 172800 + on (a) m",
];
const STEP_LENGTHS: [i64; 6] = [HOUR / 2, HOUR + 60_007, 7 * HOUR / 2, 7 * HOUR, 25 * HOUR, HOUR / 15];

fn any_action() -> impl Strategy<Value = TestAction> {
    let ask = (0..QUERY_TEXTS.len(), 0..6 * 24i64, 0..5 * 24i64, 0..STEP_LENGTHS.len() - 1);
    prop_oneof![
        6 => (0..4u8, prop_oneof![0..6 * DAY_MS, 5 * DAY_MS..NOW, 6 * DAY_MS..NOW], 0..9u8).prop_map(|(s, t, v)| TestAction::Push(s, t, v)),
        3 => Just(TestAction::Flush),
        1 => Just(TestAction::Merge),
        3 => (0..QUERY_TEXTS.len(), 0..20i64).prop_map(|(text, ago)| {
            TestAction::Ask { text, start: NOW - 6 * HOUR - ago * STEP_LENGTHS[5], len: 6 * HOUR, step: 5 }
        }),
        6 => ask.prop_map(|(text, start, len, step)| TestAction::Ask { text, start: start * HOUR, len: len * HOUR, step }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, ..ProptestConfig::default() })]

    #[test]
    fn the_cache_does_not_change_answers(deeds in prop::collection::vec(any_action(), 1..60)) {
        let mut store = steady_store(5);
        let results = new_cache(1 << 22);
        for deed in deeds {
            match deed {
                TestAction::Push(series, time, value) => store.push(series, time, f64::from(value)),
                TestAction::Flush => store.flush(),
                TestAction::Merge => store.merge(),
                TestAction::Ask { text, start, len, step } => {
                    let asked = TestQuery { text: QUERY_TEXTS[text], start, end: start + len, step: STEP_LENGTHS[step] };
                    for _ in 0..3 {
                        let (by_days, whole) = match try_evaluate_both(&store, &results, &asked) {
                            (Ok(by_days), Ok(whole)) => (by_days, whole),
                            (by_days, whole) => {
                                prop_assert_eq!(by_days.err(), whole.err());
                                continue;
                            }
                        };
                        prop_assert_eq!(&by_days.answer.value, &whole.answer.value, "{}", asked.text);
                        let said = |answered: &RangeAnswer| {
                            let mut said = answered.answer.annotations.clone();
                            said.infos.sort();
                            said
                        };
                        prop_assert_eq!(said(&by_days), said(&whole));
                    }
                }
            }
        }
    }
}

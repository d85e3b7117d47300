//! Which member evaluates an aggregation: shard leaders for rows in heads, other queriers for partitions of many
//! stored samples, and the querier itself for the rest.

use super::{PointMap, RUNTIME, TestWorld, append_samples, collect_points};
use crate::federation::series_plans;
use crate::metric_rows::series_reader::SeriesReader;
use crate::rows::signal_reader::SignalReader;
use eval::source::{LabelTask, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use model::{ByteSize, Labels, Matcher, Signal, TimeRange};
use std::cell::Cell;
use std::slice::from_ref;
use std::time::Duration;
use tenancy::{RetentionSettings, ShorterRetention};

/// Tests of one tenant read it as a list of one.
impl SeriesSource for SeriesReader {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        Ok(series_plans::select_runs(from_ref(self), selection, ways)?)
    }

    fn push_down(&self, selection: &SampleSelection<'_>, task: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        Ok(Some(series_plans::push_down(from_ref(self), selection, task)?))
    }

    fn divide_by_label(&self, task: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(series_plans::divide_by_label(from_ref(self), task)?)
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        series_plans::pushdown_start(from_ref(self), matchers, range)
    }

    fn slice_end(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        Ok(series_plans::slice_end(from_ref(self), matchers, range)?)
    }
}

/// Counts how often series are read.
struct ReadCounter(SeriesReader, Cell<usize>);

impl SeriesSource for ReadCounter {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        self.1.set(self.1.get() + 1);
        self.0.select_runs(selection, ways)
    }

    fn push_down(&self, selection: &SampleSelection<'_>, task: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        let plan = series_plans::push_down(from_ref(&self.0), selection, task)?;
        self.1.set(self.1.get() + usize::from(plan.local.is_some()));
        Ok(Some(plan))
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        self.0.pushdown_start(matchers, range)
    }

    fn slice_end(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        self.0.slice_end(matchers, range)
    }
}

#[test]
fn leaders_aggregate_samples_that_are_only_in_heads() {
    let world = TestWorld::new(Signal::Metrics, 3);
    let labels = |i: u32| Labels::from_pairs([("__name__", "m"), ("i", &i.to_string()), ("g", &(i % 2).to_string())]);
    let all: Vec<Labels> = (0..6).map(labels).collect();
    let send = |shard: u32, series: u32, time: i64| {
        append_samples(&world, shard, &[(&all[series as usize], time, f64::from(series))]);
    };
    (0..6).for_each(|i| send(i % 3, i, 1_000));
    let _within = RUNTIME.enter();
    let check = |text: &str, time: i64, want: &[f64], reads: usize| {
        let source = ReadCounter(world.series_reader(), Cell::new(0));
        let options = promql::PromqlOptions {
            query_text: Some(text.into()),
            experimental: true,
            ..promql::PromqlOptions::default()
        };
        let answer =
            promql::evaluate_instant(&source, &promql::parse(text).expect("a query"), time, &options).expect("answers");
        let values: Vec<f64> = collect_points(answer.value).into_values().collect();
        assert_eq!((values.as_slice(), source.1.get()), (want, reads), "{text}");
    };
    check("sum(m)", 2_000, &[15.0], 0);
    check("sum by (g) (m * 2)", 2_000, &[12.0, 18.0], 0);
    check("topk(2, m) + 1", 2_000, &[5.0, 6.0], 0);
    check(r#"max(m) - on () min(m{i!="7"})"#, 2_000, &[5.0], 0);
    check(r#"count_values("v", m > 3)"#, 2_000, &[1.0, 1.0], 0);
    check("sum(sum by (g) (m))", 2_000, &[15.0], 0);
    // These need all series in one place. A selector that occurs twice is read once.
    check("max(m) - on () min(m)", 2_000, &[5.0], 1);
    check("quantile(0.5, m)", 2_000, &[2.5], 1);
    check("sum(topk(1, m))", 2_000, &[5.0], 0);
    check("limitk(1, m)", 2_000, &[0.0], 0);
    // A series that is in two shards must not be counted twice.
    send(1, 0, 1_500);
    check("count(m)", 2_000, &[6.0], 1);
    check("count(m)", 1_200, &[6.0], 0);
    // Flushed samples must not be missing.
    world.write_segment(0);
    check("sum(m)", 2_000, &[15.0], 1);
    world.drop_flushed(0);
    check("sum(m)", 2_000, &[15.0], 1);
    check("sum(m offset -1h)", 2_000, &[], 0);
    // Deleted samples must not be counted.
    (0..6).for_each(|i| send(i % 3, i, 10_000_000));
    check("count(m)", 10_000_000, &[6.0], 0);
    world.request_delete(r#"m{i="3"}"#, TimeRange::ALL);
    check("count(m)", 10_000_000, &[5.0], 1);
}

#[test]
fn leaders_aggregate_the_steps_after_flushed_samples_if_these_are_many() {
    let world = TestWorld::new(Signal::Metrics, 2);
    let labels = |i: u32| Labels::from_pairs([("__name__", "m"), ("i", &i.to_string())]);
    let all: Vec<Labels> = (0..6).map(labels).collect();
    for time in 1..=100 {
        for (shard, half) in (0..2).zip(all.chunks(3)) {
            let samples: Vec<_> = half.iter().map(|labels| (labels, time * 1_000, time as f64)).collect();
            append_samples(&world, shard, &samples);
        }
        if time == 50 {
            (0..2).for_each(|shard| world.write_segment(shard));
            (0..2).for_each(|shard| world.drop_flushed(shard));
        }
    }
    let _within = RUNTIME.enter();
    let check = |text: &str, of: &dyn Fn(i64) -> f64, folds: u64| {
        let options = promql::PromqlOptions { query_text: Some(text.into()), ..promql::PromqlOptions::default() };
        let expr = promql::parse(text).expect("a query");
        let want: PointMap = (20..=100).map(|step| ((Labels::empty(), step * 1_000), of(step))).collect();
        // The heads have about 5 kB of samples. Whether that is much depends on the limit.
        for (limit, folds) in [(ByteSize(32 << 10), folds), (ByteSize(1 << 20), 0)] {
            let before = world.head_pushdown_count();
            let answer = promql::range(
                &SeriesReader::new(world.scope_with_limit(limit)),
                &expr,
                20_000,
                100_000,
                1_000,
                &options,
            );
            assert_eq!(collect_points(answer.expect("answers").value), want, "{text}");
            assert_eq!(world.head_pushdown_count() - before, folds, "{text} within {limit}");
        }
    };
    check("sum(m)", &|step| 6.0 * step as f64, 0);
    check("sum(sum_over_time(m[10s]))", &|step| (step - 9..=step).map(|time| 6.0 * time as f64).sum(), 1);
    check("max(max_over_time(m[5s] offset 10s))", &|step| (step - 10) as f64, 1);
    check("min(m @ 30)", &|_| 30.0, 0);
    check("count(m offset 5s)", &|_| 6.0, 0);
    check("max(max_over_time(sum(sum_over_time(m[1s]))[5s:1s]))", &|step| 6.0 * step as f64, 1);
}

#[test]
fn peers_aggregate_partitions_of_closed_ranges() {
    let world = TestWorld::new(Signal::Metrics, 2);
    let labels = |i: u32| Labels::from_pairs([("__name__", "m"), ("i", &format!("{i:03}"))]);
    let all: Vec<Labels> = (0..200).map(labels).collect();
    for time in 0..4 {
        for (shard, half) in (0..2).zip(all.chunks(100)) {
            let samples: Vec<_> = half.iter().map(|labels| (labels, time * 1_000, 1.0)).collect();
            append_samples(&world, shard, &samples);
            world.write_segment(shard);
            world.drop_flushed(shard);
        }
    }
    let _within = RUNTIME.enter();
    let evaluate = |rows: SeriesReader, text: &str| {
        let options = promql::PromqlOptions { query_text: Some(text.into()), ..promql::PromqlOptions::default() };
        let answer = promql::range(&rows, &promql::parse(text).expect("a query"), 3_000, 4_000, 500, &options);
        collect_points(answer.expect("answers").value).into_values().collect::<Vec<f64>>()
    };
    let ask = |text: &str| evaluate(world.closed_series_reader(), text);
    assert_eq!((ask("count(m)"), world.peer_task_counts()), (vec![200.0; 3], (0, 0)), "nobody else is there");
    world.add_queriers(&[true, true]);
    assert_eq!((ask("count(m)"), world.peer_task_counts()), (vec![200.0; 3], (2, 0)));
    assert_eq!(
        (ask(r#"sum(sum_over_time(m{i="007"}[1m]))"#), world.peer_task_counts()),
        (vec![4.0; 3], (2, 0)),
        "too little"
    );
    // The partition of a querier that fails is evaluated here.
    world.add_queriers(&[false]);
    assert_eq!((ask("count(m)"), world.peer_task_counts()), (vec![200.0; 3], (5, 1)));
    // Peers do not know the tenant's retention.
    let shorter = vec![ShorterRetention::new(Signal::Metrics, r#"{i=~"1.."}"#, Duration::from_secs(1))];
    let reader =
        SeriesReader::new(world.scope_with_retention(RetentionSettings { shorter, ..Default::default() }, 60_000));
    let closed = RUNTIME.block_on(reader.restrict_to_closed(TimeRange::new(-1 << 40, 1 << 40)));
    assert_eq!(evaluate(closed.expect("answers").expect("a closed range"), "count(m)"), [100.0; 3]);
    world.request_delete(r#"m{i="007"}"#, TimeRange::ALL);
    assert_eq!((ask("count(m)"), world.peer_task_counts()), (vec![199.0; 3], (5, 1)), "rows are hidden here");
}

#[test]
fn peers_get_the_samples_that_heads_have_of_their_partitions() {
    let world = TestWorld::new(Signal::Metrics, 2);
    let labels = |i: u32| Labels::from_pairs([("__name__", "m"), ("i", &format!("{i:03}"))]);
    let all: Vec<Labels> = (0..90).map(labels).collect();
    // Every third series is new in a head, and the others continue there. Some have moved to the other shard.
    let stored: Vec<&Labels> = all.chunks(3).flat_map(|three| &three[1..]).collect();
    for time in 1..=10 {
        append_samples(&world, 0, &Vec::from_iter(stored.iter().map(|labels| (*labels, time * 1_000, 1.0))));
    }
    world.write_segment(0);
    world.drop_flushed(0);
    for (shard, half) in (0..2).zip(all.chunks(45)) {
        append_samples(&world, shard, &Vec::from_iter(half.iter().map(|labels| (labels, 11_000, 100.0))));
    }
    let _within = RUNTIME.enter();
    world.add_queriers(&[true, true]);

    for (text, want, tasks) in [
        ("count(count_over_time(m[1m]))", 90.0, 2),
        ("sum(sum_over_time(m[1m]))", 9600.0, 2),
        ("topk(1, sum_over_time(m[1m]))", 110.0, 2),
        ("min(m)", 100.0, 2),
        // Heads have most of these samples.
        ("sum(sum_over_time(m[1500ms]))", 9060.0, 0),
    ] {
        let options = promql::PromqlOptions { query_text: Some(text.into()), ..promql::PromqlOptions::default() };
        let expr = promql::parse(text).expect("a query");
        let sent = world.peer_task_counts().0;
        let answer = promql::evaluate_instant(&world.series_reader(), &expr, 11_000, &options).expect("answers");
        assert_eq!(Vec::from_iter(collect_points(answer.value).into_values()), [want], "{text}");
        assert_eq!(world.peer_task_counts(), (sent + tasks, 0), "{text}");
    }
}

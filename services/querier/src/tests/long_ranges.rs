//! Queries over many objects of metrics hold few of them at a time, and are charged for those.

use super::{RUNTIME, TestWorld, append_samples, collect_points};
use crate::metric_rows::series_reader::SeriesReader;
use crate::rows::signal_reader::SignalReader;
use eval::source::{SourceError, select_series};
use model::{ByteSize, Labels, Matcher, Signal, TimeRange};

const DAY_MS: i64 = 86_400_000;
const DAYS: i64 = 40;
/// Less than either world takes as a whole.
const MEMORY_LIMIT: ByteSize = ByteSize(128 << 10);

/// Creates an object for each day, with counters of seconds.
fn world_with_days(label_values: &[String], samples_per_day: i64) -> TestWorld {
    let world = TestWorld::new(Signal::Metrics, 1);
    let all: Vec<Labels> =
        label_values.iter().map(|value| Labels::from_pairs([("__name__", "m"), ("a", value.as_str())])).collect();
    for day in 0..DAYS {
        let times = (1..=samples_per_day).map(|sample| day * DAY_MS + sample * DAY_MS / samples_per_day);
        let samples = all.iter().flat_map(|labels| times.clone().map(move |time| (labels, time, time as f64 / 1e3)));
        append_samples(&world, 0, &samples.collect::<Vec<_>>());
        world.write_segment(0);
        world.drop_flushed(0);
    }
    world
}

fn limited_reader(world: &TestWorld) -> SeriesReader {
    SeriesReader::new(world.scope_with_limit(MEMORY_LIMIT))
}

fn assert_too_large_at_once(world: &TestWorld, matchers: &[Matcher]) {
    let reader = limited_reader(world);
    let all: Result<Vec<_>, SourceError> = select_series(&reader, matchers, TimeRange::ALL).and_then(Iterator::collect);
    let error = all.map(drop).expect_err("too much");
    assert!(error.text.contains("limits.query_memory"), "{error}");
}

#[test]
fn a_series_that_exceeds_the_memory_limit_is_read_in_slices() {
    let _within = RUNTIME.enter();
    let world = world_with_days(&["only".to_owned()], 288);
    for (text, first_day, want) in [
        ("rate(m[1h])", 1, 1.0),
        ("sum(m) - time()", 1, 0.0),
        ("scalar(m - m offset 1d)", 2, 86_400.0),
        ("count_over_time(m[40d])", DAYS, 40.0 * 288.0),
        ("sum(rate(m[40d]))", DAYS, 1.0),
        ("count_over_time(rate(m[1h])[40d:6h])", DAYS, 160.0),
        ("quantile_over_time(0.5, sum(rate(m[1h]))[40d:6h])", DAYS, 1.0),
    ] {
        let expr = promql::parse(text).expect("a query");
        let reader = limited_reader(&world);
        let options = promql::PromqlOptions { memory: reader.rows().budget.account().clone(), ..Default::default() };
        let answer = promql::range(&reader, &expr, first_day * DAY_MS, DAYS * DAY_MS, DAY_MS, &options);
        let points = collect_points(answer.expect(text).value);
        assert_eq!(points.len() as i64, DAYS - first_day + 1, "{text}");
        assert!(points.values().all(|value| (value - want).abs() < 1e-9), "{text}: {points:?}");
    }
    assert_too_large_at_once(&world, &[]);

    // Only its samples show that the series is still visible.
    world.request_delete("m", TimeRange::new(0, (DAYS - 1) * DAY_MS));
    assert_eq!(limited_reader(&world).label_values("a", &[], TimeRange::ALL), Ok(vec!["only".into()]));
}

#[test]
fn the_labels_of_all_open_objects_are_charged() {
    let _within = RUNTIME.enter();
    let values: Vec<String> = (0..20).map(|number| format!("{number:-<300}")).collect();
    assert_too_large_at_once(&world_with_days(&values, 1), &[Matcher::equal("a", values[0].as_str())]);
}

//! Deleted rows are hidden as a simple filter would hide them: before objects are rewritten, while they are, and after
//! the request was processed.

use super::*;
use std::collections::HashSet;
use std::time::Duration;
use tenancy::{RetentionSettings, ShorterRetention};

/// Selectors of lines, with a predicate that selects the same rows.
type RowPredicate = fn(&Row) -> bool;
const LINE_SELECTORS: [(&str, RowPredicate); 8] = [
    (r#"{app="api"}"#, |row| row.stream < 2),
    (r#"{pod="a"} |= "5""#, |row| row.stream == 0 && row.line.contains('5')),
    (r#"{app=~".+"} |= "404" or "x""#, |row| row.line.contains("404") || row.line.contains('x')),
    (r#"{app="text"} !~ "^a""#, |row| row.stream == 3 && !row.line.starts_with('a')),
    (r#"{app="nobody"}"#, |_| false),
    (r#"{app=~".+"} | trace="t1""#, |row| row.trace == Some("t1")),
    (r#"{app="api"} | trace="" |= "5""#, |row| row.stream < 2 && row.trace.is_none() && row.line.contains('5')),
    (r#"{app=~".+"} | pod="a" or trace=~"t.""#, |row| row.stream == 0 || row.trace.is_some()),
];

fn any_delete_requests() -> impl Strategy<Value = Vec<(usize, i64, i64)>> {
    prop::collection::vec((0..LINE_SELECTORS.len(), 0..100i64, 0..60i64), 1..4)
}

/// Takes delete requests from the previous state to `state`.
fn advance_deletion(world: &TestWorld, shards: u32, requests: &[u64], state: &str) {
    match state {
        "hidden" => {}
        "rewritten" => {
            for shard in 0..shards {
                world.write_segment(shard);
                world.drop_flushed(shard);
            }
            world.rewrite_objects();
        }
        _ => requests.iter().for_each(|request| world.finish_delete(*request)),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 30, ..ProptestConfig::default() })]

    #[test]
    fn only_lines_without_a_delete_request_are_returned(
        all in random_logs::rows(0..150),
        (numbers, lines) in (prop::collection::vec(random_logs::metric(), 3), prop::collection::vec(random_logs::log(), 3)),
        asks in any_delete_requests(),
        shards in 1..3u32,
        mut chance in any_choices(),
        (limit, newest) in (1..60usize, any::<bool>()),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        let (before, after) = all.split_at(all.len() / 2);
        spread_lines(&world, shards, before, &mut chance);
        let _within = RUNTIME.enter();
        let range = |start: i64, long: i64| TimeRange::new(start * SECOND, (start + long) * SECOND);
        let requests: Vec<u64> = asks.iter().map(|(at, start, long)| world.request_delete(LINE_SELECTORS[*at].0, range(*start, *long))).collect();
        // Rows that arrive before a request is processed are deleted too.
        spread_lines(&world, shards, after, &mut chance);
        let is_named = |row: &Row| {
            asks.iter().any(|(at, start, long)| range(*start, *long).contains(row.time) && LINE_SELECTORS[*at].1(row))
        };
        let left: Vec<Row> = all.iter().filter(|row| !is_named(row)).cloned().collect();
        let streams: HashSet<Labels> =
            left.iter().map(|row| Labels::from_pairs(STREAMS[row.stream].iter().copied())).collect();
        let options = logql::LogqlOptions::default();
        let one_place = single_log_source(&left);
        let order = if newest { LogDirection::Backward } else { LogDirection::Forward };
        for state in ["hidden", "rewritten", "processed"] {
            advance_deletion(&world, shards, &requests, state);
            let reader = world.log_reader();
            let everywhere = reader.lines();
            let start = 0;
            let end = 110 * SECOND;
            let step = 10 * SECOND;
            for text in &numbers {
                let expr = logql::parse(text).expect("a query");
                let ask = |source: &dyn LogSource| logql::evaluate_range(source, &expr, start, end, step, &options).map(collect_points);
                prop_assert_eq!(find_difference(ask(&everywhere), ask(&one_place), 1e-9), None, "{}: {}", state, text);
            }
            for text in &lines {
                let expr = logql::parse(text).expect("a query");
                let ask = |source: &dyn LogSource| logql::select_entries(source, &expr, start, end, limit, order, &options);
                prop_assert_eq!(ask(&everywhere), ask(&one_place), "{}: {}", state, text);
            }
            let series = reader.series(&[], TimeRange::ALL).expect("answers");
            prop_assert_eq!(&series, &streams, "{}", state);
            check_label_values(&reader, &["", "app"])?;
        }
    }

    #[test]
    fn lines_past_a_shorter_retention_are_not_returned(
        all in random_logs::rows(0..150),
        (numbers, lines) in (prop::collection::vec(random_logs::metric(), 3), prop::collection::vec(random_logs::log(), 3)),
        shorter in prop::collection::vec((0..LINE_SELECTORS.len(), 1..110u64), 1..4),
        shards in 1..3u32,
        mut chance in any_choices(),
        (limit, newest) in (1..60usize, any::<bool>()),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        spread_lines(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        let of = |(at, keep): &(usize, u64)| {
            ShorterRetention::new(Signal::Logs, LINE_SELECTORS[*at].0, Duration::from_secs(*keep))
        };
        let retention = RetentionSettings { shorter: shorter.iter().map(of).collect(), ..RetentionSettings::default() };
        let reader = LogReader::new(world.scope_with_retention(retention, 110_000));
        let everywhere = reader.lines();
        let has_passed = |row: &Row| {
            shorter.iter().any(|(at, keep)| row.time < (110 - *keep as i64) * SECOND && LINE_SELECTORS[*at].1(row))
        };
        let left: Vec<Row> = all.iter().filter(|row| !has_passed(row)).cloned().collect();
        let options = logql::LogqlOptions::default();
        let one_place = single_log_source(&left);
        let order = if newest { LogDirection::Backward } else { LogDirection::Forward };
        let start = 0;
        let end = 110 * SECOND;
        let step = 10 * SECOND;
        for text in &numbers {
            let expr = logql::parse(text).expect("a query");
            let ask = |source: &dyn LogSource| logql::evaluate_range(source, &expr, start, end, step, &options).map(collect_points);
            prop_assert_eq!(find_difference(ask(&everywhere), ask(&one_place), 1e-9), None, "{}", text);
        }
        for text in &lines {
            let expr = logql::parse(text).expect("a query");
            let ask = |source: &dyn LogSource| logql::select_entries(source, &expr, start, end, limit, order, &options);
            prop_assert_eq!(ask(&everywhere), ask(&one_place), "{}", text);
        }
        check_label_values(&reader, &["", "app"])?;
    }

    #[test]
    fn only_samples_without_a_delete_request_are_returned(
        mut all in random_metrics::all_series(),
        texts in prop::collection::vec(random_metrics::vector(), 4),
        asks in prop::collection::vec((0..9usize, 0..200_000i64, 0..100_000i64), 1..4),
        shards in 1..3u32,
        mut chance in any_choices(),
    ) {
        let world = TestWorld::new(Signal::Metrics, shards);
        spread_samples(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        all.sort_by(|a, b| metrics::compare_labels(&a.labels(), &b.labels()));
        let mut requests = Vec::new();
        let mut left = all.clone();
        for (at, start, long) in &asks {
            let Some(labels) = all.get(at % all.len().max(1)).map(SeriesSamples::labels) else { continue };
            let range = TimeRange::new(*start, start + long);
            // Delete one series, or all series of a metric.
            let pairs = labels.iter().filter(|(name, _)| *at < all.len() || *name == "__name__");
            let own: Vec<Matcher> = pairs.map(|(name, value)| Matcher::equal(name, value)).collect();
            let text: Vec<String> = own.iter().map(Matcher::to_string).collect();
            requests.push(world.request_delete(&format!("{{{}}}", text.join(",")), range));
            for series in left.iter_mut().filter(|series| Matcher::all_match(&own, &series.labels())) {
                let both = series.times.iter().copied().zip(series.values.iter().copied());
                (series.times, series.values) = both.filter(|(time, _)| !range.contains(*time)).unzip();
            }
        }
        left.retain(|series| !series.is_empty());
        let names: HashSet<Labels> = left.iter().map(SeriesSamples::labels).collect();
        let options = promql::PromqlOptions::default();
        let one_place = SingleSource(left);
        for state in ["hidden", "rewritten", "processed"] {
            advance_deletion(&world, shards, &requests, state);
            let everywhere = world.series_reader();
            for text in &texts {
                let expr = promql::parse(text).expect("a query");
                let ask = |source: &dyn SeriesSource| {
                    promql::range(source, &expr, 0, 240_000, 20_000, &options).map(|answer| collect_points(answer.value))
                };
                prop_assert_eq!(find_difference(ask(&everywhere), ask(&one_place), 1e-9), None, "{}: {}", state, text);
            }
            let series = everywhere.series(&[], TimeRange::ALL).expect("answers");
            prop_assert_eq!(&series, &names, "{}", state);
            check_label_values(&everywhere, &["", "__name__", "a", "b"])?;
        }
    }
}

#[test]
fn label_values_of_hidden_series_are_not_returned() {
    let world = TestWorld::new(Signal::Metrics, 1);
    let job = |job: &str| Labels::from_pairs([("__name__", "m"), ("job", job)]);
    append_samples(&world, 0, &[(&job("a"), 1_000, 1.0), (&job("b"), 1_000, 1.0)]);
    let _within = RUNTIME.enter();
    let values = || world.series_reader().label_values("job", &[], TimeRange::ALL).expect("values");
    assert_eq!(values(), ["a", "b"].map(Box::from));
    world.request_delete(r#"{job="a"}"#, TimeRange::ALL);
    assert_eq!(values(), ["b"].map(Box::from));
}

//! Random queries over random rows, compared with a source that has all rows in one place.

mod combined_features;

use super::*;

/// Sums the number of lines at each time.
fn count_by_time(counts: impl Iterator<Item = (i64, u64)>) -> BTreeMap<i64, u64> {
    counts.fold(BTreeMap::new(), |mut all, (time, lines)| {
        *all.entry(time).or_default() += lines;
        all
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn samples_can_be_anywhere(
        mut all in random_metrics::all_series(),
        texts in prop::collection::vec(random_metrics::vector(), 6),
        of_all_metrics in random_metrics::aggregation_of_all_metrics(),
        shards in 1..4u32,
        mut chance in any_choices(),
        (start, step) in (0..200_000i64, 1_000..40_000i64),
    ) {
        let world = TestWorld::new(Signal::Metrics, shards);
        spread_samples(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        all.sort_by(|a, b| metrics::compare_labels(&a.labels(), &b.labels()));
        let alone = promql::PromqlOptions::default();
        let everywhere = world.series_reader();
        let one_place = SingleSource(all);
        // With up to 15 additional threads, sums differ in their last bits.
        let together = promql::PromqlOptions { spare_threads: Arc::new(|| Some(Box::new(()))), ..alone.clone() };
        for text in texts.iter().chain([&of_all_metrics]) {
            let expr = promql::parse(text).expect("a query");
            let ask = |source: &dyn SeriesSource, options| {
                promql::range(source, &expr, start, start + 12 * step, step, options).map(|answer| collect_points(answer.value))
            };
            let want = ask(&one_place, &alone);
            prop_assert_eq!(find_difference(ask(&everywhere, &alone), want.clone(), 1e-9), None, "{}", text);
            prop_assert_eq!(find_difference(ask(&everywhere, &together), want.clone(), 1e-9), None, "on several threads: {}", text);
            for step in (start..).step_by(step as usize).take(12) {
                let at_once = |source: &dyn SeriesSource| {
                    promql::evaluate_instant(source, &expr, step, &alone).map(|answer| collect_points(answer.value))
                };
                prop_assert_eq!(find_difference(at_once(&everywhere), at_once(&one_place), 1e-9), None, "{} at {}", text, step);
            }
            let there = promql::PromqlOptions { query_text: Some(text.as_str().into()), ..together.clone() };
            prop_assert_eq!(find_difference(ask(&everywhere, &there), want, 1e-9), None, "where the rows are: {}", text);
        }
        check_label_values(&everywhere, &["", "__name__", "a", "le"])?;
        // Reading everything returns each series once, in order.
        let all = eval::source::select_series(&everywhere, &[], TimeRange::ALL).expect("selects");
        let all: Vec<Labels> = all.map(|series| series.expect("reads").labels()).collect();
        prop_assert!(all.windows(2).all(|pair| metrics::compare_labels(&pair[0], &pair[1]).is_lt()), "{:?}", all);
    }

    #[test]
    fn peers_evaluate_partitions_of_objects_and_heads(
        mut all in random_metrics::all_series(),
        texts in prop::collection::vec(random_metrics::vector(), 4),
        shards in 1..4u32,
        mut chance in any_choices(),
        works in prop::collection::vec(any::<bool>(), 1..4),
        (start, step) in (0..200_000i64, 1_000..40_000i64),
    ) {
        let world = TestWorld::new(Signal::Metrics, shards);
        spread_samples(&world, shards, &all, &mut chance);
        for shard in 0..shards {
            if chance.choose(3) > 0 {
                world.write_segment(shard);
                world.drop_flushed(shard);
            }
        }
        let _within = RUNTIME.enter();
        world.add_queriers(&works);
        let rows = if chance.choose(2) == 0 { world.closed_series_reader() } else { world.series_reader() };
        all.sort_by(|a, b| metrics::compare_labels(&a.labels(), &b.labels()));
        let one_place = SingleSource(all);
        for text in &texts {
            let expr = promql::parse(text).expect("a query");
            let options = promql::PromqlOptions { query_text: Some(text.as_str().into()), ..promql::PromqlOptions::default() };
            let ask = |source: &dyn SeriesSource| {
                promql::range(source, &expr, start, start + 12 * step, step, &options).map(|answer| collect_points(answer.value))
            };
            prop_assert_eq!(find_difference(ask(&rows), ask(&one_place), 1e-9), None, "{}", text);
        }
        let (asked, failed) = world.peer_task_counts();
        if works.iter().all(|works| *works) {
            prop_assert_eq!(failed, 0, "of {}", asked);
        }
    }

    #[test]
    fn a_tail_returns_each_row_once(
        all in random_logs::rows(1..60),
        shards in 1..4u32,
        mut chance in any_choices(),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        let _within = RUNTIME.enter();
        let told = follow_tail(&world, shards, &all, 1000, &mut chance);
        prop_assert!(told.windows(2).all(|two| two[0] != two[1]), "{:?}", told);
    }

    #[test]
    fn lines_can_be_anywhere(
        all in random_logs::rows(0..200),
        (numbers, lines) in (prop::collection::vec(random_logs::metric(), 6), prop::collection::vec(random_logs::log(), 4)),
        shards in 1..4u32,
        mut chance in any_choices(),
        works in prop::collection::vec(any::<bool>(), 0..3),
        (start, step, limit, newest) in (0..40i64, 1..20i64, 1..100usize, any::<bool>()),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        spread_lines(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        world.add_queriers(&works);
        let options = logql::LogqlOptions {
            spare_threads: Arc::new(|| Some(Box::new(()))),
            parallel_after: std::time::Duration::ZERO,
            ..logql::LogqlOptions::default()
        };
        let everywhere = world.lines();
        let one_place = single_log_source(&all);
        let end = (start + 8 * step) * SECOND;
        let start = start * SECOND;
        let step = step * SECOND;
        let mut excused = 0;
        for text in &numbers {
            let expr = logql::parse(text).expect("a query");
            let ask = |source: &dyn LogSource| logql::evaluate_range(source, &expr, start, end, step, &options).map(collect_points);
            let before = world.peer_task_counts().1;
            let want = ask(&one_place);
            // Peers may also fail because of an invalid line, which is an error of the query.
            let is_error = want.is_err();
            prop_assert_eq!(find_difference(ask(&everywhere), want, 1e-9), None, "{}", text);
            excused += if is_error { world.peer_task_counts().1 - before } else { 0 };
        }
        let order = if newest { LogDirection::Backward } else { LogDirection::Forward };
        for text in &lines {
            let expr = logql::parse(text).expect("a query");
            let ask = |source: &dyn LogSource| logql::select_entries(source, &expr, start, end, limit, order, &options);
            prop_assert_eq!(ask(&everywhere), ask(&one_place), "{}", text);
            let templates = logql::mine_patterns(&everywhere, &expr, (start, end), step, &options).expect("templates");
            let counts = templates.iter().flat_map(|template| &template.counts);
            let every = logql::select_entries(&one_place, &expr, start, end, all.len().max(1), order, &options).expect("lines");
            let lines = every.iter().flat_map(|stream| &stream.entries).map(|entry| (entry.time_ns / step * step, 1));
            prop_assert_eq!(count_by_time(counts.map(|(time, lines)| (*time, *lines))), count_by_time(lines), "{}", text);
        }
        check_label_values(&world.log_reader(), &["", "app", "nobody"])?;
        let (asked, failed) = world.peer_task_counts();
        if works.iter().all(|works| *works) {
            prop_assert_eq!(failed, excused, "of {}", asked);
        }
    }
}

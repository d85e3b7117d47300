//! Other queriers take part in searches, and neither their speed nor their failures change an answer.

use super::*;
use crate::log_execution::read_observers::SearchedFraction;
use crate::log_reader::PlannedLogs;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantScope;
use logql::{LinePreview, LogqlError, LogqlOptions, StreamEntries};
use model::{ByteSize, lock};
use proptest::test_runner::RngSeed;
use std::sync::Mutex;
use std::time::Duration;

const OBJECTS: i64 = 30;
/// One line of each object.
const RARE_LINES: &str = r#"{app="api"} |~ "row \\d*50 ""#;

struct TestSearch<'t> {
    text: &'t str,
    limit: usize,
    order: LogDirection,
    options: LogqlOptions,
    searched: Option<SearchedFraction>,
}

impl<'t> TestSearch<'t> {
    fn new(text: &'t str, limit: usize) -> TestSearch<'t> {
        TestSearch { text, limit, order: LogDirection::Backward, options: LogqlOptions::default(), searched: None }
    }

    fn run_alone(&self, source: &dyn LogSource) -> Result<Vec<StreamEntries>, LogqlError> {
        let expr = logql::parse(self.text).expect("a query");
        logql::select_entries(source, &expr, 0, i64::MAX, self.limit, self.order, &self.options)
    }

    fn run_shared(&self, mut lines: PlannedLogs) -> Result<Vec<StreamEntries>, LogqlError> {
        lines.observers.searched = self.searched.clone();
        self.run_alone(&lines)
    }
}

/// Segments of 100 lines each, and the same lines in memory.
fn many_objects() -> (TestWorld, Memory) {
    let world = TestWorld::new(Signal::Logs, 1);
    let row = |at: i64| Row { stream: 0, time: at * SECOND, line: format!("row {at} {:100}.", ""), trace: None };
    let rows: Vec<Row> = (0..100 * OBJECTS).map(row).collect();
    for object in rows.chunks(100) {
        object.chunks(20).for_each(|batch| append_lines(&world, 0, &batch.iter().collect::<Vec<_>>()));
        world.write_segment(0);
        world.drop_flushed(0);
    }
    (world, single_log_source(&rows))
}

fn opened_objects(world: &TestWorld) -> usize {
    let catalog = world.scope().backends.catalog.last_fetched();
    catalog.segments().filter(|segment| world.log_reader().is_cached(&segment.name)).count()
}

#[test]
fn a_search_ends_at_its_cutoff() {
    let (world, memory) = many_objects();
    let _within = RUNTIME.enter();
    let search = TestSearch { searched: Some(Arc::default()), ..TestSearch::new(RARE_LINES, 3) };

    assert_eq!(search.run_shared(world.lines()), search.run_alone(&memory));
    assert_eq!(opened_objects(&world), 3);
}

#[test]
fn the_first_querier_does_not_open_what_peers_search() {
    let (world, memory) = many_objects();
    let _within = RUNTIME.enter();
    // Their first batches cover more than two objects.
    world.add_queriers(&[true; 40]);
    let search = TestSearch::new(RARE_LINES, 100);

    assert_eq!(search.run_shared(world.lines()), search.run_alone(&memory));
    assert!(opened_objects(&world) < OBJECTS as usize);
    assert!(matches!(world.peer_task_counts(), (40.., 0)), "{:?}", world.peer_task_counts());
}

#[test]
fn a_long_count_is_divided_by_time_and_counts_repeated_lines_once() {
    let world = TestWorld::new(Signal::Logs, 1);
    let row = |at: i64| Row { stream: 0, time: at * SECOND, line: format!("row {at}"), trace: None };
    let rows: Vec<Row> = (1..=402).map(row).collect();
    // Each of 80 segments repeats two lines of the one before.
    for object in rows.windows(7).step_by(5) {
        append_lines(&world, 0, &Vec::from_iter(object));
        world.write_segment(0);
        world.drop_flushed(0);
    }
    let _within = RUNTIME.enter();

    let expr = logql::parse(r#"sum(count_over_time({app="api"} |= "row" [30s]))"#).expect("a query");
    let count = |source: &dyn LogSource| {
        let counts = logql::evaluate_range(source, &expr, 0, 420 * SECOND, 30 * SECOND, &LogqlOptions::default());
        collect_points(counts.expect("counts"))
    };
    let want = count(&single_log_source(&rows));
    world.add_queriers(&[true, true]);
    assert_eq!(count(&world.lines()), want);
    assert_eq!(world.peer_task_counts(), (2, 0));
    assert!(opened_objects(&world) < 40);

    // The head repeats lines of several slices, and a querier refuses its task.
    append_lines(&world, 0, &[&rows[3], &rows[200], &rows[400]]);
    world.add_queriers(&[false]);
    assert_eq!(count(&world.lines()), want);
}

#[test]
fn objects_that_cannot_be_cut_by_time_are_shared_by_row_group() {
    let world = TestWorld::new(Signal::Logs, 1);
    let row = |at: i64| Row { stream: 0, time: at * SECOND, line: format!("row {at}"), trace: None };
    let rows: Vec<Row> = (1..=400).map(row).collect();
    // Each of 80 segments spans nearly all the time. The last rows stay in the head.
    for first in 0..80 {
        append_lines(&world, 0, &Vec::from_iter(rows[..390].iter().skip(first).step_by(80)));
        world.write_segment(0);
        world.drop_flushed(0);
    }
    append_lines(&world, 0, &Vec::from_iter(&rows[390..]));
    world.encode_parts(0);
    world.add_queriers(&[true, true]);
    let _within = RUNTIME.enter();

    let expr = logql::parse(r#"sum(count_over_time({app="api"} |= "row" [400s]))"#).expect("a query");
    let counts = logql::evaluate_range(&world.lines(), &expr, 400 * SECOND, 400 * SECOND, SECOND, &Default::default());
    assert_eq!(Vec::from_iter(collect_points(counts.expect("counts")).into_values()), [400.0]);
    assert_eq!(world.peer_task_counts(), (2, 0));
}

#[test]
fn a_single_large_object_is_divided() {
    let (world, memory) = many_objects();
    world.merge_objects(0, OBJECTS as usize, u64::MAX);
    let _within = RUNTIME.enter();
    world.add_queriers(&[true, true]);

    for order in [LogDirection::Backward, LogDirection::Forward] {
        let search = TestSearch { order, ..TestSearch::new(r#"{app="api"} |= "row""#, 2_900) };
        assert_eq!(search.run_shared(world.lines()), search.run_alone(&memory));
    }
    assert!(matches!(world.peer_task_counts(), (4.., 0)), "{:?}", world.peer_task_counts());
}

#[test]
fn a_running_search_shows_its_lines_and_its_progress() {
    let (world, _) = many_objects();
    let _within = RUNTIME.enter();
    let searched = SearchedFraction::default();
    let reports = Arc::new(Mutex::new(Vec::new()));
    let mut search = TestSearch { searched: Some(searched.clone()), ..TestSearch::new(RARE_LINES, 100) };
    let shown = reports.clone();
    let show = move |found: Vec<StreamEntries>| lock(&shown).push((found[0].entries.len(), *lock(&searched)));
    search.options.preview =
        Some(LinePreview { interval: Duration::ZERO, max_bytes: usize::MAX, show: Arc::new(show) });

    search.run_shared(world.lines()).expect("lines");
    let (counts, fractions): (Vec<usize>, Vec<Option<f64>>) = lock(&reports).iter().copied().unzip();
    assert_eq!(counts, (1..=OBJECTS as usize).collect::<Vec<_>>());
    assert!(fractions.is_sorted() && fractions.first() < fractions.last(), "{fractions:?}");
}

#[test]
fn a_cancelled_search_disconnects_from_its_peers() {
    let (world, _) = many_objects();
    let _within = RUNTIME.enter();
    let calls = world.add_suspended_querier();
    let open = calls.clone();
    let budget = ReadBudget::new(ByteSize(u64::MAX), ByteSize(u64::MAX), Arc::new(move || open.receiver_count() > 0));

    let reader = LogReader::new(TenantScope { budget, ..world.scope() });
    assert!(TestSearch::new(RARE_LINES, 100).run_shared(reader.lines()).is_err());
    RUNTIME.block_on(tokio::time::timeout(Duration::from_secs(60), calls.closed())).expect("no call stays open");
}

#[test]
fn queries_of_lines_do_not_wait_for_a_suspended_peer() {
    let (mut world, memory) = many_objects();
    world.enable_hedging();
    let _within = RUNTIME.enter();
    world.add_queriers(&[true]);
    world.add_suspended_querier();

    let expr = logql::parse(&format!("count_over_time({RARE_LINES}[1h])")).expect("a query");
    let count = |source: &dyn LogSource| {
        logql::evaluate_instant(source, &expr, 3_000 * SECOND, &LogqlOptions::default()).map(collect_points)
    };
    assert_eq!(count(&world.lines()), count(&memory));
    assert_eq!(world.peer_task_counts(), (2, 0));

    let search = TestSearch::new(RARE_LINES, 100);
    assert_eq!(search.run_shared(world.lines()), search.run_alone(&memory));
}

#[test]
fn queries_of_series_do_not_wait_for_a_suspended_peer() {
    let mut world = TestWorld::new(Signal::Metrics, 1);
    world.enable_hedging();
    let labels: Vec<Labels> =
        (0..200).map(|at| Labels::from_pairs([("__name__", "m"), ("i", &*at.to_string())])).collect();
    append_samples(&world, 0, &labels.iter().map(|labels| (labels, 1_000, 1.0)).collect::<Vec<_>>());
    world.write_segment(0);
    world.drop_flushed(0);
    let _within = RUNTIME.enter();
    world.add_queriers(&[true]);
    world.add_suspended_querier();

    let options = promql::PromqlOptions { query_text: Some("sum(m)".into()), ..promql::PromqlOptions::default() };
    let expr = promql::parse("sum(m)").expect("a query");
    let answer = promql::range(&world.closed_series_reader(), &expr, 1_000, 2_000, 1_000, &options).expect("sums");
    assert_eq!(collect_points(answer.value).into_values().collect::<Vec<_>>(), [200.0; 2]);
    assert_eq!(world.peer_task_counts(), (2, 0));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_querier_can_search_any_line(
        all in random_logs::rows(0..300),
        texts in prop::collection::vec(random_logs::log(), 4),
        mut chance in any_choices(),
        works in prop::collection::vec(prop::bool::weighted(0.8), 1..5),
        (limit, newest, is_hedged) in (1..150usize, any::<bool>(), any::<bool>()),
    ) {
        // Lines with equal times must keep their order.
        let all: Vec<Row> = all.into_iter().map(|row| Row { time: row.time / (8 * SECOND), ..row }).collect();
        let mut world = TestWorld::new(Signal::Logs, 2);
        spread_lines(&world, 2, &all, &mut chance);
        let _within = RUNTIME.enter();
        if chance.choose(2) == 0 {
            world.request_delete(r#"{app="api"} |= "e""#, TimeRange::new(2, i64::MAX));
        }

        let order = if newest { LogDirection::Backward } else { LogDirection::Forward };
        let mut searches = Vec::new();
        for text in texts.iter().map(String::as_str).chain([r#"{app=~".+"}"#, r#"{app=~".+"} | detected_level!="info""#]) {
            let mut search = TestSearch { order, ..TestSearch::new(text, limit) };
            search.options.spare_threads = Arc::new(|| Some(Box::new(())));
            search.options.parallel_after = [Duration::ZERO, Duration::MAX][chance.choose(2)];
            search.options.needs_levels = chance.choose(2) == 0;
            searches.push((search.run_alone(&world.lines()), search));
        }

        world.restart_querier();
        if is_hedged {
            world.enable_hedging();
            world.add_suspended_querier();
        }
        world.add_queriers(&works);
        for (without_peers, search) in searches {
            prop_assert_eq!(search.run_shared(world.lines()), without_peers, "{}", search.text);
        }
    }

    #[test]
    fn invalid_tasks_and_messages_do_not_panic(bytes in prop::collection::vec(0..8u8, 0..60)) {
        let options = LogqlOptions::default();
        let evaluated = logql::evaluate_search_task(&Memory::default(), &bytes, TimeRange::ALL, &options, &mut |_| Ok(()));
        prop_assert!(evaluated.is_err());
        drop(logql::decode_found_lines(&[bytes]));
    }
}

//! Other queriers take part in the sums of exact counts, and change nothing about them.

use super::*;
use crate::rows::tenant_rows::stored_times;
use crate::{LineSumRequest, Querier};
use control::deletes::DeleteRequest;
use delete_filter::HiddenRows;
use model::lock;

const INTERVAL_SECONDS: i64 = 30;
const MALFORMED_SECOND: i64 = 250;

/// The sum of each interval by its last second, and the intervals with a malformed line.
type IntervalSums = (BTreeMap<i64, f64>, Vec<i64>);

fn line_at(second: i64) -> Row {
    let value = if second == MALFORMED_SECOND { "many".to_owned() } else { second.to_string() };
    Row { stream: 0, time: second * SECOND, line: format!("n={value}"), trace: None }
}

/// Leaves out the first `counted` segments.
fn sum_segments(querier: &Querier, counted: usize, includes_start: bool, hidden: &[DeleteRequest]) -> IntervalSums {
    let catalog = RUNTIME.block_on(querier.backends().catalog.newest()).expect("a catalog");
    let mut names: Vec<String> = catalog.segments().map(|segment| segment.name.clone()).collect();
    names.sort_by_key(|name| stored_times(&catalog, name, &tenant()).max);
    let expr = logql::parse(r#"sum(sum_over_time({app="api"} | logfmt | unwrap n [30s]))"#).expect("a query");
    let request = LineSumRequest {
        query: logql::check_additive(&expr, INTERVAL_SECONDS * SECOND).expect("additive"),
        interval_ns: INTERVAL_SECONDS * SECOND,
        includes_start,
        max_intervals: 32,
        objects: names.split_off(counted),
        counted: names,
        catalog,
        range: TimeRange::new(0, 1000 * SECOND),
        hidden: Arc::new(HiddenRows::from_requests(hidden).expect("valid")),
    };

    let sums = RUNTIME.block_on(querier.sum_lines(&admit("acme")[0], request)).expect("sums");
    let points = sums.series.iter().flat_map(|series| &series.points);
    let failed = sums.failed_intervals.iter().map(|end_ns| end_ns / SECOND);
    (points.map(|(end_ms, sum)| (end_ms / 1000, *sum)).collect(), failed.collect())
}

#[test]
fn repeated_hidden_and_malformed_lines_are_left_out() {
    let world = TestWorld::new(Signal::Logs, 1);
    let rows: Vec<Row> = (1..=400).map(line_at).collect();
    for (number, segment) in rows.chunks(20).enumerate() {
        let mut lines = Vec::from_iter(segment);
        if number % 5 == 2 {
            lines.push(&rows[number]);
        }
        append_lines(&world, 0, &lines);
        world.write_segment(0);
        world.drop_flushed(0);
    }
    world.request_delete(r#"{app="api"} |= "n=33""#, TimeRange::ALL);
    let _within = RUNTIME.enter();
    let catalog = RUNTIME.block_on(world.scope().backends.catalog.newest()).expect("a catalog");
    let tenant = tenant();
    let hidden = Vec::from_iter(catalog.deletes().tenant_requests(&tenant).iter().map(|own| DeleteRequest::clone(own)));

    for works in [&[][..], &[true, true], &[false]] {
        world.add_queriers(works);
        let querier = world.querier(default_limits());
        let backends = querier.backends();
        *lock(&backends.peers.test_peers) = lock(&world.scope().backends.peers.test_peers).clone();

        for (includes_start, hidden) in [(false, &[][..]), (true, &[]), (false, &hidden)] {
            let is_hidden = |second: &i64| !hidden.is_empty() && (330..340).contains(second);
            let mut want = BTreeMap::new();
            for second in (41..=400).filter(|second| *second != MALFORMED_SECOND && !is_hidden(second)) {
                let interval = (second - i64::from(!includes_start)) / INTERVAL_SECONDS;
                *want.entry((interval + 1) * INTERVAL_SECONDS).or_default() += second as f64;
            }

            let sent_before = backends.pushdown_counters.sent.load(Relaxed);
            assert_eq!(sum_segments(&querier, 2, includes_start, hidden), (want, vec![270]), "{works:?}");
            let is_shared = backends.pushdown_counters.sent.load(Relaxed) > sent_before;
            assert_eq!(is_shared, !works.is_empty() && hidden.is_empty());
        }
        let counters = &backends.pushdown_counters;
        assert_eq!(counters.sent.load(Relaxed) > counters.failed.load(Relaxed), !works.is_empty());
    }
}

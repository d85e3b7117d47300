//! Log queries read no more than they need.

use super::*;
use eval::source::{LogRead, visit_rows};
use log_columns::{CountedLabels, LineSelection, ScanHints};

#[test]
fn objects_beyond_the_limit_are_not_read() {
    let world = TestWorld::new(Signal::Logs, 1);
    for object in 0..20 {
        // Objects overlap: each starts before the previous one ends.
        let row = |at: i64| {
            let line = format!(r#"{{"status":{}}}"#, 400 + at % 2 * 100);
            Row { stream: 0, time: (object * 90 + at) * SECOND, line, trace: None }
        };
        let rows: Vec<Row> = (0..100).map(row).collect();
        append_lines(&world, 0, &rows.iter().collect::<Vec<_>>());
        if object < 18 {
            world.write_segment(0);
            world.drop_flushed(0);
        }
    }
    let _within = RUNTIME.enter();
    let expr = logql::parse(r#"{app="api"} | json | status >= 500"#).expect("a query");
    for order in [LogDirection::Backward, LogDirection::Forward] {
        let source = world.lines();
        let found = logql::select_entries(&source, &expr, 0, i64::MAX, 10, order, &logql::LogqlOptions::default());
        let mut times: Vec<i64> = found.expect("lines").iter().flat_map(|s| &s.entries).map(|e| e.time_ns).collect();
        times.sort();
        let first = if order == LogDirection::Backward { 20 * 90 + 9 - 18 } else { 1 };
        assert_eq!(times, (0..10).map(|at| (first + at * 2) * SECOND).collect::<Vec<_>>(), "{order:?}");
        // The store has 2,000 lines in 20 batches, of which two are in a head.
        let pages = source.observers.counters.pages();
        let lines = source.observers.counters.lines();
        assert!(lines <= 150 && pages <= 8, "{order:?}: {lines} lines in {pages} pages");
    }
}

#[test]
fn overlapping_objects_share_the_limit() {
    let world = TestWorld::new(Signal::Logs, 1);
    for object in 0..10 {
        // Each object has one late line, so none can be skipped.
        let times = (0..50).map(|at| object * 100 + at).chain([10_000 + object]);
        let rows: Vec<Row> = times.map(|time| Row { stream: 0, time, line: "a line".into(), trace: None }).collect();
        append_lines(&world, 0, &rows.iter().collect::<Vec<_>>());
        world.write_segment(0);
        world.drop_flushed(0);
    }
    let _within = RUNTIME.enter();
    let expr = logql::parse(r#"{app="api"}"#).expect("a query");
    let source = world.lines();
    let options = logql::LogqlOptions::default();
    let found = logql::select_entries(&source, &expr, 0, i64::MAX, 20, LogDirection::Backward, &options);
    let times: Vec<i64> = found.expect("lines")[0].entries.iter().map(|entry| entry.time_ns).collect();
    assert_eq!(times, (940..950).chain(10_000..10_010).rev().collect::<Vec<_>>());
    assert!(source.observers.counters.lines() <= 40);
}

#[test]
fn rows_are_counted_per_tick_without_reading_times() {
    let world = TestWorld::new(Signal::Logs, 1);
    let line = |at: i64| format!(r#"{{"text":"row {at}","level":"l{}","size":{at}}}"#, at % 3);
    let row = |at: i64| Row { stream: at as usize % 2, time: at * 77_000_000, line: line(at), trace: None };
    let rows: Vec<Row> = (0..900).map(row).collect();
    for some in rows.chunks(300) {
        append_lines(&world, 0, &some.iter().collect::<Vec<_>>());
        world.write_segment(0);
        world.drop_flushed(0);
    }
    let _within = RUNTIME.enter();
    let everywhere = world.lines();
    let memory = single_log_source(&rows);
    let check = |text: &str, start: i64, step: i64| {
        let expr = logql::parse(text).expect("a query");
        let options = logql::LogqlOptions::default();
        let ask = |source: &dyn LogSource| {
            logql::evaluate_range(source, &expr, start, start + 9 * step, step, &options).map(collect_points)
        };
        assert_eq!(find_difference(ask(&everywhere), ask(&memory), 0.0), None, "{text} from {start}");
    };
    for (start, step) in [(0, 7 * SECOND), (5 * SECOND, SECOND), (5 * SECOND + 1, SECOND), (SECOND, SECOND / 2)] {
        check(r#"sum by (app) (count_over_time({app=~".+"}[3s]))"#, start, step);
        check(r#"rate({app=~".+"}[1500ms])"#, start, step);
        check(r#"count_over_time({app=~".+"}[10s] offset 2s)"#, start, step);
        check(r#"sum by (level) (count_over_time({app=~".+"} | json [3s]))"#, start, step);
        check(r#"sum by (level) (rate({app=~".+"} |= "row 7" | json | size > 20 [2s]))"#, start, step);
        check(r#"last_over_time({app=~".+"} | json | unwrap size [2s]) by (app)"#, start, step);
        check(r#"sum(count_over_time({app=~".+"} |= "row 7" [2s]))"#, start, step);
    }
    for start in [0, 60 * SECOND, 60 * SECOND + 1] {
        check(r#"sum by (app) (count_over_time({app=~".+"}[1m]))"#, start, 60 * SECOND);
        check(r#"sum by (level) (count_over_time({app=~".+"} | json [1m]))"#, start, 60 * SECOND);
    }
    let counted = |range: TimeRange, step: i64| {
        let hints = ScanHints { counted_labels: Some(CountedLabels(None)), ..ScanHints::default() };
        let read = LogRead::new(LineSelection { range, hints, needs_lines: false, ..LineSelection::all() });
        let mut all = (0, 0);
        let visited = visit_rows(&everywhere, &read, TimeGrid { step, phase: 0 }, |rows| {
            match rows {
                RowBatch::Counted(counted) => {
                    all.0 += counted.counts.iter().map(|(_, count)| *count as usize).sum::<usize>()
                }
                RowBatch::Lines(page) => all.1 += page.len(),
                RowBatch::Stored(batch) => all.1 += batch.times().len(),
                RowBatch::Summed(_) => panic!("nobody asked for these"),
            }
            Ok::<(), SourceError>(())
        });
        visited.expect("rows");
        all
    };
    assert_eq!(counted(TimeRange::ALL, SECOND), (900, 0));
    assert_eq!(counted(TimeRange::ALL, SECOND / 2), (0, 900));
    assert_eq!(counted(TimeRange::new(1, 60 * SECOND), 60 * SECOND), (779, 0));
    // The last half second is in the last of three objects.
    assert_eq!(counted(TimeRange::new(1, 60 * SECOND + SECOND / 2), SECOND), (599, 186));
    // Rows are hidden individually, so their row groups cannot be counted. Those of the other objects can.
    world.request_delete(r#"{app="api"} |= "row 7""#, TimeRange::new(50 * SECOND, i64::MAX));
    assert_eq!(counted(TimeRange::ALL, SECOND), (600, 200));
    world.request_delete(r#"{app="api"} |= "row 7""#, TimeRange::ALL);
    assert_eq!(counted(TimeRange::ALL, SECOND).0, 0);
}

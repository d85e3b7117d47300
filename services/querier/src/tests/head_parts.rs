//! Encoded parts of heads are read like objects, and each line counts once.

use super::*;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use crate::log_reader::PlannedLogs;
use crate::log_rows::line_counts;
use eval::source::{LineSelection, LogRead, PageScans, SearchOptions};
use std::sync::atomic::AtomicBool;

const LINES: i64 = 600;

/// A head with several parts and pending batches. The first and the last batch are sent twice.
fn world_with_parts() -> Arc<TestWorld> {
    let world = TestWorld::new(Signal::Logs, 1);
    let row = |at: i64| Row { stream: 0, time: at * SECOND, line: format!(r#"{{"size":{at}}}"#), trace: None };
    let rows: Vec<Row> = (1..=LINES).map(row).collect();
    let batches: Vec<Vec<&Row>> = rows.chunks(20).map(|batch| batch.iter().collect()).collect();
    batches.iter().for_each(|batch| append_lines(&world, 0, batch));
    append_lines(&world, 0, &batches[0]);
    world.encode_parts(0);
    append_lines(&world, 0, &batches[0]);
    append_lines(&world, 0, &batches[batches.len() - 1]);
    Arc::new(world)
}

fn search_all(lines: &PlannedLogs) -> Result<PageScans<'_>, SourceError> {
    let search = SearchOptions { direction: LogDirection::Forward, limit: None, cutoff: None, encode_task: None };
    lines.search_lines(&LogRead::new(LineSelection::all()), &search)
}

fn count_lines(scans: PageScans<'_>) -> Result<i64, SourceError> {
    let mut lines = 0;
    for scan in scans {
        for page in scan? {
            lines += page?.len() as i64;
        }
    }
    Ok(lines)
}

#[test]
fn lines_that_parts_and_pending_batches_repeat_count_once() {
    let world = world_with_parts();
    let _within = RUNTIME.enter();
    let rows = world.lines();
    let mut lines = 0;
    let add = |_: &Labels, sums: &[eval::source::RowSum]| lines += sums.iter().map(|sum| sum.rows as i64).sum::<i64>();
    line_counts::count_lines(&rows, &[], TimeRange::ALL, None, line_counts::LineMeasure::Lines, add).expect("counts");
    assert_eq!(lines, LINES);
    let expr = logql::parse(r#"sum(count_over_time({app=~".+"} | json | size > 0 [1h]))"#).expect("a query");
    let counted = logql::evaluate_range(&rows, &expr, LINES * SECOND, LINES * SECOND, SECOND, &Default::default());
    assert_eq!(collect_points(counted.expect("counts")).into_values().collect::<Vec<_>>(), [LINES as f64]);
}

#[test]
fn a_part_that_is_flushed_during_a_query_is_still_read() {
    let world = world_with_parts();
    let _within = RUNTIME.enter();
    let rows = world.lines();
    let pages = search_all(&rows).expect("pages");
    world.write_segment(0);
    world.drop_flushed(0);
    assert!(count_lines(pages).expect("lines") >= LINES);
}

#[test]
fn a_query_runs_again_if_a_part_is_gone() {
    let world = world_with_parts();
    let limits = Arc::new(tenancy::LimitTable::new(&tenancy::LimitOverrides::default()));
    let admitted = tenancy::admit_reads(&limits, &tenancy::RequestCaller::trusted_for("acme")).expect("admitted");
    let _within = RUNTIME.enter();
    let querier = world.querier(limits);
    let is_second = Arc::new(AtomicBool::new(false));
    let count = move |context: &QueryContext| {
        let was_second = is_second.swap(true, Relaxed);
        let lines = context.logs.lines();
        let pages = search_all(&lines)?;
        if !was_second {
            world.write_segment(0);
            world.drop_flushed(0);
            world.expire_leases();
        }
        Ok((count_lines(pages)? >= LINES, was_second))
    };
    let options = QueryOptions { require_complete: true, ..QueryOptions::default() };
    assert_eq!(
        RUNTIME.block_on(querier.executor().run_query(admitted, options, Arc::new(count))),
        Ok(((true, true), Vec::new()))
    );
}

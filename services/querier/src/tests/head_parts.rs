//! Encoded parts of heads are read like objects, and each line counts once.

use super::*;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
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

fn all_lines() -> LogSelection {
    LogSelection {
        matchers: Vec::new(),
        range: TimeRange::ALL,
        contains: Vec::new(),
        hints: Default::default(),
        needs_lines: true,
        direction: LogDirection::Forward,
        limit: None,
        cutoff: None,
        time_grid: TimeGrid::ALL,
        partials: None,
    }
}

fn count_lines(pages: PageIter<'_>) -> Result<i64, SourceError> {
    pages.map(|page| Ok(page?.len() as i64)).sum()
}

#[test]
fn lines_that_parts_and_pending_batches_repeat_count_once() {
    let world = world_with_parts();
    let _within = RUNTIME.enter();
    let rows = world.log_reader();
    assert_eq!(count_lines(LogSource::select(&rows, &all_lines()).expect("pages")).expect("lines"), LINES);
    let expr = logql::parse(r#"sum(count_over_time({app=~".+"} | json | size > 0 [1h]))"#).expect("a query");
    let counted = logql::evaluate_range(&rows, &expr, LINES * SECOND, LINES * SECOND, SECOND, &Default::default());
    assert_eq!(collect_points(counted.expect("counts")).into_values().collect::<Vec<_>>(), [LINES as f64]);
}

#[test]
fn a_part_that_is_flushed_during_a_query_is_still_read() {
    let world = world_with_parts();
    let _within = RUNTIME.enter();
    let rows = world.log_reader();
    let newest = LogSelection { limit: Some(usize::MAX - 1), ..all_lines() };
    let pages = LogSource::select(&rows, &newest).expect("pages");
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
        let pages = LogSource::select(&context.logs, &LogSelection { limit: Some(usize::MAX - 1), ..all_lines() })?;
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

//! Memory for data of objects is charged while it is held; bytes that are read stay counted.

use super::{RUNTIME, Row, SECOND, TestWorld, append_lines, append_samples};
use crate::federation::FederatedRows;
use crate::log_reader::LogReader;
use crate::metric_rows::series_reader::SeriesReader;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::TenantScope;
use eval::source::{SourceError, select_series};
use logql::LogqlOptions;
use model::{ByteSize, Labels, Matcher, Reason, Signal, TimeRange};
use std::sync::Arc;

const SERIES_COUNT: i64 = 300;

/// Creates an object with this many series of 20 samples each.
fn world_with_one_object() -> TestWorld {
    let world = TestWorld::new(Signal::Metrics, 1);
    let name = |n: i64| Labels::from_pairs([("__name__", "m".to_owned()), ("n", n.to_string())]);
    let names: Vec<Labels> = (0..SERIES_COUNT).map(name).collect();
    let samples = names.iter().flat_map(|labels| (0..20).map(move |at| (labels, at * 1000, at as f64)));
    append_samples(&world, 0, &samples.collect::<Vec<_>>());
    world.write_segment(0);
    world.drop_flushed(0);
    world
}

/// Returns the number of series and the maximum number of bytes held.
fn read_all_series(reader: &SeriesReader, matchers: &[Matcher]) -> Result<(usize, u64), SourceError> {
    let mut count = 0;
    let mut most = 0;
    for series in select_series(reader, matchers, TimeRange::ALL)? {
        series?;
        count += 1;
        most = most.max(reader.rows().budget.used());
    }
    Ok((count, most))
}

#[test]
fn a_query_that_holds_too_much_fails_and_releases_its_memory() {
    let _within = RUNTIME.enter();
    let world = world_with_one_object();
    let check = |limit: u64, matchers: &[Matcher]| {
        let reader = SeriesReader::new(world.scope_with_limit(ByteSize(limit)));
        let found = read_all_series(&reader, matchers);
        assert_eq!(reader.rows().budget.used(), 0, "within {limit} bytes");
        found
    };
    let (count, most) = check(u64::MAX, &[]).expect("within no limit");
    let list = SERIES_COUNT as u64 * 4;
    assert_eq!(count as i64, SERIES_COUNT);
    assert!(most > list, "{most} bytes are only the list");
    check(most, &[]).expect("within what it takes");
    let one = [Matcher::equal("n", "7")];
    assert_eq!(check(most, &one).expect("one series").0, 1);
    // Too little for the list of series, for the pages, and for a list that gets shorter while it is filtered.
    for (limit, matchers) in [(list - 1, &[][..]), (list + 10, &[]), (list - 1, &one)] {
        let error = check(limit, matchers).expect_err("too much");
        assert_eq!(error.reason, Reason::Unprocessable, "{error}");
        assert!(error.text.contains("limits.query_memory"), "{error}");
    }
}

/// Returns the rows of a world for a query that may read at most `most` bytes.
fn rows_with_read_limit<R: SignalReader>(world: &TestWorld, most: u64) -> FederatedRows<R> {
    let budget = ReadBudget::new(ByteSize(u64::MAX), ByteSize(most), Arc::new(|| false));
    FederatedRows::new(&[TenantScope { budget: budget.clone(), ..world.scope() }], budget, Arc::default())
}

fn check_read_limit_error(error: &impl std::fmt::Display, most: u64) {
    let text = error.to_string();
    assert!(text.contains("limits.query_bytes") && text.contains("narrow"), "with {most}: {text}");
}

#[test]
fn a_metric_query_respects_the_read_limit() {
    let _within = RUNTIME.enter();
    let world = world_with_one_object();
    let ask = |most: u64| -> Result<usize, SourceError> {
        let rows = rows_with_read_limit::<SeriesReader>(&world, most);
        let series = select_series(&rows, &[], TimeRange::ALL)?;
        series.map(|series| series.map(|_| 1)).sum()
    };
    assert_eq!(ask(u64::MAX), Ok(SERIES_COUNT as usize));
    check_read_limit_error(&ask(10).expect_err("too much"), 10);
}

#[test]
fn a_log_query_respects_the_read_limit() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Logs, 1);
    let row = |at: i64| Row { stream: 0, time: at * SECOND, line: format!("line {at}"), trace: None };
    for object in 0..4 {
        let rows: Vec<Row> = (object * 100..object * 100 + 100).map(row).collect();
        append_lines(&world, 0, &rows.iter().collect::<Vec<_>>());
        // The last lines stay in the head.
        if object < 3 {
            world.write_segment(0);
            world.drop_flushed(0);
        }
    }
    let numbers = logql::parse(r#"sum(bytes_over_time({app="api"}[1h]))"#).expect("a query");
    let lines = logql::parse(r#"{app="api"} |~ "l.ne""#).expect("a query");
    let options = LogqlOptions::default();
    let count = |most| {
        logql::evaluate_instant(
            &rows_with_read_limit::<LogReader>(&world, most).lines(),
            &numbers,
            3_600 * SECOND,
            &options,
        )
    };
    let list = |most| {
        let order = eval::source::LogDirection::Forward;
        logql::select_entries(
            &rows_with_read_limit::<LogReader>(&world, most).lines(),
            &lines,
            0,
            i64::MAX,
            1_000,
            order,
            &options,
        )
    };
    assert!(count(u64::MAX).is_ok());
    assert_eq!(list(u64::MAX).expect("lines").iter().map(|stream| stream.entries.len()).sum::<usize>(), 400);
    check_read_limit_error(&count(10).expect_err("too much"), 10);
    check_read_limit_error(&list(10).expect_err("too much"), 10);
}

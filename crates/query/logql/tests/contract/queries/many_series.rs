//! Aggregations over more series than a query may return.

use super::{Memory, SECOND};
use eval::value::QueryValue;
use model::{ByteSize, Labels, LogPage, QueryMemory};
use ouro_logql::{LogqlError, LogqlOptions, MetricAnswer, answer_range, evaluate_range, parse};
use std::collections::BTreeMap;
use std::sync::Arc;

const COUNTS: &str = r#"sum by (path) (count_over_time({app="a"} | logfmt [1m]))"#;

type LabelledPoints = (Labels, Vec<(i64, f64)>);

/// Returns pages of 20 lines within a minute, and the number of lines by path. Three paths are frequent, but only in
/// the later pages.
fn source(pages: usize, paths: u64) -> (Memory, BTreeMap<String, f64>) {
    let mut state = 1_u64;
    let mut below = |bound: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    };

    let mut memory = Memory::default();
    let mut counts = BTreeMap::new();
    for number in 0..pages {
        let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
        for _ in 0..20 {
            let is_frequent = number > pages / 2 && below(2) == 0;
            let path = below(if is_frequent { 3 } else { paths });
            let line = format!("path={path} zone={} v={}", path % 3, below(5));
            page.push((1 + below(60)) as i64 * SECOND, &line, Labels::empty());
            *counts.entry(path.to_string()).or_insert(0.0) += 1.0;
        }
        memory.0.push(page);
    }
    (memory, counts)
}

/// Evaluates a query every five seconds, from second `start` to 60.
fn evaluate(
    source: &Memory,
    query: &str,
    start: i64,
    options: &LogqlOptions,
) -> Result<Vec<LabelledPoints>, LogqlError> {
    let value = evaluate_range(source, &parse(query)?, start * SECOND, 60 * SECOND, 5 * SECOND, options)?;
    let QueryValue::Matrix(all) = value else { panic!("{query}: not a matrix") };
    Ok(all.into_iter().map(|series| (series.labels.expect("labels"), series.points)).collect())
}

#[test]
fn an_answer_holds_no_steps_without_a_value() {
    let (source, counts) = source(15, 200);
    let expr = parse(&COUNTS.replace("1m", "10ms")).expect("a query");
    let options = LogqlOptions { memory: QueryMemory::with_limit(ByteSize::mib(1)), ..LogqlOptions::default() };
    assert!(evaluate_range(&source, &expr, 0, 60 * SECOND, SECOND / 100, &options).is_err());

    let answer = answer_range(&source, &expr, 0, 60 * SECOND, SECOND / 100, &options).expect("an answer");
    let MetricAnswer::Matrix(all) = answer else { panic!("not a table") };
    let total = |points: &[(i64, f64)]| points.iter().map(|(_, value)| value).sum::<f64>();
    let totals = all.map(|series| (series.labels().value("path").to_owned(), total(&series.points)));
    assert_eq!(BTreeMap::from_iter(totals), counts);
    assert!(options.memory.held() > 50 * counts.len() as u64);
}

#[test]
fn streamed_series_give_the_results_of_columns() {
    let (source, _) = source(15, 200);
    let limited = LogqlOptions { max_series: 60, ..LogqlOptions::default() };
    assert_eq!(evaluate(&source, COUNTS, 60, &limited), Err(LogqlError::TooManySeries { limit: 60 }));
    for query in [format!("topk(61, {COUNTS})"), format!("max by (path) ({COUNTS})")] {
        assert_eq!(evaluate(&source, &query, 60, &limited), Err(LogqlError::TooManySeries { limit: 60 }));
    }

    let inners = [
        COUNTS,
        r#"2 - sum by (path, zone) (bytes_rate({app="a"} | logfmt [7s]))"#,
        r#"max_over_time({app="a"} | logfmt | unwrap v [20s]) > 1"#,
    ];
    let outers = [
        "topk(4,",
        "approx_topk(2,",
        "bottomk by (zone) (1,",
        "count(",
        "sum without (path) (",
        "min by (zone) (",
        "avg(",
        "stddev(",
    ];
    for inner in inners {
        for outer in outers {
            for start in [0, 60] {
                // `label_replace` needs a column for each series.
                let plain = format!(r#"{outer} label_replace({inner}, "x", "y", "path", "none"))"#);
                let want = evaluate(&source, &plain, start, &LogqlOptions::default()).expect(&plain);
                assert_eq!(evaluate(&source, &format!("{outer} {inner})"), start, &limited), Ok(want), "{plain}");
            }
        }
    }
}

#[test]
fn a_short_value_takes_less_than_100_bytes() {
    let (source, counts) = source(200, 1 << 30);
    let options = LogqlOptions {
        memory: model::QueryMemory::with_limit(model::ByteSize(100 * counts.len() as u64)),
        ..LogqlOptions::default()
    };
    let all = evaluate(&source, &format!("count({COUNTS})"), 0, &options).expect("it fits");
    assert_eq!(all[0].1.last(), Some(&(60_000, counts.len() as f64)));
}

#[test]
fn approx_topk_finds_frequent_values_where_topk_lacks_memory() {
    let (source, counts) = source(500, 1 << 30);
    for is_parallel in [false, true] {
        let spare_threads = Arc::new(move || is_parallel.then(|| Box::new(()) as Box<dyn Send>));
        let options = LogqlOptions {
            memory: model::QueryMemory::with_limit(model::ByteSize(300_000)),
            spare_threads,
            ..LogqlOptions::default()
        };
        assert!(evaluate(&source, &format!("topk(3, {COUNTS})"), 60, &options).is_err());
        let sums = r#"approx_topk(3, sum by (path) (sum_over_time({app="a"} | logfmt | unwrap v [1m])))"#;
        assert!(evaluate(&source, sums, 60, &options).is_err(), "samples may be negative");

        // A pruned set has more than a 64th of the memory, which is over 50 series.
        let max_error = 2.0 * counts.values().sum::<f64>() / 50.0;
        let top = evaluate(&source, &format!("approx_topk(3, {COUNTS})"), 60, &options).expect("a sketch fits");
        assert_eq!(top.len(), 3);
        for (labels, points) in top {
            let exact = counts[labels.value("path")];
            assert!(exact > max_error && (exact - max_error..=exact).contains(&points[0].1), "{labels}: {points:?}");
        }
    }
}

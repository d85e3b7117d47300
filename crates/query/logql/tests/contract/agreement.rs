//! Property tests: random queries return the same as a simple reference evaluator, and range queries the same as
//! instant queries.

mod needed;
mod numbers;
mod obvious;
mod quantities;
mod random;

use crate::memory::Memory;
use eval::source::{
    LogDirection, LogRead, LogSource, PageScans, PartialResult, PlannedScan, PushdownPlan, RemoteTasks, ScanOptions,
    SearchOptions, SourceError,
};
use eval::value::{InstantSample, QueryValue, SampleValue};
use model::{Labels, Reason};
use numbers::QueryFailed;
use obvious::LabelMap;
use ouro_logql::ast::{MetricExpr, VectorOp};
use ouro_logql::{
    LogqlError, LogqlExpr, LogqlOptions, MetricAnswer, answer_instant, answer_range, evaluate_instant, evaluate_range,
    evaluate_task, parse, select_entries,
};
use proptest::prelude::*;
use random::{Row, SECOND, STREAMS};
use std::cell::RefCell;
use std::sync::Arc;

/// The labels, time in milliseconds and value of each point. Several points can have the same labels and time.
type SeriesValues = Vec<((LabelMap, i64), f64)>;

fn source(rows: &[Row]) -> Memory {
    let map = |pairs: &[(&str, &str)]| pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
    let mut memory = Memory::default();
    for row in rows {
        let metadata: Vec<_> = row.trace.map(|trace| ("trace", trace)).into_iter().collect();
        memory.push(&map(STREAMS[row.stream]), row.time, &row.line, &map(&metadata));
    }
    memory
}

/// Without error details, which quote the parser's own messages.
fn label_map(labels: &Labels) -> LabelMap {
    let known = labels.iter().filter(|(name, _)| *name != "__error_details__");
    known.map(|(n, v)| (n.to_owned(), v.to_owned())).collect()
}

fn points(value: QueryValue) -> SeriesValues {
    let mut points = SeriesValues::new();
    match value {
        QueryValue::Vector(samples) => {
            for sample in samples {
                let SampleValue::Float(value) = sample.value else { panic!("logs have no histograms") };
                points.push(((label_map(&sample.labels), sample.time_ms), value));
            }
        }
        QueryValue::Matrix(all) => {
            for series in all {
                points.extend(series.points.iter().map(|(time, value)| ((label_map(&series.labels()), *time), *value)));
            }
        }
        other => panic!("{other:?}"),
    }
    points
}

/// Returns a text, in which NaN equals itself.
fn format_answer(answer: Result<MetricAnswer, LogqlError>) -> String {
    let value = answer.map(|answer| match answer {
        MetricAnswer::Whole(value) => value,
        MetricAnswer::Vector(samples) => QueryValue::Vector(samples.collect()),
        MetricAnswer::Matrix(series) => QueryValue::Matrix(series.collect()),
    });
    format!("{value:?}")
}

fn is_close(one: f64, other: f64) -> bool {
    one == other || one.is_nan() && other.is_nan() || (one - other).abs() <= 1e-9 * one.abs().max(other.abs()).max(1.0)
}

/// Returns a description of the first difference.
fn first_difference(got: &SeriesValues, want: &SeriesValues) -> Option<String> {
    let [got, want] = [got, want].map(|points| {
        let mut sorted = points.clone();
        // The sign of a NaN is arbitrary.
        let rank = |value: f64| if value.is_nan() { f64::NAN } else { value };
        sorted.sort_by(|(a, one), (b, other)| a.cmp(b).then(rank(*one).total_cmp(&rank(*other))));
        sorted
    });
    let is_same =
        |at: usize| got.get(at).zip(want.get(at)).is_some_and(|(got, want)| got.0 == want.0 && is_close(got.1, want.1));
    let at = (0..got.len().max(want.len())).find(|at| !is_same(*at))?;
    Some(format!("{:?}, wanted {:?}", got.get(at), want.get(at)))
}

/// Returns whether a vector is sorted, if the query sorts it.
fn is_sorted(value: &QueryValue, metric: &MetricExpr) -> bool {
    let (QueryValue::Vector(samples), MetricExpr::Aggregation(fold)) = (value, metric) else { return true };
    let number = |sample: &InstantSample| if let SampleValue::Float(value) = sample.value { value } else { f64::NAN };
    let mut numbers: Vec<f64> = samples.iter().map(number).collect();
    match fold.op {
        VectorOp::SortDesc => numbers.reverse(),
        VectorOp::Sort => {}
        _ => return true,
    }
    numbers.is_sorted()
}

/// A source that has some of its rows on two other members, which evaluate pushed-down tasks.
struct SplitPageSource {
    local: Memory,
    remote: [Memory; 2],
}

/// Distributes rows in turn: every third one is local.
fn split_rows(rows: &[Row]) -> SplitPageSource {
    let part = |own: usize| {
        let rows = rows.iter().enumerate().filter(|(at, _)| at % 3 == own).map(|(_, row)| row.clone());
        source(&rows.collect::<Vec<_>>())
    };
    SplitPageSource { local: part(0), remote: [part(1), part(2)] }
}

/// Evaluates a task as a member with these rows would.
fn run_task(rows: &Memory, task: &[u8]) -> Result<PartialResult, LogqlError> {
    let mut partial = PartialResult::default();
    evaluate_task(
        rows,
        task,
        &LogqlOptions { memory: model::QueryMemory::with_limit(model::ByteSize(1 << 24)), ..LogqlOptions::default() },
        &mut |message| {
            partial.messages.push(message);
            Ok(())
        },
    )?;
    Ok(partial)
}

impl LogSource for SplitPageSource {
    fn search_lines(&self, _: &LogRead, _: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
        Err(SourceError::new(Reason::Internal, "this source is for metric queries"))
    }

    fn scan_rows(&self, read: &LogRead, scan: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
        let work = scan.task.as_deref().expect("a task");
        let failed = |error: LogqlError| SourceError::new(error.reason(), error.to_string());
        let [first, second] = &self.remote;
        let results = vec![run_task(first, work).map_err(failed)?];
        let finished = vec![run_task(second, work).map_err(failed)?];
        let remote: RemoteTasks<'_> = Box::new(|_| Ok(results));
        Ok(PushdownPlan { finished, remote: Some(remote), ..self.local.scan_rows(read, scan)? })
    }
}

/// Records the task that is pushed down, and declines it.
#[derive(Default)]
struct LogTaskRecorder(RefCell<Vec<u8>>);

impl LogSource for LogTaskRecorder {
    fn search_lines(&self, _: &LogRead, _: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
        Err(SourceError::new(Reason::Internal, "this source is for metric queries"))
    }

    fn scan_rows(&self, _: &LogRead, scan: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
        *self.0.borrow_mut() = scan.task.clone().unwrap_or_default();
        Ok(PushdownPlan::finished(Vec::new()))
    }
}

proptest! {
    #[test]
    fn damaged_tasks_do_not_panic(
        text in random::metric(),
        rows in random::rows(0..20),
        (at, cut) in any::<(prop::sample::Index, prop::sample::Index)>(),
        byte: u8,
    ) {
        let keeps = LogTaskRecorder::default();
        let expr = parse(&text).expect("a query");
        let _ = evaluate_range(&keeps, &expr, 0, 10 * SECOND, SECOND, &LogqlOptions::default());
        let mut task = keeps.0.into_inner();
        let rows = source(&rows);
        prop_assume!(!task.is_empty());
        let place = at.index(task.len());
        task[place] = byte;
        let _ = run_task(&rows, &task);
        task.truncate(cut.index(task.len()));
        let _ = run_task(&rows, &task);
    }

    #[test]
    fn damaged_messages_do_not_panic(message in prop::collection::vec(any::<u8>(), 0..100), text in random::metric()) {
        struct Strange(Vec<u8>);
        impl LogSource for Strange {
            fn search_lines(&self, _: &LogRead, _: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
                Err(SourceError::new(Reason::Internal, "this source is for metric queries"))
            }

            fn scan_rows(&self, _: &LogRead, _: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
                let result = PartialResult { messages: vec![self.0.clone()], ..PartialResult::default() };
                Ok(PushdownPlan::finished(vec![result]))
            }
        }
        let expr = parse(&text).expect("a query");
        let _ = evaluate_range(&Strange(message), &expr, 0, 10 * SECOND, SECOND, &LogqlOptions::default());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn metric_queries_agree_with_the_reference(rows in random::rows(0..120), text in random::metric(), start in 0..40i64, step in 1..20i64) {
        let expr = parse(&text).map_err(|e| TestCaseError::fail(format!("{text}: {e}")))?;
        let LogqlExpr::Metric(metric) = &expr else { panic!("{text} is no metric query") };
        let source = source(&rows);
        let options = LogqlOptions::default();
        let times: Vec<i64> = (0..8).map(|n| (start + n * step) * SECOND).collect();
        let mut want = Ok(SeriesValues::new());
        for time in &times {
            match (numbers::eval_vector(&rows, metric, *time), &mut want) {
                (Ok(vector), Ok(all)) => all.extend(vector.into_iter().map(|(labels, value)| ((labels, time / 1_000_000), value))),
                (Err(QueryFailed), _) => want = Err(QueryFailed),
                _ => {}
            }
        }
        let got = evaluate_range(&source, &expr, times[0], times[7], step * SECOND, &options);
        let answer = answer_range(&source, &expr, times[0], times[7], step * SECOND, &options);
        prop_assert_eq!(format_answer(answer), format!("{got:?}"), "{}", text);
        let lending = LogqlOptions { spare_threads: Arc::new(|| Some(Box::new(()))), ..LogqlOptions::default() };
        let pushed_down = evaluate_range(&split_rows(&rows), &expr, times[0], times[7], step * SECOND, &lending);
        match (&got, pushed_down) {
            (Ok(got), Ok(pushed_down)) => prop_assert_eq!(first_difference(&points(pushed_down), &points(got.clone())), None, "pushed down: {}", text),
            (Err(_), Err(_)) => {}
            (got, pushed_down) => prop_assert!(false, "{text}: {got:?}, pushed down {pushed_down:?}"),
        }
        match (got.map(points), want) {
            (Ok(got), Ok(want)) => prop_assert_eq!(first_difference(&got, &want), None, "{}", text),
            (Err(_), Err(QueryFailed)) => {}
            (got, want) => prop_assert!(false, "{text}: {got:?}, wanted {want:?}"),
        }
        let once = evaluate_instant(&source, &expr, times[3], &options);
        prop_assert_eq!(format_answer(answer_instant(&source, &expr, times[3], &options)), format!("{once:?}"), "{}", text);
        prop_assert!(once.as_ref().map_or(true, |value| is_sorted(value, metric)), "{text}: {once:?}");
        match (once.map(points), numbers::eval_vector(&rows, metric, times[3])) {
            (Ok(got), Ok(want)) => {
                let want = want.into_iter().map(|(labels, value)| ((labels, times[3] / 1_000_000), value)).collect();
                prop_assert_eq!(first_difference(&got, &want), None, "{}", text);
            }
            (Err(_), Err(QueryFailed)) => {}
            (got, want) => prop_assert!(false, "{text}, once: {got:?}, wanted {want:?}"),
        }
    }

    #[test]
    fn log_queries_agree_with_the_reference(rows in random::rows(0..120), text in random::log(), start in 0..60i64, len in 1..80i64, limit in 1..60usize, newest: bool) {
        let expr = parse(&text).map_err(|e| TestCaseError::fail(format!("{text}: {e}")))?;
        let LogqlExpr::Log(log) = &expr else { panic!("{text} is no log query") };
        let end = (start + len) * SECOND;
        let start = start * SECOND;
        let mut want: Vec<_> = rows.iter().filter(|row| start <= row.time && row.time < end).filter_map(|row| obvious::run(row, log, None)).collect();
        want.sort_by_key(|seen| if newest { -seen.time } else { seen.time });
        want.truncate(limit);
        want.sort_by_key(|seen| seen.time);
        let order = if newest { LogDirection::Backward } else { LogDirection::Forward };
        let streams = select_entries(&source(&rows), &expr, start, end, limit, order, &LogqlOptions::default()).expect(&text);
        let mut got: Vec<_> = Vec::new();
        for stream in &streams {
            let seen = |entry: &ouro_logql::LogEntry| obvious::ReferenceLine { time: entry.time_ns, line: entry.line.clone(), labels: label_map(&stream.labels) };
            got.extend(stream.entries.iter().map(seen));
        }
        got.sort_by_key(|seen| seen.time);
        prop_assert_eq!(got, want, "{}", text);
    }
}

//! Checks that each kind of loop ends soon after the query is cancelled. The tests count the checks for cancellation
//! and do not measure time.

use eval::source::{LabelTask, MemorySeries, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use model::{Labels, Matcher, Reason, SeriesSamples, TimeRange};
use ouro_promql::{PromqlOptions, evaluate_task, parse, range};
use std::cell::RefCell;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};

const HOUR_MS: i64 = 3_600_000;
/// Series per metric.
const SERIES_PER_METRIC: usize = 300;

static LABEL_SETS: LazyLock<Vec<Labels>> = LazyLock::new(|| {
    let all = ["m", "n", "b"].into_iter().flat_map(|name| (0..SERIES_PER_METRIC).map(move |number| (name, number)));
    let labelled = all.map(|(name, number)| {
        let instance = (number / 10).to_string();
        let bound = (number % 10).to_string();
        Labels::from_pairs([("__name__", name), ("instance", &instance), ("le", &bound)])
    });
    labelled.collect()
});

/// The metrics `m` and `n`, and the buckets `b`, with a sample per minute for an hour.
struct MinuteSource;

impl MemorySeries for MinuteSource {
    fn select(&self, matchers: &[Matcher], _: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let found: Vec<Labels> =
            LABEL_SETS.iter().filter(|labels| Matcher::all_match(matchers, *labels)).cloned().collect();
        Ok(Box::new(found.into_iter().enumerate().map(|(number, labels)| {
            let times = (0..60).map(|minute| minute * 60_000).collect();
            let values = (0..60).map(|minute| (minute * 7 + number) as f64 % 50.0).collect();
            Ok(SeriesSamples { labels: Some(labels), times, values, ..SeriesSamples::default() })
        })))
    }
}

/// Cancels a query after `most` checks for cancellation. Returns the total number of checks and the result.
fn run_until_cancelled(query: &str, steps: i64, most: usize) -> (usize, Result<(), Reason>) {
    let checks = Arc::new(AtomicUsize::new(0));
    let count = checks.clone();
    let is_cancelled = Arc::new(move || count.fetch_add(1, Relaxed) >= most);
    let options = PromqlOptions { is_cancelled, experimental: true, max_steps: 1 << 40, ..PromqlOptions::default() };
    let expr = parse(query).unwrap_or_else(|e| panic!("{query}: {e}"));
    let answer = range(&MinuteSource, &expr, HOUR_MS - (steps - 1) * 1000, HOUR_MS, 1000, &options);
    (checks.load(Relaxed), answer.map(|_| ()).map_err(|error| error.reason()))
}

/// Checks that a query checks for cancellation at least `at_least` times, and that it ends after a few more checks once
/// it is cancelled, wherever that is.
#[track_caller]
fn check(query: &str, steps: i64, at_least: usize) {
    let (all, answer) = run_until_cancelled(query, steps, usize::MAX);
    assert_eq!(answer, Ok(()), "{query}");
    assert!(all >= at_least, "{query}: only {all} checks");
    for most in [0, 1, all / 4, all / 2, all - all / 8 - 1] {
        let (checks, answer) = run_until_cancelled(query, steps, most);
        assert_eq!(answer, Err(Reason::Timeout), "{query} after {most} of {all} checks");
        assert!(checks - most <= 12, "{query}: {} more checks after {most} of {all}", checks - most);
    }
}

#[test]
fn windows() {
    check("max_over_time(sum_over_time(vector(1)[10s:1s])[1h:1s])", 1, 3600);
    for function in ["rate", "deriv", "changes", "quantile_over_time", "absent_over_time", "last_over_time"] {
        let first = if function.starts_with('q') { "0.5, " } else { "" };
        check(&format!("max_over_time({function}({first}vector(time() % 2)[10s:1s])[1h:1s])"), 1, 3600);
    }
    check("sum_over_time(m[5m])", 10, 10 * SERIES_PER_METRIC);
}

#[test]
fn steps() {
    const MANY: i64 = 100_000;
    for query in [
        "vector(time() ^ 2 + 1)",
        "abs(vector(1))",
        "vector(1) + 1",
        "-vector(1) > 0",
        "hour()",
        "scalar(vector(1))",
        "vector(1) * on () vector(2)",
        "vector(1) and vector(2)",
        "vector(1) or vector(2)",
        "count_values(\"v\", vector(1))",
        "topk(1, vector(1))",
        "quantile(0.5, vector(1))",
        "clamp(vector(1), 0, 2)",
    ] {
        check(query, MANY, MANY as usize / 1100);
    }
    check("histogram_quantile(0.9, b)", 1000, 1000 * SERIES_PER_METRIC / 10);
}

#[test]
fn series() {
    for query in [
        "m",
        "sum by (instance) (m)",
        "avg(m)",
        "topk(3, m)",
        "count_values(\"v\", m)",
        "m + ignoring () n",
        "m * on (instance, le) group_left () n",
        "m unless n",
        "m or n",
        "label_replace(m, \"a\", \"$1\", \"le\", \"(.*)\")",
        "label_join(m, \"a\", \"-\", \"le\", \"instance\")",
        "absent(m)",
        "sort_by_label(m, \"le\")",
        "(m - m) / (m - m)",
        "limitk(5, m)",
    ] {
        check(query, 3, SERIES_PER_METRIC);
    }
}

/// Records the pushdown task.
struct PushdownRecorder(RefCell<Vec<u8>>);

impl SeriesSource for PushdownRecorder {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        MinuteSource.select_runs(selection, ways)
    }

    fn push_down(&self, _: &SampleSelection<'_>, work: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        self.0.replace(work.to_vec());
        Ok(None)
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, _: &[Matcher], _: TimeRange) -> Option<i64> {
        None
    }

    fn slice_end(&self, _: &[Matcher], _: TimeRange) -> Result<Option<i64>, SourceError> {
        Ok(None)
    }
}

#[test]
fn pushdown_tasks_can_be_cancelled() {
    let source = PushdownRecorder(RefCell::default());
    let query = "sum by (instance) (rate(m[5m]))";
    let options = PromqlOptions { query_text: Some(query.into()), ..PromqlOptions::default() };
    range(&source, &parse(query).expect("a query"), 0, HOUR_MS, 1000, &options).expect("an answer");
    let checks = Arc::new(AtomicUsize::new(0));
    let count = checks.clone();
    let is_cancelled = Arc::new(move || count.fetch_add(1, Relaxed) >= SERIES_PER_METRIC / 2);
    let options = PromqlOptions { is_cancelled, ..PromqlOptions::default() };
    let ended = evaluate_task(&MinuteSource, &source.0.borrow(), &options, &mut |_| Ok(()));
    assert_eq!(ended.map_err(|error| error.reason()), Err(Reason::Timeout));
    assert!(checks.load(Relaxed) <= SERIES_PER_METRIC / 2 + 12);
}

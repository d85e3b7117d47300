//! Counts spans, and queries the counts.

use eval::budget::EvalBudget;
use eval::source::{MemorySeries, SeriesIter, SourceError};
use eval::value::{QueryValue, SampleValue};
use model::{Matcher, SeriesSamples, TimeRange};
use ouro_span_metrics::{CountedAggregation, CounterFamily, SpanCounterSelector, SpanCounts, SpanCountsBuilder};
use spans::SpanKind;
use spans::fixture::{PlainSpan, table_of};
use std::sync::{Arc, LazyLock};
use traceql::metrics::{MetricsOptions, MetricsSteps, evaluate_metrics};
use traceql::{TraceqlBody, TraceqlValue};

pub const SECOND: i64 = 1_000_000_000;
/// In Unix seconds. The times of all tests are relative to it.
pub const MIDNIGHT: i64 = 20_000 * 86_400;

pub static DIMENSIONS: LazyLock<Vec<String>> = LazyLock::new(|| vec!["http.method".into(), "service.namespace".into()]);

/// Returns a span of trace 1 that takes a second.
pub fn span(id: u64, parent: u64, service: &str, kind: SpanKind, second: i64) -> PlainSpan {
    PlainSpan {
        kind,
        ..PlainSpan::new(1, id, parent, "op").in_service(service).at((MIDNIGHT + second) * SECOND, SECOND)
    }
}

/// Returns the counts as a querier reads them.
pub fn stored(builder: SpanCountsBuilder) -> Arc<SpanCounts> {
    let counts = builder.finish();
    assert_eq!(SpanCounts::decode(&counts.encode()).as_ref(), Ok(&counts));
    Arc::new(counts)
}

pub fn counts_of(spans: &[PlainSpan]) -> Arc<SpanCounts> {
    let mut builder = SpanCountsBuilder::new(&DIMENSIONS);
    builder.add_table(&table_of(spans)).expect("columns");
    stored(builder)
}

pub fn merge(parts: &[Arc<SpanCounts>]) -> Arc<SpanCounts> {
    let mut builder = SpanCountsBuilder::new(&[]);
    parts.iter().for_each(|counts| builder.add_counts(counts));
    Arc::new(builder.finish())
}

pub struct CountedParts(pub Vec<Arc<SpanCounts>>);

impl MemorySeries for CountedParts {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(Box::new(self.families(matchers, range).into_iter().flat_map(|family| family.series()).map(Ok)))
    }
}

impl CountedParts {
    pub fn families(&self, matchers: &[Matcher], range: TimeRange) -> Vec<CounterFamily> {
        let Some(selector) = SpanCounterSelector::new(matchers, &DIMENSIONS) else { return Vec::new() };
        let mut parts = self.0.clone();
        parts.retain(|counts| counts.time_range().overlaps(selector.counted_times(range)));
        selector.select(&parts, range, TimeRange::ALL, &mut |_| Ok(())).expect("no limit")
    }

    /// Returns all series with their samples between two seconds.
    pub fn samples(&self, first: i64, last: i64) -> Vec<SeriesSamples> {
        let range = TimeRange::new((MIDNIGHT + first) * 1000, (MIDNIGHT + last) * 1000);
        self.families(&[], range).iter().flat_map(CounterFamily::series).collect()
    }

    /// Returns a sorted line for each series of an instant query.
    pub fn promql(&self, query: &str, second: i64) -> Vec<String> {
        let expr = promql::parse(query).expect("a valid query");
        let answer = promql::evaluate_instant(self, &expr, (MIDNIGHT + second) * 1000, &Default::default());
        let QueryValue::Vector(samples) = answer.expect("an answer").value else { panic!("{query} is no vector") };
        let lines = samples.into_iter().map(|sample| {
            let SampleValue::Float(value) = sample.value else { panic!("{query} has a histogram") };
            let values: Vec<&str> = sample.labels.iter().map(|(_, value)| value).collect();
            format!("{}: {}", values.join(" "), (value * 100.0).round() / 100.0)
        });
        let mut lines: Vec<String> = lines.collect();
        lines.sort();
        lines
    }
}

pub type TraceqlSeries = (Vec<(String, TraceqlValue)>, Vec<(i64, f64)>);

/// Evaluates a query over rows and counts. Returns `None` if there are counts, and they cannot answer it.
pub fn traceql(
    query: &str,
    steps: MetricsSteps,
    rows: &[PlainSpan],
    parts: &[Arc<SpanCounts>],
) -> Option<Vec<TraceqlSeries>> {
    let options = MetricsOptions { steps, max_exemplars: 10, max_series: 10_000, measures_quantiles: false };
    evaluate(query, options, rows, parts)
}

pub fn measured_traceql(
    query: &str,
    steps: MetricsSteps,
    rows: &[PlainSpan],
    parts: &[Arc<SpanCounts>],
) -> Option<Vec<TraceqlSeries>> {
    let options = MetricsOptions { steps, max_exemplars: 10, max_series: 10_000, measures_quantiles: true };
    evaluate(query, options, rows, parts)
}

fn evaluate(
    query: &str,
    options: MetricsOptions,
    rows: &[PlainSpan],
    parts: &[Arc<SpanCounts>],
) -> Option<Vec<TraceqlSeries>> {
    let steps = options.steps;
    let TraceqlBody::Metrics(expr) = traceql::parse(query).expect("a valid query").body else {
        panic!("{query} is a search")
    };
    let budget = EvalBudget::new(1 << 30, &|| false);
    let mut is_answered = true;
    let answer = evaluate_metrics(&expr, &options, &budget, &mut |evaluator| {
        let mut partial = evaluator.new_partial();
        let table = table_of(rows);
        evaluator.add_rows(
            &mut partial,
            &table,
            &evaluator.aggregation().pipeline.matching_rows(&table, &budget)?.to_vec(),
            &spans::SpanWeights::read(&table, false)?,
        )?;
        let mut counted = CountedAggregation::new(evaluator);
        for counts in parts {
            let has_rows = counts.stored_spans() > 0;
            let Some(counted) = counted.as_mut().filter(|it| !has_rows || it.can_replace_rows(counts, steps.starts()))
            else {
                is_answered = false;
                continue;
            };
            is_answered &= !has_rows || counted.exact_range(steps.starts()) == Some(steps.starts());
            counted.add_stored(&mut partial, counts, steps.starts())?;
            counted.add_sampled_out(&mut partial, counts, steps.starts())?;
        }
        Ok(vec![partial])
    });
    let series = answer.expect("an answer").series.into_iter().map(|series| (series.labels, series.samples));
    is_answered.then(|| series.collect())
}

pub fn steps(first: i64, last: i64, step: i64) -> MetricsSteps {
    MetricsSteps::range((MIDNIGHT + first) * SECOND, (MIDNIGHT + last) * SECOND, step * SECOND).expect("valid steps")
}

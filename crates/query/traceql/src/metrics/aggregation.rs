//! Evaluates one function of spans, from rows and from counts.

pub(super) mod shares;

use super::MetricsOptions;
use super::buckets::{bucket_of, bucket_of_exponent};
use super::compare::{ComparedSpan, ComparedValues, ComparisonCounts};
use super::exemplars::ExemplarCandidates;
use super::functions::{COUNT_LINE, DURATION, GroupSeriesBuilder, LineLayout, VALUE_LINE};
use super::groups::{GroupNumbers, NO_GROUP};
use super::series::{MetricsAnswer, MetricsExemplar, StepSeries};
use super::step_durations::StepDurations;
use super::step_values::{StepFold, StepValues};
use super::steps::MetricsSteps;
use crate::named_fields::NamedFields;
use crate::{FilterInput, MetricsFunction, RowSet, SpanAggregation, SpanField, SpansetPipeline, TraceqlResult};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::duration_histogram::DurationHistogram;
use model::TimeRange;
use spans::{NumberField, RowLevel, SpanTable, SpanWeights};

/// Is shared by all threads. Each of them fills a [`PartialAggregate`].
pub struct AggregationEvaluator<'a> {
    aggregation: &'a SpanAggregation,
    /// Its position among those of the query.
    number: usize,
    entries: Option<&'a SpansetPipeline>,
    named: NamedFields<'a>,
    options: MetricsOptions,
    layout: LineLayout,
    groups: GroupNumbers,
    compared: ComparedValues,
    budget: &'a EvalBudget<'a>,
}

pub struct PartialAggregate {
    values: StepValues,
    durations: StepDurations,
    exemplars: ExemplarCandidates,
    comparison: ComparisonCounts,
    inspected_spans: u64,
}

/// Spans of which only their number and their durations are known.
pub struct CountedSpans<'s, I> {
    /// They are assumed to start evenly within this range.
    pub starts: TimeRange,
    pub count: f64,
    /// The sum of their durations.
    pub nanos: f64,
    /// Exponents, each with the number of spans for which 2 to this power is the first that is not below their nanoseconds.
    pub exponents: I,
    /// Adds a share of their durations.
    pub add_durations: &'s dyn Fn(&mut DurationHistogram, f64),
}

impl<'a> AggregationEvaluator<'a> {
    pub(super) fn new(
        aggregation: &'a SpanAggregation,
        number: usize,
        entries: Option<&'a SpansetPipeline>,
        options: &MetricsOptions,
        max_groups: usize,
        budget: &'a EvalBudget<'a>,
    ) -> AggregationEvaluator<'a> {
        AggregationEvaluator {
            aggregation,
            number,
            entries,
            named: NamedFields::of(&aggregation.pipeline),
            options: *options,
            layout: LineLayout::of(&aggregation.function, options.measures_quantiles),
            groups: GroupNumbers::new(max_groups),
            compared: ComparedValues::default(),
            budget,
        }
    }

    pub fn aggregation(&self) -> &'a SpanAggregation {
        self.aggregation
    }

    /// Selects further spans to add, from whole traces: those that count as roots because their trace has none.
    pub fn entries(&self) -> Option<&'a SpansetPipeline> {
        self.entries
    }

    pub fn steps(&self) -> MetricsSteps {
        self.options.steps
    }

    pub fn measures_quantiles(&self) -> bool {
        self.layout == LineLayout::Durations
    }

    pub fn new_partial(&self) -> PartialAggregate {
        let step_count = self.steps().count();
        PartialAggregate {
            values: self.layout.new_values(step_count),
            durations: StepDurations::new(step_count),
            exemplars: ExemplarCandidates::new(self.options.max_exemplars, step_count),
            comparison: ComparisonCounts::default(),
            inspected_spans: 0,
        }
    }

    /// Adds ascending rows that the pipeline has selected. Those that start in no step are ignored.
    pub fn add_rows(
        &self,
        partial: &mut PartialAggregate,
        table: &dyn SpanTable,
        rows: &[u32],
        weights: &SpanWeights<'_>,
    ) -> TraceqlResult<()> {
        let budget = self.budget;
        budget.check_cancelled()?;
        let starts = table.numbers(NumberField::Start)?;
        let Some(steps) = self.steps().positions_of(starts, rows) else {
            let is_within = |row: &u32| self.steps().starts().contains(starts[*row as usize]);
            return self.add_rows(partial, table, &rows.iter().copied().filter(is_within).collect::<Vec<_>>(), weights);
        };
        partial.inspected_spans += rows.len() as u64;
        if let MetricsFunction::Compare { selection, window, .. } = &self.aggregation.function {
            let sides = ComparedValues::sides_of(selection, *window, table, rows, budget)?;
            let spans = rows.iter().zip(sides).zip(steps);
            let spans =
                Vec::from_iter(spans.map(|((row, side), step)| ComparedSpan { side, step, weight: weights.of(*row) }));
            return self.compared.add_rows(&mut partial.comparison, table, rows, &spans, budget);
        }
        let groups = self.groups.groups_of(table, &self.aggregation.by, &self.named, rows, budget)?;
        let operands = self.operands(table, rows)?;
        budget.check_cancelled()?;
        let spans = rows.iter().zip(&groups).zip(&steps).zip(&operands);
        let spans = spans.map(|(((row, group), step), value)| (*row, *group, *step as usize, *value));
        let mut spans = spans.filter(|(_, group, _, value)| *group != NO_GROUP && !value.is_nan());
        partial.exemplars.offer_rows(table, starts, spans.clone())?;
        let values = &mut partial.values;
        match self.layout {
            LineLayout::Count | LineLayout::Value(StepFold::Sum) => {
                spans.try_for_each(|(row, group, step, value)| {
                    values.add(group, VALUE_LINE, step, value * weights.of(row), budget)
                })?
            }
            LineLayout::Value(StepFold::Min | StepFold::Max) => {
                spans.try_for_each(|(_, group, step, value)| values.add(group, VALUE_LINE, step, value, budget))?;
            }
            LineLayout::Average => spans.try_for_each(|(row, group, step, value)| {
                values.add(group, VALUE_LINE, step, value * weights.of(row), budget)?;
                values.add(group, COUNT_LINE, step, weights.of(row), budget)
            })?,
            LineLayout::Buckets => {
                spans.try_for_each(|(row, group, step, value)| {
                    values.add(group, bucket_of(value), step, weights.of(row), budget)
                })?;
            }
            LineLayout::Durations => {
                for (row, group, step, nanos) in spans {
                    partial.durations.update(group, step, budget, |all| all.add(nanos as u64, weights.of(row)))?;
                }
            }
        }
        Ok(())
    }

    /// Returns the value of each row: NaN if it has no number, and 1 if the function only counts.
    fn operands(&self, table: &dyn SpanTable, rows: &[u32]) -> TraceqlResult<Vec<f64>> {
        Ok(match self.aggregation.function.operand() {
            None => vec![1.0; rows.len()],
            Some(field) if *field == DURATION => {
                // As in counts, no duration is negative, and the first bucket ends at a nanosecond.
                let least = i64::from(self.layout == LineLayout::Buckets);
                let durations = table.numbers(NumberField::Duration)?;
                rows.iter().map(|row| durations[*row as usize].max(least) as f64).collect()
            }
            Some(field) => {
                let reader = self.named.reader(table, field, self.budget)?;
                rows.iter().map(|row| reader.value(*row).as_f64().unwrap_or(f64::NAN)).collect()
            }
        })
    }

    /// Returns the fields by which counts must tell spans apart, besides roots from others. Returns `None` if the
    /// aggregation needs rows.
    pub fn counted_fields(&self) -> Option<Vec<&'a SpanField>> {
        let SpanAggregation { pipeline, function, by } = self.aggregation;
        let needs_rows = matches!(function, MetricsFunction::Compare { .. })
            || matches!(self.layout, LineLayout::Value(StepFold::Min | StepFold::Max))
            || function.operand().is_some_and(|field| *field != DURATION);
        let inputs = pipeline.span_filter().filter(|_| !needs_rows)?.inputs();
        let fields = inputs.into_iter().filter_map(|input| match input {
            FilterInput::Field(field) => Some(field),
            FilterInput::IsRoot => None,
        });
        Some(fields.chain(by).collect())
    }

    /// Takes a table with one span for each series of counts. Returns the rows that the pipeline selects, each with its
    /// group for [`Self::add_counted`].
    pub fn counted_groups(&self, keys: &dyn SpanTable) -> TraceqlResult<Vec<(u32, u32)>> {
        self.budget.check_cancelled()?;
        let Some(filter) = self.aggregation.pipeline.span_filter() else { return Ok(Vec::new()) };
        let rows = filter.select_rows(keys, &RowSet::all(keys.row_count(RowLevel::Span)?), self.budget)?.to_vec();
        let groups = self.groups.groups_of(keys, &self.aggregation.by, &self.named, &rows, self.budget)?;
        Ok(rows.into_iter().zip(groups).filter(|(_, group)| *group != NO_GROUP).collect())
    }

    /// Adds the share of the spans that starts `within` a range. Spans of several steps are divided between them.
    #[inline]
    pub fn add_counted<I: Iterator<Item = (u8, f64)> + Clone>(
        &self,
        partial: &mut PartialAggregate,
        group: u32,
        spans: CountedSpans<'_, I>,
        within: TimeRange,
    ) -> Result<(), EvalError> {
        let steps = &self.options.steps;
        let width = |range: TimeRange| range.max.abs_diff(range.min) as f64 + 1.0;
        let starts = spans.starts.intersect(within).intersect(steps.starts());
        if starts.is_empty() {
            return Ok(());
        }
        for step in steps.position_of(starts.min).. {
            let window = steps.window(step);
            let share = width(starts.intersect(window)) / width(spans.starts);
            let mut add = |line, total: f64| partial.values.add(group, line, step, total * share, self.budget);
            match self.layout {
                LineLayout::Count => add(VALUE_LINE, spans.count)?,
                LineLayout::Value(_) => add(VALUE_LINE, spans.nanos)?,
                LineLayout::Average => add(VALUE_LINE, spans.nanos).and_then(|()| add(COUNT_LINE, spans.count))?,
                LineLayout::Buckets => (spans.exponents.clone())
                    .try_for_each(|(exponent, count)| add(bucket_of_exponent(exponent.into()), count))?,
                LineLayout::Durations => {
                    partial.durations.update(group, step, self.budget, |all| (spans.add_durations)(all, share))?;
                }
            }
            if window.max >= starts.max {
                break;
            }
            self.budget.check_cancelled()?;
        }
        Ok(())
    }

    /// Offers one of the counted spans as an exemplar. Its value is its duration in nanoseconds.
    pub fn add_counted_exemplar(&self, partial: &mut PartialAggregate, group: u32, exemplar: MetricsExemplar) {
        if self.steps().starts().contains(exemplar.time) {
            partial.exemplars.offer(group, self.steps().position_of(exemplar.time), exemplar);
        }
    }

    /// Returns the series, and notes in `answer` what was read and left out.
    pub(super) fn finish(
        self,
        partials: Vec<PartialAggregate>,
        answer: &mut MetricsAnswer,
    ) -> TraceqlResult<Vec<StepSeries>> {
        let PartialAggregate { mut values, durations, exemplars, comparison, inspected_spans } =
            self.merge(partials)?;
        let AggregationEvaluator { aggregation, options, groups, compared, budget, .. } = self;
        answer.inspected_spans += inspected_spans;
        if let MetricsFunction::Compare { top, .. } = aggregation.function {
            let (series, is_truncated) = compared.finish(comparison, top, &options, budget)?;
            answer.is_truncated |= is_truncated;
            return Ok(series);
        }
        let (mut groups, is_truncated) = groups.finish();
        answer.is_truncated |= is_truncated;
        if aggregation.by.is_empty() {
            groups.insert(Vec::new(), 0);
        }
        let exemplars = exemplars.finish();
        let builder = GroupSeriesBuilder { aggregation, steps: options.steps, budget };
        let mut all = Vec::new();
        for (key, group) in groups {
            let own: Vec<_> = exemplars.iter().filter(|(of, _)| *of == group).map(|(_, exemplar)| *exemplar).collect();
            all.extend(builder.build(key, values.take_lines(group, budget), durations.of_group(group), &own)?);
        }
        Ok(all)
    }

    fn merge(&self, mut partials: Vec<PartialAggregate>) -> Result<PartialAggregate, EvalError> {
        let mut merged = partials.pop().unwrap_or_else(|| self.new_partial());
        for partial in partials {
            merged.values.merge(partial.values, self.budget)?;
            merged.durations.merge(&partial.durations, self.budget)?;
            merged.exemplars.merge(partial.exemplars);
            merged.comparison.merge(partial.comparison);
            merged.inspected_spans += partial.inspected_spans;
        }
        Ok(merged)
    }
}

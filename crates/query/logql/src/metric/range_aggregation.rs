//! Evaluates range aggregations: turns rows into samples, and samples into one column for each series.

use super::MetricEvaluation;
use super::sample_collector::{SampleCollector, SeriesSet, StepWindows};
use crate::ast::{GroupingClause, RangeAggregation, RangeOp, UnwrapConversion, UnwrapExpr};
use crate::error::LogqlError;
use crate::label_filter::CompiledLabelFilter;
use crate::pipeline::LogPipeline;
use crate::quantity;
use crate::row::{PRESERVE_ERROR, PipelineRow, is_error};
use eval::column::{SeriesColumn, StepGrid};
use eval::source::{LogDirection, LogSelection};
use model::{Labels, MatchOp, Matcher, TimeGrid, TimeRange};

const EXTRACTION_ERROR: &str = "SampleExtractionErr";

/// Turns rows into samples.
pub(super) struct RangeSampler<'q> {
    pub aggregation: &'q RangeAggregation,
    pub pipeline: LogPipeline,
    /// Filters after `unwrap`.
    unwrap_filters: Vec<CompiledLabelFilter>,
    grouping: Option<GroupingClause>,
    /// The grouping of an outer `sum`.
    pub outer_grouping: Option<&'q GroupingClause>,
}

impl MetricEvaluation<'_> {
    /// Evaluates a range aggregation. Columns are sorted by labels. `pushed` is the grouping of an outer `sum`, which
    /// is applied to the rows directly.
    pub(super) fn eval_range(
        &self,
        aggregation: &RangeAggregation,
        pushed: Option<&GroupingClause>,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        let set = self.collect_series(&RangeSampler::new(aggregation, pushed, self.options.now)?)?;
        if aggregation.op == RangeOp::Absent {
            return self.absent_column(aggregation, set);
        }
        let mut columns = Vec::with_capacity(set.series.len());
        for (labels, accumulator) in set.series {
            self.budget.check_cancelled()?;
            let mut column = SeriesColumn::new(labels, self.grid.steps);
            accumulator.finish(aggregation, self.grid, &mut column, self.budget)?;
            columns.push(column);
        }
        self.budget.sort_by(&mut columns, |a, b| a.labels.cmp(&b.labels))?;
        Ok(columns)
    }

    /// Counts all rows, here and on other members.
    pub(super) fn collect_series(&self, sampler: &RangeSampler<'_>) -> Result<SeriesSet, LogqlError> {
        let aggregation = sampler.aggregation;
        let range = aggregation.range;
        let offset = aggregation.offset;
        let first = self.grid.start.saturating_sub(offset).saturating_sub(range).saturating_add(1);
        let times = TimeRange::new(first, self.grid.end().saturating_sub(offset));
        if self.grid.steps == 0 {
            return Ok(SeriesSet::default());
        }
        let time_grid =
            if sampler.needs_only_windows() { window_ticks(times, range, self.grid) } else { TimeGrid::ALL };
        let query = sampler.canonical_text();
        let partials = query.as_ref().and_then(|query| self.plan_partials(sampler, query, times, time_grid));
        let selection = LogSelection {
            matchers: aggregation.log.matchers.clone(),
            range: times,
            contains: sampler.pipeline.contains(),
            mentioned_id: None,
            needs_lines: sampler.reads_lines(),
            direction: LogDirection::Forward,
            limit: None,
            cutoff: None,
            time_grid,
            partials: partials.as_ref().map(|plan| plan.spec.clone()),
        };
        let MetricEvaluation { source, grid, options, budget } = *self;
        let windows = StepWindows::new(aggregation, grid);
        let counting = SampleCollector { grid, options, budget, sampler, times, windows, partials: partials.as_ref() };
        let as_templates = sampler.uses_columns();
        let plan = match query.and_then(|query| self.encode_task(sampler, query)) {
            Some(task) => source.push_down(&selection, as_templates, &task)?,
            None => None,
        };
        let Some(plan) = plan else {
            return counting.count_in_parallel(Box::new(|ways| source.select_rows(&selection, as_templates, ways)));
        };
        let mut set = match plan.local {
            Some(rows) => counting.count_in_parallel(rows)?,
            None => SeriesSet::default(),
        };
        counting.merge_results(&plan.finished, &mut set)?;
        if let Some(wait) = plan.remote {
            let remote = wait()?;
            counting.merge_results(&remote.results, &mut set)?;
            for rows in remote.declined {
                counting.merge_set(counting.count_run(rows)?, &mut set)?;
            }
        }
        Ok(set)
    }

    /// Returns one series with the labels that the selector fixes, with the value 1 at steps without rows.
    fn absent_column(&self, aggregation: &RangeAggregation, set: SeriesSet) -> Result<Vec<SeriesColumn>, LogqlError> {
        let mut present = SeriesColumn::new(Labels::empty(), self.grid.steps);
        for (_, accumulator) in set.series {
            accumulator.finish(aggregation, self.grid, &mut present, self.budget)?;
        }
        let mut column = SeriesColumn::new(fixed_labels(&aggregation.log.matchers), self.grid.steps);
        for step in (0..self.grid.steps).filter(|step| !present.has_value(*step)) {
            column.set(step, 1.0);
        }
        Ok(vec![column])
    }
}

/// Returns the ticks at which all windows begin and end.
pub(super) fn window_ticks(times: TimeRange, range: i64, grid: StepGrid) -> TimeGrid {
    let mut step = range;
    let mut rest = if grid.steps > 1 { grid.step } else { 0 };
    while rest != 0 {
        (step, rest) = (rest, step % rest);
    }
    TimeGrid { step, phase: times.max.rem_euclid(step.max(1)) }
}

/// Returns the labels that exactly one equality matcher sets.
fn fixed_labels(matchers: &[Matcher]) -> Labels {
    let once =
        |m: &&Matcher| m.op == MatchOp::Equal && matchers.iter().filter(|other| other.name == m.name).count() == 1;
    Labels::from_pairs(matchers.iter().filter(once).map(|m| (m.name.as_str(), m.value.as_str())))
}

impl<'q> RangeSampler<'q> {
    /// Returns whether samples depend on more than the time and the stream labels of a line.
    fn reads_lines(&self) -> bool {
        !self.pipeline.is_empty() || self.aggregation.unwrap.is_some() || self.counts_bytes()
    }

    pub(super) fn new(
        aggregation: &'q RangeAggregation,
        outer_grouping: Option<&'q GroupingClause>,
        now: i64,
    ) -> Result<RangeSampler<'q>, LogqlError> {
        let mut pipeline = LogPipeline::new(&aggregation.log.stages)?.with_now(now);
        if !matches!(aggregation.op, RangeOp::Bytes | RangeOp::BytesRate) {
            pipeline = pipeline.for_labels_only();
        }
        let filters = aggregation.unwrap.iter().flat_map(|unwrap| &unwrap.filters);
        let after = filters.map(CompiledLabelFilter::new).collect::<Result<Vec<CompiledLabelFilter>, String>>();
        let unwrap_filters = after.map_err(crate::LogqlParseError::without_position)?;
        let mut grouping = outer_grouping.or(aggregation.grouping.as_ref()).cloned();
        if aggregation.op == RangeOp::Absent {
            grouping = Some(GroupingClause { without: false, labels: Vec::new() });
        }
        if let Some(grouping) = grouping.as_ref().filter(|g| !g.without) {
            let mut wanted = Vec::new();
            unwrap_filters.iter().for_each(|test| test.collect_labels(&mut wanted));
            // Filters on errors after `unwrap` may miss failed lines, because parsers stop once they found the other
            // labels.
            wanted.retain(|name| !is_error(name));
            wanted.extend(aggregation.unwrap.iter().map(|unwrap| unwrap.label.clone()));
            wanted.extend(grouping.labels.iter().cloned());
            pipeline = pipeline.with_wanted_labels(wanted);
        }
        Ok(RangeSampler { aggregation, pipeline, unwrap_filters, grouping, outer_grouping })
    }

    /// Returns whether only the windows that contain a row matter, and not its exact time.
    pub(super) fn needs_only_windows(&self) -> bool {
        let in_order = matches!(self.aggregation.op, RangeOp::First | RangeOp::Last | RangeOp::RateCounter);
        !in_order && (self.uses_columns() || !self.reads_lines())
    }

    /// Returns whether templated rows can be counted without rebuilding their lines.
    fn uses_columns(&self) -> bool {
        self.pipeline.leading_parser().is_some() && !self.counts_bytes()
            || self.pipeline.only_line_filter().is_some() && self.only_counts()
    }

    /// Returns whether each row that passes adds 1.
    pub(super) fn only_counts(&self) -> bool {
        self.aggregation.unwrap.is_none() && !self.counts_bytes()
    }

    /// Returns whether the result depends on the order of samples with equal times.
    pub(super) fn depends_on_order(&self) -> bool {
        matches!(self.aggregation.op, RangeOp::First | RangeOp::Last | RangeOp::RateCounter)
    }

    pub(super) fn counts_bytes(&self) -> bool {
        matches!(self.aggregation.op, RangeOp::Bytes | RangeOp::BytesRate)
    }

    /// Returns whether series keep the label.
    pub(super) fn keeps_label(&self, name: &str) -> bool {
        let named = |grouping: &GroupingClause| grouping.labels.iter().any(|label| label == name);
        match &self.grouping {
            Some(grouping) if !grouping.without => named(grouping),
            grouping => {
                let unwrapped = self.aggregation.unwrap.as_ref().is_some_and(|unwrap| unwrap.label == name);
                !unwrapped && grouping.as_ref().is_none_or(|grouping| !named(grouping))
            }
        }
    }

    /// Returns the `unwrap` clause if its label is used for nothing else in rows of this stream. Samples can then be
    /// read from the column.
    pub(super) fn direct_unwrap(&self, stream: &Labels) -> Option<&UnwrapExpr> {
        let mut others = Vec::new();
        self.unwrap_filters.iter().for_each(|test| test.collect_labels(&mut others));
        let unwrap = self.aggregation.unwrap.as_ref().filter(|_| self.pipeline.only_parses())?;
        let free =
            !self.keeps_label(&unwrap.label) && !others.contains(&unwrap.label) && stream.get(&unwrap.label).is_none();
        free.then_some(unwrap)
    }

    /// Returns the sample of a row; `None` if it is filtered out or has no value.
    pub(super) fn sample_row(&self, row: &mut PipelineRow<'_>) -> Result<Option<f64>, LogqlError> {
        if !self.pipeline.run(row) {
            return Ok(None);
        }
        self.sample_value(row, true)
    }

    /// Returns the sample of a row that already has the labels of the parser, which is the first stage. With `unwraps`
    /// false, the value of the label is not parsed.
    pub(super) fn sample_parsed_row(
        &self,
        row: &mut PipelineRow<'_>,
        unwraps: bool,
    ) -> Result<Option<f64>, LogqlError> {
        if !self.pipeline.run_after_parser(row) {
            return Ok(None);
        }
        self.sample_value(row, unwraps)
    }

    fn sample_value(&self, row: &mut PipelineRow<'_>, unwraps: bool) -> Result<Option<f64>, LogqlError> {
        let mut value = if self.counts_bytes() { row.line.len() as f64 } else { 1.0 };
        if let Some(unwrap) = &self.aggregation.unwrap {
            if unwraps {
                let Some(text) = row.get(&unwrap.label).filter(|text| !text.is_empty()) else { return Ok(None) };
                match parse_unwrapped(text, unwrap) {
                    Ok(number) => value = number,
                    Err(why) => row.set_error(EXTRACTION_ERROR, why),
                }
            }
            if !self.unwrap_filters.iter().all(|test| test.keeps(row)) {
                return Ok(None);
            }
        }
        if row.has_error() && row.get(PRESERVE_ERROR) != Some("true") {
            return Err(LogqlError::Pipeline { kind: row.error().to_owned(), series: row.to_labels().to_string() });
        }
        Ok(Some(value))
    }
}

/// Parses the value of the unwrapped label.
pub(super) fn parse_unwrapped(text: &str, unwrap: &UnwrapExpr) -> Result<f64, String> {
    match unwrap.conversion {
        None => quantity::parse_float(text)
            .ok_or_else(|| format!("strconv.ParseFloat: parsing {}: invalid syntax", go_template::quote::quote(text))),
        Some(UnwrapConversion::Bytes) => quantity::parse_bytes(text).map(|size| size as f64),
        Some(UnwrapConversion::Duration | UnwrapConversion::DurationSeconds) => {
            quantity::parse_go_duration(text).map(|ns| ns as f64 / 1e9)
        }
    }
}

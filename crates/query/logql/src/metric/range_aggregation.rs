//! Evaluates range aggregations: turns rows into samples, and samples into one column for each series.

use super::MetricEvaluation;
use super::sample_collector::{SampleCollector, StepWindows};
use super::series_set::{SeriesLimit, SeriesSet};
use super::series_states::PointReader;
use crate::ast::{RangeAggregation, RangeOp, UnwrapConversion, UnwrapExpr};
use crate::columns::{BatchStop, RowTable};
use crate::error::LogqlError;
use crate::label_filter::CompiledLabelFilter;
use crate::options::LogqlOptions;
use crate::plan::{LogPlan, PlanOutput};
use crate::quantity;
use crate::row::{EXTRACTED_SUFFIX, PRESERVE_ERROR, PipelineRow, is_error};
use eval::aggregate::SeriesGrouping;
use eval::column::{SeriesColumn, StepGrid};
use eval::source::{LogRead, ScanOptions};
use eval::tenant_label::TENANT_LABEL;
use log_columns::CountedLabels;
use model::{Labels, MatchOp, Matcher, TimeGrid, TimeRange};

const EXTRACTION_ERROR: &str = "SampleExtractionErr";

/// Turns rows into samples.
pub(crate) struct RangeSampler<'q> {
    pub aggregation: &'q RangeAggregation,
    pub plan: LogPlan,
    /// Filters after `unwrap`.
    unwrap_filters: Vec<CompiledLabelFilter>,
    grouping: Option<SeriesGrouping>,
    /// The grouping of an outer `sum`.
    pub outer_grouping: Option<&'q SeriesGrouping>,
}

impl MetricEvaluation<'_> {
    /// Evaluates a range aggregation. Columns are sorted by labels if the options ask for it. `pushed` is the grouping of
    /// an outer `sum`, which is applied to the rows directly.
    pub(super) fn eval_range(
        &self,
        aggregation: &RangeAggregation,
        pushed: Option<&SeriesGrouping>,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        let set = self.collect_series(&RangeSampler::new(aggregation, pushed, self.options)?, self.column_limit())?;
        if aggregation.op == RangeOp::Absent {
            return self.absent_column(aggregation, set);
        }

        let mut reader = PointReader::new(set.states, aggregation, self.grid, self.budget);
        let mut columns = Vec::with_capacity(set.keys.len());
        for series in 0..set.keys.len() {
            let mut column = self.new_column(set.keys.get(series))?;
            for &(step, value) in reader.take_points(series)?.iter() {
                column.set(step, value);
            }
            columns.push(column);
        }
        self.budget.release(set.charged);

        if self.options.needs_order {
            self.budget.sort_columns(&mut columns, &|a, b| a.labels.cmp(&b.labels))?;
        }
        Ok(columns)
    }

    /// Counts all rows, here and on other members.
    pub(super) fn collect_series(
        &self,
        sampler: &RangeSampler<'_>,
        limit: SeriesLimit,
    ) -> Result<SeriesSet, LogqlError> {
        let aggregation = sampler.aggregation;
        let range = aggregation.range;
        let offset = aggregation.offset;
        let first = self.grid.start.saturating_sub(offset).saturating_sub(range).saturating_add(1);
        let times = TimeRange::new(first, self.grid.end().saturating_sub(offset));
        if self.grid.steps == 0 {
            return Ok(SeriesSet::new(aggregation, 0));
        }
        let time_grid =
            if sampler.needs_only_windows() { window_ticks(times, range, self.grid) } else { TimeGrid::ALL };
        let query = sampler.canonical_text();
        let partials = query.as_ref().and_then(|query| self.plan_partials(sampler, query, times, time_grid));
        let scan = ScanOptions {
            time_grid,
            partials: partials.as_ref().map(|plan| plan.spec.clone()),
            task: query.and_then(|query| self.encode_task(sampler, query, limit)),
            keeps_order: sampler.depends_on_order(),
        };
        let plan = self.source.scan_rows(&sampler.read(times, self.options), &scan)?;

        let MetricEvaluation { grid, options, budget, .. } = *self;
        let windows = StepWindows::new(aggregation, grid);
        let counting =
            SampleCollector { grid, options, budget, sampler, times, windows, partials: partials.as_ref(), limit };
        let mut set = match plan.local {
            Some(rows) => counting.count_in_parallel(rows)?,
            None => counting.new_set(),
        };
        counting.merge_results(&plan.finished, &mut set)?;
        let Some(wait) = plan.remote else { return Ok(set) };
        let remote = wait(options.spare_threads.clone())?;
        if !scan.keeps_order {
            counting.merge_results(&remote, &mut set)?;
            return Ok(set);
        }

        // Other members have the earlier rows, because they cannot read the newest.
        let mut all = counting.new_set();
        counting.merge_results(&remote, &mut all)?;
        counting.merge_set(set, &mut all)?;
        Ok(all)
    }

    /// Returns one series with the labels that the selector fixes, with the value 1 at steps without rows.
    fn absent_column(
        &self,
        aggregation: &RangeAggregation,
        mut set: SeriesSet,
    ) -> Result<Vec<SeriesColumn>, LogqlError> {
        let mut present = SeriesColumn::new(Labels::empty(), self.grid.steps);
        for series in 0..set.keys.len() {
            set.states.take_accumulator(series).finish(aggregation, self.grid, &mut present, self.budget)?;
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
        !self.plan.pipeline.is_empty() || self.aggregation.unwrap.is_some() || self.counts_bytes()
    }

    pub(crate) fn new(
        aggregation: &'q RangeAggregation,
        outer_grouping: Option<&'q SeriesGrouping>,
        options: &crate::LogqlOptions,
    ) -> Result<RangeSampler<'q>, LogqlError> {
        let filters = aggregation.unwrap.iter().flat_map(|unwrap| &unwrap.filters);
        let cancellation = options.search_cancellation();
        let after: Result<Vec<_>, _> =
            filters.map(|filter| CompiledLabelFilter::new(filter, Some(&cancellation))).collect();
        let unwrap_filters = after.map_err(crate::LogqlParseError::without_position)?;
        let mut grouping = outer_grouping.or(aggregation.grouping.as_ref()).cloned();
        if aggregation.op == RangeOp::Absent {
            grouping = Some(SeriesGrouping::default());
        }

        let labels = grouping.as_ref().filter(|grouping| !grouping.without).map(|grouping| {
            let mut wanted = Vec::new();
            unwrap_filters.iter().for_each(|test| test.collect_labels(&mut wanted));
            // Filters on errors after `unwrap` may miss failed lines, because parsers stop once they found the other
            // labels.
            wanted.retain(|name| !is_error(name));
            wanted.extend(aggregation.unwrap.iter().map(|unwrap| unwrap.label.clone()));
            wanted.extend(grouping.labels.iter().cloned());
            wanted
        });
        let needs_line = matches!(aggregation.op, RangeOp::Bytes | RangeOp::BytesRate);
        let plan = LogPlan::new(&aggregation.log.stages, PlanOutput { needs_line, labels }, Some(options))?;
        Ok(RangeSampler { aggregation, plan, unwrap_filters, grouping, outer_grouping })
    }

    /// Returns whether only the windows that contain a row matter, and not its exact time.
    pub(super) fn needs_only_windows(&self) -> bool {
        !self.depends_on_order() && !self.plan.pipeline.may_read_time()
    }

    /// Returns what the aggregation needs of the rows within `times`.
    fn read(&self, times: TimeRange, options: &LogqlOptions) -> LogRead {
        let mut read = self.plan.read(&self.aggregation.log, times, options);
        read.selection.needs_lines = self.reads_lines();
        read.depends_on_tenant_label |= self.may_keep_tenant_label();

        // Structured metadata can replace a label of the stream that ends like this.
        let is_counted = |names: &&[String]| !names.iter().any(|name| name.ends_with(EXTRACTED_SUFFIX));
        let labels = CountedLabels(self.plan.pipeline.wanted_labels().filter(is_counted).map(Into::into));
        if !self.reads_lines() {
            read.selection.hints.counted_labels = Some(labels.clone());
        }
        if self.aggregation.unwrap.is_none() && self.plan.reads_only_classes() {
            read.selection.hints.summed_labels = Some(labels);
        }
        read
    }

    fn may_keep_tenant_label(&self) -> bool {
        let Some(wanted) = self.plan.pipeline.wanted_labels() else { return true };
        // See `series_of_row`.
        let failed_rows_keep_all = self.plan.pipeline.wants_errors() && self.outer_grouping.is_none();
        failed_rows_keep_all || wanted.iter().any(|name| name.contains(TENANT_LABEL))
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
        let named = |grouping: &SeriesGrouping| grouping.labels.iter().any(|label| label == name);
        match &self.grouping {
            Some(grouping) if !grouping.without => named(grouping),
            grouping => {
                let unwrapped = self.aggregation.unwrap.as_ref().is_some_and(|unwrap| unwrap.label == name);
                !unwrapped && grouping.as_ref().is_none_or(|grouping| !named(grouping))
            }
        }
    }

    /// Like `sample_row`, for a batch whose stages have run. Returns a sample for each of its rows that stays selected,
    /// or `None` if rows are counted.
    pub(super) fn sample_columns(&self, table: &mut RowTable<'_>) -> Result<Option<Vec<f64>>, BatchStop> {
        let Some(unwrap) = &self.aggregation.unwrap else {
            return self.counts_bytes().then(|| table.line_lengths()).transpose();
        };
        let parse = |text: &str| parse_unwrapped(text, unwrap);
        let values = table.unwrap_label(&unwrap.label, unwrap.conversion.is_none(), EXTRACTION_ERROR, &parse)?;
        for filter in &self.unwrap_filters {
            table.filter_label_texts(filter)?;
        }
        Ok(Some(values))
    }

    /// Returns the sample of a row; `None` if it is filtered out or has no value.
    pub(super) fn sample_row(&self, row: &mut PipelineRow<'_>) -> Result<Option<f64>, LogqlError> {
        if !self.plan.pipeline.run(row) {
            return Ok(None);
        }
        let mut value = if self.counts_bytes() { row.line.len() as f64 } else { 1.0 };
        if let Some(unwrap) = &self.aggregation.unwrap {
            let Some(text) = row.get(&unwrap.label).filter(|text| !text.is_empty()) else { return Ok(None) };
            match parse_unwrapped(text, unwrap) {
                Ok(number) => value = number,
                Err(why) => row.set_error(EXTRACTION_ERROR, why),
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
        None => quantity::parse_number(text),
        Some(UnwrapConversion::Bytes) => quantity::parse_bytes(text).map(|size| size as f64),
        Some(UnwrapConversion::Duration | UnwrapConversion::DurationSeconds) => {
            quantity::parse_go_duration(text).map(|ns| ns as f64 / 1e9)
        }
    }
}

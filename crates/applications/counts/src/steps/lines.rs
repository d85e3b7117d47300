//! Adds the lines of new objects to a count, and subtracts those of a delete request.

use crate::blocks::{CountSample, SampleChange, SampleEffect};
use crate::error::CountError;
use crate::figures::list_outputs;
use crate::keeper::CountKeeper;
use crate::reclaimed_blocks::find_reclaimed_times;
use crate::step_context::{NANOS_PER_MILLI, StepContext, StepResult, interval_at, parse_query};
use control::catalog::counts::{
    CountOutput, CountProgress, CountSource, IncompleteCause, MAX_COMPACTOR_WAIT, TimeSet, changes_counts,
};
use control::deletes::DeleteRequest;
use delete_filter::{HiddenRows, expired_requests};
use logql::ast::LogExpr;
use logql::{AdditiveQuery, LogqlExpr};
use model::duration::saturating_millis;
use model::labels::METRIC_NAME;
use model::{Labels, Signal, TimeRange};
use querier::{LineSumRequest, LineSums};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// About ten minutes of the largest package index, and some seconds of work.
pub const MAX_STEP_ROWS: u64 = 1 << 25;
const MAX_STEP_OBJECTS: usize = 256;
const MAX_EVALUATED_INTERVALS: i64 = 32;
/// A line can wait this long for its flush. If it had expired even before, it was never visible, and its earlier copy
/// may be counted and gone.
const MAX_FLUSH_DELAY_MS: i64 = 3_600_000;

pub struct LineStep<'a> {
    pub context: &'a StepContext,
    pub keeper: &'a CountKeeper,
    pub admitted: TenantAccess<ReadAccess>,
    pub progress: CountProgress,
}

/// Which lines are added up.
#[derive(Clone)]
pub(super) struct LineChoice {
    pub objects: Vec<String>,
    pub counted: Vec<String>,
    pub range: TimeRange,
    pub hidden: Vec<DeleteRequest>,
}

impl LineChoice {
    pub fn within(&self, lines: TimeRange) -> LineChoice {
        LineChoice { range: self.range.intersect(lines), ..self.clone() }
    }
}

impl LineStep<'_> {
    /// Counts the objects that arrived next.
    pub async fn add_lines(mut self) -> Result<StepResult, CountError> {
        let context = self.context;
        let (counted, new): (Vec<_>, Vec<_>) = context.sources().partition(|own| self.progress.has_counted(own));
        let (batch, _) = self.split_off_batch(new, |source| source.arrival);
        let flushes = batch.iter().map(|source| source.created_ms);
        let first_flush_ms = flushes.min().unwrap_or(0).min(context.now_ms);

        let visible = self.lines_visible_at(self.progress.started_ms.max(first_flush_ms - MAX_FLUSH_DELAY_MS));
        let times = batch.iter().fold(TimeRange::EMPTY, |all, own| all.union(own.times)).intersect(visible.range);
        let choice =
            LineChoice { objects: names_within(&batch, times), counted: names_within(&counted, times), ..visible };

        // Until then, an operator can raise the limits.
        let is_overdue = first_flush_ms.max(self.progress.started_ms) < self.overdue_ms();
        let mut change = SampleChange::default();
        let definition = self.progress.definition.clone();
        for (output, lines) in &list_outputs(&self.progress) {
            match self.sum_lines(parse_query(&definition, output)?, choice.within(*lines)).await {
                Ok(sums) => node::run_blocking(|| change.samples.extend(list_samples(output, sums))),
                Err(error) if error.is_too_costly() && is_overdue && context.accepts_losses() => {
                    self.mark_unread(times, IncompleteCause::TooCostly);
                }
                Err(error) => return Err(error),
            }
        }

        self.report_expired(&batch).await?;
        self.report_reclaimed(&change.samples);
        let unexpired = context.first_unexpired_line(&definition, context.now_ms)?;
        self.progress.first_kept_line = self.progress.first_kept_line.max(unexpired);
        self.progress.cursor = batch.last().map_or(self.progress.cursor, |last| last.arrival + 1);
        self.replace_former_samples(&mut change).await?;
        Ok(StepResult { sources: names_within(&batch, TimeRange::ALL), ..StepResult::new(self.progress, change) })
    }

    /// Subtracts the oldest lines of a request: the difference that hiding them makes to the counted objects.
    pub async fn subtract_lines(mut self, request: &DeleteRequest) -> Result<StepResult, CountError> {
        let context = self.context;
        let requested_ms = request.created.max(self.progress.started_ms);
        let visible = self.lines_visible_at(requested_ms);
        let start = self.progress.subtracted_until(request.version).unwrap_or(request.start);
        let rest = TimeRange::new(start, request.end).intersect(visible.range);
        let counted = context.sources().filter(|own| self.progress.has_counted(own) && own.times.overlaps(rest));
        let counted = Vec::from_iter(counted);

        // The step ends with an object, so it also gets on if all of them begin before it.
        let (batch, has_more) = self.split_off_batch(counted.clone(), |source| source.times.max);
        let end = if has_more { batch.last().map_or(rest.max, |last| last.times.max) } else { rest.max };
        let range = TimeRange::new(rest.min, end.min(rest.max));
        let before = LineChoice { objects: names_within(&counted, range), range, ..visible };
        let mut after = before.clone();
        after.hidden.push(request.clone());

        let deleted =
            if let Ok(LogqlExpr::Log(lines)) = logql::parse_stored(&request.query) { Some(lines) } else { None };
        let samples = self.find_differences(before, after, deleted.as_ref()).await?;
        self.report_unsubtracted(&samples, range);
        let change = SampleChange { samples, ..SampleChange::default() };
        if requested_ms < self.overdue_ms() {
            let kept = context.first_unexpired_line(&self.progress.definition, self.overdue_ms())?;
            let destroyed = range.intersect(TimeRange::new(1, kept.saturating_sub(1)));
            self.progress.mark_lines_incomplete(destroyed, IncompleteCause::NotSubtracted);
        }
        self.progress.set_subtracted(request.version, if range.max < rest.max { range.max + 1 } else { i64::MAX });
        Ok(StepResult::new(self.progress, change))
    }

    /// Samples that hide reclaimed ones are incomplete until a recount has compared them.
    fn report_reclaimed(&mut self, samples: &[CountSample]) {
        let reclaimed = find_reclaimed_times(self.context);
        let interval_ms = self.progress.definition.interval_ms;
        let hiding = samples.iter().filter(|sample| reclaimed.contains(sample.time_ms));
        let intervals: TimeSet =
            node::run_blocking(|| hiding.map(|own| interval_at(own.time_ms, interval_ms)).collect());
        self.progress.mark_times(&intervals, IncompleteCause::Expired);
    }

    /// Leaves to a recount what a subtraction of these lines cannot correct.
    fn report_unsubtracted(&mut self, samples: &[CountSample], lines: TimeRange) {
        let progress = &mut self.progress;
        let damaged = progress.recount.damaged_times();
        let unreachable = samples.iter().filter(|sample| damaged.contains(sample.time_ms));
        let intervals =
            TimeSet::from_iter(unreachable.map(|own| interval_at(own.time_ms, progress.definition.interval_ms)));
        progress.mark_times(&intervals, IncompleteCause::NotSubtracted);

        // The deleted lines may be those on which the query has failed.
        let deleted = progress.definition.intervals_of(Signal::Logs, lines);
        let failed = progress.marked_times(IncompleteCause::PipelineError).within(deleted);
        progress.recount.maybe_too_high.extend(failed.ranges());
    }

    /// Lines that a step has not read can be repeated by others, be deleted, or have negative values.
    fn mark_unread(&mut self, lines: TimeRange, cause: IncompleteCause) {
        self.progress.mark_lines_incomplete(lines, cause);
        self.progress.recount.maybe_too_high.insert(self.progress.definition.intervals_of(Signal::Logs, lines));
    }

    /// Compactors no longer wait for what was due before this time.
    fn overdue_ms(&self) -> i64 {
        self.context.now_ms - saturating_millis(MAX_COMPACTOR_WAIT)
    }

    /// Returns the first objects by some key, and whether there are more. Objects with the same key stay together.
    fn split_off_batch<'c>(
        &self,
        mut all: Vec<CountSource<'c>>,
        key: fn(&CountSource<'_>) -> i64,
    ) -> (Vec<CountSource<'c>>, bool) {
        all.sort_by_key(key);
        let halvings = self.context.halvings;
        let mut batch = Vec::new();
        let mut rows = 0;
        for same in all.chunk_by(|a, b| key(a) == key(b)) {
            if !batch.is_empty() && (rows >= MAX_STEP_ROWS >> halvings || batch.len() >= MAX_STEP_OBJECTS >> halvings) {
                return (batch, true);
            }
            rows += same.iter().map(|source| source.rows).sum::<u64>();
            batch.extend_from_slice(same);
        }
        (batch, false)
    }

    /// Returns a choice without objects, of the lines that had not expired at a time and are not subtracted.
    pub(super) fn lines_visible_at(&self, time_ms: i64) -> LineChoice {
        let StepContext { tenant, catalog, limits, .. } = self.context;
        let mut hidden = expired_requests(&limits.retention, Signal::Logs, time_ms);
        for request in catalog.deletes().tenant_requests(tenant) {
            if changes_counts(request) && self.progress.has_subtracted(request.version) {
                hidden.push(DeleteRequest::clone(request));
            }
        }
        let kept = TimeRange::new(limits.retention.oldest_time(Signal::Logs, time_ms), i64::MAX);
        LineChoice {
            objects: Vec::new(),
            counted: Vec::new(),
            range: kept.intersect(self.progress.line_times()),
            hidden,
        }
    }

    /// Compactors keep the lines of an object, and their earlier copies, only from its flush on and for a limited time.
    async fn report_expired(&mut self, batch: &[CountSource<'_>]) -> Result<(), CountError> {
        let context = self.context;
        let kept_since_ms = self.progress.started_ms.max(self.overdue_ms());
        for source in batch {
            let time_ms = source.created_ms.max(kept_since_ms);
            let unexpired = context.first_unexpired_line(&self.progress.definition, time_ms)?;
            let expired = source.times.intersect(TimeRange::new(i64::MIN, unexpired.saturating_sub(1)));
            if expired.is_empty() {
                continue;
            }
            let is_history = source.arrival <= self.progress.started_version.cast_signed();
            // The time of an import is that of its lines.
            let is_imported = context.catalog.block(source.name).is_some_and(|block| block.flushed.is_empty());
            if is_history || (source.created_ms < self.overdue_ms() && !is_imported) {
                self.progress.mark_lines_incomplete(expired, IncompleteCause::Expired);
                continue;
            }

            // Late lines are common beside a shorter retention that concerns none of them.
            let [all, unexpired] = [0, time_ms].map(|time_ms| {
                let visible = self.lines_visible_at(time_ms);
                let range = visible.range.intersect(expired);
                LineChoice { objects: names_within(&[*source], range), range, ..visible }
            });
            let differences = self.find_differences(all, unexpired, None).await?;
            for time_ms in BTreeSet::from_iter(differences.iter().map(|sample| sample.time_ms)) {
                self.progress.mark_incomplete(TimeRange::new(time_ms, time_ms), IncompleteCause::Expired);
            }
        }
        Ok(())
    }

    /// Returns what to subtract if only a part of some lines stays. The others must all match `removed`.
    async fn find_differences(
        &mut self,
        all: LineChoice,
        staying: LineChoice,
        removed: Option<&LogExpr>,
    ) -> Result<Vec<CountSample>, CountError> {
        let mut differences = Vec::new();
        let definition = self.progress.definition.clone();
        for (output, lines) in &list_outputs(&self.progress) {
            let mut query = parse_query(&definition, output)?;
            if let Some(removed) = removed {
                query = query.narrowed_to(removed);
            }
            let effect = SampleEffect::Subtract { can_be_negative: query.can_be_negative() };
            let before = self.sum_lines(query.clone(), all.within(*lines)).await?;
            if !before.series.is_empty() {
                let after = self.sum_lines(query, staying.within(*lines)).await?;
                differences.extend(node::run_blocking(|| list_differences(output, before, after, effect)));
            }
        }
        Ok(differences)
    }

    pub(super) async fn query_lines(&self, query: AdditiveQuery, choice: LineChoice) -> Result<LineSums, CountError> {
        let LineChoice { objects, counted, range, hidden } = choice;
        if objects.is_empty() || range.is_empty() {
            return Ok(LineSums::default());
        }
        let request = LineSumRequest {
            query,
            interval_ns: self.progress.definition.interval_ms * NANOS_PER_MILLI,
            includes_start: self.progress.definition.includes_start,
            max_intervals: (MAX_EVALUATED_INTERVALS >> self.context.halvings).max(1),
            catalog: self.context.catalog.clone(),
            objects,
            counted,
            range,
            hidden: Arc::new(HiddenRows::from_requests(&hidden)?),
        };
        Ok(self.keeper.querier.sum_lines(&self.admitted, request).await?)
    }

    /// Also reports the intervals that lack lines.
    async fn sum_lines(&mut self, query: AdditiveQuery, choice: LineChoice) -> Result<LineSums, CountError> {
        let sums = self.query_lines(query, choice).await?;
        if !sums.unreadable.is_empty() && !self.context.accepts_losses() {
            return Err(CountError::UnreadableLines);
        }

        for times in &sums.unreadable {
            self.mark_unread(*times, IncompleteCause::Unreadable);
        }
        for end_ms in sums.failed_intervals.iter().map(|end| end / NANOS_PER_MILLI) {
            self.progress.mark_incomplete(TimeRange::new(end_ms, end_ms), IncompleteCause::PipelineError);
        }
        Ok(sums)
    }
}

pub(super) fn names_within(sources: &[CountSource<'_>], times: TimeRange) -> Vec<String> {
    let within = sources.iter().filter(|source| !source.times.intersect(times).is_empty());
    within.map(|source| source.name.to_owned()).collect()
}

pub(super) fn list_samples(output: &CountOutput, sums: LineSums) -> impl Iterator<Item = CountSample> {
    sums.series.into_iter().flat_map(|series| {
        let named = series.labels().with(METRIC_NAME, &output.record);
        let labels = output.labels.iter().fold(named, |labels, (name, value)| labels.with(name, value));
        let effect = SampleEffect::Add;
        series.points.into_iter().map(move |(time_ms, value)| CountSample {
            labels: labels.clone(),
            time_ms,
            value,
            effect,
        })
    })
}

fn list_differences(output: &CountOutput, before: LineSums, after: LineSums, effect: SampleEffect) -> Vec<CountSample> {
    let after = add_up(list_samples(output, after));
    let mut differences = Vec::new();
    for (key, sum) in add_up(list_samples(output, before)) {
        let rest = after.get(&key).copied();
        if rest != Some(sum) {
            let (labels, time_ms) = key;
            differences.push(CountSample { labels, time_ms, value: sum - rest.unwrap_or(0.0), effect });
        }
    }
    differences
}

/// The labels of a rule can make several series equal.
fn add_up(samples: impl Iterator<Item = CountSample>) -> HashMap<(Labels, i64), f64> {
    let mut sums = HashMap::new();
    for sample in samples {
        *sums.entry((sample.labels, sample.time_ms)).or_default() += sample.value;
    }
    sums
}

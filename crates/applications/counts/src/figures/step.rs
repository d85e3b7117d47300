//! The step of the measured count. It computes the hours with new rows again, and changes the samples that differ.

mod kept_rows;
mod reads;
mod windows;

pub use kept_rows::are_samples_kept;

use super::answer::HOUR_MS;
use super::changes::{HourMeasurements, list_changes};
use super::former_method::is_of_former_method;
use super::hours::with_previous_hour;
use super::losses::{CostlyHours, MeasuringBacklog};
use super::pending::PendingRows;
use crate::blocks::layout::{CountSlice, list_slices};
use crate::blocks::{CountSample, SampleChange};
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::step_context::{NANOS_PER_MILLI, StepContext, StepResult, widen_to_intervals};
use bytes::Bytes;
use control::catalog::counts::{CountProgress, IncompleteCause, TimeSet};
use model::{Labels, SeriesSamples, Signal, TimeRange};
use querier::figure_names::{LINE_COUNT, MEASURED_COUNT, METRIC_NAMES, RESOURCE_METRIC_NAMES, SOURCE_METRIC_NAMES};
use reads::plan_measuring;
use requests::end_of_hour;
use std::collections::BTreeMap;
use windows::HourWindow;

/// Release 0.3.0 may not have measured the samples of the hours just before an upgrade.
const UNFINISHED_FORMER_MS: i64 = 2 * HOUR_MS;
const MAX_STEP_SAMPLES: usize = 1 << 22;

struct MeasuringStep<'a> {
    keeper: &'a CountKeeper,
    context: &'a StepContext,
    progress: CountProgress,
    backlog: MeasuringBacklog,
    /// Earlier lines may have expired.
    first_line_ms: i64,
    /// See [`HourMeasurements::former_until_ms`].
    former_until_ms: i64,
    /// Of both counts.
    slices: Vec<CountSlice>,
    windows: BTreeMap<i64, HourWindow>,
    new_samples: u64,
    /// The blocks of the last window, which the next one mostly needs too.
    loaded: BTreeMap<String, Bytes>,
    /// The hours that lack the samples of a damaged block of lines.
    unreadable_hours: TimeSet,
    costly_hours: CostlyHours,
}

impl CountKeeper {
    pub(crate) async fn measure_figures(
        &self,
        context: &StepContext,
        progress: CountProgress,
    ) -> Result<StepResult, CountError> {
        let StepContext { catalog, tenant, .. } = context;
        let pending = PendingRows::find(catalog, tenant).ok_or(CountError::Outdated)?;
        let mut step = MeasuringStep::new(self, context, &pending, progress)?;
        step.report_expired(&pending);
        step.choose_windows(&pending);

        let mut change = SampleChange::default();
        for window in std::mem::take(&mut step.windows).into_values() {
            if change.samples.len() < MAX_STEP_SAMPLES {
                change.samples.extend(step.compute_window(window).await?);
            } else {
                step.progress.mark_incomplete(window.changed, IncompleteCause::SeriesLimit);
            }
        }
        Ok(step.finish(change))
    }

    /// Measures incomplete hours of one day again.
    pub(crate) async fn measure_again(
        &self,
        context: &StepContext,
        progress: CountProgress,
        hours: &TimeSet,
    ) -> Result<StepResult, CountError> {
        let pending = PendingRows::find(&context.catalog, &context.tenant).ok_or(CountError::Outdated)?;
        let mut step = MeasuringStep::new(self, context, &pending, progress)?;
        let samples = step.recompute_hours(hours).await?;

        // After a failure, the next recount takes fewer hours, which may fit the limits.
        if let Some((_, error)) = step.costly_hours.failures.iter().find(|(ends, _)| ends.min < ends.max) {
            return Err(error.clone().into());
        }
        Ok(step.finish(SampleChange { samples, ..SampleChange::default() }))
    }
}

fn find_backlog(context: &StepContext, pending: &PendingRows<'_>, started_ms: i64) -> MeasuringBacklog {
    let slices = list_slices(&context.catalog, &context.tenant, MEASURED_COUNT);
    let first_flush_ms = pending.sources.iter().map(|source| source.created_ms).fold(context.now_ms, i64::min);
    MeasuringBacklog {
        measured_until_ms: slices.iter().map(|slice| slice.stored_times().max).fold(started_ms, i64::max),
        waited_ms: context.now_ms - first_flush_ms.max(started_ms),
    }
}

impl<'a> MeasuringStep<'a> {
    fn new(
        keeper: &'a CountKeeper,
        context: &'a StepContext,
        pending: &PendingRows<'_>,
        progress: CountProgress,
    ) -> Result<MeasuringStep<'a>, CountError> {
        let StepContext { catalog, tenant, .. } = context;
        let first_line = context.first_unexpired_line(&pending.lines.definition, context.now_ms)?;
        let mut last_former_ms = pending.lines.recount.former_method_until_ms.unwrap_or(0);
        if is_of_former_method(LINE_COUNT, &pending.lines.definition) {
            last_former_ms = end_of_hour(context.now_ms);
        }
        Ok(MeasuringStep {
            keeper,
            context,
            backlog: find_backlog(context, pending, progress.started_ms),
            // A longer retention brings no lines back.
            first_line_ms: first_line.max(pending.lines.first_kept_line) / NANOS_PER_MILLI,
            former_until_ms: last_former_ms - UNFINISHED_FORMER_MS,
            progress,
            slices: [LINE_COUNT, MEASURED_COUNT].map(|name| list_slices(catalog, tenant, name)).concat(),
            windows: BTreeMap::new(),
            new_samples: 0,
            loaded: BTreeMap::new(),
            unreadable_hours: pending.lines.recount.damaged_times(),
            costly_hours: CostlyHours::default(),
        })
    }

    fn finish(mut self, change: SampleChange) -> StepResult {
        let StepContext { catalog, tenant, name, .. } = self.context;
        for (mut ends, error) in self.costly_hours.failures {
            tracing::warn!(%tenant, count = name, %error, "counting failed for series or for cores and memory, retrying later");
            // An hour before the first sample lacks nothing, and no recount would take its mark away.
            let first_ms = catalog.count_sources(tenant, Signal::Metrics).map(|source| source.times.min).min();
            ends.min = ends.min.max(first_ms.map_or(ends.min, end_of_hour));
            if !ends.is_empty() {
                self.progress.mark_incomplete(ends, IncompleteCause::TooCostly);
            }
        }
        StepResult::new(self.progress, change)
    }

    /// Compactors do not keep metrics and spans for this count.
    fn report_expired(&mut self, pending: &PendingRows<'_>) {
        let StepContext { limits, now_ms, .. } = self.context;
        for signal in [Signal::Metrics, Signal::Traces] {
            let oldest_ms = limits.retention.oldest_time(signal, *now_ms) / signal.units_per_milli();
            if pending.sources.iter().any(|source| source.signal == signal)
                && let Some(ends) = self.backlog.find_expired_hours(oldest_ms, *now_ms)
            {
                self.progress.mark_incomplete(ends, IncompleteCause::Expired);
            }
        }
    }

    async fn compute_window(&mut self, window: HourWindow) -> Result<Vec<CountSample>, CountError> {
        let stored = self.read_stored(with_previous_hour(window.changed)).await?;
        let plan = plan_measuring(window.with_samples, window.with_lines, &stored);
        let series_ends = if self.new_samples > 0 {
            self.choose_series_hours(window.with_samples, &stored)
        } else {
            TimeRange::EMPTY
        };
        let (mut measured, is_complete) = self.measure(plan, series_ends).await?;
        if is_complete {
            measured.with_all_lines = self.with_kept_lines(window.with_lines);
            if !measured.with_all_lines.is_empty() && self.are_samples_kept(measured.with_all_lines) {
                measured.with_all_probes = measured.with_all_lines;
            }
            if !window.with_samples.is_empty() && self.are_samples_kept(window.with_samples) {
                measured.with_all_samples = window.with_samples;
            }
        }
        let mut changes = self.find_changes(stored, measured, window.changed).await?;

        // Differences to unreadable samples are unknown, so these hours are left to a recount.
        let lost = self.lost_hours();
        changes.retain(|sample| !lost.contains(sample.time_ms));
        let skipped = lost.within(widen_to_intervals(window.with_samples.union(window.with_lines), HOUR_MS));
        self.progress.mark_times(&skipped, IncompleteCause::Unreadable);
        Ok(changes)
    }

    /// Leaves out new samples that would hide higher reclaimed ones, whose rows may have expired.
    async fn find_changes(
        &self,
        stored: Vec<SeriesSamples>,
        measured: HourMeasurements,
        ends: TimeRange,
    ) -> Result<Vec<CountSample>, CountError> {
        let is_figure = |(labels, _): &(Labels, i64)| {
            let mut names = METRIC_NAMES.iter().chain(&SOURCE_METRIC_NAMES).chain(&RESOURCE_METRIC_NAMES);
            names.any(|name| *name == labels.metric_name())
        };
        let mut reclaimed = self.keeper.read_reclaimed(self.context, ends, is_figure).await?;
        if !reclaimed.is_empty() {
            for sample in CountSample::from_series(stored.clone()) {
                reclaimed.remove(&(sample.labels, sample.time_ms));
            }
        }

        let mut measured = HourMeasurements { former_until_ms: self.former_until_ms, ..measured };
        let compare = move || {
            requests::share_minutes_of_routers(&mut measured.sources);
            list_changes(stored, &measured, ends)
        };
        let mut changes = self.keeper.run_on_pool(compare).await;
        if !reclaimed.is_empty() {
            changes.retain(|new| reclaimed.get(&(new.labels.clone(), new.time_ms)).is_none_or(|old| new.value >= *old));
        }
        Ok(changes)
    }

    /// Hours that lack rows can only rise, and stay incomplete.
    async fn recompute_hours(&mut self, hours: &TimeSet) -> Result<Vec<CountSample>, CountError> {
        let ends = TimeRange::new(end_of_hour(hours.bounds().min), hours.bounds().max);
        let stored = self.read_stored(with_previous_hour(ends)).await?;
        let admitted = self.context.admit(&self.keeper.limits)?;
        let plan = plan_measuring(ends, ends, &stored);
        let series_ends = self.choose_series_hours(ends, &stored);
        let (mut measured, warnings) = self.read_rows(&admitted, plan, series_ends).await?;

        let mut whole = TimeSet::default();
        if warnings.is_empty() {
            whole = hours.without(&self.find_depleted_hours(ends));
        }
        if whole == *hours {
            measured.with_all_samples = ends;
            measured.with_all_lines = self.with_kept_lines(ends);
        }

        let mut changes = self.find_changes(stored, measured, ends).await?;
        self.progress.mark_complete(&whole);
        self.progress.recount.supersede_damaged(&whole);
        let known = hours.without(&self.lost_hours());
        changes.retain(|sample| known.contains(sample.time_ms));
        Ok(changes)
    }
}

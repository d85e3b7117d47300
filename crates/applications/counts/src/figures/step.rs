//! The step of the measured count. It computes the hours with new rows again, and changes the samples that differ.

use super::answer::{DAY_MS, HOUR_MS};
use super::changes::{HourMeasurements, list_changes};
use super::definitions::SERIES_HISTORY_MS;
use super::former_method::is_of_former_method;
use super::hours::{APPLICATION_LABEL, with_previous_hour};
use super::losses::{CostlyHours, MeasuringBacklog};
use super::pending::{PendingRows, times_in_millis};
use crate::blocks::layout::{CountSlice, list_slices};
use crate::blocks::partition_writer::read_samples;
use crate::blocks::{CountSample, SampleChange};
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::steps::{NANOS_PER_MILLI, StepContext, StepResult, interval_at, widen_to_intervals};
use bytes::Bytes;
use control::catalog::BlockEntry;
use control::catalog::counts::{CountProgress, CountSource, IncompleteCause, TimeSet};
use integrity::LoadedObject;
use model::{Labels, Reason, SeriesSamples, Signal, TimeRange};
use querier::QueryError;
use querier::figure_names::{FigureMetric, LINE_COUNT, MEASURED_COUNT, METRIC_NAMES};
use querier::figure_names::{RESOURCE_METRIC_NAMES, SOURCE_LABEL, SOURCE_METRIC_NAMES, SourceMetric};
use requests::{COUNTER_LOOKBACK_MS, HourlySeries, LINE_SOURCE, MAX_SAMPLE_GAP_MS, MeasuringPlan};
use requests::{end_of_hour, times_of_hours};
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

/// Older metrics and spans are not measured. It includes all of the previous month.
const MAX_MEASURED_AGE_MS: i64 = 62 * DAY_MS;
/// A step takes no further objects once it has this many windows.
const MAX_STEP_WINDOWS: usize = 8;
const MAX_STEP_SAMPLES: usize = 1 << 22;
/// A tenant with more new samples in a step has its series counted once an hour.
const MAX_RECOUNTED_SAMPLES: u64 = 1 << 20;

/// The ends of the hours that are computed together. They lie within a day.
#[derive(Clone, Copy)]
struct HourWindow {
    changed: TimeRange,
    /// The part of `changed` with new metrics or spans.
    with_samples: TimeRange,
    /// The part of `changed` with new or deleted lines.
    with_lines: TimeRange,
}

#[derive(Clone, Copy, PartialEq)]
enum HourChange {
    NewMetricsOrSpans,
    NewLines,
    /// Only the stored counts of lines can differ, so the hour takes no query.
    StoredCounts,
}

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
            former_until_ms: last_former_ms - 2 * HOUR_MS,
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

    fn choose_windows(&mut self, pending: &PendingRows<'_>) {
        for same in pending.sources[..pending.ready].chunk_by(|a, b| a.arrival == b.arrival) {
            if self.windows.len() >= MAX_STEP_WINDOWS {
                break;
            }
            for source in same {
                self.add_source(source);
                self.progress.cursor = source.arrival + 1;
            }
        }

        if pending.have_lines_changed() {
            for hours in pending.lines.recount.changed.ranges() {
                self.add_lines(pending.lines.definition.lines_of(hours), HourChange::NewLines);
            }
            let requests = self.context.catalog.deletes().tenant_requests(&self.context.tenant);
            for (version, _) in &pending.lines.subtracted {
                let request = requests.iter().find(|request| request.version == *version);
                match request {
                    Some(request) => self.add_lines(request.range(), HourChange::NewLines),
                    None => self.add_lines(TimeRange::ALL, HourChange::StoredCounts),
                }
            }

            // Counted lines can expire, and their delete requests can end, before this step has seen them.
            let has_cause = pending.sources[..pending.ready].iter().any(|source| source.signal == Signal::Logs);
            if pending.measured.error.is_some() {
                let first_line = (self.context.now_ms - MAX_MEASURED_AGE_MS) * NANOS_PER_MILLI;
                self.add_lines(TimeRange::new(first_line, i64::MAX), HourChange::StoredCounts);
            } else if !has_cause && pending.lines.subtracted.is_empty() {
                self.add_lines(TimeRange::ALL, HourChange::StoredCounts);
            }
        }
    }

    fn add_source(&mut self, source: &CountSource<'_>) {
        if source.signal == Signal::Logs {
            return self.add_lines(source.times, HourChange::NewLines);
        }

        // A sample changes the increase at the next one, and a span counts when it ends.
        let mut reach_ms = HOUR_MS;
        if source.signal == Signal::Metrics {
            reach_ms = COUNTER_LOOKBACK_MS;
            self.new_samples += source.rows;
        }
        let now_ms = self.context.now_ms;
        let times = times_in_millis(source.times, source.signal);
        let last_ms = times.max.saturating_add(reach_ms).min(times.max.clamp(now_ms, now_ms + HOUR_MS));
        // It also tells of the minutes before it.
        let first_ms = times.min.saturating_sub(MAX_SAMPLE_GAP_MS).max(now_ms - MAX_MEASURED_AGE_MS);
        self.add_times(TimeRange::new(first_ms, last_ms), HourChange::NewMetricsOrSpans);
    }

    fn add_lines(&mut self, lines: TimeRange, change: HourChange) {
        let times = times_in_millis(lines, Signal::Logs);
        let ends = TimeRange::new(times.min, end_of_hour(times.max) + HOUR_MS);
        for stored in Vec::from_iter(self.slices.iter().map(CountSlice::stored_times)) {
            self.add_times(ends.intersect(stored), change);
        }
    }

    fn add_times(&mut self, times: TimeRange, change: HourChange) {
        let StepContext { limits, now_ms, halvings, .. } = self.context;
        let first_ms = times.min.max(limits.retention.oldest_time(Signal::Metrics, *now_ms));
        if first_ms > times.max {
            return;
        }

        let empty =
            HourWindow { changed: TimeRange::EMPTY, with_samples: TimeRange::EMPTY, with_lines: TimeRange::EMPTY };
        for end_ms in (end_of_hour(first_ms)..=end_of_hour(times.max)).step_by(HOUR_MS as usize) {
            let window = self.windows.entry((end_ms - 1).div_euclid(DAY_MS >> halvings)).or_insert(empty);
            window.changed.include(end_ms);
            match change {
                HourChange::NewMetricsOrSpans => window.with_samples.include(end_ms),
                HourChange::NewLines => window.with_lines.include(end_ms),
                HourChange::StoredCounts => {}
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

    /// Returns the ends of those hours that have lost no line to a retention.
    fn with_kept_lines(&self, ends: TimeRange) -> TimeRange {
        let first_end_ms = end_of_hour(self.first_line_ms.max(0)) + HOUR_MS;
        ends.intersect(TimeRange::new(first_end_ms, i64::MAX))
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

    fn lost_hours(&self) -> TimeSet {
        self.progress.recount.damaged_times().ranges().chain(self.unreadable_hours.ranges()).collect()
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

    /// Returns the hours that no longer have all the rows on which their figures rest.
    fn find_depleted_hours(&self, ends: TimeRange) -> TimeSet {
        let StepContext { catalog, tenant, .. } = self.context;
        let depleted_of = |signal| self.context.find_depleted_intervals(&self.progress.definition, signal);
        let mut depleted = depleted_of(Signal::Metrics);
        depleted.extend(self.unreadable_hours.ranges());
        for end_ms in (ends.min..=ends.max).step_by(HOUR_MS as usize) {
            if !self.are_samples_kept(TimeRange::new(end_ms, end_ms)) {
                depleted.insert(interval_at(end_ms, HOUR_MS));
            }
        }

        // Spans expire early, which must not hold back the many tenants without any.
        let mut cells = catalog.count_blocks(tenant, MEASURED_COUNT).filter_map(|block| block.counts.as_ref());
        if cells.any(|cell| cell.metrics.iter().any(|name| name == FigureMetric::SpanRequests.name()))
            || catalog.count_sources(tenant, Signal::Traces).next().is_some()
            || !catalog.absent_row_times(tenant, Signal::Traces).is_empty()
        {
            depleted.extend(depleted_of(Signal::Traces).ranges());
        }

        depleted
    }

    /// Whether no sample that these hours rest on has expired or was deleted.
    fn are_samples_kept(&self, ends: TimeRange) -> bool {
        let StepContext { catalog, tenant, limits, now_ms, .. } = self.context;
        let times = TimeRange::new(ends.min - HOUR_MS - COUNTER_LOOKBACK_MS, ends.max);
        for request in catalog.deletes().tenant_requests(tenant) {
            if request.signal == Signal::Metrics && !request.is_whole_tenant() && request.range().overlaps(times) {
                return false;
            }
        }

        let shorter = delete_filter::expired_requests(&limits.retention, Signal::Metrics, *now_ms);
        let oldest_ms = limits.retention.oldest_time(Signal::Metrics, *now_ms);
        let unexpired_ms = shorter.iter().map(|request| request.end).fold(oldest_ms, i64::max);
        times.min > unexpired_ms
    }

    /// Also returns whether all rows could be read.
    async fn measure(
        &mut self,
        plan: MeasuringPlan,
        series_ends: TimeRange,
    ) -> Result<(HourMeasurements, bool), CountError> {
        let times = plan.samples.union(plan.lines);
        if times.is_empty() {
            return Ok((HourMeasurements::default(), true));
        }
        let admitted = self.context.admit(&self.keeper.limits)?;
        let (measured, error) = match self.read_rows(&admitted, plan, series_ends).await {
            Ok((measured, warnings)) if warnings.is_empty() => return Ok((measured, true)),
            Ok((measured, warnings)) => (measured, QueryError::new(Reason::Internal, warnings.join("; "))),
            Err(error) => (HourMeasurements::default(), error),
        };

        let error = CountError::from(error);
        let ends = TimeRange::new(end_of_hour(times.min), times.max);
        match self.backlog.choose_cause(&error) {
            Some(cause) if self.context.accepts_losses() => self.progress.mark_incomplete(ends, cause),
            _ => return Err(error),
        }
        Ok((measured, false))
    }

    /// Also returns warnings about rows that are lost.
    async fn read_rows(
        &mut self,
        admitted: &TenantAccess<ReadAccess>,
        plan: MeasuringPlan,
        series_ends: TimeRange,
    ) -> Result<(HourMeasurements, Vec<String>), QueryError> {
        let querier = &self.keeper.querier;
        let samples = plan.samples;
        let (sources, mut warnings) = requests::measure_sources(querier, admitted, plan, false).await?;
        let mut measured = HourMeasurements { sources, ..HourMeasurements::default() };
        if !samples.is_empty() {
            let read = requests::measure_resources(querier, admitted, samples).await;
            let ends = TimeRange::new(end_of_hour(samples.min), samples.max);
            let (resources, more) = self.costly_hours.skip_if_too_costly(ends, read)?;
            measured.resources = resources;
            warnings.extend(more);
        }
        if !series_ends.is_empty() {
            let read = self.count_series(admitted, series_ends).await;
            let (series, more) = self.costly_hours.skip_if_too_costly(series_ends, read)?;
            measured.series = series;
            warnings.extend(more);
        }
        Ok((measured, warnings))
    }

    async fn count_series(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        ends: TimeRange,
    ) -> Result<(HourlySeries, Vec<String>), QueryError> {
        fail::fail_point!("counts::costly_series", |_| Err(QueryError::new(Reason::Unprocessable, "a fail point")));
        let mut count_metrics = BTreeSet::new();
        for block in self.context.catalog.tenant_blocks(&self.context.tenant, Signal::Metrics).iter() {
            if let Some(cell) = &block.counts {
                count_metrics.extend(&cell.metrics);
            }
        }
        requests::count_hourly_series(&self.keeper.querier, admitted, ends, &count_metrics).await
    }

    /// Returns the ends of those hours whose series are counted. These only divide the tenant's usage, so they are not
    /// worth a long history.
    fn choose_series_hours(&self, mut ends: TimeRange, stored: &[SeriesSamples]) -> TimeRange {
        ends.min = ends.min.max(end_of_hour(self.progress.started_ms - SERIES_HISTORY_MS));
        if self.new_samples > MAX_RECOUNTED_SAMPLES {
            ends.min = ends.min.max(stored_times(stored, FigureMetric::Series).max + HOUR_MS);
        }
        ends
    }

    /// Includes the samples that queries hide, because a change is added to them too.
    async fn read_stored(&mut self, ends: TimeRange) -> Result<Vec<SeriesSamples>, CountError> {
        let all = self.slices.iter().flat_map(|slice| &slice.blocks).map(|block| &block.entry);
        let needed = Vec::from_iter(all.filter(|own| TimeRange::new(own.min, own.max).overlaps(ends)).cloned());
        self.loaded.retain(|name, _| needed.iter().any(|block| block.name == *name));

        let mut stored = Vec::new();
        for block in needed {
            match self.read_block(&block, ends).await {
                Err(error) if error.is_lost_block() => return Err(self.keeper.report_lost_block(&block, error).await),
                series => stored.extend(series?),
            }
        }
        Ok(stored)
    }

    async fn read_block(&mut self, block: &BlockEntry, ends: TimeRange) -> Result<Vec<SeriesSamples>, CountError> {
        let name = block.name.clone();
        let data = match self.loaded.remove(&name) {
            Some(data) => data,
            None => self.keeper.store.get(&name).await?,
        };
        self.loaded.insert(name.clone(), data.clone());

        let tenant = self.context.tenant.clone();
        self.keeper.run_on_pool(move || read_samples(&tenant, LoadedObject { name, data }, ends)).await
    }
}

/// Takes the ends of hours. Lines are read only where their count has found requests.
fn plan_measuring(with_samples: TimeRange, with_lines: TimeRange, stored: &[SeriesSamples]) -> MeasuringPlan {
    let mut applications = BTreeSet::new();
    let mut with_requests = TimeRange::EMPTY;
    for series in stored {
        let labels = series.labels();
        if labels.metric_name() != SourceMetric::Requests.name() || labels.value(SOURCE_LABEL) != LINE_SOURCE {
            continue;
        }
        for end_ms in series.times.iter().filter(|end_ms| with_lines.contains(**end_ms)) {
            with_requests.include(*end_ms);
        }
        applications.insert(labels.value(APPLICATION_LABEL).to_owned());
    }
    MeasuringPlan {
        samples: times_of_hours(with_samples),
        counter_lookback_ms: Some(COUNTER_LOOKBACK_MS),
        lines: times_of_hours(with_requests),
        line_applications: Some(applications),
    }
}

fn stored_times(stored: &[SeriesSamples], metric: FigureMetric) -> TimeRange {
    let mut times = TimeRange::EMPTY;
    for series in stored.iter().filter(|series| series.labels().metric_name() == metric.name()) {
        for time_ms in series.times.iter() {
            times.include(*time_ms);
        }
    }
    times
}

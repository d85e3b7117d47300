//! The step of the measured count. It computes the hours with new rows again, and changes the samples that differ.

use super::answer::{DAY_MS, HOUR_MS};
use super::definitions::SERIES_HISTORY_MS;
use super::hours::{APPLICATION_LABEL, HourSamples, group_by_application, list_hours, with_previous_hour};
use super::losses::{MeasuringBacklog, ignore_verdicts};
use super::pending::{PendingRows, times_in_millis};
use crate::blocks::layout::{CountSlice, list_slices};
use crate::blocks::partition_writer::read_samples;
use crate::blocks::{CountSample, SampleChange, SampleEffect};
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::steps::{NANOS_PER_MILLI, StepContext, StepResult, interval_at, times_before, widen_to_intervals};
use bytes::Bytes;
use control::catalog::BlockEntry;
use control::catalog::counts::{CountProgress, CountSource, IncompleteCause, TimeSet};
use integrity::LoadedObject;
use model::labels::METRIC_NAME;
use model::{Labels, Reason, SeriesSamples, Signal, TimeRange};
use querier::QueryError;
use querier::figure_names::{FigureMetric, LINE_COUNT, MEASURED_COUNT, METRIC_NAMES};
use requests::{COUNTER_LOOKBACK_MS, MeasuredHours, end_of_hour};
use std::collections::{BTreeMap, BTreeSet};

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
    measured: TimeRange,
    /// The part of `changed` with new rows of any signal.
    with_new_rows: TimeRange,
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
    /// Earlier lines had expired when counting began.
    first_line_ms: i64,
    /// Of both counts.
    slices: Vec<CountSlice>,
    windows: BTreeMap<i64, HourWindow>,
    new_samples: u64,
    /// The blocks of the last window, which the next one mostly needs too.
    loaded: BTreeMap<String, Bytes>,
    /// The hours that lack the samples of a damaged block of lines, or of a block that this step has skipped.
    unreadable_hours: TimeSet,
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
        Ok(StepResult::new(step.progress, change))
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
        step.first_line_ms = context.first_unexpired_line(&pending.lines.definition, context.now_ms)? / NANOS_PER_MILLI;
        let samples = step.recompute_hours(hours).await?;
        Ok(StepResult::new(step.progress, SampleChange { samples, ..SampleChange::default() }))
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
        let first_line = context.first_unexpired_line(&pending.lines.definition, pending.lines.started_ms)?;
        Ok(MeasuringStep {
            keeper,
            context,
            backlog: find_backlog(context, pending, progress.started_ms),
            first_line_ms: first_line / NANOS_PER_MILLI,
            progress,
            slices: [LINE_COUNT, MEASURED_COUNT].map(|name| list_slices(catalog, tenant, name)).concat(),
            windows: BTreeMap::new(),
            new_samples: 0,
            loaded: BTreeMap::new(),
            unreadable_hours: pending.lines.recount.damaged_times(),
        })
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
                self.add_lines(request.map_or(TimeRange::ALL, |request| request.range()), HourChange::StoredCounts);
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
        self.add_times(
            TimeRange::new(times.min.max(now_ms - MAX_MEASURED_AGE_MS), last_ms),
            HourChange::NewMetricsOrSpans,
        );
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
            HourWindow { changed: TimeRange::EMPTY, measured: TimeRange::EMPTY, with_new_rows: TimeRange::EMPTY };
        for end_ms in (end_of_hour(first_ms)..=end_of_hour(times.max)).step_by(HOUR_MS as usize) {
            let window = self.windows.entry((end_ms - 1).div_euclid(DAY_MS >> halvings)).or_insert(empty);
            window.changed.include(end_ms);
            if change != HourChange::StoredCounts {
                window.with_new_rows.include(end_ms);
            }
            if change == HourChange::NewMetricsOrSpans {
                window.measured.include(end_ms);
            }
        }
    }

    async fn compute_window(&mut self, mut window: HourWindow) -> Result<Vec<CountSample>, CountError> {
        let stored = self.read_stored(with_previous_hour(window.changed)).await?;

        // Late lines can show that an application was not down.
        let down = stored_times(&stored, FigureMetric::DownSeconds).intersect(window.with_new_rows);
        let has_new_rows = !window.measured.is_empty();
        if !down.is_empty() && down.max > self.context.now_ms - MAX_MEASURED_AGE_MS {
            window.measured = window.measured.union(down);
        }

        let (mut measured, is_complete) = self.measure(window.measured).await?;
        ignore_verdicts(&times_before(self.first_line_ms + 1).into(), &mut measured);
        if has_new_rows && self.new_samples > 0 {
            self.add_series(window.measured, &stored, &mut measured).await?;
        }

        let has_all_samples = is_complete && self.are_samples_kept(window.changed);
        let mut changes = self.find_changes(stored, measured, window.changed, has_all_samples).await?;

        // Differences to unreadable samples are unknown, so these hours are left to a recount.
        let lost = self.lost_hours();
        changes.retain(|sample| !lost.contains(sample.time_ms));
        let skipped = lost.within(widen_to_intervals(window.with_new_rows, HOUR_MS));
        self.progress.mark_times(&skipped, IncompleteCause::Unreadable);
        Ok(changes)
    }

    /// Leaves out new samples that would hide higher reclaimed ones, whose rows may have expired.
    async fn find_changes(
        &self,
        stored: Vec<SeriesSamples>,
        measured: MeasuredHours,
        ends: TimeRange,
        has_all_samples: bool,
    ) -> Result<Vec<CountSample>, CountError> {
        let is_figure = |key: &(Labels, i64)| METRIC_NAMES.contains(&key.0.metric_name());
        let mut reclaimed = self.keeper.read_reclaimed(self.context, ends, is_figure).await?;
        if !reclaimed.is_empty() {
            for sample in CountSample::from_series(stored.clone()) {
                reclaimed.remove(&(sample.labels, sample.time_ms));
            }
        }

        let mut changes = self.keeper.run_on_pool(move || list_changes(stored, measured, ends, has_all_samples)).await;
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
        let (mut measured, warnings) = requests::measure_hours(&self.keeper.querier, &admitted, ends).await?;

        let mut whole = TimeSet::default();
        if warnings.is_empty() {
            whole = hours.without(&self.find_depleted_hours(ends, &measured));
        }
        ignore_verdicts(&hours.without(&whole), &mut measured);
        self.add_series(ends, &stored, &mut measured).await?;

        let has_all_samples = whole == *hours;
        let mut changes = self.find_changes(stored, measured, ends, has_all_samples).await?;
        self.progress.mark_complete(&whole);
        self.progress.recount.supersede_damaged(&whole);
        let known = hours.without(&self.lost_hours());
        changes.retain(|sample| known.contains(sample.time_ms));
        Ok(changes)
    }

    /// Returns the hours that no longer have all the rows on which their figures rest.
    fn find_depleted_hours(&self, ends: TimeRange, measured: &MeasuredHours) -> TimeSet {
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

        // Lines matter only where they could refute downtime.
        let mut without_lines = depleted_of(Signal::Logs);
        without_lines.insert(times_before(self.first_line_ms));
        for (end_ms, hour) in measured.values().flatten() {
            let times = interval_at(*end_ms, HOUR_MS);
            if hour.down_seconds > 0.0 && without_lines.overlaps(times) {
                depleted.insert(times);
            }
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
    async fn measure(&mut self, ends: TimeRange) -> Result<(MeasuredHours, bool), CountError> {
        if ends.is_empty() {
            return Ok((MeasuredHours::new(), true));
        }
        let admitted = self.context.admit(&self.keeper.limits)?;
        let (hours, error) = match requests::measure_hours(&self.keeper.querier, &admitted, ends).await {
            Ok((hours, warnings)) if warnings.is_empty() => return Ok((hours, true)),
            Ok((hours, warnings)) => (hours, QueryError::new(Reason::Internal, warnings.join("; "))),
            Err(error) => (MeasuredHours::new(), error),
        };

        let error = CountError::from(error);
        match self.backlog.choose_cause(&error) {
            Some(cause) if self.context.accepts_losses() => self.progress.mark_incomplete(ends, cause),
            _ => return Err(error),
        }
        Ok((hours, false))
    }

    /// Series only divide the tenant's usage, so they are worth neither history nor a failed step.
    async fn add_series(
        &self,
        mut ends: TimeRange,
        stored: &[SeriesSamples],
        measured: &mut MeasuredHours,
    ) -> Result<(), CountError> {
        ends.min = ends.min.max(end_of_hour(self.progress.started_ms - SERIES_HISTORY_MS));
        if self.new_samples > MAX_RECOUNTED_SAMPLES {
            ends.min = ends.min.max(stored_times(stored, FigureMetric::Series).max + HOUR_MS);
        }
        if ends.is_empty() {
            return Ok(());
        }

        let admitted = self.context.admit(&self.keeper.limits)?;
        let mut count_metrics = BTreeSet::new();
        for block in self.context.catalog.tenant_blocks(&self.context.tenant, Signal::Metrics).iter() {
            if let Some(cell) = &block.counts {
                count_metrics.extend(&cell.metrics);
            }
        }

        match requests::count_hourly_series(&self.keeper.querier, &admitted, ends, &count_metrics).await {
            Ok(counted) => {
                for (name, hours) in counted {
                    let own = measured.entry(name).or_default();
                    for (end_ms, hour) in hours {
                        own.entry(end_ms).or_default().series = hour.series;
                    }
                }
            }
            Err(error) => tracing::debug!(tenant = %self.context.tenant, %error, "cannot count series by application"),
        }
        Ok(())
    }

    /// Includes the samples that queries hide, because a change is added to them too.
    async fn read_stored(&mut self, ends: TimeRange) -> Result<Vec<SeriesSamples>, CountError> {
        let all = self.slices.iter().flat_map(|slice| &slice.blocks).map(|block| &block.entry);
        let needed = Vec::from_iter(all.filter(|own| TimeRange::new(own.min, own.max).overlaps(ends)).cloned());
        self.loaded.retain(|name, _| needed.iter().any(|block| block.name == *name));

        let mut stored = Vec::new();
        for block in needed {
            match self.read_block(&block, ends).await {
                // Older members cannot set a block aside.
                Err(error) if error.is_lost_block() && !self.context.may_recount && self.context.accepts_losses() => {
                    let hours = block.counted_times().intersect(widen_to_intervals(ends, HOUR_MS));
                    self.progress.mark_times(&hours.into(), IncompleteCause::Unreadable);
                    self.unreadable_hours.insert(hours);
                }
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

fn stored_times(stored: &[SeriesSamples], metric: FigureMetric) -> TimeRange {
    let mut times = TimeRange::EMPTY;
    for series in stored.iter().filter(|series| series.labels().metric_name() == metric.name()) {
        for time_ms in series.times.iter() {
            times.include(*time_ms);
        }
    }
    times
}

fn list_changes(
    stored: Vec<SeriesSamples>,
    measured: MeasuredHours,
    ends: TimeRange,
    has_all_samples: bool,
) -> Vec<CountSample> {
    let mut applications = group_by_application(stored);
    for name in measured.keys() {
        applications.entry(name.clone()).or_default();
    }

    let mut changes = Vec::new();
    for (name, series) in applications {
        let labels = METRIC_NAMES.map(|metric| Labels::from_pairs([(METRIC_NAME, metric), (APPLICATION_LABEL, &name)]));
        let hours = list_hours(&series, with_previous_hour(ends));
        let mut previous = hours[0];
        for (before, end_ms) in hours[1..].iter().zip((ends.min..).step_by(HOUR_MS as usize)) {
            let mut hour = *before;
            if let Some(found) = measured.get(&name).and_then(|own| own.get(&end_ms)) {
                hour.update(found, has_all_samples);
            }
            hour.choose_requests(&previous);
            add_differences(before, &hour, &labels, end_ms, &mut changes);
            previous = hour;
        }
    }
    changes
}

fn add_differences(
    before: &HourSamples,
    after: &HourSamples,
    labels: &[Labels],
    time_ms: i64,
    changes: &mut Vec<CountSample>,
) {
    for (metric, labels) in labels.iter().enumerate() {
        let (value, effect) = match (before.0[metric], after.0[metric]) {
            (old, Some(new)) if old != Some(new) => (new - old.unwrap_or(0.0), SampleEffect::Add),
            (Some(old), None) => (old, SampleEffect::Subtract { can_be_negative: false }),
            _ => continue,
        };
        changes.push(CountSample { labels: labels.clone(), time_ms, value, effect });
    }
}

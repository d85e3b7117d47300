//! The step of the measured count. It computes the hours with new rows again, and changes the samples that differ.

use super::answer::{DAY_MS, HOUR_MS};
use super::definitions::SERIES_HISTORY_MS;
use super::hours::{APPLICATION_LABEL, HourSamples, group_by_application, list_hours, with_previous_hour};
use super::losses::{MeasuringBacklog, ignore_verdicts_before};
use super::pending::{PendingRows, times_in_millis};
use crate::blocks::layout::{CountSlice, list_slices};
use crate::blocks::{CountSample, SampleChange, SampleEffect};
use crate::error::CountError;
use crate::keeper::CountKeeper;
use crate::steps::{NANOS_PER_MILLI, StepContext, StepResult};
use block::SegmentReader;
use bytes::Bytes;
use control::catalog::counts::{CountProgress, CountSource, IncompleteCause};
use integrity::LoadedObject;
use metrics::MetricPartReader;
use model::labels::METRIC_NAME;
use model::{Labels, Reason, SeriesSamples, Signal, TenantId, TimeRange};
use querier::figure_names::{FigureMetric, LINE_COUNT, MEASURED_COUNT, METRIC_NAMES};
use querier::{COUNTER_LOOKBACK_MS, MeasuredHours, QueryError, end_of_hour};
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
}

impl CountKeeper {
    pub(crate) async fn measure_figures(
        &self,
        context: &StepContext,
        progress: CountProgress,
    ) -> Result<StepResult, CountError> {
        let StepContext { catalog, tenant, .. } = context;
        let pending = PendingRows::find(catalog, tenant).ok_or(CountError::Outdated)?;
        let first_line = context.first_unexpired_line(&pending.lines.definition, pending.lines.started_ms)?;
        let mut step = MeasuringStep {
            keeper: self,
            context,
            backlog: find_backlog(context, &pending, progress.started_ms),
            first_line_ms: first_line / NANOS_PER_MILLI,
            progress,
            slices: [LINE_COUNT, MEASURED_COUNT].map(|name| list_slices(catalog, tenant, name)).concat(),
            windows: BTreeMap::new(),
            new_samples: 0,
            loaded: BTreeMap::new(),
        };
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
}

fn find_backlog(context: &StepContext, pending: &PendingRows<'_>, started_ms: i64) -> MeasuringBacklog {
    let slices = list_slices(&context.catalog, &context.tenant, MEASURED_COUNT);
    let first_flush_ms = pending.sources.iter().map(|source| source.created_ms).fold(context.now_ms, i64::min);
    MeasuringBacklog {
        measured_until_ms: slices.iter().map(|slice| slice.stored_times().max).fold(started_ms, i64::max),
        waited_ms: context.now_ms - first_flush_ms.max(started_ms),
    }
}

impl MeasuringStep<'_> {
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
        let (stored, lost) = self.read_stored(with_previous_hour(window.changed)).await?;

        // Late lines can show that an application was not down.
        let down = stored_times(&stored, FigureMetric::DownSeconds).intersect(window.with_new_rows);
        let has_new_rows = !window.measured.is_empty();
        if !down.is_empty() && down.max > self.context.now_ms - MAX_MEASURED_AGE_MS {
            window.measured = window.measured.union(down);
        }

        let (mut measured, is_complete) = self.measure(window.measured).await?;
        ignore_verdicts_before(self.first_line_ms, &mut measured);
        if has_new_rows && self.new_samples > 0 {
            self.add_series(window.measured, &stored, &mut measured).await?;
        }

        let has_all_samples = is_complete && self.are_samples_kept(window.changed);
        let mut changes =
            self.keeper.run_on_pool(move || list_changes(stored, measured, window.changed, has_all_samples)).await;
        if !lost.is_empty() {
            changes.retain(|sample| !lost.contains(sample.time_ms));
            self.progress.mark_incomplete(lost, IncompleteCause::Unreadable);
        }
        Ok(changes)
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
        let (hours, error) = match self.keeper.querier.measure_hours(&admitted, ends).await {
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

        match self.keeper.querier.count_hourly_series(&admitted, ends, &count_metrics).await {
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
    /// Also returns the times of lost blocks.
    async fn read_stored(&mut self, ends: TimeRange) -> Result<(Vec<SeriesSamples>, TimeRange), CountError> {
        let mut needed = BTreeMap::new();
        for block in self.slices.iter().flat_map(|slice| &slice.blocks) {
            let times = TimeRange::new(block.entry.min, block.entry.max).intersect(ends);
            if !times.is_empty() {
                needed.insert(block.entry.name.clone(), times);
            }
        }
        self.loaded.retain(|name, _| needed.contains_key(name));

        let mut stored = Vec::new();
        let mut lost = TimeRange::EMPTY;
        for (name, times) in needed {
            match self.read_block(name, ends).await {
                Ok(series) => stored.extend(series),
                Err(error) if error.is_lost_block() && self.context.accepts_losses() => lost = lost.union(times),
                Err(error) => return Err(error),
            }
        }
        Ok((stored, lost))
    }

    async fn read_block(&mut self, name: String, ends: TimeRange) -> Result<Vec<SeriesSamples>, CountError> {
        let data = match self.loaded.remove(&name) {
            Some(data) => data,
            None => self.keeper.store.get(&name).await?,
        };
        self.loaded.insert(name.clone(), data.clone());

        let tenant = self.context.tenant.clone();
        self.keeper.run_on_pool(move || decode_block(&tenant, name, data, ends)).await
    }
}

fn decode_block(
    tenant: &TenantId,
    name: String,
    data: Bytes,
    ends: TimeRange,
) -> Result<Vec<SeriesSamples>, CountError> {
    let reader = SegmentReader::open(LoadedObject { name: name.clone(), data })?;
    let sections = reader.tenant_sections(tenant).ok_or(CountError::Upload(name))?;
    let mut all = Vec::new();
    for series in MetricPartReader::open(sections)?.select(&[], ends)? {
        all.push(series?);
    }
    Ok(all)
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

//! Tells which hours still have all the rows on which their figures rest. Only these can fall.

use super::MeasuringStep;
use crate::figures::answer::HOUR_MS;
use crate::step_context::{StepContext, interval_at};
use control::catalog::Catalog;
use control::catalog::counts::TimeSet;
use model::{Signal, TenantId, TimeRange};
use querier::figure_names::{FigureMetric, MEASURED_COUNT};
use requests::{COUNTER_LOOKBACK_MS, end_of_hour};
use tenancy::RetentionSettings;

impl MeasuringStep<'_> {
    /// Returns the ends of those hours that have lost no line to a retention.
    pub(super) fn with_kept_lines(&self, ends: TimeRange) -> TimeRange {
        let first_end_ms = end_of_hour(self.first_line_ms.max(0)) + HOUR_MS;
        ends.intersect(TimeRange::new(first_end_ms, i64::MAX))
    }

    pub(super) fn lost_hours(&self) -> TimeSet {
        self.progress.recount.damaged_times().ranges().chain(self.unreadable_hours.ranges()).collect()
    }

    /// Returns the hours that no longer have all the rows on which their figures rest.
    pub(super) fn find_depleted_hours(&self, ends: TimeRange) -> TimeSet {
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

    pub(super) fn are_samples_kept(&self, ends: TimeRange) -> bool {
        let StepContext { catalog, tenant, limits, now_ms, .. } = self.context;
        are_samples_kept(catalog, tenant, &limits.retention, *now_ms, ends)
    }
}

/// Whether no sample that the hours with these ends rest on has expired or was deleted.
pub fn are_samples_kept(
    catalog: &Catalog,
    tenant: &TenantId,
    retention: &RetentionSettings,
    now_ms: i64,
    ends: TimeRange,
) -> bool {
    let times = TimeRange::new(ends.min - HOUR_MS - COUNTER_LOOKBACK_MS, ends.max);
    for request in catalog.deletes().tenant_requests(tenant) {
        if request.signal == Signal::Metrics && !request.is_whole_tenant() && request.range().overlaps(times) {
            return false;
        }
    }

    let shorter = delete_filter::expired_requests(retention, Signal::Metrics, now_ms);
    let oldest_ms = retention.oldest_time(Signal::Metrics, now_ms);
    let unexpired_ms = shorter.iter().map(|request| request.end).fold(oldest_ms, i64::max);
    times.min > unexpired_ms
}

//! What all steps of counts take and return.

use crate::blocks::SampleChange;
use crate::error::CountError;
use control::catalog::Catalog;
use control::catalog::counts::{CountDefinition, CountOutput, CountProgress, CountSource, TimeSet};
use delete_filter::{HiddenRows, expired_requests};
use logql::AdditiveQuery;
use model::{Signal, TenantId, TimeRange};
use std::sync::Arc;
use tenancy::{LimitTable, ReadAccess, RequestCaller, TenancyError, TenantAccess, TenantLimits};

pub const NANOS_PER_MILLI: i64 = 1_000_000;
/// A store can lack an object for a moment, so what cannot be read is left to a recount only after this many failures.
const ATTEMPTS_BEFORE_LOSS: u32 = 5;

/// What a step is planned and computed from.
#[derive(Clone)]
pub struct StepContext {
    pub tenant: TenantId,
    /// Of the count.
    pub name: String,
    pub catalog: Arc<Catalog>,
    pub limits: Arc<TenantLimits>,
    pub now_ms: i64,
    /// How often the step has failed in a row.
    pub failures: u32,
    /// How often the size of a step is halved, because larger ones have failed.
    pub halvings: u32,
}

/// How long new lines may wait, so that a count does not rewrite its blocks after each flush.
#[derive(Debug, Clone, Copy)]
pub struct StepPacing {
    /// For the lines of an open interval.
    pub max_delay_ms: i64,
    /// Whether the last step was too recent for its cost. Only a full step is then worth it.
    pub is_resting: bool,
}

pub struct StepResult {
    pub progress: CountProgress,
    /// The objects that the cursor passes.
    pub sources: Vec<String>,
    pub change: SampleChange,
    /// Whether it ends the count.
    pub is_last: bool,
    /// Whether a recount has missed lines that can come back.
    pub has_unread_lines: bool,
}

impl StepResult {
    pub fn new(progress: CountProgress, change: SampleChange) -> StepResult {
        StepResult { progress, sources: Vec::new(), change, is_last: false, has_unread_lines: false }
    }
}

impl StepContext {
    pub fn progress(&self) -> Option<&CountProgress> {
        self.catalog.count_progress(&self.tenant, &self.name)
    }

    /// Whether the step reports what it cannot read, and goes on, instead of failing again.
    pub fn accepts_losses(&self) -> bool {
        self.failures >= ATTEMPTS_BEFORE_LOSS
    }

    pub fn has_samples(&self) -> bool {
        self.catalog.count_blocks(&self.tenant, &self.name).next().is_some()
    }

    /// The tenant's objects with lines.
    pub fn sources(&self) -> impl Iterator<Item = CountSource<'_>> {
        self.catalog.count_sources(&self.tenant, Signal::Logs)
    }

    /// Returns the intervals that have lost rows of a signal, to an expiry or otherwise.
    pub fn find_depleted_intervals(&self, definition: &CountDefinition, signal: Signal) -> TimeSet {
        let mut absent = self.catalog.absent_row_times(&self.tenant, signal);
        absent.insert(times_before(self.limits.retention.oldest_time(signal, self.now_ms)));
        absent.ranges().map(|rows| definition.intervals_of(signal, rows)).collect()
    }

    pub fn admit(&self, limits: &LimitTable) -> Result<TenantAccess<ReadAccess>, CountError> {
        Ok(admit_trusted_read(limits, &self.tenant)?.for_own_reads())
    }

    /// Returns the time of the first line from which on a count's lines have all been kept until `now_ms`.
    pub fn first_unexpired_line(&self, definition: &CountDefinition, now_ms: i64) -> Result<i64, CountError> {
        let retention = &self.limits.retention;
        let shorter = HiddenRows::from_requests(&expired_requests(retention, Signal::Logs, now_ms))?;
        let mut first = retention.oldest_time(Signal::Logs, now_ms);
        for output in &definition.outputs {
            for (_, expired) in shorter.overlapping_selections(parse_query(definition, output)?.matchers()) {
                first = first.max(expired.max + 1);
            }
        }
        Ok(first)
    }
}

pub fn times_before(time: i64) -> TimeRange {
    TimeRange::new(i64::MIN, time.saturating_sub(1))
}

/// Returns the intervals that have some of these milliseconds.
pub fn widen_to_intervals(times: TimeRange, interval_ms: i64) -> TimeRange {
    CountDefinition::new(interval_ms, Vec::new()).intervals_of(Signal::Metrics, times)
}

pub fn interval_at(time_ms: i64, interval_ms: i64) -> TimeRange {
    widen_to_intervals(TimeRange::new(time_ms, time_ms), interval_ms)
}

/// Admits a read that Ouro makes itself, or whose rights the caller has checked.
pub fn admit_trusted_read(limits: &LimitTable, tenant: &TenantId) -> Result<TenantAccess<ReadAccess>, TenancyError> {
    // A caller that names one tenant gets exactly one admission.
    Ok(tenancy::admit_reads(limits, &RequestCaller::trusted_for(tenant.as_str()))?.remove(0))
}

pub(crate) fn parse_query(definition: &CountDefinition, output: &CountOutput) -> Result<AdditiveQuery, CountError> {
    Ok(logql::check_additive(
        &logql::parse_stored(&output.expr)?,
        definition.interval_ms.saturating_mul(NANOS_PER_MILLI),
    )?)
}

/// Tells the measured figures which hours of lines have changed without a new object.
pub fn record_change(progress: &mut CountProgress, change: &SampleChange) {
    let interval_ms = progress.definition.interval_ms;
    let added = change.samples.iter().map(|sample| interval_at(sample.time_ms, interval_ms));
    progress.recount.changed.extend(change.cleared.ranges().chain(added));
}

//! Finds the rows that the measured count has not seen.
//!
//! Its cursor passes the objects of all signals, and never those with lines that the count of lines still lacks.

use crate::step_context::{StepContext, StepPacing};
use control::catalog::Catalog;
use control::catalog::counts::{CountProgress, CountSource};
use model::{Signal, TenantId, TimeRange};
use querier::figure_names::{LINE_COUNT, MEASURED_COUNT};
use requests::end_of_hour;

pub struct PendingRows<'c> {
    pub lines: &'c CountProgress,
    pub measured: &'c CountProgress,
    /// In the order of their arrival.
    pub sources: Vec<CountSource<'c>>,
    /// How many of them arrived before the first uncounted lines.
    pub ready: usize,
}

impl<'c> PendingRows<'c> {
    /// Returns `None` until both counts have started.
    pub fn find(catalog: &'c Catalog, tenant: &'c TenantId) -> Option<PendingRows<'c>> {
        let lines = catalog.count_progress(tenant, LINE_COUNT)?;
        let measured = catalog.count_progress(tenant, MEASURED_COUNT)?;
        let is_uncounted = |source: &CountSource<'_>| source.signal == Signal::Logs && !lines.has_counted(source);

        let mut sources = Vec::new();
        for signal in [Signal::Logs, Signal::Metrics, Signal::Traces] {
            let all = catalog.count_sources(tenant, signal);
            sources.extend(all.filter(|source| !measured.has_counted(source) || is_uncounted(source)));
        }
        sources.sort_by_key(|source| source.arrival);

        let first_uncounted = sources.iter().find(|source| is_uncounted(source)).map_or(i64::MAX, |own| own.arrival);
        let ready = sources.partition_point(|source| source.arrival < first_uncounted);
        Some(PendingRows { lines, measured, sources, ready })
    }

    /// Whether the count of lines has taken a step since the measured one. A report of damage gives both one revision.
    pub fn have_lines_changed(&self) -> bool {
        self.lines.revision >= self.measured.revision || self.measured.error.is_some()
    }

    /// Whether the measured count is about to follow that of lines, and nothing shows that it cannot.
    pub fn is_measuring_next(&self) -> bool {
        self.measured.error.is_none() && self.have_lines_changed()
    }

    /// Rows of the open hour wait, unless they are a tenant's first, or lines that are counted already.
    fn is_due(&self, source: &CountSource<'_>, context: &StepContext, pacing: StepPacing) -> bool {
        let soon_ms = context.now_ms + pacing.max_delay_ms;
        source.created_ms <= self.measured.started_ms
            || (source.signal == Signal::Logs && self.lines.has_counted(source))
            || end_of_hour(times_in_millis(source.times, source.signal).min) <= context.now_ms
            || context.now_ms.abs_diff(source.created_ms) >= pacing.max_delay_ms.unsigned_abs()
            || source.times.min <= context.limits.retention.oldest_time(source.signal, soon_ms)
    }
}

/// Rounds up, so that each row stays in its hour.
pub fn times_in_millis(times: TimeRange, signal: Signal) -> TimeRange {
    let round_up = |time: i64| time.saturating_sub(1).div_euclid(signal.units_per_milli()) + 1;
    TimeRange::new(round_up(times.min), round_up(times.max))
}

pub fn is_measuring_due(context: &StepContext, pacing: StepPacing) -> bool {
    if context.name != MEASURED_COUNT {
        return false;
    }
    let Some(pending) = PendingRows::find(&context.catalog, &context.tenant) else { return false };
    let mut ready = pending.sources[..pending.ready].iter();
    pending.have_lines_changed() || (!pacing.is_resting && ready.any(|source| pending.is_due(source, context, pacing)))
}

/// Whether the count of lines must take a step, because its new lines hold back rows that are due.
pub fn is_awaited_by_measuring(context: &StepContext, pacing: StepPacing) -> bool {
    if context.name != LINE_COUNT || pacing.is_resting {
        return false;
    }
    let Some(pending) = PendingRows::find(&context.catalog, &context.tenant) else { return false };
    pending.sources[pending.ready..].iter().any(|source| pending.is_due(source, context, pacing))
}

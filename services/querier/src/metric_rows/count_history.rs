//! Divides the time of a metric into the part that an exact count covers, and the part before it.
//!
//! Clients and rules can write series with the name of a count. Before the count began, their samples are totals that
//! were loaded from elsewhere. Afterwards they would add to what was counted.

use crate::error::QueryError;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::counts::{CountDefinition, TimeSet};
use model::clock::unix_millis;
use model::labels::METRIC_NAME;
use model::{Matcher, Reason, Signal, TenantId, TimeRange};
use std::sync::Arc;

const DAY_MS: i64 = 86_400_000;

/// Which samples a query reads of a metric that an exact rule records. Other metrics are read as usual.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub enum RuleSamples {
    #[default]
    All,
    /// What the rule has counted, and other samples for the times of its [`CountHistory`].
    Published,
    Counted,
    /// Those that were pushed or imported.
    Other,
}

/// The times for which a published figure takes samples that no count has written.
#[derive(Debug)]
pub struct CountHistory {
    /// The start of the first interval that a count covers. A sample at that time belongs to the interval before.
    pub start_ms: i64,
    /// Later days that have imported samples and no counted line, until the rule was saved. Without them, one stray
    /// old line would hide all totals since.
    pub imported_gaps: Vec<TimeRange>,
}

/// Returns `None` if no count has a matching metric.
pub fn find_count_history(catalog: &Catalog, tenant: &TenantId, matchers: &[Matcher]) -> Option<CountHistory> {
    // Other matchers must not change the time, or the parts of a total would not add up to it.
    let is_selected = |metric: &str| {
        matchers.iter().filter(|matcher| matcher.name == METRIC_NAME).all(|matcher| matcher.matches(metric))
    };

    // A new count covers the lines that were stored already, and its blocks outlast edits and its end.
    let blocks = catalog.tenant_blocks(tenant, Signal::Metrics);
    let mut counted = TimeSet::default();
    for block in blocks {
        if block.counts.as_ref().is_some_and(|cell| cell.metrics.iter().any(|metric| is_selected(metric))) {
            // The total of a day has the time of its end.
            let TimeRange { min, max } = block.counted_times();
            counted.insert(TimeRange::new(min, max + (-max).rem_euclid(DAY_MS)));
        }
    }

    // A count also covers the intervals in which it has found no line.
    let mut rule_starts = Vec::new();
    if let Some(counts) = catalog.tenant_counts(tenant) {
        let started =
            counts.progress.values().chain(counts.ended.values()).map(|own| (&own.definition, own.started_ms));
        let defined = counts.rules.values().map(|rule| (rule, unix_millis()));
        for (CountDefinition { interval_ms, outputs, .. }, since_ms) in started.chain(defined) {
            if outputs.iter().any(|output| is_selected(&output.record)) {
                rule_starts.push(since_ms - since_ms.rem_euclid((*interval_ms).max(1)));
            }
        }
    }
    let saved_ms = rule_starts.into_iter().min();
    let first_counted_ms = counted.ranges().next().map(|first| first.min.saturating_sub(1));
    let start_ms = saved_ms.into_iter().chain(first_counted_ms).min()?;

    let mut imported_gaps = Vec::new();
    if let Some(saved_ms) = saved_ms.filter(|saved_ms| start_ms < *saved_ms) {
        for gap in TimeSet::from(TimeRange::new(start_ms + 1, saved_ms)).without(&counted).ranges() {
            if blocks.iter().any(|block| !block.imports.is_empty() && block.has_rows(tenant, gap)) {
                imported_gaps.push(gap);
            }
        }
    }
    Some(CountHistory { start_ms, imported_gaps })
}

/// Returns the blocks that counts have written, including those of a lost catalog.
pub fn snapshot_of_counts(
    rows: &TenantRows,
    catalog: Arc<Catalog>,
    matchers: &[Matcher],
    range: TimeRange,
) -> Result<RowSnapshot, QueryError> {
    let mut names = Vec::new();
    if !range.is_empty() {
        let listed = catalog.objects(Signal::Metrics, &rows.tenant, range, &[]);
        names = listed.map_err(|stale| QueryError::new(Reason::Unavailable, stale.to_string()))?;
        names.retain(|name| catalog.block(name).is_some_and(|block| block.has_counts() && block.may_match(matchers)));
        rows.report_gap(&catalog, range)?;
    }
    let readable = names.into_iter().filter_map(|name| rows.partial.readable_name(name)).collect();
    rows.stored_snapshot(catalog, readable, range)
}

//! Divides the time of a metric into the part that an exact count covers, and the part before it.
//!
//! Clients and rules can write series with the name of a count. Before the count began, their samples are totals that
//! were loaded from elsewhere. Afterwards they would add to what was counted.

use crate::error::QueryError;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::counts::CountDefinition;
use model::clock::unix_millis;
use model::labels::METRIC_NAME;
use model::{Matcher, Reason, Signal, TenantId, TimeRange};
use std::sync::Arc;

/// Which samples a query reads of a metric that an exact rule records. Other metrics are read as usual.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub enum RuleSamples {
    #[default]
    All,
    /// What the rule has counted, and other samples from before its first interval.
    Published,
    Counted,
    /// Those that were pushed or imported.
    Other,
}

/// Returns the start of the first interval that a count of a matching metric covers, or `None` if there is no such
/// count. A sample at that time belongs to the interval before.
pub fn find_count_start(catalog: &Catalog, tenant: &TenantId, matchers: &[Matcher]) -> Option<i64> {
    // Other matchers must not change the time, or the parts of a total would not add up to it.
    let is_selected = |metric: &str| {
        matchers.iter().filter(|matcher| matcher.name == METRIC_NAME).all(|matcher| matcher.matches(metric))
    };

    // A new count covers the lines that were stored already, and its blocks outlast edits and its end.
    let mut starts = Vec::new();
    for block in catalog.tenant_blocks(tenant, Signal::Metrics) {
        if block.counts.as_ref().is_some_and(|cell| cell.metrics.iter().any(|metric| is_selected(metric))) {
            starts.push(block.counted_times().min.saturating_sub(1));
        }
    }

    // A count also covers the intervals in which it has found no line.
    if let Some(counts) = catalog.tenant_counts(tenant) {
        let started =
            counts.progress.values().chain(counts.ended.values()).map(|own| (&own.definition, own.started_ms));
        let defined = counts.rules.values().map(|rule| (rule, unix_millis()));
        for (CountDefinition { interval_ms, outputs, .. }, since_ms) in started.chain(defined) {
            if outputs.iter().any(|output| is_selected(&output.record)) {
                starts.push(since_ms - since_ms.rem_euclid((*interval_ms).max(1)));
            }
        }
    }
    starts.into_iter().min()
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

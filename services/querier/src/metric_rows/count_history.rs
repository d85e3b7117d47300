//! Divides the time of a metric into the part that an exact count covers, and the part before it.
//!
//! Clients and rules can write series with the name of a count. Before the count began, their samples are totals that
//! were loaded from elsewhere. Afterwards they would add to what was counted.

use crate::error::QueryError;
use crate::metric_rows::greater_imports::{LabelNameList, list_label_names};
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::counts::{CountDefinition, TimeSet};
use control::catalog::usage::DAY_MS;
use model::clock::unix_millis;
use model::labels::METRIC_NAME;
use model::{Matcher, Reason, Signal, TenantId, TimeRange};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Which samples a query reads of a metric that an exact rule records. Other metrics are read as usual.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub enum RuleSamples {
    #[default]
    All,
    /// What the rule has counted, and other samples for the times of its [`CountHistory`].
    Published,
    Counted,
    /// Those that were pushed or imported, up to [`CountHistory::imported_until_ms`].
    Other,
}

/// The times for which a published figure takes samples that no count has written.
#[derive(Debug, Default)]
pub struct CountHistory {
    /// The start of the first interval that a count covers. A sample at that time belongs to the interval before.
    pub start_ms: i64,
    /// The time of the last imported sample, or the start if that is later.
    pub imported_until_ms: i64,
    /// Later days that have imported samples and no counted line. Without them, a stray old line or a rule that was
    /// saved before its lines came would hide all totals since.
    pub imported_gaps: Vec<TimeRange>,
    /// The other later days that have imported samples.
    pub shared_days: Vec<TimeRange>,
    /// The later months that end with imported samples.
    pub imported_months: Vec<ImportedMonth>,
    /// Those of the series of daily rules.
    pub daily_names: BTreeSet<LabelNameList>,
}

#[derive(Debug)]
pub struct ImportedMonth {
    /// Its total has the last of these.
    pub times: TimeRange,
    /// When its counts were last written, if it has any. A cached result for its last day depends on them all.
    pub counted_ms: Option<i64>,
}

/// Returns the times of the samples of each month that ends within a range.
fn list_months(range: TimeRange) -> Vec<TimeRange> {
    let epoch = jiff::civil::date(1970, 1, 1);
    let to_millis = |day: jiff::civil::Date| day.duration_since(epoch).as_secs() * 1000;
    let first_day = epoch.saturating_add(jiff::SignedDuration::from_millis((range.min - 1).max(0))).first_of_month();
    let month = jiff::Span::new().months(1);
    let all =
        first_day.series(month).map(|day| TimeRange::new(to_millis(day) + 1, to_millis(day.saturating_add(month))));
    all.take_while(|times| times.max <= range.max).collect()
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
    let mut daily_names = BTreeSet::new();
    let mut count_blocks = Vec::new();
    for block in blocks {
        let Some(cell) = &block.counts else { continue };
        if !cell.metrics.iter().any(|metric| is_selected(metric)) {
            continue;
        }
        // The imported total of a day has the time of its end.
        counted.extend(block.counted_days().ranges());
        count_blocks.push(block);
        if let (DAY_MS, Some(names)) = (cell.interval_ms, &cell.labels) {
            daily_names.insert(names);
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
    let first_counted_ms = counted.ranges().next().map(|first| first.min.saturating_sub(1));
    let start_ms = rule_starts.into_iter().chain(first_counted_ms).min()?;

    let later = TimeRange::new(start_ms + 1, i64::MAX);
    let imports = blocks.iter().filter(|block| !block.imports.is_empty());
    let imported = TimeSet::from_iter(imports.map(|block| TimeRange::new(block.min, block.max))).within(later);
    if imported.is_empty() {
        return Some(CountHistory { start_ms, imported_until_ms: start_ms, ..CountHistory::default() });
    }

    let mut imported_months = Vec::new();
    for times in list_months(imported.bounds()).into_iter().filter(|times| imported.contains(times.max)) {
        let own = count_blocks.iter().filter(|block| block.counted_days().overlaps(times));
        imported_months.push(ImportedMonth { times, counted_ms: own.map(|block| block.created).max() });
    }

    // One range for all the imported blocks within it, since each range takes a read.
    let list_imported = |times: TimeSet| {
        times.ranges().map(|own| imported.within(own)).filter(|own| !own.is_empty()).map(|own| own.bounds()).collect()
    };
    Some(CountHistory {
        start_ms,
        imported_until_ms: imported.bounds().max,
        imported_gaps: list_imported(TimeSet::from(imported.bounds()).without(&counted)),
        shared_days: list_imported(counted),
        imported_months,
        daily_names: daily_names.into_iter().map(|names| list_label_names(names.iter().map(String::as_str))).collect(),
    })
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

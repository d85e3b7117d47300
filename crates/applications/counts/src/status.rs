//! How far counts are, as the catalog shows it.

use crate::blocks::layout::list_slices;
use crate::figures::DAY_MS;
use crate::keeper::CountKeeper;
use crate::step_context::NANOS_PER_MILLI;
use control::catalog::Catalog;
use control::catalog::counts::{CountDefinition, CountDefinitions, CountProgress, CountStatus, IncompleteCause};
use model::clock::unix_millis;
use model::{Signal, TenantId, TimeRange};
use std::collections::BTreeMap;
use telemetry::Exposition;

/// Lists the exact rules of all tenants that have some.
pub fn list_rules(catalog: &Catalog) -> BTreeMap<TenantId, CountDefinitions> {
    let mut tenants = BTreeMap::new();
    for (tenant, counts) in catalog.all_counts() {
        if !counts.rules.is_empty() {
            tenants.insert(tenant.clone(), counts.rules.clone());
        }
    }
    tenants
}

/// Each status comes with its definition, because the ruler may already have a newer one.
pub fn rule_statuses(
    catalog: &Catalog,
    tenant: &TenantId,
    now_ms: i64,
) -> BTreeMap<String, (CountDefinition, CountStatus)> {
    let mut rules = BTreeMap::new();
    for (name, status) in count_statuses(catalog, tenant, now_ms) {
        if let Some(definition) = catalog.tenant_counts(tenant).and_then(|counts| counts.rules.get(&name)) {
            rules.insert(name, (definition.clone(), status));
        }
    }
    rules
}

/// Returns the status of a tenant's rules and built-in counts, by name.
pub fn count_statuses(catalog: &Catalog, tenant: &TenantId, now_ms: i64) -> BTreeMap<String, CountStatus> {
    let Some(counts) = catalog.tenant_counts(tenant) else { return BTreeMap::new() };
    let mut all = counts.progress.clone();
    for (name, wanted) in &counts.rules {
        let before = all.get(name);
        if before.is_none_or(|progress| !progress.follows(wanted)) {
            let error = before.and_then(|progress| progress.error.clone());
            all.insert(name.clone(), CountProgress { error, ..CountProgress::new(wanted.clone(), now_ms) });
        }
    }
    all.into_iter().map(|(name, own)| (name.clone(), describe_count(catalog, tenant, &name, own, now_ms))).collect()
}

fn describe_count(
    catalog: &Catalog,
    tenant: &TenantId,
    name: &str,
    mut own: CountProgress,
    now_ms: i64,
) -> CountStatus {
    let mut status = CountStatus::default();
    if own.definition.counts_lines() {
        for source in catalog.count_sources(tenant, Signal::Logs).filter(|source| !own.has_counted(source)) {
            let first_ms = source.times.min.div_euclid(NANOS_PER_MILLI);
            let due_ms = own.definition.sample_time(source.times.min).max(source.created_ms).max(own.started_ms);
            status.lag_ms = status.lag_ms.max(now_ms.saturating_sub(due_ms));
            status.uncounted_lines += source.rows;
            status.oldest_uncounted_ms = Some(status.oldest_uncounted_ms.unwrap_or(i64::MAX).min(first_ms));
        }
    }

    catalog.mark_open_losses(tenant, name, &mut own);
    status.kept = own.recount.former;
    if let Some(first_ms) = catalog.count_blocks(tenant, name).map(|block| block.counted_times().min).min() {
        status.kept.insert(TimeRange::new(first_ms, own.since_ms));
    }
    status.series = list_slices(catalog, tenant, name).last().map_or(0, |newest| newest.series());
    CountStatus { incomplete: own.incomplete, error: own.error, ..status }
}

/// A step can leave out intervals that exceed a limit. They count for a day, because they stay marked if their rows expire.
fn is_failing(status: &CountStatus, now_ms: i64) -> bool {
    let mut costly = status.incomplete.iter().filter(|range| range.cause == IncompleteCause::TooCostly);
    status.error.is_some() || costly.any(|range| range.end_ms > now_ms - DAY_MS)
}

impl CountKeeper {
    /// Writes the metrics of the counts that this querier keeps.
    pub fn write_metrics(&self, out: &mut Exposition) {
        let catalog = self.querier.last_catalog();
        let now_ms = unix_millis();
        let mut lag_ms = 0;
        let mut failing = 0;
        for (tenant, counts) in catalog.all_counts() {
            let own = self.owners.list_own(tenant, Some(counts.as_ref()));
            if own.is_empty() {
                continue;
            }
            let statuses = count_statuses(&catalog, tenant, now_ms);
            for status in own.into_iter().filter_map(|name| statuses.get(name)) {
                lag_ms = status.lag_ms.max(lag_ms);
                failing += u32::from(is_failing(status, now_ms));
            }
        }

        let help = "How long flushed lines of a finished interval have waited for an exact count, at most.";
        out.gauge("ouro_counts_lag_seconds", help, &[], lag_ms as f64 / 1000.0);
        let help = "Exact counts whose last steps have failed, or that lack an interval of the last day because of a query limit.";
        out.gauge("ouro_counts_failing", help, &[], failing.into());
        self.peers.write_metrics(out);
    }
}

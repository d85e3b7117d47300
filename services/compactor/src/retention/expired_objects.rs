//! Finds objects of which all rows have expired. This is a pure function of the catalog and the time.

use crate::retention::uncounted_lines::UncountedLines;
use control::catalog::Catalog;
use model::{Signal, TenantId};
use std::collections::HashMap;
use tenancy::RetentionSettings;

/// Returns the names of objects in which every tenant's rows have passed that tenant's retention. `now` is in Unix
/// milliseconds.
pub fn expired_objects(catalog: &Catalog, now: i64, retention: impl Fn(&TenantId) -> RetentionSettings) -> Vec<String> {
    let tenants = catalog.tenants().into_iter();
    let uncounted: HashMap<_, _> = tenants.map(|tenant| (tenant, UncountedLines::of_tenant(catalog, tenant))).collect();
    let oldest_kept = |tenant: &TenantId, signal: Signal| {
        uncounted[tenant].oldest_kept(signal, retention(tenant).oldest_time(signal, now))
    };
    let segments = catalog.segments().filter(|segment| {
        let signal = segment.shard.signal;
        let mut tenants = segment.tenants.iter();
        tenants.all(|entry| {
            newest_time(signal, entry.min, entry.max, segment.created) < oldest_kept(&entry.tenant, signal)
        })
    });
    let blocks = catalog.blocks_by_tenant().flat_map(|(tenant, signal, blocks)| {
        let oldest_kept = oldest_kept(tenant, signal);
        blocks.iter().filter(move |block| newest_time(signal, block.min, block.max, block.created) < oldest_kept)
    });
    segments.map(|segment| segment.name.clone()).chain(blocks.map(|block| block.name.clone())).collect()
}

/// An object that has only metadata is as old as its flush.
fn newest_time(signal: Signal, min: i64, max: i64, created: i64) -> i64 {
    if min <= max { max } else { created.saturating_mul(signal.units_per_milli()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry};
    use std::time::Duration;

    fn test_retention(tenant: &TenantId) -> RetentionSettings {
        let kept = Duration::from_millis(100);
        let forever = RetentionSettings::default();
        match tenant.as_str() {
            "ever" => forever,
            "zero" => forever.with_period(Signal::Logs, Duration::ZERO).with_period(Signal::Metrics, kept),
            "lines" => forever.with_period(Signal::Logs, kept),
            _ => forever.with_period(Signal::Logs, kept).with_period(Signal::Metrics, kept),
        }
    }

    #[test]
    fn a_segment_expires_when_all_its_tenants_allow_it() {
        let check = |signal, tenants: &[(&str, i64)], now, want| {
            let mut segment = segment_entry(signal, 0, 0, 0);
            segment.tenants = tenants
                .iter()
                .map(|(tenant, max)| control::catalog::TenantEntry {
                    max: *max,
                    ..crate::test_catalogs::tenant_entry(tenant)
                })
                .collect();
            let expired = expired_objects(&catalog_with([segment]), now, test_retention);
            assert_eq!(!expired.is_empty(), want, "{signal} {tenants:?} at {now}");
        };
        check(Signal::Metrics, &[("a", 500)], 600, false);
        check(Signal::Metrics, &[("a", 500)], 601, true);
        check(Signal::Logs, &[("a", 500_000_000)], 601, true);
        check(Signal::Logs, &[("a", 500_000_000)], 599, false);
        check(Signal::Metrics, &[("a", 500), ("b", 600)], 650, false);
        check(Signal::Metrics, &[("a", 5), ("ever", 5)], i64::MAX, false);
        check(Signal::Logs, &[("lines", 500_000_000)], 601, true);
        check(Signal::Metrics, &[("lines", 500)], i64::MAX, false);
        check(Signal::Logs, &[("zero", 5)], i64::MAX, false);
        check(Signal::Metrics, &[("zero", 5)], i64::MAX, true);
        check(Signal::Metrics, &[("a", i64::MIN)], 99, false); // flushed at 0, without rows
        check(Signal::Metrics, &[("a", i64::MIN)], 101, true);
    }

    #[test]
    fn a_block_expires_alone() {
        let catalog = catalog_with([segment_entry(Signal::Logs, 0, 0, 0)]);
        let catalog = replace_by_block(catalog, "a", &["segments/logs-0/0000000000000000-0000000000000001-1.seg"]);
        assert!(expired_objects(&catalog, 100, test_retention).is_empty());
        assert_eq!(expired_objects(&catalog, 102, test_retention).len(), 1);
    }
}

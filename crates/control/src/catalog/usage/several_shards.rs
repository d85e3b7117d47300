//! The tenants whose samples of one day were flushed by several shards. Two of these can have the same series, which
//! only a compactor can tell.

use super::RecentIntake;
use crate::catalog::counts::CountSource;
use crate::catalog::state::Catalog;
use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};

/// Series are active together if they have a sample in the same quarter of an hour, the usual time between two flushes.
pub const ACTIVE_WINDOW_MS: i64 = 15 * 60_000;

/// A count of a tenant's series on one day, for the times of the segments with `after_order < order <= through_order`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct UsageSeriesCount {
    pub tenant: TenantId,
    pub signal: Signal,
    pub day: i64,
    pub after_order: u64,
    pub through_order: u64,
}

impl RecentIntake {
    /// Both numbers only rise, so a count may be repeated.
    pub(crate) fn record_series(&mut self, count: &UsageSeriesCount, series: u64) {
        let Some(intake) = self.find_mut(count.day, &count.tenant) else { return };
        let Some(shards) = intake.shards.get_mut(&count.signal) else { return };
        shards.series = shards.series.max(series);
        shards.counted_order = shards.counted_order.max(count.through_order);
    }
}

impl Catalog {
    pub fn due_series_counts(&self) -> Vec<UsageSeriesCount> {
        let mut due = Vec::new();
        for (day, tenants) in &self.intake.0 {
            for (tenant, intake) in tenants {
                for (signal, shards) in &intake.shards {
                    if shards.indexes.len() > 1 && shards.series > 0 && shards.counted_order < shards.newest_order {
                        due.push(UsageSeriesCount {
                            tenant: tenant.clone(),
                            signal: *signal,
                            day: *day,
                            after_order: shards.counted_order,
                            through_order: shards.newest_order,
                        });
                    }
                }
            }
        }
        due
    }

    /// Returns the tenant's parts with rows that count as use: not those of imports, of counts, or loss markers.
    pub fn flushed_sources<'a>(&'a self, tenant: &'a TenantId, signal: Signal) -> Vec<CountSource<'a>> {
        let mut sources = Vec::from_iter(self.count_sources(tenant, signal));
        sources
            .retain(|source| source.rows > 0 && self.block(source.name).is_none_or(|block| !block.flushed.is_empty()));
        sources
    }
}

//! Follows the loads that the leaders of shards report.

use control::placement::{PlacementCommand, PlacementTable, SpreadDecline};
use model::{GroupId, ShardId, TenantId};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use transport::v1::GroupStatus;

/// A tenant gets fewer shards after this many times `placement.settle`. By default that is ten minutes, which is longer
/// than the pauses between the deliveries of a CDN.
const CALM_SETTLE_TIMES: u32 = 20;

pub struct LoadHistory {
    /// The weight of a report falls to 1/e in this time.
    settle: Duration,
    /// A new leader begins to measure from nothing, so the mean is kept here.
    mean_loads: BTreeMap<GroupId, f64>,
    last_report: Option<Instant>,
    decline: SpreadDecline,
}

impl LoadHistory {
    pub fn new(settle: Duration) -> LoadHistory {
        let decline = SpreadDecline::new(settle.saturating_mul(CALM_SETTLE_TIMES));
        LoadHistory { settle, mean_loads: BTreeMap::new(), last_report: None, decline }
    }

    /// Call it while no reports are collected.
    pub fn reset(&mut self) {
        self.mean_loads.clear();
        self.last_report = None;
        self.decline.reset();
    }

    /// Returns the commands that give tenants fewer shards.
    pub fn observe(
        &mut self,
        table: &PlacementTable,
        leaders: &BTreeMap<GroupId, &GroupStatus>,
        now: Instant,
    ) -> Vec<PlacementCommand> {
        let elapsed = self.last_report.replace(now).map_or(Duration::ZERO, |last| now - last);
        let weight = 1.0 - (-elapsed.div_duration_f64(self.settle.max(Duration::from_millis(1)))).exp();

        let mut tenant_loads = BTreeMap::new();
        for (group, status) in leaders.iter().filter(|(_, status)| status.serves) {
            let Some(shard) = ShardId::from_group(*group) else { continue };
            let mean = self.mean_loads.entry(*group).or_insert(status.load as f64);
            *mean += (status.load as f64 - *mean) * weight;
            for (name, load) in &status.tenant_loads {
                let Ok(tenant) = TenantId::new(name) else { continue };
                *tenant_loads.entry((tenant, shard.signal)).or_default() += load;
            }
        }
        self.decline.observe(table, &tenant_loads, now.into_std())
    }

    pub fn mean_load(&self, group: GroupId) -> u64 {
        self.mean_loads.get(&group).map_or(0, |mean| *mean as u64)
    }
}

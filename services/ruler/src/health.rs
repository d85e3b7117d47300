//! Has queriers judge the applications of every tenant on a schedule.
//!
//! `tenant_judge` stores the verdicts as series, and `outages` turns them into alerts for subscribers. The ring alone
//! assigns tenants to rulers, so a server without rules needs no leases. If two rulers overlap briefly, both write
//! samples with the same time, and both continue the alerts that the tenant's dispatcher has.
//! `burn_alerts` adds the alerts of objectives.

mod burn_alerts;
mod outage_alerts;
mod outages;
mod tenant_judge;

use crate::counters::increment;
use crate::dispatcher::tenant_slot;
use crate::error::RulerError;
use crate::ruler::Ruler;
use crate::runtime::hold_at_most;
use control::state::FeatureVersion;
use model::TenantId;
use model::clock::unix_millis;
use model::duration::saturating_millis;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tenant_judge::{SLOW_ROUND, TenantJudge};
use tokio::sync::{Mutex, Semaphore};
use tokio::task::JoinSet;
use xxhash_rust::xxh3::xxh3_64;

const TENANTS_PATH: &str = "/health/tenants";
/// The tenants are spread over this many times in an interval.
const TICKS_PER_INTERVAL: i64 = 6;
/// After a start, or a tenant's first rows, agents may still be delivering a backlog.
const WARM_UP_TICKS: u64 = 4;
/// A slow round no longer counts, so that a few large tenants delay no others.
const MAX_CONCURRENT_TENANTS: usize = 4;

struct HealthScheduler {
    ruler: Ruler,
    tenants: BTreeMap<TenantId, ScheduledTenant>,
    permits: Arc<Semaphore>,
    rounds: JoinSet<()>,
}

struct ScheduledTenant {
    listed_ticks: u64,
    /// Locked while a round waits or runs.
    judge: Arc<Mutex<TenantJudge>>,
}

/// Never returns.
pub async fn judge_tenants(ruler: Ruler) {
    let tick_ms = saturating_millis(ruler.settings().health.interval) / TICKS_PER_INTERVAL;
    let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_TENANTS));
    let mut scheduler = HealthScheduler { ruler, tenants: BTreeMap::new(), permits, rounds: JoinSet::new() };
    let mut tick = unix_millis() / tick_ms;
    loop {
        tick = next_tick(tick, unix_millis() / tick_ms);
        tokio::time::sleep(Duration::from_millis((tick * tick_ms - unix_millis()).max(0) as u64)).await;
        if !scheduler.ruler.inner.backend.is_supported_by_all(FeatureVersion::HEALTH_SERIES) {
            continue;
        }

        if let Err(error) = scheduler.update_tenants().await {
            tracing::debug!(%error, "failed to list the tenants; judging the known ones");
        }
        scheduler.start_rounds(tick, tick * tick_ms);
    }
}

/// A late tick is made up, or the same tenants could miss every turn. After a pause or a change of the clock, it is not.
fn next_tick(last: i64, current: i64) -> i64 {
    if (current - last).abs() < TICKS_PER_INTERVAL { last + 1 } else { current + 1 }
}

impl HealthScheduler {
    async fn update_tenants(&mut self) -> Result<(), RulerError> {
        let backend = &self.ruler.inner.backend;
        let mut listed: BTreeSet<TenantId> =
            backend.fetch_json(TENANTS_PATH, &TenantId::ouro(), self.ruler.settings().timeout).await?;
        let slots = backend.assigned_slots();
        listed.retain(|tenant| slots.contains(&tenant_slot(tenant)));

        self.tenants.retain(|tenant, _| listed.contains(tenant));
        for tenant in listed {
            let scheduled = self.tenants.entry(tenant).or_insert_with_key(|tenant| ScheduledTenant {
                listed_ticks: 0,
                judge: Arc::new(Mutex::new(TenantJudge::new(self.ruler.clone(), tenant.clone()))),
            });
            scheduled.listed_ticks += 1;
        }
        Ok(())
    }

    fn start_rounds(&mut self, tick: i64, time_ms: i64) {
        while self.rounds.try_join_next().is_some() {}

        for (tenant, scheduled) in &self.tenants {
            let turn = (xxh3_64(tenant.as_str().as_bytes()) % TICKS_PER_INTERVAL as u64) as i64;
            if tick % TICKS_PER_INTERVAL != turn || scheduled.listed_ticks <= WARM_UP_TICKS {
                continue;
            }
            let Ok(mut judge) = scheduled.judge.clone().try_lock_owned() else {
                increment(&self.ruler.inner.services.evaluator.counters.missed_health_rounds);
                continue;
            };
            let permits = self.permits.clone();
            self.rounds.spawn(async move {
                let permit = permits.acquire().await;
                hold_at_most(permit, SLOW_ROUND, Box::pin(judge.run_round(time_ms))).await;
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_ticks_are_made_up_for_one_interval() {
        for (current, expected) in [(100, 101), (99, 101), (105, 101), (106, 107), (9000, 9001), (7, 8)] {
            assert_eq!(next_tick(100, current), expected);
        }
    }
}

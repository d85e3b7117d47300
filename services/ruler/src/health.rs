//! Has queriers judge the applications of every tenant on a schedule.
//!
//! `tenant_judge` runs a round. `health_series` stores its verdicts, `outages` keeps the records of outages, and
//! `outage_alerts` turns these into alerts for subscribers. The ring alone assigns tenants to rulers, so a server without
//! rules or alerts needs no leases. If two rulers overlap briefly, both write samples with the same time, and both
//! continue the alerts that the tenant's dispatcher has.
//! `burn_alerts` adds the alerts of objectives, and `round_timer` says when a tenant is due.

mod burn_alerts;
mod health_series;
mod outage_alerts;
mod outages;
mod round_timer;
mod tenant_judge;

use crate::counters::increment;
use crate::error::RulerError;
use crate::ruler::Ruler;
use model::clock::unix_millis;
use model::{TenantId, lock};
use node::ProcessNode;
use round_timer::{RoundTimer, SLOW_ROUND, TICKS_PER_INTERVAL};
use scheduler::{JobPolicy, NextTurn, PeriodicJob, start_job};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tenant_judge::TenantJudge;
use tokio::time::Instant;

/// Fewer failures in a row are normal while members restart.
const FAILURES_BEFORE_WARNING: u32 = 3;

struct HealthJob {
    ruler: Ruler,
    tick: Duration,
    started: Instant,
    /// These are judged until their outages end, even if their last service is deleted.
    with_outages: Mutex<BTreeSet<TenantId>>,
}

struct TenantRounds {
    timer: RoundTimer,
    judge: TenantJudge,
}

pub fn start_judging(ruler: &Ruler, node: &ProcessNode) {
    let tick = ruler.settings().health.interval / TICKS_PER_INTERVAL;
    // After its pause, a retry still waits for the tenant's next round.
    let policy = JobPolicy {
        slow_turn: Some(SLOW_ROUND),
        first_retry_pause: tick,
        max_retry_pause: tick,
        failures_before_warning: FAILURES_BEFORE_WARNING,
        ..JobPolicy::new("health", tick)
    };
    let job = HealthJob { ruler: ruler.clone(), tick, started: Instant::now(), with_outages: Mutex::default() };
    start_job(node, ruler.inner.backend.mesh(), policy, job);
}

impl HealthJob {
    fn begin_rounds(&self, tenant: &TenantId) -> TenantRounds {
        TenantRounds {
            timer: RoundTimer::new(tenant, self.tick, self.started.elapsed(), unix_millis()),
            judge: TenantJudge::new(self.ruler.clone(), tenant.clone()),
        }
    }
}

impl PeriodicJob for HealthJob {
    type Subject = TenantId;
    type State = Option<TenantRounds>;
    type Error = RulerError;

    fn owner_key(tenant: &TenantId) -> Option<&str> {
        Some(tenant.as_str())
    }

    async fn list_subjects(&self) -> Result<Vec<TenantId>, RulerError> {
        let backend = &self.ruler.inner.backend;
        let mut tenants = backend.list_tenants(self.ruler.settings().timeout).await?;
        tenants.extend(lock(&self.with_outages).iter().cloned());
        Ok(Vec::from_iter(tenants))
    }

    fn plan_turn(&self, tenant: &TenantId, state: &mut Option<TenantRounds>) -> NextTurn {
        let rounds = state.get_or_insert_with(|| self.begin_rounds(tenant));
        NextTurn::After(rounds.timer.remaining_wait(unix_millis()))
    }

    async fn run_turn(&self, tenant: &TenantId, state: &mut Option<TenantRounds>) -> Result<NextTurn, RulerError> {
        let TenantRounds { timer, judge } = state.get_or_insert_with(|| self.begin_rounds(tenant));
        let begun = Instant::now();
        let result = judge.run_round(timer.sample_time(unix_millis())).await;
        if judge.has_unfinished_outages() {
            lock(&self.with_outages).insert(tenant.clone());
        } else {
            lock(&self.with_outages).remove(tenant);
        }
        let missed = timer.finish_round(begun.elapsed(), unix_millis());

        let counters = &self.ruler.inner.services.evaluator.counters;
        increment(&counters.health_rounds);
        counters.missed_health_rounds.fetch_add(missed, Ordering::Relaxed);
        if result.is_err() {
            increment(&counters.failed_health_rounds);
        }
        result.map(|()| NextTurn::After(timer.remaining_wait(unix_millis())))
    }
}

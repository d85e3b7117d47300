//! Shares a ruler between groups. Tenants take turns, and a slow group does not hold up others.

use crate::runtime::{ThreadQuota, hold_at_most};
use model::{TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// After this long, an evaluation continues without its permit. Queriers limit what it can use.
const MAX_PERMIT_TIME: Duration = Duration::from_secs(1);
/// Two, so that one slow template does not stop the other groups of its tenant.
const EVALUATION_THREADS: usize = 2;
const MINUTE: Duration = Duration::from_secs(60);

pub struct GroupScheduler {
    permits: Arc<Semaphore>,
    tenants: Mutex<HashMap<TenantId, Weak<TenantQueue>>>,
}

/// Each of a tenant's groups on this ruler holds a reference.
pub struct TenantQueue {
    permits: Arc<Semaphore>,
    /// Only one group of the tenant waits for a permit.
    turn: Semaphore,
    /// Only one change of the tenant is parsed at a time, since YAML can keep a thread busy for long.
    pub change_turn: Semaphore,
    pub evaluation_threads: ThreadQuota,
    /// Evaluation time that the budget has not yet paid for, and when it last paid.
    debt: Mutex<(Duration, Instant)>,
}

impl GroupScheduler {
    pub fn new(concurrency: usize) -> GroupScheduler {
        GroupScheduler { permits: Arc::new(Semaphore::new(concurrency)), tenants: Mutex::default() }
    }

    pub fn tenant_queue(&self, tenant: &TenantId) -> Arc<TenantQueue> {
        let mut tenants = lock(&self.tenants);
        tenants.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            let debt = Mutex::new((Duration::ZERO, Instant::now()));
            let queue = Arc::new(TenantQueue {
                permits: self.permits.clone(),
                turn: Semaphore::new(1),
                change_turn: Semaphore::new(1),
                evaluation_threads: ThreadQuota::new(EVALUATION_THREADS),
                debt,
            });
            // Only before the table would grow, so that a request does not visit all tenants.
            if tenants.len() == tenants.capacity() {
                tenants.retain(|_, queue| queue.strong_count() > 0);
                let live = tenants.len();
                tenants.reserve(live);
            }
            tenants.insert(tenant.clone(), Arc::downgrade(&queue));
            queue
        })
    }
}

impl TenantQueue {
    /// Runs `work` in the tenant's turn, and charges its duration.
    pub async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let turn = self.turn.acquire().await;
        let permit = self.permits.acquire().await;
        drop(turn);
        let begun = Instant::now();
        let result = hold_at_most(permit, MAX_PERMIT_TIME, Box::pin(work)).await;
        lock(&self.debt).0 += begun.elapsed();
        result
    }

    /// While the tenant is over its budget, refuses the groups that took more than an equal share of it.
    pub(crate) fn check_budget(
        self: &Arc<Self>,
        per_minute: Option<Duration>,
        took: Duration,
        interval: Duration,
    ) -> Result<(), String> {
        let (debt, paid_at) = &mut *lock(&self.debt);
        let minutes = std::mem::replace(paid_at, Instant::now()).elapsed().div_duration_f64(MINUTE);
        let Some(budget) = per_minute else {
            *debt = Duration::ZERO;
            return Ok(());
        };
        // A querier that hangs causes debt too, and alerts expire if their groups are skipped for long.
        *debt = debt.saturating_sub(budget.mul_f64(minutes)).min(budget.mul_f64(1.9));
        let share = budget.div_duration_f64(MINUTE) / Arc::strong_count(self) as f64;
        match *debt > budget && took.div_duration_f64(interval) > share {
            true => Err(format!(
                "skipped: this group took {took:.1?}, and the tenant's rules exceed {budget:?} (limits.rules.time_per_minute)"
            )),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn many_slow_groups_hardly_delay_another_tenant() {
        let scheduler = GroupScheduler::new(1);
        let begun = Instant::now();
        for _ in 0..100 {
            let queue = scheduler.tenant_queue(&TenantId::anonymous());
            tokio::spawn(async move { queue.run(sleep(MINUTE)).await });
        }
        sleep(Duration::from_millis(1)).await;
        scheduler.tenant_queue(&TenantId::ouro()).run(async {}).await;
        assert!(begun.elapsed() < 3 * MAX_PERMIT_TIME);
    }

    #[tokio::test(start_paused = true)]
    async fn only_heavy_groups_pay_for_an_exceeded_budget() {
        let queue = GroupScheduler::new(1).tenant_queue(&TenantId::anonymous());
        let is_allowed = |took| queue.check_budget(Some(MINUTE / 6), took, MINUTE).is_ok();
        queue.run(sleep(MINUTE)).await;
        assert!(!is_allowed(MINUTE) && is_allowed(MINUTE / 60));
        sleep(MINUTE).await;
        assert!(is_allowed(MINUTE));
    }
}

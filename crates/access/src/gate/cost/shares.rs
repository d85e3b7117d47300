//! Each tenant's share of the requests in progress.
//!
//! Requests are counted by their kind of work, so that a tenant's slow dashboards block neither its pushes nor its
//! silences. Some requests of a kind run, and the others wait with their bodies unread.

use super::error::CostError;
use super::share_holder::ShareHolder;
use crate::gate::route_policy::RouteWork;
use model::lock;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use tenancy::TenantLimits;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// This many requests of a tenant and kind can run, or more on a machine that evaluates more queries at once.
const MIN_TURNS: usize = 64;
const TURNS_PER_CORE: usize = 4;
/// A request takes a further turn for each such part of its body.
const BODY_BYTES_PER_TURN: u64 = 256 << 10;

pub(super) struct RequestShares {
    turns: u32,
    /// Holders without requests are removed.
    holders: Mutex<HashMap<ShareHolder, HashMap<RouteWork, WorkShare>>>,
}

struct WorkShare {
    requests: usize,
    turns: Arc<Semaphore>,
}

/// One request in progress. Dropping it ends the request.
pub(super) struct ShareClaim {
    shares: Arc<RequestShares>,
    holder: ShareHolder,
    work: RouteWork,
    turns: Arc<Semaphore>,
    _turn: Option<OwnedSemaphorePermit>,
}

impl RequestShares {
    pub fn new(cores: usize) -> RequestShares {
        RequestShares { turns: MIN_TURNS.max(TURNS_PER_CORE * cores) as u32, holders: Mutex::default() }
    }

    /// A connection with a request in progress is never closed in favour of a new one, so no holder gets more than half
    /// of `max_connections`.
    pub fn claim(
        self: &Arc<Self>,
        holder: ShareHolder,
        work: RouteWork,
        limits: &TenantLimits,
        max_connections: Option<usize>,
    ) -> Result<ShareClaim, CostError> {
        let own_limit = match work {
            RouteWork::Push => {
                limits.max_concurrent_pushes.map(|limit| (limit as usize, "limits.max_concurrent_pushes"))
            }
            // A tenant's limits must not keep operators and members out.
            RouteWork::Operator => None,
            _ => limits.max_concurrent_requests.map(|limit| (limit as usize, "limits.max_concurrent_requests")),
        };
        let total_limit = max_connections.map(|limit| (limit.div_ceil(2), "half of http.max_connections"));
        let mut holders = lock(&self.holders);
        let held = holders.get(&holder);
        let own = held.and_then(|kinds| kinds.get(&work)).map_or(0, |share| share.requests);
        let total = held.map_or(0, |kinds| kinds.values().map(|share| share.requests).sum());
        for (count, limit) in [(own, own_limit), (total, total_limit)] {
            if let Some((limit, setting)) = limit
                && count >= limit
            {
                return Err(CostError::TooManyRequests { holder, work, limit, setting });
            }
        }
        let new_share = || WorkShare { requests: 0, turns: Arc::new(Semaphore::new(self.turns as usize)) };
        let share = holders.entry(holder.clone()).or_default().entry(work).or_insert_with(new_share);
        share.requests += 1;
        Ok(ShareClaim { shares: self.clone(), holder, work, turns: share.turns.clone(), _turn: None })
    }

    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        lock(&self.holders).is_empty()
    }
}

impl ShareClaim {
    /// Waits until a request whose body has up to `body_bytes` may run.
    pub async fn wait_for_turn(&mut self, body_bytes: u64) {
        let turns = (1 + body_bytes / BODY_BYTES_PER_TURN).min(self.shares.turns.into());
        // The semaphore is never closed.
        self._turn = self.turns.clone().acquire_many_owned(turns as u32).await.ok();
    }

    /// The name under which the request shares the compute pool.
    pub fn queue_name(&self) -> String {
        format!("{}: {:?}", self.holder, self.work)
    }
}

impl Drop for ShareClaim {
    fn drop(&mut self) {
        let mut holders = lock(&self.shares.holders);
        let Some(kinds) = holders.get_mut(&self.holder) else { return };
        kinds.entry(self.work).and_modify(|share| share.requests -= 1);
        if kinds.values().all(|share| share.requests == 0) {
            holders.remove(&self.holder);
        }
    }
}

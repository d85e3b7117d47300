//! Shares the memory for requests, and the time for checking them, between tenants.

use super::error::OtlpError;
use model::{TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

/// For all requests that are being read or stored. One tenant gets at most half.
const BUDGET_BYTES: usize = 24 << 20;
/// What a request counts as besides its body. This also limits the connections that one tenant can keep busy.
const REQUEST_BYTES: usize = 64 << 10;

/// The turns within the tenant and among tenants.
pub type CheckTurn = [OwnedMutexGuard<()>; 2];

#[derive(Default)]
pub struct OtlpBudget {
    state: Mutex<BudgetState>,
    check_turn: Arc<AsyncMutex<()>>,
}

#[derive(Default)]
struct BudgetState {
    tenants: HashMap<Option<TenantId>, BudgetShare>,
    used_bytes: usize,
}

#[derive(Default)]
struct BudgetShare {
    used_bytes: usize,
    check_turn: Arc<AsyncMutex<()>>,
}

/// The memory of one request, until it is dropped.
pub struct BudgetClaim<'b> {
    budget: &'b OtlpBudget,
    tenant: Option<TenantId>,
    bytes: usize,
}

impl OtlpBudget {
    pub fn claim(&self, tenant: Option<&TenantId>) -> Result<BudgetClaim<'_>, OtlpError> {
        let mut claim = BudgetClaim { budget: self, tenant: tenant.cloned(), bytes: 0 };
        claim.grow(REQUEST_BYTES)?;
        Ok(claim)
    }
}

impl BudgetClaim<'_> {
    /// A tenant never gets more than it leaves free, so slow senders cannot take all of the budget.
    pub fn grow(&mut self, bytes: usize) -> Result<(), OtlpError> {
        let state = &mut *lock(&self.budget.state);
        let share = state.tenants.entry(self.tenant.clone()).or_default();
        if share.used_bytes + bytes > BUDGET_BYTES.saturating_sub(state.used_bytes + bytes) {
            return Err(OtlpError::Busy);
        }
        share.used_bytes += bytes;
        state.used_bytes += bytes;
        self.bytes += bytes;
        Ok(())
    }

    /// Only one body is decompressed at a time. Each tenant has one place in the queue for that.
    pub async fn wait_for_check_turn(&self) -> CheckTurn {
        let own = Arc::clone(&lock(&self.budget.state).tenants.entry(self.tenant.clone()).or_default().check_turn);
        [own.lock_owned().await, Arc::clone(&self.budget.check_turn).lock_owned().await]
    }
}

impl Drop for BudgetClaim<'_> {
    fn drop(&mut self) {
        let state = &mut *lock(&self.budget.state);
        state.used_bytes -= self.bytes;
        if let Some(share) = state.tenants.get_mut(&self.tenant) {
            share.used_bytes -= self.bytes;
            if share.used_bytes == 0 {
                state.tenants.remove(&self.tenant);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_tenants_leave_room_for_others() {
        let budget = OtlpBudget::default();
        let fill = |name| {
            let tenant = TenantId::new(name).ok();
            std::iter::from_fn(|| budget.claim(tenant.as_ref()).ok()).collect::<Vec<_>>()
        };
        let claims = ["a", "b", "c", "d"].map(fill);
        assert_eq!(claims.each_ref().map(Vec::len), [192, 96, 48, 24]);
        drop(claims);
        assert!(lock(&budget.state).tenants.is_empty());
        assert_eq!(budget.claim(None).unwrap().grow(2 * agent_core::outbox::MAX_BODY_BYTES), Ok(()));
    }
}

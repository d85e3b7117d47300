//! Limits the tenants that senders name in a header. Each costs a queue and a task, and an empty queue always has room.

use super::error::OtlpError;
use model::{TenantId, lock};
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// A tenant counts for this long after it last had a request or queued rows.
const TENANT_LIFETIME: Duration = Duration::from_secs(60);

pub struct NamedTenants {
    limit: usize,
    last_uses: Mutex<HashMap<TenantId, Instant>>,
}

impl NamedTenants {
    pub fn new(limit: usize) -> NamedTenants {
        NamedTenants { limit, last_uses: Mutex::default() }
    }

    pub fn admit(&self, tenant: &TenantId) -> Result<(), OtlpError> {
        let mut last_uses = lock(&self.last_uses);
        if last_uses.len() >= self.limit && !last_uses.contains_key(tenant) {
            return Err(OtlpError::TenantLimit { tenant: tenant.clone(), limit: self.limit });
        }
        last_uses.insert(tenant.clone(), Instant::now());
        Ok(())
    }

    /// Forgets idle tenants. Those with queued rows count, even if the rows are from before a restart.
    pub fn refresh(&self, queued: Vec<TenantId>) {
        let mut last_uses = lock(&self.last_uses);
        last_uses.retain(|_, used| used.elapsed() < TENANT_LIFETIME);
        for tenant in queued {
            last_uses.insert(tenant, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_tenant_counts_until_it_is_idle_and_its_queue_is_empty() {
        let [first, second] = ["a", "b"].map(|name| TenantId::new(name).unwrap());
        let tenants = NamedTenants::new(1);
        assert_eq!(tenants.admit(&first), Ok(()));

        for (queued, is_admitted) in [(vec![], false), (vec![first], false), (vec![], false), (vec![], true)] {
            tokio::time::advance(TENANT_LIFETIME / 2).await;
            tenants.refresh(queued);
            assert_eq!(tenants.admit(&second).is_ok(), is_admitted);
        }
    }
}

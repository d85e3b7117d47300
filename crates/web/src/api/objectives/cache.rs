//! Remembers the tenants without objectives, so that judging them does not read the bucket each minute.

use crate::api::error::WebError;
use insights::TenantObjectives;
use model::{TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// A tenant's first objective can go unnoticed for this long, if another querier has saved it.
const MAX_ABSENCE_AGE: Duration = Duration::from_mins(5);

/// Clones share their contents.
#[derive(Clone, Default)]
pub struct ObjectiveCache(Arc<Mutex<AbsentObjectives>>);

#[derive(Default)]
struct AbsentObjectives {
    read_times: HashMap<TenantId, Instant>,
    /// A read that overlaps a save is not remembered.
    save_count: u64,
}

impl ObjectiveCache {
    pub(crate) async fn read_unless_absent(
        &self,
        tenant: &TenantId,
        read: impl Future<Output = Result<TenantObjectives, WebError>>,
    ) -> Result<TenantObjectives, WebError> {
        if lock(&self.0).read_times.get(tenant).is_some_and(|time| time.elapsed() < MAX_ABSENCE_AGE) {
            return Ok(TenantObjectives::new());
        }
        let save_count = lock(&self.0).save_count;
        let objectives = read.await?;

        let mut absent = lock(&self.0);
        if objectives.is_empty() && absent.save_count == save_count {
            let now = Instant::now();
            absent.read_times.retain(|_, time| now - *time < MAX_ABSENCE_AGE);
            absent.read_times.insert(tenant.clone(), now);
        }
        Ok(objectives)
    }

    pub(crate) fn invalidate(&self, tenant: &TenantId) {
        let mut absent = lock(&self.0);
        absent.read_times.remove(tenant);
        absent.save_count += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_absence_is_remembered_until_a_save_or_for_some_minutes() {
        let cache = ObjectiveCache::default();
        let tenant = TenantId::ouro();
        let is_read = async || {
            let mut is_read = false;
            let read = async {
                is_read = true;
                Ok(TenantObjectives::new())
            };
            cache.read_unless_absent(&tenant, read).await.expect("objectives");
            is_read
        };

        assert_eq!([is_read().await, is_read().await], [true, false]);
        cache.invalidate(&tenant);
        assert!(is_read().await);
        tokio::time::advance(MAX_ABSENCE_AGE).await;
        assert!(is_read().await);
    }
}

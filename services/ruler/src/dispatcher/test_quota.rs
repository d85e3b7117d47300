//! Limits the test notifications that each tenant sends through this ruler.

use crate::error::RulerError;
use model::{TenantId, lock};
use std::collections::HashMap;
use std::sync::Mutex;

const MAX_TESTS_PER_MINUTE: usize = 10;
const MINUTE_MS: i64 = 60_000;

#[derive(Default)]
pub struct TestNotificationQuota(Mutex<MinuteOfTests>);

#[derive(Default)]
struct MinuteOfTests {
    /// Since 1970.
    minute: i64,
    counts: HashMap<TenantId, usize>,
}

impl TestNotificationQuota {
    /// Counts one notification. `tenant_limit` is the tenant's limit for real notifications, which can be lower.
    pub fn admit(&self, tenant: &TenantId, tenant_limit: usize, now_ms: i64) -> Result<(), RulerError> {
        let mut tests = lock(&self.0);
        if tests.minute != now_ms / MINUTE_MS {
            *tests = MinuteOfTests { minute: now_ms / MINUTE_MS, counts: HashMap::new() };
        }
        let limit = tenant_limit.min(MAX_TESTS_PER_MINUTE);
        let count = tests.counts.entry(tenant.clone()).or_default();
        if *count >= limit {
            return Err(too_many_tests(limit, now_ms));
        }
        *count += 1;
        Ok(())
    }

    /// Counts the further notifications of an admitted test, whose receiver has several integrations. Only one test a
    /// minute can exceed the limit in this way.
    pub fn charge(&self, tenant: &TenantId, notifications: usize, now_ms: i64) -> Result<(), RulerError> {
        let mut tests = lock(&self.0);
        let count = tests.counts.entry(tenant.clone()).or_default();
        if notifications > 0 && *count > MAX_TESTS_PER_MINUTE {
            return Err(too_many_tests(MAX_TESTS_PER_MINUTE, now_ms));
        }
        *count += notifications;
        Ok(())
    }
}

fn too_many_tests(limit: usize, now_ms: i64) -> RulerError {
    RulerError::TooManyTests { limit, wait_seconds: 60 - now_ms % MINUTE_MS / 1000 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_tenant_has_a_few_tests_a_minute() {
        let quota = TestNotificationQuota::default();
        let admitted = |tenant, limit, now_ms| (0..99).filter(|_| quota.admit(&tenant, limit, now_ms).is_ok()).count();
        assert_eq!(admitted(TenantId::anonymous(), 100, 0), MAX_TESTS_PER_MINUTE);
        assert_eq!(admitted(TenantId::ouro(), 3, 0), 3);
        let error = quota.admit(&TenantId::anonymous(), 100, 45_500).expect_err("over the limit");
        assert!(error.to_string().ends_with("in 15s"), "{error}");

        assert_eq!(admitted(TenantId::ouro(), 3, MINUTE_MS), 3);
        quota.charge(&TenantId::anonymous(), MAX_TESTS_PER_MINUTE - 1, MINUTE_MS).expect("within the limit");
        assert_eq!(admitted(TenantId::anonymous(), 100, MINUTE_MS), 1);
        let charges = [39, 39].map(|count| quota.charge(&TenantId::anonymous(), count, MINUTE_MS).is_ok());
        assert_eq!(charges, [true, false]);
    }
}

//! Bounds the memory of pushes in flight, in total and for each tenant.

use crate::error::PushError;
use crate::tenant_states::TenantState;
use model::{ByteSize, TenantId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug)]
pub struct InflightBudget {
    used: AtomicU64,
    /// The same, but a push counts with at most half of the limit. A very large one thus leaves room for other tenants.
    counted: AtomicU64,
    limit: ByteSize,
}

/// The part of the budget that one push holds. Dropping the claim releases it.
#[derive(Debug)]
pub struct InflightClaim {
    budget: Arc<InflightBudget>,
    tenant: Arc<TenantState>,
    tenant_id: TenantId,
    bytes: u64,
}

impl InflightBudget {
    pub fn new(limit: ByteSize) -> InflightBudget {
        InflightBudget { used: AtomicU64::new(0), counted: AtomicU64::new(0), limit }
    }

    pub fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    fn counted_bytes(&self, claimed: u64) -> u64 {
        claimed.min(self.limit.0 / 2)
    }
}

impl InflightClaim {
    /// Creates a claim of 0 bytes.
    pub fn new(budget: Arc<InflightBudget>, tenant_id: TenantId, tenant: Arc<TenantState>) -> InflightClaim {
        InflightClaim { budget, tenant, tenant_id, bytes: 0 }
    }

    /// Claims `bytes` more. On an error the claim is unchanged. The only push of a tenant may exceed the limit;
    /// otherwise a push of its size could never succeed.
    pub fn grow(&mut self, bytes: u64) -> Result<(), PushError> {
        let claimed = self.bytes + bytes;
        let limit = self.budget.limit;
        let tenant = self.tenant.inflight.fetch_add(bytes, Ordering::Relaxed) + bytes;
        // Half of what the others leave, so that several large tenants leave room too.
        let others = self.budget.counted.load(Ordering::Relaxed).saturating_sub(tenant - bytes);
        if tenant > limit.0.saturating_sub(others) / 2 && tenant > claimed {
            self.tenant.inflight.fetch_sub(bytes, Ordering::Relaxed);
            return Err(PushError::TenantBusy { tenant: self.tenant_id.clone(), used: ByteSize(tenant), limit });
        }
        let more = self.budget.counted_bytes(claimed) - self.budget.counted_bytes(self.bytes);
        if self.budget.counted.fetch_add(more, Ordering::Relaxed) + more > limit.0 {
            self.tenant.inflight.fetch_sub(bytes, Ordering::Relaxed);
            self.budget.counted.fetch_sub(more, Ordering::Relaxed);
            return Err(PushError::Busy { used: ByteSize(self.budget.used() + bytes), limit });
        }
        self.budget.used.fetch_add(bytes, Ordering::Relaxed);
        self.bytes = claimed;
        Ok(())
    }

    /// Grows the claim to `bytes`, if it is smaller.
    pub fn grow_to(&mut self, bytes: u64) -> Result<(), PushError> {
        match bytes.checked_sub(self.bytes) {
            Some(more) => self.grow(more),
            None => Ok(()),
        }
    }

    /// Shrinks the claim to `bytes`, if it is larger.
    pub fn shrink_to(&mut self, bytes: u64) {
        let back = self.bytes.saturating_sub(bytes);
        self.tenant.inflight.fetch_sub(back, Ordering::Relaxed);
        self.budget.used.fetch_sub(back, Ordering::Relaxed);
        let less = self.budget.counted_bytes(self.bytes) - self.budget.counted_bytes(self.bytes - back);
        self.budget.counted.fetch_sub(less, Ordering::Relaxed);
        self.bytes -= back;
    }
}

impl Drop for InflightClaim {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::body;
    use crate::tenant_states::TenantStates;
    use axum::body::{Body, Bytes};
    use futures::{FutureExt, StreamExt, stream};
    use http::{HeaderMap, HeaderValue, header};
    use std::convert::Infallible;
    use std::time::Duration;
    use tenancy::{LimitTable, admit_write};

    /// Reads a body with a `Content-Length` of 15 MB, of which `received` bytes arrive. Then the client stalls or
    /// disconnects.
    async fn read(claim: &mut InflightClaim, received: usize, stalls: bool) -> Result<usize, PushError> {
        let admitted =
            admit_write(&LimitTable::default(), &tenancy::RequestCaller::trusted_for("a")).expect("a tenant");
        let headers = HeaderMap::from_iter([(header::CONTENT_LENGTH, HeaderValue::from(15_000_000))]);
        let pieces = stream::iter(vec![Ok::<_, Infallible>(Bytes::from(vec![7; 1000])); received / 1000]);
        let rest = if stalls { stream::pending().left_stream() } else { stream::empty().right_stream() };
        let body = Body::from_stream(pieces.chain(rest));
        body::read_body(&headers, body, &admitted, claim, Duration::from_secs(30)).await.map(|body| body.len())
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_pushes_claim_only_received_bytes() {
        let budget = Arc::new(InflightBudget::new(ByteSize::mib(64)));
        let tenants = TenantStates::default();
        let name = TenantId::new("a").expect("a name");
        let claim = || InflightClaim::new(Arc::clone(&budget), name.clone(), tenants.get_or_create(&name, 0));
        let mut claims: Vec<InflightClaim> = (0..40).map(|_| claim()).collect();
        {
            let mut stalled: Vec<_> = claims.iter_mut().map(|claim| Box::pin(read(claim, 5000, true))).collect();
            for push in &mut stalled {
                assert!(push.now_or_never().is_none(), "still reading");
            }
            assert_eq!(budget.used(), 40 * 5000);
            assert_eq!(read(&mut claim(), 15_000_000, false).await.expect("there is room"), 15_000_000);
        }
        drop(claims);
        assert_eq!(budget.used(), 0);
    }

    #[test]
    fn several_large_tenants_leave_room() {
        let budget = Arc::new(InflightBudget::new(ByteSize(1000)));
        let tenants = TenantStates::default();
        let mut claims = Vec::new();
        for turn in 0..400 {
            let name = TenantId::new(&format!("t{}", turn % 4)).expect("a name");
            let mut claim = InflightClaim::new(Arc::clone(&budget), name.clone(), tenants.get_or_create(&name, 0));
            let _ = claim.grow(10);
            claims.push(claim);
        }
        assert_eq!(budget.used(), 800);
    }

    #[test]
    fn claims_respect_limits_and_are_released() {
        let budget = Arc::new(InflightBudget::new(ByteSize(100)));
        let tenants = TenantStates::default();
        let claim = |name: &str| {
            let name = TenantId::new(name).expect("a name");
            let tenant = tenants.get_or_create(&name, 0);
            InflightClaim::new(Arc::clone(&budget), name, tenant)
        };
        let mut a = claim("a");
        let mut a2 = claim("a");
        let mut b = claim("b");
        let mut c = claim("c");
        assert!(a.grow(40).is_ok());
        let error = a2.grow(11).expect_err("over half").to_string();
        assert!(
            error.contains("tenant a") && error.contains("51 B") && error.contains("distributor.inflight"),
            "{error}"
        );
        assert!(a2.grow_to(10).is_ok());
        assert!(b.grow(50).is_ok());
        let error = c.grow(1).expect_err("full").to_string();
        assert!(error.contains("101 B") && error.contains("100 B (distributor.inflight)"), "{error}");
        a.shrink_to(30);
        assert!(c.grow(10).is_ok());
        drop((a, a2, b, c));
        assert_eq!(budget.used(), 0);
        let mut large = claim("a");
        assert!(large.grow(1000).is_ok(), "a single push may exceed the limit");
        assert!(claim("a").grow(1).is_err() && claim("b").grow(50).is_ok(), "only other tenants go on beside it");
        drop(large);
        assert_eq!(budget.used(), 0);
    }
}

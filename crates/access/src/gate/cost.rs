//! Bounds what a request can cost, on every route. In the order of a request:
//!
//! 1. Its stated length is compared with the limit of its route.
//! 2. It counts towards its tenant's share of concurrent requests, and waits for its turn (`shares`).
//! 3. Its body is read, and charged to the memory that all requests share (`bodies`).
//! 4. Its handler runs on the compute pool, so that parsing, compiling and serializing delay no other tenant.
//! 5. Its answer stays charged until the client has received it.
//!
//! A deadline covers steps 2 to 4. Pushes take only the count of step 2, because distributors bound the rest while the
//! body arrives.

mod bodies;
mod error;
mod share_holder;
mod shares;

use crate::gate::cost::share_holder::ShareHolder;
use crate::gate::error::ErrorFormat;
use crate::gate::request_origin::{find_client_address, matched_route};
use crate::gate::route_policy::{AccessPolicy, CostPolicy, RoutePolicy, RouteWork};
use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use error::CostError;
use http::request::Parts;
use http_server::{ClientConnection, wrap_routes};
use ipnet::IpNet;
use model::{MemoryPool, TenantId, lock};
use node::ComputePools;
use shares::RequestShares;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};
use telemetry::Exposition;
use tenancy::{LimitTable, RefusalLog, RequestCaller, TenantLimits};
use tokio::time::{Instant, timeout_at};
use tracing::Instrument;

/// A query notices its own deadline first, and says more about it.
const QUERY_GRACE: Duration = Duration::from_secs(1);

/// The cost control of one port.
#[derive(Clone)]
pub(crate) struct CostGuard {
    limits: Arc<LimitTable>,
    refusals: Arc<RefusalLog>,
    compute: ComputePools,
    trusted_proxies: Vec<IpNet>,
    shares: Arc<RequestShares>,
    /// The number of refused requests, by the name of the limit.
    refused: Arc<Mutex<BTreeMap<&'static str, u64>>>,
}

impl CostGuard {
    /// Refused pushes are noted in `refusals`.
    pub fn new(
        limits: Arc<LimitTable>,
        refusals: Arc<RefusalLog>,
        compute: ComputePools,
        trusted_proxies: Vec<IpNet>,
    ) -> Arc<CostGuard> {
        let shares = Arc::new(RequestShares::new(compute.cores()));
        Arc::new(CostGuard { limits, refusals, compute, trusted_proxies, shares, refused: Arc::default() })
    }

    /// Returns a guard for further routes, whose requests neither wait for those of this one nor delay them.
    pub fn with_own_shares(&self) -> Arc<CostGuard> {
        Arc::new(CostGuard { shares: Arc::new(RequestShares::new(self.compute.cores())), ..self.clone() })
    }

    /// Wraps routes whose requests already have their caller.
    pub fn protect(self: &Arc<Self>, routes: Router) -> Router {
        let guard = self.clone();
        wrap_routes(routes, move |request, next| limit_request(guard.clone(), request, next))
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let refused = lock(&self.refused);
        for limit in CostError::LIMIT_NAMES {
            let help = "Requests that were refused for their size, number, duration or memory.";
            let count = refused.get(limit).copied().unwrap_or(0);
            out.counter("ouro_http_requests_limited_total", help, &[("limit", limit)], count);
        }
    }

    /// A request for several tenants counts for the first. One for none counts for its credential's first tenant,
    /// because a tenant can create further tokens.
    fn find_holder(&self, request: &Parts, access: AccessPolicy) -> ShareHolder {
        let Some(caller) = request.extensions.get::<RequestCaller>().filter(|_| access != AccessPolicy::Public) else {
            return ShareHolder::Other(format!("address {}", find_client_address(request, &self.trusted_proxies)));
        };
        let right = if let AccessPolicy::Tenant(right) = access { right } else { tenancy::TenantRight::Read };
        let selected = caller.select_tenants(right).ok().and_then(|tenants| tenants.into_iter().next());
        let tenant = selected.or_else(|| caller.credential()?.grants.tenants.keys().next().cloned());
        tenant.map_or_else(|| ShareHolder::Other(caller.name().to_owned()), ShareHolder::Tenant)
    }

    fn limits_of(&self, holder: &ShareHolder) -> Arc<TenantLimits> {
        match holder {
            ShareHolder::Tenant(tenant) => self.limits.tenant_limits(tenant),
            ShareHolder::Other(_) => self.limits.tenant_limits(&TenantId::anonymous()),
        }
    }

    async fn serve(
        &self,
        mut parts: Parts,
        body: Body,
        policy: RoutePolicy,
        next: Next,
    ) -> Result<Response, CostError> {
        let CostPolicy { work, max_body } = policy.cost;
        if body.size_hint().lower() > max_body.0 {
            return Err(CostError::BodyTooLarge { limit: max_body });
        }
        let holder = self.find_holder(&parts, policy.access);
        let limits = self.limits_of(&holder);
        let max_connections = parts.extensions.get::<ClientConnection>().map(|client| client.max_connections);
        let mut claim = self.shares.claim(holder, work, &limits, max_connections)?;
        if work == RouteWork::Push {
            return Ok(next.run(Request::from_parts(parts, body)).await);
        }
        let mut deadline = RequestDeadline::start(work, &limits);
        let body_bytes = body.size_hint().upper().unwrap_or(max_body.0);
        deadline.cover(claim.wait_for_turn(body_bytes), true).await?;
        let memory = match work {
            RouteWork::Operator => MemoryPool::unlimited().new_query(),
            _ => self.compute.memory().new_query(),
        };
        let body = deadline.cover(bodies::read_body(body, &parts.uri, max_body, &memory), false).await??;
        if work == RouteWork::ToolCall {
            // Each of its requests has the deadline of the tenant that it reads.
            deadline.ends = None;
        }
        let can_repeat = parts.method.is_safe() || work != RouteWork::Document;
        parts.extensions.insert(memory.clone());
        let handler = next.run(Request::from_parts(parts, body.into())).in_current_span();
        let response = deadline.cover(self.compute.poll_fairly(&claim.queue_name(), handler), false).await?;
        match work {
            RouteWork::Tail | RouteWork::Operator => return Ok(response),
            _ if can_repeat => bodies::charge_answer(&response, &memory)?,
            // The change was made, so its short answer must not be replaced by a refusal.
            _ => {}
        }
        Ok(bodies::hold_until_sent(response, (claim, memory)))
    }

    fn record_refusal(&self, error: &CostError) {
        *lock(&self.refused).entry(error.limit_name()).or_default() += 1;
        if let CostError::TooManyRequests { holder: ShareHolder::Tenant(tenant), work: RouteWork::Push, .. } = error {
            self.refusals.record(tenant, "too_many_pushes", 0, &error.to_string(), SystemTime::now());
        }
    }
}

struct RequestDeadline {
    timeout: Duration,
    setting: &'static str,
    /// `None` if there is no deadline.
    ends: Option<Instant>,
}

impl RequestDeadline {
    fn start(work: RouteWork, limits: &TenantLimits) -> RequestDeadline {
        let (timeout, setting, grace) = match work {
            // A flush or a backup takes as long as it takes.
            RouteWork::Operator => (Duration::MAX, "", Duration::ZERO),
            RouteWork::Document => (limits.request_timeout, "limits.request_timeout", Duration::ZERO),
            _ => (limits.query_timeout, "limits.query_timeout", QUERY_GRACE),
        };
        RequestDeadline { timeout, setting, ends: Instant::now().checked_add(timeout.saturating_add(grace)) }
    }

    async fn cover<T>(&self, step: impl Future<Output = T>, is_waiting: bool) -> Result<T, CostError> {
        let Some(ends) = self.ends else { return Ok(step.await) };
        let late = |_| CostError::Late { timeout: self.timeout, setting: self.setting, is_waiting };
        timeout_at(ends, step).await.map_err(late)
    }
}

async fn limit_request(guard: Arc<CostGuard>, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    let policy = RoutePolicy::for_route(matched_route(&parts), &parts.method);
    if policy.cost.work == RouteWork::Constant {
        return next.run(Request::from_parts(parts, Body::empty())).await;
    }
    let format = ErrorFormat::for_request(&parts);
    guard.serve(parts, body, policy, next).await.unwrap_or_else(|error| {
        guard.record_refusal(&error);
        error.respond(format)
    })
}

#[cfg(test)]
mod tests;

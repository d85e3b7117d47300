//! Counts and logs refused requests, and limits wrong credentials by address.
//!
//! Tokens cannot be guessed, so the limit protects the log and the control group. It never applies to valid
//! credentials: many agents share the address of a proxy. For the same reason, browsers and programs are counted apart.

use crate::gate::error::AccessError;
use http::HeaderMap;
use ipnet::IpNet;
use model::{Reason, lock};
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use telemetry::Exposition;
use tokio::time::Instant;

const COUNT_WINDOW: Duration = Duration::from_mins(1);
/// Further addresses count as over the limit until the window ends.
const MAX_ADDRESSES: usize = 10_000;
const REASON_LABELS: [&str; 6] = ["missing", "invalid", "expired", "forbidden", "limited", "unavailable"];

/// Whose failures are counted together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct FailingClient {
    pub address: IpAddr,
    /// Whether it has a session, or signs in. An agent that retries a revoked token must not keep people out.
    pub is_browser: bool,
}

pub struct FailureTracker {
    limit: u32,
    window: Mutex<(Instant, HashMap<FailingClient, u32>)>,
    totals: [AtomicU64; REASON_LABELS.len()],
}

impl FailureTracker {
    pub fn new(limit: u32) -> FailureTracker {
        FailureTracker { limit, window: Mutex::new((Instant::now(), HashMap::new())), totals: Default::default() }
    }

    pub fn is_limited(&self, client: FailingClient) -> bool {
        self.add_failures(client, 0) >= self.limit
    }

    /// Records a refusal, and returns the error for the client.
    pub fn record(&self, client: FailingClient, route: &str, mut error: AccessError) -> AccessError {
        // Browsers and health checks send no credential, and an outage is not the client's failure.
        if error != AccessError::Missing && error.reason() != Reason::Unavailable {
            if self.add_failures(client, 1) <= self.limit {
                tracing::warn!(client = %client.address, route, why = error.to_string(), "request refused");
            } else if error.reason() == Reason::Unauthenticated {
                error = AccessError::TooManyFailures(Box::new(error));
            }
        }
        let label = reason_label(&error);
        for (_, total) in REASON_LABELS.iter().zip(&self.totals).filter(|(name, _)| **name == label) {
            total.fetch_add(1, Ordering::Relaxed);
        }
        error
    }

    /// Returns the client's failures in the current window.
    fn add_failures(&self, mut client: FailingClient, count: u32) -> u32 {
        // One IPv6 host usually has a whole /64.
        if let IpAddr::V6(address) = client.address {
            client.address = Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into();
        }
        let (start, counts) = &mut *lock(&self.window);
        if start.elapsed() >= COUNT_WINDOW {
            (*start, *counts) = (Instant::now(), HashMap::new());
        }
        if counts.len() >= MAX_ADDRESSES && !counts.contains_key(&client) {
            return u32::MAX;
        }
        *counts.entry(client).and_modify(|sum| *sum = sum.saturating_add(count)).or_insert(count)
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        for (reason, total) in REASON_LABELS.iter().zip(&self.totals) {
            let help = "Requests refused because of their credential or rights.";
            out.counter("ouro_access_refused_total", help, &[("reason", reason)], total.load(Ordering::Relaxed));
        }
    }
}

fn reason_label(error: &AccessError) -> &'static str {
    match (error, error.reason()) {
        (AccessError::Missing, _) => "missing",
        (AccessError::Expired(_), _) => "expired",
        (_, Reason::Forbidden) => "forbidden",
        (_, Reason::OverLimit) => "limited",
        (_, Reason::Unavailable) => "unavailable",
        _ => "invalid",
    }
}

/// The nearest address that is not a trusted proxy. Entries of `X-Forwarded-For` before it can be forged.
pub fn client_address(peer: IpAddr, headers: &HeaderMap, proxies: &[IpNet]) -> IpAddr {
    let values = headers.get_all("x-forwarded-for").iter().rev();
    let mut hops = values.flat_map(|value| value.to_str().unwrap_or_default().rsplit(','));
    let mut client = peer.to_canonical();
    while proxies.iter().any(|network| network.contains(&client))
        && let Some(Ok(next)) = hops.next().map(|hop| hop.trim().parse::<IpAddr>())
    {
        client = next.to_canonical();
    }
    client
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn failures_are_limited_by_network_and_minute() {
        let tracker = FailureTracker::new(2);
        let fail = |address: &str| {
            let client = FailingClient { address: address.parse().expect("an address"), is_browser: false };
            reason_label(&tracker.record(client, "/", AccessError::Malformed))
        };
        let clients = ["2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8:1::1"];
        assert_eq!(clients.map(fail), ["invalid", "invalid", "limited", "invalid"]);
        tokio::time::advance(COUNT_WINDOW).await;
        assert_eq!(fail(clients[0]), "invalid");
    }

    #[test]
    fn only_trusted_proxies_name_the_client() {
        for (peer, forwarded, want) in [
            ("192.0.2.1", "192.0.2.9", "192.0.2.1"),
            ("10.0.0.1", "192.0.2.9, 192.0.2.1, 10.0.0.2", "192.0.2.1"),
            ("::ffff:10.0.0.1", "192.0.2.1", "192.0.2.1"),
            ("10.0.0.1", "192.0.2.9, unknown", "10.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", forwarded.parse().expect("a value"));
            let proxies = ["10.0.0.0/8".parse().expect("a network")];
            assert_eq!(client_address(peer.parse().expect("an address"), &headers, &proxies).to_string(), want);
        }
    }
}

//! A load balancer in front of the distributors or queriers of a cluster, like a Kubernetes Service: each request goes
//! to the next member that is ready.

use crate::client::{TestClient, wait_until};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::task::JoinSet;

/// Interval and timeout of the readiness probes.
const READINESS_INTERVAL: Duration = Duration::from_millis(200);
const READINESS_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a request, as agents set it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a member may still get new requests after it was withdrawn. It stands for the `preStop` delay of the Helm
/// chart, which is longer.
const WITHDRAW_DELAY: Duration = Duration::from_millis(200);

/// Cheap to clone.
#[derive(Clone)]
pub struct LoadBalancer {
    targets: Arc<Vec<Arc<BalancerTarget>>>,
    next: Arc<AtomicUsize>,
    /// The readiness probes, which stop when the last clone is dropped.
    _probes: Arc<JoinSet<()>>,
}

struct BalancerTarget {
    name: String,
    client: TestClient,
    ready: AtomicBool,
    in_service: AtomicBool,
}

impl LoadBalancer {
    /// Creates a load balancer over members, given by name and URL, and starts their readiness probes.
    pub fn new(members: Vec<(String, String)>) -> LoadBalancer {
        let target = |(name, url): (String, String)| {
            let client = TestClient::with_timeout(&url, REQUEST_TIMEOUT);
            Arc::new(BalancerTarget { name, client, ready: AtomicBool::new(false), in_service: AtomicBool::new(true) })
        };
        let targets: Vec<_> = members.into_iter().map(target).collect();
        let mut probes = JoinSet::new();
        for target in &targets {
            probes.spawn(probe_readiness(Arc::clone(target)));
        }
        LoadBalancer { targets: Arc::new(targets), next: Arc::default(), _probes: Arc::new(probes) }
    }

    /// Returns the name and client of the next ready member, or `None` if none is ready.
    pub fn pick(&self) -> Option<(&str, &TestClient)> {
        let first = self.next.fetch_add(1, Relaxed);
        let count = self.targets.len();
        let mut targets = (0..count).map(|n| &self.targets[(first + n) % count]);
        let target = targets.find(|target| target.ready.load(Relaxed) && target.in_service.load(Relaxed))?;
        Some((target.name.as_str(), &target.client))
    }

    /// Stops sending new requests to a member, as before its process gets SIGTERM. Requests in flight continue.
    pub async fn withdraw(&self, name: &str) {
        self.set_in_service(name, false);
        tokio::time::sleep(WITHDRAW_DELAY).await;
    }

    /// Takes a member back into service, and waits until its readiness probe succeeds.
    pub async fn restore(&self, name: &str) {
        self.set_in_service(name, true);
        self.wait_all_ready().await;
    }

    /// Waits until all members in service are ready.
    pub async fn wait_all_ready(&self) {
        let is_pending = |target: &Arc<BalancerTarget>| target.in_service.load(Relaxed) && !target.ready.load(Relaxed);
        wait_until("all members behind the load balancer are ready", async || !self.targets.iter().any(is_pending))
            .await;
    }

    fn set_in_service(&self, name: &str, in_service: bool) {
        for target in self.targets.iter().filter(|target| target.name == name) {
            // The next readiness probe sets it again.
            target.ready.store(false, Relaxed);
            target.in_service.store(in_service, Relaxed);
        }
    }
}

async fn probe_readiness(target: Arc<BalancerTarget>) {
    loop {
        let response = tokio::time::timeout(READINESS_TIMEOUT, target.client.get("", "/ready", &[])).await;
        let ready = matches!(response, Ok(Ok(answer)) if answer.status == 200);
        target.ready.store(ready, Relaxed);
        tokio::time::sleep(READINESS_INTERVAL).await;
    }
}

//! Passes the last valid limits of a member to one that starts while its settings file has invalid ones.
//!
//! The starting member cannot join without settings, so it asks its seeds directly.

use crate::link_pool::{self, LinkTarget};
use axum::Router;
use axum::body::Body;
use axum::http::{StatusCode, Uri};
use bytes::Bytes;
use cluster::ClusterSettings;
use futures::{StreamExt, stream};
use http_server::{GET, RouteTable};
use identity::{ExpectedPeer, OwnIdentity, PeerConnector};
use model::Role;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tower::ServiceExt;

pub(crate) const LIMITS_PATH: &str = "/settings/limits";
const SEED_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_CONCURRENT_SEEDS: usize = 32;

/// The encoded limits that a member offers; empty for none.
pub type OfferedLimits = watch::Receiver<Bytes>;

/// The port for members opens before the service has started, so the limits are set later.
#[derive(Clone, Default)]
pub(crate) struct OwnLimits(Arc<OnceLock<OfferedLimits>>);

impl OwnLimits {
    pub fn set(&self, limits: OfferedLimits) {
        self.0.get_or_init(|| limits);
    }

    pub fn router(self) -> Router {
        let send = move || async move { self.0.get().map(|limits| limits.borrow().clone()).unwrap_or_default() };
        RouteTable::new(()).route("/settings/limits", GET, send).into_router()
    }
}

/// What one seed offers.
pub struct LimitOffer {
    pub address: String,
    pub role: Role,
    pub encoded: Bytes,
}

/// Returns the limits of the seeds that have this member's role, followed by those of ingesters. Other roles must not
/// decide what this member allows.
pub async fn fetch_seed_limits(cluster: &ClusterSettings, identity: &OwnIdentity) -> Vec<LimitOffer> {
    let role = identity.own_peer().role;
    let seeds = cluster::resolve_seeds(cluster.seeds.clone(), cluster.address().unwrap_or_default()).await;
    let ask = async |address| timeout(SEED_TIMEOUT, ask_seed(identity.connector(), address, role)).await.ok()?;
    let answers: Vec<_> = stream::iter(seeds).map(ask).buffer_unordered(MAX_CONCURRENT_SEEDS).collect().await;

    let mut offers: Vec<LimitOffer> = answers.into_iter().flatten().collect();
    offers.sort_by_key(|offer| offer.role != role);
    offers
}

async fn ask_seed(connector: PeerConnector, address: String, own_role: Role) -> Option<LimitOffer> {
    // Expecting a role at once would count every other seed as a refused certificate.
    let stream = TcpStream::connect(&address).await.ok()?;
    let (_, peer) = connector.connect(stream, ExpectedPeer::default()).await.ok()?;
    if ![own_role, Role::Ingester].contains(&peer.role) {
        return None;
    }

    let target = LinkTarget { address: address.clone(), expect: ExpectedPeer { role: Some(peer.role), name: None } };
    let mut request = http::Request::new(tonic::body::Body::empty());
    *request.uri_mut() = Uri::from_static(LIMITS_PATH);
    let (head, body) = link_pool::connect(connector, target).oneshot(request).await.ok()?.into_parts();
    let encoded = axum::body::to_bytes(Body::new(body), transport::link::MAX_MESSAGE_BYTES).await.ok()?;
    // A refusal in the form of gRPC has status 200 and an empty body.
    (head.status == StatusCode::OK && !encoded.is_empty()).then_some(LimitOffer { address, role: peer.role, encoded })
}

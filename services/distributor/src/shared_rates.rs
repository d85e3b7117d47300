//! Makes `limits.ingestion_rate` hold for the cluster.
//!
//! Each distributor has a tenant's whole token bucket, and reports what it accepted to the others, which remove it from
//! theirs. Dividing the rate instead would give an agent with one connection only a fraction of it. No push waits for a
//! report: distributors that cannot reach each other allow the whole rate each.
//!
//! The same reports announce the `busy_streams`.

use crate::counters::add_to_counter;
use crate::distributor::Distributor;
use axum::extract::State;
use axum::{Json, Router};
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http_server::{POST, RouteTable};
use mesh::Mesh;
use model::{Role, TenantId, lock};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tower::{BoxError, ServiceExt};
use transport::ServiceLink;

const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// Also bounds the number of reports in flight to a distributor that does not answer.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize, Deserialize)]
struct RateReport {
    /// Decompressed bytes since the last report.
    accepted: HashMap<TenantId, u64>,
    /// The number of distributors that the sender knows.
    distributors: usize,
    /// By their keys.
    #[serde(default)]
    busy_streams: HashMap<TenantId, HashSet<u128>>,
}

/// The routes for other distributors.
pub fn peer_router(distributor: Arc<Distributor>) -> Router {
    RouteTable::new(distributor).route("/distributor/accepted", POST, receive_report).into_router()
}

async fn receive_report(State(distributor): State<Arc<Distributor>>, Json(report): Json<RateReport>) {
    for (tenant, bytes) in report.accepted {
        let limits = distributor.limits().tenant_limits(&tenant);
        let (Some(rate), burst) = (limits.ingestion_rate, limits.ingestion_burst.0) else { continue };
        let state = distributor.tenant_states().get_or_create(&tenant, burst);
        state.token_bucket.charge_reported(bytes, rate.0, burst, report.distributors);
    }
    for (tenant, keys) in report.busy_streams {
        let burst = distributor.limits().tenant_limits(&tenant).ingestion_burst.0;
        let state = distributor.tenant_states().get_or_create(&tenant, burst);
        lock(&state.busy_streams).record_announcements(keys, Instant::now());
    }
}

/// Sends reports to the other distributors until it is dropped.
pub async fn share_rates(distributor: Arc<Distributor>, mesh: Mesh) {
    let mut sending = JoinSet::new();
    let mut membership = mesh.members();
    loop {
        if sending.is_empty() {
            tokio::select! {
                () = distributor.tenant_states().has_news.notified() => {}
                Ok(()) = membership.changed() => membership.mark_changed(),
            }
        }
        node::sleep_aligned(REPORT_INTERVAL).await;
        let mut may_have_missed_reports = membership.has_changed().unwrap_or(false);
        let members = membership.borrow_and_update().clone();
        while let Some(sent) = sending.try_join_next() {
            if !matches!(sent, Ok(Ok(()))) {
                add_to_counter(&distributor.counters().rate_reports_failed, 1);
                may_have_missed_reports = true;
            }
        }
        // All distributors must have the same routes.
        if may_have_missed_reports {
            distributor.tenant_states().repeat_busy_streams();
        }

        let accepted = distributor.tenant_states().take_unreported();
        let busy_streams = distributor.tenant_states().take_busy_streams();
        if accepted.is_empty() && busy_streams.is_empty() {
            continue;
        }
        let report = RateReport { accepted, distributors: members.with_role(Role::Distributor).count(), busy_streams };
        let json = Bytes::from(serde_json::to_vec(&report).unwrap_or_default());
        for peer in members.with_role(Role::Distributor).filter(|peer| peer.id != mesh.me().id) {
            sending.spawn(send_report(mesh.link(peer), json.clone()));
        }
    }
}

async fn send_report(link: ServiceLink, json: Bytes) -> Result<(), BoxError> {
    let body = tonic::body::Body::new(http_body_util::Full::new(json));
    let request = http::Request::post("/distributor/accepted").header(CONTENT_TYPE, "application/json").body(body)?;
    let response = tokio::time::timeout(REPORT_TIMEOUT, link.oneshot(request)).await??;
    match response.status().is_success() {
        true => Ok(()),
        false => Err(response.status().to_string().into()),
    }
}

//! Tells the other queriers that a page has changed, so that they need not poll the bucket often.

use super::definition::PageNotice;
use axum::body::Body;
use axum::http::{Request, header};
use futures::future::join_all;
use mesh::Mesh;
use model::Role;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::timeout;
use tower::ServiceExt;

const PEER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default, Serialize, Deserialize)]
pub struct PageChange {
    /// The id of a page and its new notice, which the bucket may not have.
    pub notice: Option<(String, PageNotice)>,
}

/// A querier that misses the message finds the change with its next listing.
pub async fn tell_queriers(mesh: Option<&Mesh>, change: &PageChange) {
    let Some(mesh) = mesh else { return };
    let json = serde_json::to_vec(change).unwrap_or_default();
    let members = mesh.members().borrow().clone();

    let mut calls = Vec::new();
    for member in members.with_role(Role::Querier).filter(|member| member.id != mesh.me().id) {
        let request = Request::post("/status_pages/changed").header(header::CONTENT_TYPE, "application/json");
        let Ok(request) = request.body(tonic::body::Body::new(Body::from(json.clone()))) else { continue };
        let link = mesh.link(member);
        calls.push(tokio::spawn(timeout(PEER_TIMEOUT, link.oneshot(request))));
    }
    join_all(calls).await;
}

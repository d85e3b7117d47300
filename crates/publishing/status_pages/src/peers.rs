//! Calls to other queriers, over the port for members.

use crate::definition::PageNotice;
use crate::error::PageError;
use crate::live_page::SharedReadings;
use crate::notices::PageHistory;
use bytes::Bytes;
use cluster::ClusterMember;
use control::state::FeatureVersion;
use futures::future::join_all;
use http::{HeaderValue, Request, header};
use http_body_util::BodyExt;
use mesh::{ForwardedRequest, Mesh};
use model::Role;
use scheduler::JobRing;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const PEER_TIMEOUT: Duration = Duration::from_secs(3);

/// Says that some page has changed.
#[derive(Default, Serialize, Deserialize)]
pub struct PageChange {
    /// The id of a page and its new notice, which the store may not have.
    pub notice: Option<(String, PageNotice)>,
    /// That of the same page.
    pub history: PageHistory,
}

#[derive(Serialize, Deserialize)]
pub struct ReadingsRequest {
    pub id: String,
    /// That of the definition.
    pub version: String,
    /// That of the readings which the sender has.
    pub revision: u64,
}

pub struct PagePeers {
    mesh: Option<Mesh>,
    pub ring: JobRing,
}

impl PagePeers {
    pub fn new(mesh: Option<Mesh>) -> PagePeers {
        PagePeers { ring: JobRing::new(mesh.clone()), mesh }
    }

    pub fn find_member_below(&self, version: FeatureVersion) -> Option<String> {
        mesh::find_member_below(&self.mesh.as_ref()?.members().borrow(), version)
    }

    /// A querier that misses the message finds the change in the store.
    pub async fn tell_all(&self, change: &PageChange) {
        let Some(mesh) = &self.mesh else { return };
        let members = mesh.members().borrow().clone();
        let mut calls = Vec::new();
        for member in members.with_role(Role::Querier) {
            if member.id != mesh.me().id {
                calls.push(self.call(member, "/status_pages/changed", change));
            }
        }
        join_all(calls).await;
    }

    /// Fails if the owner does not answer, or does not read this page. Returns `None` if the
    /// readings are unchanged.
    pub async fn fetch_readings(
        &self,
        owner: &ClusterMember,
        request: &ReadingsRequest,
    ) -> Result<Option<SharedReadings>, PageError> {
        let json = self.call(owner, "/status_pages/readings", request).await.ok_or(PageError::Late)?;
        node::run_blocking(|| serde_json::from_slice(&json)).map_err(|error| PageError::Invalid(error.to_string()))
    }

    /// Returns the body of a successful answer. The mesh reports members that cannot be reached.
    async fn call(&self, member: &ClusterMember, path: &str, message: &impl Serialize) -> Option<Bytes> {
        let (head, json) = Request::post(path).body(serde_json::to_vec(message).ok()?).ok()?.into_parts();
        let request = ForwardedRequest::new(&head, json.into(), "querier", PEER_TIMEOUT)
            .with_header(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let response = request.send_to(self.mesh.as_ref()?, member).await.ok()?;
        if !response.status().is_success() {
            return None;
        }
        Some(response.into_body().collect().await.ok()?.to_bytes())
    }
}

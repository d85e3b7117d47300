//! `/ring/drain/{member}`: `POST` begins to drain an ingester, `DELETE` undoes that, and `GET` shows the progress.

use axum::extract::{Path, State};
use axum::http::{Method, StatusCode};
use axum::routing::get;
use axum::{Json, Router};
use cluster::ClusterMember;
use mesh::Mesh;
use model::{GroupId, Role};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Code, Status};
use transport::v1::{DrainReply, DrainRequest, groups_client::GroupsClient};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The ingester can be removed once it is draining and nothing remains.
#[derive(Debug, Serialize, Deserialize)]
pub struct DrainProgress {
    pub draining: bool,
    /// Its shards, and `control` while it may have a vote there.
    pub remaining: Vec<String>,
    pub warnings: Vec<String>,
}

pub fn drain_router(mesh: Mesh) -> Router {
    Router::new().route("/ring/drain/{member}", get(drain).post(drain).delete(drain)).with_state(mesh)
}

async fn drain(
    State(mesh): State<Mesh>,
    Path(name): Path<String>,
    method: Method,
) -> Result<Json<DrainProgress>, (StatusCode, String)> {
    let ingester = find_ingester(&mesh, &name)?;
    let request = DrainRequest { draining: (!method.is_safe()).then_some(method == Method::POST) };
    let reply = timeout(REQUEST_TIMEOUT, GroupsClient::new(mesh.link(&ingester)).drain(request)).await;
    let reply = reply.unwrap_or_else(|_| Err(Status::deadline_exceeded("the request timed out")));
    let DrainReply { draining, groups, warnings } = reply.map_err(|error| describe_error(&name, &error))?.into_inner();
    let remaining = groups.into_iter().map(|group| GroupId(group).to_string()).collect();
    Ok(Json(DrainProgress { draining, remaining, warnings }))
}

fn find_ingester(mesh: &Mesh, name: &str) -> Result<Arc<ClusterMember>, (StatusCode, String)> {
    let members = mesh.members().borrow().clone();
    match members.by_name(name) {
        Some(member) if member.role == Role::Ingester => Ok(member.clone()),
        Some(_) => Err((StatusCode::BAD_REQUEST, format!("{name} holds no replicas and can be stopped at any time\n"))),
        None => Err((StatusCode::NOT_FOUND, format!("no live member is named {name:?}; `ouro ring` lists them\n"))),
    }
}

fn describe_error(name: &str, error: &Status) -> (StatusCode, String) {
    match error.code() {
        Code::FailedPrecondition => (StatusCode::CONFLICT, format!("cannot drain {name}: {}\n", error.message())),
        // Members forbid calls that they do not know.
        Code::PermissionDenied => {
            (StatusCode::CONFLICT, format!("{name} runs a version that cannot drain; upgrade it first\n"))
        }
        _ => (StatusCode::SERVICE_UNAVAILABLE, format!("{name} does not answer: {}\n", error.message())),
    }
}

//! `/ring/drain/{member}`: `POST` begins to drain an ingester, `DELETE` undoes that, and `GET` shows the progress.

use axum::extract::{Path, Query, State};
use axum::http::{Method, StatusCode};
use axum::{Json, Router};
use cluster::ClusterMember;
use control::placement::PlacementTable;
use http_server::{DELETE, GET, POST, RouteTable};
use mesh::{GroupReports, Mesh, ShardDirectory};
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

#[derive(Deserialize)]
struct DrainParams {
    /// Treat a member that is not live as draining. Its replicas move after `ingester.placement.replace_after`.
    #[serde(default)]
    allow_absent: bool,
}

pub fn drain_router(mesh: Mesh, directory: ShardDirectory) -> Router {
    RouteTable::new((mesh, directory)).route("/ring/drain/{member}", GET.or(POST).or(DELETE), drain).into_router()
}

async fn drain(
    State((mesh, directory)): State<(Mesh, ShardDirectory)>,
    Query(params): Query<DrainParams>,
    Path(name): Path<String>,
    method: Method,
) -> Result<Json<DrainProgress>, (StatusCode, String)> {
    if params.allow_absent && mesh.members().borrow().by_name(&name).is_none() {
        return Ok(Json(progress_of_absent(&mesh, &directory.table(), &name).await));
    }
    let ingester = find_ingester(&mesh, &name)?;
    let request = DrainRequest { draining: (!method.is_safe()).then_some(method == Method::POST) };
    let reply = timeout(REQUEST_TIMEOUT, GroupsClient::new(mesh.link(&ingester)).drain(request)).await;
    let reply = reply.unwrap_or_else(|_| Err(Status::deadline_exceeded("the request timed out")));
    let DrainReply { draining, groups, warnings } = reply.map_err(|error| describe_error(&name, &error))?.into_inner();
    let remaining = groups.into_iter().map(|group| GroupId(group).to_string()).collect();
    Ok(Json(DrainProgress { draining, remaining, warnings }))
}

async fn progress_of_absent(mesh: &Mesh, table: &PlacementTable, name: &str) -> DrainProgress {
    // A node that this copy of the placement does not know yet may have the name too.
    let may_include = |nodes: &[u64]| nodes.iter().any(|node| table.node(*node).is_none_or(|known| known.name == name));
    let reports = GroupReports::fetch(mesh, Some(GroupId::CONTROL)).await;
    let may_vote = reports.leader_statuses().get(&GroupId::CONTROL).is_none_or(|status| may_include(&status.voters));
    let shards = table.groups().filter(|(_, placed)| may_include(&placed.nodes)).map(|(group, _)| group);
    let remaining = may_vote.then_some(GroupId::CONTROL).into_iter().chain(shards).map(|group| group.to_string());
    DrainProgress { draining: true, remaining: remaining.collect(), warnings: vec![format!("{name} is not running")] }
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
        _ => (StatusCode::SERVICE_UNAVAILABLE, format!("{name} does not answer: {}\n", error.message())),
    }
}

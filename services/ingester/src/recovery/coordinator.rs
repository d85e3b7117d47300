//! Carries out a recovery. It keeps no state, so one that is interrupted can be run again.

use super::plan::{ForcedReplica, RecoveryPlan, next_record};
use crate::error::IngesterError;
use crate::ingester::Ingester;
use crate::stop_guard::StopNote;
use axum::extract::{Query, State};
use axum::http::{Method, StatusCode};
use axum::{Json, Router};
use control::placement::PlacementTable;
use futures::future::try_join_all;
use http_server::{GET, POST, RouteTable};
use mesh::{GroupReports, Mesh, ShardDirectory};
use model::GroupId;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use transport::v1::ForceLeaderRequest;
use transport::v1::groups_client::GroupsClient;

/// A new leader replays its log before it answers.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const RESUME_CHECK_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
struct RecoveryParams {
    /// Names, separated by commas. The request fails if any other ingester would be given up.
    give_up: Option<String>,
}

/// `/ring/recover`: `GET` shows the plan, and `POST` carries it out.
pub fn recovery_router(mesh: Mesh, directory: ShardDirectory) -> Router {
    RouteTable::new((mesh, directory)).route("/ring/recover", GET.or(POST), serve_recovery).into_router()
}

async fn serve_recovery(
    State((mesh, directory)): State<(Mesh, ShardDirectory)>,
    Query(params): Query<RecoveryParams>,
    method: Method,
) -> Result<Json<RecoveryPlan>, (StatusCode, String)> {
    let reports = GroupReports::fetch_settled(&mesh, None).await;
    let table = directory.table();
    let prepare = async {
        let plan = RecoveryPlan::new(&reports, &table)?;
        if let Some(named) = &params.give_up
            && let Some(other) = plan.given_up.iter().find(|name| !named.split(',').any(|one| one == *name))
        {
            return Err(IngesterError::RecoveryRefused { why: format!("{other} is absent too, and was not named") });
        }
        // Before anybody is given up.
        try_join_all(plan.groups.iter().map(|group| force_leader(&mesh, group.target, true))).await?;
        Ok(plan)
    };
    let plan = prepare.await.map_err(describe_failure)?;

    if method == Method::POST
        && let Err(error) = carry_out(&mesh, &plan, &reports, &table).await
    {
        let (status, cause) = describe_failure(error);
        return Err((status, format!("the recovery is unfinished; run it again once this is resolved: {cause}")));
    }
    Ok(Json(plan))
}

fn describe_failure(error: IngesterError) -> (StatusCode, String) {
    match error {
        IngesterError::RecoveryRefused { .. } => (StatusCode::CONFLICT, format!("{error}\n")),
        IngesterError::PeerFailed { why, .. } => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
        _ => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
    }
}

async fn carry_out(
    mesh: &Mesh,
    plan: &RecoveryPlan,
    reports: &GroupReports,
    table: &PlacementTable,
) -> Result<(), IngesterError> {
    if plan.groups.is_empty() {
        return Ok(());
    }
    let record = next_record(reports, table, model::clock::unix_millis() as u64);
    let stored = record
        .survivors
        .iter()
        .map(|node| call(mesh, *node, async |mut client| client.record_recovery(record.clone()).await.map(drop)));
    try_join_all(stored).await?;
    // Shards need the catalog.
    let targets = plan.groups.iter().map(|group| group.target);
    let (control, shards): (Vec<_>, Vec<_>) = targets.partition(|target| target.group == GroupId::CONTROL.0);
    for targets in [control, shards] {
        try_join_all(targets.into_iter().map(|target| force_leader(mesh, target, false))).await?;
    }
    Ok(())
}

async fn force_leader(mesh: &Mesh, target: ForcedReplica, check_only: bool) -> Result<(), IngesterError> {
    let request = ForceLeaderRequest { group: target.group, term: target.term, check_only };
    call(mesh, target.node, async |mut client| client.force_leader(request).await.map(drop)).await
}

async fn call(
    mesh: &Mesh,
    node: u64,
    request: impl AsyncFnOnce(GroupsClient<transport::ServiceLink>) -> tonic::Result<()>,
) -> Result<(), IngesterError> {
    let link = mesh.link_to(node).ok_or(IngesterError::UnknownPeer { node })?;
    let why = match timeout(CALL_TIMEOUT, request(GroupsClient::new(link))).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(status)) => status.message().to_owned(),
        Err(_) => format!("an ingester did not answer within {CALL_TIMEOUT:?}; try again"),
    };
    Err(IngesterError::PeerFailed { node, why })
}

/// Begins a new control group if all voters have empty disks, and the bucket says that they held nothing else. Runs on
/// the first of the `voters`, until it has a log.
pub(crate) async fn resume_after_clean_stop(ingester: Ingester, mesh: Mesh, voters: Vec<String>) {
    let is_empty = || ingester.control().group().is_ok_and(|group| group.status().last == 0);
    while voters.first() == Some(&mesh.me().name) && is_empty() {
        sleep(RESUME_CHECK_INTERVAL).await;
        let reports = GroupReports::fetch(&mesh, None).await;
        let is_running = |name: &String| reports.replies.iter().any(|(member, _)| member.name == *name);
        if !voters.iter().all(is_running) || reports.newest_replica(GroupId::CONTROL).is_some() {
            continue;
        }
        match resume_if_noted(&ingester, &mesh, &reports).await {
            Ok(()) => return,
            Err(error) => tracing::warn!(%error, "cannot continue from the object store; will retry"),
        }
    }
}

async fn resume_if_noted(ingester: &Ingester, mesh: &Mesh, reports: &GroupReports) -> Result<(), IngesterError> {
    let note = StopNote::read_if_current(&ingester.bucket_claims().store()).await?;
    if note.is_none_or(|note| note.cluster != mesh.cluster()) {
        return Ok(());
    }
    tracing::info!("all disks are empty, and the last stop flushed everything; continuing from the object store");
    let table = PlacementTable::default();
    carry_out(mesh, &RecoveryPlan::new(reports, &table)?, reports, &table).await
}

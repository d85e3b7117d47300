//! `GET /api/v1/ouro/cluster`: members, shards and findings for the web interface. The page asks for it repeatedly, so
//! it leaves out the search for agents, which queries every tenant.

use super::{FactCollector, NO_LEADER, catalog_summary};
use crate::checks::check_installation;
use crate::facts::{ClockOffset, ClockSpan, InstallationFacts, ProcessFacts, RingFacts, TenantFacts};
use crate::findings::AreaDiagnosis;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Serialize)]
pub struct ClusterStatus {
    /// The JSON of `/ring`, or `null` for a single process.
    ring: Value,
    processes: Vec<ProcessFacts>,
    areas: Vec<AreaDiagnosis>,
}

pub async fn describe_cluster(
    State(collector): State<FactCollector>,
) -> Result<Json<ClusterStatus>, (StatusCode, String)> {
    let status = collect_status(&collector).await;
    status.map(Json).map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}

async fn collect_status(collector: &FactCollector) -> serde_json::Result<ClusterStatus> {
    let start_ms = model::clock::unix_millis();
    let (mut processes, overview) = collector.describe_processes().await?;
    let ring = Option::<RingFacts>::deserialize(&overview)?;
    let limits = collector.reporter.sources.gate.store.limits();
    let catalog = match ring.as_ref().is_some_and(RingFacts::lacks_leader) {
        true => Err(NO_LEADER.to_owned()),
        false => catalog_summary::summarize_catalog(&collector.querier, limits, None).await,
    };
    let facts = InstallationFacts {
        ring,
        processes: processes.clone(),
        catalog,
        tenants: Ok(TenantFacts::default()),
        clock: ClockSpan::since(start_ms),
        caller_clock: ClockOffset::default(),
    };
    let mut areas = check_installation(&facts);
    areas.retain(|area| area.area != "agents");
    // The findings have what matters of these, and they can be many.
    processes.iter_mut().flat_map(|process| &mut process.report).for_each(|report| report.refusals.clear());
    Ok(ClusterStatus { ring: overview, processes, areas })
}

//! `GET /api/v1/ouro/cluster`: members, shards and findings for the web interface. The page asks for it repeatedly, so
//! it leaves out the search for agents, which queries every tenant.

use super::{FactCollector, json_response};
use crate::checks::check_installation;
use crate::facts::ProcessFacts;
use crate::findings::AreaDiagnosis;
use axum::extract::State;
use axum::response::Response;
use serde::Serialize;
use serde_json::Value;

#[derive(Serialize)]
struct ClusterStatus {
    /// The JSON of `/ring`, or `null` for a single process.
    ring: Value,
    processes: Vec<ProcessFacts>,
    areas: Vec<AreaDiagnosis>,
}

pub async fn describe_cluster(State(collector): State<FactCollector>) -> Response {
    json_response(encode_status(&collector).await)
}

async fn encode_status(collector: &FactCollector) -> serde_json::Result<Vec<u8>> {
    let (facts, overview) = collector.collect_facts(None).await?;
    let mut areas = check_installation(&facts);
    areas.retain(|area| area.area != "agents");

    let mut processes = facts.processes;
    // The findings have what matters of these, and they can be many.
    processes.iter_mut().flat_map(|process| &mut process.report).for_each(|report| report.refusals.clear());
    serde_json::to_vec(&ClusterStatus { ring: serde_json::from_slice(&overview)?, processes, areas })
}

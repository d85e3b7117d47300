//! `GET /doctor`: collects the facts of the whole installation. Every step has a deadline, and none needs the bucket or
//! a majority to return.

mod agent_search;
mod catalog_summary;
mod cluster_status;
mod member_reports;
mod tenant_search;

use crate::facts::{ClockOffset, ClockSpan, InstallationFacts, MissingReport, ProcessFacts, RingFacts};
use crate::reporter::ProcessReporter;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use mesh::StatusPages;
use model::TenantId;
use querier::Querier;
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;

/// The name of a single process in findings.
const SINGLE_PROCESS: &str = "the server";
const NO_LEADER: &str = "a shard or the control group has no leader";

#[derive(Clone)]
struct FactCollector {
    reporter: Arc<ProcessReporter>,
    querier: Querier,
    /// The querier's API, without a check of credentials.
    query_routes: Router,
}

#[derive(Deserialize)]
struct FactParams {
    /// The only tenant to search.
    tenant: Option<TenantId>,
}

/// The route of a querier or a single process. The caller must restrict it to the administrator.
pub fn fact_router(reporter: Arc<ProcessReporter>, querier: Querier) -> Router {
    Router::new().route("/doctor", get(collect_facts)).with_state(FactCollector::new(reporter, querier))
}

/// The route for the web interface, under the same conditions.
pub fn cluster_router(reporter: Arc<ProcessReporter>, querier: Querier) -> Router {
    let collector = FactCollector::new(reporter, querier);
    Router::new().route("/api/v1/ouro/cluster", get(cluster_status::describe_cluster)).with_state(collector)
}

async fn collect_facts(
    State(collector): State<FactCollector>,
    Query(params): Query<FactParams>,
) -> Result<Json<InstallationFacts>, (StatusCode, String)> {
    let start_ms = model::clock::unix_millis();
    let failure = |error: serde_json::Error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string());
    let (processes, overview) = collector.describe_processes().await.map_err(failure)?;
    // Takes the way through JSON, as the command does with the `/ring` of an older server.
    let ring = Option::<RingFacts>::deserialize(overview).map_err(failure)?;
    // Without a leader, tenants would be missing from the list, and queries would wait until their deadline.
    let (catalog, tenants) = match ring.as_ref().is_some_and(RingFacts::lacks_leader) {
        true => (Err(NO_LEADER.to_owned()), Err(NO_LEADER.to_owned())),
        false => {
            let FactCollector { reporter, querier, query_routes } = &collector;
            let limits = reporter.sources.gate.store.limits();
            tokio::join!(
                catalog_summary::summarize_catalog(querier, limits, params.tenant.as_ref()),
                tenant_search::search_tenants(querier, query_routes.clone(), limits, params.tenant.clone()),
            )
        }
    };
    let clock = ClockSpan::since(start_ms);
    Ok(Json(InstallationFacts { ring, processes, catalog, tenants, clock, caller_clock: ClockOffset::default() }))
}

impl FactCollector {
    fn new(reporter: Arc<ProcessReporter>, querier: Querier) -> FactCollector {
        let query_routes = reporter.sources.gate.protect_internal(querier::router(querier.clone()));
        FactCollector { reporter, querier, query_routes }
    }

    /// Also returns the JSON of `/ring`, which is `null` for a single process.
    async fn describe_processes(&self) -> serde_json::Result<(Vec<ProcessFacts>, Value)> {
        let Some(pages) = &self.reporter.sources.member else {
            return Ok((vec![self.describe_self().await], Value::Null));
        };
        let table = pages.table.borrow().clone();
        let (processes, overview) =
            tokio::join!(self.describe_members(pages), mesh::collect_overview(&pages.mesh, &table));
        Ok((processes, serde_json::to_value(overview)?))
    }

    async fn describe_members(&self, pages: &StatusPages) -> Vec<ProcessFacts> {
        let (own, mut all) = tokio::join!(self.describe_self(), member_reports::ask_other_members(&pages.mesh));
        all.push(own);
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    /// Uses no connection, which an expired certificate would prevent.
    async fn describe_self(&self) -> ProcessFacts {
        let me = self.reporter.sources.member.as_ref().map(|pages| pages.mesh.me());
        let reporter = self.reporter.clone();
        let making = tokio::task::spawn_blocking(move || reporter.report());
        let report = match tokio::time::timeout(member_reports::REPORT_TIMEOUT, making).await {
            Ok(made) => made.map_err(|_| MissingReport::StartingOrStopping),
            Err(_) => Err(member_reports::timeout_error()),
        };
        let name = me.map_or(SINGLE_PROCESS, |me| &me.name).to_owned();
        ProcessFacts { name, role: me.map(|me| me.role), report, clock: ClockOffset::default() }
    }
}

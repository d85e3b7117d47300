//! `GET /doctor`: collects the facts of the whole installation. Every step has a deadline, and none needs the bucket or
//! a majority to return.

mod agent_search;
mod catalog_summary;
mod cluster_status;
mod member_reports;
mod tenant_search;

use crate::facts::{ClockOffset, ClockSpan, InstallationFacts, MissingReport, ProcessFacts, RingFacts, TenantFacts};
use crate::reporter::ProcessReporter;
use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use http_server::{GET, RouteTable};
use mesh::StatusPages;
use model::TenantId;
use querier::Querier;
use serde::Deserialize;
use std::sync::Arc;
use tenant_search::search_tenants;

/// The name of a single process in findings.
const SINGLE_PROCESS: &str = "the server";
const NO_LEADER: &str = "a shard or the control group has no leader";

#[derive(Clone)]
struct FactCollector {
    reporter: Arc<ProcessReporter>,
    querier: Querier,
}

#[derive(Deserialize)]
struct FactParams {
    /// The only tenant to search.
    tenant: Option<TenantId>,
}

/// The route of a querier or a single process. The caller must restrict it to the administrator.
pub fn fact_router(reporter: Arc<ProcessReporter>, querier: Querier) -> Router {
    RouteTable::new(FactCollector { reporter, querier }).route("/doctor", GET, serve_facts).into_router()
}

/// The route for the web interface, under the same conditions.
pub fn cluster_router(reporter: Arc<ProcessReporter>, querier: Querier) -> Router {
    let collector = FactCollector { reporter, querier };
    RouteTable::new(collector).route("/api/v1/ouro/cluster", GET, cluster_status::describe_cluster).into_router()
}

async fn serve_facts(State(collector): State<FactCollector>, Query(params): Query<FactParams>) -> Response {
    let collected = collector.collect_facts(Some(params)).await;
    json_response(collected.and_then(|(facts, _)| serde_json::to_vec(&facts)))
}

/// `axum::Json` has another writer than the reports of members, so it would compile their serializers again.
fn json_response(body: serde_json::Result<Vec<u8>>) -> Response {
    match body {
        Ok(body) => ([(header::CONTENT_TYPE, "application/json")], body).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

impl FactCollector {
    /// Searches tenants only with `search`. Also returns the JSON of `/ring`, which is `null` for a single process.
    async fn collect_facts(&self, search: Option<FactParams>) -> serde_json::Result<(InstallationFacts, Vec<u8>)> {
        let start_ms = model::clock::unix_millis();
        let (processes, overview) = self.describe_processes().await?;
        // Takes the way through JSON, as the command does when it gets only `/ring`.
        let ring: Option<RingFacts> = serde_json::from_slice(&overview)?;

        let limits = self.reporter.sources.gate.store.limits();
        let only = search.as_ref().and_then(|search| search.tenant.as_ref());
        let searching = async {
            match &search {
                Some(_) => search_tenants(&self.querier, limits, only.cloned()).await,
                None => Ok(TenantFacts::default()),
            }
        };
        // Without a leader, tenants would be missing from the list, and queries would wait until their deadline.
        let (catalog, tenants) = match ring.as_ref().is_some_and(RingFacts::lacks_leader) {
            true => (Err(NO_LEADER.to_owned()), Err(NO_LEADER.to_owned())),
            false => tokio::join!(catalog_summary::summarize_catalog(&self.querier, limits, only), searching),
        };

        let clock = ClockSpan::since(start_ms);
        let caller_clock = ClockOffset::default();
        Ok((InstallationFacts { ring, processes, catalog, tenants, clock, caller_clock }, overview))
    }

    async fn describe_processes(&self) -> serde_json::Result<(Vec<ProcessFacts>, Vec<u8>)> {
        let Some(pages) = &self.reporter.sources.member else {
            return Ok((vec![self.describe_self().await], b"null".to_vec()));
        };
        let table = pages.table.borrow().clone();
        let (processes, overview) =
            tokio::join!(self.describe_members(pages), mesh::collect_overview(&pages.mesh, &table));
        Ok((processes, serde_json::to_vec(&overview)?))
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

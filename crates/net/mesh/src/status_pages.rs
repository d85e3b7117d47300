//! Status pages of a cluster member: `/ready`, `/metrics`, `/config` and `/ring`.

use crate::mesh::Mesh;
use crate::overview::{ClusterOverview, collect_overview};
use crate::readiness::ReadinessPage;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse, Response};
use axum::{Json, Router};
use cluster::{ClusterMember, MemberList};
use control::placement::PlacementTable;
use http_server::{GET, RouteTable};
use std::fmt::Write;
use std::sync::Arc;
use telemetry::Exposition;
use tokio::sync::watch;

/// The data of the status pages.
#[derive(Clone)]
pub struct StatusPages {
    pub mesh: Mesh,
    pub table: watch::Receiver<Arc<PlacementTable>>,
    /// Returns the settings that are in effect now, without secrets.
    pub render_config: Arc<dyn Fn() -> String + Send + Sync>,
    pub readiness: ReadinessPage,
    /// Writes the metrics of the service.
    pub write_metrics: Arc<dyn Fn(&mut Exposition) + Send + Sync>,
}

impl StatusPages {
    /// Returns all metrics of this member.
    pub fn exposition(&self) -> Exposition {
        let mut out = Exposition::default();
        telemetry::build_info::write_metrics(&mut out);
        self.readiness.health.write_metrics(&mut out);
        self.mesh.write_metrics(&mut out);
        (self.write_metrics)(&mut out);
        out
    }
}

pub fn router(page: StatusPages) -> Router {
    RouteTable::new(page)
        .route("/ready", GET, ready)
        .route("/metrics", GET, metrics)
        .route("/config", GET, async |State(page): State<StatusPages>| node::run_blocking(|| (page.render_config)()))
        .route("/ring", GET, ring)
        .into_router()
}

async fn ready(State(page): State<StatusPages>, uri: Uri, headers: HeaderMap) -> (StatusCode, String) {
    let shards = page.table.borrow().writable();
    let members = page.mesh.members().borrow().clone();
    page.readiness.render(&uri, &headers, not_ready_reason(page.mesh.me(), &members, shards.total()))
}

/// Why the process is not ready: another process has its name, or it does not know any shards yet.
fn not_ready_reason(me: &ClusterMember, members: &MemberList, shards: u32) -> Option<String> {
    if let Some(rival) = members.rival_of(me) {
        let name = &rival.name;
        let at = &rival.address;
        return Some(format!("{name} at {at} has the name of this member (cluster.member) and was started later"));
    }
    let live = members.len();
    (shards == 0).then(|| format!("no shard is known yet; the cluster has {live} live members"))
}

async fn metrics(State(page): State<StatusPages>) -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], page.exposition().to_text())
}

/// Returns HTML if the client accepts it, otherwise JSON.
async fn ring(State(page): State<StatusPages>, headers: HeaderMap) -> Response {
    let table = page.table.borrow().clone();
    let overview = collect_overview(&page.mesh, &table).await;
    let wanted = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    match wanted.contains("text/html") {
        true => Html(render_html(&overview)).into_response(),
        false => Json(overview).into_response(),
    }
}

const STYLE: &str = "body{font:14px/1.5 system-ui,sans-serif;margin:2rem;max-width:70rem}\
    table{border-collapse:collapse;margin:0 0 2rem}td,th{padding:.2rem .8rem;text-align:left;border-bottom:1px solid #ddd}\
    .bad{color:#b00}.soft{color:#777}";

fn render_html(overview: &ClusterOverview) -> String {
    let mut out = format!(
        "<!doctype html><meta charset=utf-8><title>{0}: ring</title><style>{STYLE}</style><h1>{0}</h1>",
        escape_html(&overview.cluster)
    );
    out.push_str("<h2>Members</h2><table><tr><th>name<th>role<th>zone<th>address<th>version<th>");
    for member in overview.members.iter() {
        let state = if member.draining { "draining" } else { "" };
        let _ = write!(
            out,
            "<tr><td>{}<td>{}<td>{}<td>{}<td>{}<td class=soft>{state}",
            escape_html(&member.name),
            member.role,
            escape_html(&member.zone),
            escape_html(&member.address),
            escape_html(&member.version)
        );
    }
    for lost in overview.members.down() {
        let (class, state) = if lost.has_left() { ("soft", "left") } else { ("bad", "lost") };
        let _ = write!(out, "<tr class={class}><td>{}<td colspan=4><td>{state}", escape_html(&lost.member.name));
    }
    out.push_str("</table><h2>Shards</h2><table><tr><th>shard<th>leader<th>term<th>entries<th>replicas (lag)<th>");
    for group in &overview.groups {
        let leader = group.leader.as_deref().map_or("<span class=bad>none</span>".to_owned(), escape_html);
        let replicas: Vec<String> = group.replicas.iter().map(render_replica).collect();
        let state = match (group.has_majority, group.moving) {
            (false, _) => "<span class=bad>no majority</span>",
            (true, true) => "moving",
            (true, false) => "",
        };
        let name = &group.name;
        let term = group.term;
        let entries = group.entries;
        let _ = write!(
            out,
            "<tr><td>{name}<td>{leader}<td>{term}<td>{entries}<td>{}<td class=soft>{state}",
            replicas.join(", ")
        );
    }
    out.push_str("</table>");
    if !overview.silent.is_empty() {
        let _ = write!(out, "<p class=bad>No answer from {}.", escape_html(&overview.silent.join(", ")));
    }
    out
}

fn render_replica(replica: &crate::overview::ReplicaOverview) -> String {
    let class = if replica.active { "" } else { " class=bad" };
    let learns = if replica.voter { "" } else { ", learns" };
    let lag = replica.lag.map_or_else(|| "?".to_owned(), |lag| lag.to_string());
    format!("<span{class}>{} ({lag}{learns})</span>", escape_html(&replica.member))
}

fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

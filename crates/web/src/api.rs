//! What the web interface needs besides queries. Queriers serve these routes; proto/openapi describes them.
//!
//! A handler parses its request, checks the rights, calls a crate of `crates/applications` or `crates/publishing`, and
//! encodes the answer. Most modules are named for that crate or its documents. The others are:
//!
//! - `session`, which tells the interface who the visitor is.
//! - `insight_reports`, which answers Home and "What changed?".
//! - `exact_rules` and `health`, which also have routes for rulers.
//! - `public`, which shows the dashboard of a link to anyone who has its secret.
//! - `offboarding`, which lists and ends the credentials and links of a person who leaves.
//! - `operator`, which lists all tenants with their limits.

mod dashboards;
mod dismissals;
mod error;
mod error_marks;
mod exact_rules;
mod figures;
mod health;
mod insight_reports;
mod links;
mod objectives;
mod offboarding;
mod operator;
mod projects;
mod public;
mod reports;
mod request;
mod searches;
mod services;
mod session;
mod settings;
mod status_pages;
mod usage;

pub use operator::tenant_router;
pub use request::WebBackends;
pub use settings::{HomeSuggestion, WebSettings};

use self::dashboards::grafana;
use axum::Router;
use axum::http::header;
use axum::response::IntoResponse;
use http_server::{DELETE, GET, POST, PUT, RouteTable, wrap_routes};
use std::sync::Arc;

const API_HEADERS: [(header::HeaderName, &str); 2] =
    [(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];

/// Returns the routes for rulers and other queriers. They are not for clients.
pub fn member_router(backends: &Arc<WebBackends>) -> Router {
    exact_rules::exact_rule_router(backends.clone()).merge(status_pages::page_peer_router(backends.pages.clone()))
}

/// Returns the interface and its API.
pub fn router(backends: &Arc<WebBackends>) -> Router {
    let api = RouteTable::new(backends.clone())
        .route("/api/v1/ouro/session", GET, session::describe_session)
        .route("/api/v1/ouro/health", GET, health::list_named_tenants)
        .route("/api/v1/ouro/health/all", GET, health::list_all_tenants)
        .route("/api/v1/ouro/outages", GET, health::list_outages)
        .route("/api/v1/ouro/dashboards", GET, dashboards::list_dashboards)
        .route("/api/v1/ouro/dashboards/{id}", GET, dashboards::read_dashboard)
        .route("/api/v1/ouro/dashboards/{id}", PUT, dashboards::save_dashboard)
        .route("/api/v1/ouro/dashboards/{id}", DELETE, dashboards::delete_dashboard)
        .route("/api/v1/ouro/dashboards/{id}/versions", GET, dashboards::list_versions)
        .route("/api/v1/ouro/dashboards/{id}/versions/{number}", GET, dashboards::read_version)
        .route("/api/dashboards/db", POST, grafana::save_dashboard)
        .route("/api/dashboards/uid/{uid}", GET, grafana::read_dashboard)
        .route("/api/dashboards/uid/{uid}", DELETE, grafana::delete_dashboard)
        .route("/api/search", GET, grafana::search_dashboards)
        .route("/api/v1/ouro/searches", GET, searches::list_searches)
        .route("/api/v1/ouro/searches/{id}", PUT, searches::save_search)
        .route("/api/v1/ouro/searches/{id}", DELETE, searches::delete_search)
        .route("/api/v1/ouro/dismissals", GET, dismissals::list_dismissals)
        .route("/api/v1/ouro/dismissals", POST, dismissals::change_dismissal)
        .route("/api/v1/ouro/errors/marks", GET, error_marks::list_marks)
        .route("/api/v1/ouro/errors/marks", POST, error_marks::change_mark)
        .route("/api/v1/ouro/figures", GET, figures::report_figures)
        .route("/api/v1/ouro/services", GET, services::list_services)
        .route("/api/v1/ouro/services/changes", POST, services::change_services)
        .route("/api/v1/ouro/services/candidates", GET, services::list_candidates)
        .route("/api/v1/ouro/objectives", GET, objectives::list_objectives)
        .route("/api/v1/ouro/objectives", POST, objectives::change_objective)
        .route("/api/v1/ouro/objectives/budgets", GET, objectives::list_budgets)
        .route("/api/v1/ouro/project", GET, projects::describe_project)
        .route("/api/v1/ouro/projects", GET, projects::list_projects)
        .route("/api/v1/ouro/projects/changes", POST, projects::change_items)
        .route("/api/v1/ouro/projects/items", GET, projects::list_items)
        .route("/api/v1/ouro/links", GET, links::list_links)
        .route("/api/v1/ouro/links", POST, links::create_link)
        .route("/api/v1/ouro/links/{id}", DELETE, links::revoke_link)
        .route("/api/v1/ouro/people/{id}/creations", GET, offboarding::list_creations)
        .route("/api/v1/ouro/people/{id}/creations", DELETE, offboarding::end_creations)
        .route("/api/v1/ouro/usage", GET, usage::report_usage)
        .route("/api/v1/ouro/usage/applications", GET, usage::report_applications)
        .route("/api/v1/ouro/usage/links", POST, links::create_usage_link)
        .into_router()
        .merge(status_pages::editor_router(backends.clone()))
        .merge(public::router(backends.clone()))
        .merge(reports::router(backends.clone()))
        .merge(insight_reports::router(backends.clone()));

    wrap_routes(api, |request, next| async { (API_HEADERS, next.run(request).await).into_response() })
        .merge(status_pages::visitor_router(backends.pages.clone()))
        .merge(status_pages::lookup_router(backends.clone()))
        .merge(status_pages::subscriber_router(backends.clone()))
        .merge(crate::router(&backends.settings))
}

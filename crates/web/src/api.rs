//! What the web interface needs besides queries. Queriers serve these routes; proto/openapi describes them.
//!
//! - `session` tells the interface who the visitor is.
//! - `dashboards` and `links` keep a tenant's dashboards and public links in the object store (`documents`).
//! - `searches` keeps its saved searches there too, and `dismissals` the tiles that it has dismissed.
//! - `error_marks` keeps the errors that it has resolved or ignores.
//! - `exact_rules` takes the exact rules from the rulers, and returns their status.
//! - `health` judges a tenant for the rulers, and lists the verdicts of many tenants.
//! - `figures` reports what applications served, and `objectives` keeps the availability that they should reach.
//! - `public` shows the dashboard of a link to anyone who has its secret.
//! - `status_pages` publishes applications of several tenants. `shared_documents` stores what spans tenants.
//! - `usage` reports what tenants send and store, and what that costs.
//! - `reports` closes months for sponsors.
//! - `offboarding` lists and ends the credentials and links of a person who leaves.
//! - `operator` lists all tenants with their limits.

mod dashboards;
mod dismissals;
mod documents;
mod error;
mod error_marks;
mod exact_rules;
mod figures;
mod health;
mod links;
mod objectives;
mod offboarding;
mod operator;
mod public;
mod reports;
mod request;
mod searches;
mod session;
mod settings;
mod shared_documents;
mod status_pages;
mod usage;

pub use dashboards::to_classic_dashboard;
pub use documents::WriteLocks;
pub use exact_rules::exact_rule_router;
pub use health::health_router;
pub use objectives::cache::ObjectiveCache;
pub use operator::tenant_router;
pub use reports::render_empty_report;
pub use request::WebBackends;
pub use settings::{HomeSuggestion, WebSettings};
pub use status_pages::{PublishedPages, render_status_page};

use self::dashboards::grafana;
use axum::http::header;
use axum::response::IntoResponse;
use axum::{Extension, Router};
use http_server::{DELETE, GET, POST, PUT, RouteTable, wrap_routes};
use std::sync::Arc;

const API_HEADERS: [(header::HeaderName, &str); 2] =
    [(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];

/// Returns the interface and its API, and starts to refresh the status pages.
pub fn router(backends: WebBackends, pages: PublishedPages) -> Router {
    let backends = Arc::new(backends);
    pages.start(&backends);
    let insight_routes = querier::insight_router(backends.querier.clone(), &backends.settings.settings_url);

    let api = RouteTable::new(backends.clone())
        .route("/api/v1/ouro/session", GET, session::describe_session)
        .route("/api/v1/ouro/health", GET, health::listing::list_named_tenants)
        .route("/api/v1/ouro/health/all", GET, health::listing::list_all_tenants)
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
        .route("/api/v1/ouro/objectives", GET, objectives::list_objectives)
        .route("/api/v1/ouro/objectives", POST, objectives::change_objective)
        .route("/api/v1/ouro/objectives/budgets", GET, objectives::budgets::list_budgets)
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
        .layer(Extension(pages.clone()))
        .merge(public::router(backends.clone()))
        .merge(reports::router(backends.clone()))
        .merge(error_marks::with_marks(insight_routes, backends.clone()));

    wrap_routes(api, |request, next| async { (API_HEADERS, next.run(request).await).into_response() })
        .merge(status_pages::visitor_router(pages))
        .merge(crate::router(&backends.settings))
}

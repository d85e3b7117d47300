//! What the web interface needs besides queries. Queriers serve these routes; proto/openapi describes them.
//!
//! - `session` tells the interface who the visitor is.
//! - `dashboards` and `links` keep a tenant's dashboards and public links in the object store (`documents`).
//! - `searches` keeps its saved searches there too, and `dismissals` the tiles that it has dismissed.
//! - `error_marks` keeps the errors that it has resolved or ignores.
//! - `public` shows the dashboard of a link to anyone who has its secret.
//! - `usage` reports what tenants send and store, and what that costs.
//! - `offboarding` lists and ends the credentials and links of a person who leaves.
//! - `operator` lists all tenants with their limits.

mod dashboards;
mod dismissals;
mod documents;
mod error;
mod error_marks;
mod links;
mod offboarding;
mod operator;
mod public;
mod request;
mod searches;
mod session;
mod settings;
mod usage;

pub use dashboards::to_classic_dashboard;
pub use documents::WriteLocks;
pub use operator::tenant_router;
pub use request::WebBackends;
pub use settings::WebSettings;
pub use usage::record_applications;

use self::dashboards::grafana;
use axum::Router;
use axum::http::header;
use axum::middleware::{map_request_with_state, map_response};
use axum::response::Response;
use axum::routing::{delete, get, put};
use std::sync::Arc;

const API_HEADERS: [(header::HeaderName, &str); 2] =
    [(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];

/// Returns the interface and its API.
pub fn router(backends: WebBackends) -> Router {
    let backends = Arc::new(backends);
    let meter = usage::ApplicationMeter::new(&backends.querier, &backends.gate);
    let insight_routes = querier::insight_router(backends.querier.clone(), &backends.settings.settings_url)
        .route_layer(map_request_with_state(backends.clone(), error_marks::attach_marks));
    Router::new()
        .route("/api/v1/ouro/session", get(session::describe_session))
        .route("/api/v1/ouro/dashboards", get(dashboards::list_dashboards))
        .route(
            "/api/v1/ouro/dashboards/{id}",
            get(dashboards::read_dashboard).put(dashboards::save_dashboard).delete(dashboards::delete_dashboard),
        )
        .route("/api/v1/ouro/dashboards/{id}/versions", get(dashboards::list_versions))
        .route("/api/v1/ouro/dashboards/{id}/versions/{number}", get(dashboards::read_version))
        .route("/api/dashboards/db", axum::routing::post(grafana::save_dashboard))
        .route("/api/dashboards/uid/{uid}", get(grafana::read_dashboard).delete(grafana::delete_dashboard))
        .route("/api/search", get(grafana::search_dashboards))
        .route("/api/v1/ouro/searches", get(searches::list_searches))
        .route("/api/v1/ouro/searches/{id}", put(searches::save_search).delete(searches::delete_search))
        .route("/api/v1/ouro/dismissals", get(dismissals::list_dismissals).post(dismissals::change_dismissal))
        .route("/api/v1/ouro/errors/marks", get(error_marks::list_marks).post(error_marks::change_mark))
        .route("/api/v1/ouro/links", get(links::list_links).post(links::create_link))
        .route("/api/v1/ouro/links/{id}", delete(links::revoke_link))
        .route(
            "/api/v1/ouro/people/{id}/creations",
            get(offboarding::list_creations).delete(offboarding::end_creations),
        )
        .route("/api/v1/ouro/usage", get(usage::report_usage))
        .route("/api/v1/ouro/usage/applications", get(usage::report_applications).layer(axum::Extension(meter)))
        .route("/api/v1/ouro/usage/links", axum::routing::post(links::create_usage_link))
        .with_state(backends.clone())
        .merge(public::router(backends.clone()))
        .merge(insight_routes)
        .route_layer(map_response(async |response: Response| (API_HEADERS, response)))
        .merge(crate::router(&backends.settings.folder))
}

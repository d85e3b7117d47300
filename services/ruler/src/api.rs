//! The routes of a ruler. Queriers serve them too and forward to a ruler, since clients know only one address. Any ruler
//! answers for all.

mod alerts;
mod answer;
mod config_editing;
mod data_source;
mod notification_config;
mod receiver_test;
mod request;
mod rule_config;
mod rule_state;
mod silences;
mod subscriber;
mod subscriptions;
mod unsubscribe;

use crate::ruler::Ruler;
use access::gate::AccessGate;
use axum::Router;
use http_server::{DELETE, GET, POST, PUT};
use mesh::Mesh;
use request::{ApiTarget, RulerRoutes};
use std::sync::Arc;

/// Returns the routes for users.
pub fn router(ruler: Ruler) -> Router {
    let target = ApiTarget::ForUsers(ruler);
    user_routes(target.clone()).into_router().merge(unsubscribe::routes(target))
}

/// Returns the routes for users, on a member that is no ruler.
pub fn proxy_router(mesh: Mesh, gate: Arc<AccessGate>) -> Router {
    let target = ApiTarget::AnyRuler(mesh, gate);
    user_routes(target.clone()).into_router().merge(unsubscribe::routes(target))
}

/// Returns the routes for other members.
pub fn peer_router(ruler: Ruler) -> Router {
    let target = ApiTarget::ForMembers(ruler);
    user_routes(target.clone())
        .route("/ruler/groups", GET, rule_state::list_own_groups)
        .route("/ruler/encryption-key", GET, notification_config::newest_key_id)
        .route("/ruler/alerts", GET.or(POST), alerts::call_own_dispatcher)
        .into_router()
        .merge(unsubscribe::routes(target))
}

fn user_routes(target: ApiTarget) -> RulerRoutes {
    RulerRoutes::new(target)
        .route("/prometheus/config/v1/rules", GET, rule_config::list)
        .route("/prometheus/config/v1/rules", PUT, rule_config::replace_namespaces)
        .route("/prometheus/config/v1/rules", POST, rule_config::replace_namespaces)
        .route("/prometheus/config/v1/rules/{namespace}", GET, rule_config::list)
        .route("/prometheus/config/v1/rules/{namespace}", DELETE, rule_config::delete)
        .route("/prometheus/config/v1/rules/{namespace}", POST, rule_config::set_group)
        .route("/prometheus/config/v1/rules/{namespace}/{group}", DELETE, rule_config::delete)
        .route("/prometheus/config/v1/rules/{namespace}/{group}", GET, rule_config::get_group)
        .route("/loki/api/v1/rules", GET, rule_config::list)
        .route("/loki/api/v1/rules", PUT, rule_config::replace_namespaces)
        .route("/loki/api/v1/rules", POST, rule_config::replace_namespaces)
        .route("/loki/api/v1/rules/{namespace}", GET, rule_config::list)
        .route("/loki/api/v1/rules/{namespace}", DELETE, rule_config::delete)
        .route("/loki/api/v1/rules/{namespace}", POST, rule_config::set_group)
        .route("/loki/api/v1/rules/{namespace}/{group}", DELETE, rule_config::delete)
        .route("/loki/api/v1/rules/{namespace}/{group}", GET, rule_config::get_group)
        .route("/api/prom/rules", GET, rule_config::list)
        .route("/api/prom/rules", PUT, rule_config::replace_namespaces)
        .route("/api/prom/rules", POST, rule_config::replace_namespaces)
        .route("/api/prom/rules/{namespace}", GET, rule_config::list)
        .route("/api/prom/rules/{namespace}", DELETE, rule_config::delete)
        .route("/api/prom/rules/{namespace}", POST, rule_config::set_group)
        .route("/api/prom/rules/{namespace}/{group}", DELETE, rule_config::delete)
        .route("/api/prom/rules/{namespace}/{group}", GET, rule_config::get_group)
        .route("/prometheus/api/v1/rules", GET, rule_state::list_rules)
        .route("/prometheus/api/v1/alerts", GET, rule_state::list_alerts)
        .route("/api/v1/alerts", GET, notification_config::get)
        .route("/api/v1/alerts", POST, notification_config::set)
        .route("/api/v1/alerts", DELETE, notification_config::delete)
        .route("/api/v1/alerts/config", GET, config_editing::get)
        .route("/api/v1/alerts/config", PUT, config_editing::put)
        .route("/api/v1/alerts/test", POST, receiver_test::send)
        .route("/api/v1/alerts/subscriptions", GET, subscriptions::list)
        .route("/api/v1/alerts/subscriptions", POST, subscriptions::create)
        .route("/api/v1/alerts/subscriptions/changes", POST, subscriptions::change_declared)
        .route("/api/v1/alerts/subscriptions/{id}", DELETE, subscriptions::delete)
        .route("/api/v1/alerts/subscriptions/{id}/switch", POST, subscriptions::switch)
        .route("/api/v1/alerts/subscriptions/{id}/confirm", POST, subscriptions::confirm)
        .route("/api/v2/alerts", GET, alerts::list_at_root)
        .route("/api/v2/alerts", POST, alerts::post)
        .route("/alertmanager/api/v2/alerts", GET, alerts::list)
        .route("/alertmanager/api/v2/alerts", POST, alerts::post)
        .route("/alertmanager/api/v2/alerts/", GET, alerts::list)
        .route("/alertmanager/api/v2/alerts/", POST, alerts::post)
        .route("/alertmanager/api/v2/alerts/groups", GET, alerts::list_groups)
        .route("/alertmanager/api/v2/receivers", GET, alerts::list_receivers)
        .route("/alertmanager/api/v2/status", GET, notification_config::status)
        .route("/alertmanager/api/v2/silences", GET, silences::list)
        .route("/alertmanager/api/v2/silences", POST, silences::set)
        .route("/alertmanager/api/v2/silences/", GET, silences::list)
        .route("/alertmanager/api/v2/silences/", POST, silences::set)
        .route("/alertmanager/api/v2/silence/{id}", GET, silences::get)
        .route("/alertmanager/api/v2/silence/{id}", DELETE, silences::expire)
}

//! What each route requires. A route that is not listed here is for the administrator only.

use crate::error::AccessError;
use http::Method;
use model::TenantId;
use tenancy::TenantRight::{Manage, Read, Write};
use tenancy::{RequestCaller, TenantRight};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoutePolicy {
    Public,
    /// Any valid credential. The route shows nothing of a tenant, or its handler decides.
    Authenticated,
    /// This right for every tenant of the request.
    Tenant(TenantRight),
    /// The right to read the tenant `ouro`.
    OwnMetrics,
    Administrator,
}

impl RoutePolicy {
    /// `route` is the pattern that the router matched, so no other spelling of a path can change the result.
    pub fn for_route(route: &str, method: &Method) -> RoutePolicy {
        if let Some(right) = alerting_right(route, method) {
            return Self::Tenant(right);
        }
        let apis = ["/loki/api/v1/", "/prometheus/api/v1/", "/api/v1/"];
        match apis.iter().find_map(|api| route.strip_prefix(api)) {
            Some("ouro/dashboards/{id}") if !method.is_safe() => Self::Tenant(Manage),
            Some(endpoint) => RoutePolicy::for_endpoint(endpoint),
            None => RoutePolicy::for_other_route(route),
        }
    }

    fn for_endpoint(endpoint: &str) -> RoutePolicy {
        match endpoint {
            "push" | "write" | "otlp/v1/metrics" => Self::Tenant(Write),
            "query" | "query_range" | "query_exemplars" | "tail" | "read" | "patterns" => Self::Tenant(Read),
            "labels" | "label" | "label/{name}/values" | "series" | "metadata" => Self::Tenant(Read),
            "index/stats" | "index/volume" | "index/volume_range" => Self::Tenant(Read),
            "detected_labels" | "detected_fields" | "detected_field/{name}/values" => Self::Tenant(Read),
            "cardinality/label_names" | "cardinality/label_values" | "cardinality/active_series" => Self::Tenant(Read),
            "status/tsdb" | "status/config" | "status/flags" | "features" | "drilldown-limits" => Self::Tenant(Read),
            "ouro/refused" => Self::Tenant(Read),
            "ouro/overview" | "ouro/errors" | "ouro/changes" | "ouro/event" | "ouro/complete" => Self::Tenant(Read),
            "ouro/dashboards" | "ouro/dashboards/{id}" => Self::Tenant(Read),
            "ouro/links" | "ouro/links/{id}" | "delete" | "admin/tsdb/delete_series" => Self::Tenant(Manage),
            "format_query" | "parse_query" | "status/buildinfo" | "ouro/whoami" => Self::Authenticated,
            "ouro/tokens" | "ouro/tokens/{id}" | "ouro/session" | "ouro/usage" => Self::Authenticated,
            // The handlers check the secret of the link.
            "ouro/public/dashboard" | "ouro/public/query" => Self::Public,
            _ => Self::Administrator,
        }
    }

    fn for_other_route(route: &str) -> RoutePolicy {
        match route {
            "/api/prom/push" | "/ingest/lines" => Self::Tenant(Write),
            "/otlp/v1/logs" | "/otlp/v1/metrics" | "/v1/logs" | "/v1/metrics" => Self::Tenant(Write),
            "/opentelemetry.proto.collector.logs.v1.LogsService/Export" => Self::Tenant(Write),
            "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export" => Self::Tenant(Write),
            "/config/tenant/v1/limits" => Self::Tenant(Read),
            "/metrics" => Self::OwnMetrics,
            "/" | "/graph" | "/ui" | "/ui/" | "/ui/{*path}" => Self::Public,
            "/ready" | "/.well-known/fastly/logging/challenge" => Self::Public,
            "/auth" | "/auth/page.js" | "/auth/page.css" => Self::Public,
            "/auth/link" | "/auth/login" | "/auth/callback" | "/auth/handover" | "/auth/logout" => Self::Public,
            _ => Self::Administrator,
        }
    }

    pub fn check(self, caller: &RequestCaller) -> Result<(), AccessError> {
        let credential = caller.credential().ok_or(AccessError::Missing)?;
        match self {
            Self::Public | Self::Authenticated => Ok(()),
            Self::Tenant(right) => Ok(caller.select_tenants(right).map(drop)?),
            Self::OwnMetrics => Ok(credential.check_right(&TenantId::ouro(), Read)?),
            Self::Administrator if credential.grants.admin => Ok(()),
            Self::Administrator => Err(AccessError::Forbidden(format!(
                "this route is for the administrator, which {} is not",
                credential.name
            ))),
        }
    }
}

/// The right that a route of the ruler requires.
fn alerting_right(route: &str, method: &Method) -> Option<TenantRight> {
    let read_or_manage = Some(if method.is_safe() { Read } else { Manage });
    let route = route.strip_prefix("/alertmanager").unwrap_or(route);
    match route.trim_end_matches("/{group}").trim_end_matches("/{namespace}") {
        "/prometheus/config/v1/rules" | "/loki/api/v1/rules" | "/api/prom/rules" => read_or_manage,
        "/prometheus/api/v1/rules" | "/prometheus/api/v1/alerts" => Some(Read),
        "/api/v2/alerts/groups" | "/api/v2/status" | "/api/v2/receivers" => Some(Read),
        // Whoever posts alerts can also resolve them.
        "/api/v2/alerts" | "/api/v2/silences" | "/api/v2/silence/{id}" => read_or_manage,
        // The notification configuration contains secrets.
        "/api/v1/alerts" => Some(Manage),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_route_is_closed() {
        for route in ["/new", "/auth/new", "/loki/api/v1/new", "/api/v1/ouro/new", ""] {
            assert_eq!(RoutePolicy::for_route(route, &Method::GET), RoutePolicy::Administrator, "{route}");
        }
    }
}

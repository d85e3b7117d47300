//! Who may call each route, and what a call may cost. A route that is not listed here is for the administrator only.

use self::AccessPolicy::{Administrator, Authenticated, OwnMetrics, Public, SentryKey, Tenant};
use crate::gate::error::AccessError;
use http::Method;
use model::{ByteSize, TenantId};
use tenancy::TenantRight::{Edit, Manage, Read, Write};
use tenancy::{RequestCaller, TenantRight};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoutePolicy {
    pub access: AccessPolicy,
    pub cost: CostPolicy,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessPolicy {
    Public,
    /// Any valid credential. The route shows nothing of a tenant, or its handler decides.
    Authenticated,
    /// This right for every tenant of the request.
    Tenant(TenantRight),
    /// The key of a DSN, and no other credential.
    SentryKey,
    /// The right to read the tenant `ouro`.
    OwnMetrics,
    Administrator,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CostPolicy {
    pub work: RouteWork,
    pub max_body: ByteSize,
}

/// The kinds of requests. A tenant has a share of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RouteWork {
    /// The answer depends on no input and takes microseconds. It never waits, and its handler gets no body.
    Constant,
    /// Distributors read the body, and bound its size, memory and time.
    Push,
    Query,
    /// Names of labels and series, which editors and menus wait for.
    Lookup,
    /// A query whose answer has no end. `limits.max_tails` bounds those that have begun.
    Tail,
    /// Reads or changes what a tenant saves: rules, alerts, silences, dashboards, links and tokens.
    Document,
    /// An assistant's call of a tool. It makes queries and lookups, so it must not take from their shares.
    ToolCall,
    /// For operators and other members. It has no deadline, and is answered when memory is short.
    Operator,
}

/// For requests that have no use for a body. Some clients send one anyway.
const UNUSED_BODY: ByteSize = ByteSize(64 << 10);

const CONSTANT: CostPolicy = CostPolicy { work: RouteWork::Constant, max_body: ByteSize(0) };
const PUSH: CostPolicy = CostPolicy { work: RouteWork::Push, max_body: ByteSize(u64::MAX) };
const QUERY: CostPolicy = CostPolicy { work: RouteWork::Query, max_body: ByteSize::mib(2) };
const LOOKUP: CostPolicy = CostPolicy { work: RouteWork::Lookup, ..QUERY };
const TAIL: CostPolicy = CostPolicy { work: RouteWork::Tail, ..QUERY };
const ACCOUNT: CostPolicy = CostPolicy { work: RouteWork::Document, max_body: ByteSize(256 << 10) };
const VISITOR_FORM: CostPolicy = CostPolicy { work: RouteWork::Document, max_body: ByteSize(4 << 10) };
const DOCUMENT: CostPolicy = CostPolicy { work: RouteWork::Document, max_body: ByteSize::mib(2) };
const ALERTING: CostPolicy = CostPolicy { work: RouteWork::Document, max_body: ByteSize::mib(4) };
/// A dashboard of the largest size fits, as a string of JSON.
const PROJECT: CostPolicy = CostPolicy { work: RouteWork::Document, max_body: ByteSize::mib(6) };
const TOOL_CALL: CostPolicy = CostPolicy { work: RouteWork::ToolCall, max_body: ByteSize(64 << 10) };
const OPERATOR: CostPolicy = CostPolicy { work: RouteWork::Operator, max_body: ByteSize::mib(2) };
const IMPORT: CostPolicy = CostPolicy { max_body: control::catalog::imports::MAX_UPLOAD_BYTES, ..OPERATOR };
const MEMBER: CostPolicy = CostPolicy { max_body: ByteSize(transport::link::MAX_MESSAGE_BYTES as u64), ..OPERATOR };

impl RoutePolicy {
    /// `route` is the pattern that the router matched, so no other spelling of a path can change the result.
    pub fn for_route(route: &str, method: &Method) -> RoutePolicy {
        let apis = ["/loki/api/v1/", "/prometheus/api/v1/", "/api/v1/"];
        let editor = Tenant(if method.is_safe() { Read } else { Edit });
        let (access, mut cost) = match apis.iter().find_map(|api| route.strip_prefix(api)) {
            _ if is_sentry_route(route) => (SentryKey, PUSH),
            _ if http_server::is_push_path(route) => (Tenant(Write), PUSH),
            _ if let Some(access) = alerting_access(route, editor) => (access, ALERTING),
            _ if let Some(policy) = trace_query_policy(route) => policy,
            Some(endpoint) => endpoint_policy(endpoint, editor),
            None => other_route_policy(route, editor),
        };
        if cost.work == RouteWork::Document && method.is_safe() {
            cost.max_body = UNUSED_BODY;
        }
        RoutePolicy { access, cost }
    }
}

pub(crate) fn is_sentry_route(route: &str) -> bool {
    route.starts_with("/sentry/")
}

/// `editor` is the right to read or to edit, by the request's method.
fn endpoint_policy(endpoint: &str, editor: AccessPolicy) -> (AccessPolicy, CostPolicy) {
    match endpoint {
        "query" | "query_range" | "query_exemplars" | "read" | "patterns" | "export" => (Tenant(Read), QUERY),
        "tail" => (Tenant(Read), TAIL),
        "index/stats" | "index/volume" | "index/volume_range" => (Tenant(Read), QUERY),
        "detected_fields" | "ouro/overview" | "ouro/releases" | "ouro/errors" | "ouro/changes" | "ouro/event" => {
            (Tenant(Read), QUERY)
        }
        "labels" | "label" | "label/{name}/values" | "series" | "metadata" => (Tenant(Read), LOOKUP),
        "detected_labels" | "detected_field/{name}/values" | "ouro/complete" => (Tenant(Read), LOOKUP),
        "cardinality/label_names" | "cardinality/label_values" | "cardinality/active_series" => (Tenant(Read), LOOKUP),
        "status/tsdb" | "status/config" | "status/flags" | "features" | "drilldown-limits" => (Tenant(Read), LOOKUP),
        "format_query" | "parse_query" | "ouro/outline" | "ouro/usage" => (Authenticated, LOOKUP),
        "ouro/changes/fields" | "ouro/usage/applications" => (Tenant(Read), QUERY),
        "ouro/traces/operations" | "ouro/traces/export" => (Tenant(Read), QUERY),
        "ouro/health" | "ouro/outages" | "ouro/figures" | "ouro/objectives/budgets" => (Tenant(Read), QUERY),
        "ouro/objectives" => (editor, DOCUMENT),
        "ouro/services" | "ouro/services/candidates" => (Tenant(Read), QUERY),
        // The handler checks the rights for the tenant of the services, and for those of their sources.
        "ouro/services/changes" => (Authenticated, ACCOUNT),
        // The handlers check the rights for each item.
        "ouro/projects" | "ouro/projects/changes" | "ouro/projects/items" => (Authenticated, PROJECT),
        "ouro/project" => (Tenant(Read), DOCUMENT),
        "ouro/health/all" => (Authenticated, QUERY),
        "ouro/usage/links" => (Tenant(Manage), DOCUMENT),
        // The handlers check the rights for each tenant of a report.
        "ouro/reports" | "ouro/reports/draft" => (Authenticated, CostPolicy { work: RouteWork::Query, ..ACCOUNT }),
        "ouro/reports/{id}" | "ouro/reports/{id}/link" => (Authenticated, ACCOUNT),
        "status/buildinfo" => (Authenticated, CONSTANT),
        "ouro/sentry-keys" => (Tenant(Manage), ACCOUNT),
        "ouro/refused" => (Tenant(Read), ACCOUNT),
        "ouro/dashboards" | "ouro/dashboards/{id}" => (editor, DOCUMENT),
        "ouro/dashboards/{id}/versions" | "ouro/dashboards/{id}/versions/{number}" => (Tenant(Read), DOCUMENT),
        "ouro/dismissals" | "ouro/errors/marks" | "ouro/searches" | "ouro/searches/{id}" => (editor, DOCUMENT),
        "ouro/links" | "ouro/links/{id}" | "delete" | "admin/tsdb/delete_series" => (Tenant(Manage), DOCUMENT),
        "ouro/whoami" | "ouro/tokens" | "ouro/tokens/{id}" | "ouro/session" => (Authenticated, ACCOUNT),
        "ouro/people" | "ouro/people/{id}" | "ouro/people/{id}/creations" => (Authenticated, ACCOUNT),
        // The handlers check the rights for each tenant of the page.
        "ouro/status-pages" | "ouro/status-pages/{id}" | "ouro/status-pages/{id}/notice" => (Authenticated, ACCOUNT),
        "ouro/status-pages/{id}/updates" => (Authenticated, ACCOUNT),
        "ouro/status-page/preview" => (Authenticated, CostPolicy { work: RouteWork::Query, ..ACCOUNT }),
        "ouro/status-page/choices" => (Tenant(Read), QUERY),
        // The handlers check the secret of the link.
        "alerts/unsubscribe" => (Public, ACCOUNT),
        "ouro/public/dashboard" | "ouro/public/query" | "ouro/public/usage" => (Public, QUERY),
        _ => (Administrator, OPERATOR),
    }
}

fn other_route_policy(route: &str, editor: AccessPolicy) -> (AccessPolicy, CostPolicy) {
    match route {
        "/opentelemetry.proto.collector.trace.v1.TraceService/Export" => (Tenant(Write), PUSH),
        "/opentelemetry.proto.collector.logs.v1.LogsService/Export" => (Tenant(Write), PUSH),
        "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export" => (Tenant(Write), PUSH),
        "/config/tenant/v1/limits" => (Tenant(Read), LOOKUP),
        "/api/dashboards/db" | "/api/dashboards/uid/{uid}" | "/api/search" => (editor, DOCUMENT),
        "/reports/{secret}" => (Public, ACCOUNT),
        // The requests of its tools pass the gate again.
        "/mcp" => (Authenticated, TOOL_CALL),
        "/metrics" => (OwnMetrics, OPERATOR),
        "/" | "/graph" | "/ui" | "/ui/" | "/ui/{*path}" => (Public, CONSTANT),
        "/ready" | "/openapi.json" | "/.well-known/fastly/logging/challenge" => (Public, CONSTANT),
        "/status/{id}" | "/status/{id}/" | "/status/{id}/{file}" => (Public, CONSTANT),
        // It has limits of its own, and mostly answers from a cache.
        "/status/{id}/lookup" => (Public, CONSTANT),
        "/status/{id}/subscribe" | "/status/{id}/confirm" | "/status/{id}/unsubscribe" => (Public, VISITOR_FORM),
        "/auth/page.js" | "/auth/page.css" => (Public, CONSTANT),
        "/auth" | "/auth/link" | "/auth/login" | "/auth/callback" | "/auth/handover" | "/auth/logout" => {
            (Public, ACCOUNT)
        }
        "/auth/token" | "/auth/invitation" | "/auth/invitation/accept" => (Public, ACCOUNT),
        "/auth/github" | "/auth/github/callback" => (Public, ACCOUNT),
        "/prometheus/rule_batch/1" | "/health/verdicts" => (Tenant(Read), QUERY),
        "/status_pages/changed" | "/status_pages/readings" => (Administrator, MEMBER),
        "/compactor/import" => (Administrator, IMPORT),
        "/counts/rules" | "/counts/define" | "/counts/status" => (Administrator, MEMBER),
        "/ruler/groups" | "/ruler/alerts" | "/health/tenants" | "/health/outages" => (Administrator, MEMBER),
        _ => (Administrator, OPERATOR),
    }
}

/// The routes of Tempo's and Jaeger's query APIs.
fn trace_query_policy(route: &str) -> Option<(AccessPolicy, CostPolicy)> {
    let cost = if let Some(endpoint) = route.strip_prefix("/tempo/api/") {
        match endpoint.strip_prefix("v2/").unwrap_or(endpoint) {
            "status/buildinfo" => return Some((Authenticated, CONSTANT)),
            "delete" => return Some((Tenant(Manage), DOCUMENT)),
            // Grafana tests a data source with it, which should fail for a token that cannot read.
            "echo" => CONSTANT,
            "search" | "traces/{id}" | "metrics/query" | "metrics/query_range" => QUERY,
            "search/tags" | "search/tag/{name}/values" => LOOKUP,
            _ => return None,
        }
    } else if let Some(method) = route.strip_prefix("/tempopb.StreamingQuerier/") {
        match method {
            "Search" | "MetricsQueryRange" | "MetricsQueryInstant" => QUERY,
            "SearchTags" | "SearchTagsV2" | "SearchTagValues" | "SearchTagValuesV2" => LOOKUP,
            _ => return None,
        }
    } else {
        match route.strip_prefix("/jaeger/api/")? {
            "traces" | "traces/{id}" | "dependencies" | "metrics/{name}" | "v3/trace-summaries" => QUERY,
            "services" | "services/{name}/operations" | "operations" | "v3/services" | "v3/operations" => LOOKUP,
            _ => return None,
        }
    };
    Some((Tenant(Read), cost))
}

/// Who may call a route of the ruler.
fn alerting_access(route: &str, editor: AccessPolicy) -> Option<AccessPolicy> {
    let route = route.strip_prefix("/alertmanager").unwrap_or(route);
    match route.trim_end_matches("/{group}").trim_end_matches("/{namespace}") {
        "/prometheus/config/v1/rules" | "/loki/api/v1/rules" | "/api/prom/rules" => Some(editor),
        "/prometheus/api/v1/rules" | "/prometheus/api/v1/alerts" => Some(Tenant(Read)),
        "/api/v2/alerts/groups" | "/api/v2/status" | "/api/v2/receivers" => Some(Tenant(Read)),
        // Whoever posts alerts can also resolve them.
        "/api/v2/alerts" | "/api/v2/alerts/" => Some(editor),
        "/api/v2/silences" | "/api/v2/silences/" | "/api/v2/silence/{id}" => Some(editor),
        "/api/v1/alerts/subscriptions" | "/api/v1/alerts/subscriptions/{id}" => Some(editor),
        "/api/v1/alerts/subscriptions/{id}/switch" | "/api/v1/alerts/subscriptions/{id}/confirm" => Some(editor),
        // The handler checks the rights for the tenant in the query string.
        "/api/v1/alerts/subscriptions/changes" => Some(Authenticated),
        // The notification configuration contains secrets.
        "/api/v1/alerts" | "/api/v1/alerts/config" | "/api/v1/alerts/test" => Some(Tenant(Manage)),
        _ => None,
    }
}

impl AccessPolicy {
    pub fn check(self, caller: &RequestCaller) -> Result<(), AccessError> {
        let credential = caller.credential().ok_or(AccessError::Missing)?;
        match self {
            Public | Authenticated => Ok(()),
            Tenant(right) => Ok(caller.select_tenants(right).map(drop)?),
            SentryKey => Err(AccessError::NoSentryKey),
            OwnMetrics => Ok(credential.check_right(&TenantId::ouro(), Read)?),
            Administrator if credential.grants.admin => Ok(()),
            Administrator => Err(AccessError::Forbidden(format!(
                "this route is for the administrator, which {} is not",
                credential.name
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_route_is_closed() {
        for route in ["/new", "/auth/new", "/loki/api/v1/new", "/api/v1/ouro/new", "/tempo/api/new", ""] {
            assert_eq!(RoutePolicy::for_route(route, &Method::GET).access, Administrator, "{route}");
        }
    }
}

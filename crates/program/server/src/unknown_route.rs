//! The answer to a path that this process does not serve. It says where to send the request.

use access::gate::{RoutePolicy, RouteWork};
use http::{Method, StatusCode, Uri};
use model::Role::{self, Compactor, Distributor, Ingester, Querier, Ruler};

/// An answer repeats this many characters of the path.
const MAX_SHOWN_CHARS: usize = 200;

/// The roles that serve a path and those below it, apart from pushes. The first matching entry applies.
const SERVING_ROLES: &[(&[&str], &[Role])] = &[
    (&["/.well-known/fastly"], &[Distributor]),
    (&["/flush", "/snapshot", "/catalog/adopt", "/ring", "/auth"], &[Querier, Ingester]),
    (&["/catalog", "/compactor"], &[Querier, Compactor]),
    (&["/alertmanager", "/api/v1/alerts", "/api/v2/alerts", "/api/prom/rules"], &[Querier, Ruler]),
    (&["/api/dashboards", "/api/search", "/reports", "/status", "/mcp"], &[Querier]),
    (&["/tempo", "/tempopb.StreamingQuerier", "/jaeger"], &[Querier]),
    (&["/loki/api/v1", "/prometheus", "/api/v1/ouro", "/config/tenant", "/doctor", "/ui", "/graph", "/"], &[Querier]),
];

/// `role` is `None` in a single process.
pub async fn answer(role: Option<Role>, uri: Uri) -> (StatusCode, String) {
    (StatusCode::NOT_FOUND, explain(role, uri.path()) + "\n")
}

fn explain(own_role: Option<Role>, path: &str) -> String {
    let shown: String = path.chars().take(MAX_SHOWN_CHARS).collect();
    let roles = serving_roles(path);
    match own_role {
        Some(own_role) if !roles.is_empty() && !roles.contains(&own_role) => {
            let others: Vec<&str> = roles.iter().copied().map(with_article).collect();
            format!("this is {}; send requests for {shown} to {}", with_article(own_role), others.join(" or "))
        }
        None if is_within(path, "/ring") => format!("this is a single process; only a cluster serves {shown}"),
        _ => format!("no service of Ouro {} serves {shown}", env!("CARGO_PKG_VERSION")),
    }
}

fn serving_roles(path: &str) -> &'static [Role] {
    if RoutePolicy::for_route(path, &Method::POST).cost.work == RouteWork::Push {
        return &[Distributor];
    }
    let entry = SERVING_ROLES.iter().find(|(prefixes, _)| prefixes.iter().any(|prefix| is_within(path, prefix)));
    entry.map_or(&[], |(_, roles)| roles)
}

fn is_within(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn with_article(role: Role) -> &'static str {
    match role {
        Distributor => "a distributor",
        Ingester => "an ingester",
        Querier => "a querier",
        Compactor => "a compactor",
        Ruler => "a ruler",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_names_the_service() {
        for (role, path, expected) in [
            (
                Some(Querier),
                "/loki/api/v1/push",
                "this is a querier; send requests for /loki/api/v1/push to a distributor",
            ),
            (Some(Querier), "/v1/logs", "to a distributor"),
            (Some(Distributor), "/compactor/status", "to a querier or a compactor"),
            (Some(Compactor), "/catalog/adopt", "to a querier or an ingester"),
            (Some(Ingester), "/loki/api/v1/label/job/values", "to a querier"),
            (Some(Distributor), "/tempo/api/search", "to a querier"),
            (Some(Distributor), "/", "to a querier"),
            (Some(Distributor), "/flushed", "serves /flushed"),
            (Some(Querier), "/loki/api/v1/pull", "serves /loki/api/v1/pull"),
            (None, "/ring", "only a cluster serves /ring"),
            (None, "/nowhere", "serves /nowhere"),
        ] {
            let text = explain(role, path);
            assert!(text.ends_with(expected), "{role:?} {path}: {text}");
        }
    }
}

//! Walks all routes of all roles with every kind of credential, and compares them with the OpenAPI description.

use crate::{PROGRAM, new_home};
use futures::StreamExt;
use model::Role;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, cluster_with_tokens, create_token, forge_token};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{PushGenerator, RowLedger};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const EVERYONE: &str = "everyone";
/// Readers may read, and editors and managers may change.
const EDITABLE: &str = "editable";
/// Only the key of a DSN, where SDKs put it.
const DSN: &str = "dsn";
const RULE_ROUTES: &str = "rules rules/{namespace} rules/{namespace}/{group}";
const VALID_CREDENTIALS: &str = "reader writer editor manager foreign monitor admin";

/// The credentials that may call routes for the tenant `team`, a common prefix, and the routes.
const ROUTES: &[(&str, &str, &str)] = &[
    (EVERYONE, "", "/ /graph /ready /.well-known/fastly/logging/challenge /auth /ui /ui/ /ui/{*path}"),
    (EVERYONE, "", "/openapi.json"),
    (VALID_CREDENTIALS, "", "/mcp"),
    (EVERYONE, "/status/", "{id} {id}/ {id}/{file} {id}/subscribe {id}/confirm {id}/unsubscribe {id}/lookup"),
    (VALID_CREDENTIALS, "/api/v1/ouro/", "status-pages/{id}/updates"),
    (VALID_CREDENTIALS, "/api/v1/ouro/", "status-pages status-pages/{id} status-pages/{id}/notice status-page/preview"),
    ("reader admin", "/api/v1/ouro/", "status-page/choices"),
    (EVERYONE, "/api/v1/ouro/public/", "dashboard query usage"),
    (EVERYONE, "/auth/", "page.js page.css link login callback handover logout"),
    (EVERYONE, "/auth/", "token invitation invitation/accept github github/callback"),
    (VALID_CREDENTIALS, "/api/v1/ouro/", "people people/{id} people/{id}/creations"),
    (VALID_CREDENTIALS, "/api/v1/ouro/", "whoami tokens tokens/{id} session usage health/all outline"),
    (VALID_CREDENTIALS, "/loki/api/v1/", "format_query status/buildinfo"),
    (VALID_CREDENTIALS, "/prometheus/api/v1/", "format_query parse_query status/buildinfo"),
    ("writer admin", "", "/loki/api/v1/push /api/prom/push /ingest/lines"),
    ("writer admin", "", "/otlp/v1/logs /otlp/v1/metrics /v1/logs /v1/metrics"),
    ("writer admin", "", "/otlp/v1/traces /v1/traces /api/v2/spans /zipkin/api/v2/spans"),
    ("writer admin", "", "/opentelemetry.proto.collector.trace.v1.TraceService/Export"),
    (DSN, "/sentry/", "api/{project}/envelope/ api/{project}/store/ {project}/cron/{monitor}"),
    (DSN, "/sentry/api/{project}/cron/", "{monitor} {monitor}/ {monitor}/{key} {monitor}/{key}/"),
    ("manager admin", "", "/api/v1/ouro/sentry-keys"),
    ("writer admin", "/api/v1/", "push write otlp/v1/metrics"),
    ("writer admin", "/prometheus/api/v1/", "push write otlp/v1/metrics"),
    ("writer admin", "/opentelemetry.proto.collector.", "logs.v1.LogsService/Export metrics.v1.MetricsService/Export"),
    ("reader admin", "/loki/api/v1/", "query query_range tail labels label label/{name}/values series patterns"),
    ("reader admin", "/loki/api/v1/", "index/stats index/volume index/volume_range drilldown-limits export"),
    ("reader admin", "/loki/api/v1/", "detected_labels detected_fields detected_field/{name}/values"),
    ("reader admin", "/prometheus/api/v1/", "query query_range query_exemplars labels label/{name}/values series read"),
    ("reader admin", "/prometheus/api/v1/", "metadata features status/tsdb status/config status/flags rules alerts"),
    ("reader admin", "/prometheus/api/v1/cardinality/", "label_names label_values active_series"),
    (VALID_CREDENTIALS, "", "/tempo/api/status/buildinfo"),
    ("reader admin", "/tempo/api/", "echo search metrics/query metrics/query_range"),
    ("reader admin", "/tempo/api/", "traces/{id} search/tags search/tag/{name}/values"),
    ("reader admin", "/tempo/api/v2/", "traces/{id} search/tags search/tag/{name}/values"),
    ("reader admin", "/tempopb.StreamingQuerier/", "Search MetricsQueryRange MetricsQueryInstant"),
    ("reader admin", "/tempopb.StreamingQuerier/", "SearchTags SearchTagsV2 SearchTagValues SearchTagValuesV2"),
    ("reader admin", "/jaeger/api/", "services services/{name}/operations operations dependencies traces traces/{id}"),
    ("reader admin", "/jaeger/api/metrics/", "{name}"),
    ("reader admin", "/jaeger/api/v3/", "services operations trace-summaries"),
    ("reader admin", "", "/api/v1/ouro/traces/export"),
    ("reader admin", "", "/config/tenant/v1/limits /api/v1/ouro/refused"),
    ("manager admin", "", "/loki/api/v1/delete /prometheus/api/v1/admin/tsdb/delete_series /tempo/api/delete"),
    ("reader admin", "/api/v1/ouro/", "overview health errors changes changes/fields event complete dashboards"),
    ("reader admin", "/api/v1/ouro/", "releases project"),
    (VALID_CREDENTIALS, "/api/v1/ouro/", "projects projects/changes projects/items"),
    ("manager admin", "/api/v1/ouro/", "links links/{id}"),
    (EDITABLE, "/prometheus/config/v1/", RULE_ROUTES),
    (EDITABLE, "/loki/api/v1/", RULE_ROUTES),
    (EDITABLE, "/api/prom/", RULE_ROUTES),
    (
        EDITABLE,
        "/alertmanager/api/v2/",
        "alerts alerts/ alerts/groups silences silences/ silence/{id} status receivers",
    ),
    (EDITABLE, "", "/api/v2/alerts /api/v1/ouro/dismissals /api/v1/ouro/errors/marks /api/v1/ouro/dashboards/{id}"),
    ("reader admin", "", "/api/v1/ouro/searches"),
    ("reader admin", "/api/v1/ouro/", "figures outages objectives/budgets services services/candidates"),
    (VALID_CREDENTIALS, "", "/api/v1/ouro/services/changes"),
    (EDITABLE, "", "/api/v1/ouro/objectives"),
    ("editor manager admin", "", "/api/v1/ouro/searches/{id}"),
    ("reader admin", "/api/v1/ouro/dashboards/{id}/", "versions versions/{number}"),
    (EDITABLE, "/api/", "dashboards/db dashboards/uid/{uid} search"),
    ("manager admin", "", "/api/v1/alerts /api/v1/alerts/config /api/v1/alerts/test"),
    (EDITABLE, "", "/api/v1/alerts/subscriptions"),
    ("editor manager admin", "/api/v1/alerts/subscriptions/", "{id} {id}/switch {id}/confirm"),
    (VALID_CREDENTIALS, "", "/api/v1/alerts/subscriptions/changes"),
    (EVERYONE, "", "/api/v1/alerts/unsubscribe"),
    ("monitor admin", "", "/metrics"),
    ("admin", "", "/config /flush /snapshot /catalog /catalog/adopt /ring /ring/drain/{member} /ring/recover"),
    ("reader admin", "/api/v1/ouro/", "usage/applications traces/operations"),
    ("manager admin", "", "/api/v1/ouro/usage/links"),
    (VALID_CREDENTIALS, "/api/v1/ouro/", "reports reports/draft reports/{id} reports/{id}/link"),
    (EVERYONE, "", "/reports/{secret}"),
    ("admin", "", "/doctor /api/v1/ouro/cluster /api/v1/ouro/tenants"),
    ("admin", "/api/v1/ouro/", "queries queries/{id}"),
    ("admin", "", "/compactor/reclaim"),
    ("admin", "/compactor/", "status expired held confirm delete_tenant delete_tenant_status import import_done"),
    ("admin", "/compactor/", "backup_done"),
    ("admin", "/api/v1/ouro/", "sessions sessions/{id} groups groups/{name}"),
];
/// Served only on the port for members.
const MEMBER_ROUTES: [&str; 17] = [
    "/health/tenants",
    "/health/outages",
    "/health/verdicts",
    "/counts/rules",
    "/counts/define",
    "/counts/status",
    "/status_pages/changed",
    "/status_pages/readings",
    "/ruler/groups",
    "/ruler/alerts",
    "/ruler/encryption-key",
    "/prometheus/rule_batch/1",
    "/distributor/accepted",
    "/refusals/tenants",
    "/observe/{*path}",
    "/doctor/report",
    "/settings/limits",
];
/// The paths below which a proxy for tenants passes requests, as in docs/operating/http.md.
const PROXIED_PREFIXES: &str = "/graph /ready /openapi.json /loki /prometheus /tempo /jaeger /api /alertmanager /ui /auth /config/tenant /status /reports /mcp";

fn routes() -> impl Iterator<Item = (String, &'static str)> {
    ROUTES
        .iter()
        .flat_map(|(allowed, prefix, rest)| rest.split(' ').map(move |rest| (format!("{prefix}{rest}"), *allowed)))
}

/// Returns the routes that a credential with the right to read may call.
pub fn reader_routes() -> impl Iterator<Item = String> {
    let is_for_readers = |allowed: &str| [EVERYONE, EDITABLE].contains(&allowed) || allowed.contains("reader");
    routes().filter(move |(_, allowed)| is_for_readers(allowed)).map(|(route, _)| route)
}

/// Collects the routes that source files register, except in tests. Routes before a `nest` are those that it nests.
fn find_routes(path: &Path, found: &mut BTreeSet<String>) {
    // The agent has ports of its own.
    if ["agent", "tests", "tests.rs", "fuzz", "examples", "ui", "dist"].iter().any(|skipped| path.ends_with(skipped)) {
        return;
    }
    std::fs::read_dir(path)
        .into_iter()
        .flatten()
        .for_each(|entry| find_routes(&entry.expect("an entry").path(), found));
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let literal = |arguments: &str| {
        let rest =
            arguments.trim_start().strip_prefix('"').unwrap_or_else(|| panic!("{path:?}: write routes as literals"));
        rest.split('"').next().unwrap_or_default().to_owned()
    };
    for (at, call) in [".route(", ".route_service(", "JudgeCall::at("].iter().flat_map(|call| code.match_indices(call))
    {
        let rest = &code[at + call.len()..];
        // The calls of rulers have their paths where they are declared.
        if path.ends_with("server/src/judge_calls.rs") && rest.starts_with("call.path,") {
            continue;
        }
        found.insert(rest.split_once(".nest(").map(|(_, nested)| literal(nested)).unwrap_or_default() + &literal(rest));
    }
}

#[test]
fn every_route_has_an_entry() {
    let mut found = BTreeSet::new();
    for folder in ["../crates", "../services"] {
        find_routes(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &mut found);
    }
    let listed = routes().map(|(route, _)| route).chain(MEMBER_ROUTES.map(String::from)).collect();
    let different: Vec<_> = found.symmetric_difference(&listed).collect();
    assert!(different.is_empty(), "ROUTES and the sources differ in {different:?}");
}

async fn create_credentials(server: &TestClient, data: &Path) -> Vec<(&'static str, String)> {
    let token = admin_token(data).await;
    let admin = server.with_token(&token);
    let all = &["read", "write", "manage"];
    let expired = create_token(&admin, "team", all, Some("1s")).await;
    wait_until("the token has expired", async || {
        server
            .with_token(&expired)
            .get("", "/api/v1/ouro/whoami", &[])
            .await
            .expect("an answer")
            .text
            .contains("expired")
    })
    .await;
    let key_request = r#"{"application": "shop"}"#;
    let issued = admin.send("POST", "/api/v1/ouro/sentry-keys", &[("x-scope-orgid", "team")], key_request).await;
    let issued: Value = serde_json::from_str(&issued.expect("an answer").text).expect("JSON");
    vec![
        ("sentry key", issued["key"].as_str().expect("a key").to_owned()),
        ("expired", expired),
        ("wrong", forge_token(&token)),
        ("malformed", "a.b.c".into()),
        ("foreign", create_token(&admin, "team-2", all, None).await),
        ("reader", create_token(&admin, "team", &["read"], None).await),
        ("writer", create_token(&admin, "team", &["write"], None).await),
        ("editor", create_token(&admin, "team", &["edit"], None).await),
        ("manager", create_token(&admin, "team", &["manage"], None).await),
        ("monitor", create_token(&admin, "ouro", &["read"], None).await),
        ("admin", token),
    ]
}

fn allowed_for_method(allowed: &'static str, method: &str) -> &'static str {
    match (allowed, method) {
        (EDITABLE, "GET" | "HEAD") => "reader admin",
        (EDITABLE, _) => "editor manager admin",
        _ => allowed,
    }
}

/// Also checks that it has exactly the paths of `ROUTES`. OpenAPI writes `{*path}` as `{path}`.
async fn fetch_description(server: &TestClient) -> Value {
    let description: Value = serde_json::from_str(&server.get_text("/openapi.json").await).expect("JSON");
    let described: BTreeSet<_> = description["paths"].as_object().expect("paths").keys().cloned().collect();
    let listed = routes().map(|(route, _)| route.replace('*', "")).collect();
    let different: Vec<_> = described.symmetric_difference(&listed).collect();
    assert!(different.is_empty(), "ROUTES and proto/openapi differ in {different:?}");
    description
}

/// Returns the methods of a route, each with the credentials that have its described right.
fn described_methods(description: &Value, route: &str) -> BTreeMap<&'static str, &'static str> {
    let mut methods = BTreeMap::new();
    for method in ["GET", "POST", "PUT", "PATCH", "DELETE"] {
        let Some(operation) = description["paths"][route.replace('*', "")].get(method.to_lowercase()) else { continue };
        let security = operation["security"].as_array().expect("a trait for the right");
        let allowed = match security.first().map(|requirement| requirement["token"][0].as_str()) {
            None => EVERYONE,
            Some(None) if security[0].get("sentryKey").is_some() => DSN,
            Some(None) => VALID_CREDENTIALS,
            Some(Some("read")) => "reader admin",
            Some(Some("write")) => "writer admin",
            Some(Some("edit")) => "editor manager admin",
            Some(Some("manage")) => "manager admin",
            Some(Some("read:ouro")) => "monitor admin",
            Some(Some("admin")) => "admin",
            Some(Some(other)) => panic!("{method} {route} has the unknown right {other}"),
        };
        methods.insert(method, allowed);
    }
    methods
}

/// Checks every method of every route that a process serves, and returns the other routes.
async fn walk_routes(server: TestClient, credentials: &[(&str, String)]) -> BTreeSet<String> {
    let mut clients: Vec<_> = credentials.iter().map(|(name, token)| (*name, server.with_token(token))).collect();
    let admin = clients.last().expect("the administrator").1.clone();
    clients.push(("none", server));
    for route in MEMBER_ROUTES {
        assert_eq!(admin.get("team", route, &[]).await.expect("an answer").status, 404);
    }

    let description = fetch_description(&admin).await;
    let mut unseen: BTreeSet<_> = routes().map(|(route, _)| route).collect();
    let mut unauthorized = Vec::new();
    for (route, allowed) in routes() {
        let path = route.replace(['{', '}'], "");
        let options = admin.send("OPTIONS", &path, &[("x-scope-orgid", "team")], "").await.expect("an answer");
        let Some(methods) = options.header("allow") else { continue };
        unseen.remove(&route);

        let served = methods.split(',').map(|method| (method, allowed_for_method(allowed, method)));
        let expected: BTreeMap<_, _> = served.clone().filter(|(method, _)| *method != "HEAD").collect();
        assert_eq!(described_methods(&description, &route), expected, "proto/openapi differs for {route}");

        for (method, allowed) in served {
            let is_for_tenant = ![EVERYONE, VALID_CREDENTIALS, "monitor admin"].contains(&allowed);
            for (name, client) in &clients {
                let is_allowed = allowed == EVERYONE || allowed.contains(name);
                if allowed == DSN || (!is_allowed && !VALID_CREDENTIALS.contains(name)) {
                    unauthorized.push((client, name, method.to_owned(), path.clone()));
                    continue;
                }
                check_request(client, name, (method, &path), "team", (!is_allowed).then_some(403)).await;
                if is_allowed && is_for_tenant && *name != "admin" {
                    check_request(client, name, (method, &path), "", None).await;
                    check_request(client, name, (method, &path), "team|team-2", Some(403)).await;
                }
            }
        }
    }

    // An unknown token waits for the next fetch of credentials, which concurrent requests share.
    futures::stream::iter(&unauthorized)
        .for_each_concurrent(32, |(client, name, method, path)| {
            check_request(client, name, (method.as_str(), path.as_str()), "team", Some(401))
        })
        .await;
    unseen
}

/// Without a `refusal`, the handler may reject the empty request, but must have found its caller.
async fn check_request(
    client: &TestClient,
    name: &str,
    (method, path): (&str, &str),
    tenant: &str,
    refusal: Option<u16>,
) {
    let answer = client.send(method, path, &[("x-scope-orgid", tenant)], "").await.expect("an answer");
    let got = Some(answer.status).filter(|status| [401, 403, 500].contains(status));
    assert_eq!(got, refusal, "{method} {path} for {tenant:?} by {name}: {} {}", answer.status, answer.text);
}

#[tokio::test]
async fn all_routes_of_a_single_process_check_rights() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let credentials = create_credentials(&process.client(), home.data()).await;
    let unseen = walk_routes(process.client(), &credentials).await;
    assert_eq!(Vec::from_iter(unseen), ["/ring", "/ring/drain/{member}", "/ring/recover"]);
}

#[tokio::test]
async fn all_routes_of_a_cluster_check_rights() {
    let cluster =
        cluster_with_tokens(PROGRAM, &Role::ALL.map(|role| (role, if role == Role::Ingester { 3 } else { 1 })));
    let _running = cluster.start_all().await;
    let credentials = create_credentials(&cluster.querier_client(), &cluster.data_folder("ingester-0")).await;
    let walk_role = async |role: Role| {
        let name = format!("{role}-0");
        cluster.wait_ready(&name).await;
        walk_routes(cluster.client(&name), &credentials).await
    };
    let unseen_by_role = futures::future::join_all(Role::ALL.map(walk_role)).await;
    let unseen = unseen_by_role.into_iter().reduce(|a, b| &a & &b).expect("there are roles");
    assert!(unseen.is_empty(), "no member serves {unseen:?}");
}

#[tokio::test]
async fn no_route_behind_a_proxy_names_another_tenant() {
    let mut home = new_home("tenants.opponent.max_series = 100000");
    let process = home.start();
    let server = process.client();
    for tenant in ["team", "opponent"] {
        RowLedger::default().send_many(&server, &PushGenerator::new(tenant), 4).await;
    }
    server.flush().await;

    // The only user of an open server names no tenant, and sees all.
    home.write_test_settings("tenants.opponent.max_series = 'many'");
    server.wait_readiness(200, "opponent").await;
    for path in ["/api/v1/ouro/usage", "/api/v1/ouro/session"] {
        assert!(server.get_text(path).await.contains("opponent"), "{path}");
        server.get("team", path, &[]).await.expect("an answer").assert_status(path, 200, &["team"]);
    }

    let headers = [("x-scope-orgid", "team"), ("x-ouro-all-tenants", "true")];
    let is_proxied = |route: &str| PROXIED_PREFIXES.split(' ').any(|prefix| route.starts_with(prefix));
    for (route, _) in routes().filter(|(route, _)| is_proxied(route)) {
        let path = route.replace("{name}", "__tenant_id__").replace(['{', '}'], "");
        // A tail with a query has no end.
        let query = if route.ends_with("/tail") { "" } else { "query={job!=%22%22}&match[]={job!=%22%22}" };
        for (method, parameters) in [("GET", query), ("GET", "verbose&format=csv"), ("POST", "")] {
            let answer = server.send(method, &format!("{path}?{parameters}"), &headers, "").await.expect("an answer");
            assert!(!answer.text.contains("opponent"), "{method} {path}: {}", answer.text);
        }
    }

    let link = r#"{"title": "Use", "tenants": ["opponent"], "days": 31, "expires": 1}"#;
    let answer = server.send("POST", "/api/v1/ouro/usage/links", &headers, link).await.expect("an answer");
    answer.assert_status("a link to another tenant's costs", 400, &["can show only team"]);
}

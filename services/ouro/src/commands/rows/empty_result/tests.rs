//! Explanations of empty results, with a server that has a few labels.

use super::*;
use crate::args::ConnectionArgs;
use axum::extract::{Path, Query, State};
use axum::routing::get;
use axum::{Json, Router};
use std::collections::HashMap;
use std::sync::Arc;

const NOW: Duration = Duration::from_secs(1_766_000_000);

/// Labels and their values, by signal.
type LabelsBySignal = HashMap<(&'static str, &'static str), Vec<&'static str>>;

async fn labels(
    State(rows): State<Arc<LabelsBySignal>>,
    Path(signal): Path<String>,
    range: Query<HashMap<String, String>>,
) -> Json<serde_json::Value> {
    // The label `archive` only has values that are older than a day.
    let start: u64 = range["start"].parse().expect("seconds");
    let is_old = NOW.as_secs() - start > 86_400;
    let names: Vec<_> = rows.keys().filter(|(of, name)| *of == signal && (is_old || *name != "archive")).collect();
    Json(serde_json::json!({"data": names.iter().map(|(_, name)| name).collect::<Vec<_>>()}))
}

async fn values(
    State(rows): State<Arc<LabelsBySignal>>,
    Path((signal, name)): Path<(String, String)>,
) -> Json<serde_json::Value> {
    let values = rows.iter().find(|((of, label), _)| *of == signal && *label == name).map(|(_, values)| values);
    Json(serde_json::json!({"data": values}))
}

async fn find_reason(rows: LabelsBySignal, query: &str) -> String {
    let router = Router::new()
        .route("/{signal}/api/v1/labels", get(labels))
        .route("/{signal}/api/v1/label/{name}/values", get(values))
        .with_state(Arc::new(rows));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let client = ApiClient::new(&ConnectionArgs { address, tenant: Some("team".into()), ..Default::default() })
        .expect("a client");
    let language = client::language::choose_language(query, false, false);
    let answer = EmptyResult { client: &client, language, query, now: NOW, since: Duration::from_secs(3600) };
    let reason = answer.find_reason().await.unwrap_or_default();
    server.abort();
    reason
}

#[tokio::test]
async fn unknown_names_are_reported_with_similar_ones() {
    let rows = || {
        LabelsBySignal::from([
            (("loki", "app"), vec!["api", "web"]),
            (("loki", "pod"), vec!["web-1"]),
            (("prometheus", "__name__"), vec!["http_requests_total", "up"]),
            (("prometheus", "job"), vec!["node"]),
        ])
    };
    for (query, want) in [
        ("{ap=\"web\"}", "no stream has the label \"ap\"; labels: app, pod"),
        ("{app=\"webb\"}", "the label \"app\" has no value for app=\"webb\"; values: web, api"),
        ("{app=~\"x.*\"} |= \"error\"", "the label \"app\" has no value for app=~\"x.*\"; values: api, web"),
        (
            "{app=\"web\"} |= \"error\"",
            "the labels and values exist, but no line passes the selector and its stages; for older lines, raise --since",
        ),
        ("{app=\"api\", pod=\"web-1\"}", "each matcher matches some stream, but no stream matches all of them"),
        ("{app=\"web\", ip!=\"1\"}", "each matcher matches some stream, but no stream matches all of them"),
        ("{job=\"node\"}", "no stream has the label \"job\", but samples have it (--metrics); labels: pod, app"),
        ("rate({ap=\"web\"}[5m])", "no stream has the label \"ap\"; labels: app, pod"),
        (
            "http_request_total",
            "no metric is named \"http_request_total\"; metrics: http_requests_total, up. To search lines for it: ouro query '{service_name=~\".+\"} |= \"http_request_total\"'",
        ),
        ("sum(rate(ups[5m]))", "no metric is named \"ups\"; metrics: up, http_requests_total"),
        ("up{app=\"web\"}", "no series has the label \"app\", but lines have it (--logs); labels: __name__, job"),
        ("up > 1", ""),
    ] {
        assert_eq!(find_reason(rows(), query).await, want, "{query}");
    }
}

#[tokio::test]
async fn tenants_without_rows_are_reported() {
    assert_eq!(
        find_reason(LabelsBySignal::new(), "{a=\"b\"}").await,
        "tenant \"team\" has no lines; use --tenant for another tenant"
    );
    let archive = LabelsBySignal::from([(("loki", "archive"), vec!["yes"])]);
    assert_eq!(find_reason(archive, "{a=\"b\"}").await, "tenant \"team\" has only older lines; use --since 30d");
    let lines = || LabelsBySignal::from([(("loki", "app"), vec!["web"])]);
    let searched = "tenant \"team\" has lines, but no samples. To search lines for it: ouro query '{service_name=~\".+\"} |= \"error\"'";
    assert_eq!(find_reason(lines(), "error").await, searched);
    let selected = "tenant \"team\" has lines, but no samples. Use --logs to query them.";
    assert_eq!(find_reason(lines(), "up{app=\"web\"}").await, selected);
}

#[test]
fn operators_between_words_get_advice() {
    assert!(advise_on_stages(r#"{app="web"} | where "NOT healthz""#).contains("search -"));
    assert!(advise_on_stages(r#"{app="web"} | where "ERROR" or "NOTICE""#).contains("--since"));
}

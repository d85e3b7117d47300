//! An export has each line once, whatever the limits of the server are and however often it fails.

use super::page::{LIMITS_PATH, QUERY_PATH};
use super::*;
use crate::connection::ConnectionArgs;
use axum::Router;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::StatusCode;
use logql::CompiledLineFilter;
use logql::ast::PipelineStage;
use proptest::prelude::*;
use serde_json::json;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const SECOND: i64 = 1_000_000_000;

impl LineSink for Vec<ExportedLine> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        self.extend(lines);
        Box::pin(async { Ok(()) })
    }

    fn line_count(&self) -> u64 {
        self.len() as u64
    }
}

/// A server with lines, limits and occasional failures.
#[derive(Debug, Default)]
struct FakeLogStore {
    /// Time in seconds, and text.
    lines: Vec<(i64, String)>,
    /// Maximum number of lines in a response.
    limit: usize,
    /// Maximum range of a query in seconds.
    range: i64,
    /// Every nth request fails; 0 for none.
    fails: usize,
    warnings: Vec<&'static str>,
    request_count: AtomicUsize,
}

async fn answer_limits(State(store): State<Arc<FakeLogStore>>) -> Response {
    json!({"limits": {"max_entries_limit_per_query": store.limit}}).to_string().into_response()
}

async fn answer_query(
    State(store): State<Arc<FakeLogStore>>,
    Query(params): Query<HashMap<String, String>>,
) -> Response {
    let request = store.request_count.fetch_add(1, Ordering::Relaxed) + 1;
    if store.fails > 0 && request.is_multiple_of(store.fails) {
        return (StatusCode::SERVICE_UNAVAILABLE, "shard logs-0 has no leader").into_response();
    }
    let number = |name: &str| params[name].parse::<i64>().expect("a number");
    let start = number("start");
    let end = number("end");
    if end - start > store.range * SECOND {
        return (StatusCode::BAD_REQUEST, "the range is too long (limits.max_query_range)").into_response();
    }
    assert_eq!((&*params["partial_response"], &*params["allow_gaps"]), ("false", "false"));
    let tests: Vec<CompiledLineFilter> =
        parse_log_query(&params["query"]).expect("a query").stages.iter().map(compile_filter).collect();
    let mut found: Vec<(i64, &String)> = store.lines.iter().map(|(time, text)| (time * SECOND, text)).collect();
    found.retain(|(time, text)| (start..end).contains(time) && tests.iter().all(|test| test.keeps(text)));
    // The order of lines with equal times changes between responses.
    found.sort_by_key(|(time, text)| (*time, text.len() * request % 7));
    // As if each short line were the last of its chunk in Loki.
    found.retain(|(time, text)| *time != start || start == 0 || text.len() > 4);
    if params["direction"] == "backward" {
        found.reverse();
    }
    found.truncate(number("limit") as usize);
    let values: Vec<_> = found.iter().map(|(time, text)| json!([time.to_string(), text, {}])).collect();
    json!({"data": {"result": [{"stream": {"app": "web"}, "values": values}]}, "warnings": store.warnings})
        .to_string()
        .into_response()
}

fn compile_filter(stage: &PipelineStage) -> CompiledLineFilter {
    match stage {
        PipelineStage::Line(filter) => CompiledLineFilter::new(filter).expect("an expression"),
        other => panic!("{other:?}"),
    }
}

/// Exports the lines of the seconds 0 to 1000.
async fn run_export(store: FakeLogStore, longest: Duration) -> anyhow::Result<Vec<(i64, String)>> {
    let router = Router::new()
        .route(LIMITS_PATH, get(answer_limits))
        .route(QUERY_PATH, get(answer_query))
        .with_state(Arc::new(store));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = format!("http://{}", listener.local_addr()?);
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let client = ApiClient::new(&ConnectionArgs { address, tenant: Some("team".into()), ..Default::default() })?;
    let range = 0..1000 * SECOND;
    let mut lines: Vec<ExportedLine> = Vec::new();
    let query = parse_log_query("{app=\"web\"} |= \"a\"")?;
    let done =
        export_lines(&client, &query, &range, &mut lines, &mut ExportProgress::without_pauses(&range, longest)).await;
    server.abort();
    done?;
    Ok(lines.iter().map(|line| (line.time / SECOND, line.text().to_owned())).collect())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 50, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn each_line_is_exported_once(
        lines in prop::collection::vec((prop_oneof![0..1100i64, 500..503i64], "[ab\\\\.{é]{0,3}"), 0..120),
        limit in 2..40usize,
        range in 20..2000i64,
        fails in prop_oneof![Just(0usize), 2..9usize],
    ) {
        // Equal lines with equal times could not be distinguished.
        let lines: Vec<(i64, String)> = lines.into_iter().zip(0..).map(|((time, text), n)| (time, format!("{text}a{n}"))).collect();
        let mut want = Vec::from_iter(lines.iter().filter(|(time, _)| *time < 1000).cloned());
        let store = FakeLogStore { lines, limit, range, fails, ..FakeLogStore::default() };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let longest = Duration::from_secs(60);
        let mut got = runtime.block_on(run_export(store, longest)).expect("exported");
        prop_assert!(got.is_sorted_by_key(|(time, _)| *time));
        got.sort();
        want.sort();
        prop_assert_eq!(got, want);
    }
}

#[tokio::test]
async fn incomplete_exports_fail() {
    let same =
        |count| FakeLogStore { lines: vec![(7, "a".into()); count], limit: 5, range: 1000, ..FakeLogStore::default() };
    assert_eq!(run_export(same(4), Duration::ZERO).await.expect("exported").len(), 4);
    for (store, words) in [
        (same(5), &["5 or more lines have the same time, 1970-01-01T00:00:07Z", "limits.max_log_rows"][..]),
        (FakeLogStore { warnings: vec!["rows are missing"], ..same(0) }, &["incomplete: rows are missing"]),
        (FakeLogStore { range: 0, ..same(0) }, &["400: the range is too long"]),
        (FakeLogStore { fails: 1, ..same(0) }, &["no progress for 0ns", "503: shard logs-0 has no leader"]),
    ] {
        let error = run_export(store, Duration::ZERO).await.expect_err("refused");
        let error = format!("{error:#}");
        assert!(words.iter().all(|word| error.contains(word)), "{error}");
    }
}

#[test]
fn only_log_queries_are_accepted() {
    assert!(parse_log_query("{app=\"web\"} |= \"error\" | json").is_ok());
    for (text, why) in [("{app=\"web\"", "cannot parse"), ("rate({app=\"web\"}[1m])", "is a metric query")] {
        assert!(format!("{:#}", parse_log_query(text).expect_err("refused")).contains(why), "{text}");
    }
}

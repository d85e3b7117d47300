//! Tests `loadtest run pypi` with a store of plain lines that can lose, double or refuse lines, or answer badly.

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use clap::Parser;
use loadtest::args::LoadtestArgs;
use model::lock;
use sample_data::pypi::formats::HttpDate;
use serde_json::{Value, json};
use std::collections::{HashMap, HashSet};
use std::io::Read;
use std::process::ExitCode;
use std::sync::{Arc, Mutex};

#[derive(Debug, Clone, Copy, PartialEq)]
enum LineFault {
    None,
    LoseRequest,
    FindNothing,
    KeepRepeats,
    AnswerPartly,
    /// Stores a new body, but refuses it with this `Retry-After`.
    RefuseOnce(&'static str),
}

struct LineStore {
    fault: LineFault,
    /// Each with its `service_name`.
    lines: Mutex<Vec<(String, String)>>,
    bodies: Mutex<HashSet<Bytes>>,
}

type QueryParameters = Query<HashMap<String, String>>;

impl LineStore {
    /// Applies the matcher for `service_name` and the line filter of a query.
    fn select(&self, query: &str) -> Vec<String> {
        let quoted_after = |prefix: &str| query.split_once(prefix).and_then(|(_, rest)| rest.split('"').next());
        let wanted_service = quoted_after("service_name=\"");
        let text = quoted_after("|= \"").unwrap_or_default();
        let mut selected = Vec::new();
        for (service, line) in lock(&self.lines).iter() {
            if wanted_service.is_none_or(|wanted| wanted == service) && line.contains(text) {
                selected.push(line.clone());
            }
        }
        selected
    }
}

async fn ingest(
    State(store): State<Arc<LineStore>>,
    RawQuery(labels): RawQuery,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    if !lock(&store.bodies).insert(body.clone()) && store.fault != LineFault::KeepRepeats {
        return StatusCode::NO_CONTENT.into_response();
    }

    let mut text = String::new();
    match headers.get("content-encoding").map(|value| value.as_bytes()) {
        Some(b"gzip") => flate2::read::GzDecoder::new(&body[..]).read_to_string(&mut text),
        Some(b"zstd") => zstd::Decoder::new(&body[..]).expect("a decoder").read_to_string(&mut text),
        _ => (&body[..]).read_to_string(&mut text),
    }
    .expect("lines");

    let labels = labels.expect("labels");
    let (_, service) = labels.split_once("service_name=").expect("a service");
    let mut lines = lock(&store.lines);
    let is_first_of_service = lines.iter().all(|(other, _)| other != service);
    let is_lost = store.fault == LineFault::LoseRequest && service == "requests" && is_first_of_service;
    lines.extend(text.lines().skip(usize::from(is_lost)).map(|line| (service.to_owned(), line.to_owned())));
    match store.fault {
        LineFault::RefuseOnce(seconds) => (StatusCode::TOO_MANY_REQUESTS, [("retry-after", seconds)]).into_response(),
        _ => StatusCode::NO_CONTENT.into_response(),
    }
}

async fn count(State(store): State<Arc<LineStore>>, Query(parameters): QueryParameters) -> String {
    let end: i64 = parameters["time"].parse().expect("a time");
    let dates: HashSet<String> = (end - 300..end).map(|time| HttpDate::default().format(time).to_owned()).collect();
    let is_in_window = |line: &String| line.split(['|', '"']).nth(1).is_some_and(|date| dates.contains(date));
    let lines = store.select(&parameters["query"]).into_iter().filter(is_in_window).count();
    let warnings = if store.fault == LineFault::AnswerPartly { vec!["a shard is missing"] } else { Vec::new() };
    json!({"warnings": warnings, "data": {"result": [{"value": [0, lines.to_string()]}]}}).to_string()
}

async fn search(State(store): State<Arc<LineStore>>, Query(parameters): QueryParameters) -> String {
    let mut values: Vec<_> = store.select(&parameters["query"]).into_iter().map(|line| json!(["0", line])).collect();
    if store.fault == LineFault::FindNothing {
        values.clear();
    }
    json!({"data": {"result": [{"values": values}]}}).to_string()
}

/// Returns whether the run succeeded, and its result.
async fn run_pypi(fault: LineFault, flags: &str) -> (bool, Value) {
    let store = Arc::new(LineStore { fault, lines: Mutex::default(), bodies: Mutex::default() });
    let routes = Router::new()
        .route("/ingest/lines", post(ingest))
        .route("/loki/api/v1/query", get(count))
        .route("/loki/api/v1/query_range", get(search));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move { axum::serve(listener, routes.with_state(store)).await });

    let folder = tempfile::tempdir().expect("a folder");
    let result = folder.path().join("result.json");
    let line = format!(
        "loadtest run pypi --steady --rate 10000 --for 300ms --timeout 2m {flags} --target http://{address} --json {}",
        result.display()
    );
    let code = loadtest::run_command(LoadtestArgs::try_parse_from(line.split(' ')).expect("parses")).await;
    let is_success = code.expect("runs") == ExitCode::SUCCESS;
    (is_success, serde_json::from_slice(&std::fs::read(result).expect("a result")).expect("is JSON"))
}

/// Returns how many more lines were acknowledged than counted, in each stream and of the counted package.
fn lost_lines(result: &Value) -> Vec<u64> {
    let lost = |count: &Value| Some(count["acknowledged"].as_u64()? - count["counted"].as_u64()?);
    result["cdn"]["counts"].as_array().expect("counts").iter().map(|count| lost(count).expect("numbers")).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_lines_and_failed_searches_are_detected() {
    let (sound, lossy, blind) = tokio::join!(
        run_pypi(LineFault::None, "--only logs,logql,count,hash,name,address"),
        run_pypi(LineFault::LoseRequest, "--only logs --compression gzip"),
        run_pypi(LineFault::FindNothing, "--only logs,name --compression none"),
    );

    let (is_success, result) = sound;
    assert!(is_success, "{result:#}");
    assert_eq!(lost_lines(&result), [0; 5]);
    assert_eq!(result["cdn"]["right_searches"], 6);
    assert_eq!(result["cdn"]["repeated_batches"], 1);
    // 3,000 lines and one planted installation.
    let lines_per_second = result["sources"][0]["rows_per_second"].as_f64().expect("a rate");
    assert_eq!((lines_per_second * 0.3).round(), 3003.0);

    let (is_success, result) = lossy;
    assert!(!is_success);
    assert_eq!(lost_lines(&result), [0, 0, 1, 0, 0]);

    let (is_success, result) = blind;
    assert!(!is_success);
    assert_eq!(lost_lines(&result), [0; 5]);
    assert_eq!(result["cdn"]["wrong_searches"], 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doubled_lines_and_partial_answers_are_detected() {
    let (is_success, result) = run_pypi(LineFault::KeepRepeats, "--only logs").await;
    let downloads = &result["cdn"]["counts"][0];
    assert!(!is_success && downloads["counted"].as_u64() > downloads["acknowledged"].as_u64(), "{downloads}");

    let (is_success, result) = run_pypi(LineFault::AnswerPartly, "--only logs,count").await;
    assert!(!is_success);
    assert_eq!(result["sources"][1]["errors"]["partial answer"]["count"], 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_batches_wait_as_long_as_they_are_told() {
    let (is_success, result) = run_pypi(LineFault::RefuseOnce("1"), "--only logs").await;
    assert!(is_success);
    assert_eq!(lost_lines(&result), [0; 5]);
    assert!(result["sources"][0]["latency_ms"]["p50"].as_f64() >= Some(1000.0));

    // That is longer than --give-up.
    let (_, result) = run_pypi(LineFault::RefuseOnce("600"), "--only logs").await;
    assert_eq!(result["sources"][0]["failed"], 2);
}

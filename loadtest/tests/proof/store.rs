//! A store in memory with the APIs that the load generator uses, and with faults.

mod labels;

use crate::ports::free_port;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use encoding::protobuf::{for_each_field, put_bytes, put_message};
use labels::{SERIES_LABELS, StoredLabels};
use serde_json::{Value, json};
use spans::TraceId;
use spans::otlp::{repeated, resources, span_field};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex, Once};
use std::time::Duration;
use tokio::runtime::Runtime;
use wire::prometheus::RemoteWriteVersion;

/// A fault of the store. Unless stated otherwise, it affects one row of the fifth push.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum StoreFault {
    None,
    Lose,
    Duplicate,
    Change,
    /// Adds a row that was never sent, just after the first one.
    AddUnsent,
    /// Also stores a row from the middle of the run for the other tenant.
    LeakToTenant,
    /// Refuses the first attempts with 503 and 429.
    Busy {
        tries: u32,
    },
    /// Stores the first attempts, but responds only after the client's timeout.
    LateAnswer {
        tries: u32,
    },
    /// Stores the first attempts, but closes the connection during the response.
    CutResponse {
        tries: u32,
    },
    /// Refuses everything with 413.
    Refuse,
}

#[derive(Clone)]
struct StoredRow {
    tenant: String,
    labels: Arc<StoredLabels>,
    time: i64,
    /// A line, a value, or the name of a span.
    text: String,
    /// The resource, the scope and the other fields of a span.
    span: [Vec<u8>; 3],
}

struct FaultyStoreState {
    fault: StoreFault,
    tries: AtomicU32,
    pushes: AtomicU32,
    first_query: Once,
    rows: Mutex<Vec<StoredRow>>,
    bodies: Mutex<HashSet<(String, Bytes)>>,
}

pub struct FaultyStore {
    pub url: String,
    inner: Arc<FaultyStoreState>,
    runtime: Arc<Mutex<Option<Runtime>>>,
}

/// Stops the store's server and starts it again at the same address.
pub struct StoreRestarter {
    address: String,
    inner: Arc<FaultyStoreState>,
    runtime: Arc<Mutex<Option<Runtime>>>,
}

impl FaultyStore {
    pub async fn start(fault: StoreFault) -> FaultyStore {
        let inner = Arc::new(FaultyStoreState {
            fault,
            tries: AtomicU32::new(0),
            pushes: AtomicU32::new(0),
            first_query: Once::new(),
            rows: Mutex::default(),
            bodies: Mutex::default(),
        });
        let store = FaultyStore { url: format!("http://127.0.0.1:{}", free_port()), inner, runtime: Arc::default() };
        store.restarter().start().await;
        store
    }

    pub fn restarter(&self) -> StoreRestarter {
        let address = self.url.trim_start_matches("http://").to_owned();
        StoreRestarter { address, inner: Arc::clone(&self.inner), runtime: Arc::clone(&self.runtime) }
    }

    pub fn forget_one(&mut self) {
        let mut rows = self.inner.rows.lock().expect("rows");
        let middle = rows.len() / 2;
        rows.swap_remove(middle);
    }
}

impl Drop for FaultyStore {
    fn drop(&mut self) {
        self.restarter().stop();
    }
}

impl StoreRestarter {
    pub fn stop(&self) {
        if let Some(runtime) = self.runtime.lock().expect("a runtime").take() {
            runtime.shutdown_background();
        }
    }

    pub async fn start(&self) {
        let router = Router::new()
            .route("/loki/api/v1/push", post(push_logs))
            .route("/api/v1/push", post(push_metrics))
            .route("/loki/api/v1/query_range", get(query_range))
            .route("/prometheus/api/v1/query", get(query))
            .route("/otlp/v1/traces", post(push_spans))
            .route("/tempo/api/v2/traces/{id}", get(read_trace))
            .route("/tempo/api/metrics/query", get(count_spans))
            .with_state(Arc::clone(&self.inner));
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        let address = self.address.clone();
        let (sender, bound) = tokio::sync::oneshot::channel();
        runtime.spawn(async move {
            let listener = tokio::net::TcpListener::bind(&address).await.expect("the port");
            sender.send(()).expect("the receiver waits");
            axum::serve(listener, router).await.expect("serves");
        });
        bound.await.expect("is bound");
        *self.runtime.lock().expect("a runtime") = Some(runtime);
    }
}

fn tenant(headers: &HeaderMap) -> String {
    headers["x-scope-orgid"].to_str().expect("text").to_owned()
}

async fn push_logs(State(inner): State<Arc<FaultyStoreState>>, headers: HeaderMap, body: Bytes) -> Response {
    assert_eq!(headers["content-type"], "application/x-protobuf");
    let raw = encoding::snappy::decompress(&body, 1 << 26).expect("is snappy");
    let mut rows = Vec::new();
    for stream in wire::loki::streams(&raw) {
        let stream = stream.expect("is a stream");
        let labels = wire::loki::parse_labels(stream.labels).expect("are labels");
        let labels = StoredLabels::new(labels.iter());
        for entry in stream.entries() {
            let entry = entry.expect("is an entry");
            rows.push(StoredRow {
                tenant: tenant(&headers),
                labels: labels.clone(),
                time: entry.time,
                text: entry.line.into(),
                span: Default::default(),
            });
        }
    }
    inner.store_push(tenant(&headers), body, rows, StatusCode::NO_CONTENT, false).await
}

async fn push_metrics(State(inner): State<Arc<FaultyStoreState>>, headers: HeaderMap, body: Bytes) -> Response {
    assert_eq!(headers["content-encoding"], "snappy");
    let v2 = headers["content-type"] == "application/x-protobuf;proto=io.prometheus.write.v2.Request";
    let raw = encoding::snappy::decompress(&body, 1 << 26).expect("is snappy");
    let mut rows = Vec::new();
    for series in wire::prometheus::series(&raw, if v2 { RemoteWriteVersion::V2 } else { RemoteWriteVersion::V1 }) {
        let series = series.expect("is a series");
        let decode = || StoredLabels::new(series.labels().map(|label| label.expect("is a label")));
        let labels = model::lock(&SERIES_LABELS).entry(series.key()).or_insert_with(decode).clone();
        for sample in series.samples() {
            let sample = sample.expect("is a sample");
            let text = sample.value.to_string();
            let span = Default::default();
            rows.push(StoredRow { tenant: tenant(&headers), labels: labels.clone(), time: sample.time, text, span });
        }
    }
    inner.store_push(tenant(&headers), body, rows, StatusCode::OK, v2).await
}

async fn push_spans(State(inner): State<Arc<FaultyStoreState>>, headers: HeaderMap, body: Bytes) -> Response {
    let raw = encoding::snappy::decompress(&body, 1 << 26).expect("is snappy");
    let mut rows = Vec::new();
    for resource in resources(&raw).flatten() {
        for scope in resource.scopes().flatten() {
            for span in scope.spans().flatten() {
                let field = |number| repeated(span, number).flatten().next().expect("a field");
                let trace = TraceId::from_bytes(field(span_field::TRACE_ID)).expect("an id");
                let mut others = Vec::new();
                for_each_field(span, |field, raw| {
                    others.extend(raw.iter().filter(|_| field.number != span_field::NAME))
                });
                rows.push(StoredRow {
                    tenant: tenant(&headers),
                    labels: StoredLabels::new([("trace", trace.to_string().as_str())]),
                    time: 0,
                    text: String::from_utf8_lossy(field(span_field::NAME)).into(),
                    span: [resource.origin.to_vec(), scope.origin.to_vec(), others],
                });
            }
        }
    }
    inner.store_push(tenant(&headers), body, rows, StatusCode::OK, false).await
}

/// Shows equal spans once, as Ouro and Tempo do.
async fn read_trace(State(inner): State<Arc<FaultyStoreState>>, Path(id): Path<String>) -> Vec<u8> {
    let rows = inner.rows.lock().expect("rows");
    let spans: BTreeSet<_> =
        rows.iter().filter(|row| row.labels.pairs["trace"] == id).map(|row| (&row.span, &row.text)).collect();
    let mut trace = Vec::new();
    for ([resource, scope, others], name) in spans {
        let mut span = others.clone();
        put_bytes(&mut span, span_field::NAME, name.as_bytes());
        put_message(&mut trace, 1, |out| {
            put_bytes(out, 1, resource);
            put_message(out, 2, |out| {
                put_bytes(out, 1, scope);
                put_bytes(out, 2, &span);
            });
        });
    }
    let mut answer = Vec::new();
    put_bytes(&mut answer, 1, &trace);
    answer
}

/// Counts all spans of the tenant, which must have one lane.
async fn count_spans(State(inner): State<Arc<FaultyStoreState>>, headers: HeaderMap) -> String {
    let tenant = tenant(&headers);
    let count = inner.rows.lock().expect("rows").iter().filter(|row| row.tenant == tenant).count();
    json!({"series": [{"value": count}]}).to_string()
}

impl FaultyStoreState {
    async fn store_push(
        &self,
        tenant: String,
        body: Bytes,
        mut rows: Vec<StoredRow>,
        status: StatusCode,
        v2: bool,
    ) -> Response {
        let attempt = self.tries.fetch_add(1, SeqCst);
        let sent = rows.len();
        match self.fault {
            StoreFault::Busy { tries } if attempt < tries => {
                let status = if attempt.is_multiple_of(2) {
                    StatusCode::SERVICE_UNAVAILABLE
                } else {
                    StatusCode::TOO_MANY_REQUESTS
                };
                return (status, [("retry-after", "1")], "not now\n").into_response();
            }
            StoreFault::Refuse => return (StatusCode::PAYLOAD_TOO_LARGE, "the body is too large\n").into_response(),
            _ => {}
        }
        if self.bodies.lock().expect("bodies").insert((tenant, body)) {
            // Change an early push: a slow machine sends only a few.
            if self.pushes.fetch_add(1, SeqCst) == 4 {
                self.apply_fault(&mut rows);
            }
            self.rows.lock().expect("rows").append(&mut rows);
        }
        match self.fault {
            StoreFault::LateAnswer { tries } if attempt < tries => tokio::time::sleep(Duration::from_secs(1)).await,
            StoreFault::CutResponse { tries } if attempt < tries => {
                let broken = futures::stream::iter([Ok(Bytes::from("part")), Err(std::io::Error::other("cut"))]);
                return Response::new(Body::from_stream(broken));
            }
            _ => {}
        }
        let mut response = status.into_response();
        if v2 {
            response.headers_mut().insert("x-prometheus-remote-write-samples-written", sent.into());
        }
        response
    }

    fn apply_fault(&self, rows: &mut Vec<StoredRow>) {
        let row = rows[rows.len() / 2].clone();
        match self.fault {
            StoreFault::Lose => drop(rows.swap_remove(0)),
            StoreFault::Duplicate => rows.push(row),
            StoreFault::Change => {
                let last = rows.last_mut().expect("a row");
                last.text =
                    last.text.parse::<f64>().map_or(format!("{} ", last.text), |value| (value + 1.0).to_string());
            }
            _ => {}
        }
    }

    /// Only the times of a lane's pushes are read back, and lanes start and end at different times.
    fn add_stray_row(&self) {
        let mut rows = self.rows.lock().expect("rows");
        let mut by_time: Vec<&StoredRow> = rows.iter().collect();
        by_time.sort_by_key(|row| row.time);

        // After few scrapes, the middle row can be the last of its tenant, and nothing later is verified.
        let at = if matches!(self.fault, StoreFault::AddUnsent) { 0 } else { rows.len().saturating_sub(1) / 2 };
        let Some(row) = by_time.get(at).copied().cloned() else { return };
        match self.fault {
            StoreFault::AddUnsent => rows.push(StoredRow { time: row.time + 1, text: "1.5".into(), ..row }),
            StoreFault::LeakToTenant => {
                let tenant = if row.tenant == "load-0" { "load-1" } else { "load-0" };
                rows.push(StoredRow { tenant: tenant.into(), ..row });
            }
            _ => {}
        }
    }

    /// Returns the rows of a tenant with these labels, by the JSON of their series. The time range excludes its end.
    fn select_rows(
        &self,
        tenant: &str,
        selector: &str,
        times: std::ops::Range<i64>,
        limit: usize,
    ) -> BTreeMap<String, Vec<(i64, String)>> {
        self.first_query.call_once(|| self.add_stray_row());
        let pairs: Vec<(&str, &str)> =
            selector.trim_matches(['{', '}']).split(", ").filter_map(|pair| pair.split_once('=')).collect();
        let matches = |row: &&StoredRow| {
            let wanted = |(name, value): &(&str, &str)| {
                row.labels.pairs.get(*name).is_some_and(|found| found == value.trim_matches('"'))
            };
            row.tenant == tenant && times.contains(&row.time) && pairs.iter().all(wanted)
        };
        let rows = self.rows.lock().expect("rows");
        let mut found: Vec<&StoredRow> = rows.iter().filter(matches).collect();
        found.sort_by_key(|row| row.time);
        let mut series = BTreeMap::<_, Vec<_>>::new();
        for row in found.into_iter().take(limit) {
            series.entry(row.labels.json.clone()).or_default().push((row.time, row.text.clone()));
        }
        series
    }
}

type QueryParams = Query<BTreeMap<String, String>>;

async fn query_range(
    State(inner): State<Arc<FaultyStoreState>>,
    headers: HeaderMap,
    Query(params): QueryParams,
) -> String {
    let number = |name: &str| params[name].parse::<i64>().expect("a number");
    let series = inner.select_rows(
        &tenant(&headers),
        &params["query"],
        number("start")..number("end"),
        number("limit") as usize,
    );
    format_result("streams", "stream", series, |time| time.to_string().into())
}

async fn query(State(inner): State<Arc<FaultyStoreState>>, headers: HeaderMap, Query(params): QueryParams) -> String {
    let (selector, range) = params["query"].split_once('[').expect("a range");
    let range: i64 = range.trim_end_matches("ms]").parse().expect("milliseconds");
    let end = (params["time"].parse::<f64>().expect("a time") * 1000.0).round() as i64;
    let series = inner.select_rows(&tenant(&headers), selector, end - range + 1..end + 1, usize::MAX);
    format_result("matrix", "metric", series, |time| (time as f64 / 1000.0).into())
}

fn format_result(
    kind: &str,
    labels_key: &str,
    series: BTreeMap<String, Vec<(i64, String)>>,
    format_time: fn(i64) -> Value,
) -> String {
    let mut result = Vec::new();
    for (labels, rows) in series {
        let values: Value = rows.into_iter().map(|(time, text)| vec![format_time(time), text.into()]).collect();
        result.push(format!(r#"{{"{labels_key}":{labels},"values":{values}}}"#));
    }
    format!(r#"{{"status":"success","data":{{"resultType":"{kind}","result":[{}]}}}}"#, result.join(","))
}

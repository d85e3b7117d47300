//! A server that keeps the pushes that it accepts.

use axum::extract::{DefaultBodyLimit, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::Bytes;
use model::{Histogram, Labels, lock};
use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use wire::prometheus::RemoteWriteVersion;

#[derive(Debug, Clone)]
pub struct RecordedPush {
    pub path: String,
    /// Empty for the default tenant.
    pub tenant: String,
    pub headers: HeaderMap,
    pub body: Bytes,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RecordedLine {
    pub tenant: String,
    pub labels: Labels,
    pub time: i64,
    pub line: String,
    pub metadata: Labels,
}

#[derive(Debug, Clone, PartialEq)]
pub struct RecordedSample {
    pub tenant: String,
    pub labels: Labels,
    pub time: i64,
    /// For a histogram, its sum.
    pub value: f64,
    pub histogram: Option<Histogram>,
}

type AnswerRule = Box<dyn FnMut(&RecordedPush) -> u16 + Send>;

#[derive(Default)]
struct RecorderState {
    pushes: Vec<RecordedPush>,
    /// The bodies so far. A repeated one is a retry, which Ouro stores once.
    known: HashSet<(String, Bytes)>,
    answer: Option<AnswerRule>,
}

#[derive(Clone)]
pub struct PushRecorder {
    address: SocketAddr,
    state: Arc<Mutex<RecorderState>>,
}

impl PushRecorder {
    pub async fn start() -> PushRecorder {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let recorder = PushRecorder { address: listener.local_addr().expect("an address"), state: Arc::default() };
        let routes =
            axum::Router::new().fallback(post(record)).layer(DefaultBodyLimit::disable()).with_state(recorder.clone());
        tokio::spawn(async move { axum::serve(listener, routes).await });
        recorder
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Sets the status for each further push. Only those that get 204 are recorded; OTLP then gets 200, as from Ouro.
    pub fn answer_with(&self, rule: impl FnMut(&RecordedPush) -> u16 + Send + 'static) {
        lock(&self.state).answer = Some(Box::new(rule));
    }

    pub fn pushes(&self) -> Vec<RecordedPush> {
        lock(&self.state).pushes.clone()
    }

    /// The lines by time, as a query returns them: those that are equal in everything count once.
    pub fn lines(&self) -> Vec<RecordedLine> {
        let mut lines = Vec::new();
        for (tenant, body) in self.bodies("/loki/api/v1/push") {
            for stream in wire::loki::streams(&body).map(|stream| stream.expect("a valid stream")) {
                let labels = wire::loki::parse_labels(stream.labels).expect("valid labels");
                lines.extend(stream.entries().map(|entry| entry.expect("a valid entry")).map(|entry| RecordedLine {
                    tenant: tenant.clone(),
                    labels: labels.clone(),
                    time: entry.time,
                    line: entry.line.to_owned(),
                    metadata: Labels::from_pairs(entry.metadata().map(|pair| pair.expect("valid metadata"))),
                }));
            }
        }
        let mut seen = HashSet::new();
        lines.retain(|line| seen.insert(line.clone()));
        lines.sort_by_key(|line| line.time);
        lines
    }

    /// The samples in the order of their arrival.
    pub fn samples(&self) -> Vec<RecordedSample> {
        let mut samples = Vec::new();
        for (tenant, body) in self.bodies("/api/v1/push") {
            for series in wire::prometheus::series(&body, RemoteWriteVersion::V1) {
                let series = series.expect("a valid series");
                let labels = Labels::from_sorted(series.labels().map(|pair| pair.expect("a valid label")));
                let labels = labels.expect("sorted labels");
                let mut add = |time, value, histogram| {
                    samples.push(RecordedSample {
                        tenant: tenant.clone(),
                        labels: labels.clone(),
                        time,
                        value,
                        histogram,
                    });
                };
                for sample in series.samples().map(|sample| sample.expect("a valid sample")) {
                    add(sample.time, sample.value, None);
                }
                for sample in series.histograms().map(|sample| sample.expect("a valid histogram")) {
                    add(sample.time, sample.value.sum, Some(sample.value));
                }
            }
        }
        samples
    }

    /// The tenants and decompressed bodies of the pushes to a path.
    fn bodies(&self, path: &str) -> Vec<(String, Vec<u8>)> {
        let inflate =
            |push: RecordedPush| (push.tenant, encoding::snappy::decompress(&push.body, usize::MAX).expect("snappy"));
        self.pushes().into_iter().filter(|push| push.path == path).map(inflate).collect()
    }
}

async fn record(State(recorder): State<PushRecorder>, uri: Uri, headers: HeaderMap, body: Bytes) -> Response {
    let tenant = headers.get(tenancy::TENANT_HEADER).and_then(|name| name.to_str().ok()).unwrap_or("").to_owned();
    let push = RecordedPush { path: uri.path().to_owned(), tenant, headers, body };
    let mut state = lock(&recorder.state);
    let status = state.answer.as_mut().map_or(204, |answer| answer(&push));
    if status == 204 && state.known.insert((push.tenant.clone(), push.body.clone())) {
        state.pushes.push(push);
    }

    let reply = match status {
        204 if uri.path().starts_with("/otlp/") => [(CONTENT_TYPE, "application/x-protobuf")].into_response(),
        400 => (StatusCode::BAD_REQUEST, "the test refuses it [invalid_entry]").into_response(),
        _ => StatusCode::from_u16(status).expect("a valid status").into_response(),
    };
    ([("x-request-id", "0".repeat(32))], reply).into_response()
}

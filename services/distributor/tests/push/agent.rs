//! A test client that sends pushes as agents do.

use crate::shards::RecordingShards;
use axum::body::Body;
use axum::http::{HeaderMap, Request, StatusCode};
use encoding::protobuf::{put_bytes, put_double, put_uint};
use encoding::varint::put_varint;
use http_body_util::BodyExt;
use ouro_distributor::{Distributor, DistributorSettings, router};
use serde_json::{Value, json};
use std::sync::Arc;
use tenancy::{LimitOverrides, LimitTable};
use tower::ServiceExt;
use wire::loki::LokiPushBuilder;

pub const LOKI_PATH: &str = "/loki/api/v1/push";
pub const REMOTE_WRITE_PATH: &str = "/api/v1/write";
pub const PROTOBUF_HEADER: (&str, &str) = ("content-type", "application/x-protobuf");
pub const JSON_HEADER: (&str, &str) = ("content-type", "application/json");
pub const SNAPPY_HEADER: (&str, &str) = ("content-encoding", "snappy");
pub const V1_HEADER: (&str, &str) = ("content-type", "application/x-protobuf;proto=prometheus.WriteRequest");
pub const V2_HEADER: (&str, &str) = ("content-type", "application/x-protobuf;proto=io.prometheus.write.v2.Request");

pub struct TestAgent {
    pub distributor: Arc<Distributor>,
    pub shards: Arc<RecordingShards>,
    pub limits: Arc<LimitTable>,
    pub routes: axum::Router,
}

#[derive(Debug)]
pub struct AgentResponse {
    pub status: StatusCode,
    pub text: String,
    pub headers: HeaderMap,
}

impl TestAgent {
    pub fn new() -> TestAgent {
        TestAgent::with(DistributorSettings::default(), "{}", RecordingShards::new())
    }

    /// Creates a distributor. `overrides` are limits as JSON. By default rows may have any age, so that tests can use
    /// small times.
    pub fn with(settings: DistributorSettings, overrides: &str, shards: Arc<RecordingShards>) -> TestAgent {
        let mut overrides: Value = serde_json::from_str(overrides).expect("JSON");
        let defaults = overrides["defaults"].take();
        overrides["defaults"] = json!({"reject_old": "unlimited"});
        let all = overrides["defaults"].as_object_mut().expect("an object");
        all.extend(defaults.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), value.clone())));
        let overrides: LimitOverrides = serde_json::from_value(overrides).expect("limits");
        let limits = Arc::new(LimitTable::new(&overrides));

        // Unoptimized, filling the default cache takes longer than most tests.
        let settings = DistributorSettings { known_series: settings.known_series.min(1 << 13), ..settings };
        let append = Arc::clone(&shards) as Arc<dyn ouro_distributor::ShardAppender>;
        let distributor =
            Distributor::new(settings, Arc::clone(&limits), append, transport::link::select_per_request(|| None));
        distributor.set_applied_retention(Default::default());
        let distributor = Arc::new(distributor);
        let routes = access::gate::trust_callers(router(distributor.clone()));
        TestAgent { distributor, shards, limits, routes }
    }

    pub fn with_limits(limits: &str) -> TestAgent {
        TestAgent::with(DistributorSettings::default(), &format!("{{\"defaults\": {limits}}}"), RecordingShards::new())
    }

    pub async fn post(&self, path: &str, headers: &[(&str, &str)], body: impl Into<Body>) -> AgentResponse {
        let mut request = Request::post(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        self.send(request.body(body.into()).expect("a request")).await
    }

    pub async fn send(&self, request: Request<Body>) -> AgentResponse {
        let response = self.routes.clone().oneshot(request).await.expect("answers");
        let (parts, body) = response.into_parts();
        let text = body.collect().await.expect("a body").to_bytes();
        let text = String::from_utf8_lossy(&text).into_owned();
        AgentResponse { status: parts.status, text, headers: parts.headers }
    }

    pub async fn push_logs(&self, body: &[u8]) -> AgentResponse {
        self.post(LOKI_PATH, &[PROTOBUF_HEADER], encoding::snappy::compress(body)).await
    }

    pub async fn push_metrics(&self, version: (&str, &str), body: &[u8]) -> AgentResponse {
        self.post(REMOTE_WRITE_PATH, &[version, SNAPPY_HEADER], encoding::snappy::compress(body)).await
    }
}

impl AgentResponse {
    /// Asserts the status, and that the text contains all words. Except for 204, a text must end with a newline.
    #[track_caller]
    pub fn assert_status(&self, status: u16, words: &[&str]) {
        assert_eq!(self.status.as_u16(), status, "{}", self.text);
        for word in words {
            assert!(self.text.contains(word), "{word:?} is not in {:?}", self.text);
        }
        if status == 204 {
            assert_eq!(self.text, "");
        } else {
            assert!(self.text.ends_with('\n') && !self.text.trim().is_empty(), "{:?}", self.text);
        }
    }

    #[track_caller]
    pub fn assert_text(&self, words: &str) {
        assert!(self.text.contains(words), "{words:?} is not in {:?}", self.text);
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

/// Builds an uncompressed Loki push.
pub fn encode_logs(streams: &[(&str, &[(i64, &str)])]) -> Vec<u8> {
    let mut builder = LokiPushBuilder::new();
    for (labels, lines) in streams {
        builder.begin_stream(labels);
        for (time, line) in *lines {
            builder.entry(*time, line, []);
        }
    }
    builder.finish()
}

/// Reads the streams of a Loki push and their lines.
pub fn decode_lines(body: &[u8]) -> Vec<(String, Vec<String>)> {
    wire::loki::streams(body)
        .map(|stream| {
            let stream = stream.expect("reads");
            let lines = stream.entries().map(|entry| entry.expect("reads").line.to_owned()).collect();
            (stream.labels.to_owned(), lines)
        })
        .collect()
}

/// Labels, and samples of Unix milliseconds and value.
pub type AgentSeries<'a> = (&'a [(&'a str, &'a str)], &'a [(i64, f64)]);

fn encode_samples(message: &mut Vec<u8>, samples: &[(i64, f64)]) {
    for (time, value) in samples {
        let mut sample = Vec::new();
        put_double(&mut sample, 1, *value);
        put_uint(&mut sample, 2, *time as u64);
        put_bytes(message, 2, &sample);
    }
}

/// Builds an uncompressed remote write 1.0.
pub fn encode_v1(series: &[AgentSeries<'_>]) -> Vec<u8> {
    let mut body = Vec::new();
    for (labels, points) in series {
        let mut message = Vec::new();
        for (name, value) in *labels {
            let mut label = Vec::new();
            put_bytes(&mut label, 1, name.as_bytes());
            put_bytes(&mut label, 2, value.as_bytes());
            put_bytes(&mut message, 1, &label);
        }
        encode_samples(&mut message, points);
        put_bytes(&mut body, 1, &message);
    }
    body
}

/// Builds an uncompressed remote write 2.0. `histograms[i]` is an encoded histogram for the series at index `i`.
pub fn encode_v2(series: &[AgentSeries<'_>], histograms: &[&[u8]]) -> Vec<u8> {
    let mut symbols: Vec<&str> = vec![""];
    let mut messages = Vec::new();
    for (at, (labels, points)) in series.iter().enumerate() {
        let mut message = Vec::new();
        let mut refs = Vec::new();
        for text in labels.iter().flat_map(|(name, value)| [*name, *value]) {
            let known = symbols.iter().position(|symbol| *symbol == text);
            let place = known.unwrap_or_else(|| {
                symbols.push(text);
                symbols.len() - 1
            });
            put_varint(&mut refs, place as u64);
        }
        put_bytes(&mut message, 1, &refs);
        encode_samples(&mut message, points);
        if let Some(histogram) = histograms.get(at).filter(|message| !message.is_empty()) {
            put_bytes(&mut message, 3, histogram);
        }
        messages.push(message);
    }
    let mut body = Vec::new();
    symbols.iter().for_each(|symbol| put_bytes(&mut body, 4, symbol.as_bytes()));
    messages.iter().for_each(|message| put_bytes(&mut body, 5, message));
    body
}

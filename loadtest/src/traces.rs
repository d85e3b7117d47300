//! Generates traces of a package index: a request to its web application, which queries a database and calls a search
//! service.

use crate::corpus::{BodyId, PushBody};
use crate::seed::SeededRng;
use spans::fixture::{PlainSpan, PlainValue, encode_request};
use spans::{SpanKind, SpanStatus};
use std::ops::Range;
use wire::payload::{self, PayloadCompression};

/// The attributes of spans by which `--verify` counts those of one lane of one run.
pub const LANE_KEY: &str = "load.lane";
pub const BASE_MICROS_KEY: &str = "load.base";

const SERVICES: [&str; 2] = ["warehouse", "search"];
const ROUTES: [&str; 4] = ["/simple/{name}/", "/project/{name}/", "/pypi/{name}/json", "/search/"];
const TABLES: [&str; 5] = ["projects", "releases", "release_files", "users", "roles"];
/// One span in this many has failed.
const FAILURE_INTERVAL: u64 = 200;
/// All spans of a body start within this many nanoseconds after its base time.
const MAX_START_NANOS: u64 = 100_000_000;

/// Generates bodies of spans. A trace is within one body.
pub struct TraceGenerator {
    pub seed: u64,
    pub lanes: u32,
    pub batch: u32,
    pub trace_spans: u32,
}

impl TraceGenerator {
    pub fn body(&self, place: BodyId, base: i64) -> PushBody {
        let body = self.request(place, base);
        PushBody {
            rows: self.batch,
            raw_len: body.len(),
            payload: payload::compress(&body, PayloadCompression::Snappy),
        }
    }

    /// Returns a body before its compression.
    pub fn request(&self, place: BodyId, base: i64) -> Vec<u8> {
        let mut spans: Vec<_> = self.trace_rows().flat_map(|rows| self.trace(place, base, rows)).collect();
        // As from a collector, each service has its resource once.
        spans.sort_by_key(|span| span.scope_name == SERVICES[1]);
        encode_request(&spans)
    }

    /// Returns the rows of each trace of a body.
    pub fn trace_rows(&self) -> impl Iterator<Item = Range<u32>> {
        (0..self.batch).step_by(self.trace_spans as usize).map(|first| first..self.batch.min(first + self.trace_spans))
    }

    /// Returns a span for each row. The ids depend on the base time, so that runs with one seed do not share traces.
    pub fn trace(&self, place: BodyId, base: i64, rows: Range<u32>) -> Vec<PlainSpan> {
        let parts = [self.seed, place.tenant.into(), place.lane.into(), base as u64, rows.start.into()];
        let mut rng = SeededRng::new(&parts);
        let trace = u128::from(rng.next_u64()) << 64 | u128::from(rng.next_u64().max(1));
        let mut spans: Vec<PlainSpan> = Vec::with_capacity(rows.len());
        let mut server = 0;
        for position in 0..rows.len() {
            // The last quarter of a trace is in the search service.
            let is_search = position > 0 && position >= rows.len() - rows.len() / 4;
            let service = SERVICES[usize::from(is_search)];
            let is_server = spans.last().is_none_or(|last| last.scope_name != service);
            let span = PlainSpan::new(trace, rng.next_u64().max(1), server, "").in_service(service);
            let span = PlainSpan { scope_name: service.into(), ..span }
                .with(LANE_KEY, PlainValue::Int(place.lane.into()))
                .with(BASE_MICROS_KEY, PlainValue::Int(base / 1000));
            if is_server {
                server = span.id;
            }
            let span =
                if is_server { serve_request(span, base, &mut rng) } else { query_database(span, base, &mut rng) };
            spans.push(if rng.below(FAILURE_INTERVAL) == 0 { fail(span) } else { span });
        }
        spans
    }
}

fn text(text: impl Into<String>) -> PlainValue {
    PlainValue::Text(text.into())
}

fn serve_request(span: PlainSpan, base: i64, rng: &mut SeededRng) -> PlainSpan {
    let route = rng.pick_item(&ROUTES);
    PlainSpan { name: format!("GET {route}"), kind: SpanKind::Server, ..span }
        .at(base, (MAX_START_NANOS + rng.below(MAX_START_NANOS)) as i64)
        .with("http.request.method", text("GET"))
        .with("http.route", text(route))
        .with("url.path", text(route.replace("{name}", &format!("package-{}", rng.skewed_index(50_000)))))
        .with("http.response.status_code", PlainValue::Int(200))
}

fn query_database(span: PlainSpan, base: i64, rng: &mut SeededRng) -> PlainSpan {
    let table = rng.pick_item(&TABLES);
    PlainSpan { name: format!("SELECT {table}"), kind: SpanKind::Client, ..span }
        .at(base + rng.below(MAX_START_NANOS) as i64, 200_000 + rng.below(3_000_000) as i64)
        .with("db.system.name", text("postgresql"))
        .with("db.query.text", text(format!("SELECT id, name, created FROM {table} WHERE id = %s LIMIT 21")))
        .with("db.response.returned_rows", PlainValue::Int(rng.below(21) as i64))
}

fn fail(span: PlainSpan) -> PlainSpan {
    let event = (span.duration, "exception".into(), vec![("exception.type".into(), text("TimeoutError"))]);
    PlainSpan { status: SpanStatus::Error, status_message: "timed out".into(), events: vec![event], ..span }
}

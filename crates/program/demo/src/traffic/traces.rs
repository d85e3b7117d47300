//! The spans of requests, as an export of OTLP.

use super::request::ServedRequest;
use sample_data::random::CorpusRng;
use spans::fixture::{PlainSpan, PlainValue, encode_request};
use spans::{SpanKind, SpanStatus};

#[derive(Default)]
pub struct SpanExport {
    spans: Vec<PlainSpan>,
}

impl SpanExport {
    pub fn add_request(&mut self, request: &ServedRequest) {
        let Some(trace) = request.trace_id else { return };
        let child = PlainSpan {
            trace,
            parent: request.span_id,
            kind: SpanKind::Client,
            trace_state: request.trace_state.into(),
            resource: vec![("service.version".into(), text(request.release.to_string()))],
            ..PlainSpan::default()
        };
        let child = child.in_service(request.application.name);
        self.spans.push(describe_request(child.clone(), request));
        if request.exception.is_some() {
            return;
        }

        let mut tables = request.route.tables.to_vec();
        if let Some((table, count)) = request.repeated_query {
            tables.extend(std::iter::repeat_n(table, count));
        }
        let mut rng = CorpusRng::new(request.span_id);
        let mut time = request.start_nanos();
        for table in tables {
            let pause = rng.below(request.query_nanos as u64 / 4) as i64;
            let span = PlainSpan { id: rng.next_u64(), name: format!("SELECT {table}"), ..child.clone() }
                .at(time + pause, request.query_nanos - pause)
                .with("db.system.name", text("postgresql"))
                .with("server.address", text("db.example.org"))
                .with("db.query.text", text(format!("SELECT * FROM {table} WHERE id = %s")));
            self.spans.push(span);
            time += request.query_nanos;
        }

        if let Some(callee) = request.route.callee {
            let span = PlainSpan { id: request.call_span_id(), name: "GET".into(), ..child }
                .at(time, request.call_nanos)
                .with("http.request.method", text("GET"))
                .with("server.address", text(format!("{}.example.org", callee.name)));
            self.spans.push(span);
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        encode_request(&self.spans)
    }
}

fn describe_request(mut span: PlainSpan, request: &ServedRequest) -> PlainSpan {
    span.id = request.span_id;
    span.parent = request.parent_span_id;
    span.kind = SpanKind::Server;
    span.name = format!("GET {}", request.route.pattern);

    if let Some(exception) = request.exception {
        span.status = SpanStatus::Error;
        span.status_message = format!("{}: {}", exception.kind, exception.message);
        let attributes = vec![
            ("exception.type".into(), text(exception.kind)),
            ("exception.message".into(), text(exception.message)),
            ("exception.stacktrace".into(), text(exception.traceback())),
        ];
        span.events.push((request.duration_nanos(), "exception".into(), attributes));
    }

    span.at(request.start_nanos(), request.duration_nanos())
        .with("http.request.method", text("GET"))
        .with("http.route", text(request.route.pattern))
        .with("url.path", text(request.path()))
        .with("http.response.status_code", PlainValue::Int(request.status().into()))
}

fn text(text: impl Into<String>) -> PlainValue {
    PlainValue::Text(text.into())
}

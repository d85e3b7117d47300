//! Exports spans by OTLP over HTTP or as log lines, and hands them to `own_spans`. Field numbers are those of
//! `opentelemetry.proto.trace.v1`.

use crate::observe::destination::PushDestination;
use encoding::protobuf::{put_bytes, put_fixed64, put_message, put_uint};
use model::clock::since_epoch;
use node::StopSignal;
use std::time::Duration;
use telemetry::traces::SPAN_TARGET;
use telemetry::{CapturedSpan, CapturedSpans};
use tokio::sync::mpsc;

const EXPORT_INTERVAL: Duration = Duration::from_secs(1);
pub const MAX_SPANS_PER_REQUEST: usize = 512;
const KIND_INTERNAL: u64 = 1;
const KIND_SERVER: u64 = 2;
const STATUS_ERROR: u64 = 2;

pub struct SpanExporter {
    pub spans: &'static CapturedSpans,
    pub collector: Option<PushDestination>,
    pub own_spans: Option<mpsc::Sender<CapturedSpan>>,
    pub logs_spans: bool,
    /// The attributes of this process.
    pub resource: Vec<(&'static str, String)>,
}

impl SpanExporter {
    /// A collector that does not answer delays the stop by one interval at most.
    pub async fn run(mut self, mut stopping: StopSignal) {
        while !stopping.is_set() {
            tokio::select! {
                () = stopping.wait() => {}
                () = async { self.export().await; node::sleep_aligned(EXPORT_INTERVAL).await } => {}
            }
        }
        let _ = tokio::time::timeout(EXPORT_INTERVAL, self.export()).await;
    }

    async fn export(&mut self) {
        let spans = self.spans.take();
        if self.logs_spans {
            spans.iter().for_each(log_span);
        }
        self.send_to_collector(&spans).await;
        if let Some(own_spans) = &self.own_spans {
            let dropped = spans.into_iter().filter_map(|span| own_spans.try_send(span).err()).count();
            self.spans.count_dropped(dropped);
        }
    }

    async fn send_to_collector(&mut self, spans: &[CapturedSpan]) {
        let Some(collector) = &mut self.collector else { return };
        for batch in spans.chunks(MAX_SPANS_PER_REQUEST) {
            if collector.send("/v1/traces", encode_request(&self.resource, batch)).await.is_err() {
                self.spans.count_dropped(batch.len());
            }
        }
    }
}

fn log_span(span: &CapturedSpan) {
    let texts = span.texts.iter().map(|(key, text)| format!("{key}={text}"));
    let attributes: Vec<_> = texts.chain(span.numbers.iter().map(|(key, number)| format!("{key}={number}"))).collect();
    tracing::info!(
        target: SPAN_TARGET,
        name = span.name,
        took = ?span.duration,
        trace_id = %format_args!("{:032x}", span.parent.trace_id),
        span_id = %format_args!("{:016x}", span.id),
        parent_id = %format_args!("{:016x}", span.parent.span_id),
        attributes = attributes.join(" "),
        "span"
    );
}

/// `resource_spans = 1 {resource = 1 {attributes = 1}, scope_spans = 2 {spans = 2}}`.
pub fn encode_request(resource: &[(&str, String)], spans: &[CapturedSpan]) -> Vec<u8> {
    let mut request = Vec::new();
    put_message(&mut request, 1, |out| {
        put_message(out, 1, |out| put_text_attributes(out, 1, resource));
        put_message(out, 2, |out| spans.iter().for_each(|span| put_message(out, 2, |out| put_span(out, span))));
    });
    request
}

/// `trace_id = 1, span_id = 2, parent_span_id = 4, name = 5, kind = 6, start = 7, end = 8, attributes = 9,
/// status = 15 {message = 2, code = 3}`.
fn put_span(out: &mut Vec<u8>, span: &CapturedSpan) {
    put_bytes(out, 1, &span.parent.trace_id.to_be_bytes());
    put_bytes(out, 2, &span.id.to_be_bytes());
    if span.parent.span_id != 0 {
        put_bytes(out, 4, &span.parent.span_id.to_be_bytes());
    }
    put_bytes(out, 5, span.name.as_bytes());
    put_uint(out, 6, if span.is_server { KIND_SERVER } else { KIND_INTERNAL });
    let start = since_epoch(span.start);
    for (field, time) in [(7, start), (8, start + span.duration)] {
        put_fixed64(out, field, time.as_nanos() as u64);
    }
    put_text_attributes(out, 9, &span.texts);
    span.numbers.iter().for_each(|(key, number)| put_attribute(out, 9, key, |out| put_uint(out, 3, *number)));
    if let Some((_, error)) = span.texts.iter().find(|(key, _)| *key == "error") {
        put_message(out, 15, |out| {
            put_bytes(out, 2, error.as_bytes());
            put_uint(out, 3, STATUS_ERROR);
        });
    }
}

fn put_text_attributes(out: &mut Vec<u8>, field: u32, attributes: &[(&str, String)]) {
    attributes.iter().for_each(|(key, text)| put_attribute(out, field, key, |out| put_bytes(out, 1, text.as_bytes())));
}

/// `key = 1, value = 2 {string_value = 1, int_value = 3}`.
fn put_attribute(out: &mut Vec<u8>, field: u32, key: &str, put_value: impl FnOnce(&mut Vec<u8>)) {
    put_message(out, field, |out| {
        put_bytes(out, 1, key.as_bytes());
        put_message(out, 2, put_value);
    });
}

//! Translates a list of spans in Zipkin's JSON v2 to an `ExportTraceServiceRequest`.
//!
//! A server span that shares the id of its client keeps it: `spans` puts such a span below the client's.

mod fields;

use crate::requests::copy::{MEMBERS_FIELD, ORIGIN_FIELD, RESOURCES_FIELD};
use crate::{SERVICE_NAME, TraceId};
use encoding::json_scanner::{JsonScanner, JsonSyntaxError};
use encoding::protobuf::{put_bytes, put_message};
use fields::{ZipkinSpan, put_text_attribute};
use hashbrown::HashMap;
use std::borrow::Cow;
use std::collections::BTreeMap;
use wire::conversion_limit::ConversionLimit;
use wire::otlp::OtlpJsonBody;

/// As in OpenTelemetry's SDKs.
const UNKNOWN_SERVICE: &str = "unknown_service";
/// Spans are grouped by their origin until they have this size, so that a large result is not in memory twice.
const MAX_GROUPED_BYTES: usize = 1 << 20;

/// The service of a span, and the name and version of its scope.
type SpanOrigin<'a> = [Cow<'a, str>; 3];

/// The reason for which a whole request is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the body is not a list of spans in Zipkin's JSON v2: {why}")]
pub struct ZipkinError {
    why: String,
}

/// Skips and reports invalid spans.
///
/// A span without any time starts with the first span of its trace in the list, or else at `now` (Unix nanoseconds).
pub fn translate(json: &[u8], now: i64, limit: &ConversionLimit) -> Result<OtlpJsonBody, ZipkinError> {
    let read = |trace_starts| {
        let mut translation = ZipkinTranslation { now, trace_starts, ..ZipkinTranslation::default() };
        translation.add_list(json, limit).map(|()| translation).map_err(|error| ZipkinError { why: error.to_string() })
    };
    let first = read(HashMap::new())?;
    if !first.has_untimed_spans {
        return Ok(first.finish());
    }
    // The spans that have a time may follow those that need it.
    drop(first.result);
    read(first.trace_starts).map(ZipkinTranslation::finish)
}

#[derive(Default)]
struct ZipkinTranslation<'a> {
    now: i64,
    trace_starts: HashMap<TraceId, i64>,
    has_untimed_spans: bool,
    /// The spans that are not in `result` yet, as fields.
    groups: BTreeMap<SpanOrigin<'a>, Vec<u8>>,
    grouped_bytes: usize,
    result: OtlpJsonBody,
}

impl<'a> ZipkinTranslation<'a> {
    fn add_list(&mut self, json: &'a [u8], limit: &ConversionLimit) -> Result<(), JsonSyntaxError> {
        let mut scanner = JsonScanner::new(json);
        scanner.read_array(|scanner| {
            self.add_span(ZipkinSpan::read(scanner, limit)?);
            if self.grouped_bytes > MAX_GROUPED_BYTES {
                self.write_groups();
            }
            limit.check(self.result.body.len() + self.grouped_bytes, scanner)
        })?;
        scanner.expect_end()
    }

    fn add_span(&mut self, span: ZipkinSpan<'a>) {
        if let Some(defect) = span.find_defect() {
            self.result.refused += 1;
            self.result.first_error.get_or_insert_with(|| span.explain_refusal(defect));
            return;
        }
        let start = self.find_start(&span);
        let spans = self.groups.entry(span.origin()).or_default();
        let len_before = spans.len();
        put_message(spans, MEMBERS_FIELD, |out| span.write(out, start));
        self.grouped_bytes += spans.len() - len_before;
    }

    fn find_start(&mut self, span: &ZipkinSpan<'_>) -> i64 {
        let Some(start) = span.start() else {
            self.has_untimed_spans = true;
            return self.trace_starts.get(&span.trace_id()).copied().unwrap_or(self.now);
        };
        let earliest = self.trace_starts.entry(span.trace_id()).or_insert(start);
        *earliest = start.min(*earliest);
        start
    }

    fn finish(mut self) -> OtlpJsonBody {
        self.write_groups();
        self.result
    }

    fn write_groups(&mut self) {
        self.grouped_bytes = 0;
        for ([service, scope_name, scope_version], spans) in std::mem::take(&mut self.groups) {
            let service = if service.is_empty() { UNKNOWN_SERVICE } else { &*service };
            put_message(&mut self.result.body, RESOURCES_FIELD, |out| {
                put_message(out, ORIGIN_FIELD, |out| put_text_attribute(out, 1, SERVICE_NAME, service));
                put_message(out, MEMBERS_FIELD, |out| {
                    put_message(out, ORIGIN_FIELD, |out| {
                        put_bytes(out, 1, scope_name.as_bytes());
                        put_bytes(out, 2, scope_version.as_bytes());
                    });
                    out.extend_from_slice(&spans);
                });
            });
        }
    }
}

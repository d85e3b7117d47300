//! Reads one of Zipkin's spans, and writes it as OTLP's message `Span`.
//!
//! Tracers in Lua write large numbers with exponents, numbers as values of tags, and `{}` for an empty list.

use crate::otlp::span_field;
use crate::{SpanId, SpanKind, SpanStatus, TraceId};
use encoding::json_scanner::{JsonScanner, JsonSyntaxError};
use encoding::protobuf::{put_bytes, put_fixed64, put_message, put_uint};
use std::borrow::Cow;
use wire::conversion_limit::ConversionLimit;

#[derive(Default)]
pub struct ZipkinSpan<'a> {
    trace_id: Cow<'a, str>,
    id: Cow<'a, str>,
    parent_id: Cow<'a, str>,
    name: Cow<'a, str>,
    kind: Cow<'a, str>,
    is_shared: bool,
    /// All times are nanoseconds.
    timestamp: Option<i64>,
    duration: Option<i64>,
    first_annotation: Option<i64>,
    local: ZipkinEndpoint<'a>,
    remote: ZipkinEndpoint<'a>,
    status: SpanStatus,
    status_message: Cow<'a, str>,
    scope_name: Cow<'a, str>,
    scope_version: Cow<'a, str>,
    /// The tags and annotations as fields of a `Span`.
    encoded: Vec<u8>,
    defect: Option<&'static str>,
}

#[derive(Default)]
struct ZipkinEndpoint<'a> {
    service: Cow<'a, str>,
    ipv4: Cow<'a, str>,
    ipv6: Cow<'a, str>,
    port: u16,
}

impl<'a> ZipkinSpan<'a> {
    pub fn read(scanner: &mut JsonScanner<'a>, limit: &ConversionLimit) -> Result<ZipkinSpan<'a>, JsonSyntaxError> {
        let mut span = ZipkinSpan::default();
        read_members(scanner, |scanner, name| match &*name {
            "localEndpoint" => span.local.read(scanner),
            "remoteEndpoint" => span.remote.read(scanner),
            "tags" => read_members(scanner, |scanner, key| {
                span.add_tag(&key, scanner.read_text()?);
                limit.check(span.encoded.len(), scanner)
            }),
            "annotations" if scanner.peek() == Some(b'[') => scanner.read_array(|scanner| {
                span.read_annotation(scanner)?;
                limit.check(span.encoded.len(), scanner)
            }),
            _ => scanner.read_text().map(|text| span.set_field(&name, text)),
        })?;
        Ok(span)
    }

    fn set_field(&mut self, name: &str, text: Cow<'a, str>) {
        match name {
            "traceId" => self.trace_id = text,
            "id" => self.id = text,
            "parentId" => self.parent_id = text,
            "name" => self.name = text,
            "kind" => self.kind = text,
            "shared" => self.is_shared = text == "true",
            "timestamp" => self.timestamp = self.parse_micros(&text),
            "duration" => self.duration = self.parse_micros(&text),
            "binaryAnnotations" => self.defect = Some("it is in the format v1; set the sender's encoding to JSON v2"),
            _ => {}
        }
    }

    /// Returns nanoseconds. Zero stands for a missing value.
    fn parse_micros(&mut self, text: &str) -> Option<i64> {
        let micros = text.parse::<i64>().or_else(|_| text.parse::<f64>().map(|number| number as i64));
        if micros.is_err() {
            self.defect = Some("a timestamp or duration is not a number");
        }
        micros.ok().filter(|micros| *micros != 0).map(|micros| micros.saturating_mul(1000))
    }

    /// Exporters of OpenTelemetry have tags for the fields that Zipkin lacks.
    fn add_tag(&mut self, key: &str, value: Cow<'a, str>) {
        match key {
            "error" if value != "false" => {
                self.status = SpanStatus::Error;
                if !value.is_empty() && value != "true" {
                    self.status_message = value;
                }
            }
            "otel.status_code" if value == "ERROR" => self.status = SpanStatus::Error,
            "otel.status_code" if value == "OK" => self.status = self.status.max(SpanStatus::Ok),
            "otel.status_description" => self.status_message = value,
            "otel.scope.name" | "otel.library.name" => self.scope_name = value,
            "otel.scope.version" | "otel.library.version" => self.scope_version = value,
            "w3c.tracestate" => put_bytes(&mut self.encoded, span_field::TRACE_STATE, value.as_bytes()),
            _ => put_text_attribute(&mut self.encoded, span_field::ATTRIBUTES, key, &value),
        }
    }

    fn read_annotation(&mut self, scanner: &mut JsonScanner<'a>) -> Result<(), JsonSyntaxError> {
        let mut time = None;
        let mut value = Cow::default();
        read_members(scanner, |scanner, name| {
            let text = scanner.read_text()?;
            match &*name {
                "timestamp" => time = self.parse_micros(&text),
                "value" => value = text,
                _ => {}
            }
            Ok(())
        })?;
        self.first_annotation = self.first_annotation.into_iter().chain(time).min();
        if time.is_some() || !value.is_empty() {
            put_message(&mut self.encoded, span_field::EVENTS, |out| {
                put_fixed64(out, 1, time.unwrap_or(0) as u64);
                put_bytes(out, 2, value.as_bytes());
            });
        }
        Ok(())
    }

    pub fn find_defect(&self) -> Option<&'static str> {
        if TraceId::from_hex(&self.trace_id).is_none() {
            return Some("its traceId is not 16 or 32 hexadecimal digits");
        }
        if SpanId::from_hex(&self.id).is_none() {
            return Some("its id is not 16 hexadecimal digits");
        }
        if !self.parent_id.is_empty() && SpanId::from_hex(&self.parent_id).is_none() {
            return Some("its parentId is not 16 hexadecimal digits");
        }
        self.defect
    }

    pub fn explain_refusal(&self, defect: &str) -> String {
        let quote = |text: &str| text.chars().take(100).collect::<String>();
        format!("span {:?} of trace {:?} is refused: {defect}", quote(&self.name), quote(&self.trace_id))
    }

    pub fn trace_id(&self) -> TraceId {
        TraceId::from_hex(&self.trace_id).unwrap_or_default()
    }

    pub fn start(&self) -> Option<i64> {
        self.timestamp.or(self.first_annotation)
    }

    /// Returns the service, and the name and version of the scope.
    pub fn origin(&self) -> [Cow<'a, str>; 3] {
        [&self.local.service, &self.scope_name, &self.scope_version].map(Cow::clone)
    }

    /// Only the receiver of a call shares an id. Zipkin has no kind for local work.
    fn span_kind(&self) -> SpanKind {
        let named = SpanKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(&self.kind));
        named.unwrap_or(if self.is_shared { SpanKind::Server } else { SpanKind::Internal })
    }

    pub fn write(&self, out: &mut Vec<u8>, start: i64) {
        let id = SpanId::from_hex(&self.id).unwrap_or_default();
        put_bytes(out, span_field::TRACE_ID, &self.trace_id().0.to_be_bytes());
        put_bytes(out, span_field::SPAN_ID, &id.0.to_be_bytes());
        // Some tracers give a root its own id as the parent.
        if let Some(parent) = SpanId::from_hex(&self.parent_id).filter(|parent| *parent != id) {
            put_bytes(out, span_field::PARENT_SPAN_ID, &parent.0.to_be_bytes());
        }
        put_bytes(out, span_field::NAME, self.name.as_bytes());
        put_uint(out, span_field::KIND, self.span_kind() as u64);
        put_fixed64(out, span_field::START_TIME, start as u64);
        put_fixed64(out, span_field::END_TIME, start.saturating_add(self.duration.unwrap_or(0)) as u64);
        // Of two attributes with the same key, the first is stored: the sender's tag.
        out.extend_from_slice(&self.encoded);
        if !self.remote.service.is_empty() {
            put_text_attribute(out, span_field::ATTRIBUTES, "peer.service", &self.remote.service);
        }
        self.local.write_address(out, "network.local.address", "network.local.port");
        self.remote.write_address(out, "network.peer.address", "network.peer.port");
        put_message(out, span_field::STATUS, |out| {
            put_bytes(out, 2, self.status_message.as_bytes());
            put_uint(out, 3, self.status as u64);
        });
    }
}

impl<'a> ZipkinEndpoint<'a> {
    fn read(&mut self, scanner: &mut JsonScanner<'a>) -> Result<(), JsonSyntaxError> {
        read_members(scanner, |scanner, name| {
            let text = scanner.read_text()?;
            match &*name {
                "serviceName" => self.service = text,
                "ipv4" => self.ipv4 = text,
                "ipv6" => self.ipv6 = text,
                "port" => self.port = text.parse().unwrap_or(0),
                _ => {}
            }
            Ok(())
        })
    }

    fn write_address(&self, out: &mut Vec<u8>, address_key: &str, port_key: &str) {
        if let Some(address) = [&self.ipv4, &self.ipv6].into_iter().find(|address| !address.is_empty()) {
            put_text_attribute(out, span_field::ATTRIBUTES, address_key, address);
        }
        if self.port != 0 {
            put_attribute(out, span_field::ATTRIBUTES, port_key, |out| put_uint(out, 3, self.port.into()));
        }
    }
}

/// Calls `each` for the members of an object that are not null. Skips any other value.
fn read_members<'a>(
    scanner: &mut JsonScanner<'a>,
    mut each: impl FnMut(&mut JsonScanner<'a>, Cow<'a, str>) -> Result<(), JsonSyntaxError>,
) -> Result<(), JsonSyntaxError> {
    if scanner.peek() != Some(b'{') {
        return scanner.skip_value().map(drop);
    }
    scanner.read_object(|scanner, name| if scanner.take_null() { Ok(()) } else { each(scanner, name) })
}

pub fn put_text_attribute(out: &mut Vec<u8>, number: u32, key: &str, text: &str) {
    put_attribute(out, number, key, |out| put_bytes(out, 1, text.as_bytes()));
}

fn put_attribute(out: &mut Vec<u8>, number: u32, key: &str, put_value: impl FnOnce(&mut Vec<u8>)) {
    put_message(out, number, |out| {
        put_bytes(out, 1, key.as_bytes());
        put_message(out, 2, put_value);
    });
}

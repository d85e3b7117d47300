//! Decodes an `ExportTraceServiceRequest` one span at a time, so that a large trace stays in its compact form.

use crate::api::error::TraceApiError;
use crate::api::otlp::{OtlpResource, OtlpScope, OtlpSpan};
use bytes::Bytes;
use encoding::protobuf::ProtobufFields;
use prost::Message;

/// Ends after an error.
pub struct SpanWalker {
    /// The unread fields of the request, of its current `ResourceSpans`, and of the current `ScopeSpans`.
    request: Bytes,
    resource_spans: Bytes,
    scope_spans: Bytes,
}

/// A resource applies to the scopes after it, and a scope to the spans after it.
pub enum WalkStep {
    Resource { resource: OtlpResource, schema_url: String },
    Scope { scope: OtlpScope, schema_url: String },
    Span(Box<OtlpSpan>),
}

impl SpanWalker {
    pub fn new(request: Bytes) -> SpanWalker {
        SpanWalker { request, resource_spans: Bytes::new(), scope_spans: Bytes::new() }
    }

    fn read_step(&mut self) -> Result<Option<WalkStep>, TraceApiError> {
        if let Some(span) = take_field(&mut self.scope_spans, 2)? {
            return Ok(Some(WalkStep::Span(Box::new(OtlpSpan::decode(span)?))));
        }
        if let Some(scope_spans) = take_field(&mut self.resource_spans, 2)? {
            let (scope, schema_url) = read_origin(&scope_spans)?;
            self.scope_spans = scope_spans;
            return Ok(Some(WalkStep::Scope { scope, schema_url }));
        }
        let Some(resource_spans) = take_field(&mut self.request, 1)? else { return Ok(None) };
        let (resource, schema_url) = read_origin(&resource_spans)?;
        self.resource_spans = resource_spans;
        Ok(Some(WalkStep::Resource { resource, schema_url }))
    }
}

impl Iterator for SpanWalker {
    type Item = Result<WalkStep, TraceApiError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read_step().inspect_err(|_| *self = SpanWalker::new(Bytes::new())).transpose()
    }
}

/// Returns the next field with this number, and removes all fields up to it from `message`.
fn take_field(message: &mut Bytes, number: u32) -> Result<Option<Bytes>, TraceApiError> {
    let whole = std::mem::take(message);
    let mut fields = ProtobufFields::new(&whole);
    while let Some(field) = fields.read()? {
        if field.number == number {
            *message = whole.slice_ref(fields.rest());
            return Ok(Some(whole.slice_ref(field.bytes()?)));
        }
    }
    Ok(None)
}

/// Returns the resource or scope of a `ResourceSpans` or `ScopeSpans`, and its schema URL.
fn read_origin<M: Message + Default>(message: &[u8]) -> Result<(M, String), TraceApiError> {
    let mut origin = M::default();
    let mut schema_url = "";
    for field in ProtobufFields::new(message) {
        let field = field?;
        match field.number {
            1 => origin.merge(field.bytes()?)?,
            3 => schema_url = field.text()?,
            _ => {}
        }
    }
    Ok((origin, schema_url.to_owned()))
}

//! Writes a request with some of the spans of another.

use crate::otlp::{SpanGroup, resources};
use crate::requests::schema::SpanMessage;
use encoding::protobuf::{put_bytes, put_header};
use model::TimeRange;

/// The fields of a `ResourceSpans` and of a `ScopeSpans`.
pub const ORIGIN_FIELD: u32 = 1;
pub const MEMBERS_FIELD: u32 = 2;
pub const SCHEMA_URL_FIELD: u32 = 3;
/// The only field of a request.
pub const RESOURCES_FIELD: u32 = 1;

/// The lengths of resources and scopes are padded varints, so that they can grow without moving their spans.
const LENGTH_BYTES: usize = 5;

/// A span within a request.
pub struct RequestSpan<'a> {
    pub message: &'a [u8],
    resource: SpanGroup<'a>,
    scope: SpanGroup<'a>,
    /// The position of the resource in the request, and that of the scope in the resource.
    position: (usize, usize),
}

/// Returns all spans of a request whose lists are well-formed.
pub fn all_spans(body: &[u8]) -> impl Iterator<Item = RequestSpan<'_>> {
    resources(body).flatten().enumerate().flat_map(|(resource_position, resource)| {
        resource.scopes().flatten().enumerate().flat_map(move |(scope_position, scope)| {
            let position = (resource_position, scope_position);
            scope.spans().flatten().map(move |message| RequestSpan { message, resource, scope, position })
        })
    })
}

/// Takes spans of one request, in their order. `body` is a whole request after each of them.
pub struct SpanRequestWriter {
    pub body: Vec<u8>,
    pub spans: u32,
    /// Of the spans that [`Self::copy_span`] has added, in Unix nanoseconds.
    pub starts: TimeRange,
    last_position: Option<(usize, usize)>,
    /// Where the fields of the last resource and scope begin in `body`.
    resource_offset: usize,
    scope_offset: usize,
}

impl Default for SpanRequestWriter {
    fn default() -> SpanRequestWriter {
        SpanRequestWriter {
            body: Vec::new(),
            spans: 0,
            starts: TimeRange::EMPTY,
            last_position: None,
            resource_offset: 0,
            scope_offset: 0,
        }
    }
}

impl SpanRequestWriter {
    pub fn copy_span(&mut self, span: &RequestSpan<'_>, start: i64) {
        self.starts.include(start);
        self.add_span(span, copy_origin, |out| put_bytes(out, MEMBERS_FIELD, span.message));
    }

    /// `put_span` appends the span as a field. `put_origin` appends the other fields of a resource or a scope, before
    /// its first span.
    pub fn add_span(
        &mut self,
        span: &RequestSpan<'_>,
        put_origin: impl Fn(&mut Vec<u8>, SpanMessage, &SpanGroup<'_>),
        put_span: impl FnOnce(&mut Vec<u8>),
    ) {
        if self.last_position.is_none_or(|(resource, _)| resource != span.position.0) {
            self.resource_offset = self.open_group(RESOURCES_FIELD);
            put_origin(&mut self.body, SpanMessage::Resource, &span.resource);
        }
        if self.last_position != Some(span.position) {
            self.scope_offset = self.open_group(MEMBERS_FIELD);
            put_origin(&mut self.body, SpanMessage::Scope, &span.scope);
        }
        self.last_position = Some(span.position);
        put_span(&mut self.body);
        self.spans += 1;
        self.update_length(self.resource_offset);
        self.update_length(self.scope_offset);
    }

    /// Returns where the fields of the group begin.
    fn open_group(&mut self, number: u32) -> usize {
        put_header(&mut self.body, number, 0);
        self.body.extend_from_slice(&[0; LENGTH_BYTES - 1]);
        self.body.len()
    }

    fn update_length(&mut self, offset: usize) {
        let len = self.body.len() - offset;
        let mut varint: [u8; LENGTH_BYTES] = std::array::from_fn(|at| (len >> (7 * at)) as u8 | 0x80);
        varint[LENGTH_BYTES - 1] &= 0x7f;
        self.body[offset - LENGTH_BYTES..offset].copy_from_slice(&varint);
    }
}

pub fn copy_origin(out: &mut Vec<u8>, _: SpanMessage, group: &SpanGroup<'_>) {
    put_bytes(out, ORIGIN_FIELD, group.origin);
    put_bytes(out, SCHEMA_URL_FIELD, group.schema_url);
}

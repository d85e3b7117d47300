//! Writes a request with some of the spans of another.

use crate::schema::SpanMessage;
use spans::otlp::{SpanGroup, resources};
use wire::protobuf::put_message;

/// The fields of a `ResourceSpans` and of a `ScopeSpans`.
pub const ORIGIN_FIELD: u32 = 1;
pub const MEMBERS_FIELD: u32 = 2;
pub const SCHEMA_URL_FIELD: u32 = 3;
/// The only field of a request.
pub const RESOURCES_FIELD: u32 = 1;

/// Returns all messages `Span` of a request that has passed the check.
pub fn all_spans(body: &[u8]) -> impl Iterator<Item = &[u8]> {
    let scopes = resources(body).flatten().flat_map(|resource| resource.scopes().flatten());
    scopes.flat_map(|scope| scope.spans().flatten())
}

/// `put_span` gets each span with its position in [`all_spans`], and appends it as a field or not. `put_origin` appends
/// the other fields of each resource and scope that has spans left.
pub fn copy_spans(
    body: &[u8],
    mut put_span: impl FnMut(&mut Vec<u8>, usize, &[u8]),
    put_origin: impl Fn(&mut Vec<u8>, SpanMessage, &SpanGroup<'_>),
) -> Vec<u8> {
    let mut out = Vec::new();
    let mut position = 0;
    let mut put_scope = |out: &mut Vec<u8>, scope: SpanGroup<'_>| {
        let put_spans = |out: &mut Vec<u8>| {
            for span in scope.spans().flatten() {
                put_span(out, position, span);
                position += 1;
            }
        };
        put_group(out, MEMBERS_FIELD, put_spans, |out| put_origin(out, SpanMessage::Scope, &scope));
    };
    for resource in resources(body).flatten() {
        let put_scopes = |out: &mut Vec<u8>| resource.scopes().flatten().for_each(|scope| put_scope(out, scope));
        put_group(&mut out, RESOURCES_FIELD, put_scopes, |out| put_origin(out, SpanMessage::Resource, &resource));
    }
    out
}

/// Appends nothing if `put_members` does not.
fn put_group(
    out: &mut Vec<u8>,
    number: u32,
    put_members: impl FnOnce(&mut Vec<u8>),
    put_origin: impl FnOnce(&mut Vec<u8>),
) {
    let group_start = out.len();
    let mut has_members = false;
    put_message(out, number, |out| {
        let members_start = out.len();
        put_members(out);
        has_members = out.len() > members_start;
        if has_members {
            put_origin(out);
        }
    });
    if !has_members {
        out.truncate(group_start);
    }
}

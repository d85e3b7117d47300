//! Removes the attributes that a tenant does not want to store.

use crate::otlp::repeated;
use crate::requests::schema::{SpanFieldType, SpanMessage};
use encoding::protobuf::{for_each_field, put_bytes};
use tenancy::OtlpSettings;

/// Applies `drop_attributes` to the resources, scopes, spans, events and links of a request. Returns `None` if it has no
/// such attribute. Malformed messages stay malformed, so that [`super::check_request`] refuses them.
pub fn drop_attributes(body: &[u8], settings: &OtlpSettings) -> Option<Vec<u8>> {
    if settings.drop_attributes.is_empty() { None } else { drop_from(SpanMessage::Request, body, settings) }
}

/// Does not enter the values of attributes, so the schema bounds the recursion.
fn drop_from(kind: SpanMessage, message: &[u8], settings: &OtlpSettings) -> Option<Vec<u8>> {
    rewrite_fields(message, |number, bytes| match kind.field_type(number) {
        SpanFieldType::Attribute if settings.drops_attribute(key_of(bytes)) => Some(Vec::new()),
        SpanFieldType::Nested(inner) => {
            let mut field = Vec::new();
            put_bytes(&mut field, number, &drop_from(inner, bytes, settings)?);
            Some(field)
        }
        _ => None,
    })
}

/// Calls `rewrite` with the number and content of each field that has a length. What it returns takes the place of the
/// whole field. Returns `None` if no field changes.
pub fn rewrite_fields(message: &[u8], mut rewrite: impl FnMut(u32, &[u8]) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let mut copied = 0;
    let mut end = 0;
    for_each_field(message, |field, raw| {
        let unchanged = &message[copied..end];
        end += raw.len();
        if let Ok(bytes) = field.bytes()
            && let Some(changed) = rewrite(field.number, bytes)
        {
            out.extend_from_slice(unchanged);
            out.extend_from_slice(&changed);
            copied = end;
        }
    });

    if copied == 0 {
        return None;
    }
    out.extend_from_slice(&message[copied..]);
    Some(out)
}

pub fn key_of(attribute: &[u8]) -> &[u8] {
    repeated(attribute, 1).flatten().last().unwrap_or_default()
}

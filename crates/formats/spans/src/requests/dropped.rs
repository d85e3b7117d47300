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
    let mut out = Vec::new();
    let mut copied = 0;
    let mut end = 0;
    for_each_field(message, |field, raw| {
        let unchanged = &message[copied..end];
        end += raw.len();
        match (kind.field_type(field.number), field.bytes()) {
            (SpanFieldType::Attribute, Ok(attribute)) if settings.drops_attribute(key_of(attribute)) => {
                out.extend_from_slice(unchanged);
            }
            (SpanFieldType::Nested(inner), Ok(nested)) => {
                let Some(changed) = drop_from(inner, nested, settings) else { return };
                out.extend_from_slice(unchanged);
                put_bytes(&mut out, field.number, &changed);
            }
            _ => return,
        }
        copied = end;
    });

    if copied == 0 {
        return None;
    }
    out.extend_from_slice(&message[copied..]);
    Some(out)
}

fn key_of(attribute: &[u8]) -> &[u8] {
    repeated(attribute, 1).flatten().last().unwrap_or_default()
}

//! Halves a body that a server or proxy has found too large.

use crate::outbox::body::{BodyFormat, RequestEncoding};
use bytes::Bytes;
use encoding::protobuf::{for_each_field, put_bytes};

/// Bounds the memory for a body that an application has compressed.
const MAX_INFLATED_BYTES: usize = 64 << 20;

/// Returns `None` for a single row, and for JSON.
pub fn split_body(body: &[u8], format: BodyFormat, encoding: RequestEncoding) -> Option<[Bytes; 2]> {
    // The numbers of the repeated fields, from the request down to its rows.
    let path: &[u32] = match format {
        BodyFormat::LokiPush => &[1, 2],
        BodyFormat::RemoteWrite => &[1],
        BodyFormat::OtlpLogs | BodyFormat::OtlpMetrics | BodyFormat::OtlpTraces => &[1, 2, 2],
    };
    let halves = match encoding {
        RequestEncoding::Protobuf => split_message(body, path)?,
        RequestEncoding::SnappyProtobuf => {
            let message = encoding::snappy::decompress(body, MAX_INFLATED_BYTES).ok()?;
            split_message(&message, path)?.map(|half| encoding::snappy::compress(&half))
        }
        RequestEncoding::GzipProtobuf => {
            let message = encoding::gzip::decompress(body, MAX_INFLATED_BYTES).ok()?;
            split_message(&message, path)?.map(|half| encoding::gzip::compress(&half))
        }
        RequestEncoding::Json | RequestEncoding::GzipJson => return None,
    };
    Some(halves.map(Bytes::from))
}

/// Divides the first field of the path that occurs several times. Both halves get all other fields.
fn split_message(message: &[u8], path: &[u32]) -> Option<[Vec<u8>; 2]> {
    let (&number, inner_path) = path.split_first()?;
    let mut items = Vec::new();
    let mut others = Vec::new();
    for_each_field(message, |field, raw| match field.bytes() {
        Ok(item) if field.number == number => items.push(item),
        _ => others.extend_from_slice(raw),
    });
    let with_items = |items: &[&[u8]]| {
        let mut half = others.clone();
        items.iter().for_each(|item| put_bytes(&mut half, number, item));
        half
    };
    match items[..] {
        [] => None,
        [only] => Some(split_message(only, inner_path)?.map(|half| with_items(&[&half]))),
        _ => Some(<[_; 2]>::from(items.split_at(items.len() / 2)).map(with_items)),
    }
}

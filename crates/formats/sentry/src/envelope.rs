//! Splits an envelope: one line of JSON, and then items that each have a line of JSON and a payload.

use crate::error::{SentryError, check_size};
use crate::json::{JsonField, parse_object};
use encoding::compression::BodyEncoding;
use http::{HeaderMap, header};
use model::ByteSize;
use serde::Deserialize;

/// The value of `X-Sentry-Rate-Limits` that asks an SDK to send only errors and check-ins for an hour.
pub const DECLINED_CATEGORIES: &str = "3600:transaction;span;session;attachment;profile;profile_chunk;\
    profile_chunk_ui;replay;feedback;log_item;trace_metric;metric_bucket;security;internal:key";

pub const MAX_HEADER: ByteSize = ByteSize(16 << 10);
/// An event can come with attachments, and old SDKs send up to 100 sessions at once.
const MAX_ITEMS: usize = 1000;

#[derive(Default)]
pub struct EnvelopeHeader {
    pub event_id: Option<String>,
    /// By the sender's clock.
    pub sent_ns: Option<i64>,
    pub dsn: Option<String>,
}

pub struct EnvelopeItem<'a> {
    pub kind: String,
    pub payload: &'a [u8],
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct HeaderFields<'a> {
    event_id: JsonField<'a>,
    sent_at: JsonField<'a>,
    dsn: JsonField<'a>,
}

#[derive(Deserialize)]
struct ItemHeader {
    #[serde(rename = "type", default)]
    kind: String,
    length: Option<usize>,
}

/// Returns `None` unless `Content-Encoding` is absent, gzip, deflate, br or zstd.
pub fn read_encoding(headers: &HeaderMap) -> Option<BodyEncoding> {
    let Some(value) = headers.get(header::CONTENT_ENCODING) else { return Some(BodyEncoding::None) };
    match value.to_str().ok()?.trim().to_ascii_lowercase().as_str() {
        "br" => Some(BodyEncoding::Brotli),
        name @ ("" | "identity" | "gzip" | "deflate" | "zstd") => BodyEncoding::from_name(name),
        _ => None,
    }
}

/// Returns the header, and the bytes after it.
pub fn read_header(body: &[u8]) -> Result<(EnvelopeHeader, &[u8]), SentryError> {
    let what = "the header of the envelope";
    let (line, rest) = split_line(body);
    check_size(what, line, MAX_HEADER)?;

    let json = String::from_utf8_lossy(line);
    let fields: HeaderFields<'_> = parse_object(what, &json)?;
    let header =
        EnvelopeHeader { event_id: fields.event_id.id(), sent_ns: fields.sent_at.time_ns(), dsn: fields.dsn.parse() };
    Ok((header, rest))
}

pub fn read_items(mut rest: &[u8]) -> Result<Vec<EnvelopeItem<'_>>, SentryError> {
    let what = "the header of an item";
    let mut items = Vec::new();
    loop {
        // This skips the line break after a payload with a length.
        rest = rest.trim_ascii_start();
        if rest.is_empty() {
            return Ok(items);
        }
        if items.len() == MAX_ITEMS {
            return Err(SentryError::TooManyItems { what: "items", limit: MAX_ITEMS });
        }

        let (line, after_header) = split_line(rest);
        check_size(what, line, MAX_HEADER)?;
        let ItemHeader { kind, length } = parse_object(what, &String::from_utf8_lossy(line))?;
        let (payload, after_payload) = match length {
            None => split_line(after_header),
            Some(stated) => after_header
                .split_at_checked(stated)
                .ok_or(SentryError::TruncatedItem { stated, found: after_header.len() })?,
        };
        items.push(EnvelopeItem { kind, payload });
        rest = after_payload;
    }
}

fn split_line(bytes: &[u8]) -> (&[u8], &[u8]) {
    match memchr::memchr(b'\n', bytes) {
        Some(end) => (&bytes[..end], &bytes[end + 1..]),
        None => (bytes, &[]),
    }
}

//! Loki's push format: reading it without copies, building it, and converting it from JSON.
//!
//! `PushRequest { streams = 1 { labels = 1, entries = 2 { timestamp = 1 { seconds = 1, nanos = 2 }, line = 2,
//! structuredMetadata = 3 { name = 1, value = 2 }, parsed = 4 }, hash = 3 } }`, from the public description of Loki's
//! push API. `hash` and `parsed` are ignored.

mod builder;
mod cri;
mod discovered;
mod json;
mod labels;
mod metadata_names;

pub use builder::{LokiPushBuilder, TRUNCATED_FROM, put_entry, put_stream, sanitize};
pub(crate) use builder::{entry_len, put_entry_with, put_stream_header};
pub use cri::{CriLine, UnwrappedCri, count_unfinished_lines, parse_cri_line, unwrap_cri};
pub(crate) use discovered::discover_in_labels;
pub use discovered::{add_discovered_fields, with_service_name};
pub use json::{LokiJsonBody, LokiJsonError, from_json, from_json_within};
pub use labels::{LabelTextError, label_text, parse_labels};
pub use metadata_names::{is_label_name, stored_metadata, stored_name};

use encoding::error::{DecodeError, until_error};
use encoding::protobuf::{ProtobufField, ProtobufFields};
use xxhash_rust::xxh3::xxh3_128;

pub(crate) const STREAMS: u32 = 1;
pub(crate) const LABELS: u32 = 1;
pub(crate) const ENTRIES: u32 = 2;
pub(crate) const TIMESTAMP: u32 = 1;
pub(crate) const LINE: u32 = 2;
pub(crate) const METADATA: u32 = 3;
pub(crate) const NAME: u32 = 1;
pub(crate) const VALUE: u32 = 2;

/// A stream of a push.
#[derive(Debug, Clone, Copy)]
pub struct PushStream<'a> {
    /// The label text as sent, for instance `{app="web"}`. Empty if the message has none.
    pub labels: &'a str,
    message: &'a [u8],
}

/// A log line with its time.
#[derive(Debug, Clone, Copy)]
pub struct PushEntry<'a> {
    /// Unix nanoseconds.
    pub time: i64,
    pub line: &'a str,
    /// The part of `message` from its first pair of metadata on.
    metadata: &'a [u8],
    message: &'a [u8],
}

/// Iterates over the streams of an uncompressed push. Ends after the first error.
pub fn streams(body: &[u8]) -> impl Iterator<Item = Result<PushStream<'_>, DecodeError>> {
    let mut fields = ProtobufFields::new(body);
    until_error(move || next_field(&mut fields, STREAMS, PushStream::read))
}

/// Hashes the label text of a stream as sent. Different spellings of the same label set have different keys.
pub fn stream_key(raw_labels: &str) -> u128 {
    xxh3_128(raw_labels.as_bytes())
}

/// Returns the next field with this number.
#[inline]
fn next_field<'a, T>(
    fields: &mut ProtobufFields<'a>,
    number: u32,
    read: impl Fn(&'a [u8]) -> Result<T, DecodeError>,
) -> Option<Result<T, DecodeError>> {
    loop {
        match fields.read() {
            Ok(None) => return None,
            Ok(Some(field)) if field.number == number => return Some(field.bytes().and_then(&read)),
            Ok(Some(_)) => {}
            Err(error) => return Some(Err(error)),
        }
    }
}

impl<'a> PushStream<'a> {
    /// Reads only the first label text, which all known senders write before the entries. `entries` returns an error if
    /// there is a second one.
    fn read(message: &'a [u8]) -> Result<PushStream<'a>, DecodeError> {
        let labels = next_field(&mut ProtobufFields::new(message), LABELS, |text| {
            std::str::from_utf8(text).map_err(|_| DecodeError::Utf8)
        });
        Ok(PushStream { labels: labels.transpose()?.unwrap_or(""), message })
    }

    /// Iterates over the entries. Ends after the first error.
    #[inline]
    pub fn entries(&self) -> impl Iterator<Item = Result<PushEntry<'a>, DecodeError>> + use<'a> {
        let mut fields = ProtobufFields::new(self.message);
        let mut labels = 0;
        until_error(move || next_entry(&mut fields, &mut labels))
    }

    /// The encoded stream as sent.
    pub fn message(&self) -> &'a [u8] {
        self.message
    }
}

#[inline]
fn next_entry<'a>(fields: &mut ProtobufFields<'a>, labels: &mut u32) -> Option<Result<PushEntry<'a>, DecodeError>> {
    loop {
        let field = match fields.read() {
            Ok(Some(field)) => field,
            Ok(None) => return None,
            Err(error) => return Some(Err(error)),
        };
        match field.number {
            ENTRIES => return Some(field.bytes().and_then(PushEntry::read)),
            LABELS => {
                *labels += 1;
                if *labels > 1 {
                    return Some(Err(DecodeError::Protobuf { why: "a stream has two label texts" }));
                }
            }
            _ => {}
        }
    }
}

impl<'a> PushEntry<'a> {
    #[inline]
    fn read(message: &'a [u8]) -> Result<PushEntry<'a>, DecodeError> {
        let raw = RawEntry::read(message)?;
        let line = simdutf8::basic::from_utf8(raw.line).map_err(|_| DecodeError::Utf8)?;
        Ok(PushEntry { time: raw.time, line, metadata: raw.metadata, message })
    }

    pub fn has_metadata(&self) -> bool {
        !self.metadata.is_empty()
    }

    /// Entries for which this is equal have the same metadata, so it need not be read again.
    pub fn encoded_metadata(&self) -> &'a [u8] {
        self.metadata
    }

    /// If the time does not fit into 64-bit nanoseconds (the years 1678 to 2261), returns its seconds as sent.
    pub fn seconds_out_of_range(&self) -> Option<i64> {
        if !matches!(self.time, i64::MIN | i64::MAX) {
            return None;
        }
        let stamp =
            next_field(&mut ProtobufFields::new(self.message), TIMESTAMP, |stamp| Ok(ProtobufFields::new(stamp)))?
                .ok()?;
        stamp.flatten().find(|part| part.number == 1)?.int().ok()
    }

    /// Iterates over the structured metadata as sent, which may be unsorted and have duplicates. Ends after the first
    /// error.
    pub fn metadata(&self) -> impl Iterator<Item = Result<(&'a str, &'a str), DecodeError>> + use<'a> {
        let mut fields = ProtobufFields::new(self.metadata);
        until_error(move || {
            next_field(&mut fields, METADATA, |pair| {
                let (name, value) = read_pair(pair)?;
                let text = |bytes| std::str::from_utf8(bytes).map_err(|_| DecodeError::Utf8);
                Ok((text(name)?, text(value)?))
            })
        })
    }

    /// The encoded entry as sent.
    pub fn message(&self) -> &'a [u8] {
        self.message
    }
}

/// An entry whose line may not be valid UTF-8.
pub(crate) struct RawEntry<'a> {
    pub time: i64,
    pub line: &'a [u8],
    /// The rest of the message from the first pair of metadata on. Senders write these last.
    pub metadata: &'a [u8],
}

impl<'a> RawEntry<'a> {
    #[inline]
    pub fn read(message: &'a [u8]) -> Result<RawEntry<'a>, DecodeError> {
        let mut entry = RawEntry { time: 0, line: &[], metadata: &[] };
        let mut fields = ProtobufFields::new(message);
        loop {
            let rest = fields.rest();
            let Some(field) = fields.read()? else { return Ok(entry) };
            match field.number {
                TIMESTAMP => entry.time = read_time(&field)?,
                LINE => entry.line = field.bytes()?,
                METADATA => {
                    field.bytes()?;
                    if entry.metadata.is_empty() {
                        entry.metadata = rest;
                    }
                }
                _ => {}
            }
        }
    }
}

/// Reads a timestamp as Unix nanoseconds. A time outside of the years 1678 to 2261 becomes `i64::MIN` or `i64::MAX`, so
/// that only its entry is refused and not the whole push.
#[inline]
fn read_time(field: &ProtobufField<'_>) -> Result<i64, DecodeError> {
    let mut seconds = 0i64;
    let mut nanos = 0i64;
    let mut fields = field.message()?;
    while let Some(part) = fields.read()? {
        match part.number {
            1 => seconds = part.int()?,
            2 => nanos = i64::from(part.int()? as i32),
            _ => {}
        }
    }
    let time = seconds.checked_mul(1_000_000_000).and_then(|time| time.checked_add(nanos));
    Ok(time.unwrap_or(if seconds < 0 { i64::MIN } else { i64::MAX }))
}

/// Reads a name and a value, which may not be valid UTF-8.
pub(crate) fn read_pair(message: &[u8]) -> Result<(&[u8], &[u8]), DecodeError> {
    let mut name = &[][..];
    let mut value = &[][..];
    let mut fields = ProtobufFields::new(message);
    while let Some(field) = fields.read()? {
        match field.number {
            NAME => name = field.bytes()?,
            VALUE => value = field.bytes()?,
            _ => {}
        }
    }
    Ok((name, value))
}

#[cfg(test)]
mod tests;

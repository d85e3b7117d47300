//! Builds Loki pushes, and replaces invalid UTF-8 in them.

use super::{
    ENTRIES, LABELS, LINE, METADATA, NAME, PushEntry, PushStream, RawEntry, STREAMS, TIMESTAMP, VALUE, read_pair,
    stored_metadata,
};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, field_len, put_bytes, put_header, put_uint, varint_len};

/// The metadata of a truncated line with its original length in bytes.
pub const TRUNCATED_FROM: &str = "truncated_from";

/// Builds an uncompressed push from streams and entries.
#[derive(Debug, Default)]
pub struct LokiPushBuilder {
    body: Vec<u8>,
    is_stream_open: bool,
    labels: String,
    entries: Vec<u8>,
    /// The buffer for the current entry.
    entry: Vec<u8>,
    pair: Vec<u8>,
}

impl LokiPushBuilder {
    pub fn new() -> LokiPushBuilder {
        LokiPushBuilder::default()
    }

    /// Allocates a body of `bytes` at once.
    pub fn with_capacity(bytes: usize) -> LokiPushBuilder {
        LokiPushBuilder { body: Vec::with_capacity(bytes), ..LokiPushBuilder::default() }
    }

    /// Starts a stream. The following entries belong to it.
    pub fn begin_stream(&mut self, labels: &str) -> &mut LokiPushBuilder {
        self.close_stream();
        self.is_stream_open = true;
        self.labels.push_str(labels);
        self
    }

    /// The label text of the current stream, for callers that may know it only after the entries.
    pub(super) fn labels_mut(&mut self) -> &mut String {
        &mut self.labels
    }

    /// Like [`entry`](Self::entry), with one copy less.
    pub(super) fn put_entry(&mut self, time: i64, line: &str, metadata: &[(impl AsRef<str>, impl AsRef<str>)]) {
        put_entry(&mut self.entries, time, line, metadata);
    }

    /// Allocates room for `bytes` of entries of the current stream at once.
    pub(super) fn reserve_entries(&mut self, bytes: usize) {
        self.entries.reserve(bytes);
    }

    /// Adds a line to the current stream. `time` is in Unix nanoseconds.
    pub fn entry<'m>(
        &mut self,
        time: i64,
        line: &str,
        metadata: impl IntoIterator<Item = (&'m str, &'m str)>,
    ) -> &mut LokiPushBuilder {
        self.begin_entry(time, line);
        for (name, value) in metadata {
            self.add_metadata(name, value);
        }
        self.end_entry();
        self
    }

    /// Starts an entry. Must be followed by any number of `add_metadata` and by `end_entry`.
    pub(crate) fn begin_entry(&mut self, time: i64, line: &str) {
        self.entry.clear();
        self.pair.clear();
        put_uint(&mut self.pair, 1, time.div_euclid(1_000_000_000) as u64);
        put_uint(&mut self.pair, 2, time.rem_euclid(1_000_000_000) as u64);
        put_bytes(&mut self.entry, TIMESTAMP, &self.pair);
        put_bytes(&mut self.entry, LINE, line.as_bytes());
    }

    pub(crate) fn add_metadata(&mut self, name: &str, value: &str) {
        self.pair.clear();
        put_bytes(&mut self.pair, NAME, name.as_bytes());
        put_bytes(&mut self.pair, VALUE, value.as_bytes());
        put_bytes(&mut self.entry, METADATA, &self.pair);
    }

    pub(crate) fn end_entry(&mut self) {
        put_bytes(&mut self.entries, ENTRIES, &self.entry);
    }

    /// Copies an entry of another push unchanged.
    pub fn copy_entry(&mut self, entry: &PushEntry<'_>) -> &mut LokiPushBuilder {
        put_bytes(&mut self.entries, ENTRIES, entry.message());
        self
    }

    /// Copies an entry of another push and adds a pair of metadata.
    pub(crate) fn copy_entry_with_metadata(
        &mut self,
        entry: &PushEntry<'_>,
        name: &str,
        value: &str,
    ) -> &mut LokiPushBuilder {
        self.entry.clear();
        self.add_metadata(name, value);
        put_header(&mut self.entries, ENTRIES, entry.message().len() + self.entry.len());
        self.entries.extend_from_slice(entry.message());
        self.entries.extend_from_slice(&self.entry);
        self
    }

    /// Copies an entry of another push with its metadata as returned by [`stored_metadata`]. A line of more than `most`
    /// bytes is truncated at a character boundary, and its original length is added as [`TRUNCATED_FROM`].
    pub fn rewrite_entry(&mut self, entry: &PushEntry<'_>, most: usize) -> Result<&mut LokiPushBuilder, DecodeError> {
        self.begin_entry(entry.time, &entry.line[..entry.line.floor_char_boundary(most)]);
        for (name, value) in &stored_metadata(entry)? {
            self.add_metadata(name, value);
        }
        if entry.line.len() > most {
            self.add_metadata(TRUNCATED_FROM, &entry.line.len().to_string());
        }
        self.end_entry();
        Ok(self)
    }

    /// Copies a stream of another push unchanged.
    pub fn copy_stream(&mut self, stream: &PushStream<'_>) -> &mut LokiPushBuilder {
        self.close_stream();
        put_bytes(&mut self.body, STREAMS, stream.message());
        self
    }

    /// The number of bytes written so far.
    pub(crate) fn len(&self) -> usize {
        self.body.len() + self.labels.len() + self.entries.len()
    }

    /// Returns the uncompressed push.
    pub fn finish(mut self) -> Vec<u8> {
        self.close_stream();
        self.body
    }

    fn close_stream(&mut self) {
        if !self.is_stream_open {
            return;
        }
        self.is_stream_open = false;
        put_stream(&mut self.body, &self.labels, &self.entries);
        self.labels.clear();
        self.entries.clear();
    }
}

/// Appends an entry to those of a stream, for callers that fill several streams at once. `time` is in Unix nanoseconds.
pub fn put_entry<N: AsRef<str>, V: AsRef<str>>(entries: &mut Vec<u8>, time: i64, line: &str, metadata: &[(N, V)]) {
    put_entry_with(entries, time, line, metadata.iter().map(|(name, value)| (name.as_ref(), value.as_ref())));
}

/// Like [`put_entry`], for metadata that is not in one slice.
pub(crate) fn put_entry_with<'m>(
    entries: &mut Vec<u8>,
    time: i64,
    line: &str,
    metadata: impl Iterator<Item = (&'m str, &'m str)> + Clone,
) {
    let (seconds, nanos) = split_time(time);
    put_header(entries, ENTRIES, entry_len(time, line, metadata.clone()));
    put_header(entries, TIMESTAMP, time_len(time));
    put_uint(entries, 1, seconds);
    put_uint(entries, 2, nanos);
    put_bytes(entries, LINE, line.as_bytes());
    for (name, value) in metadata {
        put_header(entries, METADATA, pair_len(name, value));
        put_bytes(entries, NAME, name.as_bytes());
        put_bytes(entries, VALUE, value.as_bytes());
    }
}

/// The bytes of an entry's fields.
pub(crate) fn entry_len<'m>(time: i64, line: &str, metadata: impl Iterator<Item = (&'m str, &'m str)>) -> usize {
    let metadata_bytes: usize = metadata.map(|(name, value)| field_len(pair_len(name, value))).sum();
    field_len(time_len(time)) + field_len(line.len()) + metadata_bytes
}

#[inline]
fn split_time(time: i64) -> (u64, u64) {
    (time.div_euclid(1_000_000_000) as u64, time.rem_euclid(1_000_000_000) as u64)
}

#[inline]
fn time_len(time: i64) -> usize {
    let (seconds, nanos) = split_time(time);
    2 + varint_len(seconds) + varint_len(nanos)
}

#[inline]
fn pair_len(name: &str, value: &str) -> usize {
    field_len(name.len()) + field_len(value.len())
}

/// Appends a stream to an uncompressed push. `entries` come from [`put_entry`].
pub fn put_stream(body: &mut Vec<u8>, labels: &str, entries: &[u8]) {
    put_stream_header(body, labels, entries.len());
    body.extend_from_slice(entries);
}

/// Appends the start of a stream, and reserves room for the `entry_bytes` that must follow.
pub(crate) fn put_stream_header(body: &mut Vec<u8>, labels: &str, entry_bytes: usize) {
    let len = field_len(labels.len()) + entry_bytes;
    body.reserve(field_len(len));
    put_header(body, STREAMS, len);
    put_bytes(body, LABELS, labels.as_bytes());
}

/// Replaces invalid UTF-8 in lines and metadata by U+FFFD. Senders written in Go do not check it. Label texts must be
/// valid.
pub fn sanitize(body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut builder = LokiPushBuilder::with_capacity(body.len());
    for stream in super::streams(body) {
        let stream = stream?;
        builder.begin_stream(stream.labels);
        for field in ProtobufFields::new(stream.message()).with_number(ENTRIES) {
            sanitize_entry(&mut builder, field?.bytes()?)?;
        }
    }
    Ok(builder.finish())
}

fn sanitize_entry(builder: &mut LokiPushBuilder, message: &[u8]) -> Result<(), DecodeError> {
    let raw = RawEntry::read(message)?;
    builder.begin_entry(raw.time, &String::from_utf8_lossy(raw.line));
    for field in ProtobufFields::new(message).with_number(METADATA) {
        let (name, value) = read_pair(field?.bytes()?)?;
        builder.add_metadata(&String::from_utf8_lossy(name), &String::from_utf8_lossy(value));
    }
    builder.end_entry();
    Ok(())
}

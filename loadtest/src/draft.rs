//! Builds a protobuf body with placeholders of fixed size for the parts that differ each time it is sent.

use encoding::protobuf::{field_len, put_bytes, put_header, put_uint};
use encoding::varint::put_varint;
use std::fmt;

/// Encoded bytes with placeholders.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct BodyDraft {
    pub bytes: Vec<u8>,
    /// Ordered by offset, without overlaps.
    pub placeholders: Vec<BodyPlaceholder>,
}

/// A part of a body that is filled in later.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct BodyPlaceholder {
    pub offset: u32,
    pub len: u16,
    /// The kind of value, as defined by the generator.
    pub kind: u8,
    /// The index of the row that it belongs to.
    pub row: u32,
}

impl BodyDraft {
    /// Adds a placeholder of `len` bytes.
    pub fn add_placeholder(&mut self, row: u32, kind: u8, len: usize) {
        self.placeholders.push(BodyPlaceholder { offset: self.bytes.len() as u32, len: len as u16, kind, row });
        self.bytes.resize(self.bytes.len() + len, b'?');
    }

    pub fn add_bytes(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    pub fn add_text(&mut self, text: &str) {
        self.add_bytes(text.as_bytes());
    }

    pub fn add_varint(&mut self, value: u64) {
        put_varint(&mut self.bytes, value);
    }

    /// Adds a varint field.
    pub fn add_number_field(&mut self, field: u32, value: u64) {
        put_uint(&mut self.bytes, field, value);
    }

    /// Adds a string or bytes field.
    pub fn add_string_field(&mut self, field: u32, text: &str) {
        put_bytes(&mut self.bytes, field, text.as_bytes());
    }

    /// Adds a message field, including its placeholders.
    pub fn add_message_field(&mut self, field: u32, inner: &BodyDraft) {
        put_header(&mut self.bytes, field, inner.bytes.len());
        self.append(inner);
    }

    pub fn append(&mut self, inner: &BodyDraft) {
        let start = self.bytes.len() as u32;
        self.placeholders
            .extend(inner.placeholders.iter().map(|hole| BodyPlaceholder { offset: hole.offset + start, ..*hole }));
        self.add_bytes(&inner.bytes);
    }

    /// Fills all placeholders by calling `fill(placeholder, slot)`.
    pub fn fill(mut self, mut fill: impl FnMut(BodyPlaceholder, &mut [u8])) -> Vec<u8> {
        for hole in self.placeholders {
            let at = hole.offset as usize;
            fill(hole, &mut self.bytes[at..at + usize::from(hole.len)]);
        }
        self.bytes
    }
}

impl fmt::Write for BodyDraft {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.add_text(text);
        Ok(())
    }
}

/// Appends a label to a series of remote write 1.0.
pub fn put_label(series: &mut Vec<u8>, name: &str, value: &str) {
    put_header(series, 1, field_len(name.len()) + field_len(value.len()));
    put_bytes(series, 1, name.as_bytes());
    put_bytes(series, 2, value.as_bytes());
}

/// Writes `value` as a varint that fills `out`. The caller must ensure that it takes exactly that many bytes.
pub fn fill_varint(mut value: u64, out: &mut [u8]) {
    let last = out.len() - 1;
    for byte in &mut out[..last] {
        *byte = value as u8 | 0x80;
        value >>= 7;
    }
    debug_assert!(value > 0 && value < 0x80, "the number needs a different length");
    out[last] = value as u8;
}

//! The record of a range in a file: a header with its own checksum, so that files can be scanned without reading the
//! data, the object's name, and the bytes.
//!
//! The header is little-endian: `OURO`, the lengths of the name (u16) and of the data (u32), the offset of the range
//! (u64), the crc32c of the data, and the crc32c of all that and the name.

use std::ops::Range;

pub const HEADER_BYTES: usize = 26;
const MAGIC: &[u8; 4] = b"OURO";

/// A decoded header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordHeader {
    pub name: u16,
    pub len: u32,
    start: u64,
    crc: u32,
    header_crc: u32,
}

impl RecordHeader {
    /// The length of the whole record in bytes.
    pub fn record_len(&self) -> u64 {
        HEADER_BYTES as u64 + u64::from(self.name) + u64::from(self.len)
    }

    pub fn range(&self) -> Range<u64> {
        self.start..self.start.saturating_add(u64::from(self.len))
    }

    /// Returns None if no record begins here.
    pub fn decode(bytes: &[u8]) -> Option<RecordHeader> {
        let (magic, rest) = bytes.get(..HEADER_BYTES)?.split_first_chunk()?;
        let (name, rest) = rest.split_first_chunk()?;
        let (len, rest) = rest.split_first_chunk()?;
        let (start, rest) = rest.split_first_chunk()?;
        let (crc, rest) = rest.split_first_chunk()?;
        let head = RecordHeader {
            name: u16::from_le_bytes(*name),
            len: u32::from_le_bytes(*len),
            start: u64::from_le_bytes(*start),
            crc: u32::from_le_bytes(*crc),
            header_crc: u32::from_le_bytes(*rest.first_chunk()?),
        };
        (magic == MAGIC).then_some(head)
    }

    /// Whether the header's checksum fits this name.
    pub fn matches_name(&self, bytes: &[u8], name: &[u8]) -> bool {
        name.len() == usize::from(self.name) && checksum(&bytes[..HEADER_BYTES - 4], name) == self.header_crc
    }

    /// Whether the data has the header's length and checksum.
    pub fn matches_data(&self, data: &[u8]) -> bool {
        data.len() == self.len as usize && crc32c::crc32c(data) == self.crc
    }
}

fn checksum(head: &[u8], name: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(head), name)
}

/// Encodes a record. Returns None if the name or the range is too long.
pub fn encode_record(name: &str, start: u64, data: &[u8]) -> Option<Vec<u8>> {
    let name_len = u16::try_from(name.len()).ok()?;
    let len = u32::try_from(data.len()).ok()?;
    let mut out = Vec::with_capacity(HEADER_BYTES + name.len() + data.len());
    out.extend_from_slice(MAGIC);
    out.extend_from_slice(&name_len.to_le_bytes());
    out.extend_from_slice(&len.to_le_bytes());
    out.extend_from_slice(&start.to_le_bytes());
    out.extend_from_slice(&crc32c::crc32c(data).to_le_bytes());
    out.extend_from_slice(&checksum(&out, name.as_bytes()).to_le_bytes());
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(data);
    Some(out)
}
